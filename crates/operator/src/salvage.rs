//! What a salvage reads from the metadata nodes. These calls need a daemon's rights.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{Error, rpc::metadata::CallRoute};
use model::{BlobId, ContainerId, ObjectName, PartitionId, Recovery, Remains};
use proto::v1;

#[doc(hidden)]
impl Cluster {
    /// The last restore, as this partition records it.
    #[boxed]
    pub async fn restore_of(&self, id: PartitionId) -> Result<Option<Recovery>, Error> {
        Ok(self.fetch_recovery(id).await?.recovery.map(Into::into))
    }

    /// Like [`Self::unclaimed`], with the parts of open uploads.
    #[boxed]
    pub async fn salvageable(
        &self,
        id: PartitionId,
        from: BlobId,
    ) -> Result<(Vec<Remains>, Option<BlobId>), Error> {
        self.list_unclaimed(id, from, true).await
    }

    pub(crate) async fn list_unclaimed(
        &self,
        id: PartitionId,
        from: BlobId,
        with_open_parts: bool,
    ) -> Result<(Vec<Remains>, Option<BlobId>), Error> {
        let request =
            v1::ListUnclaimedRequest { partition: id.0, from: from.0.to_vec(), with_open_parts };
        let page = self.metadata.list_unclaimed(request).await?;
        let blobs = page.blobs.into_iter().map(Remains::try_from).collect::<Result<_, _>>()?;
        Ok((blobs, BlobId::try_from(&page.next[..]).ok()))
    }

    /// Whether a client has deleted the object since the restore. Without `object`, whether a client has emptied or
    /// deleted the container.
    #[boxed]
    pub async fn is_deleted_since_restore(
        &self,
        container: &ContainerId,
        object: Option<&ObjectName>,
    ) -> Result<bool, Error> {
        let request = v1::FindDeletionRequest {
            container_id: container.0.to_vec(),
            object: object.map(ToString::to_string),
        };
        let response =
            self.metadata.find_deletion(CallRoute::Slot(container.slot()), request).await?;
        Ok(response.deleted)
    }
}
