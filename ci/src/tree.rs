//! The files of the repository, read once and passed to every rule.
//!
//! The files come from the disk, except those that `.gitignore` names, and not from git. So tidy
//! also works on an unpacked archive, and checks a new file before it is committed. Not here: the
//! rules.
//! Read next: `rules`.

use std::cell::OnceCell;
use std::fs;
use std::io;
use std::path::Path;

use crate::tokens::{Token, tokens};

/// A file and, if it is UTF-8, its text.
#[derive(Debug, Clone)]
pub struct File {
    /// Path below the root, with `/` on every platform.
    pub path: String,
    /// The content, or the offset of the first byte that is not UTF-8.
    pub text: Result<String, usize>,
    /// Many rules need the tokens, and splitting the text takes most of their time.
    tokens: OnceCell<Result<Vec<Token>, usize>>,
}

impl File {
    /// A file with the given text, for fixtures.
    pub fn new(path: &str, text: &str) -> Self {
        Self::of(path.to_owned(), Ok(text.to_owned()))
    }

    /// A file that may not be UTF-8.
    #[must_use]
    pub const fn of(path: String, text: Result<String, usize>) -> Self {
        Self { path, text, tokens: OnceCell::new() }
    }

    /// The tokens of the text.
    ///
    /// # Errors
    ///
    /// The line at which the text is not valid Rust.
    pub fn tokens(&self) -> Result<&[Token], usize> {
        self.tokens.get_or_init(|| tokens(self.text())).as_deref().map_err(|line| *line)
    }

    /// The text; empty if it is not UTF-8.
    #[must_use]
    pub fn text(&self) -> &str {
        self.text.as_deref().unwrap_or("")
    }

    /// True if the path has this extension.
    #[must_use]
    pub fn has_extension(&self, extension: &str) -> bool {
        Path::new(&self.path).extension().is_some_and(|found| found == extension)
    }

    /// The last part of the path.
    #[must_use]
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or(&self.path)
    }

    /// The first folder of the path. For sources, this is the crate.
    #[must_use]
    pub fn top(&self) -> &str {
        self.path.split_once('/').map_or("", |(top, _)| top)
    }
}

/// True if the path is in the sources of one of the simulator's crates.
#[must_use]
pub fn is_in_simulator(path: &str) -> bool {
    matches!(path.split('/').collect::<Vec<_>>()[..], ["sim", "src", ..] | ["sim", _, "src", ..])
}

/// All files, sorted by path.
#[derive(Debug, Clone, Default)]
pub struct Tree {
    /// The files, sorted by path.
    pub files: Vec<File>,
}

impl Tree {
    /// A tree of the given files, for fixtures.
    #[must_use]
    pub fn new(mut files: Vec<File>) -> Self {
        files.sort_by(|a, b| a.path.cmp(&b.path));
        Self { files }
    }

    /// Reads everything below a folder, except what its `.gitignore` names.
    ///
    /// # Errors
    ///
    /// An unreadable file, or a `.gitignore` with an unsupported pattern.
    pub fn read(root: &Path) -> io::Result<Self> {
        let ignored =
            Ignored::parse(&fs::read_to_string(root.join(".gitignore")).unwrap_or_default())?;
        let mut files = Vec::new();
        walk(root, "", &ignored, &mut files)?;
        Ok(Self::new(files))
    }

    /// The file at a path.
    #[must_use]
    pub fn file(&self, path: &str) -> Option<&File> {
        self.files.iter().find(|file| file.path == path)
    }

    /// True if the path is a file or a folder with files. The root is `""`.
    #[must_use]
    pub fn has(&self, path: &str) -> bool {
        path.is_empty()
            || self.files.iter().any(|file| {
                file.path
                    .strip_prefix(path)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            })
    }

    /// Files with an extension.
    pub fn with_extension<'a>(&'a self, extension: &'a str) -> impl Iterator<Item = &'a File> {
        self.files.iter().filter(move |file| file.has_extension(extension))
    }
}

fn walk(folder: &Path, prefix: &str, ignored: &Ignored, files: &mut Vec<File>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = if prefix.is_empty() { name } else { format!("{prefix}/{name}") };
        if ignored.covers(&path) {
            continue;
        }
        let kind = entry.file_type()?;
        if kind.is_dir() {
            walk(&entry.path(), &path, ignored, files)?;
        } else if kind.is_file() {
            let text = String::from_utf8(fs::read(entry.path())?)
                .map_err(|error| error.utf8_error().valid_up_to());
            files.push(File::of(path, text));
        }
    }
    Ok(())
}

/// The supported part of the `.gitignore` syntax: `/path` and `*ending`.
#[derive(Debug)]
pub struct Ignored {
    paths: Vec<String>,
    endings: Vec<String>,
}

impl Ignored {
    /// Reads the patterns.
    ///
    /// # Errors
    ///
    /// A pattern of another form. Guessing its meaning could hide files from every rule.
    pub fn parse(text: &str) -> io::Result<Self> {
        // Released programs and scenarios stay as they were written, and other packages have the
        // manifests of users, so no rule applies.
        let of_users = [
            "ci/released/counter",
            "ci/released/examples",
            "ci/released/scenarios",
            "ci/engines/Cargo.toml",
            "ci/engines/findings/Cargo.toml",
            "ci/engines/newest/Cargo.toml",
            "ci/engines/openraft/Cargo.toml",
            "ci/engines/raft-rs/Cargo.toml",
            "sim/examples/bank/Cargo.toml",
            "sim/examples/gossip/Cargo.toml",
            "sim/examples/primary-backup/Cargo.toml",
            "sim/examples/shop/Cargo.toml",
        ];

        let never =
            Vec::from_iter([".git", "target"].into_iter().chain(of_users).map(str::to_owned));
        let mut ignored = Self { paths: never, endings: Vec::new() };
        for (number, line) in text.lines().map(str::trim).enumerate() {
            match (line.strip_prefix('/'), line.strip_prefix('*')) {
                _ if line.is_empty() || line.starts_with('#') => {}
                (Some(path), _) if !path.contains('*') => {
                    ignored.paths.push(path.trim_end_matches('/').to_owned())
                }
                (_, Some(ending)) if !ending.contains(['*', '/']) => {
                    ignored.endings.push(ending.to_owned())
                }
                _ => {
                    let line_number = number + 1;
                    return Err(io::Error::other(format!(
                        ".gitignore:{line_number}: found `{line}`, expected `/path` or `*ending`"
                    )));
                }
            }
        }
        Ok(ignored)
    }

    fn covers(&self, path: &str) -> bool {
        self.paths.iter().any(|ignored| ignored == path)
            || self.endings.iter().any(|ending| path.ends_with(ending))
    }
}
