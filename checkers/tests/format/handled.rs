//! Files that were compressed, coloured, commented or wrapped on their way contain the same
//! history.

use super::read;
use flate2::{Compression, write::GzEncoder};
use squall_checkers::format::{self, ReadOptions, read_all};
use squall_checkers::model::register::Register;
use std::io::Write as _;

const LOG: &str =
    "INFO [2026-01-01 10:00:00,001] worker - jepsen.util 10\t:invoke\t:write\t[1 23 4]
INFO [2026-01-01 10:00:00,002] worker - jepsen.util 10\t:ok\t:write\t[1 23 4]
INFO [2026-01-01 10:00:00,003] worker - jepsen.util 11\t:invoke\t:read\tnil
INFO [2026-01-01 10:00:00,004] worker - jepsen.util 11\t:ok\t:read\t567
";

const FILES: [&str; 6] = [
    LOG,
    "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n",
    "#my.Op{:process 0, :type :invoke, :f :write, :value 1}\n\
     #my.Op {:process 0, :type :ok, :f :write}\n",
    "[\n{:process 0, :type :invoke, :f :write, :value 1}\n]\n",
    "{\"meta\":{\"model\":\"register\"}}\n\
     {\"i\":0,\"c\":0,\"f\":\"write\",\"a\":1,\"t0\":0,\"t1\":1}\n",
    "[\n{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n]\n",
];

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("memory");
    encoder.finish().expect("memory")
}

fn refused(bytes: &[u8], memory_bytes: u64) -> String {
    let options = ReadOptions { memory_bytes, ..ReadOptions::default() };
    read_all(&Register::default(), "file", bytes, &options)
        .expect_err("it is no history")
        .to_string()
}

#[test]
fn gzip_is_unpacked_also_in_several_parts() {
    for text in FILES {
        let (first, second) = text.as_bytes().split_at(9);
        for packed in [gzip(text.as_bytes()), [gzip(first), gzip(second)].concat()] {
            assert_eq!(
                format::read(&Register::default(), "file", &packed, None),
                read(&Register::default(), text)
            );
            assert_eq!(format::model_named(&packed), format::model_named(text.as_bytes()));
        }
    }
}

#[test]
fn gzip_that_is_damaged_or_too_large_and_other_archives_are_refused() {
    let packed = gzip(LOG.as_bytes());
    let mut flipped = packed.clone();
    flipped[packed.len() - 6] ^= 1;
    for damaged in (2..packed.len()).map(|length| &packed[..length]).chain([&flipped[..]]) {
        assert!(
            refused(damaged, 1 << 20).starts_with("file:1:1: found gzip that cannot be unpacked ("),
            "{}",
            damaged.len()
        );
    }

    let large = refused(&gzip(&vec![b' '; 2 << 20]), 1 << 20);
    assert!(
        large.starts_with(
            "file:1:1: found gzip that unpacks to more than 1 MiB, expected at most 1 MiB"
        ),
        "{large}"
    );

    let tar = gzip(&[&[b'x'; 257][..], b"ustar\x0000"].concat());
    for (bytes, name) in
        [(&b"\x28\xb5\x2f\xfd\x04"[..], "zstd"), (b"PK\x03\x04\x14", "zip"), (&tar, "tar")]
    {
        assert!(
            refused(bytes, 1 << 20)
                .starts_with(&format!("file:1:1: found a file packed with {name}, expected")),
            "{name}"
        );
    }
}

#[test]
fn colours_change_nothing() {
    for text in FILES {
        let coloured =
            text.replace('\n', "\u{1b}(B\u{1b}[m\u{1b}[K\n").replace(':', "\u{1b}[38;5;12m:");
        assert_eq!(
            read(&Register::default(), &format!("\u{1b}[1m{coloured}")),
            read(&Register::default(), text),
            "{text}"
        );
    }
}

#[test]
fn comments_are_skipped_and_counted() {
    for text in FILES {
        for comment in ["# run 5", "#run", "## {\"t0\":0.5}", "  // a note", "; 9 :invoke :write 1"]
        {
            let commented = format!("{comment}\n{}", text.replace('\n', &format!("\n{comment}\n")));
            let recorded = read(&Register::default(), &commented)
                .unwrap_or_else(|error| panic!("{error}\n{commented}"));
            assert_eq!(
                recorded.history,
                read(&Register::default(), text).unwrap().history,
                "{commented}"
            );
            assert_eq!(recorded.skipped, text.lines().count() + 1, "{commented}");
            assert_eq!(
                format::model_named(commented.as_bytes()),
                format::model_named(text.as_bytes())
            );
        }
    }
}

/// No place of a line break leads to another history in silence.
#[test]
fn a_wrapped_line_is_joined_or_reported() {
    let whole = read(&Register::default(), LOG).unwrap().history;
    for at in 1..LOG.len() {
        let (front, back) = LOG.split_at(at);
        let is_between_words = back.starts_with([' ', '\t']);
        let wrapped = format!("{front}\n{}", &back[usize::from(is_between_words)..]);
        match read_all(&Register::default(), "file", wrapped.as_bytes(), &ReadOptions::default()) {
            Ok(runs) if runs[0].recorded.history == whole => {}
            Ok(runs) => {
                assert!(!is_between_words && !runs[0].suspect_lines.is_empty(), "{wrapped}")
            }
            Err(error) => {
                assert!(!is_between_words || front.ends_with(['1', '3']), "{error}\n{wrapped}")
            }
        }
    }
}

#[test]
fn a_skipped_line_that_looks_like_an_operation_is_reported() {
    let analysis = "INFO jepsen.core - Analysis complete\n {:process 1, :type :ok :f :read}\n\
             INFO other - 11 :ok :read 5\n";
    let text = LOG.replace("jepsen.util 11\t:ok", "elsewhere 11\t:ok") + analysis;
    let runs =
        read_all(&Register::default(), "file", text.as_bytes(), &ReadOptions::default()).unwrap();
    assert_eq!((runs[0].recorded.skipped, &runs[0].suspect_lines[..]), (4, &[4, 7][..]));
}
