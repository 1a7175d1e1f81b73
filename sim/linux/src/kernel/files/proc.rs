//! The folders of processes in `/proc`, as far as `ps`, `pgrep` and start scripts read them.

use super::Node;
use crate::kernel::Kernel;
use crate::kernel::identity::USER;
use crate::kernel::processes::{Inherited, ProcessId};
use crate::text::to_bytes;

const ENTRIES: [&str; 6] = ["cmdline", "comm", "cwd", "exe", "stat", "status"];

/// The length of a process's name, and the fields of `stat` after its size in memory.
const NAME_BYTES: usize = 15;
const FURTHER_FIELDS: usize = 28;

impl Kernel {
    pub(super) fn process_file(&self, path: &str) -> Option<Node> {
        if path == "/proc" {
            return Some(Node::Folder(
                path.to_owned(),
                self.processes.keys().map(u64::to_string).collect(),
            ));
        }
        let rest = path.strip_prefix("/proc/")?;
        let (pid, entry) = rest.split_once('/').unwrap_or((rest, ""));
        let pid: ProcessId = if pid == "self" { self.pid } else { pid.parse().ok()? };
        let (process, threads) = (self.processes.get(&pid)?, self.threads_of(pid).len());
        let Inherited { executable, arguments, group, session, working_folder, .. } =
            &process.inherited;
        let (name, parent) = (executable.rsplit('/').next()?, process.parent);
        let name = &name[..name.floor_char_boundary(NAME_BYTES)];

        let text = match entry {
            "" => return Some(Node::Folder(path.to_owned(), ENTRIES.map(str::to_owned).into())),
            "cwd" => return Some(Node::Link(self.path_of(working_folder))),
            "exe" => {
                let real = self.command.shares(executable).then(|| self.shared_target(executable));
                return Some(Node::Link(real.flatten().unwrap_or_else(|| executable.clone())));
            }
            "cmdline" => arguments.join("\0") + "\0",
            "comm" => format!("{name}\n"),
            "stat" => format!(
                "{pid} ({name}) S {parent} {group} {session} 0 -1 0 0 0 0 0 0 0 0 0 20 0 {threads} \
                 0 1 4194304 1024{}\n",
                " 0".repeat(FURTHER_FIELDS)
            ),
            "status" => format!(
                "Name:\t{name}\nState:\tS (sleeping)\nTgid:\t{pid}\nPid:\t{pid}\nPPid:\t{parent}\n\
                 TracerPid:\t0\nUid:{0}\nGid:{0}\nVmRSS:\t4096 kB\nThreads:\t{threads}\n",
                format!("\t{USER}").repeat(4)
            ),
            _ => return None,
        };
        Some(Node::MadeUp(to_bytes(&text).into()))
    }
}
