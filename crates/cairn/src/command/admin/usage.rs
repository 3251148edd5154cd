//! `cairn usage`.

use crate::{
    arguments::{AccountArgs, UsageCommand},
    command::common::{
        delete_markers::{MarkerCount, MarkerCounter},
        session,
    },
    output::{
        Output, Table, printable,
        words::{format_bytes, format_count, format_duration, format_number},
    },
};
use anyhow::bail;
use client::{Client, Error};
use model::{
    AccountName, ContainerName, Sizes, SpaceMeasurement, SpaceReport, SpaceTerm, UsageReport,
};
use operator::{ClientExt, Cluster};
use serde::Serialize;
use std::time::Duration;
use tokio::time::Instant;

/// A store up to this size, and up to this number of versions, is measured without `--measure`.
const SMALL_STORE_BYTES: u64 = 64 << 30;
const SMALL_STORE_VERSIONS: u64 = 1_000_000;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Serialize)]
struct UsageView {
    usage: UsageReport,
    /// Null for one account.
    space: Option<SpaceReport>,
    /// Empty without a measurement.
    terms: Vec<SpaceTerm>,
    sum: Option<i64>,
    /// Of the listed buckets in which they were counted.
    delete_markers: Vec<BucketMarkers>,
    #[serde(skip)]
    forecast: String,
}

#[derive(Serialize)]
struct BucketMarkers {
    account: AccountName,
    bucket: ContainerName,
    #[serde(flatten)]
    markers: MarkerCount,
}

pub async fn run(command: UsageCommand, output: Output) -> anyhow::Result<()> {
    let UsageCommand { access, account, limit, measure } = command;
    let scope = AccountArgs { access, account, cid: false };
    let (client, account) = session::open_with_account(&scope, output).await?;
    let is_for_cluster = measure || (scope.account.is_none() && session::sees_cluster(&client));
    if !is_for_cluster {
        let usage = client.account_usage(&account, limit).await?;
        return Ok(output.show(&UsageView::new(&client, usage, None).await, UsageView::text)?);
    }
    let cluster = client.cluster();
    let usage = match cluster.usage(limit).await {
        Err(Error::Denied(mut denial)) if !session::sees_cluster(&client) => {
            denial.message += "; --measure needs an operator: leave it out to see your account";
            return Err(Error::Denied(denial).into());
        }
        usage => usage?,
    };
    let mut space = cluster.space().await?;
    let is_operator = session::is_operator(&client);
    if measure || (is_operator && is_small(usage.total) && !space.disks_may_sleep) {
        space = measure_and_wait(&cluster, output).await?;
    } else if is_operator {
        output.note("`cairn usage --measure` measures the files on the disks now");
    }
    let forecast = diagnosis::forecast_text(space.forecast.as_ref(), &*cluster.cached_map().await?);
    let view = UsageView { forecast, ..UsageView::new(&client, usage, Some(space)).await };
    Ok(output.show(&view, UsageView::text)?)
}

fn is_small(total: Sizes) -> bool {
    let versions = total.current_objects.saturating_add(total.old_versions);
    total.total_bytes() <= SMALL_STORE_BYTES && versions <= SMALL_STORE_VERSIONS
}

async fn measure_and_wait(cluster: &Cluster, output: Output) -> anyhow::Result<SpaceReport> {
    let mut space = cluster.measure_space().await?;
    let requested = space.time;
    let mut last_note = Instant::now();
    while space.measurement.as_ref().is_none_or(|last| last.ended < requested) {
        if let Some(failure) = &space.failure {
            bail!("measuring the disks failed: {failure}; see `cairn cluster status`");
        }
        if !space.measuring {
            bail!("the measurement was lost, because the leading metadata node changed: try again");
        }
        if last_note.elapsed() >= PROGRESS_INTERVAL {
            output.note(&format!("measured {} ...", format_count(space.measured_files, "file")));
            last_note = Instant::now();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        space = cluster.space().await?;
    }
    Ok(space)
}

impl UsageView {
    async fn new(client: &Client, usage: UsageReport, space: Option<SpaceReport>) -> Self {
        let delete_markers = count_markers(client, &usage).await;
        let measurement = space.as_ref().and_then(|space| space.measurement.as_ref());
        let terms = measurement.map(SpaceMeasurement::terms).unwrap_or_default();
        let sum = measurement.map(SpaceMeasurement::sum);
        Self { usage, space, terms, sum, delete_markers, forecast: String::new() }
    }

    fn text(&self) -> String {
        let mut sections = vec![accounts_text(&self.usage), buckets_text(&self.usage)];
        sections.extend(markers_text(&self.delete_markers));
        if let Some(space) = &self.space {
            if let Some(measurement) = &space.measurement {
                sections.push(measurement_text(measurement, space.time));
            }
            sections.push(format!(
                "The volumes have {} free of {}.\n{}\n",
                format_bytes(space.free),
                format_bytes(space.capacity),
                self.forecast
            ));
        }
        sections.join("\n")
    }
}

async fn count_markers(client: &Client, usage: &UsageReport) -> Vec<BucketMarkers> {
    let mut counter = MarkerCounter::default();
    let mut counted = Vec::new();
    if client.logged_in_user().is_some_and(|user| user.role == model::Role::Viewer) {
        return counted;
    }
    for row in &usage.buckets {
        if let Ok(container) = client.show_container(&row.account, &row.bucket).await
            && let Some(markers) = counter.count(client, &container).await
        {
            counted.push(BucketMarkers {
                account: container.account,
                bucket: container.name,
                markers,
            });
        }
    }
    counted
}

fn markers_text(buckets: &[BucketMarkers]) -> Option<String> {
    let mut text = String::new();
    for BucketMarkers { account, bucket, markers } in buckets {
        let name = printable(&format!("{account}/{bucket}"));
        text.extend(markers.text().map(|markers| format!("{name} has {markers}.\n")));
    }
    if buckets.iter().any(|bucket| !bucket.markers.is_complete) {
        text += "`cairn bucket du BUCKET` counts all delete markers.\n";
    }
    (!text.is_empty()).then_some(text)
}

fn accounts_text(usage: &UsageReport) -> String {
    let mut table = sizes_table("ACCOUNT");
    for row in &usage.accounts {
        table.row(cells(row.sizes, row.quota_bytes, row.account.as_str()));
    }
    table.render() + &omitted_text(usage.accounts.len(), usage.account_count)
}

fn buckets_text(usage: &UsageReport) -> String {
    let mut table = sizes_table("BUCKET");
    for row in &usage.buckets {
        let name = format!("{}/{}", row.account.as_str(), row.bucket.as_str());
        table.row(cells(row.sizes, row.quota_bytes, &name));
    }
    table.render() + &omitted_text(usage.buckets.len(), usage.bucket_count)
}

fn sizes_table(name: &'static str) -> Table {
    Table::new(&[">CURRENT", ">OLD VERSIONS", ">UPLOADS", ">TOTAL", ">QUOTA", name])
}

fn cells(sizes: Sizes, quota: Option<u64>, name: &str) -> [String; 6] {
    [
        format_bytes(sizes.current_bytes),
        format_bytes(sizes.old_bytes),
        format_bytes(sizes.upload_bytes),
        format_bytes(sizes.total_bytes()),
        quota.map_or("-".to_owned(), format_bytes),
        name.to_owned(),
    ]
}

fn omitted_text(listed: usize, count: u64) -> String {
    match count.saturating_sub(listed as u64) {
        0 => String::new(),
        omitted => format!("and {} more; raise --limit to see more\n", format_number(omitted)),
    }
}

fn measurement_text(measurement: &SpaceMeasurement, now: u64) -> String {
    let line = |sign: char, bytes: u64, label: &str| {
        format!("{sign} {:>9}  {label}\n", format_bytes(bytes))
    };
    let age = format_duration(now.saturating_sub(measurement.ended) / 1_000_000);
    let mut text = format!("From the objects to the disks, measured {age} ago:\n");
    for term in measurement.terms().iter().filter(|term| term.bytes != 0) {
        let sign = if term.bytes < 0 { '-' } else { '+' };
        text += &line(sign, term.bytes.unsigned_abs(), term.label);
    }
    text += &line('=', u64::try_from(measurement.sum()).unwrap_or(0), "sum");
    text += &line(' ', measurement.on_disks, "on the disks");
    for note in diagnosis::space_notes(measurement) {
        text += &format!("{note}\n");
    }
    text
}
