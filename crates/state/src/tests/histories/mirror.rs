//! Mirrors random histories. After each command, a name that is not queued must be equal at the replica.

use super::{Dice, Run};
use crate::{
    ImportBody, SyncObject, SyncedVersion, read,
    tests::{
        harness::{TestPartition, blob, extent},
        level,
        objects::{SECOND, container},
        replication::sync,
    },
};
use model::{
    CurrentVersion, DetailsQuery, JobId, ObjectEntry, ObjectName, Timeline, VersionDetails,
};
use proptest::prelude::*;

/// The revisions of these names, or of all, without the ids that depend on the container's versioning.
fn revisions(
    site: &TestPartition,
    names: &[ObjectName],
    limit: u32,
    current: bool,
) -> Vec<VersionDetails> {
    let mut all =
        site.details(DetailsQuery { names: names.to_vec(), limit, current, ..Default::default() });
    for revision in &mut all {
        revision.entry.id = None;
        // The source's feature level has none.
        revision.timeline = Timeline::default();
    }
    all
}

fn body(replica: &TestPartition, entry: &ObjectEntry) -> ImportBody {
    let ObjectEntry { content, size, hash, md5, .. } = *entry;
    let blob = blob(&container(), replica.index as u32);
    let extents = (!entry.drained)
        .then(|| Vec::from_iter((size > 0).then(|| extent(blob, size, 1, replica.time).into())));
    if entry.marker {
        ImportBody::Marker
    } else {
        ImportBody::Content { content, blob, size, hash, md5, extents }
    }
}

/// Sends the differences of a name in a random order.
fn send(
    source: &TestPartition,
    (replica, session): &mut (TestPartition, JobId),
    name: &ObjectName,
    dice: &mut Dice,
) {
    let [mut wanted, present] =
        [source, &*replica].map(|site| revisions(site, std::slice::from_ref(name), 0, false));
    let current = wanted.iter().find_map(VersionDetails::current).unwrap_or(CurrentVersion::None);
    let mut remove: Vec<_> = present.iter().map(|old| old.entry.version.0).collect();
    replica.time = replica.time.max(source.time);
    while !wanted.is_empty() {
        let new = wanted.swap_remove(dice.below(wanted.len() as u64) as usize);
        remove.retain(|version| *version != new.entry.version.0);
        if present.contains(&new) {
            continue;
        }
        let (old, data) = (
            present.iter().find(|old| old.entry.version == new.entry.version),
            body(replica, &new.entry),
        );
        let has_data = old.is_some_and(|old| body(replica, &old.entry) == data);
        let write = SyncedVersion {
            attributes: new.attributes(),
            body: (!has_data).then_some((new.entry.policy, data)),
        };
        replica.audited(SyncObject { object: name.clone(), ..sync(*session, &[], Some(write)) });
    }
    replica.audited(SyncObject { object: name.clone(), current, ..sync(*session, &remove, None) });
}

fn mirror(legacy_seeds: &[u64], seeds: &[u64]) {
    let (mut run, mut target) =
        (Run::upgraded(legacy_seeds, level::FLOOR), TestPartition::replica());
    run.partition.start_job();
    for existing in revisions(&run.partition, &[], 0, false) {
        send(&run.partition, &mut target, &existing.entry.name, &mut Dice(0));
    }
    for seed in seeds {
        let dice = &mut Dice(*seed);
        run.partition.time += dice.pick(&[0, 0, SECOND / 3, SECOND]);
        run.apply(run.command(dice));
        let source = &mut run.partition;
        if source.replication().holder.is_none() {
            source.start_job();
        }
        let (sent, queued): (Vec<_>, Vec<_>) =
            source.queue(false).into_iter().partition(|_| dice.one_in(2));
        sent.iter().for_each(|change| send(source, &mut target, &change.name, dice));
        source.settle_all(&sent, None);

        let (replica, limit) = (&target.0, 1 + dice.below(3) as u32);
        let [mut ours, mut theirs] =
            [revisions(source, &[], limit, false), revisions(replica, &[], 0, false)];
        let current: Vec<_> =
            ours.iter().filter(|revision| revision.entry.latest).cloned().collect();
        let names: Vec<_> = ours.iter().rev().map(|revision| revision.entry.name.clone()).collect();
        assert_eq!(revisions(source, &dice.pick(&[names, Vec::new()]), limit, true), current);
        let counted = read::show_container(&replica.memory, &container()).unwrap();
        let sizes = |all| {
            theirs.iter().filter(|at| all || at.entry.latest).map(|at| at.entry.size).sum::<u64>()
        };
        assert_eq!((counted.bytes, counted.live_bytes), (sizes(true), sizes(false)));
        for side in [&mut ours, &mut theirs] {
            side.retain(|revision| queued.iter().all(|change| change.name != revision.entry.name));
        }
        assert_eq!(ours, theirs, "{}", run.transcript());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn names_that_are_not_queued_are_equal_at_the_replica(
        legacy_seeds in prop::collection::vec(any::<u64>().no_shrink(), 0..15),
        seeds in prop::collection::vec(any::<u64>().no_shrink(), 0..40),
    ) {
        mirror(&legacy_seeds, &seeds);
    }
}
