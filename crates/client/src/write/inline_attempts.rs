//! Tracks the attempts to send one small object inline.
//!
//! A leader may decline inline data without consulting the Raft log. Such a response implies nothing about other
//! attempts, so the attempts with an unknown outcome are counted here.

use crate::{
    Error,
    rpc::metadata::{AttemptError, CallEffect, CallRoute, MetadataRpc, NodeChannel},
};
use proto::v1;
use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering::Relaxed},
};
use tonic::{Response, Status};

/// Counts the attempts that were sent and got no definite response.
#[derive(Default)]
pub(crate) struct InlineAttempts(AtomicU32);

impl InlineAttempts {
    /// Whether an attempt may have been applied, or may still be.
    pub(crate) fn any_unresolved(&self) -> bool {
        self.0.load(Relaxed) > 0
    }

    /// Retries until there is a response, and records the inline limit and the log time that it reports.
    pub(crate) async fn call<Fut>(
        &self,
        metadata: &Arc<MetadataRpc>,
        route: CallRoute<'_>,
        send: impl Fn(NodeChannel) -> Fut + Sync,
    ) -> Result<v1::SmallResponse, Error>
    where
        Fut: Future<Output = Result<Response<v1::SmallResponse>, Status>> + Send,
    {
        let send = &send;
        let counted_send = move |channel| async move {
            self.0.fetch_add(1, Relaxed);
            let response = send(channel).await;
            if !response
                .as_ref()
                .is_err_and(|status| AttemptError::from_status(status).may_be_applied)
            {
                self.0.fetch_sub(1, Relaxed);
            }
            response
        };
        let response = metadata.call(route, CallEffect::Write, counted_send).await?;
        metadata.record_inline_limit(route, &response);
        Ok(response)
    }
}
