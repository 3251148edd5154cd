//! The part of the observer that tracks lost chunks and checks health reports.

use super::{MAX_CHUNK_BYTES, Observer, State, VolumeLocation, chunk_at};
use crate::invariant::{
    Invariant,
    health_tolerance::{self, Chunk, HealthQuery, OnDisk},
    one_report, redundancy,
};
use chunk::files::VolumePaths;
use diagnosis::{Facts, Records, Report, Survey};
use kvstore::Read;
use model::Extent;
use operator::Health;
use std::{collections::BTreeSet, path::Path};

/// The last heartbeat of a crashed server arrives within this time, unless a link is stalled.
const LAST_HEARTBEAT_MICROS: u64 = 100_000;

/// A health query in progress.
pub struct PendingHealthQuery {
    query: HealthQuery,
    at_micros: u64,
    requests_census: bool,
}

impl Observer {
    /// Starts or ends a [fault-free](health_tolerance) period.
    pub fn set_fault_free(&self, fault_free: bool) {
        self.0.lock().losses.set_fault_free(fault_free);
    }

    /// Whether the cluster is fault-free.
    pub fn is_fault_free(&self) -> bool {
        self.0.lock().losses.is_fault_free()
    }

    /// Records that a machine is switched on or off. Only for scenarios that stall no links.
    pub fn record_power_switch(&self, machine: &str, is_on: bool) {
        let state = &mut *self.0.lock();
        for location in state.volumes.iter_mut().filter(|volume| volume.disk == machine) {
            let since = location.off_since.unwrap_or(state.now_micros);
            location.off_since = (!is_on || location.lost).then_some(since);
        }
    }

    /// Records that a reader has found a chunk missing or corrupt.
    pub fn report_bad_chunk(&self, chunk: Chunk) {
        let State { losses, volumes, now_micros, .. } = &mut *self.0.lock();
        losses.report_bad_chunk(chunk, *now_micros, &mut |extent, chunk| {
            on_disk(volumes, extent, chunk)
        });
    }

    /// Records that a process has failed to find a file.
    pub fn file_missed(&self, disk: &str, path: &Path) {
        let Some((root, name)) = chunk_at(path) else { return };
        if let Some(volume) = self.volume_at(disk, &root) {
            self.report_bad_chunk((volume, name));
        }
    }

    /// Whether every metachunk stays readable if the chunks in `more` are lost too.
    pub fn can_lose(&self, more: &[Chunk]) -> bool {
        let State { losses, volumes, .. } = &mut *self.0.lock();
        losses.can_lose(more, &mut |extent, chunk| on_disk(volumes, extent, chunk))
    }

    /// Records the start of a health query: with a new census, or without, as metrics and the console query it.
    pub fn begin_health_query(&self, requests_census: bool) -> PendingHealthQuery {
        let state = self.0.lock();
        PendingHealthQuery {
            query: state.losses.begin_query(state.now_micros),
            at_micros: state.now_micros,
            requests_census,
        }
    }

    /// Compares the renderings of the report on a survey.
    pub fn check_renderings(&self, survey: &Survey) {
        let (survey, records) = (survey.clone(), Records::default());
        let report = Report::new(&Facts { survey, records, lacks_majority: false }, "");
        if let Some(message) = one_report::check(&report) {
            self.report_violation(Invariant::OneReport, message);
        }
    }

    /// Compares a health report with the actual tolerance. Under faults, only a report with a finished new census is
    /// compared: any other report may come from a deposed leader, and `--require-tolerance` and the like do not accept
    /// it.
    pub fn check_health_report(&self, pending: &PendingHealthQuery, health: &Health) {
        let has_new_census = pending.requests_census && health.counted;
        self.note(format_args!("health is {:?}, new census: {has_new_census}", health.verdict));
        if !has_new_census && !self.is_fault_free() {
            return;
        }
        let (tolerances, off) = {
            let State { losses, volumes, .. } = &mut *self.0.lock();
            let is_off = |location: &&mut VolumeLocation| {
                let before = |since| since + LAST_HEARTBEAT_MICROS <= pending.at_micros;
                has_new_census && location.off_since.is_some_and(before)
            };
            let off: BTreeSet<_> =
                volumes.iter_mut().filter(is_off).filter_map(VolumeLocation::id).collect();
            let mut inspect = |extent: &Extent, chunk| on_disk(volumes, extent, chunk);
            (losses.tolerances(&pending.query, &off, &mut inspect), off)
        };
        let policies = || {
            health
                .proved()
                .filter_map(|reported| Some((reported, tolerances.get(&reported.policy)?)))
        };
        let lacking = || policies().filter(|(_, actual)| actual.lacks_chunks);
        let is_off = |chunk: &Chunk| off.contains(&chunk.0);
        for (event, happened) in [
            ("health compared", policies().next().is_some()),
            ("health compared after an observed loss", lacking().next().is_some()),
            (
                "health exact after an observed loss",
                lacking().any(|(reported, actual)| reported.now.losses == actual.survives),
            ),
            (
                "health compared with a server off",
                policies().any(|entry| entry.1.lost_chunks.iter().any(is_off)),
            ),
        ] {
            if happened {
                self.count(event);
            }
        }
        if let Some(message) = health_tolerance::check(health, &tolerances) {
            let at = pending.at_micros as f64 / 1e6;
            self.report_violation(
                Invariant::HealthTolerance,
                format!("queried at {at:.3} s, {message}"),
            );
        }
    }
}

impl State {
    /// Updates the observed losses after a log entry of a data partition.
    pub(super) fn follow_losses(
        &mut self,
        partition: &str,
        view: &dyn Read,
        changes_chunk_maps: bool,
    ) {
        let mut inspect = |extent: &Extent, chunk| on_disk(&mut self.volumes, extent, chunk);
        if let Err(error) =
            self.losses.on_log_entry(partition, view, changes_chunk_maps, &mut inspect)
        {
            self.violate(Invariant::HealthTolerance, format!("a record is unreadable: {error}"));
        }
    }
}

fn on_disk(volumes: &mut [VolumeLocation], extent: &Extent, (id, name): Chunk) -> OnDisk {
    let location =
        volumes.iter_mut().find_map(|volume| (volume.id() == Some(id)).then_some(volume));
    let bytes = location.and_then(|location| {
        let file = VolumePaths::new(&location.root, VolumePaths::DIGITS).chunk(&name);
        let read = || disk::read_file(&location.device.inspect(), &file, MAX_CHUNK_BYTES).ok();
        match location.device.is_durable(&file) {
            true => read(),
            false => location.journaled(&name).or_else(read),
        }
    });
    match bytes.map(|bytes| redundancy::verify(&name, extent, bytes)) {
        None => OnDisk::Missing,
        Some(Err(_)) => OnDisk::Damaged,
        Some(Ok(())) => OnDisk::Intact,
    }
}
