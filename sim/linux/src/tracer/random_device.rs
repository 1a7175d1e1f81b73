//! Makes C++'s `std::random_device` ask the simulated kernel.
//!
//! libstdc++ would use RDSEED or RDRAND, which cannot be trapped. So each mapped copy of its
//! function gets other code. A static copy without symbols is not found.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::{Mutex, PoisonError};

use nix::errno::Errno;

use super::vdso::{SECTION_BYTES, SHT_DYNSYM, SYMBOL_BYTES};
use super::{Guest, field};

const SYMBOL: &[u8] = b"_ZNSt13random_device9_M_getvalEv\0";
const SHT_SYMTAB: usize = 2;

const CODE: [&[u8]; 8] = [
    &[0x50],                         // push rax
    &[0x48, 0x89, 0xe7],             // mov rdi, rsp
    &[0xbe, 0x08, 0x00, 0x00, 0x00], // mov esi, 8
    &[0x31, 0xd2],                   // xor edx, edx
    &[0xb8, 0x3e, 0x01, 0x00, 0x00], // mov eax, SYS_getrandom
    &[0x0f, 0x05],                   // syscall
    &[0x58],                         // pop rax
    &[0xc3],                         // ret
];

/// The place of the function in a file.
#[derive(Clone, Copy)]
struct Place {
    offset: u64,
    /// Its distance in memory from the entry point.
    after_entry: u64,
}

impl Guest {
    /// Changes the function if a new mapping of a real file has it.
    pub fn patch_library(&self, path: &str, [address, offset, len]: [u64; 3]) -> Result<(), Errno> {
        let within =
            known(path).and_then(|it| it.offset.checked_sub(offset)).filter(|at| *at < len);
        within.map_or(Ok(()), |at| self.patch(address + at, &CODE.concat()))
    }

    pub(super) fn patch_executable(&self, path: &str, entry: u64) -> Result<(), Errno> {
        known(path)
            .map_or(Ok(()), |it| self.patch(entry.wrapping_add(it.after_entry), &CODE.concat()))
    }
}

/// Searches each real file only once.
fn known(path: &str) -> Option<Place> {
    static KNOWN: Mutex<BTreeMap<String, Option<Place>>> = Mutex::new(BTreeMap::new());
    if path.starts_with("/proc/") {
        return search(path);
    }
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    *known.entry(path.to_owned()).or_insert_with(|| search(path))
}

fn search(path: &str) -> Option<Place> {
    let file = File::open(path).ok()?;
    let file_len = file.metadata().ok()?.len();
    let read = |offset, len: u64| {
        let mut bytes = (len <= file_len).then(|| vec![0; len as usize])?;
        file.read_exact_at(&mut bytes, offset).ok().map(|()| bytes)
    };
    let header = read(0, 64).filter(|header| header.starts_with(b"\x7fELF\x02"))?;
    let table = read(field(&header, 0x28, 8), field(&header, 0x3c, 2) * SECTION_BYTES as u64)?;
    let sections = Vec::from_iter(table.chunks_exact(SECTION_BYTES));
    let content = |section: &[u8]| read(field(section, 24, 8), field(section, 32, 8));

    let mut tables =
        sections.iter().filter(|it| [SHT_SYMTAB, SHT_DYNSYM].contains(&(field(it, 4, 4) as usize)));
    tables.find_map(|table| {
        let (symbols, names) =
            (content(table)?, content(sections.get(field(table, 40, 4) as usize)?)?);
        let symbol = symbols.chunks_exact(SYMBOL_BYTES).find(|symbol| {
            let name = names.get(field(symbol, 0, 4) as usize..).unwrap_or_default();
            name.starts_with(SYMBOL) && field(symbol, 6, 2) != 0
        })?;
        let (code, address) = (sections.get(field(symbol, 6, 2) as usize)?, field(symbol, 8, 8));
        Some(Place {
            offset: address.wrapping_sub(field(code, 16, 8)).wrapping_add(field(code, 24, 8)),
            after_entry: address.wrapping_sub(field(&header, 0x18, 8)),
        })
    })
}
