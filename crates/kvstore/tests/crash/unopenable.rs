//! Databases that do not open.

use crate::{child_command, child_directory, open};
use kvstore::{Error, FjallDatabase};
use std::fs;
use std::path::Path;
use tempfile::TempDir;

fn open_error(directory: &Path) -> Error {
    FjallDatabase::open(directory, crate::CONFIG).err().expect("does not open")
}

fn write_database() -> TempDir {
    let directory = TempDir::new().expect("temporary directory");
    let store = open(directory.path()).partition("partition").expect("opens");
    store.write(vec![(b"key".to_vec(), Some(b"value".to_vec()))]).expect("writes");
    store.sync().expect("syncs");
    directory
}

/// The child process: opens a database, which the parent expects to abort the process.
#[test]
fn opener() {
    let Some(directory) = child_directory() else { return };
    if let Err(error) = FjallDatabase::open(&directory, crate::CONFIG) {
        panic!("{error:?}");
    }
}

/// A directory with the name of a table makes the engine panic in a way that aborts the process.
#[test]
fn repeated_aborts_while_opening_count_as_damage() {
    if child_directory().is_some() {
        return;
    }
    let directory = write_database();
    let keyspaces = fs::read_dir(directory.path().join("keyspaces")).expect("lists");
    let last = keyspaces.map(|entry| entry.expect("lists").path()).max().expect("has a keyspace");
    fs::create_dir(last.join("tables/999999")).expect("creates");
    let mut deaths = 0;
    while !directory.path().join("opening").exists() || deaths < 5 {
        let status = child_command("unopenable::opener", directory.path()).status().expect("runs");
        assert!(!status.success(), "the child opened the damaged database");
        deaths += 1;
        assert!(deaths <= 5, "no marker was left: the process did not die");
    }
    assert!(matches!(open_error(directory.path()), Error::Open { .. }));
}

#[test]
fn damaged_and_locked_databases_give_different_errors() {
    if child_directory().is_some() {
        return;
    }
    let directory = write_database();
    let database = open(directory.path());
    assert!(matches!(open_error(directory.path()), Error::Locked { .. }));
    drop(database);
    drop(open(directory.path()));

    fs::write(directory.path().join("version"), "nonsense").expect("writes");
    assert!(matches!(open_error(directory.path()), Error::Open { .. }));
    assert!(!directory.path().join("opening").exists());
}

#[test]
fn failing_to_create_the_directory_is_not_damage() {
    if child_directory().is_some() {
        return;
    }
    let directory = TempDir::new().expect("temporary directory");
    fs::write(directory.path().join("file"), "").expect("writes");
    let error = open_error(&directory.path().join("file/database"));
    assert!(matches!(error, Error::Engine { action: "open", .. }), "{error:?}");
}
