//! Fuzzes the files on MinIO's drives: an `xl.meta` with its inline data, or else a compressed stream.
//!
//! The seeds were written by MinIO, with the master key below.

use ::minio::{Drives, MasterKey, decompress};
use std::{fs, sync::Arc};
use tempfile::TempDir;

const MASTER_KEY: &str = "site-key:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const FORMAT: &str = r#"{"format": "xl-single", "xl": {"this": "a", "sets": [["a"]]}}"#;

// The name is a part of an object's encryption.
const BUCKET: &str = "sealed";
const KEY: &str = "size/100";

pub fn run(input: &[u8]) -> bool {
    if input.starts_with(b"XL2 ") {
        return read_object(&with_checksum(input).unwrap_or_else(|| input.to_vec()));
    }
    let pieces = crate::pieces(input, false).into_iter().map(|piece| Ok(piece.to_vec()));
    decompress(Box::new(pieces)).all(|piece| piece.is_ok())
}

/// Without this, no changed record would reach the parser.
fn with_checksum(input: &[u8]) -> Option<Vec<u8>> {
    let length = u32::from_be_bytes(*input.get(9..)?.first_chunk()?) as usize;
    let checksum = xxhash_rust::xxh64::xxh64(input.get(13..13 + length)?, 0) as u32;
    let mut file = input.to_vec();
    file.get_mut(14 + length..18 + length)?.copy_from_slice(&checksum.to_be_bytes());
    Some(file)
}

/// Returns whether all records are understood. The data of large versions is missing.
fn read_object(file: &[u8]) -> bool {
    let drive = TempDir::new().expect("there is a temporary directory");
    for (directory, name, bytes) in [
        (".minio.sys".to_owned(), "format.json", FORMAT.as_bytes()),
        (format!("{BUCKET}/{KEY}"), "xl.meta", file),
    ] {
        let directory = drive.path().join(directory);
        fs::create_dir_all(&directory).expect("the directory is writable");
        fs::write(directory.join(name), bytes).expect("the directory is writable");
    }
    let key = MasterKey::parse(MASTER_KEY).expect("the constant is valid");
    let drives = Drives::open(&[drive.path().into()], Some(key)).expect("the drive is valid");
    let drives = Arc::new(drives);
    let Some(object) = drives.object(BUCKET, KEY) else { return false };
    for (place, version) in object.versions.iter().enumerate() {
        let Ok(Some(content)) = &version.content else { continue };
        for start in [0, content.size / 2] {
            let pieces = drives.read(object.clone(), place, start..content.size);
            let length: Result<u64, _> = pieces.map(|it| it.map(|piece| piece.len() as u64)).sum();
            assert!(length.ok().is_none_or(|length| length == content.size - start));
        }
    }
    object.versions.iter().all(|version| version.content.is_ok())
}
