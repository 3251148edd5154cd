//! Looks again at a bucket that an earlier run has finished. It only reads, because applications may write the bucket.

use super::{Import, SelectedBucket};
use crate::{
    destination::FinishRecord,
    error::{Failure, at_gateway, at_source},
    names::SourceNames,
    report::{BucketReport, Phase},
    settings::Settings,
    source::{Bucket, Dialect, Store},
    transfer::{Reading, compare_bytes},
    witness::{ListingSummary, PROOF_PAGE, SecondListing},
};
use futures::{StreamExt, TryStreamExt, stream};
use http::Method;
use model::Error;
use provider::api::{ApiResult, ListEntry};
use s3::time::seconds;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
};

const ADVICE: &str = "if the move was put off, --reopen continues the import";

/// The number of versions that are collected before they are checked concurrently.
const BATCH: usize = 1000;

/// The two sides of a finished bucket.
struct Sides<'a> {
    source: &'a Bucket,
    /// `None` in a plan.
    copy: Option<Bucket>,
    /// `None` if release 0.3 finished the bucket.
    record: Option<FinishRecord>,
    reads_data: bool,
    /// The number of versions that were to be read, and that Cairn lacks.
    unread: Cell<u64>,
    report: &'a RefCell<BucketReport>,
}

impl Import<'_> {
    pub(super) async fn look_again(
        &self,
        bucket: &mut SelectedBucket,
        gateway: Option<&Store>,
    ) -> Result<(), Error> {
        let record = self.target.finish_record(&bucket.name).await?;
        // The differences of the settings were settled at the finish.
        let settings =
            Settings::read(&mut bucket.source, &RefCell::default()).await.map_err(at_source)?;
        let source = &bucket.source;
        let copy = gateway
            .map(|store| Bucket::new(store.clone(), bucket.name.to_string(), source.has_versions));
        // S3 does not serve Swift's manifests and symlinks as they are stored.
        let reads_data = self.config.read_data && source.store.dialect != Dialect::Swift;
        let sides =
            Sides { source, copy, record, reads_data, unread: Cell::new(0), report: &self.report };
        let (mut summary, unlisted) =
            source.in_any_order(async || sides.walk(&bucket.unlisted).await).await?;
        for name in unlisted {
            if let Some(current) = source.current(&name).await.map_err(at_source)? {
                sides.check(&current, false).await?;
                summary.add_unlisted(&[current]);
            }
        }
        {
            let copied = sides.record.as_ref().map(|record| record.unlisted).unwrap_or_default();
            let mut report = self.report.borrow_mut();
            report.objects += copied.objects.max(summary.unlisted.objects);
            report.versions += copied.versions.max(summary.unlisted.versions);
        }
        {
            let not_compared = &mut self.report.borrow_mut().not_compared;
            if sides.record.is_none() {
                not_compared.push("the settings of finished buckets");
            }
            if !reads_data {
                not_compared.push("the data of finished buckets");
            }
        }
        let count = Box::pin(self.look_at_count(bucket)).await;
        count.add_to(&mut self.report.borrow_mut());
        let unread = sides.unread.get();
        if unread > 0 {
            let mut report = self.report.borrow_mut();
            report.notes.push(format!(
                "not read: {unread} of the source's versions, which Cairn no longer has, or never got"
            ));
            report.not_compared.push("versions that Cairn no longer has, or never got");
        }
        let Some(record) = &sides.record else {
            let mut report = self.report.borrow_mut();
            if gateway.is_some() {
                report.compared.push("the versions of finished buckets with those in Cairn");
            }
            return Ok(());
        };
        let has_changed = summary.all.to_string() != record.listing
            || (self.config.mode.finishes()
                && source.store.drives.is_none()
                && SecondListing::read(source).await?.newest() > record.newest);
        let mut report = self.report.borrow_mut();
        if has_changed {
            let count = summary.all.count;
            report.bucket_differs(format!(
                "the source has changed since the finish, and has {count} versions now; {ADVICE}"
            ));
        }
        if settings.checksum.to_string() != record.settings {
            report.bucket_differs(format!(
                "the source's settings have changed since the finish, or cannot be read; {ADVICE}"
            ));
        }
        report
            .compared
            .push("the listing and settings of finished buckets with those at their finish");
        Ok(())
    }
}

impl Sides<'_> {
    /// Also returns those of the `wanted` names that the listing lacks.
    async fn walk(
        &self,
        wanted: &BTreeSet<String>,
    ) -> Result<(ListingSummary, BTreeSet<String>), Error> {
        let mut unlisted = wanted.clone();
        self.report.borrow_mut().begin(Phase::Comparing);
        self.unread.set(0);
        let mut summary = ListingSummary::default();
        let mut names = SourceNames::new(self.source, Some(PROOF_PAGE));
        let mut batch = Vec::new();
        while let Some(object) = names.next().await? {
            self.report.borrow_mut().count(&object.versions);
            summary.add(&object.versions);
            unlisted.remove(&object.name);
            batch.extend(object.versions);
            if batch.len() >= BATCH {
                self.check_all(std::mem::take(&mut batch)).await?;
            }
        }
        self.check_all(batch).await?;
        Ok((summary, unlisted))
    }

    async fn check_all(&self, versions: Vec<ListEntry>) -> Result<(), Error> {
        let checks = stream::iter(&versions).map(|version| self.check(version, true));
        checks.buffer_unordered(8).try_collect().await
    }

    async fn check(&self, version: &ListEntry, is_listed: bool) -> Result<(), Error> {
        let differs = |reason: String| {
            self.report.borrow_mut().object_differs(
                &version.key,
                version.version_id.as_deref(),
                reason,
            )
        };
        if self.record.as_ref().is_some_and(|record| version.modified_micros > record.newest) {
            differs("was written at the source after the finish".into());
            return Ok(());
        }
        let Some(copy) = &self.copy else { return Ok(()) };
        // Applications may have deleted or overwritten it in Cairn. Only the record shows that it was ever there.
        let is_recorded = is_listed && self.record.is_some();
        if is_recorded && !self.reads_data {
            return Ok(());
        }
        let copied_at = time_of_copy(copy, version).await.map_err(at_gateway)?;
        let listed_at = seconds(version.modified_micros);
        if !is_recorded && copied_at.is_none_or(|time| time < listed_at) {
            differs(format!("Cairn lacks this version; {ADVICE}"));
        }
        let is_to_read = self.reads_data && !version.is_marker;
        if is_to_read && copied_at != Some(listed_at) {
            self.unread.set(self.unread.get() + 1);
        } else if is_to_read {
            match Box::pin(compare_bytes(self.source, copy, version)).await {
                Ok(Reading::Same) => self.report.borrow_mut().reread += 1,
                Ok(Reading::Different) => differs("the bytes differ".into()),
                Ok(Reading::Unreadable(why)) => differs(format!("the copy cannot be read: {why}")),
                Err(Failure::Fatal(error)) => return Err(error),
                Err(Failure::Changed) => differs("changed during the comparison".into()),
                Err(
                    Failure::Transient(reason) | Failure::Busy(reason) | Failure::Differs(reason),
                ) => differs(reason),
            }
        }
        Ok(())
    }
}

/// The time of the version with this id in Cairn, in seconds since 1970.
async fn time_of_copy(copy: &Bucket, version: &ListEntry) -> ApiResult<Option<u64>> {
    match copy.store.send(&|| copy.request(Method::HEAD, version)).await {
        Ok(response) => {
            Ok(response.header("last-modified").and_then(crate::source::http_time).map(seconds))
        }
        // A delete marker.
        Err(error) if error.status == 405 => {
            Ok(version.is_marker.then(|| seconds(version.modified_micros)))
        }
        // Cairn rejects a foreign id that it does not know.
        Err(error) if error.is_not_found() || error.status == 400 => Ok(None),
        Err(error) => Err(error),
    }
}
