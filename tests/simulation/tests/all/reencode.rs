//! Tests that conversions survive a fault at each stage, and that their checkers detect planted bugs.

use crate::checkers::{assert_fires_with, has_kind, ignore_syncs, with_hook};
use disk::{Disk, testing::DiskFaults};
use kvstore::Change;
use model::Extent;
use simulation::{
    cluster::{Cluster, ClusterSize},
    faults::{FaultKind, FaultSet, TargetedFault},
    invariant::Invariant,
    observer::Observer,
    run::{Options, RunPhase, run},
    stage::Stage,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

const VERSION_RECORD: u8 = 0x22;

fn without_faults(metas: usize) -> Options {
    let size = Some(ClusterSize { metas, volumes: vec![2; 3], gateways: 0 });
    Options { enabled_faults: FaultSet::NONE, size, ..Options::reencode() }
}

/// Plants a bug at one phase of a run without faults.
fn planted(at: RunPhase, plant: impl Fn(&mut Cluster<'_>) + Send + Sync + 'static) -> Options {
    let options = with_hook(move |phase, cluster| {
        if phase == at {
            plant(cluster);
        }
    });
    Options { hook: options.hook, ..without_faults(1) }
}

/// Edits the version record in each batch that swaps in a new blob.
fn editing_swaps(edit: fn(&mut Vec<u8>, &Observer)) -> Options {
    planted(RunPhase::Up, move |cluster| {
        let observer = cluster.context.observer.clone();
        let tamper = move |_: &str, batch: &mut Vec<Change>| {
            let Some(new) = observer.layouts().last_written else { return };
            let records = batch.iter_mut().filter(|change| has_kind(VERSION_RECORD, change));
            for record in records.filter_map(|(_, record)| record.as_mut()) {
                if find(record, &new.0).is_some() {
                    edit(record, &observer);
                }
            }
        };
        cluster.machines[0].stores().expect("a metadata node").tamper(Arc::new(tamper));
    })
}

fn find(bytes: &[u8], part: &[u8]) -> Option<usize> {
    bytes.windows(part.len()).position(|window| window == part)
}

#[test]
fn seeds_convert_versions_and_violate_no_invariant() {
    let mut reached = BTreeSet::new();
    for seed in 0..40 {
        let result = run(seed, &Options::reencode());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --reencode");
        reached.extend(result.totals.into_keys());
    }
    for event in [
        "stage Compressed",
        "stage SwappedTail",
        "stage StepRejected",
        "slow reads",
        "met goals decoded",
        "locks after a weaker request",
        "rejected deletions of locked chunks",
    ] {
        assert!(reached.contains(event), "no seed counted {event}");
    }
}

#[test]
fn a_conversion_survives_a_power_cut_at_each_stage() {
    for (fault_kind, metas) in [(FaultKind::Blackout, 1), (FaultKind::LeaderOff, 3)] {
        for stage in Stage::REENCODING {
            let targets = TargetedFault::at(stage, fault_kind, Duration::ZERO);
            let options = Options { targets, ..without_faults(metas) };
            let is_hit = (0..120).any(|seed| {
                let result = run(seed, &options);
                assert_eq!(result.violations, [], "seed {seed}, {fault_kind:?} at {stage:?}");
                result.totals.contains_key(&format!("fault at {stage:?}"))
            });
            assert!(is_hit, "no seed reached {stage:?}");
        }
    }
}

#[test]
fn detects_a_swap_that_changes_the_hash() {
    let options = editing_swaps(|record, observer| {
        let layouts = observer.layouts();
        let mut hashes = layouts.versions.values().filter_map(|layout| layout.object.entry.hash);
        if let Some(at) = hashes.find_map(|hash| find(record, &hash.0)) {
            record[at] ^= 1;
        }
    });
    assert_fires_with("the record changed", Invariant::LayoutOnly, options);
}

#[test]
fn detects_a_swap_that_weakens_a_locked_version() {
    let options = editing_swaps(|record, _| {
        // The policy's name, followed by its code: 3+2 becomes 4+1.
        if let Some(at) = find(record, b"EC32\x01\x03\x02") {
            record[at + 5..at + 7].copy_from_slice(&[4, 1]);
        }
    });
    assert_fires_with("went from parity 2 to 1", Invariant::LockedRedundancy, options);
}

#[test]
fn detects_a_deleted_chunk_of_a_locked_version() {
    let options = planted(RunPhase::Converted, |cluster| {
        let observer = &cluster.context.observer;
        let layouts = observer.layouts().versions.clone();
        let locked = layouts.values().filter(|layout| layout.object.entry.lock.hold);
        let mut chunks = locked.flat_map(|layout| layout.extents()).flat_map(Extent::chunks);
        if let Some((volume, chunk)) = chunks.next() {
            let (device, file) =
                observer.locate_chunk(volume, &chunk).expect("the volume is known");
            device.boot().remove_file(&file).expect("the chunk exists");
        }
    });
    assert_fires_with("lost its chunk", Invariant::LockedRedundancy, options);
}

#[test]
fn detects_a_swap_to_unsynced_chunks() {
    let options = planted(RunPhase::Stored, |cluster| ignore_syncs(cluster));
    assert_fires_with("lacks durable chunks", Invariant::LayoutOnly, options);
}

#[test]
fn detects_a_swap_to_other_bytes() {
    let options = planted(RunPhase::Stored, forge_chunks);
    assert_fires_with("do not decode to the old bytes", Invariant::LayoutOnly, options);
}

#[test]
fn detects_other_bytes_at_the_same_address() {
    let options = planted(RunPhase::Stored, forge_chunks);
    assert_fires_with("differ at the same addresses", Invariant::Addresses, options);
}

/// Changes the data of replicated versions without a hash so that no checksum notices, and the worker copies it.
fn forge_chunks(cluster: &mut Cluster<'_>) {
    // Adding a multiple of the generator polynomial leaves a CRC-32 unchanged.
    const POLYNOMIAL: [u8; 5] = [0x41, 0x06, 0x71, 0xdb, 0x01];
    let observer = &cluster.context.observer;
    let layouts = observer.layouts().versions.clone();
    let unhashed = layouts.values().filter(|layout| layout.object.entry.hash.is_none());
    let extents = unhashed.flat_map(|layout| layout.object.extents());
    for (volume, chunk) in extents.filter(|e| e.method.data() == 1).flat_map(Extent::chunks) {
        let mut bytes = observer.read_chunk(volume, &chunk).expect("the chunk exists");
        bytes.iter_mut().zip(POLYNOMIAL).for_each(|(byte, mask)| *byte ^= mask);
        let (device, file) = observer.locate_chunk(volume, &chunk).expect("the volume is known");
        disk::replace_file(&device.boot(), &file, &bytes).expect("the file can be written");
    }
}

/// This also shows that slow readers of both shapes outlast their chunks.
#[test]
fn detects_a_slow_reader_that_cannot_find_the_new_chunks() {
    for reader in ["Long by a slow reader", "Multipart by a slow reader"] {
        let options = planted(RunPhase::Converted, |cluster| {
            cluster.context.request_dropper.block("/Locate")
        });
        assert_fires_with(reader, Invariant::UninterruptedReads, options);
    }
}

#[test]
fn detects_a_met_goal_that_the_disks_do_not_meet() {
    let options = planted(RunPhase::Stored, |cluster| {
        let device = cluster.chunk_servers()[0].device().clone();
        device.set_faults(DiskFaults { ignores_sync: true, ..DiskFaults::default() });
    });
    assert_fires_with("cannot decode", Invariant::GoalMet, options);
}

#[test]
fn detects_a_goal_that_is_never_reached() {
    let options = planted(RunPhase::Stored, |cluster| {
        for server in cluster.chunk_servers() {
            server.device().set_faults(DiskFaults { full: true, ..DiskFaults::default() });
        }
    });
    assert_fires_with("is not reached", Invariant::GoalMet, options);
}
