//! What lifecycle rules would delete, by a forecast of the lifecycle job's passes.
//!
//! Unlike the job, the count includes time that the clock has skipped: an operator may confirm that time at any moment.

use crate::{
    bucket::UserBucket,
    failure::Result,
    format::{format_bytes, format_count, sentence},
    pages::confirm::{Question, bounded_count, visit_versions},
    request::UserRequest,
};
use client::{ListedName, UploadsQuery};
use jobs::listed_version;
use s3::lifecycle::{Deletions, LifecycleConfig, LifecycleDay, LifecycleForecast};

/// A count reads at most this many incomplete uploads.
const MAX_UPLOADS: u32 = 1000;

/// The question before lifecycle rules are saved.
pub async fn question(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    rules: &LifecycleConfig,
) -> Result<Question> {
    let day = LifecycleDay::of(request.gateway.config.s3.lifecycle_day);
    let now = request.gateway.env.now_micros();
    let mut forecast = LifecycleForecast::new(rules, day, bucket.versioning, now);
    let mut cut_short = Vec::new();
    if let Some(prefix) = rules.prefix_of_versions()
        && rules.expires_versions()
    {
        let mut read = 0;
        let is_complete = visit_versions(request, bucket, prefix, &mut |revision| {
            read += 1;
            let id = revision.entry.id;
            let bytes = revision.entry.size;
            forecast.add_version(listed_version(revision), id, bytes);
        })
        .await?;
        if !is_complete {
            cut_short.push(format_count(read, "version"));
        }
    }
    if let Some(prefix) = rules.prefix_of_uploads() {
        let query = UploadsQuery {
            prefix: prefix.to_owned(),
            limit: MAX_UPLOADS,
            ..UploadsQuery::default()
        };
        let client = request.gateway_client();
        let page = client.list_uploads(&bucket.account, &bucket.name, query).await?;
        if page.next.is_some() {
            cut_short.push(format_count(page.items.len() as u64, "incomplete upload"));
        }
        for upload in page.items.into_iter().filter_map(ListedName::entry) {
            forecast.add_upload(upload.object.as_str(), upload.age_start(now), upload.bytes);
        }
    }
    let is_complete = cut_short.is_empty();
    let plan = forecast.finish();
    let mut effects = vec![
        describe("Deleted at once", plan.at_once, is_complete),
        describe("Deleted within a month", plan.within_month, is_complete),
        describe("Deleted in all, as they age", plan.in_all, is_complete),
    ];
    if !is_complete {
        let read = cut_short.join(" and ");
        effects.push(format!("Only the first {read} were read. The rules may delete far more."));
    }
    effects.extend(rules.lacks_versions(bucket.versioning).map(sentence));
    let note = if bucket.versioning.keeps_versions() {
        "The counts are for all rules together. A deleted object becomes an old version, and is counted \
         again if a rule then deletes that version. Deleting an old version cannot be undone."
    } else {
        "The counts are for all rules together. Objects that are added later expire too. This cannot be undone."
    };
    Ok(Question {
        heading: "Let the rules delete objects?",
        effects,
        note,
        button: "Set the rules",
    })
}

fn describe(label: &str, deletions: Deletions, is_complete: bool) -> String {
    let mut parts = vec![bounded_count(deletions.objects, "object", is_complete)];
    if deletions.old_versions > 0 {
        parts.push(format_count(deletions.old_versions, "old version"));
    }
    if deletions.uploads > 0 {
        parts.push(format_count(deletions.uploads, "incomplete upload"));
    }
    let mut text = format!("{label}: {}.", parts.join(" and "));
    if deletions.bytes > 0 {
        let bound = if is_complete { "" } else { "at least " };
        text += &format!(" Size: {bound}{}.", format_bytes(deletions.bytes));
    }
    text
}
