//! The calls with which a source has its replica keep objects aside, and delete them again.

use super::{
    error::{ReplicaError, Result},
    session::SessionCall,
};
use crate::replica::kept::KeptObjects;
use client::ObjectName;
use futures::{FutureExt, StreamExt, stream};
use gateway::{objects::cluster_access::ClusterAccess, s3::site::account_of};
use model::{DetailsQuery, Fingerprint, MAX_STEP_NAMES, ReplicaStatus};
use replication::wire::{Kept, Reply};

/// The objects of a request that are linked at once. A small one is copied through memory.
const CONCURRENT_LINKS: usize = 16;

impl SessionCall<'_> {
    /// Keeps the current versions of names aside.
    pub async fn keep(&self, status: &ReplicaStatus, names: Vec<ObjectName>) -> Result<Reply> {
        if names.len() > MAX_STEP_NAMES {
            return Err(ReplicaError::rejected("the request has too many names"));
        }
        let access = ClusterAccess::of_gateway(&self.call.gateway);
        let kept = KeptObjects::of(access.client(), status)?;
        // Only these names fail then. The source would take a rejected call for one that this release lacks.
        let prepare = async {
            // An operator has accepted the mirror of an account. That of a bucket may be a tenant's.
            if account_of(self.call).is_none() {
                kept.check_quotas().await?;
            }
            kept.create_store().await
        };
        let created = prepare.await.map_err(|error| ReplicaError::from(error).0);
        let mut links = Vec::new();
        for name in names {
            let link = async {
                created.clone()?;
                self.keep_current(&kept, name).await.map_err(|error| error.0)
            };
            links.push(link.boxed());
        }
        Ok(Reply::Synced(stream::iter(links).buffered(CONCURRENT_LINKS).collect().await))
    }

    async fn keep_current(&self, kept: &KeptObjects<'_>, name: ObjectName) -> Result<()> {
        self.authorize(&name)?;
        let (job, names) = (Some(self.id), vec![name]);
        let query = DetailsQuery { job, names, current: true, ..DetailsQuery::default() };
        let current = self.replica.details(&query).await?.versions.pop();
        match current.map(|details| details.entry) {
            Some(entry) if !entry.marker && !entry.drained => Ok(kept.keep(entry).await?),
            _ => Ok(()),
        }
    }

    /// Deletes the kept objects that match none of the `unsent` ones.
    pub async fn release(
        &self,
        status: &ReplicaStatus,
        unsent: Option<Vec<Fingerprint>>,
    ) -> Result<Reply> {
        let access = ClusterAccess::of_gateway(&self.call.gateway);
        let kept = KeptObjects::of(access.client(), status)?;
        let state = match (kept.state().await, unsent) {
            (Ok(Kept::Objects), Some(unsent)) => kept.release(&unsent).await,
            (state, _) => state,
        };
        // An error would stop the mirror. With this answer, the source tries again later.
        Ok(Reply::Kept(state.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot delete the objects that a replica has kept aside");
            Kept::Objects
        })))
    }
}
