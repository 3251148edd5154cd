//! `cairn volume rebuild` and `cairn host rebuild`.

use crate::{
    arguments::RebuildArgs,
    failure::Exit,
    output::{
        Output,
        words::{self, format_count},
    },
};
use client::Client;
use diagnosis::VolumeName;
use model::{Administrative, ClusterMap, Liveness, Volume, VolumeId};
use operator::{ClientExt, Finding, Kind, RepairStatus, ReplicaStatus, SearchStatus};
use serde::Serialize;
use std::time::{Duration, Instant};

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The interval between progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// How long a rebuild may stall, with no repair running, before the command gives up.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// How long repairs may lack a target after the volumes are marked out. A new disk becomes a volume only then.
const NEW_DISK_TIMEOUT: Duration = Duration::from_secs(30);

/// How long the report of a finished rebuild waits for the last repairs to be counted.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);

/// The minimum elapsed time for an estimate.
const ESTIMATE_AFTER: Duration = Duration::from_secs(10);

/// The progress of a rebuild.
#[derive(Debug, Clone, Default, Serialize)]
struct RebuildView {
    volume: u32,
    /// Whether all chunks found on the volume, and all other queued repairs, are rebuilt.
    done: bool,
    /// Thousandths of the metadata that have been searched for the volume's chunks.
    searched: u32,
    /// Chunks that the search has found to be on the volume.
    found: u64,
    /// Those of them that are not rebuilt yet.
    #[serde(skip)]
    left: u64,
    /// Whether `left` is a lower bound.
    #[serde(skip)]
    more_left: bool,
    /// Metachunks that are queued for repair.
    waiting: u64,
    active: u64,
    repaired: u64,
    repaired_bytes: u64,
    bytes_per_second: u64,
    failed: u64,
    /// Metachunks without a target: every available volume already holds one of their chunks.
    without_target: u64,
    /// Metachunks of which too few chunks are left.
    unreadable: u64,
    /// Why repairs are paused, if they are.
    paused: Option<String>,
    /// Why some partitions cannot search or repair, if any cannot.
    waits_for: Option<String>,
    /// The last error of a repair.
    trouble: Option<String>,
    /// The remaining seconds at the rate so far; null while unknown.
    estimate: Option<u64>,
}

/// Marks all volumes out, then waits for the rebuild of each.
pub async fn run(
    client: &Client,
    volumes: &[VolumeId],
    options: &RebuildArgs,
    output: Output,
) -> anyhow::Result<Exit> {
    let map = client.cluster().map().await?;
    let marked = mark_out(client, &map, volumes, options.force).await?;
    for volume in marked {
        if let Some(step) = VolumeName::new(&map, volume).replacement_step() {
            output.note(&format!("to replace volume {}, {step}", volume.id));
        }
    }
    wait_for_rebuilds(client, volumes, options.no_wait, output).await
}

/// Like [`run`], without the advice on replacing a disk.
pub async fn run_for_host(
    client: &Client,
    volumes: &[VolumeId],
    options: &RebuildArgs,
    output: Output,
) -> anyhow::Result<Exit> {
    let map = client.cluster().map().await?;
    mark_out(client, &map, volumes, options.force).await?;
    wait_for_rebuilds(client, volumes, options.no_wait, output).await
}

/// Returns the volumes that were not out yet.
async fn mark_out<'a>(
    client: &Client,
    map: &'a ClusterMap,
    volumes: &[VolumeId],
    force: bool,
) -> Result<Vec<&'a Volume>, client::Error> {
    let known_volumes = volumes.iter().filter_map(|id| map.volume(*id));
    let mut pending: Vec<_> =
        known_volumes.filter(|volume| volume.administrative != Administrative::Out).collect();
    // Only a volume that is up can be rejected. Mark those out first, so that a rejection changes nothing.
    pending.sort_by_key(|volume| volume.liveness != Liveness::Up);
    for volume in &pending {
        client.cluster().rebuild_volume(volume.id, force).await?;
    }
    Ok(pending)
}

async fn wait_for_rebuilds(
    client: &Client,
    volumes: &[VolumeId],
    no_wait: bool,
    output: Output,
) -> anyhow::Result<Exit> {
    let marked_at = Instant::now();
    let mut exit = Exit::Ok;
    for &volume in volumes {
        if wait_for_rebuild(client, volume, marked_at, no_wait, output).await? != Exit::Ok {
            exit = Exit::Failure;
        }
    }
    Ok(exit)
}

async fn wait_for_rebuild(
    client: &Client,
    volume: VolumeId,
    marked_at: Instant,
    no_wait: bool,
    output: Output,
) -> anyhow::Result<Exit> {
    let started = Instant::now();
    let (mut initial_repaired, mut last_printed_at, mut last_progress_at) =
        (None, None::<Instant>, Instant::now());
    let mut previous_progress = (0, 0);
    let mut last_unfinished_at = started;
    loop {
        // Errors from a leader change or a node that is down are transient.
        let mut view = match fetch_progress(client, volume).await {
            Ok(view) => view,
            Err(error) if started.elapsed() < STALL_TIMEOUT || !no_wait => {
                output.note(&format!("the cluster is not responding: {error}"));
                RebuildView::new(volume)
            }
            Err(error) => return Err(error.into()),
        };
        let initial_repaired = *initial_repaired.get_or_insert(view.repaired);
        view.estimate = estimate(&view, initial_repaired, started.elapsed());
        if !view.done {
            last_unfinished_at = Instant::now();
        }
        if no_wait || view.is_final(last_unfinished_at.elapsed()) {
            output.show(&view, text)?;
            return Ok(Exit::Ok);
        }
        let progress = (u64::from(view.searched), view.repaired);
        if progress != previous_progress || view.active > 0 {
            (previous_progress, last_progress_at) = (progress, Instant::now());
        }
        if view.is_stuck(marked_at.elapsed()) || last_progress_at.elapsed() > STALL_TIMEOUT {
            output.show(&view, text)?;
            return Ok(Exit::Failure);
        }
        if last_printed_at.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            last_printed_at = Some(Instant::now());
            output.note(&progress_line(&view));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl RebuildView {
    /// Whether this view is the final report. A repair leaves the queue a moment before it counts as `repaired`.
    fn is_final(&self, done_for: Duration) -> bool {
        self.done && (self.active == 0 || done_for >= COUNT_TIMEOUT)
    }

    /// Whether none of the remaining repairs can proceed.
    fn is_stuck(&self, out_for: Duration) -> bool {
        if self.without_target > 0 && out_for < NEW_DISK_TIMEOUT {
            return false;
        }
        let stuck = self.without_target + self.unreadable;
        self.searched == 1000 && self.active == 0 && self.waiting > 0 && stuck >= self.waiting
    }

    /// The view of a rebuild with unknown progress.
    fn new(volume: VolumeId) -> Self {
        Self { volume: volume.0, ..Self::default() }
    }
}

async fn fetch_progress(client: &Client, volume: VolumeId) -> Result<RebuildView, client::Error> {
    let map = client.cluster().map().await?;
    let reports = client.cluster().status().await?;
    let replicas = reports.iter().filter_map(|r| r.status.as_ref().ok()).flat_map(|s| &s.replicas);
    let is_leader = |r: &&ReplicaStatus| r.state == "leader";
    let leaders: Vec<_> = replicas.filter(is_leader).collect();
    let mut view = RebuildView::new(volume);
    let (mut searched, mut done) = (0, true);
    for partition in &map.partitions {
        let partition_leaders = leaders.iter().filter(|r| r.partition == partition.id);
        let Some(replica) = partition_leaders.max_by_key(|r| r.term) else {
            done = false;
            continue;
        };
        let search = replica.searches.iter().find(|s| s.volume == volume);
        match search {
            Some(SearchStatus { done: is_searched, permille, chunks, left, more, .. }) => {
                // `repairs_queued` may have been read before the search queued its last chunks.
                done &= *is_searched && *left == 0;
                searched += permille;
                view.found += chunks;
                view.left += left;
                view.more_left |= *more;
            }
            None => done = false,
        }
        view.waiting += replica.repairs_queued;
        let repairs = replica.repairs.clone().unwrap_or_default();
        let RepairStatus { repaired, failed, bytes, bytes_per_second, active, .. } = repairs;
        view.repaired += repaired;
        view.failed += failed;
        view.without_target += repairs.without_target;
        view.unreadable += repairs.unreadable;
        view.repaired_bytes += bytes;
        view.bytes_per_second += bytes_per_second;
        view.active += active;
        view.paused = view.paused.or(repairs.paused);
        view.trouble = view.trouble.or(repairs.trouble);
    }
    view.waits_for = obstacle(&operator::problems(&map, &reports));
    view.searched = searched / map.partitions.len().max(1) as u32;
    let still_out = map.volume(volume).is_some_and(|v| v.administrative == Administrative::Out);
    view.done = done && view.waiting == 0 && still_out;
    Ok(view)
}

/// Why the rebuild cannot finish, if the metadata is the cause.
fn obstacle(problems: &[Finding]) -> Option<String> {
    let problem = problems.iter().find(|problem| problem.is_leaderless())?;
    let cause = match problem.kind() {
        Kind::SetWithoutMajority => "a replica set has no majority".to_owned(),
        _ => problem.text(),
    };
    Some(format!("{cause}; see `cairn cluster status`"))
}

/// The remaining seconds at the rate so far. There is no reliable estimate until the search is complete and repairs
/// have run for a while.
fn estimate(view: &RebuildView, initial_repaired: u64, elapsed: Duration) -> Option<u64> {
    let repaired = view.repaired.checked_sub(initial_repaired).filter(|n| *n > 0)?;
    if view.searched < 1000 || elapsed < ESTIMATE_AFTER || view.paused.is_some() {
        return None;
    }
    let repairable = view.waiting.checked_sub(view.without_target + view.unreadable)?;
    let seconds = elapsed.as_secs_f64() * repairable as f64 / repaired as f64;
    Some(seconds.ceil() as u64)
}

fn progress_line(view: &RebuildView) -> String {
    if let Some(paused) = &view.paused {
        return paused.clone();
    }
    let mut line = match view.searched {
        1000 => format!("{} found", format_count(view.found, "chunk")),
        permille => {
            format!(
                "searching, {} % done: {} found",
                permille / 10,
                format_count(view.found, "chunk")
            )
        }
    };
    // `repaired` is of no use here: it includes all earlier repairs since the leaders' election.
    line.push_str(&format!(
        ", {}{} left to rebuild; repairs run at {}/s, with {} queued",
        if view.more_left { "at least " } else { "" },
        words::format_number(view.left),
        words::format_bytes(view.bytes_per_second),
        format_count(view.waiting, "metachunk")
    ));
    if let Some(cause) = &view.waits_for {
        line.push_str(&format!("; waiting, because {cause}"));
    } else if let Some(seconds) = view.estimate {
        line.push_str(&format!("; about {} left", crate::output::time::format_duration(seconds)));
    }
    line
}

fn text(view: &RebuildView) -> String {
    if view.done {
        return format!(
            "volume {} is rebuilt: it had {}, now all on other volumes\n",
            view.volume,
            format_count(view.found, "chunk")
        );
    }
    let mut text = format!("volume {} is out; {}\n", view.volume, progress_line(view));
    if view.without_target > 0 {
        text.push_str(&format!(
            "No target volume for {}: each available volume already holds a chunk of the \
             same metachunk. Add a volume, and the rebuild continues automatically.\n",
            format_count(view.without_target, "metachunk")
        ));
    }
    if view.unreadable > 0 {
        text.push_str(&format!(
            "{} cannot be rebuilt: too few chunks remain. Bring back a volume that is down \
             (`cairn volume list`), or the affected objects are lost.\n",
            format_count(view.unreadable, "metachunk")
        ));
    }
    if let Some(trouble) = &view.trouble {
        text.push_str(&format!("last error: {trouble}\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_final_report_waits_for_the_last_repairs_to_be_counted() {
        let view = |done, active| RebuildView { done, active, ..RebuildView::new(VolumeId(1)) };
        assert!(view(true, 0).is_final(Duration::ZERO));
        assert!(!view(true, 6).is_final(POLL_INTERVAL));
        assert!(view(true, 6).is_final(COUNT_TIMEOUT), "a stale count must not block the command");
        assert!(!view(false, 0).is_final(COUNT_TIMEOUT));
    }

    #[test]
    fn progress_counts_only_the_chunks_of_the_volume() {
        let view =
            RebuildView { found: 38, left: 30, repaired: 177, ..RebuildView::new(VolumeId(1)) };
        let line = progress_line(&view);
        assert!(line.contains("38 chunks found, 30 left") && !line.contains("177"), "{line}");
    }

    #[test]
    fn the_progress_names_a_partition_without_a_leader() {
        let waits_for = obstacle(&[Finding::NoLeader { partition: model::PartitionId(3) }]);
        let line = progress_line(&RebuildView { waits_for, ..RebuildView::new(VolumeId(1)) });
        assert!(line.contains("waiting, because partition 3 has no leader"), "{line}");
    }

    #[test]
    fn repairs_without_a_target_wait_for_the_new_disk() {
        let waiting = RebuildView { searched: 1000, waiting: 5, ..RebuildView::new(VolumeId(1)) };
        let without_target = RebuildView { without_target: 5, ..waiting.clone() };
        assert!(!without_target.is_stuck(Duration::from_secs(2)));
        assert!(without_target.is_stuck(NEW_DISK_TIMEOUT));
        assert!(RebuildView { unreadable: 5, ..waiting }.is_stuck(Duration::ZERO));
    }

    #[test]
    fn an_estimate_needs_measured_progress() {
        let view = RebuildView {
            searched: 1000,
            repaired: 30,
            waiting: 40,
            ..RebuildView::new(VolumeId(1))
        };
        assert_eq!(estimate(&view, 10, Duration::from_secs(20)), Some(40));
        assert_eq!(estimate(&view, 30, Duration::from_secs(20)), None, "nothing was done");
        assert_eq!(estimate(&view, 10, Duration::from_secs(2)), None, "too early");
        let searching = RebuildView { searched: 999, ..view.clone() };
        assert_eq!(estimate(&searching, 10, Duration::from_secs(20)), None);
        let paused = RebuildView { paused: Some("why".into()), ..view };
        assert_eq!(estimate(&paused, 10, Duration::from_secs(20)), None);
    }
}
