//! The mark beside an index that was closed in good order: it names the number of chunks.

use disk::{Disk, read_file, replace_file};
use std::{io, path::Path};

/// Most bytes of a mark.
const MAX_BYTES: u64 = 64;

/// Takes the mark away and gives its number. From here on the index counts as unclean, whatever
/// happens: the directory is synced, or a loss of power would bring the mark back, and the next
/// start would believe an index that lacks what was stored since.
pub(super) fn take(disk: &dyn Disk, mark: &Path) -> io::Result<Option<u64>> {
    let mut chunks = None;
    if disk.exists(mark)? {
        let text = read_file(disk, mark, MAX_BYTES).ok();
        chunks = text.and_then(|text| String::from_utf8(text).ok()?.trim().parse().ok());
        disk.remove_file(mark)?;
    }
    // Also where there is none: a process that removed it may not have lived to sync.
    let directory = mark.parent().unwrap_or(mark);
    if disk.exists(directory)? {
        disk.sync_dir(directory)?;
    }
    Ok(chunks)
}

/// Leaves a mark: everything it speaks for must be on the disk.
pub(super) fn leave(disk: &dyn Disk, mark: &Path, chunks: u64) -> io::Result<()> {
    replace_file(disk, mark, chunks.to_string().as_bytes())
}

#[cfg(test)]
#[path = "../../tests/support/memory.rs"]
#[allow(dead_code, reason = "shared with other tests")]
mod memory;

#[cfg(test)]
mod tests {
    use super::{
        memory::{MemoryDisk, Survives},
        *,
    };

    #[test]
    fn a_mark_that_was_taken_does_not_come_back_with_the_power() {
        let disk = MemoryDisk::default();
        let mark = Path::new("/index/clean");
        assert_eq!(take(&disk, mark).unwrap(), None, "there is no directory yet");
        disk.create_dir_all(Path::new("/index")).unwrap();
        leave(&disk, mark, 7).unwrap();
        disk.restart(Survives { names: false, content: false });
        assert_eq!(take(&disk, mark).unwrap(), Some(7));
        disk.restart(Survives { names: false, content: false });
        assert_eq!(take(&disk, mark).unwrap(), None);
    }
}
