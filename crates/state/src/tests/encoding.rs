//! The encoding of entries and records is stable, and invalid bytes never decode.

use super::{
    harness::{MemoryView, START, TestPartition},
    level, samples,
};
use crate::{
    Command, CommandResponse, Entry, EntryBatch, Fatal, MAX_ENTRY_BYTES, PurgeCursor, StateHash,
    apply,
    kv::{
        self, IndexEntry, RecordKind,
        accounts::{account, inbound, outbox},
        admin::{cluster, user, volume},
        chunks::{chunk_map, deletion, owner, rebuild, repair, scan, staged, tombstone},
        containers::container,
        objects::{content, version},
        partition, request,
    },
    read,
};
use model::{ContentId, ErrorKind, Method, Policy, RequestId, Version, VolumeId};
use proptest::prelude::*;
use std::sync::LazyLock;

/// The number of commands that the previous release knows. Its replicas halt at any other.
const RELEASED_COMMANDS: u8 = 114;

/// Entries for the commands of release 0.1, which every release supports.
fn entries() -> Vec<Entry> {
    entries_of(samples::commands())
}

fn entries_of_all_levels() -> Vec<(u32, Entry)> {
    let later =
        (2..=level::HIGHEST).map(|level| (level, entries_of(samples::commands_of_level(level))));
    let of_upgrade = entries_of(vec![Command::SuspendUnusedGrants(vec!["a".parse().unwrap()])]);
    let of_sets = entries_of(super::sets::samples());
    let events = vec![model::EventId { sequence: 7, number: 1 }];
    let container = model::ContainerId([1; 32]);
    let of_events = entries_of(vec![Command::RemoveEvents { container, events }]);
    let all = [
        (0, entries()),
        (0, of_upgrade),
        (level::SETS, of_sets),
        (level::EVENT_BACKLOG, of_events),
        (level::COMPRESSION, entries_of(vec![Command::SetCompression(false)])),
    ];
    let all = all.into_iter().chain(later);
    all.flat_map(|(level, entries)| entries.into_iter().map(move |entry| (level, entry))).collect()
}

fn entries_of(commands: Vec<Command>) -> Vec<Entry> {
    let entry = |(index, command)| Entry {
        index,
        time: START + index,
        ahead: 0,
        jump: None,
        expires: None,
        writer: None,
        request: (index % 2 == 0).then_some(RequestId([index as u8; 16])),
        command,
    };
    (1..).zip(commands).map(entry).collect()
}

/// All records after applying every sample command.
fn sample_state() -> MemoryView {
    let mut memory = MemoryView::default();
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
        let is_new = level > level::FLOOR;
        assert_eq!(entry.command.level(), if is_new { level } else { 0 }, "{entry:?}");
        let bytes = entry.encode(level).unwrap();
        assert_eq!(Entry::decode(entry.index, &bytes).unwrap(), entry);
        if is_new {
            assert_eq!(entry.encode(level::FLOOR).unwrap_err().kind, ErrorKind::Unavailable);
            let partition = samples::partition_at(level::FLOOR).memory;
            assert!(matches!(apply(&partition, &entry), Err(Fatal::Entry { .. })));
        }
        // The command's number follows the format, the clock, the time and the request id.
        let offset = 1 + usize::from(level >= 2) + 8 + if entry.request.is_some() { 17 } else { 1 };
        assert!(is_new || bytes[offset] < RELEASED_COMMANDS, "{entry:?} needs a feature level");
        numbers.push(bytes[offset]);
    }
    numbers.sort_unstable();
    numbers.dedup();
    // Every command needs a sample. When you add a command, add its sample and increase this count.
    assert_eq!(numbers, (0..120).collect::<Vec<u8>>());
}

#[test]
fn formats_stay_as_they_are() {
    // Entries of earlier builds must decode and apply as they did then. A different digest means a different format,
    // which needs a new format version or a new feature level.
    let entries = digest(entries().iter().map(|e| e.encode(0).unwrap()));
    let state = digest(sample_state().0.into_iter().flat_map(|(k, v)| [k, v]));
    assert_eq!([entries.as_str(), &state], ["d85fa2ec694b4782", "2674e5a31e31f1db"]);
}

#[test]
fn formats_of_later_levels_stay_as_they_are() {
    let digests = (2..=level::HIGHEST).map(|level| {
        let TestPartition { mut memory, index, .. } = samples::partition_at(level);
        let (mut entries, mut records) = (Vec::new(), Vec::new());
        for (index, command) in (index + 1..).zip(samples::commands_of_level(level)) {
            let request = Some(RequestId([index as u8; 16]));
            let entry = Entry {
                index,
                time: START + index,
                ahead: 3,
                jump: None,
                expires: None,
                writer: None,
                request,
                command,
            };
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
        ["a353815c1caf2415", "6e6e2ba35b5b264c"],
        ["2fb83e3591fc1230", "3a0a46a73145e73a"],
        ["91694910b58103fa", "f8216442a28a12ce"],
        ["37ca9c6a053ded6b", "4672d0b54ef3ee81"],
    ];
    assert_eq!(digests.collect::<Vec<_>>(), recorded);
}

#[test]
fn an_undecodable_entry_is_fatal() {
    let bytes = entries()[0].encode(0).unwrap();
    let mut unknown_format = bytes.clone();
    unknown_format[0] = 4;
    let mut unknown_command = bytes.clone();
    unknown_command[10] = 127;
    let longer = [&bytes[..], &[0]].concat();
    for bad in [&unknown_format, &unknown_command, &longer, &bytes[..bytes.len() - 1].to_vec()] {
        assert!(matches!(Entry::decode(1, bad), Err(Fatal::Entry { .. })), "{bad:?}");
    }
    assert!(Entry::decode(1, &[]).is_err());
}

#[test]
fn an_oversized_entry_is_rejected() {
    let (partition, c) = TestPartition::with_container(model::Versioning::Suspended);
    let entry = |pages: u64| {
        let blob = super::harness::blob(&c, 1);
        let metachunks = pages * 256;
        let extent = super::harness::extent(blob, metachunks, metachunks, START);
        let mut page = super::harness::pages(&c, partition.incarnation(&c), &extent).remove(0);
        page.metachunks = extent.metachunks;
        let command = Command::StagePage(Box::new(page));
        Entry {
            index: 1,
            time: START,
            ahead: 0,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command,
        }
    };
    assert!(entry(1).encode(0).unwrap().len() <= MAX_ENTRY_BYTES / 8);
    assert_eq!(entry(80).encode(0).unwrap_err().kind, ErrorKind::Exhausted);
}

#[test]
fn an_entry_that_would_not_decode_is_not_proposed() {
    let mut policy = Policy::built_in().remove(0);
    policy.method = Method::Erasure { data: 30, parity: 3 };
    let command = Command::SetPolicy { policy, make_default: false };
    let entry = Entry {
        index: 1,
        time: START,
        ahead: 0,
        jump: None,
        expires: None,
        writer: None,
        request: None,
        command,
    };
    assert_eq!(entry.encode(0).unwrap_err().kind, ErrorKind::Invalid);
}

#[test]
fn a_feature_level_that_is_unknown_halts() {
    let command = Command::RaiseFeatureLevel { level: level::HIGHEST + 1 };
    let entry = Entry {
        index: 1,
        time: START,
        ahead: 0,
        jump: None,
        expires: None,
        writer: None,
        request: None,
        command,
    };
    assert_eq!(entry.encode(0).unwrap_err().kind, ErrorKind::Invalid);
    let halted = apply(&MemoryView::default(), &entry);
    assert!(matches!(halted, Err(Fatal::FeatureLevel { .. })));
}

#[test]
fn damaged_records_halt() {
    let (partition, c) = TestPartition::with_container(model::Versioning::Suspended);
    let key = container::key(&c).into_bytes();
    let damages: [fn(&mut Vec<u8>); 4] =
        [|v| v[0] = 9, |v| v.clear(), |v| v.push(0), |v| v.truncate(v.len() - 1)];
    for damage in damages {
        let mut partition = partition.clone();
        damage(partition.memory.0.get_mut(&key).unwrap());
        let halted = partition.try_run(None, Command::DeleteContainer { container: c });
        assert!(matches!(halted, Err(Fatal::Record { kind: "Container", .. })));
        assert!(matches!(
            read::show_container(&partition.memory, &c),
            Err(crate::Failure::Fatal(Fatal::Record { .. }))
        ));
    }
}

#[test]
fn the_same_entries_produce_the_same_bytes() {
    let (one, two) = (sample_state(), sample_state());
    assert!(one == two);
    assert_eq!(read::state_hash(&one).unwrap(), read::compute_state_hash(&two).unwrap());
    assert_ne!(read::state_hash(&one).unwrap(), StateHash::default());
}

#[test]
fn a_batch_equals_its_entries_applied_one_by_one() {
    let one_by_one = sample_state();
    for size in [1, 3, 7, 100] {
        let mut memory = MemoryView::default();
        for entries in entries().chunks(size) {
            let mut batch = EntryBatch::new(&memory);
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
fn keys_of_the_raft_driver_are_not_hashed() {
    let mut memory = sample_state();
    let hash = read::compute_state_hash(&memory).unwrap();
    memory.0.insert(vec![crate::DRIVER_PREFIX, 1], vec![1]);
    assert_eq!(read::compute_state_hash(&memory).unwrap(), hash);
}

/// Decodes a value as every kind of record.
fn decode_as_every_record(key: &[u8], value: &[u8]) {
    let _ = kv::decode::<partition::PartitionRecord>(key, value);
    let _ = kv::decode::<StateHash>(key, value);
    let _ = kv::decode::<account::AccountRecord>(key, value);
    let _ = kv::decode::<kv::accounts::listing::ListedContainer>(key, value);
    let _ = kv::decode::<kv::admin::access_key::AccessKeyRecord>(key, value);
    let _ = kv::decode::<kv::admin::access_key::MasterKey>(key, value);
    let _ = kv::decode::<kv::containers::configuration::ConfigurationRecord>(key, value);
    let _ = kv::decode::<kv::containers::event::EventRecord>(key, value);
    let _ = kv::decode::<kv::containers::job::JobRecord>(key, value);
    let _ = kv::decode::<model::Claim>(key, value);
    let _ = kv::decode::<inbound::AppliedIndex>(key, value);
    let _ = kv::decode::<container::ContainerRecord>(key, value);
    let _ = kv::decode::<version::VersionRecord>(key, value);
    let _ = kv::decode::<chunk_map::StoredPage>(key, value);
    let _ = kv::decode::<owner::BlobOwner>(key, value);
    let _ = kv::decode::<content::ContentIndexEntry>(key, value);
    let _ = kv::decode::<staged::StagedRecord>(key, value);
    let _ = kv::decode::<scan::VolumeScan>(key, value);
    let _ = kv::decode::<rebuild::RebuildRecord>(key, value);
    let _ = kv::decode::<tombstone::BlobTombstone>(key, value);
    let _ = kv::decode::<outbox::OutboxEntry>(key, value);
    let _ = kv::decode::<outbox::OutboxPointer>(key, value);
    let _ = kv::decode::<deletion::DeletionRecord>(key, value);
    let _ = kv::decode::<repair::RepairRecord>(key, value);
    let _ = kv::decode::<repair::RepairPointer>(key, value);
    let _ = kv::decode::<request::RequestRecord>(key, value);
    let _ = kv::decode::<cluster::ClusterRecord>(key, value);
    let _ = kv::decode::<cluster::NodeRecord>(key, value);
    let _ = kv::decode::<cluster::PolicyRecord>(key, value);
    let _ = kv::decode::<cluster::PartitionReplicas>(key, value);
    let _ = kv::decode::<cluster::SlotTable>(key, value);
    let _ = kv::decode::<volume::VolumeRecord>(key, value);
    let _ = kv::decode::<volume::VolumeNumber>(key, value);
    let _ = kv::decode::<user::UserRecord>(key, value);
    let _ = kv::decode::<kv::multipart::upload::UploadRecord>(key, value);
    let _ = kv::decode::<kv::multipart::part::PartRecord>(key, value);
    let _ = kv::decode::<kv::multipart::layout::UploadLayout>(key, value);
    let _ = kv::decode::<kv::packs::inline::InlineRecord>(key, value);
    let _ = kv::decode::<kv::packs::pack::PackRecord>(key, value);
    let _ = kv::decode::<kv::packs::pack::PackUse>(key, value);
    let _ = kv::decode::<kv::packs::pack_index::PackIndexPage>(key, value);
    let _ = kv::decode::<kv::admin::worker::ProgressRecord>(key, value);
    let _ = kv::decode::<kv::admin::worker::SettingRecord>(key, value);
    let _ = kv::decode::<kv::admin::members::VotersRecord>(key, value);
    let _ = kv::decode::<kv::admin::members::TokenRecord>(key, value);
    let _ = kv::decode::<model::Recovery>(key, value);
    let _ = kv::decode::<model::Usage>(key, value);
    let _ = kv::decode::<kv::admin::goal::GoalRecord>(key, value);
    let _ = kv::decode::<kv::admin::goal::FormerDefault>(key, value);
    let _ = kv::decode::<kv::admin::goal::FormerCode>(key, value);
    let _ = kv::decode::<kv::admin::goal::MinParity>(key, value);
    let _ = kv::decode::<kv::admin::cluster::DefaultChoice>(key, value);
    let _ = kv::decode::<kv::admin::cluster::CompressionSwitch>(key, value);
    let _ = kv::decode::<kv::objects::transition::TransitionRecord>(key, value);
    let _ = kv::decode::<kv::admin::iam::IdentityRecord>(key, value);
    let _ = kv::decode::<kv::admin::iam::NumberedAccount>(key, value);
    let _ = kv::decode::<kv::admin::iam::KmsKeyRecord>(key, value);
    let _ = kv::decode::<kv::replication::source::SourceRecord>(key, value);
    let _ = kv::decode::<kv::replication::queue::Queue>(key, value);
    let _ = kv::decode::<kv::replication::queue::ChangePointer>(key, value);
    let _ = kv::decode::<model::Superseded>(key, value);
    let _ = kv::decode::<kv::replication::replica::ReplicaRecord>(key, value);
    let _ = kv::decode::<kv::admin::suspension::SuspensionRecord>(key, value);
    let _ = kv::decode::<kv::admin::access_key::DeletedKey>(key, value);
    let _ = kv::decode::<kv::admin::access_key::KeyUse>(key, value);
    let _ = kv::decode::<kv::admin::console::Logouts>(key, value);
    let _ = kv::decode::<kv::containers::event::FormerRules>(key, value);
    let _ = kv::decode::<kv::admin::console::ShareLinkRecord>(key, value);
    let _ = kv::decode::<kv::admin::console::ShareLinkCount>(key, value);
    let _ = kv::decode::<kv::admin::console::ShareLinkExpiry>(key, value);
    let _ = kv::decode::<kv::containers::irreversible::IrreversibleChanges>(key, value);
    let _ = kv::decode::<kv::containers::irreversible::ContainerDeletion>(key, value);
    let _ = kv::decode::<kv::admin::sets::SetRecord>(key, value);
    let _ = kv::decode::<kv::admin::sets::AssignmentRecord>(key, value);
    let _ = kv::decode::<kv::admin::sets::MoveSettingsRecord>(key, value);
    let _ = kv::decode::<kv::clock::EarlierSteps>(key, value);
    let _ = kv::decode::<kv::accounts::quota_mark::QuotaMark>(key, value);
    let _ = kv::decode::<kv::accounts::quota_mark::MarkedPartition>(key, value);
    let _ = user::name(value);
    let _ = kv::decode::<IndexEntry>(key, value);
}

#[test]
fn the_samples_write_every_kind_of_record() {
    let mut kinds = std::collections::BTreeSet::new();
    let mut memory = MemoryView::default();
    for entry in entries() {
        let applied = apply(&memory, &entry).unwrap();
        kinds.extend(applied.changes.iter().map(|(key, _)| key[0]));
        memory.write(applied.changes);
    }
    for level in 2..=level::HIGHEST {
        let mut partition = samples::partition_at(level);
        for command in samples::commands_of_level(level) {
            partition.apply_ok(command);
            kinds.extend(partition.memory.0.keys().map(|key| key[0]));
        }
    }
    let mut directory = samples::partition_at(level::COMPRESSION);
    directory.apply_ok(Command::SetCompression(false));
    assert!(crate::read::goals(&directory.memory).unwrap().compression_off);
    kinds.extend(directory.memory.0.keys().map(|key| key[0]));
    kinds.extend(super::writers::kinds_written_by_deletions());
    kinds.extend(super::volume_status::after_rollback().memory.0.keys().map(|key| key[0]));
    kinds.extend(super::jobs::with_former_rules().memory.0.keys().map(|key| key[0]));
    let source = super::replication::renames::with_superseded_data();
    kinds.extend(source.memory.0.keys().map(|key| key[0]));
    kinds.extend(super::sets::after_samples().memory.0.keys().map(|key| key[0]));
    kinds
        .extend(super::downtimes::after_nights(level::HIGHEST).0.memory.0.keys().map(|key| key[0]));
    let all = RecordKind::ALL.iter().map(|k| *k as u8);
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), {
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all
    });
}

#[test]
fn responses_round_trip() {
    let responses = [
        CommandResponse::Done,
        CommandResponse::Created { created: true },
        CommandResponse::ContainerDeleted { complete: false },
        CommandResponse::Committed {
            version: Version(10),
            content: ContentId([4; 16]),
            size: 5,
            tolerance: 2,
            dropped: 1,
        },
        CommandResponse::ObjectDeleted { version: Version(10), marker: true },
        CommandResponse::Fence { millis: 7 },
        CommandResponse::Volume { id: VolumeId(3) },
        CommandResponse::Purged {
            versions: 1,
            markers: 2,
            next: Some(PurgeCursor {
                object: "o".parse().unwrap(),
                version: Some(Version(10)),
                kept: 3,
            }),
        },
        CommandResponse::Flushed { versions: 1, markers: 2, complete: false },
        CommandResponse::ContainerRefreshed { exists: true },
        CommandResponse::AccountRefreshed { complete: true },
        CommandResponse::AccountFlushed { complete: false },
        CommandResponse::SnapshotTarget { incarnation: 7, published: true },
        CommandResponse::Expired { versions: 1, looked_at: 2 },
        CommandResponse::Removed(model::Removal::default()),
        CommandResponse::Stored(crate::StoredVersion {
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
    for (number, response) in (0..).zip(responses) {
        let bytes = postcard::to_vec(&response).unwrap();
        assert_eq!(bytes[0], number);
        assert_eq!(postcard::from_bytes::<CommandResponse>(&bytes).unwrap(), response);
    }
}

proptest! {
    #[test]
    fn random_bytes_never_panic(
        mut bytes in prop::collection::vec(any::<u8>(), 0..200), format in 1..=2u8,
    ) {
        let _ = Entry::decode(1, &bytes);
        decode_as_every_record(b"k", &bytes);
        if let Some(first) = bytes.first_mut() {
            *first = format;
        }
        let _ = Entry::decode(1, &bytes);
        decode_as_every_record(b"k", &bytes);
    }

    #[test]
    fn damaged_entries_never_panic(
        which in any::<prop::sample::Index>(), offset in any::<prop::sample::Index>(), byte: u8,
    ) {
        static ENTRIES: LazyLock<Vec<(u32, Entry)>> = LazyLock::new(entries_of_all_levels);
        static STATES: LazyLock<Vec<MemoryView>> = LazyLock::new(|| {
            let highest = ENTRIES.iter().map(|(level, _)| *level).max().unwrap();
            let later = (1..=highest).map(|level| samples::partition_at(level).memory);
            std::iter::once(sample_state()).chain(later).collect()
        });
        let (level, entry) = which.get(&ENTRIES);
        let mut bytes = entry.encode(*level).unwrap();
        let offset = offset.index(bytes.len());
        bytes[offset] = byte;
        if let Ok(entry) = Entry::decode(1, &bytes) {
            // A damaged entry that still decodes is either applied or rejected.
            let damaged = matches!(apply(&STATES[*level as usize], &entry), Err(Fatal::Record { .. }));
            prop_assert!(!damaged);
        }
    }
}
