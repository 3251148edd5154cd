//! A lifecycle pass: through the revisions of a bucket, then through its open uploads. One begins at
//! each midnight, and when the rules change.
//!
//! Every removal has conditions and none bypasses a lock, so a gateway that has lost its lease does
//! no harm. The lease is renewed before each page of removals, so changed rules end the pass.

use crate::{
    objects::{archive::Archive, gateway::Gateway, whole::Kind},
    s3::jobs::lease::{Interrupted, Lease},
};
use client::{
    Cause, Error, ErrorKind, Job, ListedName, ObjectEntry, Upload, UploadId, UploadsQuery, Via,
};
use s3::lifecycle::{Configuration, Day, Expired, Revision, Walk};
use serde::{Deserialize, Serialize};
use std::{fmt::Display, time::Duration};

/// Each abort is a command of its own, and a page must end well within the lease.
const UPLOADS_PER_PAGE: u32 = 100;

const ACTIONS: &str = "cairn_gateway_lifecycle_actions_total";

/// The progress of a pass.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Cursor {
    /// In microseconds since 1970.
    began: u64,
    revisions_done: bool,
    /// The last upload of `key` that is done.
    upload: Option<UploadId>,
    /// The last key that is done. It follows the JSON, whose escapes could make it too long.
    #[serde(skip)]
    key: String,
}

impl Cursor {
    fn encode(&self) -> Vec<u8> {
        format!("{}\n{}", serde_json::json!(self), self.key).into_bytes()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (json, key) = std::str::from_utf8(bytes).ok()?.split_once('\n')?;
        Some(Self { key: key.to_owned(), ..serde_json::from_str(json).ok()? })
    }
}

struct Pass<'a> {
    lease: Lease,
    rules: &'a Configuration,
    day: Day,
    cursor: Cursor,
}

/// Continues a pass until it is complete or the turn is over.
pub async fn turn(gateway: &Gateway, lease: Lease) -> Result<(), Interrupted> {
    let bucket = lease.bucket(gateway).await?;
    let rules = bucket.settings.lifecycle.as_ref().ok_or(Interrupted::Lost)?;
    let start = Cursor { began: lease.passed(), ..Cursor::default() };
    let cursor = Cursor::decode(&lease.job.cursor).unwrap_or(start);
    let day = gateway.config.s3.lifecycle_day;
    let mut pass = Pass { lease, rules, day: Day::of(day), cursor };
    if !(pass.revisions().await? && pass.uploads().await?) {
        return pass.lease.hand_over(pass.cursor.encode()).await;
    }
    let midnight = pass.day.midnight_after(pass.cursor.began, 0);
    let pause = Duration::from_micros(midnight.saturating_sub(pass.lease.passed()));
    // After failures the pass is repeated within the hour.
    let longest = if pass.lease.counts.failed > 0 { day / 24 } else { day };
    pass.lease.end(pause.min(longest)).await
}

/// Listings do not know the size of the content that a dynamic large object or a link stands for.
fn revision(entry: ObjectEntry) -> Revision {
    match (entry.properties.as_ref().and_then(Kind::of_version), entry.notes.bytes) {
        (Some(_), None) => Revision::from(entry).without_size(),
        _ => entry.into(),
    }
}

impl Pass<'_> {
    /// Removes expired revisions, and tells whether it came to the end.
    async fn revisions(&mut self) -> Result<bool, Interrupted> {
        let prefix = self.rules.prefix_of_revisions().filter(|_| !self.cursor.revisions_done);
        let Some(prefix) = prefix else { return Ok(true) };
        let mut walk = Walk::new(self.rules, self.day);
        let mut next = Some((self.cursor.key.clone(), None));
        while let Some(marker) = next {
            // The cursor only moves from object to object, so each turn must finish one.
            if self.lease.turn_is_over() && walk.finished().is_some() {
                return Ok(false);
            }
            let Job { account, container, .. } = &self.lease.job;
            let list = self.lease.client.list_objects(account, container).versions(true);
            let list = list.tags(self.rules.needs_tags()).properties(self.rules.needs_sizes());
            let page = list.prefix(prefix).resume(marker).await?;
            let (mut due, now) = (Vec::new(), self.lease.passed());
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                self.lease.counts.seen += 1;
                walk.step(revision(entry), now, &mut due);
            }
            next = page.next;
            if next.is_none() {
                walk.finish(&mut due);
            }
            if !due.is_empty() || self.lease.turn_is_over() {
                self.remove(due).await?;
            }
            if let Some(key) = walk.finished() {
                self.cursor.key = key.to_string();
            }
        }
        self.cursor =
            Cursor { began: self.cursor.began, revisions_done: true, ..Cursor::default() };
        Ok(true)
    }

    async fn remove(&mut self, due: Vec<Expired>) -> Result<(), Interrupted> {
        self.lease.renew(self.cursor.encode()).await?;
        let (objects, conditions): (Vec<_>, Vec<_>) =
            due.into_iter().map(|it| ((it.key, it.which), it.conditions)).unzip();
        let Job { account, container, .. } = &self.lease.job;
        // The archive may have been set after the rules.
        if Archive::of(&self.lease.client.show_container(account, container).await?).is_some() {
            let reason = "Swift archives this bucket's versions; turn that off or delete the rule";
            self.fail(objects.len() as u64, reason);
            return Ok(());
        }
        let cause = Cause { via: Via::Lifecycle, ..Cause::default() };
        let remove = self.lease.client.remove_objects(account, container, objects);
        for outcome in remove.conditions(conditions).cause(cause).await? {
            self.count(outcome.map(drop));
        }
        Ok(())
    }

    /// Aborts old uploads, and tells whether it came to the end.
    async fn uploads(&mut self) -> Result<bool, Interrupted> {
        let Some(prefix) = self.rules.prefix_of_uploads() else { return Ok(true) };
        loop {
            let query = UploadsQuery {
                prefix: prefix.to_owned(),
                marker: self.cursor.key.clone(),
                marker_upload: self.cursor.upload,
                limit: UPLOADS_PER_PAGE,
                ..UploadsQuery::default()
            };
            let Job { account, container, .. } = &self.lease.job;
            let page = self.lease.client.list_uploads(account, container, query).await?;
            self.abort_old(page.items.into_iter().filter_map(ListedName::entry).collect()).await?;
            let Some(next) = page.next else { return Ok(true) };
            (self.cursor.key, self.cursor.upload) = next;
            if self.lease.turn_is_over() {
                return Ok(false);
            }
        }
    }

    async fn abort_old(&mut self, mut uploads: Vec<Upload>) -> Result<(), Interrupted> {
        self.lease.counts.seen += uploads.len() as u64;
        uploads.retain(|upload| {
            let end = self.rules.upload_end(upload.object.as_str(), upload.created, self.day);
            end.is_some_and(|(end, _)| end <= self.lease.passed())
        });
        if !uploads.is_empty() {
            self.lease.renew(self.cursor.encode()).await?;
        }
        for Upload { object, id, .. } in uploads {
            let Job { account, container, .. } = &self.lease.job;
            match self.lease.client.abort_upload(account, container, &object, id).await {
                Err(error @ (Error::Unavailable(_) | Error::Indeterminate(_))) => Err(error)?,
                outcome => self.count(outcome),
            }
        }
        Ok(())
    }

    fn count(&mut self, outcome: Result<(), Error>) {
        use ErrorKind::{Denied, NotFound, Precondition};
        match outcome {
            Ok(()) => {
                self.lease.counts.done += 1;
                metrics::counter!(ACTIONS, "outcome" => "done").increment(1);
            }
            // A client has locked, removed or replaced it since it was listed.
            Err(error) if matches!(error.kind(), Denied | NotFound | Precondition) => {}
            Err(error) => self.fail(1, error),
        }
    }

    fn fail(&mut self, actions: u64, error: impl Display) {
        if self.lease.counts.failed == 0 {
            tracing::warn!(%error, "a lifecycle rule cannot be applied");
        }
        self.lease.counts.failed += actions;
        metrics::counter!(ACTIONS, "outcome" => "failed").increment(actions);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_holds_any_key() {
        let (key, upload) = ("\n\u{1}".repeat(512), Some(UploadId([7; 16])));
        let cursor = Cursor { began: u64::MAX, revisions_done: true, upload, key };
        assert!(cursor.encode().len() < 2048);
        assert_eq!(Cursor::decode(&cursor.encode()), Some(cursor));
        assert_eq!(Cursor::decode(b""), None);
    }
}
