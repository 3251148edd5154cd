use crate::{
    wire::{self, Call, Request},
    *,
};
use model::{ContentId, CurrentVersion, Hash, JobId, KeyHolder, LockMode, Retention, Version};
use proptest::prelude::*;
use provider::api::{ApiError, ApiErrorKind};

fn entry(version: u64) -> Entry {
    let entry = Entry::new("a".parse().unwrap(), Version(version), EntryKind::Whole, 7);
    Entry { hash: Some(Hash([1; 32])), ..entry }
}

fn current(version: u64) -> Entry {
    Entry { current: Some(Current::default()), ..entry(version) }
}

fn page(entries: &[Entry], below: Option<Version>, limit: usize) -> Page {
    let mut rest = entries.iter().filter(|entry| below.is_none_or(|below| entry.version < below));
    Page { entries: rest.by_ref().take(limit).cloned().collect(), truncated: rest.next().is_some() }
}

fn plan(source: &[Entry], replica: &[Entry]) -> Vec<Change> {
    Planner::default().next(page(source, None, 100), page(replica, None, 100))
}

fn current_of(entries: &[Entry]) -> Option<Version> {
    entries.iter().find(|entry| entry.current.is_some()).map(|entry| entry.version)
}

/// Applies a change as a replica does.
fn apply(replica: &mut Vec<Entry>, change: &Change) {
    replica.retain(|stored| !change.remove.contains(&stored.version));
    if change.sets_current() {
        replica.iter_mut().for_each(|stored| stored.current = None);
    }
    let Some(mut entry) = change.entry().cloned() else { return };
    let before = replica
        .iter()
        .position(|stored| stored.version == entry.version)
        .map(|at| replica.remove(at));
    entry.current = entry.current.or(before.as_ref().and_then(|before| before.current));
    if matches!(change.action, Action::Update(_)) {
        entry.size = before.unwrap().size;
    }
    replica.iter_mut().for_each(|stored| stored.is_null &= !entry.is_null);
    replica.push(entry);
    replica.sort_by_key(Entry::position);
}

fn object() -> impl Strategy<Value = Vec<Entry>> {
    let versions = prop::collection::btree_map(1..8_u64, (0..2_u64, any::<bool>()), 0..8);
    (versions, 1..8_u64, 1..8_u64).prop_map(|(versions, current, null)| {
        let entries = versions.into_iter().rev().map(|(version, (size, expires))| Entry {
            size,
            delete_at: expires.then_some(9),
            is_null: version == null,
            current: (version == current).then(Current::default),
            ..entry(version)
        });
        entries.collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn a_plan_ends_in_equality_and_changes_the_current_version_once(
        source in object(), mut replica in object(), limits in (1..8_usize, 1..8_usize),
    ) {
        prop_assert_eq!(digest(&source) == digest(&replica), source == replica);
        prop_assert_eq!(differences(&source, &replica).is_empty(), source == replica);
        let (mut planner, mut seen) = (Planner::default(), vec![current_of(&replica)]);
        while !planner.is_done() {
            let below = planner.below();
            for change in planner.next(page(&source, below, limits.0), page(&replica, below, limits.1)) {
                prop_assert!(source.iter().all(|entry| !change.remove.contains(&entry.version)));
                apply(&mut replica, &change);
                seen.push(current_of(&replica));
            }
        }
        seen.dedup();
        prop_assert!(seen.len() <= 2, "{:?}", seen);
        prop_assert_eq!(&source, &replica);
        prop_assert_eq!(plan(&source, &replica), []);
    }

    #[test]
    fn a_damaged_frame_is_rejected(entries in object(), at: prop::sample::Index, bit in 0..8_u8) {
        let batch = entries.into_iter().map(|entry| (Change::write(entry), Data::None)).collect();
        let request = Request::InSession(JobId([1; 16]), Call::Sync(batch));
        let mut frame = wire::frame(&request);
        let (prefix, rest) = frame.split_at_mut(wire::PREFIX_BYTES);
        prop_assert_eq!(wire::rest_length(prefix), Ok(rest.len()));
        prop_assert_eq!(wire::decode_rest(rest), Ok(request));
        *at.get_mut(rest) ^= 1_u8 << bit;
        prop_assert!(wire::decode_rest::<Request>(rest).is_err());
        // Nor may the decoder panic without the hash.
        let _ = wire::decode::<Request>(&rest[..rest.len() - Hash::LEN]);
    }
}

#[test]
fn a_new_version_or_an_overwrite_is_one_change() {
    assert_eq!(plan(&[current(2), entry(1)], &[current(1)]), [Change::write(current(2))]);
    assert_eq!(plan(&[current(2)], &[current(1)])[0].remove, [Version(1)]);
    let null = |version| Entry { is_null: true, ..current(version) };
    assert_eq!(
        plan(&[null(2)], &[null(1)]),
        [Change { remove: vec![Version(1)], ..Change::write(null(2)) }]
    );
}

#[test]
fn a_locked_version_is_removed_alone_and_last() {
    let mut locked = entry(3);
    locked.lock.retention = Some(Retention { mode: LockMode::Compliance, until: 9 });
    let changes = plan(&[entry(5), current(4)], &[locked, entry(2), entry(1)]);
    assert!(matches!(changes[0].current(), CurrentVersion::Version { version: Version(4), .. }));
    let removed: Vec<_> = changes.iter().map(|change| &change.remove[..]).collect();
    assert_eq!(removed, [&[Version(2), Version(1)][..], &[], &[Version(3)]]);
}

#[test]
fn a_lock_that_only_the_replica_has_stays_without_being_current() {
    let locks = ReplicaLocks { now: 0 };
    let lock = |mut entry: Entry, until| {
        entry.lock.retention = Some(Retention { mode: LockMode::Compliance, until });
        entry
    };
    let plan = |source: &[Entry], replica: &[Entry]| {
        Planner::new(Some(locks)).next(page(source, None, 9), page(replica, None, 9))
    };
    let unsent = [lock(current(2), 9999), entry(1)];
    let aside = |entry| Entry { delete_at: Some(model::sites::SET_ASIDE), ..entry };
    let set_aside = Change::update(aside(lock(entry(2), 9999)));
    assert_eq!(plan(&[current(1)], &unsent), [Change::update(current(1)), set_aside.clone()]);
    let changes = plan(&[entry(1)], &unsent);
    assert!(
        matches!(&changes[..], [first, Change { action: Action::ClearCurrent, .. }] if *first == set_aside)
    );
    assert_eq!(plan(&[current(1)], &[lock(current(1), 9999)]), []);
    // The source may have deleted this one by a clock that is ahead.
    assert_eq!(plan(&[], &[lock(entry(1), 9)])[0].remove, [Version(1)]);

    for (stored, keeps_unlocked, kept) in [
        (aside(lock(entry(1), 9999)), false, 1),
        (lock(entry(1), 9999), false, 0),
        (lock(current(1), 9999), true, 0),
        (lock(entry(1), 9), true, 1),
        (lock(entry(1), 9), false, 0),
        (entry(1), true, 0),
    ] {
        assert_eq!(locks.set_aside(&mut [], &mut vec![stored], keeps_unlocked), kept);
    }
}

#[test]
fn versions_below_the_lowest_changed_one_need_no_plan_once_the_current_one_has_it() {
    for (source, lowest, is_done) in [
        ([current(5), entry(4), entry(3)], Some(4), true),
        ([current(5), entry(4), entry(3)], Some(3), false),
        ([current(5), entry(4), entry(3)], None, false),
        ([entry(5), entry(4), current(3)], Some(5), false),
    ] {
        let mut planner = Planner::default();
        planner.next(page(&source, None, 2), page(&source, None, 2));
        assert_eq!(planner.is_done_down_to(lowest.map(Version)), is_done, "{lowest:?}");
    }
}

#[test]
fn a_current_version_beyond_the_replicas_page_is_not_planned_yet() {
    let (source, replica) = ([entry(3), current(1)], [current(3), entry(2), entry(1)]);
    let mut planner = Planner::default();
    for has_current in [false, true] {
        let below = planner.below();
        planner.next(page(&source, below, 2), page(&replica, below, 2));
        assert_eq!(planner.has_current(), has_current);
    }
}

#[test]
fn an_empty_truncated_page_removes_nothing() {
    let (mut planner, empty) = (Planner::default(), Page { entries: Vec::new(), truncated: true });
    assert_eq!(planner.next(empty, page(&[current(1)], None, 9)), []);
    assert!(!planner.is_done());
}

#[test]
fn data_is_sent_again_exactly_if_it_may_have_changed() {
    let resends = |stored: Entry, edit: fn(&mut Entry)| {
        let mut changed = stored.clone();
        edit(&mut changed);
        let differs = digest([&changed]) != digest([&stored]);
        let change = plan(&[changed], &[stored]).pop();
        assert_eq!(change.is_some(), differs);
        change.map(|change| change.needs_data().is_some())
    };
    let rehash: fn(&mut Entry) = |entry| entry.hash = Some(Hash([2; 32]));
    let managed = Entry { cipher: Some(Cipher::MANAGED), ..entry(1) };
    assert_eq!(resends(entry(1), rehash), Some(true));
    assert_eq!(resends(managed.clone(), rehash), None);
    assert_eq!(resends(managed, |entry| entry.content = ContentId([1; 16])), Some(true));
    assert_eq!(resends(entry(1), |entry| entry.modified += 1), Some(false));
    assert_eq!(resends(Entry { hash: None, ..entry(1) }, |entry| entry.modified += 1), Some(true));
    let parts = Entry { kind: EntryKind::Parts(2), hash: None, ..entry(1) };
    assert_eq!(resends(parts.clone(), |entry| entry.modified += 1), Some(false));
    assert_eq!(
        resends(parts, |entry| entry.description.notes.etag = Some("x-2".into())),
        Some(true)
    );
}

#[test]
fn a_sender_cannot_supply_a_key_that_the_replica_would_open() {
    let check = |id, by| {
        let sealed = cipher::WrappingKey::new(id, [1; 32]).generate([2; 44]).sealed().clone();
        let sealed = model::Encryption { by, ..sealed };
        let entry = Entry { cipher: Some(Cipher::of(&sealed)), ..entry(1) };
        assert!(Encoding::Stored(None).check(&entry).is_err());
        Encoding::Stored(Some(TransferKey::Customer(sealed))).check(&entry).is_ok()
    };
    assert!(check(cipher::KeyId::Customer, KeyHolder::Customer));
    assert!(!check(cipher::KeyId::Account(5), KeyHolder::Customer));
    assert!(!check(cipher::KeyId::Account(5), KeyHolder::Cluster));
}

#[test]
fn messages_are_bounded() {
    let decodes = |count| {
        let batch = vec![(Change::remove("a".parse().unwrap(), Vec::new()), Data::None); count];
        wire::decode::<Call>(&wire::encode(&Call::Sync(batch))).is_ok()
    };
    assert!(decodes(wire::MAX_BATCH) && !decodes(wire::MAX_BATCH + 1));
    assert!(wire::rest_length(b"CRP\x01\x00\x80\x00\x00").is_err());
    assert!(wire::rest_length(b"CRP\x02\x00\x00\x00\x01").is_err());
}

#[test]
fn only_a_replica_can_say_that_it_was_promoted() {
    for status in [400, 404, 409, 412, 502] {
        let mut error = ApiError { status, ..ApiError::new(ApiErrorKind::Rejected, "no") };
        assert_eq!(Error::from(error.clone()).kind, ErrorKind::Unavailable);
        error.headers.insert(ERROR_HEADER, 1.into());
        assert_eq!(Error::from(error).kind, ErrorKind::NotReplica);
    }
}

#[test]
fn the_example_of_the_format_is_current() {
    let (_, example) = include_str!("../FORMAT.md").rsplit_once("```text\n").unwrap();
    let digits: String = example.lines().filter_map(|line| line.get(..36)).collect();
    let marker = Entry { kind: EntryKind::Marker, hash: None, ..current(300) };
    let bytes = hex::decode(digits.replace(' ', "")).unwrap();
    assert_eq!(wire::encode(&marker), bytes);
    assert_eq!(digest([&marker]).0, blake3::derive_key("cairn range digest v1", &bytes));
}
