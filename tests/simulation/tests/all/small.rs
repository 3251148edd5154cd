//! Small contents survive a fault at each of their stages, and their checkers are seen to fire.

use crate::checkers::{fires_saying, is, lying, peaceful, tampered};
use ::disk::Disk;
use model::Version;
use parking_lot::Mutex;
use simulation::{
    cluster::Size,
    disk::Faults,
    faults::{Aim, Blow, Menu},
    invariant::Invariant,
    run::{Moment, Options, run},
    small::Stage,
    versions::request::{Put, Request, Via},
    workload::Mischief,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use store::Change;

/// Seeds that may be needed until the rarest stage is reached.
const SEEDS: u64 = 40;

const HEAD: u8 = 0x22;
const WAITING: u8 = 0x29;
const PACK: u8 = 0x32;
const PACK_USE: u8 = 0x33;
const ROSTER: u8 = 0x34;
const WORN: u8 = 0x47;

type Step = fn(&[Version]) -> (Via, Request);

/// Stores an object, and changes its properties until its pack is stored.
static CHANGES: [Step; 41] = {
    let mut steps: [Step; 41] = [|_| (Via::Swift, Request::Post(1, None)); 41];
    steps[0] = |_| (Via::Native, Request::Put(Put { size: 100, ..Put::default() }));
    let mut even = 2;
    while even < steps.len() {
        steps[even] = |_| (Via::Swift, Request::Post(2, None));
        even += 2;
    }
    steps
};

/// The dense scenario without faults.
fn calm(metas: usize) -> Options {
    let size = Size { metas, volumes: vec![1, 1, 1, 2], gateways: 1 };
    Options { menu: Menu::NONE, size: Some(size), ..Options::small() }
}

/// Runs seeds until the fault has struck at the stage. None may violate an invariant.
fn survives(blow: Blow, stage: Stage, metas: usize) {
    let options = Options { aims: Aim::at(stage, blow, Duration::from_millis(500)), ..calm(metas) };
    let options = match stage {
        Stage::ChangedMeanwhile => {
            Options { script: &CHANGES, requests: 0, operations: 8, ..options }
        }
        _ => options,
    };
    let struck = (0..SEEDS).any(|seed| {
        let verdict = run(seed, &options);
        assert_eq!(verdict.violations, [], "{blow:?} at {stage:?}, {metas} nodes, seed {seed}");
        verdict.totals.contains_key(&format!("fault at {stage:?}"))
    });
    assert!(struck, "no seed reached {stage:?} with {metas} nodes");
}

#[test]
fn dense_seeds_violate_nothing_and_move_contents() {
    let mut totals = BTreeMap::new();
    for seed in 0..12 {
        let verdict = run(seed, &Options::small());
        assert_eq!(verdict.violations, [], "tests/simulate --seed {seed} --small");
        totals.extend(verdict.totals);
    }
    for event in
        ["stage Moved", "stage Unpacked", "stage PackRepaired", "PUT held for minutes: too old"]
    {
        assert!(totals.contains_key(event), "no seed had: {event}");
    }
}

#[test]
fn a_single_node_survives_a_power_cut_at_each_stage() {
    Stage::CRITICAL.into_iter().for_each(|stage| survives(Blow::Blackout, stage, 1));
}

#[test]
fn three_nodes_survive_a_power_cut_at_each_stage() {
    Stage::CRITICAL.into_iter().for_each(|stage| survives(Blow::Blackout, stage, 3));
}

#[test]
fn the_next_leader_packs_the_rest_of_a_partly_stored_pack() {
    survives(Blow::LeaderOff, Stage::PackPartlyStored, 3);
}

#[test]
fn waiting_contents_survive_full_disks_and_a_packer_that_cannot_write() {
    for blow in [Blow::VolumesFull, Blow::MetadataFull, Blow::PackerCutOff] {
        survives(blow, Stage::Waiting, 1);
    }
}

#[test]
fn packs_survive_a_volume_that_is_lost_while_they_are_emptied() {
    survives(Blow::VolumeLost, Stage::Emptying, 1);
}

/// The checker fires in the dense scenario, with the meddling of `broken`.
fn fires(words: &str, invariant: Invariant, broken: Options) {
    fires_saying(words, invariant, Options { meddle: broken.meddle, ..calm(1) });
}

type Memory = BTreeMap<Vec<u8>, Vec<u8>>;

/// Rewrites each batch, with a memory of values by their keys.
fn rewriting(rewrite: fn(&mut Vec<Change>, &mut Memory)) -> Options {
    peaceful(move |moment, cluster| {
        if let (Moment::Up, Some(stores)) = (moment, cluster.machines[0].stores()) {
            let memory = Mutex::new(BTreeMap::new());
            stores.tamper(Arc::new(move |_, batch| rewrite(batch, &mut memory.lock())));
        }
    })
}

/// Whether a batch moves contents into a pack.
fn moves(batch: &[Change]) -> bool {
    batch.iter().any(|change| is(ROSTER, change) && change.1.is_some())
}

#[test]
fn a_head_without_its_waiting_bytes_is_seen() {
    fires("waiting bytes are gone", Invariant::Placed, tampered(None, |it| !is(WAITING, it)));
}

#[test]
fn a_wrong_waiting_byte_is_seen() {
    let garbling = rewriting(|batch, _| {
        let waiting = batch.iter_mut().filter(|change| is(WAITING, change));
        waiting.filter_map(|(_, value)| value.as_mut()?.last_mut()).for_each(|byte| *byte ^= 1);
    });
    fires("other bytes", Invariant::Placed, garbling);
}

#[test]
fn a_log_that_answers_before_its_sync_loses_contents() {
    let hasty = peaceful(|moment, cluster| {
        let platter = cluster.machines[0].platter();
        platter.set_faults(Faults { lying: moment == Moment::Up, ..platter.faults() });
        if moment == Moment::Done {
            cluster.crash("meta-0", true);
            cluster.start("meta-0");
        }
    });
    fires("", Invariant::Readable, hasty);
}

#[test]
fn a_pack_that_is_stored_before_it_is_durable_is_seen() {
    fires("too few chunks", Invariant::Placed, peaceful(|_, cluster| lying(cluster)));
}

/// The effect of a packer that deletes its chunks without a granted abort.
#[test]
fn deleted_chunks_of_a_stored_pack_are_seen() {
    let deleting = peaceful(|moment, cluster| {
        let observer = &cluster.site.observer;
        for (volume, chunk) in observer.named().into_iter().filter(|_| moment == Moment::Looked) {
            let (platter, file) = observer.whereabouts(volume, &chunk).expect("it is there");
            platter.boot().remove_file(&file).expect("it can be removed");
        }
    });
    fires("too few chunks", Invariant::Placed, deleting);
}

#[test]
fn a_stored_pack_that_does_not_stay_is_seen() {
    // The second change of its use removes it.
    let dropping = rewriting(|batch, seen| {
        for (key, _) in batch.clone().into_iter().filter(|change| is(PACK_USE, change)) {
            if seen.insert(key.clone(), Vec::new()).is_some() {
                batch.push(([&[PACK], &key[1..]].concat(), None));
            }
        }
    });
    fires("its pack is gone", Invariant::Placed, dropping);
}

/// The effect of a move that does not compare places: a head gets the place of another content.
#[test]
fn a_head_at_the_wrong_offset_is_seen() {
    let misplacing = rewriting(|batch, _| {
        let new = batch.iter().find(|change| is(PACK, change) && change.1.is_some());
        let Some(first) = new.map(|(key, _)| [&key[1..], &[0]].concat()) else { return };
        for head in batch.iter_mut().filter(|it| is(HEAD, it)).filter_map(|it| it.1.as_mut()) {
            if let Some(at) = head.windows(first.len()).position(|place| place == first) {
                head[at + first.len() - 1] = 1;
            }
        }
    });
    fires("other bytes", Invariant::Placed, misplacing);
}

#[test]
fn a_move_that_brings_a_removed_head_back_is_seen() {
    let reviving = rewriting(|batch, heads| {
        let written = batch.iter().filter(|change| is(HEAD, change)).cloned();
        heads.extend(written.filter_map(|(key, value)| Some((key, value?))));
        if moves(batch) {
            batch.extend(heads.clone().into_iter().map(|(key, value)| (key, Some(value))));
        }
    });
    fires("gone", Invariant::Placed, reviving);
}

#[test]
fn a_move_that_writes_an_old_head_loses_a_lock() {
    let stale = rewriting(|batch, first| {
        let moves = moves(batch);
        for (key, head) in batch.iter_mut().filter(|change| is(HEAD, change)) {
            let Some(head) = head else { continue };
            let old = first.entry(key.clone()).or_insert_with(|| head.clone());
            if moves {
                head.clone_from(old);
            }
        }
    });
    fires("lost its lock", Invariant::Locked, stale);
}

#[test]
fn a_use_that_does_not_fall_is_seen() {
    let forgetful = rewriting(|batch, _| {
        if !moves(batch) {
            batch.retain(|change| !is(PACK_USE, change) || change.1.is_none());
        }
    });
    fires("the use of pack", Invariant::Used, forgetful);
}

#[test]
fn empty_packs_and_waiting_bytes_without_a_head_are_seen() {
    let packs = tampered(None, |it| !(is(PACK, it) || is(PACK_USE, it)) || it.1.is_some());
    fires("Pack records", Invariant::Used, packs);
    fires(
        "Waiting records",
        Invariant::Used,
        tampered(None, |it| !is(WAITING, it) || it.1.is_some()),
    );
}

#[test]
fn a_pack_that_is_never_emptied_is_seen() {
    fires("is not emptied", Invariant::Converges, tampered(None, |change| !is(WORN, change)));
}

#[test]
fn contents_that_wait_for_ever_are_seen() {
    let full = peaceful(|_, cluster| {
        for server in cluster.chunk_servers() {
            server.platter().set_faults(Faults { full: true, ..Faults::default() });
        }
    });
    fires("still wait", Invariant::Converges, full);
}

#[test]
fn a_late_put_that_is_not_refused_is_applied_twice() {
    let mischief = Mischief { redates: true, ..Mischief::default() };
    fires_saying("minutes old", Invariant::Applied, Options { mischief, ..calm(1) });
}
