//! Rewinding a bucket: a plan, and then the changes, both in time-limited rounds of one request each.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    format::sentence,
    links::Folder,
    markup::{Markup, name},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{AccessKeyId, Error};
use http::StatusCode;
use jiff::{Timestamp, civil::DateTime, tz::Offset};
use model::{Action, Subject};
use operate::tasks::rewind;
use operator::ClientExt;
use std::time::Duration;

const ROUND_DURATION: Duration = Duration::from_secs(10);
const MAX_LISTED_OBJECTS: usize = 20;

/// The form for a rewind of one key's changes.
#[derive(Template)]
#[template(path = "rewind_key.html")]
struct KeyFormPage {
    folder: Folder,
    crumbs: Markup,
    key: String,
}

#[derive(Template)]
#[template(path = "rewind.html")]
struct RewindPage {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    to: Timestamp,
    began: Timestamp,
    /// Empty unless only one key's changes are reverted.
    key: String,
    is_key_unused: bool,
    has_unresolved: bool,
    is_applied: bool,
    is_incomplete: bool,
    has_changes: bool,
    counts: Option<Markup>,
    /// The objects of the last round that need a look.
    lists: Markup,
    warnings: Vec<String>,
    /// The link to the next round, if objects remain.
    next_round: Option<String>,
}

/// The refusal of a rewind to a time of which versions were deleted permanently.
#[derive(Template)]
#[template(path = "rewind_refused.html")]
struct RefusalPage {
    folder: Folder,
    crumbs: Markup,
    to: Timestamp,
    key: String,
    reason: String,
    gap_end: Option<Timestamp>,
}

/// Renders the form that a version's writer links to.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    UserBucket::open(request, &folder).await?;
    let page = KeyFormPage {
        crumbs: crumbs(folder.breadcrumbs()),
        key: request.text("key").to_owned(),
        folder,
    };
    reply::page(Section::Files, "Rewind", &page)
}

/// Runs one round of the plan, or with the field `apply` of the changes.
pub async fn run(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix(request.text("prefix"));
    let bucket = UserBucket::open(request, &folder).await?;
    bucket.require(Action::ListBucketVersions, Scope::Listing(&folder.prefix))?;
    let to = parse_past(request.text("to"), request.gateway.env.now_micros()).at("to")?;
    request.wait_for_rate_limit(&folder.account, Some(&folder.container)).await?;
    let mut rewind = request.client().rewind_container(&folder.account, &folder.container, to);
    rewind = rewind.prefix(&folder.prefix).after(request.text("after")).time_limit(ROUND_DURATION);
    if let Some(began) = request.optional("began")? {
        rewind = rewind.began(began);
    }
    if let Some(key) = request.optional::<AccessKeyId>("key")? {
        rewind = rewind.key(key);
    }
    let accepts_loss = request.query.has("accept_loss");
    if accepts_loss {
        rewind = rewind.accept_loss();
    }
    if request.query.has("apply") {
        rewind = rewind.apply();
    }
    let mut report = match rewind.await {
        Err(Error::Conflict(refusal)) if refusal.subject == Subject::Object => {
            return refuse(request, folder, to, &refusal.message).await;
        }
        report => report?,
    };

    let mut fields = vec![("began", report.began.to_string())];
    for (field, count) in [
        ("restored", &mut report.restored),
        ("bytes", &mut report.restored_bytes),
        ("marked", &mut report.marked),
        ("unchanged", &mut report.unchanged),
        ("skipped", &mut report.skipped),
        ("failed", &mut report.failed),
        ("matched", &mut report.matched),
        ("kept", &mut report.kept),
        ("edited", &mut report.edited),
        ("unattributed", &mut report.unattributed),
        ("concurrent", &mut report.concurrent),
    ] {
        *count = count.saturating_add(request.optional(field)?.unwrap_or(0));
        fields.push((field, count.to_string()));
    }
    fields.extend(report.applied.then(|| ("apply", "yes".to_owned())));
    fields.extend(accepts_loss.then(|| ("accept_loss", "yes".to_owned())));
    let after = report.continue_after.as_ref().map(|name| name.as_str());
    let counts = rewind::counts(&report);
    let page = RewindPage {
        crumbs: crumbs(folder.parent_of(&folder.prefix).breadcrumbs()),
        title: name(format!("{}/{}", folder.container, folder.prefix).trim_end_matches('/')),
        to: exact(to),
        began: exact(report.began),
        key: request.text("key").to_owned(),
        is_key_unused: report.is_key_unused(),
        has_unresolved: report.has_unresolved(),
        is_applied: report.applied,
        is_incomplete: report.incomplete,
        has_changes: report.restored > 0 || report.marked > 0,
        counts: (!counts.0.is_empty()).then(|| counts.markup()),
        lists: rewind::lists(&report, MAX_LISTED_OBJECTS).markup(),
        warnings: report.warnings.iter().map(|warning| sentence(warning)).collect(),
        next_round: after.map(|after| {
            let fields = fields.iter().map(|(field, value)| (*field, value.as_str()));
            folder.link("rewind", &Vec::from_iter(fields.chain([("after", after)])))
        }),
        folder,
    };
    reply::page(Section::Files, "Rewind", &page)
}

async fn refuse(request: &UserRequest, folder: Folder, to: u64, reason: &str) -> HandlerResult {
    let lost = request.client().lost_history(&folder.account, &folder.container).await?;
    let key = request.text("key").to_owned();
    let gap_end = rewind::gap_end(&lost, to, !key.is_empty()).map(exact);
    let page = RefusalPage {
        crumbs: crumbs(folder.parent_of(&folder.prefix).breadcrumbs()),
        to: exact(to),
        key,
        reason: sentence(reason),
        gap_end,
        folder,
    };
    Ok(reply::page(Section::Files, "Rewind", &page)?.with_status(StatusCode::CONFLICT))
}

fn exact(micros: u64) -> Timestamp {
    Timestamp::from_microsecond(micros as i64).unwrap_or(Timestamp::MAX)
}

/// Parses a time, in UTC unless it has an offset, as microseconds since 1970.
fn parse_past(text: &str, now: u64) -> Result<u64> {
    let text = text.trim().trim_end_matches("UTC").trim_end();
    let civil = text.parse::<DateTime>().ok().filter(|_| !text.contains('['));
    let time = text.parse().ok().or_else(|| Offset::UTC.to_timestamp(civil?).ok());
    match time.and_then(|time: Timestamp| u64::try_from(time.as_microsecond()).ok()) {
        Some(micros) if micros <= now => Ok(micros),
        Some(_) => Err(ConsoleError::invalid("the time is in the future: enter it in UTC")),
        None => Err(ConsoleError::invalid("enter the time like 2026-12-26 14:00:00, in UTC")),
    }
}
