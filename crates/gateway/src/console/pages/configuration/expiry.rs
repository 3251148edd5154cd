//! What lifecycle rules would delete, counted with the scan of the lifecycle job.
//!
//! Unlike the job, the count includes time that the clock has skipped: an operator may confirm that time at any moment.

use crate::{
    console::{
        bucket::UserBucket,
        failure::Result,
        format::{format_bytes, format_count},
        pages::confirm::{Question, bounded_count, visit_versions},
        request::UserRequest,
    },
    s3::jobs::listed_version,
};
use client::{ListedName, ObjectEntry, Upload, UploadsQuery, Which};
use s3::lifecycle::{DueActions, LifecycleConfig, LifecycleDay, LifecycleScan};

/// A time at which every rule is due, in microseconds since 1970.
const FAR_FUTURE: u64 = u64::MAX / 2;

const MONTH_DAYS: u32 = 30;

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
    let times = [
        ("Deleted at once", now),
        ("Deleted within a month", day.midnight_after(now, MONTH_DAYS)),
        ("Deleted in all, as they age", FAR_FUTURE),
    ];
    let mut counts =
        times.map(|(label, time)| ExpiryCount::new(label, LifecycleScan::new(rules, day), time));
    let mut cut_short = Vec::new();
    if let Some(prefix) = rules.prefix_of_versions()
        && rules.expires_versions()
    {
        let mut read = 0;
        let is_complete = visit_versions(request, bucket, prefix, &mut |entry| {
            read += 1;
            for count in &mut counts {
                count.add_version(&entry);
            }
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
            let expiry = rules.upload_expiry(upload.object.as_str(), upload.age_start(now), day);
            let Some((end, _)) = expiry else { continue };
            for count in &mut counts {
                count.add_upload(&upload, end);
            }
        }
    }
    let is_complete = cut_short.is_empty();
    let mut effects: Vec<_> = counts.iter().map(|count| count.describe(is_complete)).collect();
    if !is_complete {
        let read = cut_short.join(" and ");
        effects.push(format!("Only the first {read} were read. The rules may delete far more."));
    }
    let note = if bucket.versioning.keeps_versions() {
        "The counts are for all rules together. A deleted object becomes an old version, so a rule for old \
         versions can then delete more than is counted here. Deleting an old version cannot be undone."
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

/// What the rules have deleted by a time.
struct ExpiryCount<'a> {
    label: &'static str,
    scan: LifecycleScan<'a>,
    time: u64,
    objects: u64,
    old_versions: u64,
    uploads: u64,
    bytes: u64,
}

impl<'a> ExpiryCount<'a> {
    fn new(label: &'static str, scan: LifecycleScan<'a>, time: u64) -> Self {
        Self { label, scan, time, objects: 0, old_versions: 0, uploads: 0, bytes: 0 }
    }

    fn add_version(&mut self, entry: &ObjectEntry) {
        let mut due = DueActions::default();
        self.scan.step(listed_version(entry.clone()), self.time, &mut due);
        // A step can also return the delete marker of the previous object.
        if let Some(expired) = due.expired.iter().find(|expired| expired.key == entry.name)
            && !entry.marker
        {
            match expired.which {
                Which::Current => self.objects += 1,
                _ => self.old_versions += 1,
            }
            self.bytes = self.bytes.saturating_add(entry.size);
        }
    }

    fn add_upload(&mut self, upload: &Upload, expiry: u64) {
        if expiry <= self.time {
            self.uploads += 1;
            self.bytes = self.bytes.saturating_add(upload.bytes);
        }
    }

    fn describe(&self, is_complete: bool) -> String {
        let mut parts = vec![bounded_count(self.objects, "object", is_complete)];
        for (count, noun) in
            [(self.old_versions, "old version"), (self.uploads, "incomplete upload")]
        {
            if count > 0 {
                parts.push(format_count(count, noun));
            }
        }
        let mut text = format!("{}: {}.", self.label, parts.join(" and "));
        if self.bytes > 0 {
            let bound = if is_complete { "" } else { "at least " };
            text += &format!(" Size: {bound}{}.", format_bytes(self.bytes));
        }
        text
    }
}
