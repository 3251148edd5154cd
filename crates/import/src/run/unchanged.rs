//! Proves that MinIO's drives are as they were before the copy. MinIO holds no lock, and may still be running.

use super::{Import, with_progress};
use crate::{
    error,
    report::{BucketReport, Estimate, Event, Phase},
    source::drives::{at_drives, blocking},
};
use model::{Error, ErrorKind};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

impl Import<'_> {
    /// `refused` are the buckets that `before` lacks because they cannot be imported.
    pub(super) async fn check_drives_are_unchanged(
        &self,
        before: Estimate,
        refused: Vec<String>,
    ) -> Result<(), Error> {
        let Some(drives) = self.source.drives.clone() else { return Ok(()) };
        for bucket in &before.buckets {
            let versions = Arc::new(AtomicU64::new(0));
            let progress = || {
                let mut report = BucketReport::new(&bucket.name);
                (report.phase, report.versions) =
                    (Phase::Counting, versions.load(Ordering::Relaxed));
                (self.notify)(Event::Progress(&report));
            };
            let (drives, name, counter) = (drives.clone(), bucket.name.clone(), versions.clone());
            let survey = blocking(move || drives.survey(&name, &counter));
            if with_progress(survey, progress).await.map_err(at_drives)?.digest
                != bucket.survey.digest
            {
                return Err(changed(&format!("the bucket {} has changed", bucket.name)));
            }
        }
        let look = blocking(move || (drives.users_digest(), drives.buckets()));
        let (users, buckets) = look.await.map_err(at_drives)?;
        if self.config.users && Some(users) != before.users_digest {
            return Err(changed("a user or a policy has changed"));
        }
        let is_known = |name: &String| {
            refused.contains(name) || before.buckets.iter().any(|bucket| bucket.name == *name)
        };
        if self.config.buckets.is_empty() && !buckets.map_err(at_drives)?.iter().all(is_known) {
            return Err(changed("a bucket was created"));
        }
        Ok(())
    }
}

fn changed(what: &str) -> Error {
    error::new(ErrorKind::Conflict, format!("{what} during the copy: stop MinIO"))
}
