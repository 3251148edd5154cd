//! The status of the store, and its usage.

use super::{Task, TaskContext};
use client::{Client, Error};
use diagnosis::{BriefReport, Finding, Note, Report, State, Step};
use model::{SYSTEM_ACCOUNT, UsageReport, Worker};
use operator::{
    ClientExt,
    health::{self, Census},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::time::Duration;

/// How long the status waits for a new redundancy scan of a small store.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout for counting the objects: the status matters most when the store is unhealthy.
const USAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Reports the health of the store, as `cairn status` does.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetStatus {
    /// What to append to the commands in the advice.
    #[serde(skip)]
    pub command_options: String,
}

#[derive(Serialize, JsonSchema)]
pub struct StoreStatus {
    /// `healthy`, `attention`, `degraded` or `critical`.
    #[schemars(with = "String")]
    pub state: State,
    /// The state as a sentence.
    pub verdict: String,
    /// Null unless all objects are known to be readable.
    pub disk_losses_survived: Option<usize>,
    /// The disks that work.
    pub disks: usize,
    /// The size of these disks in bytes.
    pub capacity: u64,
    pub free: u64,
    /// Null if the metadata did not answer in time.
    pub stored: Option<Stored>,
    /// The bytes of objects that compression saves, before redundancy.
    pub saved_by_compression: u64,
    /// Whether an operator has turned compression off.
    pub compression_off: bool,
    /// When the metadata was last backed up, in microseconds since 1970.
    pub backed_up: Option<u64>,
    /// Empty if the state is `healthy`.
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub problems: Vec<Note>,
    /// Every finding, with its `kind`, `severity`, `text` and next `step`.
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub steps: Vec<Step>,
    #[serde(skip)]
    pub brief: BriefReport,
    /// Whether the verdict rests on an earlier redundancy scan.
    #[serde(skip)]
    pub is_from_last_scan: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct Stored {
    pub buckets: u64,
    pub objects: u64,
    /// With old versions.
    pub bytes: u64,
}

impl Task for GetStatus {
    type View = StoreStatus;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<StoreStatus> {
        let collected = health::collect(&cx.client, Census::NewIfCheap(CENSUS_TIMEOUT)).await?;
        let survey = &collected.facts.survey;
        let report = Report::new(&collected.facts, &self.command_options);
        let brief = BriefReport::new(survey, &report);
        let mut problems = Vec::from_iter(report.tasks().cloned());
        if problems.is_empty() {
            // Only `cairn cluster status` lists some problems.
            problems.extend(report.problems.iter().map(Finding::note));
        }
        Ok(StoreStatus {
            state: report.state,
            steps: report.steps(),
            disk_losses_survived: brief.losses_survived,
            disks: brief.disks,
            capacity: brief.capacity,
            free: brief.free,
            stored: stored(&cx.client).await,
            saved_by_compression: survey.saved_by_compression(),
            compression_off: survey.is_compression_off(),
            backed_up: survey.worker(Worker::Backup).proof,
            is_from_last_scan: !collected.has_new_census || !report.health.counted,
            verdict: report.advice.verdict,
            problems,
            brief,
        })
    }
}

/// Leaves out the buckets in which Cairn keeps its backups, because no user has created them.
async fn stored(client: &Client) -> Option<Stored> {
    let client = client.until(tokio::time::Instant::now() + USAGE_TIMEOUT);
    let all = client.cluster().usage(1).await.ok()?;
    let system = match client.account_usage(&SYSTEM_ACCOUNT.parse().ok()?, 1).await {
        Err(Error::NoSuchAccount(_)) => UsageReport::default(),
        usage => usage.ok()?,
    };
    Some(Stored {
        buckets: all.bucket_count.saturating_sub(system.bucket_count),
        objects: all.total.current_objects.saturating_sub(system.total.current_objects),
        bytes: all.total.total_bytes().saturating_sub(system.total.total_bytes()),
    })
}
