//! Tests that small objects survive a fault at each stage, and that their checkers detect planted bugs.

use crate::checkers::{assert_fires_with, has_kind, ignore_syncs, tampered, with_hook};
use disk::{Disk, testing::DiskFaults};
use kvstore::Change;
use model::Version;
use parking_lot::Mutex;
use simulation::{
    cluster::ClusterSize,
    faults::{FaultKind, FaultSet, TargetedFault},
    invariant::Invariant,
    run::{Options, RunPhase, run},
    stage::Stage,
    versions::request::{Protocol, Put, Request},
    workload::ClientBugs,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The maximum number of seeds to try until the rarest stage is reached.
const SEEDS: u64 = 40;

const VERSION_RECORD: u8 = 0x22;
const INLINE_DATA: u8 = 0x29;
const PACK: u8 = 0x32;
const PACK_USAGE: u8 = 0x33;
const PACK_MEMBERS: u8 = 0x34;
const FRAGMENTED_PACK: u8 = 0x47;

type Step = fn(&[Version]) -> (Protocol, Request);

/// Stores an object, and keeps changing its properties until its pack is committed.
static CHANGES: [Step; 41] = {
    let mut steps: [Step; 41] = [|_| (Protocol::Swift, Request::Post(1, None)); 41];
    steps[0] = |_| (Protocol::Native, Request::Put(Put { size: 100, ..Put::default() }));
    let mut even = 2;
    while even < steps.len() {
        steps[even] = |_| (Protocol::Swift, Request::Post(2, None));
        even += 2;
    }
    steps
};

/// The small-object scenario without faults.
fn without_faults(metas: usize) -> Options {
    let size = ClusterSize { metas, volumes: vec![1, 1, 1, 2], gateways: 1 };
    Options { enabled_faults: FaultSet::NONE, size: Some(size), ..Options::small() }
}

/// Runs seeds until the fault has been injected at the stage. No seed may violate an invariant.
fn assert_survives(fault_kind: FaultKind, stage: Stage, metas: usize) {
    let options = Options {
        targets: TargetedFault::at(stage, fault_kind, Duration::from_millis(500)),
        ..without_faults(metas)
    };
    let options = match stage {
        Stage::ChangedDuringPacking => {
            Options { script: &CHANGES, requests: 0, operations: 8, ..options }
        }
        _ => options,
    };
    let was_injected = (0..SEEDS).any(|seed| {
        let result = run(seed, &options);
        assert_eq!(
            result.violations,
            [],
            "{fault_kind:?} at {stage:?}, {metas} nodes, seed {seed}"
        );
        result.totals.contains_key(&format!("fault at {stage:?}"))
    });
    assert!(was_injected, "no seed reached {stage:?} with {metas} nodes");
}

#[test]
fn small_object_seeds_violate_no_invariant_and_move_objects() {
    let mut totals = BTreeMap::new();
    for seed in 0..12 {
        let result = run(seed, &Options::small());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --small");
        totals.extend(result.totals);
    }
    for event in
        ["stage Moved", "stage Unpacked", "stage PackRepaired", "PUT held for minutes: too old"]
    {
        assert!(totals.contains_key(event), "no seed had: {event}");
    }
}

#[test]
fn a_single_node_survives_a_power_cut_at_each_stage() {
    Stage::CRITICAL.into_iter().for_each(|stage| assert_survives(FaultKind::Blackout, stage, 1));
}

#[test]
fn three_nodes_survive_a_power_cut_at_each_stage() {
    Stage::CRITICAL.into_iter().for_each(|stage| assert_survives(FaultKind::Blackout, stage, 3));
}

#[test]
fn the_next_leader_packs_the_rest_of_a_partly_stored_pack() {
    assert_survives(FaultKind::LeaderOff, Stage::PackPartlyStored, 3);
}

#[test]
fn inline_data_survives_full_disks_and_a_packer_that_cannot_write() {
    for fault_kind in [FaultKind::VolumesFull, FaultKind::MetadataFull, FaultKind::PackerCutOff] {
        assert_survives(fault_kind, Stage::Inline, 1);
    }
}

#[test]
fn packs_survive_a_volume_loss_during_compaction() {
    assert_survives(FaultKind::VolumeLost, Stage::Compacting, 1);
}

/// Asserts that the checker fires in the small-object scenario, with the hook of `broken`.
fn assert_fires(words: &str, invariant: Invariant, broken: Options) {
    assert_fires_with(words, invariant, Options { hook: broken.hook, ..without_faults(1) });
}

type Memory = BTreeMap<Vec<u8>, Vec<u8>>;

/// Rewrites each batch. `rewrite` gets a map in which it can remember values by key.
fn rewriting(rewrite: fn(&mut Vec<Change>, &mut Memory)) -> Options {
    with_hook(move |phase, cluster| {
        if let (RunPhase::Up, Some(stores)) = (phase, cluster.machines[0].stores()) {
            let memory = Mutex::new(BTreeMap::new());
            stores.tamper(Arc::new(move |_, batch| rewrite(batch, &mut memory.lock())));
        }
    })
}

/// Whether a batch moves objects into a pack.
fn moves_into_pack(batch: &[Change]) -> bool {
    batch.iter().any(|change| has_kind(PACK_MEMBERS, change) && change.1.is_some())
}

#[test]
fn detects_missing_inline_data() {
    assert_fires(
        "inline data is missing",
        Invariant::SmallData,
        tampered(None, |change| !has_kind(INLINE_DATA, change)),
    );
}

#[test]
fn detects_corrupted_inline_data() {
    let garbling = rewriting(|batch, _| {
        let inline_data = batch.iter_mut().filter(|change| has_kind(INLINE_DATA, change));
        inline_data.filter_map(|(_, value)| value.as_mut()?.last_mut()).for_each(|byte| *byte ^= 1);
    });
    assert_fires("bytes differ", Invariant::SmallData, garbling);
}

#[test]
fn detects_a_log_that_acknowledges_before_syncing() {
    let hasty = with_hook(|phase, cluster| {
        let device = cluster.machines[0].device();
        device.set_faults(DiskFaults { ignores_sync: phase == RunPhase::Up, ..device.faults() });
        if phase == RunPhase::Done {
            cluster.crash("meta-0", true);
            cluster.start("meta-0");
        }
    });
    assert_fires("", Invariant::Readable, hasty);
}

#[test]
fn detects_a_pack_committed_before_it_is_durable() {
    assert_fires(
        "too few chunks",
        Invariant::SmallData,
        with_hook(|_, cluster| ignore_syncs(cluster)),
    );
}

/// Simulates a packer that deletes a pack's chunks although the metadata nodes have not confirmed the abort.
#[test]
fn detects_deleted_chunks_of_a_committed_pack() {
    let deleting = with_hook(|phase, cluster| {
        let observer = &cluster.context.observer;
        for (volume, chunk) in
            observer.referenced_chunks().into_iter().filter(|_| phase == RunPhase::FinalReadDone)
        {
            let (device, file) =
                observer.locate_chunk(volume, &chunk).expect("the chunk's volume is known");
            device.boot().remove_file(&file).expect("the file can be removed");
        }
    });
    assert_fires("too few chunks", Invariant::SmallData, deleting);
}

#[test]
fn detects_a_lost_pack_record() {
    // Remove a pack on the second change to its usage.
    let dropping = rewriting(|batch, seen| {
        for (key, _) in batch.clone().into_iter().filter(|change| has_kind(PACK_USAGE, change)) {
            if seen.insert(key.clone(), Vec::new()).is_some() {
                batch.push(([&[PACK], &key[1..]].concat(), None));
            }
        }
    });
    assert_fires("its pack is missing", Invariant::SmallData, dropping);
}

/// Simulates a move that does not compare locations: a version record gets the location of another object.
#[test]
fn detects_a_wrong_offset_in_a_pack() {
    let misplacing = rewriting(|batch, _| {
        let new = batch.iter().find(|change| has_kind(PACK, change) && change.1.is_some());
        let Some(first) = new.map(|(key, _)| [&key[1..], &[0]].concat()) else { return };
        for record in batch
            .iter_mut()
            .filter(|change| has_kind(VERSION_RECORD, change))
            .filter_map(|change| change.1.as_mut())
        {
            if let Some(at) = record.windows(first.len()).position(|place| place == first) {
                record[at + first.len() - 1] = 1;
            }
        }
    });
    assert_fires("bytes differ", Invariant::SmallData, misplacing);
}

#[test]
fn detects_a_move_that_revives_a_removed_version() {
    let reviving = rewriting(|batch, records| {
        let written = batch.iter().filter(|change| has_kind(VERSION_RECORD, change)).cloned();
        records.extend(written.filter_map(|(key, value)| Some((key, value?))));
        if moves_into_pack(batch) {
            batch.extend(records.clone().into_iter().map(|(key, value)| (key, Some(value))));
        }
    });
    assert_fires("is missing", Invariant::SmallData, reviving);
}

#[test]
fn detects_a_move_that_loses_a_lock() {
    let stale = rewriting(|batch, first| {
        let moves = moves_into_pack(batch);
        for (key, record) in batch.iter_mut().filter(|change| has_kind(VERSION_RECORD, change)) {
            let Some(record) = record else { continue };
            let old = first.entry(key.clone()).or_insert_with(|| record.clone());
            if moves {
                record.clone_from(old);
            }
        }
    });
    assert_fires("lost its lock", Invariant::Locked, stale);
}

#[test]
fn detects_pack_usage_that_never_decreases() {
    let dropping_records = rewriting(|batch, _| {
        if !moves_into_pack(batch) {
            batch.retain(|change| !has_kind(PACK_USAGE, change) || change.1.is_none());
        }
    });
    assert_fires("the use of pack", Invariant::PackUsage, dropping_records);
}

#[test]
fn detects_empty_packs_and_orphan_inline_data() {
    let packs = tampered(None, |change| {
        !(has_kind(PACK, change) || has_kind(PACK_USAGE, change)) || change.1.is_some()
    });
    assert_fires("records for packs", Invariant::PackUsage, packs);
    assert_fires(
        "records for inline data",
        Invariant::PackUsage,
        tampered(None, |change| !has_kind(INLINE_DATA, change) || change.1.is_some()),
    );
}

#[test]
fn detects_a_pack_that_is_never_compacted() {
    assert_fires(
        "is not compacted",
        Invariant::Convergence,
        tampered(None, |change| !has_kind(FRAGMENTED_PACK, change)),
    );
}

#[test]
fn detects_objects_that_are_never_packed() {
    let full = with_hook(|_, cluster| {
        for server in cluster.chunk_servers() {
            server.device().set_faults(DiskFaults { full: true, ..DiskFaults::default() });
        }
    });
    assert_fires("not packed yet", Invariant::Convergence, full);
}

#[test]
fn detects_a_delayed_put_applied_twice() {
    let bugs = ClientBugs { hides_age: true, ..ClientBugs::default() };
    assert_fires_with(
        "minutes old",
        Invariant::Linearizable,
        Options { bugs, ..without_faults(1) },
    );
}
