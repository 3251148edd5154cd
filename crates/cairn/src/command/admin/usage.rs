//! `cairn usage`.

use crate::{
    arguments::{AccountArgs, UsageCommand},
    command::common::{
        delete_markers::{MarkerCount, MarkerCounter},
        session,
    },
    output::{
        Output, Render,
        words::{format_bytes, format_count},
    },
};
use anyhow::bail;
use client::{Client, Error};
use model::{
    AccountName, ContainerName, Sizes, SpaceMeasurement, SpaceReport, SpaceTerm, UsageReport,
};
use operate::tasks::usage;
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
        let mut view = usage::view(&self.usage);
        view.section("").add_all(marker_notes(&self.delete_markers));
        if let Some(space) = &self.space {
            view.sections.extend(usage::measurement_view(space).sections);
            let (free, capacity) = (format_bytes(space.free), format_bytes(space.capacity));
            view.section("").add(format!("The volumes have {free} free of {capacity}."));
            view.add(self.forecast.as_str());
        }
        view.render()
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

fn marker_notes(buckets: &[BucketMarkers]) -> Vec<String> {
    let mut notes = Vec::new();
    for BucketMarkers { account, bucket, markers } in buckets {
        notes.extend(markers.text().map(|markers| format!("{account}/{bucket} has {markers}.")));
    }
    if buckets.iter().any(|bucket| !bucket.markers.is_complete) {
        notes.push("`cairn bucket du BUCKET` counts all delete markers.".to_owned());
    }
    notes
}
