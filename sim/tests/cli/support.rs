//! Starts the binary in the test's own folder and reads its output.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};
use std::time::Duration;

use serde_json::Value;

/// The program of this build.
pub const SQUALL: &str = env!("CARGO_BIN_EXE_squall");

/// A short scenario without its closing bracket.
pub const BRIEF: &str = "// Two nodes of three are enough, and nothing goes wrong.\n\
         Scenario(\n    nodes: 3,\n    safety: \"600ms\",\n    clients: [Kv(count: 4)],\n";

/// [`BRIEF`] with additional lines.
pub fn brief(more: &str) -> String {
    format!("{BRIEF}{more})\n")
}

/// The folder of one test, empty at its start.
pub struct Folder(PathBuf);

impl Folder {
    pub fn new(test: &str) -> Self {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cli").join(test);
        if path.exists() {
            fs::remove_dir_all(&path).unwrap();
        }
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.0.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.join(name)).unwrap()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// The sorted names of the files in a subfolder.
    pub fn list(&self, below: &str) -> Vec<String> {
        let entries = fs::read_dir(self.0.join(below)).unwrap();
        let mut names: Vec<_> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    /// The command, ready to start in this folder as from a shell.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.program(SQUALL, arguments)
    }

    /// Any program, such as a shell that starts `squall`. The seed of the tests replaces those that
    /// `squall` would draw.
    pub fn program(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.0).args(arguments);
        command.env_remove("CI").env_remove("RUST_LOG").env_remove("CARGO_MANIFEST_DIR");
        command.env("SQUALL_SEED", squall_effort::seed().to_string());
        command
    }

    pub fn squall(&self, arguments: &[&str]) -> Said {
        Said::new(&self.command(arguments).output().unwrap())
    }
}

/// Waits until a process is in the middle of its work. A fixed sleep would be too short on a busy
/// machine.
#[expect(clippy::disallowed_methods, reason = "waits for a real process")]
pub fn wait_until_busy(child: &Child) {
    /// In hundredths of a second. The program needs far less to reach its first run.
    const CPU_TICKS: u64 = 30;

    let is_starting = || {
        let stat = fs::read_to_string(format!("/proc/{}/stat", child.id())).ok()?;
        let fields = Vec::from_iter(stat.rsplit_once(')')?.1.split_whitespace());
        let (state, user_ticks) = (fields[0], fields[11].parse::<u64>().ok()?);
        Some(state != "Z" && user_ticks < CPU_TICKS)
    };
    if is_starting().is_none() {
        // Only Linux has this file.
        return std::thread::sleep(Duration::from_secs(2));
    }
    while is_starting() == Some(true) {
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The output and the exit code of a command.
#[derive(Debug)]
pub struct Said {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Said {
    pub fn new(output: &Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        Self {
            code: output.status.code().unwrap_or(-1),
            out: text(&output.stdout),
            err: text(&output.stderr),
        }
    }

    /// The last line of standard output as JSON.
    pub fn json(&self) -> Value {
        let last = self.out.lines().next_back().unwrap_or_default();
        serde_json::from_str(last).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The only line of standard error.
    pub fn only_line(&self) -> &str {
        let lines: Vec<_> = self.err.lines().collect();
        assert_eq!(lines.len(), 1, "one line is enough: {self:?}");
        lines[0]
    }
}
