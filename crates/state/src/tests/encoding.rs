//! Entries and records keep their bytes, and nothing else is read as one.

use super::{
    harness::{Machine, Memory, START},
    samples,
};
use crate::{
    Answer, Batch, Command, Entry, FEATURE_LEVEL, Fatal, MAX_ENTRY_BYTES, PurgeCursor, StateHash,
    apply,
    kv::{
        self, Kind, Present, account, barred, chunks, cluster, container, content, deletion, head,
        inbound, outbox, owner, partition, rebuild, repair, request, scan, staged, user, volume,
    },
    read,
};
use model::{ContentId, ErrorKind, Method, Policy, RequestId, Version, VolumeId};
use proptest::prelude::*;

/// Of commands that every release knows.
fn entries() -> Vec<Entry> {
    entries_of(samples::commands())
}

fn entries_of_all_levels() -> Vec<(u32, Entry)> {
    let later = (2..=FEATURE_LEVEL).map(|level| (level, entries_of(samples::of_level(level))));
    let all = [(0, entries())].into_iter().chain(later);
    all.flat_map(|(level, entries)| entries.into_iter().map(move |entry| (level, entry))).collect()
}

fn entries_of(commands: Vec<Command>) -> Vec<Entry> {
    let entry = |(index, command)| Entry {
        index,
        time: START + index,
        ahead: 0,
        request: (index % 2 == 0).then_some(RequestId([index as u8; 16])),
        command,
    };
    (1..).zip(commands).map(entry).collect()
}

/// Every record there is, after every command there is.
fn state() -> Memory {
    let mut memory = Memory::default();
    for entry in entries() {
        let applied = apply(&memory, &entry).unwrap();
        memory.write(applied.changes);
    }
    memory
}

fn digest(bytes: impl IntoIterator<Item = Vec<u8>>) -> String {
    let mut hasher = blake3::Hasher::new();
    for part in bytes {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(&part);
    }
    hasher.finalize().to_hex()[..16].to_owned()
}

#[test]
fn every_command_reads_back() {
    let mut numbers = Vec::new();
    for (level, entry) in entries_of_all_levels() {
        assert_eq!(entry.command.level(), level, "{entry:?}");
        let bytes = entry.encode(level).unwrap();
        assert_eq!(Entry::decode(entry.index, &bytes).unwrap(), entry);
        if let Some(below) = level.checked_sub(1) {
            assert_eq!(entry.encode(below).unwrap_err().kind, ErrorKind::Unavailable);
            let partition = samples::partition_at(below).memory;
            assert!(matches!(apply(&partition, &entry), Err(Fatal::Entry { .. })));
        }
        // Format, clock, time, request: the command's number is behind them.
        let at = 1 + usize::from(level >= 2) + 8 + if entry.request.is_some() { 17 } else { 1 };
        numbers.push(bytes[at]);
    }
    numbers.sort_unstable();
    numbers.dedup();
    // A new command needs a sample: it is at the end, and this number grows.
    assert_eq!(numbers, (0..84).collect::<Vec<u8>>());
}

#[test]
fn formats_stay_as_they_are() {
    // Entries of earlier builds must be read and applied alike. A change here is a change of the
    // format: it needs a new version, or a new feature level.
    let entries = digest(entries().iter().map(|e| e.encode(0).unwrap()));
    let state = digest(state().0.into_iter().flat_map(|(k, v)| [k, v]));
    assert_eq!([entries.as_str(), &state], ["d85fa2ec694b4782", "668edbd55a0b4c48"]);
}

#[test]
fn formats_of_later_levels_stay_as_they_are() {
    let digests = (2..=FEATURE_LEVEL).map(|level| {
        let Machine { mut memory, index, .. } = samples::partition_at(level);
        let (mut entries, mut records) = (Vec::new(), Vec::new());
        for (index, command) in (index + 1..).zip(samples::of_level(level)) {
            let request = Some(RequestId([index as u8; 16]));
            let entry = Entry { index, time: START + index, ahead: 3, request, command };
            entries.push(entry.encode(level).unwrap());
            let applied = apply(&memory, &entry).unwrap();
            assert!(applied.reply.is_ok(), "{entry:?}: {:?}", applied.reply);
            memory.write(applied.changes);
            records.extend(memory.0.clone().into_iter().flat_map(|(key, value)| [key, value]));
        }
        [digest(entries), digest(records)]
    });
    let recorded = [
        ["8ea5035cb4dcf72d", "ec96956bd7cc4440"],
        ["17b607041d631b2b", "08e0e24c59992720"],
        ["367fbecba9bf0b10", "fc3baa52f042ff84"],
        ["49a8f3fbc145bcea", "394cbe5589a43f3d"],
        ["1256613fd5bf5082", "9a93a78e803ef3ba"],
        ["ae448149097f5c11", "bcf62b55279149f7"],
        ["116e24bd3f917468", "f4c17d38261bca14"],
        ["e56dca21dcf3468b", "fb8e99e86239a1c5"],
        ["cc2866196c815ad0", "46c676f5b41ac6dc"],
        ["f59ba2b0c7acd584", "7851980cdaf891b0"],
    ];
    assert_eq!(digests.collect::<Vec<_>>(), recorded);
}

#[test]
fn what_is_no_entry_is_fatal() {
    let bytes = entries()[0].encode(0).unwrap();
    let mut unknown_format = bytes.clone();
    unknown_format[0] = 3;
    let mut unknown_command = bytes.clone();
    unknown_command[10] = 127;
    let longer = [&bytes[..], &[0]].concat();
    for bad in [&unknown_format, &unknown_command, &longer, &bytes[..bytes.len() - 1].to_vec()] {
        assert!(matches!(Entry::decode(1, bad), Err(Fatal::Entry { .. })), "{bad:?}");
    }
    assert!(Entry::decode(1, &[]).is_err());
}

#[test]
fn an_entry_has_a_largest_size() {
    let (machine, c) = Machine::with_container(model::Versioning::Suspended);
    let entry = |pages: u64| {
        let blob = super::harness::blob(&c, 1);
        let rows = pages * 256;
        let extent = super::harness::extent(blob, rows, rows, START);
        let mut page = super::harness::pages(&c, machine.incarnation(&c), &extent).remove(0);
        page.rows = extent.metachunks;
        let command = Command::StagePage(Box::new(page));
        Entry { index: 1, time: START, ahead: 0, request: None, command }
    };
    assert!(entry(1).encode(0).unwrap().len() <= MAX_ENTRY_BYTES / 8);
    assert_eq!(entry(80).encode(0).unwrap_err().kind, ErrorKind::Exhausted);
}

#[test]
fn what_could_not_be_read_back_is_not_proposed() {
    let mut policy = Policy::built_in().remove(0);
    policy.method = Method::Erasure { data: 30, parity: 3 };
    let command = Command::SetPolicy { policy, make_default: false };
    let entry = Entry { index: 1, time: START, ahead: 0, request: None, command };
    assert_eq!(entry.encode(0).unwrap_err().kind, ErrorKind::Invalid);
}

#[test]
fn a_feature_level_that_is_unknown_halts() {
    let command = Command::RaiseFeatureLevel { level: FEATURE_LEVEL + 1 };
    let entry = Entry { index: 1, time: START, ahead: 0, request: None, command };
    assert_eq!(entry.encode(0).unwrap_err().kind, ErrorKind::Invalid);
    let halted = apply(&Memory::default(), &entry);
    assert!(matches!(halted, Err(Fatal::FeatureLevel { .. })));
}

#[test]
fn damaged_records_halt() {
    let (machine, c) = Machine::with_container(model::Versioning::Suspended);
    let key = container::key(&c).into_bytes();
    let damages: [fn(&mut Vec<u8>); 4] =
        [|v| v[0] = 9, |v| v.clear(), |v| v.push(0), |v| v.truncate(v.len() - 1)];
    for damage in damages {
        let mut machine = machine.clone();
        damage(machine.memory.0.get_mut(&key).unwrap());
        let halted = machine.try_run(None, Command::DeleteContainer { container: c });
        assert!(matches!(halted, Err(Fatal::Record { kind: "Container", .. })));
        assert!(matches!(
            read::show_container(&machine.memory, &c),
            Err(crate::Failure::Fatal(Fatal::Record { .. }))
        ));
    }
}

#[test]
fn the_same_entries_make_the_same_bytes() {
    let (one, two) = (state(), state());
    assert!(one == two);
    assert_eq!(read::state_hash(&one).unwrap(), read::compute_state_hash(&two).unwrap());
    assert_ne!(read::state_hash(&one).unwrap(), StateHash::default());
}

#[test]
fn a_batch_is_its_entries_one_by_one() {
    let one_by_one = state();
    for size in [1, 3, 7, 100] {
        let mut memory = Memory::default();
        for entries in entries().chunks(size) {
            let mut batch = Batch::new(&memory);
            for entry in entries {
                let _ = batch.apply(entry).unwrap();
            }
            let changes = batch.into_changes().unwrap();
            memory.write(changes);
        }
        assert!(memory == one_by_one, "batches of {size}");
    }
}

#[test]
fn the_driver_has_keys_of_its_own() {
    let mut memory = state();
    let hash = read::compute_state_hash(&memory).unwrap();
    memory.0.insert(vec![crate::DRIVER_PREFIX, 1], vec![1]);
    assert_eq!(read::compute_state_hash(&memory).unwrap(), hash);
}

/// Reads a value as every kind of record there is.
fn read_as_all(key: &[u8], value: &[u8]) {
    let _ = kv::decode::<partition::Partition>(key, value);
    let _ = kv::decode::<StateHash>(key, value);
    let _ = kv::decode::<account::Account>(key, value);
    let _ = kv::decode::<kv::listed::Listed>(key, value);
    let _ = kv::decode::<kv::access_key::AccessKey>(key, value);
    let _ = kv::decode::<kv::access_key::MasterKey>(key, value);
    let _ = kv::decode::<kv::document::Document>(key, value);
    let _ = kv::decode::<kv::event::Event>(key, value);
    let _ = kv::decode::<kv::job::JobRecord>(key, value);
    let _ = kv::decode::<model::Claim>(key, value);
    let _ = kv::decode::<inbound::Mark>(key, value);
    let _ = kv::decode::<container::Container>(key, value);
    let _ = kv::decode::<head::Head>(key, value);
    let _ = kv::decode::<chunks::Page>(key, value);
    let _ = kv::decode::<owner::Owner>(key, value);
    let _ = kv::decode::<content::Content>(key, value);
    let _ = kv::decode::<staged::Staged>(key, value);
    let _ = kv::decode::<scan::VolumeScan>(key, value);
    let _ = kv::decode::<rebuild::Rebuild>(key, value);
    let _ = kv::decode::<barred::Barred>(key, value);
    let _ = kv::decode::<outbox::State>(key, value);
    let _ = kv::decode::<outbox::Pointer>(key, value);
    let _ = kv::decode::<deletion::Deletion>(key, value);
    let _ = kv::decode::<repair::Repair>(key, value);
    let _ = kv::decode::<repair::Pointer>(key, value);
    let _ = kv::decode::<request::Answered>(key, value);
    let _ = kv::decode::<cluster::Cluster>(key, value);
    let _ = kv::decode::<cluster::NodeRecord>(key, value);
    let _ = kv::decode::<cluster::PolicyRecord>(key, value);
    let _ = kv::decode::<cluster::Members>(key, value);
    let _ = kv::decode::<cluster::Slots>(key, value);
    let _ = kv::decode::<volume::VolumeRecord>(key, value);
    let _ = kv::decode::<volume::Number>(key, value);
    let _ = kv::decode::<user::UserRecord>(key, value);
    let _ = kv::decode::<kv::upload::Upload>(key, value);
    let _ = kv::decode::<kv::part::Part>(key, value);
    let _ = kv::decode::<kv::layout::Layout>(key, value);
    let _ = kv::decode::<kv::waiting::Waiting>(key, value);
    let _ = kv::decode::<kv::pack::Pack>(key, value);
    let _ = kv::decode::<kv::pack::PackUse>(key, value);
    let _ = kv::decode::<kv::roster::Page>(key, value);
    let _ = kv::decode::<kv::worker::Progress>(key, value);
    let _ = kv::decode::<kv::worker::Setting>(key, value);
    let _ = kv::decode::<kv::members::Voters>(key, value);
    let _ = kv::decode::<kv::members::Token>(key, value);
    let _ = kv::decode::<model::Recovery>(key, value);
    let _ = user::name(value);
    let _ = kv::decode::<Present>(key, value);
}

#[test]
fn the_samples_make_every_kind_of_record() {
    let mut kinds = std::collections::BTreeSet::new();
    let mut memory = Memory::default();
    for entry in entries() {
        let applied = apply(&memory, &entry).unwrap();
        kinds.extend(applied.changes.iter().map(|(key, _)| key[0]));
        memory.write(applied.changes);
    }
    for level in 2..=FEATURE_LEVEL {
        let mut machine = samples::partition_at(level);
        for command in samples::of_level(level) {
            machine.ok(command);
            kinds.extend(machine.memory.0.keys().map(|key| key[0]));
        }
    }
    let all = Kind::ALL.iter().map(|k| *k as u8);
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), {
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all
    });
}

#[test]
fn answers_read_back() {
    let answers = [
        Answer::Done,
        Answer::Created { created: true },
        Answer::ContainerDeleted { complete: false },
        Answer::Committed {
            version: Version(10),
            content: ContentId([4; 16]),
            size: 5,
            tolerance: 2,
            dropped: 1,
        },
        Answer::ObjectDeleted { version: Version(10), marker: true },
        Answer::Fence { millis: 7 },
        Answer::Volume { id: VolumeId(3) },
        Answer::Purged {
            versions: 1,
            markers: 2,
            next: Some(PurgeCursor {
                object: "o".parse().unwrap(),
                version: Some(Version(10)),
                kept: 3,
            }),
        },
        Answer::Flushed { versions: 1, markers: 2, complete: false },
        Answer::ContainerRefreshed { exists: true },
        Answer::AccountRefreshed { complete: true },
        Answer::AccountFlushed { complete: false },
        Answer::SnapshotTarget { incarnation: 7, published: true },
        Answer::Expired { versions: 1, looked_at: 2 },
        Answer::Removed(model::Removal::default()),
        Answer::Stored(crate::Stored {
            id: Some(model::VersionId::Null),
            version: Version(10),
            time: 7,
            etag: Some("e".into()),
            blob: model::BlobId([3; 16]),
            content: ContentId([4; 16]),
            size: 5,
            tolerance: 2,
            dropped: 1,
        }),
    ];
    for (number, answer) in (0..).zip(answers) {
        let bytes = postcard::to_stdvec(&answer).unwrap();
        assert_eq!(bytes[0], number);
        assert_eq!(postcard::from_bytes::<Answer>(&bytes).unwrap(), answer);
    }
}

proptest! {
    #[test]
    fn random_bytes_never_panic(
        mut bytes in prop::collection::vec(any::<u8>(), 0..200), format in 1..=2u8,
    ) {
        let _ = Entry::decode(1, &bytes);
        read_as_all(b"k", &bytes);
        if let Some(first) = bytes.first_mut() {
            *first = format;
        }
        let _ = Entry::decode(1, &bytes);
        read_as_all(b"k", &bytes);
    }

    #[test]
    fn damaged_entries_never_panic(
        which in any::<prop::sample::Index>(), at in any::<prop::sample::Index>(), byte: u8,
    ) {
        let entries = entries_of_all_levels();
        let (level, entry) = which.get(&entries);
        let mut bytes = entry.encode(*level).unwrap();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        if let Ok(entry) = Entry::decode(1, &bytes) {
            // A damaged entry that can still be read is applied or refused.
            let state = if *level == 0 { state() } else { samples::partition_at(*level).memory };
            let damaged = matches!(apply(&state, &entry), Err(Fatal::Record { .. }));
            prop_assert!(!damaged);
        }
    }
}
