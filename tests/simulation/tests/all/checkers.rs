//! Tests that each checker detects a planted bug. Bugs are planted where the simulation meets the code under test: in
//! disks, state stores and clients.

use chunk::files::VolumePaths;
use disk::{Disk, testing::DiskFaults};
use kvstore::Change;
use parking_lot::Mutex;
use simulation::{
    cluster::Cluster,
    faults::FaultSet,
    invariant::Invariant,
    run::{Options, RunPhase, run},
    state_stores::Tamper,
    workload::ClientBugs,
};
use std::{collections::BTreeMap, sync::Arc};

/// The maximum number of seeds to try until a bug shows.
const SEEDS: u64 = 12;

const ACCOUNT_LISTING: u8 = 0x12;
const CONTAINER: u8 = 0x20;
const VERSION_RECORD: u8 = 0x22;
const EXPIRY: u8 = 0x28;
const WORKER: u8 = 0x46;
const REQUEST: u8 = 0x50;

/// Runs seeds until the checker fires, with all other checkers disabled.
fn assert_fires(invariant: Invariant, options: Options) {
    assert_fires_with("", invariant, options);
}

/// Runs seeds until the checker fires with a message that contains `words`, with all other checkers disabled.
pub fn assert_fires_with(words: &str, invariant: Invariant, options: Options) {
    // Run only the clients whose work this checker examines.
    let options = match invariant < Invariant::Responses {
        _ if options.small_scenario => options,
        true => Options { owners: 0, ..options },
        false => Options { operations: 0, ..options },
    };
    let options = Options { only: Some(invariant), ..options };
    let is_reported =
        |seed| run(seed, &options).violations.iter().any(|v| v.message.contains(words));
    // A seed of these scenarios is short, and has only some of the shapes and writes.
    let seeds =
        if options.reencode || options.replication || options.network { 10 * SEEDS } else { SEEDS };
    let fired = (0..seeds).any(is_reported);
    assert!(fired, "no seed violated {invariant}");
}

pub fn with_hook(hook: impl Fn(RunPhase, &mut Cluster<'_>) + Send + Sync + 'static) -> Options {
    Options { enabled_faults: FaultSet::NONE, hook: Some(Arc::new(hook)), ..Options::default() }
}

/// Drops the changes that fail `keep` from the batches of all replicas, or of one.
pub fn tampered(only: Option<&'static str>, keep: fn(&Change) -> bool) -> Options {
    with_hook(move |phase, cluster| {
        if phase != RunPhase::Up {
            return;
        }
        for machine in &cluster.machines {
            let is_target = only.is_none_or(|name| name == machine.name());
            if let (true, Some(stores)) = (is_target, machine.stores()) {
                let tamper: Tamper = Arc::new(move |_, batch| batch.retain(keep));
                stores.tamper(tamper);
            }
        }
    })
}

/// Plants a bug on all replicas: a new version removes the record of the previous one.
fn overwriting() -> Options {
    with_hook(|phase, cluster| {
        let metas = cluster.machines.iter().filter_map(|machine| machine.stores());
        for stores in metas.filter(|_| phase == RunPhase::Up) {
            let newest = Mutex::new(BTreeMap::new());
            stores.tamper(Arc::new(move |_, batch| {
                for (key, _) in
                    batch.clone().into_iter().filter(|change| has_kind(VERSION_RECORD, change))
                {
                    // A key ends with the version, and newer ones sort first.
                    let mut newest = newest.lock();
                    let last = newest.entry(key[..key.len() - 8].to_vec()).or_insert(key.clone());
                    if key < *last {
                        batch.retain(|(key, _)| key != last);
                        batch.push((std::mem::replace(last, key), None));
                    }
                }
            }));
        }
    })
}

pub fn has_kind(kind: u8, (key, _): &Change) -> bool {
    key.first() == Some(&kind)
}

/// Makes the disks of chunk servers acknowledge syncs without performing them.
pub fn ignore_syncs(cluster: &Cluster<'_>) {
    let servers = cluster.machines.iter().filter(|m| m.stores().is_none());
    for machine in servers {
        machine.device().set_faults(DiskFaults { ignores_sync: true, ..DiskFaults::default() });
    }
}

#[test]
fn detects_acknowledged_data_lost_in_a_power_cut() {
    assert_fires(
        Invariant::Readable,
        with_hook(|phase, cluster| match phase {
            RunPhase::Up => ignore_syncs(cluster),
            RunPhase::Done => {
                let machines: Vec<_> =
                    cluster.machines.iter().map(|m| m.name().to_owned()).collect();
                for machine in machines.iter().filter(|name| name.starts_with("chunk")) {
                    cluster.crash(machine, true);
                    cluster.start(machine);
                }
            }
            _ => {}
        }),
    );
}

#[test]
fn detects_a_deleted_version_that_reappears() {
    assert_fires(
        Invariant::NoResurrection,
        tampered(None, |change| !has_kind(VERSION_RECORD, change) || change.1.is_some()),
    );
}

#[test]
fn detects_a_commit_of_unsynced_chunks() {
    let ignore_syncs_when_up = |phase, cluster: &mut Cluster<'_>| {
        if phase == RunPhase::Up {
            ignore_syncs(cluster);
        }
    };
    assert_fires(Invariant::DurableCommit, with_hook(ignore_syncs_when_up));
}

#[test]
fn detects_the_removal_of_a_referenced_chunk() {
    assert_fires(
        Invariant::GcSafety,
        with_hook(|phase, cluster| {
            let observer = &cluster.context.observer;
            let (RunPhase::Done, Some((volume, chunk))) =
                (phase, observer.referenced_chunks().pop())
            else {
                return;
            };
            let (device, file) =
                observer.locate_chunk(volume, &chunk).expect("the chunk's volume is known");
            device.boot().remove_file(&file).expect("the file can be removed");
        }),
    );
}

#[test]
fn detects_a_replica_that_skips_a_change() {
    assert_fires(
        Invariant::Replicas,
        tampered(Some("meta-1"), |change| !has_kind(VERSION_RECORD, change)),
    );
}

#[test]
fn detects_a_corrupted_read() {
    let bugs = ClientBugs { corrupts_reads: true, ..ClientBugs::default() };
    assert_fires(
        Invariant::ReadIntegrity,
        Options { enabled_faults: FaultSet::NONE, bugs, ..Options::default() },
    );
}

#[test]
fn detects_a_truncated_body() {
    let options = with_hook(|phase, cluster| {
        if phase != RunPhase::Done {
            return;
        }
        // Remove all chunks after the first metachunk, so that readers get only the start of an object.
        let observer = &cluster.context.observer;
        for (volume, chunk) in
            observer.referenced_chunks().into_iter().filter(|(_, c)| c.metachunk > 0)
        {
            let (device, file) =
                observer.locate_chunk(volume, &chunk).expect("the chunk's volume is known");
            device.boot().remove_file(&file).expect("the file can be removed");
        }
    });
    let bugs = ClientBugs { swallows_errors: true, ..ClientBugs::default() };
    assert_fires(Invariant::ReadIntegrity, Options { bugs, ..options });
}

#[test]
fn detects_a_lost_command() {
    assert_fires(
        Invariant::Linearizable,
        tampered(None, |change| !has_kind(VERSION_RECORD, change) || change.1.is_none()),
    );
}

#[test]
fn detects_a_command_applied_twice() {
    let dropping_records = tampered(None, |change| !has_kind(REQUEST, change));
    let lossy = move |phase, cluster: &mut Cluster<'_>| {
        if let Some(hook) = &dropping_records.hook {
            hook(phase, cluster);
        }
        // Lose responses, so that clients retry.
        cluster.context.flakiness.set(if phase == RunPhase::Up { 8 } else { 0 });
    };
    assert_fires(Invariant::Linearizable, with_hook(lossy));
}

#[test]
fn detects_replicas_that_never_converge() {
    assert_fires(
        Invariant::Convergence,
        with_hook(|phase, cluster| {
            if phase == RunPhase::Done {
                for other in cluster.other_hosts("meta-2") {
                    cluster.sim.partition("meta-2", other.as_str());
                }
            }
        }),
    );
}

#[test]
fn detects_lost_account_updates() {
    let dropping_records = tampered(None, |change| !has_kind(ACCOUNT_LISTING, change));
    assert_fires_with("their account lists", Invariant::Convergence, dropping_records);
}

#[test]
fn detects_a_version_that_never_expires() {
    let dropping_records = tampered(None, |change| !has_kind(EXPIRY, change));
    assert_fires_with("should have expired", Invariant::Convergence, dropping_records);
}

#[test]
fn detects_a_version_that_expires_early() {
    let bugs = ClientBugs { expires_early: true, ..ClientBugs::default() };
    let options = Options { enabled_faults: FaultSet::NONE, bugs, ..Options::default() };
    assert_fires_with("PutUntil", Invariant::Linearizable, options);
}

#[test]
fn detects_a_rollback_of_all_replicas() {
    let copies = Mutex::new(Vec::new());
    let roll_back = move |phase, cluster: &mut Cluster<'_>| {
        let metas = cluster.machines.iter().filter(|m| m.stores().is_some());
        let metas: Vec<_> = metas.cloned().collect();
        match phase {
            RunPhase::Up => {
                *copies.lock() = metas.iter().map(|m| (m.name().to_owned(), m.copy())).collect();
            }
            RunPhase::Done => {
                for machine in &metas {
                    cluster.crash(machine.name(), true);
                }
                for (name, copy) in copies.lock().iter() {
                    cluster.machine(name).restore(copy);
                    cluster.start(name);
                }
            }
            _ => {}
        }
    };
    assert_fires(Invariant::Linearizable, with_hook(roll_back));
}

#[test]
fn detects_a_chunk_that_was_not_rebuilt() {
    let removing_a_chunk = with_hook(|phase, cluster| {
        let observer = &cluster.context.observer;
        let (RunPhase::Idle, Some((volume, chunk))) = (phase, observer.referenced_chunks().pop())
        else {
            return;
        };
        let (device, file) =
            observer.locate_chunk(volume, &chunk).expect("the chunk's volume is known");
        device.boot().remove_file(&file).expect("the file can be removed");
    });
    assert_fires_with("on volume", Invariant::Convergence, removing_a_chunk);
}

#[test]
fn detects_an_ignored_put_condition() {
    let bugs = ClientBugs { ignores_condition: true, ..ClientBugs::default() };
    assert_fires(
        Invariant::Responses,
        Options { enabled_faults: FaultSet::NONE, bugs, ..Options::default() },
    );
}

#[test]
fn detects_a_second_null_version() {
    assert_fires(
        Invariant::Null,
        tampered(None, |change| !has_kind(VERSION_RECORD, change) || change.1.is_some()),
    );
}

#[test]
fn detects_an_overwrite_that_removes_a_locked_version() {
    assert_fires_with("was removed", Invariant::Locked, overwriting());
}

#[test]
fn detects_an_overwrite_that_removes_a_numbered_version() {
    assert_fires_with("was removed", Invariant::NumberedVersions, overwriting());
}

#[test]
fn detects_missing_and_stale_expiry_index_entries() {
    let missing = tampered(None, |change| !has_kind(EXPIRY, change));
    let stale = tampered(None, |change| !has_kind(EXPIRY, change) || change.1.is_some());
    for options in [missing, stale] {
        assert_fires_with("the expiry index has", Invariant::ExpiryIndex, options);
    }
}

#[test]
fn detects_stale_container_counters() {
    let dropping_records = tampered(None, |change| !has_kind(CONTAINER, change));
    assert_fires_with("the container counts", Invariant::ExpiryIndex, dropping_records);
}

#[test]
fn detects_an_orphan_chunk_that_is_never_collected() {
    let littered = with_hook(|phase, cluster| {
        // The garbage collection watermark never passes this write id.
        let write = model::WriteId(u64::MAX);
        let stray =
            model::ChunkName { blob: model::BlobId([7; 16]), metachunk: 0, position: 0, write };
        for machine in cluster.chunk_servers().iter().filter(|_| phase == RunPhase::Up) {
            let paths = VolumePaths::new(&machine.volumes()[0], VolumePaths::DIGITS);
            disk::replace_file(&machine.device().boot(), &paths.chunk(&stray), b"")
                .expect("the file can be written");
        }
    });
    let options = Options {
        months: 1,
        enabled_faults: FaultSet::NONE,
        hook: littered.hook,
        ..Options::years()
    };
    let violations = run(1, &options).violations;
    assert!(
        violations.iter().any(|violation| violation.message.contains("which nothing references")),
        "{violations:#?}"
    );
}

/// Drops the record of the `repair` worker. Reported chunks are still rebuilt, but no volume becomes suspect, so health
/// still counts on the volume's other lost chunks.
#[test]
fn detects_health_that_overstates_the_tolerance() {
    let hook = tampered(None, |(key, _)| key[..] != [WORKER, 0]).hook;
    let enabled_faults = FaultSet { losses: true, ..FaultSet::NONE };
    assert_fires_with(
        "health reports",
        Invariant::HealthTolerance,
        Options { enabled_faults, hook, ..Options::health() },
    );
}

#[test]
fn detects_dates_that_follow_log_time() {
    let bugs = ClientBugs { dates_by_log_time: true, ..ClientBugs::default() };
    assert_fires_with(
        "from the right time",
        Invariant::Dated,
        Options { bugs, ..Options::clocks() },
    );
}
