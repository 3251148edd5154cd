//! Decides whether new data may be compressed.

use super::Node;
use model::{Compression, Error, Goals, Metachunk, level};

impl Node {
    /// From this level on, no daemon of an earlier release is left that could not read the data.
    fn knows_compression(&self) -> bool {
        self.directory().feature_level() >= level::COMPRESSION
    }

    pub(crate) fn compresses(&self, goals: &Goals) -> bool {
        self.knows_compression() && !goals.compression_off
    }

    /// Checks the rows that a client wants to store. They may be from before compression was turned off, or a link's.
    pub(crate) fn check_compressed_rows(&self, rows: &[Metachunk]) -> Result<(), Error> {
        let mut index_bytes = 0;
        for compression in rows.iter().filter_map(|row| row.compression.as_ref()) {
            if !self.knows_compression() {
                return Err(Error::unavailable("compressed data needs `cairn cluster upgrade`"));
            }
            index_bytes += compression.index.len();
        }
        if index_bytes > Compression::MAX_INDEX_BYTES {
            return Err(Error::invalid(
                "the index of the compressed frames is too long for a chunk map",
            ));
        }
        Ok(())
    }
}
