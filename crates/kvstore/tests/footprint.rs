//! The memory and time that a metadata node's stores need when written at full speed:
//! `cargo test -p kvstore --test footprint -- --nocapture`.

use kvstore::{Change, Config, FjallDatabase};
use std::fs;
use std::ops::Bound::Unbounded;
use std::time::{Duration, Instant};

const PARTITIONS: u32 = 17;
const OBJECTS: u32 = 100_000;

/// The anonymous resident memory of the process, in MiB.
fn resident_mib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("reads");
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).expect("a line");
    line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") >> 10
}

/// The CPU time of all threads of the process, with a resolution of 10 ms.
fn cpu_time() -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").expect("reads");
    let (_, fields) = stat.rsplit_once(')').expect("a name");
    let ticks = fields.split_whitespace().skip(11).take(2).map(|field| field.parse::<u64>());
    Duration::from_millis(10 * ticks.map(|ticks| ticks.expect("a number")).sum::<u64>())
}

/// Approximates the records of one object: its version record, its extents, an index entry, and the applied index.
fn object_records(object: u32) -> Vec<Change> {
    let hash = object.wrapping_mul(2_654_435_761);
    let key = |kind: &str| format!("{kind}/container-{:04}/{hash:08x}/object", hash % 1000);
    let value = |length: usize| (0..length).map(|i| (hash >> (i % 29)) as u8).collect();
    let change = |kind, length| (key(kind).into_bytes(), Some(value(length)));
    let applied = (b"applied".to_vec(), Some(object.to_be_bytes().to_vec()));
    vec![change("head", 300), change("extent", 350), change("index", 20), applied]
}

#[test]
fn a_hundred_thousand_objects_fit() {
    let directory = tempfile::TempDir::new().expect("temporary directory");
    let (start, cpu_at_start) = (Instant::now(), cpu_time());
    let report = |stage: &str, database: &FjallDatabase| {
        println!(
            "{stage}: {} MiB resident, {} MiB on disk, {:?}, {:?} of processor",
            resident_mib(),
            database.size() >> 20,
            start.elapsed(),
            cpu_time() - cpu_at_start,
        );
        assert!(
            resident_mib() < 110,
            "the stores leave too little memory for the rest of the process"
        );
    };
    let open = || {
        let database = FjallDatabase::open(directory.path(), Config::default()).expect("opens");
        let name = |i| format!("partition-{i}");
        let stores = (0..PARTITIONS).map(|i| database.partition(&name(i)).expect("opens"));
        let stores: Vec<_> = stores.collect();
        (database, stores)
    };

    let (database, stores) = open();
    report("empty", &database);
    for i in 0..OBJECTS {
        stores[(i % PARTITIONS) as usize].write(object_records(i)).expect("writes");
        if i % 10_000 == 0 {
            stores[0].sync().expect("syncs");
        }
    }
    report("written", &database);
    for store in &stores {
        let snapshot = store.snapshot();
        assert!(snapshot.range(Unbounded, Unbounded, false).all(|pair| pair.is_ok()));
    }
    report("scanned", &database);
    drop((stores, database));
    let (database, stores) = open();
    report("reopened", &database);
    for i in (0..OBJECTS).rev() {
        let change = &object_records(i)[0];
        let snapshot = stores[(i % PARTITIONS) as usize].snapshot();
        assert_eq!(snapshot.get(&change.0).expect("reads"), change.1);
    }
    report("looked up", &database);
}
