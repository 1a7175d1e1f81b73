//! Files that need more memory than allowed are refused before they are read.

use squall_checkers::format::{ReadOptions, read_all};
use squall_checkers::model::register::Register;

const OPERATIONS: usize = 20_000;

#[test]
fn what_does_not_fit_is_refused_at_once_with_the_option_that_allows_it() {
    let operation = |id: usize| {
        format!("{{\"i\":{id},\"c\":0,\"f\":\"write\",\"a\":\"{id}\",\"t0\":{id},\"t1\":{id}}}\n")
    };
    let event =
        |id: usize, kind| format!("{{:process 0, :type :{kind}, :f :write, :value {id}}}\n");
    let json = |id: usize, kind| {
        format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"write\",\"value\":{id}}}\n")
    };
    let line =
        |id: usize, kind| format!("0\t:{kind}\t:write\t{}\n", " ".repeat(20) + &id.to_string());
    let all = |text: &dyn Fn(usize) -> String| (0..OPERATIONS).map(text).collect::<String>();
    for text in [
        all(&operation),
        all(&|id| event(id, "invoke") + &event(id, "ok")),
        all(&|id| line(id, "invoke") + &line(id, "ok")),
        all(&|id| json(id, "invoke") + &json(id, "ok")),
    ] {
        let read = |memory_bytes, text: &str| {
            let options = ReadOptions { memory_bytes, ..ReadOptions::default() };
            read_all(&Register::default(), "file", text.as_bytes(), &options)
                .map(|runs| runs[0].recorded.history.operations().len())
        };
        assert_eq!(read(20 << 20, &text), Ok(OPERATIONS));
        // The error in the last line is not reached.
        let error = read(2 << 20, &(text + "?")).unwrap_err().to_string();
        assert!(error.starts_with("file:1:1: found 20000 operations, which take "), "{error}");
        assert!(
            error.ends_with(" MiB, expected at most 2 MiB, unless more is allowed (--read-memory)"),
            "{error}"
        );
    }
}

#[test]
fn a_file_that_is_too_long_need_not_be_opened() {
    let options = ReadOptions { memory_bytes: 1 << 20, ..ReadOptions::default() };
    assert_eq!(options.admit("file", 1 << 20), Ok(()));
    let error = options.admit("file", (1 << 20) + 1).unwrap_err().to_string();
    assert_eq!(
        error,
        "file:1:1: found a file of 2 MiB, expected at most 1 MiB, unless more is allowed \
         (--read-memory)"
    );
}
