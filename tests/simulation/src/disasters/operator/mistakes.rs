//! The deliberate mistakes at the end of a recovery, with which tests make the checkers fire.

use super::{Operator, Printed};
use crate::disasters::{
    Mistake,
    inventory::{Content, Inventory},
    record::{BucketPath, ObjectPath, Way},
};
use bytes::Bytes;
use client::Error;

impl Operator {
    pub(super) async fn make_mistake(
        &self,
        searched: &Inventory,
        printed: &mut Printed,
    ) -> Result<(), Error> {
        match self.plan.mistake {
            Some(Mistake::OverlookUnknownCompletion) => printed.unknown_completion.clear(),
            Some(Mistake::OverlookLeft) => printed.left.clear(),
            Some(Mistake::OverlookDropped) => printed.dropped.clear(),
            Some(Mistake::DropReadable) => self.drop_readable(searched, printed).await?,
            Some(Mistake::StoreHalf) => {
                let Some((path, bytes)) = self.find_write(searched, false) else { return Ok(()) };
                self.store(&path, bytes.slice(..bytes.len() / 2)).await?;
            }
            Some(Mistake::StoreRemoved) => {
                let Some((path, bytes)) = self.find_write(searched, true) else { return Ok(()) };
                self.store(&path, bytes).await?;
            }
            Some(Mistake::StoreOlder) => {
                let Some((path, bytes)) = find_older_version(searched) else { return Ok(()) };
                self.store(path, bytes.clone()).await?;
            }
            Some(
                Mistake::WithholdSurvivors
                | Mistake::OverlookPlan
                | Mistake::MixAges
                | Mistake::DropFirst,
            )
            | None => {}
        }
        Ok(())
    }

    /// A plain write to an object that exists. It was removed, or is live.
    fn find_write(&self, searched: &Inventory, is_removed: bool) -> Option<(ObjectPath, Bytes)> {
        let record = self.recorder.record();
        let write = record.writes.iter().find(|write| {
            matches!(write.way, Way::Plain | Way::Small)
                && write.lifetime.removed.is_some() == is_removed
                && !searched.versions(&write.path).is_empty()
        })?;
        Some((write.path.clone(), write.bytes.clone()?))
    }

    async fn store(&self, path: &ObjectPath, bytes: Bytes) -> Result<(), Error> {
        let BucketPath { account, name: bucket } = &path.bucket;
        self.client.put_object(account, bucket, &path.name, bytes).await.map(drop)
    }

    async fn drop_readable(
        &self,
        searched: &Inventory,
        printed: &mut Printed,
    ) -> Result<(), Error> {
        let mut unlocked = searched.all().filter(|(_, found)| !found.is_locked);
        let readable = unlocked.find(|(_, found)| matches!(found.content, Content::Bytes(_)));
        let Some((path, found)) = readable else { return Ok(()) };
        printed.dropped.insert((path.clone(), found.version));
        let BucketPath { account, name: bucket } = &path.bucket;
        let remove = self.client.remove_object(account, bucket, &path.name);
        remove.version(found.version).await.map(drop)
    }
}

fn find_older_version(searched: &Inventory) -> Option<(&ObjectPath, &Bytes)> {
    searched.objects.iter().find_map(|(path, versions)| match &versions.get(1)?.content {
        Content::Bytes(bytes) => Some((path, bytes)),
        _ => None,
    })
}
