//! The least time of one synced write on this machine: one sync, and two round trips over loopback.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Instant;

use crate::Result;

const SECTOR: [u8; 512] = [b'x'; 512];
const TRIES: u64 = 1_000;

pub fn print(place: &Path) -> Result<()> {
    let (sync_us, trip_us) = (sync_us(place)?, round_trip_us()?);
    let limit = 1_000_000 / (sync_us + 2 * trip_us).max(1);
    println!(
        "a sync takes {sync_us} µs and a round trip {trip_us} µs, so one writer makes at most \
         {limit} writes per second\n"
    );
    Ok(())
}

/// The file has its length already, so a sync writes no metadata.
fn sync_us(place: &Path) -> Result<u128> {
    let file = File::create(place.join("plain-file"))?;
    let write = |at| file.write_all_at(&SECTOR, at * SECTOR.len() as u64);
    (0..TRIES).try_for_each(write).and_then(|()| file.sync_all())?;
    median_us(|at| write(at).and_then(|()| file.sync_data()))
}

fn round_trip_us() -> Result<u128> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (mut near, (far, _), mut bytes) =
        (TcpStream::connect(listener.local_addr()?)?, listener.accept()?, SECTOR);
    near.set_nodelay(true).and(far.set_nodelay(true))?;
    std::thread::spawn(move || {
        while (&far).read_exact(&mut bytes).and_then(|()| (&far).write_all(&bytes)).is_ok() {}
    });
    median_us(|_| near.write_all(&SECTOR).and_then(|()| near.read_exact(&mut bytes)))
}

fn median_us(mut work: impl FnMut(u64) -> std::io::Result<()>) -> Result<u128> {
    let timed = |at| {
        let began = Instant::now();
        work(at).map(|()| began.elapsed().as_micros())
    };
    Ok(crate::speed::median((0..TRIES).map(timed).collect::<std::io::Result<_>>()?))
}
