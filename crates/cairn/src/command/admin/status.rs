//! `cairn status`: the reports of `cairn cluster status` and `cairn cluster health` in a few lines.

use super::{cluster, health};
use crate::{
    arguments::{AccountArgs, ConnectionArgs, StatusCommand},
    command::common::{readiness, session, waiting},
    daemon::external_secret,
    failure::Exit,
    output::{
        Output, printable,
        words::{format_bytes, format_count},
    },
};
use client::{Client, Credentials, Error};
use diagnosis::{BriefReport, Note, SafetyLevel, SafetyReport, note_heading};
use model::{AccountName, SYSTEM_ACCOUNT, UsageReport, Worker};
use operator::{ClientExt, Verdict};
use serde::Serialize;
use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

/// The timeout for counting the objects: the status matters most when the store is unhealthy.
const USAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The overall state, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Healthy,
    /// `cairn cluster status --check` and `cairn cluster health` succeed, but report something to do.
    Attention,
    /// One of those commands fails.
    Degraded,
    /// Objects are unavailable, or one more failure would make them so.
    Critical,
}

/// The status for an operator.
#[derive(Serialize)]
struct StoreStatus {
    state: State,
    /// The verdict of `cairn cluster health`.
    verdict: String,
    /// Null unless all objects are known to be readable.
    disk_losses_survived: Option<usize>,
    /// The disks that work.
    disks: usize,
    /// The size of these disks in bytes.
    capacity: u64,
    free: u64,
    /// Null if the metadata did not answer in time.
    stored: Option<Stored>,
    /// Null unless a server has noted the address in the credentials file.
    s3: Option<String>,
    /// When the metadata was last backed up, in microseconds since 1970.
    backed_up: Option<u64>,
    /// Null unless the credentials are those in a server's data directory.
    secret_file: Option<PathBuf>,
    /// Empty if the state is `healthy`.
    problems: Vec<Note>,
    #[serde(skip)]
    brief: BriefReport,
    /// Whether the verdict rests on an earlier redundancy scan.
    #[serde(skip)]
    is_from_last_scan: bool,
}

/// The status for a user who may not check the disks.
#[derive(Serialize)]
struct AccountStatus {
    /// Always `unknown`.
    state: &'static str,
    account: AccountName,
    /// Null if the user may not see the account.
    stored: Option<Stored>,
}

#[derive(Serialize)]
struct Stored {
    buckets: u64,
    objects: u64,
    /// With old versions.
    bytes: u64,
}

pub async fn run(command: StatusCommand, output: Output) -> anyhow::Result<Exit> {
    match Box::pin(show(&command.access, output)).await {
        Err(error) => Err(readiness::explain_outage(error, &command.access).await),
        exit => exit,
    }
}

async fn show(access: &ConnectionArgs, output: Output) -> anyhow::Result<Exit> {
    let scope = AccountArgs { access: access.clone(), account: None, cid: false };
    let (client, account) = session::open_with_account(&scope, output).await?;
    if !session::is_operator(&client) {
        output.show(&AccountStatus::fetch(&client, account).await, AccountStatus::text)?;
        return Ok(Exit::Denied);
    }
    let status = StoreStatus::fetch(&client, access).await?;
    output.show(&status, |it| cluster::with_options(&it.text(), &session::options(access)))?;
    Ok(match status.state {
        State::Healthy | State::Attention => Exit::Ok,
        State::Degraded | State::Critical => Exit::Failure,
    })
}

impl StoreStatus {
    async fn fetch(client: &Client, access: &ConnectionArgs) -> anyhow::Result<Self> {
        // As in `cairn cluster status`, only a small store is scanned anew. The scan probes the volumes, so it comes
        // before the other report.
        let mut survey = client.cluster().survey().await?;
        let is_cheap = survey.is_cheap();
        if is_cheap {
            survey = client.cluster().count_without_waking(waiting::CENSUS_TIMEOUT).await?;
        }
        let daemons = cluster::fetch_status(client).await?;
        let report = health::safety_report(client, &mut survey).await;
        let brief = BriefReport::new(&survey, &report);
        let mut problems = Vec::from_iter(report.tasks().cloned());
        if problems.is_empty() {
            // The later report may know more.
            let note = |text: &String| Note {
                label: "problem",
                text: text.clone(),
                step: None,
                volume: None,
            };
            problems.extend(daemons.problem_lines.iter().chain(&daemons.slow_hosts).map(note));
        }
        Ok(Self {
            state: State::of(&report, daemons.healthy, &problems),
            disk_losses_survived: brief.losses_survived,
            disks: brief.disks,
            capacity: brief.capacity,
            free: brief.free,
            stored: Stored::of_store(client).await,
            s3: session::credentials(access)?.s3_url().map(str::to_owned),
            backed_up: survey.worker(Worker::Backup).proof,
            secret_file: secret_file(access),
            is_from_last_scan: !is_cheap || !report.health.counted,
            verdict: report.advice.verdict,
            problems,
            brief,
        })
    }

    fn text(&self) -> String {
        let mut text = line("status", self.state.text());
        let is_working = matches!(self.state, State::Healthy | State::Attention);
        match self.brief.safety.as_ref().filter(|_| is_working) {
            Some(safety) if self.is_from_last_scan => {
                let checked = format!("as of the last check, {}", safety.text);
                text += &note_lines(&Note { text: checked, ..safety.clone() });
            }
            Some(safety) => text += &note_lines(safety),
            None => text += &line("safety", &self.verdict),
        }
        text.extend(self.problems.iter().map(note_lines));
        text.extend(self.brief.repairs.as_ref().map(note_lines));
        text.extend(self.stored.as_ref().map(Stored::line));
        let (free, capacity) = (format_bytes(self.free), format_bytes(self.capacity));
        let disks = format_count(self.disks as u64, "disk");
        text += &line("free", &format!("{free} of {capacity} on {disks}"));
        text.extend(self.s3.as_ref().map(|url| line("s3", url)));
        if !self.problems.contains(&self.brief.backup) {
            text += &note_lines(&self.brief.backup);
        }
        text.extend(self.brief.system_disk.as_ref().map(note_lines));
        if let Some(shares) = &self.brief.secret {
            text += &note_lines(shares);
        } else if let Some(file) = &self.secret_file {
            let advice = format!("keep a copy of {} on another machine", file.display());
            text += &line("secret", &advice);
        }
        if self.state != State::Healthy {
            text += &line("details", "`cairn cluster health` and `cairn cluster status`");
        }
        text
    }
}

impl State {
    fn of(report: &SafetyReport, are_daemons_healthy: bool, problems: &[Note]) -> Self {
        if report.headline().level == SafetyLevel::Danger {
            Self::Critical
        } else if !are_daemons_healthy || !report.health.is_readable() {
            Self::Degraded
        } else if !problems.is_empty() || matches!(report.health.verdict, Verdict::Reduced { .. }) {
            Self::Attention
        } else {
            Self::Healthy
        }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Attention => "working, but needs attention",
            Self::Degraded => "DEGRADED",
            Self::Critical => "CRITICAL",
        }
    }
}

impl AccountStatus {
    async fn fetch(client: &Client, name: AccountName) -> Self {
        let stored = client.show_account(&name).await.ok().map(|account| Stored {
            buckets: account.containers,
            objects: account.live_objects,
            bytes: account.bytes,
        });
        Self { state: "unknown", account: name, stored }
    }

    fn text(&self) -> String {
        let mut text = line("status", "the store responds; only an operator can check its disks");
        text += &line("account", self.account.as_str());
        text.extend(self.stored.as_ref().map(Stored::line));
        text
    }
}

impl Stored {
    /// Leaves out the buckets in which Cairn keeps its backups, because no user has created them.
    async fn of_store(client: &Client) -> Option<Self> {
        let client = client.until(Instant::now() + USAGE_TIMEOUT);
        let all = client.cluster().usage(1).await.ok()?;
        let system = match client.account_usage(&SYSTEM_ACCOUNT.parse().ok()?, 1).await {
            Err(Error::NoSuchAccount(_)) => UsageReport::default(),
            usage => usage.ok()?,
        };
        Some(Self {
            buckets: all.bucket_count.saturating_sub(system.bucket_count),
            objects: all.total.current_objects.saturating_sub(system.total.current_objects),
            bytes: all.total.total_bytes().saturating_sub(system.total.total_bytes()),
        })
    }

    fn line(&self) -> String {
        let objects = format_count(self.objects, "object");
        let buckets = format_count(self.buckets, "bucket");
        line("stored", &format!("{}: {objects} in {buckets}", format_bytes(self.bytes)))
    }
}

/// The secret of the server in whose data directory the credentials are. Cairn cannot know whether a copy exists.
fn secret_file(access: &ConnectionArgs) -> Option<PathBuf> {
    let credentials = access.credentials.clone().or_else(Credentials::default_file)?;
    let data = credentials.parent()?;
    external_secret(data)
        .or_else(|| Some(data.join("secret")).filter(|file| crate::secret::exists(file)))
}

fn line(heading: &str, text: &str) -> String {
    format!("{heading:<9} {}\n", printable(text))
}

fn note_lines(note: &Note) -> String {
    let step = note.step.as_ref().map(|step| line("", &format!("next: {step}")));
    line(note_heading(note.label), &note.text) + &step.unwrap_or_default()
}
