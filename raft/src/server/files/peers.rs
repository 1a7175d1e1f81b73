//! The file `peers` in a server's folder: the address of each member, for an operator to read and
//! to edit.
//!
//! It says where members are dialled, and never who is a member. A power loss may bring an older
//! text back, but never a torn one, which a start would refuse.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::work_thread::WorkThread;
use crate::membership::is_address;
use crate::server::env::peers_file::PeersPlace;
use crate::status::Status;
use crate::types::NodeId;

const NAME: &str = "peers";

const HEAD: &str = "# One member on each line: its id and its address. If members have moved and \
                    cannot find each other, correct the\n\
                    # addresses here. A running member reads this file each second. It does not \
                    change who is a member.\n";

type Addresses = BTreeMap<NodeId, String>;

/// The file has a thread of its own, because the disk may stall.
struct InFolder(PathBuf, WorkThread);

impl PeersPlace for InFolder {
    fn path(&self) -> &Path {
        &self.0
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        fs::read(&self.0)
    }

    fn replace(&self, text: String) -> io::Result<()> {
        let next = self.0.with_extension("new");
        let mut file = super::private::create(&next)?;
        file.write_all(text.as_bytes())?;
        file.sync_data()?;
        fs::rename(&next, &self.0)
    }

    fn begin(&self, work: Box<dyn FnOnce() + Send>) {
        self.1.begin(&Handle::current, work);
    }
}

/// The file, and its content when it was read or written last.
pub(in crate::server) struct PeersFile {
    place: Arc<dyn PeersPlace>,
    known: Addresses,
    /// The last error, so that it is logged once.
    told: Option<String>,
}

impl PeersFile {
    /// Reads the file of a folder, if there is one.
    pub fn open(folder: &Path) -> Result<Self, String> {
        Self::at(Arc::new(InFolder(folder.join(NAME), WorkThread::default())))
    }

    pub fn at(place: Arc<dyn PeersPlace>) -> Result<Self, String> {
        Ok(Self { known: read(&*place)?, place, told: None })
    }

    pub fn path(&self) -> &Path {
        self.place.path()
    }

    pub const fn addresses(&self) -> &Addresses {
        &self.known
    }

    /// Runs [`Self::exchange`] where it may block. The file comes back with the result.
    pub fn begin_exchange(
        mut self,
        status: Status,
    ) -> oneshot::Receiver<(Result<Addresses, String>, Self)> {
        let (done, result) = oneshot::channel();
        Arc::clone(&self.place)
            .begin(Box::new(move || drop(done.send((self.exchange(&status), self)))));
        result
    }

    /// Returns the lines that an operator has edited since the last call. If there are none, writes
    /// the member's addresses. This blocks.
    ///
    /// # Errors
    /// Once for each mistake in the file, which then stays as it is.
    fn exchange(&mut self, status: &Status) -> Result<Addresses, String> {
        match self.read_or_write(status) {
            Err(why) if self.told.replace(why.clone()).as_ref() == Some(&why) => {
                Ok(Addresses::new())
            }
            result => result.inspect(|_| self.told = None),
        }
    }

    fn read_or_write(&mut self, status: &Status) -> Result<Addresses, String> {
        let before = std::mem::replace(&mut self.known, read(&*self.place)?);
        let edited = Addresses::from_iter(
            self.known
                .clone()
                .into_iter()
                .filter(|(node, address)| before.get(node) != Some(address)),
        );
        let present = Addresses::from_iter(
            status.members.iter().filter_map(|member| Some((member.id, member.address.clone()?))),
        );

        if edited.is_empty() && present != self.known && status.member(status.id).is_some() {
            let text = String::from_iter(
                present.iter().map(|(node, address)| format!("{node} {address}\n")),
            );
            let written = self.place.replace([HEAD, &text].concat());
            written.map_err(|error| {
                format!("{}: cannot be written: {error}", self.path().display())
            })?;
            self.known = present;
        }
        Ok(edited)
    }
}

/// The reason why a start would refuse the file of this folder.
pub(super) fn mistake_in(folder: &Path) -> Option<String> {
    let path = folder.join(NAME);
    match fs::read(&path) {
        // Other errors may pass, such as a lack of descriptors.
        Err(error)
            if !matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::IsADirectory) =>
        {
            None
        }
        content => addresses_in(&path, content).err(),
    }
}

fn read(place: &dyn PeersPlace) -> Result<Addresses, String> {
    addresses_in(place.path(), place.read())
}

fn addresses_in(path: &Path, content: io::Result<Vec<u8>>) -> Result<Addresses, String> {
    match content {
        Ok(bytes) => parse(&decode(&bytes))
            .map_err(|(line, why)| format!("{}:{line}: {why}", path.display())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Addresses::new()),
        Err(error) => Err(format!("{}: cannot be read: {error}", path.display())),
    }
}

/// The text of a file in UTF-8, or in UTF-16 with its mark. A crash may leave zeros in a file that
/// was not synced.
fn decode(bytes: &[u8]) -> String {
    let wide = |unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&Vec::from_iter(bytes.as_chunks().0.iter().copied().map(unit)))
    };
    let text = match bytes {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    text.replace(['\u{feff}', '\0'], "")
}

fn parse(text: &str) -> Result<Addresses, (usize, String)> {
    let mut addresses = Addresses::new();
    for (line, number) in text.replace("\r\n", "\n").split(['\n', '\r']).zip(1..) {
        let content = line.split('#').next().unwrap_or_default().trim();
        let (node, address) = match Vec::from_iter(content.split_whitespace())[..] {
            [] => continue,
            [id, address] if is_address(address) => (id.parse().ok(), address),
            _ => (None, ""),
        };

        let Some(node) = node else {
            let found = content.escape_debug();
            return Err((
                number,
                format!(
                    "found `{found}`, expected the id and the address of a member, such as `7 \
                     10.0.0.4:7000`"
                ),
            ));
        };

        if addresses.insert(NodeId(node), address.to_owned()).is_some() {
            return Err((
                number,
                format!("found member {node} again, expected one line for each member"),
            ));
        }
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_read_as_editors_save_it() {
        let text = "\u{feff}# members\r\n\r\n 7\thost:1  # moved\r8 [::1]:2";
        let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        for bytes in [text.as_bytes(), &wide] {
            assert_eq!(
                parse(&decode(bytes)),
                Ok([(NodeId(7), "host:1".into()), (NodeId(8), "[::1]:2".into())].into())
            );
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_line() {
        for wrong in ["7", "7 host", "seven host:1", "7 host:1 more", "1 other:1"] {
            assert_eq!(
                parse(&format!("1 a:1\n\n{wrong}\n")).map_err(|(line, _)| line),
                Err(3),
                "{wrong}"
            );
        }
    }
}
