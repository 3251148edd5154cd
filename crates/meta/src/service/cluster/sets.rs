//! The `Membership` service: replica sets, and the moves of partitions between them.

use crate::{consensus::partition::RequestError, service::Services};
use model::Error;
use proto::v1;

impl Services {
    pub(crate) async fn get_sets(&self, _: v1::Empty) -> Result<v1::SetsReport, RequestError> {
        Ok(self.node.report_sets(&self.latest_layout().await?).await?.into())
    }

    /// Changes the sets, and reports the result. With `plan`, only reports what the change would lead to.
    pub(crate) async fn change_sets(
        &self,
        request: v1::ChangeSetsRequest,
    ) -> Result<v1::SetsReport, RequestError> {
        // An *order* is the operator's change, such as draining a set or moving one partition.
        let order = request
            .change
            .ok_or_else(|| Error::invalid("the request names no change of the sets"))?;
        let guard = self.node.workers.membership_lock.lock().await;
        let layout = self.latest_layout().await?;
        let new_layout = if request.plan {
            self.node.plan_order(&layout, order).await?
        } else {
            self.node.execute_order(&layout, order).await?;
            self.latest_layout().await?
        };
        drop(guard);
        Ok(self.node.report_sets(&new_layout).await?.into())
    }
}
