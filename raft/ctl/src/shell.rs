//! Commands to paste: the command that starts this program, and arguments that a shell passes on
//! unchanged.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::OnceLock;

use squall_checkers::printable::is_printable;

static COMMAND: OnceLock<&str> = OnceLock::new();

/// Names the command that starts this program, if it is not `squallctl`. The first call counts.
pub fn set_command(command: &'static str) {
    COMMAND.get_or_init(|| command);
}

/// The command that starts this program.
#[must_use]
pub fn command() -> &'static str {
    COMMAND.get().copied().unwrap_or("squallctl")
}

/// Quotes a path as one argument on one line. A path that begins with a dash is not taken for an
/// option.
pub fn quoted(path: impl AsRef<Path>) -> String {
    let path = path.as_ref().as_os_str().as_encoded_bytes();
    let here: &[u8] = if path.starts_with(b"-") { b"./" } else { b"" };
    word(&[here, path].concat())
}

/// Quotes bytes as one argument on one line.
pub fn word(bytes: &[u8]) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-+:,@%".contains(byte);
    match str::from_utf8(bytes) {
        Ok(text) if !text.is_empty() && bytes.iter().all(is_plain) => text.to_owned(),
        Ok(text) if text.chars().all(is_printable) => format!("'{}'", text.replace('\'', r"'\''")),
        _ => escaped(bytes),
    }
}

/// Escapes invisible characters, and bytes that are not text. Bash, zsh and POSIX 2024 read this
/// notation.
fn escaped(path: &[u8]) -> String {
    let mut out = String::from("$'");
    for chunk in path.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '\'' | '\\' => out.extend(['\\', c]),
                c if !is_printable(c) => {
                    c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| octal(&mut out, byte))
                }
                c => out.push(c),
            }
        }
        chunk.invalid().iter().for_each(|byte| octal(&mut out, *byte));
    }
    out.push('\'');
    out
}

/// Writes three digits in any case, so that a digit after them is not read as a part of the number.
fn octal(out: &mut String, byte: u8) {
    // Writing into a string cannot fail.
    let _ = write!(out, r"\{byte:03o}");
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;
    use std::process::Command;

    use super::*;

    #[test]
    fn plain_paths_stay_as_they_are() {
        for path in ["seeds/calm-0a1b.ron", "made/a_b+c,d:e@f%g.ron", "calm"] {
            assert_eq!(quoted(path), path);
        }
    }

    #[test]
    fn a_shell_hands_on_any_path_and_it_stays_on_one_line() {
        let paths: [&[u8]; 12] = [
            b"my storms/a.ron",
            b"it's \"here\".ron",
            b"$HOME/`id`/$(id).ron",
            b"line\nbreak\t1.ron",
            b"~/a*b?[c]{d,e}!f#g;h&i|j<k>l(m)=n",
            b"back\\slash",
            b"back\\slash\n'quoted'\\",
            b"",
            "Sturm und Drang \u{e4}\u{85}.ron".as_bytes(),
            b"no text \xff\xfe7.ron",
            b"\x1b[31mred\x7f",
            b"=ls",
        ];

        for path in paths {
            let argument = quoted(OsStr::from_bytes(path));
            assert!(!argument.contains(char::is_control), "{argument:?}");
            let said = Command::new("bash")
                .args(["-c", &format!("printf %s {argument}")])
                .output()
                .expect("bash runs");
            assert_eq!(said.stdout, path, "{argument}");
        }
    }

    #[test]
    fn a_path_that_begins_with_a_dash_is_no_option() {
        assert_eq!(quoted("-seeds/a.ron"), "./-seeds/a.ron");
        assert_eq!(quoted("--out x"), "'./--out x'");
    }
}
