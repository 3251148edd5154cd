//! Revisions record when they were current, and versions their earlier attributes.

use super::{
    harness::TestPartition,
    objects::*,
    replication::{sync, synced},
};
use crate::{Date, SyncObject, read};
use model::{
    ListedName, MAX_TURNS,
    Rules::{S3, Swift},
    Tags, Timeline, Turn,
    TurnKind::{self, Absent, Current, Noncurrent},
    Version, Versioning, Which,
};

fn timeline(partition: &TestPartition, version: Version) -> Timeline {
    let page =
        read::list_objects_with_writers(&partition.memory, &container(), &all_revisions(None));
    let mut revisions = page.unwrap().items.into_iter().filter_map(ListedName::entry);
    revisions.find(|revision| revision.entry.version == version).unwrap().timeline
}

fn kinds(partition: &TestPartition, version: Version) -> Vec<TurnKind> {
    timeline(partition, version).turns.iter().map(|turn| turn.kind).collect()
}

fn sizes(partition: &TestPartition) -> Vec<u64> {
    partition.list(&container(), all_revisions(None)).iter().map(|entry| entry.size).collect()
}

#[test]
fn every_way_back_records_when_the_version_stops_being_current_again() {
    for way in ["make current", "remove the version", "remove the marker"] {
        let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
        let first = partition.store(S3, 1);
        if way == "remove the marker" {
            partition.apply_ok(remove(S3, Which::Current));
        } else {
            partition.store(S3, 2);
        }
        assert_eq!(timeline(&partition, first), Timeline::default(), "{way}");
        let newest = partition.list(&container(), all_revisions(None))[0].version;
        if way == "make current" {
            partition.apply_ok(make_current(first, None));
            assert_eq!(kinds(&partition, newest), [Noncurrent]);
        } else {
            partition.apply_ok(remove(S3, Which::Number(newest)));
        }
        partition.time += 100 * SECOND;
        partition.store(S3, 3);
        let last = timeline(&partition, first).last_turn().unwrap();
        assert_eq!((last.kind, last.date), (Noncurrent, partition.time), "{way}");
    }
}

#[test]
fn a_restored_version_counts_as_new() {
    let mut partition = TestPartition::at_highest_level(Versioning::Newest(3));
    let [first, ..] = [1, 2, 3].map(|size| partition.store(S3, size));
    partition.apply_ok(make_current(first, None));
    partition.store(S3, 4);
    assert_eq!(sizes(&partition), [4, 3, 1]);
    partition.apply_ok(purge(2, None));
    assert_eq!(sizes(&partition), [4, 1]);
}

#[test]
fn the_removal_of_a_displaced_version_loses_only_its_own_time() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let [first, second, third] = [1, 2, 3].map(|size| partition.store(S3, size));
    partition.apply_ok(make_current(first, None));
    let restored = partition.time;
    partition.time += 100 * SECOND;
    for version in [third, second] {
        partition.apply_ok(remove(S3, Which::Number(version)));
    }
    let lost_history = read::lost_history(&partition.memory, &container()).unwrap();
    assert_eq!(lost_history.last().map(|period| period.end), Some(restored));
}

#[test]
fn a_time_without_a_current_version_outlasts_the_revision_that_recorded_it() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let [first, second] = [1, 2].map(|size| partition.store(Swift, size));
    partition.apply_ok(make_current(second, Some(NOW + 5)));
    partition.time += 100 * SECOND;
    partition.apply_ok(expire(vec![(object(), second)]));
    assert_eq!(kinds(&partition, second), [Noncurrent, Absent]);
    partition.apply_ok(remove(S3, Which::Number(second)));
    let last = *timeline(&partition, first).turns.last().unwrap();
    assert_eq!((last.kind, last.date), (Absent, (NOW + 5) * SECOND));
}

#[test]
fn a_timeline_is_bounded_and_knows_what_it_has_dropped() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let versions = [1, 2].map(|size| partition.store(S3, size));
    for version in versions.repeat(MAX_TURNS) {
        partition.apply_ok(make_current(version, None));
    }
    let timeline = timeline(&partition, versions[0]);
    assert_eq!(timeline.turns.len(), MAX_TURNS);
    assert_eq!(timeline.forgotten_until, timeline.turns[0].date);
}

#[test]
fn a_replica_takes_the_timeline_of_its_source() {
    let (mut replica, session) = TestPartition::replica();
    replica.audited(sync(session, &[], Some(synced(1))));
    let turns = vec![Turn { kind: Current, date: 5, log_time: 6 }];
    let sent = Timeline { turns, ..Timeline::default() };
    for version in [Version(1), Version(2)] {
        let timeline = Some((version, sent.clone()));
        replica.audited(SyncObject { timeline, ..sync(session, &[], None) });
    }
    assert_eq!(timeline(&replica, Version(1)), sent);
}

#[test]
fn a_burst_of_changes_does_not_displace_the_tags_before_it() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let version = partition.store(S3, 1);
    let tags = |number: u64| Tags::from([("n".to_owned(), number.to_string())]);
    let mut dates = Vec::new();
    for number in 0..30 {
        let mut command = update_metadata(S3, Which::Current);
        command.changes.tags = Some(tags(number));
        partition.apply_ok(command);
        dates.push(Date::from_micros(partition.time));
        partition.time += if number == 3 { 100 * SECOND } else { 10 + number };
    }
    let tags_at = |date| {
        let view = &partition.memory;
        let mut shown = read::show_object(view, &container(), &object(), Some(version)).unwrap();
        let is_recorded = read::apply_earlier_attributes(view, &container(), &mut shown, date);
        is_recorded.unwrap().then_some(shown.description.tags)
    };
    assert_eq!(tags_at(dates[3]), Some(tags(3)));
    assert_eq!(tags_at(dates[4]), None);
    assert_eq!(timeline(&partition, version).edited, Some(dates[29].as_micros()));
}
