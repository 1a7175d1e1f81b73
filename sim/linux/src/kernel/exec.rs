//! `exec`. The process keeps its id and its descriptors, and gets a new real child. So each program
//! begins in the same way, whoever has started it.

use nix::errno::Errno;
use nix::libc::*;

use super::files::Node;
use super::scheduler::Thread;
use super::{Answer, Break, Kernel, NEVER, Wait, fail, require};
use crate::tracer::{EXECVE, Executable, Guest, Launch, MemoryFile, explain};
use crate::{Exit, interpreter_in};

/// The limits of Linux: for scripts as interpreters, for one argument, and for all.
const SCRIPTS_MAX: usize = 5;
const ARGUMENT_BYTES_MAX: usize = 128 << 10;
const ARGUMENTS_BYTES_MAX: usize = 2 << 20;

/// The bytes of a command line that a trace shows.
const SHOWN_BYTES: usize = 160;

impl Kernel {
    fn read_texts(&self, mut at: u64) -> Answer<Vec<String>> {
        let (mut texts, mut bytes) = (Vec::new(), 0);
        while at != 0
            && let [text @ 1..=u64::MAX] = self.guest().read_words(at)?
        {
            let text = self.guest().read_text(text, ARGUMENT_BYTES_MAX);
            let text = text
                .map_err(|error| if error == Errno::ENAMETOOLONG { Errno::E2BIG } else { error })?;
            (at, bytes) = (at + 8, bytes + text.len() + 9);
            require(bytes < ARGUMENTS_BYTES_MAX, Errno::E2BIG)?;
            texts.push(text);
        }
        Ok(texts)
    }

    /// Follows scripts to their interpreter, and changes the arguments for it. Also returns its
    /// absolute path.
    fn executable(
        &mut self,
        mut path: String,
        arguments: &mut Vec<String>,
    ) -> Answer<(Executable, String)> {
        let mut has_read_disk = false;
        for _ in 0..SCRIPTS_MAX {
            let node = self.resolve(AT_FDCWD as u64, &path, true)?.node;
            let node = node.ok_or_else(|| self.missed(path.clone()))?;
            require(self.mode_of(&node) & (S_IFMT | S_IXUSR) == S_IFREG | S_IXUSR, Errno::EACCES)?;
            let is_on_disk = matches!(node, Node::Inode(_));
            if is_on_disk && std::mem::replace(&mut has_read_disk, true) {
                return self
                    .unsupported("for a script whose interpreter is also on the simulated disk");
            }

            let bytes = self.bytes_of(&node, 0, if is_on_disk { u64::MAX } else { 256 })?;
            let Some(interpreter) = interpreter_in(&bytes) else {
                require(bytes.starts_with(b"\x7fELF"), Errno::ENOEXEC)?;
                let path = self.path_of(&node);
                let copy = is_on_disk.then(|| MemoryFile::new(0, &bytes)).transpose()?;
                return Ok((
                    copy.map_or_else(|| Executable::Real(path.clone()), Executable::Copy),
                    path,
                ));
            };
            let script = std::mem::replace(&mut path, interpreter[0].clone());
            arguments.splice(..arguments.len().min(1), interpreter.into_iter().chain([script]));
        }
        fail(Errno::ELOOP)
    }

    pub(super) fn execute(
        &mut self,
        path_at: u64,
        arguments_at: u64,
        environment_at: u64,
    ) -> Answer {
        let (current, pid) = (self.current, self.pid);
        if self.is_at_disk() && self.files.thread_at_disk() != Some(current) {
            return Err(Break::Wait(Wait::Disk, NEVER));
        }
        let mut arguments = self.read_texts(arguments_at)?;
        let (executable, path) = self.executable(self.read_path(path_at)?, &mut arguments)?;
        let (environment, masks) =
            (self.read_texts(environment_at)?, self.guest_mut().masks(current)?);

        let launch = Launch { executable, arguments, environment, masks };
        let guest = match Guest::start(&launch, pid, [self.randomness.u64(), self.randomness.u64()])
        {
            Ok(guest) => guest,
            Err((EXECVE, error)) => return fail(error),
            Err(failed) => return Err(Exit::Unsupported(explain(failed)).into()),
        };

        let line = launch.arguments.join(" ");
        self.tell(&format!("executes {}", &line[..line.floor_char_boundary(SHOWN_BYTES)]));
        self.end_disk_turn();
        let pending = self.process_mut().pending.iter_mut().filter(|it| it.thread == Some(current));
        pending.for_each(|signal| signal.thread = None);
        self.leave_memory();
        self.close_where(&|_, slot| slot.closes_on_exec);

        let process = self.process_mut();
        (process.guest, process.inherited.executable, process.inherited.arguments) =
            (guest, path, launch.arguments);
        self.threads.insert(pid, Thread::new(pid, 0));
        Err(Break::Wait(Wait::Nothing, NEVER))
    }
}
