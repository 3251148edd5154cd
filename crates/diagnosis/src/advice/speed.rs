//! The verdict on speed, and its text.

use super::{Advice, Note, note, volume_label};
use crate::{
    Finding, SpeedCause, Survey,
    speed::{clients::across_accounts, find_causes, is_idle, percent},
    words::{disks::disk_label, format_bytes, format_count, format_duration, format_latency},
};
use model::{
    Worker,
    activity::{Activity, Tables, Waits},
    text::shell_word,
};
use serde::Serialize;

/// The answer to "why is it slow?" that the command line and the console show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SpeedReport {
    /// Whether no request was seen. An idle store has no causes.
    pub is_idle: bool,
    /// The causes, in the order of their variants, and at most three of a kind.
    pub causes: Vec<SpeedCause>,
    /// One note for each cause, and then notes on missing information. Names in the text are not escaped.
    pub advice: Advice,
}

impl SpeedReport {
    /// Judges recent requests. `warnings` are those about links and slow hosts.
    pub fn new(activity: &Activity, survey: Option<&Survey>, warnings: &[Finding]) -> Self {
        Self::with_busy_daemons(activity, survey, warnings, &[])
    }

    /// Like [`Self::new`], with the addresses or names of the daemons whose processors are exhausted.
    pub fn with_busy_daemons(
        activity: &Activity,
        survey: Option<&Survey>,
        warnings: &[Finding],
        busy_daemons: &[&str],
    ) -> Self {
        let is_idle = is_idle(activity);
        let causes = if is_idle {
            Vec::new()
        } else {
            find_causes(activity, survey, warnings, busy_daemons)
        };
        let advice = speed_advice(activity, survey, &causes);
        Self { is_idle, causes, advice }
    }
}

fn speed_advice(activity: &Activity, survey: Option<&Survey>, causes: &[SpeedCause]) -> Advice {
    let mut sentences = vec![match causes.first() {
        Some(cause) => headline(cause),
        None if is_idle(activity) => {
            let span = format_duration(activity.millis.div_ceil(1000));
            format!("No requests were seen in the last {span}.")
        }
        None if survey.is_none() => "No cause of slowness was found among the clients.".to_owned(),
        None => "No cause of slowness was found.".to_owned(),
    }];
    sentences.extend(longest_wait(&activity.tables.total.waits));
    // The load is time spent waiting. Behind a slow disk or link, its largest share belongs to a victim.
    let are_causes_ruled_out = survey.is_some() && causes.is_empty();
    if are_causes_ruled_out {
        sentences.extend(busiest_caller(&activity.tables));
    }
    let mut notes: Vec<_> = causes.iter().map(cause_note).collect();
    if survey.is_none() && !is_idle(activity) {
        notes.push(scope_note(activity));
    }
    if !activity.is_complete() {
        let mut text = "some requests were not counted, so a cause may be missing".to_owned();
        if survey.is_some() && !activity.missing_nodes.is_empty() {
            text += &format!(": no response from {}", activity.missing_nodes.join(", "));
        }
        notes.push(note("incomplete", text, None));
    }
    Advice { verdict: sentences.join(" "), notes }
}

fn headline(cause: &SpeedCause) -> String {
    match cause {
        SpeedCause::SilentNode { host } => format!("The metadata node of {host} does not respond."),
        SpeedCause::SlowSyncs { host, .. } => format!("The metadata disk of {host} is slow."),
        SpeedCause::ExhaustedProcessors { hosts } => match &hosts[..] {
            [host] => format!("The processors of {host} are exhausted."),
            _ => format!("The processors of {} hosts are exhausted.", hosts.len()),
        },
        SpeedCause::SlowLink { host, millis: Some(_) } => {
            format!("The network link of {host} is slow.")
        }
        SpeedCause::SlowLink { host, millis: None } => {
            format!("A network link of {host} is broken.")
        }
        SpeedCause::SlowDisk { volume, .. } => {
            format!("The disk of {} is slow.", volume_label(volume))
        }
        SpeedCause::BackgroundWork { worker, .. } => {
            format!("The {} competes with requests.", work_label(*worker))
        }
        SpeedCause::RateLimit { user, key, .. } => {
            format!("The {} has reached a rate limit.", caller_label(user, key))
        }
        SpeedCause::GreedyCaller { user, key, .. } => {
            format!("The {} slows down other clients.", caller_label(user, key))
        }
        SpeedCause::SlowClient { address, .. } => format!("The client at {address} is slow."),
        SpeedCause::SlowMetadata { .. } => "The metadata nodes respond slowly.".to_owned(),
    }
}

fn longest_wait(waits: &Waits) -> Option<String> {
    let parts = [
        (waits.limit_micros, "rate limits"),
        (waits.client_micros, "clients"),
        (waits.metadata_micros, "metadata"),
        (waits.data_micros, "data (disks, network and processors)"),
    ];
    let (micros, subject) = parts.into_iter().max()?;
    let share = percent(micros, waits.total());
    (micros > 0).then(|| format!("Requests spend {share} % of their time waiting for {subject}."))
}

fn busiest_caller(tables: &Tables) -> Option<String> {
    let callers = across_accounts(&tables.callers);
    let busiest = callers.iter().max_by_key(|row| row.counts.waits.store())?;
    let share = percent(busiest.counts.waits.store(), tables.total.waits.store());
    let caller = caller_label(&busiest.name, &busiest.key);
    (share > 0).then(|| format!("The {caller} has the largest share of the load, {share} %."))
}

fn cause_note(cause: &SpeedCause) -> Note {
    match cause {
        SpeedCause::SilentNode { host } => note(
            "host",
            format!("{host} does not respond, and requests may wait for it"),
            "run `cairn cluster status`, and start or restart that node".to_owned(),
        ),
        &SpeedCause::SlowSyncs { ref host, millis, peer_millis } => {
            Finding::SyncsSlow { host: host.clone(), millis, peer_millis }.note()
        }
        SpeedCause::ExhaustedProcessors { hosts } => note(
            "processors",
            format!("Cairn needs more processor time than it gets on {}", hosts.join(", ")),
            "raise its CPU limit, stop other programs there, add processors, or send fewer requests".to_owned(),
        ),
        SpeedCause::SlowLink { host, millis: Some(millis) } => note(
            "network",
            format!("16 KiB take {millis} ms to {host} and back"),
            format!("check the speed and the load of {host}'s network link"),
        ),
        SpeedCause::SlowLink { host, millis: None } => note(
            "network",
            format!("{host} cannot reach some other hosts"),
            "`cairn cluster status` names the link; check its cables, firewalls and MTU".to_owned(),
        ),
        SpeedCause::SlowDisk { volume, latency_micros, median_micros } => {
            let text = format!(
                "{} needs {} per read or sync, and a typical volume {}",
                volume_label(volume),
                format_latency(*latency_micros),
                format_latency(*median_micros)
            );
            let disk = disk_label(volume);
            let step = format!("check {disk}; `cairn volume drain {}` empties it", volume.id);
            Note { volume: Some(volume.id), ..note("disk", text, step) }
        }
        SpeedCause::BackgroundWork { worker, bytes_per_second } => {
            work_note(*worker, *bytes_per_second)
        }
        SpeedCause::RateLimit { user, key, rejected, waited_micros } => {
            limit_note(user, key, *rejected, *waited_micros)
        }
        SpeedCause::GreedyCaller { user, key, percent } => greedy_note(user, key, *percent),
        SpeedCause::SlowClient { address, bytes_per_second } => note(
            "client",
            format!(
                "the store waits for {address}, which transfers {}/s per request",
                format_bytes(*bytes_per_second)
            ),
            "check that client's network link, disk and bandwidth settings".to_owned(),
        ),
        SpeedCause::SlowMetadata { mean_micros } => note(
            "metadata",
            format!("a request waits {} for metadata on average", format_latency(*mean_micros)),
            "run `cairn cluster status`, and check the disks and processors of the metadata nodes"
                .to_owned(),
        ),
    }
}

fn work_note(worker: Worker, bytes_per_second: u64) -> Note {
    let text = format!("the {} runs at {}/s", work_label(worker), format_bytes(bytes_per_second));
    let mut step =
        format!("wait for its end, or slow it down with `cairn worker set {worker} --rate RATE`");
    if worker == Worker::Repair {
        step += "; redundancy then stays reduced for longer";
    }
    note("worker", text, step)
}

fn limit_note(user: &str, key: &str, rejected: u64, waited_micros: u64) -> Note {
    let caller = caller_label(user, key);
    let name = shell_word(user);
    let text = match rejected {
        0 => format!("a limit delayed the {caller} by {} in total", format_latency(waited_micros)),
        _ => format!("a limit rejected {} of the {caller}", format_count(rejected, "request")),
    };
    let command = match rejected {
        0 => format!("`cairn iam limit {name} --bytes SIZE`"),
        _ => format!("`cairn iam limit {name} --requests NUMBER`"),
    };
    let step = if user.is_empty() {
        "if that is not intended, raise the rate limits in the gateway's settings".to_owned()
    } else {
        format!(
            "if that is not intended, raise the limit of the user, key, role or gateway, for example with {command}"
        )
    };
    note("limit", text, step)
}

fn greedy_note(user: &str, key: &str, percent: u64) -> Note {
    let text = format!("the {} causes {percent} % of the load", caller_label(user, key));
    let name = shell_word(user);
    let step = if user.is_empty() {
        "find the busy public bucket in the table, and make it private or put a cache in front of it"
            .to_owned()
    } else if key.is_empty() {
        format!("limit the user with `cairn iam limit {name} --requests NUMBER --bytes SIZE`")
    } else {
        let key = shell_word(key);
        format!(
            "limit the key with `cairn iam limit {name} --key {key} --requests NUMBER --bytes SIZE`"
        )
    };
    note("load", text, step)
}

fn scope_note(activity: &Activity) -> Note {
    let step = if activity.account.is_empty() {
        "their state could not be fetched; run `cairn cluster health`"
    } else {
        "an operator sees them, and the load of other accounts, with `cairn top`"
    };
    note("scope", "disks, links and background work were not examined".to_owned(), step.to_owned())
}

fn caller_label(user: &str, key: &str) -> String {
    match (user, key) {
        ("", _) => "anonymous user".to_owned(),
        (_, "") => format!("user {user}"),
        _ => format!("key {key} of {user}"),
    }
}

fn work_label(worker: Worker) -> String {
    match worker {
        Worker::Repair => "rebuild of lost chunks".to_owned(),
        Worker::Moves => "drain or rebalance".to_owned(),
        other => other.to_string(),
    }
}
