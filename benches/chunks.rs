//! Removes chunk files between the rounds of a bench.

use crate::daemons::volumes;
use std::path::Path;

/// The directory in which a volume stores its chunks, in subdirectories by name.
const CHUNKS: &str = "chunks";

/// Removes all chunk files of the cluster in `directory`, bypassing the chunk server. Deleting the objects instead
/// would add background work to a later measurement.
pub fn remove_chunks(directory: &Path) -> anyhow::Result<()> {
    for volume in volumes(directory) {
        for subdirectory in std::fs::read_dir(volume.join(CHUNKS))? {
            for chunk in std::fs::read_dir(subdirectory?.path())? {
                std::fs::remove_file(chunk?.path())?;
            }
        }
    }
    Ok(())
}
