//! The space page: the figures of `cairn usage`.

use crate::{
    failure::Result,
    format::{format_bytes, format_count, used_percent},
    markup::{Markup, prose},
    navigation::Section,
    pages::scope::ReportScope,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{AccountName, Error, admin::Administrative};
use diagnosis::forecast_text;
use model::{SpaceReport, UsageReport};
use operate::tasks::usage;

/// The maximum number of accounts, and of buckets, listed.
const MAX_ROWS: u32 = 50;

#[derive(Template)]
#[template(path = "space.html")]
struct SpacePage {
    scope: ReportScope,
    summary: String,
    tables: Markup,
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
    measurement: Markup,
}

/// `start` and `width` are thousandths of the capacity.
struct BarPart {
    class: &'static str,
    label: &'static str,
    size: String,
    start: u64,
    width: u64,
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
    let page = SpacePage { scope, summary, tables: usage::view(&usage).markup(), disks };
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
        measurement: usage::measurement_view(space).markup(),
    }
}
