//! A writer that only renames its objects, so that a backup has their old names, whose chunks are deleted later.

use super::{BucketKind, Writer};
use crate::disasters::record::ObjectPath;
use client::Error;
use std::time::Duration;
use tokio::time::sleep;

/// The number of objects, besides a multipart one.
const OBJECTS: usize = 4;

impl Writer {
    /// Creates a bucket with a few objects, and gives them new names until `is_over`.
    pub async fn keep_renaming(mut self, is_over: impl Fn() -> bool) -> Result<(), Error> {
        let bucket = self.new_bucket_path()?;
        self.create_bucket_of(bucket.clone(), BucketKind::Unversioned).await?;
        let mut count = 0;
        let mut new_path = || {
            count += 1;
            let name = format!("renamed-{count}").parse()?;
            Ok::<_, Error>(ObjectPath { bucket: bucket.clone(), name })
        };
        self.begin_upload(new_path()?).await?;
        while self.upload.is_some() {
            self.continue_upload().await?;
        }
        for _ in 0..OBJECTS {
            self.put(&new_path()?).await?;
        }
        while let Some(source) = self.pick_version().filter(|_| !is_over()) {
            if self.rng.one_in(6) {
                self.reencode(source).await?;
            } else {
                self.rename(source, &new_path()?).await?;
            }
            sleep(Duration::from_millis(self.rng.below(400))).await;
        }
        Ok(())
    }
}
