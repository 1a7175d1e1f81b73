//! Sets and reads prices, and prints each operation: `shopper ADDRESS`. After an error it exits,
//! and the storm starts it again.

use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

fn main() -> io::Result<()> {
    let address = std::env::args().nth(1).expect("usage: shopper ADDRESS");
    let below = |n: u64| RandomState::new().hash_one(()) % n;
    loop {
        let (key, mut shop) = (["tea", "jam"][below(2) as usize], TcpStream::connect(&address)?);
        let (f, value) = if below(2) == 0 {
            ("put", below(1_000_000).to_string())
        } else {
            ("get", "null".to_owned())
        };
        println!(r#"{{"type":"invoke","f":"{f}","key":"{key}","value":{value}}}"#);
        let value = ask(&mut shop, &f.to_uppercase(), key, &value)?;
        println!(r#"{{"type":"ok","f":"{f}","key":"{key}","value":{value}}}"#);
        std::thread::sleep(Duration::from_millis(below(60)));
    }
}

fn ask(shop: &mut TcpStream, method: &str, article: &str, body: &str) -> io::Result<String> {
    shop.set_read_timeout(Some(Duration::from_secs(1)))?;
    shop.write_all(
        format!("{method} /{article} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len())
            .as_bytes(),
    )?;
    let mut answer = String::new();
    shop.read_to_string(&mut answer)?;
    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.contains(" 200 ") => Ok(body.to_owned()),
        _ => Err(io::Error::other("no answer")),
    }
}
