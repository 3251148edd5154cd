//! The space page: the figures of `cairn usage`.

use crate::{
    failure::Result,
    format::{
        capitalize, format_bytes, format_count, format_number, sentence, timestamp, used_percent,
    },
    links::link,
    markup::{Markup, prose},
    navigation::Section,
    pages::{
        scope::ReportScope,
        table::{FigureTable, RowLabel},
    },
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccountName, Error, admin::Administrative};
use diagnosis::{forecast_text, space_notes};
use model::{Sizes, SpaceMeasurement, SpaceReport, UsageReport};

/// The maximum number of accounts, and of buckets, listed.
const MAX_ROWS: u32 = 50;

const HEADINGS: &[&str] =
    &["Current objects", "Old versions", "Incomplete uploads", "Total", "Quota"];

#[derive(Template)]
#[template(path = "space.html")]
struct SpacePage {
    scope: ReportScope,
    summary: String,
    accounts: FigureTable,
    buckets: FigureTable,
    /// `None` for an account.
    disks: Option<DiskPanel>,
}

struct DiskPanel {
    used: String,
    capacity: String,
    used_percent: u64,
    /// The parts of the bar, which add up to the capacity.
    parts: Vec<BarPart>,
    /// Whether files other than objects are what fills the disks.
    is_mostly_other: bool,
    forecast: String,
    /// Whether the forecast names a rate.
    has_growth: bool,
    may_sleep: bool,
    /// The files that the running measurement has seen.
    progress: Option<String>,
    failure: Option<Markup>,
    measurement: Option<MeasurementTable>,
}

/// `start` and `width` are thousandths of the capacity.
struct BarPart {
    class: &'static str,
    label: &'static str,
    size: String,
    start: u64,
    width: u64,
}

struct MeasurementTable {
    time: String,
    /// The label and the size of each term that is not zero.
    terms: Vec<(String, String)>,
    sum: String,
    on_disks: String,
    notes: Vec<Markup>,
}

/// Renders the page, without touching a volume.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let scope = ReportScope::of(request, "Space")?;
    let usage = usage(request, scope.account.as_ref()).await?;
    let disks = match scope.account {
        Some(_) => None,
        None => {
            let (space, map) = (request.cluster().space().await?, request.gateway.map().await?);
            Some(disk_panel(&space, &map, stored_bytes(request).await))
        }
    };
    let summary = format!(
        "{} in {}: {} of current objects, {} of old versions and {} of incomplete uploads.",
        format_bytes(usage.total.total_bytes()),
        format_count(usage.bucket_count, "bucket"),
        format_bytes(usage.total.current_bytes),
        format_bytes(usage.total.old_bytes),
        format_bytes(usage.total.upload_bytes),
    );
    let page =
        SpacePage { scope, summary, accounts: accounts(&usage), buckets: buckets(&usage), disks };
    reply::page(Section::Space, "Space", &page)
}

/// Starts a measurement of the volumes.
pub async fn measure(request: &UserRequest) -> HandlerResult {
    request.cluster().measure_space().await?;
    reply::redirect("space#disks")
}

async fn usage(request: &UserRequest, account: Option<&AccountName>) -> Result<UsageReport> {
    let Some(account) = account else {
        return Ok(request.cluster().usage(MAX_ROWS).await?);
    };
    let is_own = *account == request.own_account()?;
    match request.client().account_usage(account, MAX_ROWS).await {
        // A user's account may be created only with its first bucket.
        Err(Error::NoSuchAccount(_)) if is_own => Ok(UsageReport::default()),
        report => Ok(report?),
    }
}

fn accounts(usage: &UsageReport) -> FigureTable {
    let title = title("Accounts", usage.accounts.len(), usage.account_count);
    let mut table = FigureTable::new(&title, "Account", HEADINGS);
    for row in &usage.accounts {
        let account = row.account.as_str();
        let label = RowLabel::name(account).with_link(link("space", &[("account", account)]));
        table.add(label, figures(&row.sizes, row.quota_bytes, row.quota_objects));
    }
    table
}

fn buckets(usage: &UsageReport) -> FigureTable {
    let title = title("Buckets", usage.buckets.len(), usage.bucket_count);
    let mut table = FigureTable::new(&title, "Bucket", HEADINGS);
    for row in &usage.buckets {
        let account = row.account.as_str();
        let bucket = row.bucket.as_str();
        // A deleted folder may hold the most.
        let deleted = if row.sizes.old_bytes > 0 { "on" } else { "" };
        let folder = link(
            "folder",
            &[("account", account), ("container", bucket), ("deleted", deleted), ("sizes", "on")],
        );
        let mut label = RowLabel::name(bucket).with_link(folder);
        if usage.account_count > 1 {
            label = label.with_detail(account);
        }
        table.add(label, figures(&row.sizes, row.quota_bytes, row.quota_objects));
    }
    table
}

fn title(subject: &str, listed: usize, count: u64) -> String {
    if count > listed as u64 {
        format!("{subject}: the {listed} largest of {}", format_number(count))
    } else {
        subject.to_owned()
    }
}

fn figures(sizes: &Sizes, quota_bytes: Option<u64>, quota_objects: Option<u64>) -> Vec<String> {
    let mut quotas = Vec::from_iter(quota_bytes.map(format_bytes));
    quotas.extend(quota_objects.map(|objects| format_count(objects, "object")));
    vec![
        format_bytes(sizes.current_bytes),
        format_bytes(sizes.old_bytes),
        format_bytes(sizes.upload_bytes),
        format_bytes(sizes.total_bytes()),
        quotas.join(", "),
    ]
}

/// The bytes of all chunks on the volumes that [`SpaceReport`] counts. `None` without a complete census.
async fn stored_bytes(request: &UserRequest) -> Option<u64> {
    if !request.may_see_cluster() {
        return None;
    }
    let survey = &request.cluster_snapshot().await.ok()?.survey;
    let volumes = survey.map.volumes.iter();
    let counted =
        volumes.filter(|volume| volume.exists() && volume.administrative != Administrative::Out);
    (survey.uncounted() == 0).then(|| counted.map(|volume| survey.load(volume.id).bytes).sum())
}

/// Lays out parts, each a CSS class, a label and a size. A part that is not empty stays visible.
fn bar_parts(parts: &[(&'static str, &'static str, u64)]) -> Vec<BarPart> {
    let total: u128 = parts.iter().map(|part| u128::from(part.2)).sum();
    let (mut bar, mut start) = (Vec::new(), 0);
    for &(class, label, bytes) in parts {
        let share = (u128::from(bytes) * 1000).div_ceil(total.max(1)) as u64;
        let width = if bytes > 0 { share.max(5) } else { 0 };
        bar.push(BarPart { class, label, size: format_bytes(bytes), start, width });
        start += width;
    }
    bar
}

fn disk_panel(space: &SpaceReport, map: &model::ClusterMap, stored: Option<u64>) -> DiskPanel {
    let used = space.capacity.saturating_sub(space.free);
    // A file system that compresses needs less than the chunks' sizes.
    let objects = stored.map(|stored| stored.min(used));
    let other = objects.map_or(0, |objects| used - objects);
    let free = ("free", "Free", space.free);
    DiskPanel {
        used: format_bytes(used),
        parts: match objects {
            Some(objects) => bar_parts(&[
                ("objects", "Objects with redundancy", objects),
                ("other", "Other files", other),
                free,
            ]),
            None => bar_parts(&[("other", "Used, by Cairn and other programs", used), free]),
        },
        // An empty file system already reserves some per cent.
        is_mostly_other: other > used / 2 && other > space.capacity / 10,
        has_growth: space.forecast.is_some_and(|forecast| forecast.full_in_seconds.is_some()),
        capacity: format_bytes(space.capacity),
        used_percent: used_percent(space.capacity, space.free),
        forecast: forecast_text(space.forecast.as_ref(), map),
        may_sleep: space.disks_may_sleep,
        progress: space.measuring.then(|| format_count(space.measured_files, "file")),
        failure: space.failure.as_deref().map(prose),
        measurement: space.measurement.as_ref().map(measurement_table),
    }
}

fn measurement_table(measurement: &SpaceMeasurement) -> MeasurementTable {
    let terms = measurement.terms().into_iter().filter(|term| term.bytes != 0);
    MeasurementTable {
        time: timestamp(measurement.ended),
        terms: terms.map(|term| (capitalize(term.label), signed_bytes(term.bytes))).collect(),
        sum: signed_bytes(measurement.sum()),
        on_disks: format_bytes(measurement.on_disks),
        notes: space_notes(measurement).iter().map(|note| prose(&sentence(note))).collect(),
    }
}

fn signed_bytes(bytes: i64) -> String {
    let sign = if bytes < 0 { "−" } else { "" };
    format!("{sign}{}", format_bytes(bytes.unsigned_abs()))
}
