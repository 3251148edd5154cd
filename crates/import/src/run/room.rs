//! Checks before the first write that the buckets fit into the cluster.

use super::{Import, SelectedBucket, with_progress};
use crate::{
    config::Mode,
    destination::Existing,
    error::{self, at_cluster, at_source},
    report::{BucketReport, BucketSize, Estimate, Event},
    settings::Settings,
    source::{Bucket, drives},
};
use minio::{Drives, Survey};
use model::{Capacity, ClusterMap, Error, ErrorKind};
use operator::ClientExt;
use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// The space for the metadata of one version, with its snapshots and copies.
const VERSION_BYTES: u64 = 2048;

/// The space for the log of the metadata, which a takeover keeps on the same disks.
const LOG_BYTES: u64 = 100 << 20;

/// The part of that space which a new store fills with its ballast, a few seconds after it has advised the steps.
const BALLAST_BYTES: u64 = 48 << 20;

/// How long the volumes may take to report space that has become free.
const REPORT_DELAY: Duration = Duration::from_secs(12);

impl Import<'_> {
    /// Counting another store takes a whole listing, so only a run that begins a bucket does it.
    pub(super) async fn check_room(
        &self,
        buckets: &[SelectedBucket],
    ) -> Result<Option<Estimate>, Error> {
        let is_new =
            |it: &SelectedBucket| matches!(it.existing, Existing::Missing | Existing::Empty);
        let is_checked = self.config.mode != Mode::Plan && !self.config.ignores_space;
        let has_drives = self.source.drives.is_some();
        if !has_drives && !(is_checked && buckets.iter().any(is_new)) {
            return Ok(None);
        }
        let found = self.source.drives.clone();
        let users_digest = drives::blocking(move || found.map(|it| it.users_digest()));
        let users_digest = users_digest.await.map_err(drives::at_drives)?;
        let mut sizes = Vec::new();
        for bucket in buckets.iter().filter(|it| has_drives || it.existing != Existing::Finished) {
            sizes.push(Box::pin(self.size_of(bucket)).await?);
        }
        let mut estimate = Estimate { buckets: sizes, room: None, users_digest };
        let may_follow_a_removal = is_checked && has_drives && !self.config.buckets.is_empty();
        let for_metadata = if may_follow_a_removal { LOG_BYTES - BALLAST_BYTES } else { LOG_BYTES };
        let began = Instant::now();
        loop {
            let map = self.client.cluster().map().await.map_err(at_cluster)?;
            estimate.room = room(&map, has_drives.then_some(for_metadata));
            if estimate.fits() || !may_follow_a_removal || began.elapsed() > REPORT_DELAY {
                break;
            }
            sleep(Duration::from_millis(500)).await;
        }
        (self.notify)(Event::Estimate(&estimate));
        if is_checked && !estimate.fits() {
            let message = "the buckets do not fit into the free space, so nothing was copied";
            return Err(error::new(ErrorKind::Exhausted, message));
        }
        Ok(Some(estimate))
    }

    async fn size_of(&self, bucket: &SelectedBucket) -> Result<BucketSize, Error> {
        let versions = Arc::new(AtomicU64::new(0));
        let progress = || {
            let mut report = BucketReport::new(&bucket.name);
            report.versions = versions.load(Ordering::Relaxed);
            (self.notify)(Event::Progress(&report));
        };
        let name = bucket.source.name.clone();
        let survey = match self.source.drives.clone() {
            Some(found) => with_progress(survey(found, name.clone(), &versions), progress).await?,
            // The first pass reports why a bucket cannot be listed.
            None => with_progress(count(bucket.source.clone(), &versions), progress)
                .await
                .unwrap_or_default(),
        };
        let mut size = BucketSize { name, survey, versions: 0, bytes: 0, space: 0 };
        let stored = match bucket.existing {
            Existing::Finished => return Ok(size),
            Existing::Missing => None,
            _ => {
                let shown = self.client.show_container(&self.config.account, &bucket.name).await;
                Some(shown.map_err(at_cluster)?)
            }
        };
        size.versions = survey.versions.saturating_sub(stored.as_ref().map_or(0, |it| it.objects));
        size.bytes = survey.bytes.saturating_sub(stored.as_ref().map_or(0, |it| it.bytes));
        // With a storage policy of its own, a bucket may be on other volumes.
        if stored.is_none_or(|it| it.policy.is_none()) {
            // Cairn compresses about as well as MinIO. A tenth is left for doubt.
            let saved = survey.saved_bytes as f64 / survey.bytes.max(1) as f64 * 0.9;
            let data = (size.bytes as f64 * (1.0 - saved)) as u64;
            size.space = data.saturating_add(size.versions.saturating_mul(VERSION_BYTES));
        }
        Ok(size)
    }
}

async fn survey(
    found: Arc<Drives>,
    bucket: String,
    versions: &Arc<AtomicU64>,
) -> Result<Survey, Error> {
    let versions = versions.clone();
    let work = move || {
        let survey = found.survey(&bucket, &versions);
        // The bucket's default encrypts all copies, which are then not compressed.
        let encrypts =
            found.bucket_settings(&bucket).is_ok_and(|it| it.document("encryption").is_some());
        Survey { saved_bytes: if encrypts { 0 } else { survey.saved_bytes }, ..survey }
    };
    drives::blocking(work).await.map_err(drives::at_drives)
}

async fn count(mut source: Bucket, versions: &AtomicU64) -> Result<Survey, Error> {
    Settings::read(&mut source, &RefCell::default()).await.map_err(at_source)?;
    let mut survey = Survey::default();
    let mut pages = source.pages(None);
    while let Some(page) = pages.next(&source).await? {
        survey.versions += page.len() as u64;
        survey.bytes = page.iter().fold(survey.bytes, |sum, entry| sum.saturating_add(entry.size));
        versions.store(survey.versions, Ordering::Relaxed);
    }
    Ok(survey)
}

/// The bytes of objects that the default policy can still store, if each volume keeps its reserve. `None` if a provider
/// decides that. `for_metadata` is what the metadata will need, if it is on the same disks.
fn room(map: &ClusterMap, for_metadata: Option<u64>) -> Option<u64> {
    let method = map.policy(&map.default_policy).ok()?.method;
    let mut pool = map.pool_of(&map.default_policy).to_vec();
    if pool.iter().any(|volume| volume.is_remote()) {
        return None;
    }
    pool.retain(|volume| volume.takes_chunks());
    let kept = |capacity| {
        let reserve = Capacity::default_reserve(capacity);
        for_metadata.map_or(reserve, |bytes| reserve.max(Capacity::METADATA_RESERVE) + bytes)
    };
    let free = pool.iter().map(|volume| volume.free.saturating_sub(kept(volume.capacity)));
    Some(largest_chunks(free.collect(), method.width()).saturating_mul(method.data() as u64))
}

/// The most bytes that each of `width` positions can get, if no volume takes two positions of the same data. Space that
/// a large volume has beyond that is of no use.
fn largest_chunks(mut free: Vec<u64>, width: usize) -> u64 {
    free.sort_unstable_by(|a, b| b.cmp(a));
    let width = width.min(free.len());
    let without_largest = |count: usize| {
        let rest = free[count..].iter().fold(0u64, |sum, bytes| sum.saturating_add(*bytes));
        rest / (width - count) as u64
    };
    (0..width).map(without_largest).min().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::largest_chunks;

    #[test]
    fn the_smallest_volumes_limit_a_wide_code() {
        assert_eq!(largest_chunks(vec![10, 10, 1000, 4], 4), 4);
        assert_eq!(largest_chunks(vec![10, 10, 1000, 4], 2), 24);
        assert_eq!(largest_chunks(vec![10, 10, 1000, 4], 1), 1024);
        assert_eq!(largest_chunks(Vec::new(), 3), 0);
    }
}
