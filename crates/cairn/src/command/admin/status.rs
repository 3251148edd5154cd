//! `cairn status`: the reports of `cairn cluster status` and `cairn cluster health` in a few lines.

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
use diagnosis::{BriefReport, Finding, Note, Report, State, Step, note_heading};
use model::{AccountName, SYSTEM_ACCOUNT, UsageReport, Worker};
use operator::{
    ClientExt,
    health::{self, Census},
};
use serde::Serialize;
use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

/// The timeout for counting the objects: the status matters most when the store is unhealthy.
const USAGE_TIMEOUT: Duration = Duration::from_secs(3);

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
    /// Every finding, with its next step.
    steps: Vec<Step>,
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
    if !session::sees_cluster(&client) {
        output.show(&AccountStatus::fetch(&client, account).await, AccountStatus::text)?;
        return Ok(Exit::Denied);
    }
    let status = StoreStatus::fetch(&client, access, output).await?;
    output.show(&status, StoreStatus::text)?;
    Ok(match status.state {
        State::Healthy | State::Attention => Exit::Ok,
        State::Degraded | State::Critical => Exit::Failure,
    })
}

impl StoreStatus {
    async fn fetch(
        client: &Client,
        access: &ConnectionArgs,
        output: Output,
    ) -> anyhow::Result<Self> {
        let collected =
            health::collect(client, Census::NewIfCheap(waiting::CENSUS_TIMEOUT)).await?;
        let survey = &collected.facts.survey;
        let options = if output.json { String::new() } else { session::options(access) };
        let report = Report::new(&collected.facts, &options);
        let brief = BriefReport::new(survey, &report);
        let mut problems = Vec::from_iter(report.tasks().cloned());
        if problems.is_empty() {
            // Only `cairn cluster status` lists some problems.
            problems.extend(report.problems.iter().map(Finding::note));
        }
        Ok(Self {
            state: report.state,
            steps: report.steps(),
            disk_losses_survived: brief.losses_survived,
            disks: brief.disks,
            capacity: brief.capacity,
            free: brief.free,
            stored: Stored::of_store(client).await,
            s3: session::credentials(access)?.s3_url().map(str::to_owned),
            backed_up: survey.worker(Worker::Backup).proof,
            secret_file: secret_file(access),
            is_from_last_scan: !collected.has_new_census || !report.health.counted,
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
        text.extend(self.brief.notices.iter().chain(&self.problems).map(note_lines));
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
        let mut text =
            line("status", "the store responds; only an operator or a viewer can check its disks");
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
