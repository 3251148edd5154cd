//! Journals that are torn at any point, as a power loss may leave unsynced batches.

use crate::history::{WriteProgress, batch, progress};
use crate::{child_directory, open};
use kvstore::{Config, Error, FjallDatabase};
use std::fs::{self, File};
use std::ops::Bound::Unbounded;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const BATCHES: u64 = 60;

/// Creates a database with everything in its journal. Also returns the journal's bytes, without trailing zeros.
fn write_database() -> (TempDir, Vec<u8>) {
    let directory = TempDir::new().expect("temporary directory");
    let database = FjallDatabase::open(directory.path(), Config::default()).expect("opens");
    let store = database.partition("partition").expect("opens");
    for batches in 1..=BATCHES {
        store.write(batch(WriteProgress { clears: 0, batches })).expect("writes");
        store.sync().expect("syncs");
    }
    drop((store, database));
    let mut bytes = fs::read(directory.path().join("0.jnl")).expect("a journal");
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("not empty") + 1;
    bytes.truncate(end);
    (directory, bytes)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("creates");
    for entry in fs::read_dir(from).expect("lists") {
        let from: PathBuf = entry.expect("lists").path();
        let to = to.join(from.file_name().expect("a name"));
        match from.extension() {
            Some(journal) if journal == "jnl" => {}
            _ if from.is_dir() => copy(&from, &to),
            _ => drop(fs::copy(&from, &to).expect("copies")),
        }
    }
}

/// Opens a copy of the database with another journal, and returns its progress.
fn recover_with_journal(
    original: &Path,
    journal: &[u8],
    length: u64,
) -> Result<WriteProgress, Error> {
    let directory = TempDir::new().expect("temporary directory");
    copy(original, directory.path());
    let file = File::create_new(directory.path().join("0.jnl")).expect("creates");
    file.write_all_at(journal, 0).expect("writes");
    file.set_len(length).expect("sets the length");
    let database = FjallDatabase::open(directory.path(), crate::CONFIG)?;
    let store = database.partition("partition")?;
    let recovered = progress(&*store);
    // The truncated batches must not reappear, nor corrupt later writes.
    let next = WriteProgress { clears: 0, batches: recovered.batches + 1 };
    store.write(batch(next))?;
    store.sync()?;
    drop((store, database));
    let database = FjallDatabase::open(directory.path(), crate::CONFIG)?;
    assert_eq!(progress(&*database.partition("partition")?), next);
    Ok(recovered)
}

#[test]
fn a_journal_cut_short_is_a_prefix() {
    if child_directory().is_some() {
        return;
    }
    let (directory, bytes) = write_database();
    let mut last = 0;
    for part in 0..=40 {
        let cut = bytes.len() * part / 40;
        let recovered =
            recover_with_journal(directory.path(), &bytes[..cut], cut as u64).expect("opens");
        assert!(recovered.batches >= last, "a longer journal recovered fewer batches");
        last = recovered.batches;
        // The file keeps its length and ends in zeros where nothing reached the disk.
        let recovered =
            recover_with_journal(directory.path(), &bytes[..cut], 64 << 20).expect("opens");
        assert_eq!(recovered.batches, last);
    }
    assert_eq!(last, BATCHES);
}

/// A clear must not depend on its record in the journal. That matters once older journals are deleted, because their
/// data is then only in the tables that the clear removes.
#[test]
fn a_clear_without_its_journal_is_all_or_nothing() {
    if child_directory().is_some() {
        return;
    }
    let directory = TempDir::new().expect("temporary directory");
    // With this much memory, even a sync of several megabytes goes to the journal instead of a table.
    let config = Config { memtables_bytes: 1 << 30, ..crate::CONFIG };
    let database = FjallDatabase::open(directory.path(), config).expect("opens");
    let store = database.partition("partition").expect("opens");
    let mut number = 0_u32;
    let mut put = |bytes| {
        number += 1;
        let value = Some(vec![number as u8; bytes]);
        store.write(vec![(number.to_be_bytes().to_vec(), value)]).expect("writes");
        store.sync().expect("syncs");
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    while directory.path().join("0.jnl").exists() {
        put(4 << 20);
        assert!(Instant::now() < deadline, "not within 60 s: the engine drops its first journal");
    }
    put(100);
    let before = journals(directory.path());
    store.clear().expect("clears");
    drop((store, database));

    for (path, _) in journals(directory.path()) {
        fs::remove_file(path).expect("removes");
    }
    for (path, bytes) in before {
        fs::write(path, bytes).expect("writes");
    }
    let store = open(directory.path()).partition("partition").expect("opens");
    let recovered = store.snapshot().range(Unbounded, Unbounded, false).count();
    assert!(recovered == 0 || recovered == number as usize, "{recovered} of {number} keys");
}

fn journals(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = fs::read_dir(directory).expect("lists").map(|entry| entry.expect("lists").path());
    entries
        .filter(|path| path.extension().is_some_and(|extension| extension == "jnl"))
        .map(|path| (path.clone(), fs::read(path).expect("reads")))
        .collect()
}

/// Pages may reach the disk out of order. The engine may then reject the whole journal.
#[test]
fn a_journal_with_a_hole_is_a_prefix_or_rejected() {
    if child_directory().is_some() {
        return;
    }
    const PAGE: usize = 4096;
    let (directory, bytes) = write_database();
    let mut rejected = 0;
    for page in 0..bytes.len() / PAGE {
        let mut torn = bytes.clone();
        torn[page * PAGE..][..PAGE].fill(0);
        match recover_with_journal(directory.path(), &torn, 64 << 20) {
            Ok(recovered) => assert!(recovered.batches < BATCHES),
            Err(Error::Open { .. }) => rejected += 1,
            Err(error) => panic!("{error:?}"),
        }
    }
    assert!(rejected < bytes.len() / PAGE, "every hole was rejected");
}
