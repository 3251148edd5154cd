//! Large messages of log entries, which may take longer than openraft waits for a response.
//!
//! Openraft gives a message one heartbeat interval, then drops it and sends it again. Over a slow link none would ever
//! arrive. So a large message is sent by its own task, and openraft's retries wait for that task.

use super::Rpc;
use crate::consensus::raft::{LogId, TypeConfig};
use openraft::{
    Vote,
    error::NetworkError,
    raft::{AppendEntriesRequest, AppendEntriesResponse},
};
use std::time::Duration;
use tokio::{task::JoinHandle, time::timeout};

pub type Request = AppendEntriesRequest<TypeConfig>;
pub type Response = AppendEntriesResponse<u64>;

/// A message in flight. Dropping this cancels it.
pub struct LargeTransfer {
    vote: Vote<u64>,
    prev_log_id: Option<LogId>,
    last: Option<LogId>,
    task: JoinHandle<Rpc<Response>>,
}

impl LargeTransfer {
    /// Begins to send a request.
    pub fn begin<F>(request: Request, send: impl FnOnce(Request) -> F) -> Self
    where
        F: Future<Output = Rpc<Response>> + Send + 'static,
    {
        let (vote, before) = (request.vote, request.prev_log_id);
        let last = request.entries.last().map(|entry| entry.log_id);
        Self { vote, prev_log_id: before, last, task: tokio::spawn(send(request)) }
    }

    /// Whether a request starts with the entries in flight.
    pub fn is_prefix_of(&self, request: &Request) -> bool {
        (self.vote, self.prev_log_id) == (request.vote, request.prev_log_id)
            && request.entries.iter().any(|entry| Some(entry.log_id) == self.last)
    }

    /// The follower's response, if it arrives within `max_wait`. It is returned only once.
    pub async fn response(&mut self, max_wait: Duration) -> Option<Rpc<Response>> {
        let joined = timeout(max_wait, &mut self.task).await.ok()?;
        let outcome = joined.unwrap_or_else(|error| Err(NetworkError::new(&error).into()));
        Some(outcome.map(|response| limit_success_to(self.last, response)))
    }
}

impl Drop for LargeTransfer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Turns a success into a partial success up to `last`, because openraft's request may have more entries than the
/// message that was sent.
pub fn limit_success_to(last: Option<LogId>, response: Response) -> Response {
    match response {
        Response::Success => Response::PartialSuccess(last),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::{CommittedLeaderId, Entry, EntryPayload};

    fn id(index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(1, 1), index)
    }

    fn request(term: u64, before: u64, last: u64) -> Request {
        let entry = |index| Entry { log_id: id(index), payload: EntryPayload::Blank };
        Request {
            vote: Vote::new_committed(term, 1),
            prev_log_id: Some(id(before)),
            entries: (before + 1..=last).map(entry).collect(),
            leader_commit: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_message_survives_retries_and_confirms_only_its_own_entries() {
        let mut transfer = LargeTransfer::begin(request(1, 4, 6), async |_| {
            tokio::time::sleep(Duration::from_secs(3)).await;
            Ok(Response::Success)
        });
        assert!(transfer.response(Duration::from_secs(2)).await.is_none());
        assert!(
            transfer.is_prefix_of(&request(1, 4, 6)) && transfer.is_prefix_of(&request(1, 4, 9))
        );
        for other in [request(2, 4, 6), request(1, 3, 6), request(1, 4, 5)] {
            assert!(!transfer.is_prefix_of(&other));
        }
        let outcome = transfer.response(Duration::from_secs(2)).await.unwrap().unwrap();
        assert!(matches!(outcome, Response::PartialSuccess(last) if last == Some(id(6))));
    }
}
