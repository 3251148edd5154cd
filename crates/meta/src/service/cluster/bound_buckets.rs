//! A step of the upgrade of a store whose bucket policies bound S3 alone.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
};
use model::{ContainerId, DocumentKind, PoliciesBind, level};
use state::read;

impl Services {
    /// Logs the buckets of a partition whose settings bound S3 alone. The directory is upgraded last, so it still has
    /// that setting.
    pub(super) async fn log_newly_bound_buckets(
        &self,
        partition: &Partition,
    ) -> Result<(), RequestError> {
        let is_due = partition.feature_level() < level::BOUND_POLICIES;
        if !is_due
            || read::policies_bind(&*self.node.directory().local_view())? == PoliciesBind::All
        {
            return Ok(());
        }
        drop(partition.linearizable_view().await?);
        let mut after = None;
        loop {
            after = log_page(partition, after)?;
            if after.is_none() {
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
    }
}

/// Returns the cursor of the next page.
fn log_page(
    partition: &Partition,
    after: Option<ContainerId>,
) -> Result<Option<ContainerId>, RequestError> {
    let view = partition.local_view();
    let (containers, next) = read::find_containers(&*view, None, after.as_ref())?;
    for (account, bucket) in containers {
        let documents =
            read::show_container(&*view, &ContainerId::of(&account, &bucket))?.documents;
        let policy = documents.contains_key(&DocumentKind::Policy);
        let public_access_block = documents.contains_key(&DocumentKind::PublicAccess);
        if policy || public_access_block {
            tracing::warn!(
                %account, %bucket, policy, public_access_block,
                "the settings of this bucket now also bind Swift, the console and the command line"
            );
        }
    }
    Ok(next)
}
