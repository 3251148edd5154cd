//! The tries to send one small content.
//!
//! A leader may decline bytes without asking the log. Such an answer says nothing about other tries,
//! so the unanswered ones are counted here.

use crate::{
    Error,
    metadata::{Channel, Effect, Metadata, Refusal, Route},
};
use proto::v1::{self, metadata_client::MetadataClient};
use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering::Relaxed},
};
use tonic::{Response, Status};

/// Counts the tries that were sent and got no definite answer.
#[derive(Default)]
pub(crate) struct Tries(AtomicU32);

impl Tries {
    /// Whether a try may have been applied, or may still be.
    pub(crate) fn are_open(&self) -> bool {
        self.0.load(Relaxed) > 0
    }

    /// Calls until there is an answer, and notes the limit and the time that it tells.
    pub(crate) async fn call<Fut>(
        &self,
        metadata: &Arc<Metadata>,
        route: Route,
        send: impl Fn(MetadataClient<Channel>) -> Fut + Sync,
    ) -> Result<v1::SmallResponse, Error>
    where
        Fut: Future<Output = Result<Response<v1::SmallResponse>, Status>> + Send,
    {
        let send = &send;
        let counted = move |channel| async move {
            self.0.fetch_add(1, Relaxed);
            let answer = send(MetadataClient::new(channel)).await;
            if !answer.as_ref().is_err_and(|status| Refusal::of(status).unknown) {
                self.0.fetch_sub(1, Relaxed);
            }
            answer
        };
        let answer = metadata.call(route, Effect::Write, counted).await?;
        metadata.note_intake(route, &answer);
        Ok(answer)
    }
}
