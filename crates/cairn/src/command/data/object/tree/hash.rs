//! Hashes a file's data.

use std::{
    fs::File,
    io::{self, Seek},
};

/// The BLAKE3 of a whole file.
pub fn hash_file(mut file: &File) -> io::Result<blake3::Hash> {
    file.rewind()?;
    Ok(blake3::Hasher::new().update_reader(file)?.finalize())
}
