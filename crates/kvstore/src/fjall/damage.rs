//! Detects corruption that the engine would miss: it would open the database as if nothing were lost.

use super::strays::{entries, is_number};
use std::fs;
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};

/// Describes any damage that a crash cannot explain. Removes the remains of an interrupted first
/// creation, which the engine would never open.
///
/// The caller must ensure that no other process has the database open.
pub fn find(dir: &Path) -> io::Result<Option<&'static str>> {
    let journals = journals(dir)?;
    let mut keyspaces = entries(&dir.join("keyspaces"))?;
    keyspaces.retain(|path| is_number(path));
    let marker = dir.join("version");
    let has_marker = match fs::metadata(&marker) {
        Ok(marker) => marker.len() > 0,
        Err(error) if error.kind() == ErrorKind::NotFound => false,
        Err(error) => return Err(error),
    };

    if !has_marker {
        // The marker is synced before the first keyspace exists, so nothing is lost if both are
        // missing. If keyspaces exist, the engine would create a new database beside them.
        return match &journals[..] {
            [] | [(0, _)] if keyspaces.is_empty() => {
                journals.iter().map(|(_, path)| path).chain([&marker]).try_for_each(remove)?;
                Ok(None)
            }
            _ => Ok(Some("the version marker is missing")),
        };
    }
    // The engine would start an empty journal.
    if journals.is_empty() {
        return Ok(Some("the journal is missing"));
    }
    // The engine would start an empty list, and delete the keyspaces that are not in it.
    let has_keyspace_list = dir.join("keyspaces").join("0").join("current").try_exists()?;
    if !has_keyspace_list && keyspaces.iter().any(|path| !path.ends_with("0")) {
        return Ok(Some("the list of keyspaces is missing"));
    }
    // Journals are created and removed in order.
    if journals.windows(2).any(|pair| pair[0].0 + 1 != pair[1].0) {
        return Ok(Some("the sequence of journals has a gap"));
    }
    // A crash can truncate only the last journal: each is synced before the next is started.
    // The engine would truncate any journal at its first invalid record, and continue with the next.
    for (_, path) in journals.iter().rev().skip(1) {
        if !is_complete(path)? {
            return Ok(Some("a journal is damaged"));
        }
    }
    Ok(None)
}

fn remove(path: &PathBuf) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// The journals, oldest first.
pub fn journals(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let number = |path: &PathBuf| path.file_name()?.to_str()?.strip_suffix(".jnl")?.parse().ok();
    let entries = entries(dir)?;
    let mut journals: Vec<_> =
        entries.into_iter().filter_map(|path| Some((number(&path)?, path))).collect();
    journals.sort();
    Ok(journals)
}

/// Whether a journal consists of complete batches up to its end, or up to preallocated space.
/// The engine verifies the checksums itself, and rejects a journal with a wrong one.
fn is_complete(path: &Path) -> io::Result<bool> {
    match walk(&mut BufReader::new(File::open(path)?)) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        result => result,
    }
}

/// Parses just enough of the engine's format (version 3) to step from record to record.
fn walk(journal: &mut impl Read) -> io::Result<bool> {
    let mut in_batch = false;
    loop {
        let mut tag = [0];
        match journal.read(&mut tag) {
            Ok(0) => return Ok(!in_batch),
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
            Err(_) => continue,
            Ok(_) => {}
        }
        match (tag[0], in_batch) {
            // Start: the number of records and the batch's sequence number.
            (1, false) => {
                skip(journal, 4 + 8)?;
                in_batch = true;
            }
            // Record: kind, compression, keyspace, lengths of the key, of the value and of the
            // value as stored, key, value.
            (2, true) => {
                let [kind, compression, ..] = read_array::<10>(journal)?;
                if kind > 2 || compression > 1 {
                    return Ok(false);
                }
                let key = u16::from_le_bytes(read_array(journal)?);
                skip(journal, 4)?;
                let value = u32::from_le_bytes(read_array(journal)?);
                skip(journal, u64::from(key) + u64::from(value))?;
            }
            // End: a checksum and a fixed trailer.
            (3, true) => {
                skip(journal, 8)?;
                if read_array(journal)? != *b"FJL\x03" {
                    return Ok(false);
                }
                in_batch = false;
            }
            // A keyspace was cleared.
            (4, true) => skip(journal, 8)?,
            (0, false) => return is_all_zeros(journal),
            _ => return Ok(false),
        }
    }
}

fn read_array<const N: usize>(journal: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    journal.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn skip(journal: &mut impl Read, bytes: u64) -> io::Result<()> {
    match io::copy(&mut journal.take(bytes), &mut io::sink())? {
        skipped if skipped == bytes => Ok(()),
        _ => Err(ErrorKind::UnexpectedEof.into()),
    }
}

fn is_all_zeros(journal: &mut impl Read) -> io::Result<bool> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        match journal.read(&mut buffer) {
            Ok(0) => return Ok(true),
            Ok(read) if buffer[..read].iter().any(|byte| *byte != 0) => return Ok(false),
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
            _ => {}
        }
    }
}
