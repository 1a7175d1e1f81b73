//! Encodings: a file that was converted by Windows tools contains the same history.

use super::read;
use squall_checkers::format::{self, RecordedOf};
use squall_checkers::model::register::Register;

const FILES: [&str; 4] = [
    "{:process 0, :type :invoke, :f :write, :value \"gr\u{fc}n\"}\n\
     {:process 0, :type :ok, :f :write}\n",
    "{\"meta\":{\"model\":\"register\"}}\n\
     {\"i\":0,\"c\":0,\"f\":\"write\",\"a\":\"\u{1f40e}\",\"t0\":0,\"t1\":1}\n",
    "0\t:invoke\t:write\t\"\u{1f40e}\"\n0\t:ok\t:write\tnil\n",
    "[{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}]\n",
];

fn bytes(bytes: &[u8]) -> Result<RecordedOf<Register>, String> {
    format::read(&Register::default(), "file", bytes, None).map_err(|error| error.to_string())
}

#[test]
fn byte_order_marks_utf_16_and_other_line_ends_change_nothing() {
    for text in FILES {
        let plain = read(&Register::default(), text).unwrap();
        for text in [
            text.to_owned(),
            format!("\u{feff}{text}"),
            text.replace('\n', "\r\n"),
            text.replace('\n', "\r"),
        ] {
            let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for encoded in [text.as_bytes(), &little, &big] {
                assert_eq!(bytes(encoded).as_ref(), Ok(&plain), "{text}");
                let model = text.contains("meta").then(|| "register".to_owned());
                assert_eq!(format::model_named(encoded), model);
            }
        }
    }
}

#[test]
fn text_that_is_cut_off_or_none_is_refused_with_its_place() {
    let utf16: Vec<u8> =
        "\u{feff}0\t:invoke\n0".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(
        bytes(&utf16[..utf16.len() - 1]).unwrap_err(),
        "file:2:1: found an odd number of bytes, expected text in UTF-16, which has two for each \
         character: is the file cut off?"
    );
    let half = [&utf16[..], &[0x00, 0xd8]].concat();
    assert_eq!(
        bytes(&half).unwrap_err(),
        "file:2:2: found 0xd800, half of a character, expected text in UTF-16"
    );
    assert_eq!(
        bytes(b"\xef\xbb\xbf{\n\xff").unwrap_err(),
        "file:2:1: found byte 0xff at byte offset 5, expected text in UTF-8"
    );
}
