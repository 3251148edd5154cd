//! The clean-shutdown marker of an index. It holds the number of chunks.

use disk::{Disk, read_file, replace_file};
use std::{io, path::Path};

/// Maximum length of a marker.
const MAX_BYTES: u64 = 64;

/// Removes the marker and returns its count. The directory is synced; otherwise a power loss could bring
/// the marker back, and the next start would trust an index that lacks newer chunks.
pub(super) fn take(disk: &dyn Disk, marker: &Path) -> io::Result<Option<u64>> {
    let mut chunks = None;
    if disk.exists(marker)? {
        let text = read_file(disk, marker, MAX_BYTES).ok();
        chunks = text.and_then(|text| String::from_utf8(text).ok()?.trim().parse().ok());
        disk.remove_file(marker)?;
    }
    // Sync even without a marker: a process may have removed it and crashed before its sync.
    let directory = marker.parent().unwrap_or(marker);
    if disk.exists(directory)? {
        disk.sync_dir(directory)?;
    }
    Ok(chunks)
}

/// Writes the marker. The index must already be durable.
pub(super) fn write(disk: &dyn Disk, marker: &Path, chunks: u64) -> io::Result<()> {
    replace_file(disk, marker, chunks.to_string().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::testing::{DiskDevice, Rng, SurvivingChanges};

    #[test]
    fn a_removed_marker_stays_removed_after_a_power_loss() {
        let device = DiskDevice::new(Rng(0));
        let marker = Path::new("/index/clean");
        assert_eq!(take(&device.boot(), marker).unwrap(), None, "there is no directory yet");
        device.boot().create_dir_all(Path::new("/index")).unwrap();
        write(&device.boot(), marker, 7).unwrap();
        device.lose_power_keeping(SurvivingChanges { names: false, data: false });
        assert_eq!(take(&device.boot(), marker).unwrap(), Some(7));
        device.lose_power_keeping(SurvivingChanges { names: false, data: false });
        assert_eq!(take(&device.boot(), marker).unwrap(), None);
    }
}
