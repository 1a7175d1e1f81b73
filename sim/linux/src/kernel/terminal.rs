//! The standard output and standard error of a machine, which become lines of the trace.

use nix::libc::*;

use super::descriptors::Kind;
use super::files::Node;
use super::pipes::{Channel, End, Message};
use super::streams::Transfer;
use super::{Answer, Break, Kernel, Output, Wait};
use crate::Exit;

/// Output beyond one of these limits counts as endless.
const LINES_IN_A_ROW_MAX: u64 = 10_000;
const PRINTED_BYTES_MAX: usize = 32 << 20;

#[derive(Default)]
pub(super) struct Terminal {
    /// The unfinished lines of the standard output and of standard error.
    begun: [Vec<u8>; 2],
    bytes: usize,
    /// The lines since all threads have waited.
    pub lines_in_a_row: u64,
    /// The writing end of the standard input, if that is open.
    input: End,
}

impl Kernel {
    /// Turns the standard input into a pipe, before the first process runs.
    pub fn open_input(&mut self) {
        let channel = Channel::of_pipe();
        self.terminal.input.write_to(&channel);
        if let Ok(input) = self.object(0) {
            (input.kind, input.flags) = (Kind::Local(End::of_pipe(&channel, O_RDONLY)), O_RDONLY);
        }
    }

    pub fn feed_line(&mut self, line: &[u8]) {
        if let Some(channel) = &self.terminal.input.output {
            channel
                .borrow_mut()
                .push(Message { bytes: [line, b"\n"].concat().into(), ..Message::default() });
            self.wake(Wait::Change);
        }
    }

    /// Returns whether the current call prints, or asks what libraries ask before their first line.
    pub(super) fn is_for_terminal(&self) -> bool {
        let is_of_print =
            matches!(self.call.number, SYS_write | SYS_writev | SYS_ioctl | SYS_lseek);
        let is_terminal = |id| matches!(self.objects.all[&id].kind, Kind::File(Node::Terminal(_)));
        is_of_print && self.id(self.call.arguments[0]).is_ok_and(is_terminal)
    }

    pub(super) fn print(&mut self, stream: usize, transfer: &Transfer) -> Answer {
        let endless = |limit| {
            Err(Break::Exit(Exit::Unsupported(format!("prints without end: more than {limit}"))))
        };
        self.terminal.bytes += transfer.len() as usize;
        if self.terminal.bytes > PRINTED_BYTES_MAX {
            return endless(format!("{} MiB", PRINTED_BYTES_MAX >> 20));
        }

        let bytes = self.gather(transfer, transfer.len())?;
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let line = &mut self.terminal.begun[stream];
            let _ = std::io::BufRead::read_until(&mut rest, b'\n', line);
            if line.ends_with(b"\n") {
                self.end_line(stream);
            }
            if self.terminal.lines_in_a_row > LINES_IN_A_ROW_MAX {
                return endless(format!("{LINES_IN_A_ROW_MAX} lines without a pause"));
            }
        }
        Ok(transfer.len())
    }

    fn end_line(&mut self, stream: usize) {
        let line = std::mem::take(&mut self.terminal.begun[stream]);
        self.terminal.lines_in_a_row += 1;
        let line = without_colours(&String::from_utf8_lossy(line.trim_ascii_end()));
        self.outputs.push(match stream {
            _ if line.is_empty() => return,
            0 if self.terminal.input.output.is_some() => Output::Message(line),
            _ => Output::Line(self.child_name(self.pid), line),
        });
    }

    pub(super) fn flush_terminal(&mut self) {
        // Half a message is lost.
        (usize::from(self.terminal.input.output.is_some())..2)
            .for_each(|stream| self.end_line(stream));
    }
}

fn without_colours(line: &str) -> String {
    let mut parts = line.split('\x1b');
    let first = parts.next();
    first
        .into_iter()
        .chain(parts.map(|part| {
            part.split_once(|c: char| c.is_ascii_alphabetic()).map_or("", |(_, rest)| rest)
        }))
        .collect()
}
