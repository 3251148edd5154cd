//! A database with missing parts is rejected, and never opened with some of its data silently lost.

use kvstore::{Config, Error, FjallDatabase};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use tempfile::TempDir;

const CONFIG: Config = Config { cache_bytes: 1 << 20, memtables_bytes: 192 << 20 };

fn open(directory: &Path) -> Result<FjallDatabase, Error> {
    FjallDatabase::open(directory, CONFIG)
}

fn assert_damaged(directory: &Path) {
    match open(directory) {
        Err(Error::Open { .. }) => {}
        Err(error) => panic!("not reported as damage: {error:?}"),
        Ok(_) => panic!("opened"),
    }
}

fn write_database() -> TempDir {
    let directory = TempDir::new().expect("temporary directory");
    let database = open(directory.path()).expect("opens");
    let store = database.partition("partition").expect("opens");
    for key in 0..20 {
        store.write(vec![(vec![key], Some(vec![key; 300]))]).expect("writes");
    }
    store.sync().expect("syncs");
    drop((store, database));
    directory
}

fn count_keys(directory: &Path) -> usize {
    use std::ops::Bound::Unbounded;
    let store = open(directory).expect("opens").partition("partition").expect("opens");
    store.snapshot().range(Unbounded, Unbounded, false).count()
}

/// Simulates the engine starting a second journal. The first must then be complete.
fn start_next_journal(directory: &Path) {
    File::create_new(directory.join("1.jnl")).expect("creates").set_len(64 << 20).expect("grows");
}

#[test]
fn a_journal_before_the_last_must_be_intact() {
    let directory = write_database();
    start_next_journal(directory.path());
    assert_eq!(count_keys(directory.path()), 20);

    // Corrupt the framing bytes of a batch or record. The engine would silently drop everything after them.
    for position in [0, 13, 14, 15] {
        let directory = write_database();
        start_next_journal(directory.path());
        let journal =
            File::options().write(true).open(directory.path().join("0.jnl")).expect("opens");
        journal.write_all_at(&[0xee], position).expect("writes");
        assert_damaged(directory.path());
        assert_damaged(directory.path());
    }

    let directory = write_database();
    start_next_journal(directory.path());
    let journal = File::options().write(true).open(directory.path().join("0.jnl")).expect("opens");
    journal.set_len(1000).expect("cuts");
    assert_damaged(directory.path());
}

#[test]
fn a_journal_must_not_be_missing() {
    let directory = write_database();
    fs::remove_file(directory.path().join("0.jnl")).expect("removes");
    assert_damaged(directory.path());

    let directory = write_database();
    start_next_journal(directory.path());
    let renamed = directory.path().join("2.jnl");
    fs::rename(directory.path().join("1.jnl"), renamed).expect("renames");
    assert_damaged(directory.path());
}

#[test]
fn the_version_marker_must_not_be_missing() {
    let directory = write_database();
    fs::remove_file(directory.path().join("version")).expect("removes");
    assert_damaged(directory.path());
    // Without its first journal too, the engine would create a new database.
    fs::rename(directory.path().join("0.jnl"), directory.path().join("5.jnl")).expect("renames");
    assert_damaged(directory.path());
}

#[test]
fn the_list_of_keyspaces_must_not_be_missing() {
    let directory = write_database();
    fs::remove_file(directory.path().join("keyspaces/0/current")).expect("removes");
    assert_damaged(directory.path());
}

#[test]
fn files_of_the_trees_must_not_be_missing_or_short() {
    for tree in ["keyspaces/0", "keyspaces/1"] {
        let directory = write_database();
        let tree = directory.path().join(tree);
        // The file `current` contains the number of the manifest in use.
        let current = fs::read(tree.join("current")).expect("reads");
        let number = current[..8].try_into().map(u64::from_le_bytes).expect("a number");
        let manifest = tree.join(format!("v{number}"));
        let bytes = fs::read(&manifest).expect("reads");
        fs::write(&manifest, &bytes[..bytes.len() / 2]).expect("writes");
        assert_damaged(directory.path());
        fs::remove_file(&manifest).expect("removes");
        assert_damaged(directory.path());
    }
}

/// An interrupted creation has no data to lose, so it is not damage.
#[test]
fn an_interrupted_creation_is_restarted() {
    let directory = TempDir::new().expect("temporary directory");
    fs::create_dir(directory.path().join("keyspaces")).expect("creates");
    fs::write(directory.path().join("lock"), "").expect("writes");
    fs::write(directory.path().join("0.jnl"), "").expect("writes");
    assert_eq!(count_keys(directory.path()), 0);

    let directory = TempDir::new().expect("temporary directory");
    fs::write(directory.path().join("version"), "").expect("writes");
    assert_eq!(count_keys(directory.path()), 0);
}
