//! What a run leaves for later runs in a bucket's internal properties, and the reopening of a finished bucket.

use super::{FINISHED, Target};
use crate::{
    error::{self, at_cluster},
    rights::bucket::SWIFT_READ_ACL,
    witness::{Checksum, Unlisted},
};
use client::admin::Replication;
use futures::TryStreamExt;
use model::{ContainerName, DocumentKind, Error, ErrorKind, ObjectEntry, Peer, VersionPosition};
use std::{collections::BTreeSet, fmt};

/// The properties with a [`FinishRecord`] and with MinIO's count. Their fields are separated by spaces.
pub(super) const PROOF: &str = "swift:import-proof";
pub(super) const COUNT: &str = "swift:import-count";

/// Maximum number of lost versions that one pass copies again.
const MAX_LOST: usize = 1_000_000;

/// Both sides of a bucket at its finish.
pub struct FinishRecord {
    /// The checksum of the source's listing.
    pub listing: String,
    /// The time of the source's newest version, in microseconds since 1970.
    pub newest: u64,
    /// The [checksum](Target::checksum) of the copy; empty if it could not be listed.
    pub copy: String,
    /// What was copied although the source does not list it.
    pub unlisted: Unlisted,
    /// The checksum of the source's settings.
    pub settings: String,
}

impl FinishRecord {
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(' ');
        let listing = fields.next()?.to_owned();
        let newest = fields.next()?.parse().ok()?;
        let copy = fields.next()?.to_owned();
        let objects = fields.next()?.parse().ok()?;
        let versions = fields.next()?.parse().ok()?;
        let settings = fields.next()?.to_owned();
        Some(Self { listing, newest, copy, unlisted: Unlisted { objects, versions }, settings })
    }
}

impl fmt::Display for FinishRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { listing, newest, copy, unlisted: Unlisted { objects, versions }, settings } =
            self;
        write!(f, "{listing} {newest} {copy} {objects} {versions} {settings}")
    }
}

/// The property has five numbers: two that are unused, the objects, the versions, and 1 if they were too many.
fn parse_excess_count(text: &str) -> Option<(u64, u64)> {
    let [_, _, objects, versions, "1"] = Vec::from_iter(text.split(' '))[..] else { return None };
    Some((objects.parse().ok()?, versions.parse().ok()?))
}

impl Target<'_> {
    pub fn replication(&self, bucket: &ContainerName) -> Replication {
        self.client.replication(self.account, bucket)
    }

    /// The versions that the cluster knows to be unreadable.
    pub async fn lost(&self, bucket: &ContainerName) -> Result<BTreeSet<VersionPosition>, Error> {
        Ok(self.replication(bucket).lost(MAX_LOST).await.map_err(at_cluster)?.into_iter().collect())
    }

    /// A checksum of all versions, and of the attributes and settings that an import would overwrite.
    pub async fn checksum(&self, bucket: &ContainerName) -> Result<String, Error> {
        let listing = self.client.list_objects(self.account, bucket);
        let mut entries = listing.versions(true).properties(true).tags(true).entries();
        let mut checksum = Checksum::default();
        while let Some(entry) = entries.try_next().await.map_err(at_cluster)? {
            let ObjectEntry { name, version, latest, size, md5, modified, .. } = &entry;
            let ObjectEntry { mime_type, properties, tags, lock, delete_at, .. } = &entry;
            checksum.add((
                name, version, latest, size, md5, modified, mime_type, properties, tags, lock,
                delete_at,
            ));
        }
        let mut container =
            self.client.show_container(self.account, bucket).await.map_err(at_cluster)?;
        let kept = [DocumentKind::Acl, DocumentKind::Ownership, DocumentKind::Notifications];
        container.documents.retain(|kind, _| !kept.contains(kind));
        checksum.add((container.documents, container.properties.get(SWIFT_READ_ACL)));
        Ok(checksum.to_string())
    }

    pub async fn finish_record(
        &self,
        bucket: &ContainerName,
    ) -> Result<Option<FinishRecord>, Error> {
        Ok(self.property(bucket, PROOF).await?.as_deref().and_then(FinishRecord::parse))
    }

    /// The objects and versions that MinIO counted, if they were too many after a wait and no count has matched since.
    pub async fn excess_count(&self, bucket: &ContainerName) -> Result<Option<(u64, u64)>, Error> {
        Ok(self.property(bucket, COUNT).await?.as_deref().and_then(parse_excess_count))
    }

    pub async fn set_excess_count(
        &self,
        bucket: &ContainerName,
        count: Option<(u64, u64)>,
    ) -> Result<(), Error> {
        let (objects, versions) = count.unwrap_or_default();
        let text = format!("0 0 {objects} {versions} {}", u8::from(count.is_some()));
        self.client
            .update_container(self.account, bucket)
            .set(COUNT, text)
            .await
            .map_err(at_cluster)
    }

    async fn property(&self, bucket: &ContainerName, name: &str) -> Result<Option<String>, Error> {
        let mut container =
            self.client.show_container(self.account, bucket).await.map_err(at_cluster)?;
        Ok(container.properties.remove(name))
    }

    /// Makes a finished bucket read-only again. Without `discard`, it must be as it was at the finish.
    pub async fn reopen(
        &self,
        bucket: &ContainerName,
        source: Peer,
        discard: bool,
    ) -> Result<(), Error> {
        let replication = self.replication(bucket);
        if replication.status().await.map_err(at_cluster)?.is_some()
            || replication.replica().await.map_err(at_cluster)?.is_some()
        {
            return Err(error::new(
                ErrorKind::Conflict,
                "a bucket that is replicated cannot be reopened",
            ));
        }
        if !discard {
            self.check_unchanged(bucket).await?;
        }
        replication.accept(&self.user, true).await.map_err(at_cluster)?;
        // An application may have written between the check and the end of writes.
        if !discard && let Err(error) = self.check_unchanged(bucket).await {
            replication.promote().await.map_err(at_cluster)?;
            return Err(error);
        }
        self.accept(bucket, source, false).await.map_err(at_cluster)?;
        let update =
            self.client.update_container(self.account, bucket).remove(FINISHED).remove(PROOF);
        update.await.map_err(at_cluster)
    }

    async fn check_unchanged(&self, bucket: &ContainerName) -> Result<(), Error> {
        let finding = match self.finish_record(bucket).await? {
            Some(record) if record.copy == self.checksum(bucket).await? => return Ok(()),
            Some(record) if !record.copy.is_empty() => {
                "objects or settings have changed in Cairn since the finish"
            }
            _ => "the finish left no checksum, so changes in Cairn cannot be ruled out",
        };
        let advice = "--reopen --discard continues the import, and undoes those changes";
        Err(error::new(ErrorKind::Conflict, format!("{finding}; {advice}")))
    }
}
