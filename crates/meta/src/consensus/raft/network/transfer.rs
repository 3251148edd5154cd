//! Large messages of log entries, which may take longer than the library waits for an answer.
//!
//! The library gives a message one heartbeat's interval, then drops it and sends it again. Behind a
//! slow link none would ever arrive. So a large message travels in a task of its own, and the
//! library's repetitions wait for that task.

use super::Rpc;
use crate::raft::{LogId, TypeConfig};
use openraft::{
    Vote,
    error::NetworkError,
    raft::{AppendEntriesRequest, AppendEntriesResponse},
};
use std::time::Duration;
use tokio::{task::JoinHandle, time::timeout};

pub type Request = AppendEntriesRequest<TypeConfig>;
pub type Response = AppendEntriesResponse<u64>;

/// A message under way. It is broken off when this is dropped.
pub struct Transfer {
    vote: Vote<u64>,
    before: Option<LogId>,
    last: Option<LogId>,
    task: JoinHandle<Rpc<Response>>,
}

impl Transfer {
    /// Begins to send a request.
    pub fn begin<F>(request: Request, send: impl FnOnce(Request) -> F) -> Self
    where
        F: Future<Output = Rpc<Response>> + Send + 'static,
    {
        let (vote, before) = (request.vote, request.prev_log_id);
        let last = request.entries.last().map(|entry| entry.log_id);
        Self { vote, before, last, task: tokio::spawn(send(request)) }
    }

    /// Whether a request begins with the entries that are under way.
    pub fn serves(&self, request: &Request) -> bool {
        (self.vote, self.before) == (request.vote, request.prev_log_id)
            && request.entries.iter().any(|entry| Some(entry.log_id) == self.last)
    }

    /// The follower's answer, if it comes within `patience`. It is given once.
    pub async fn answer(&mut self, patience: Duration) -> Option<Rpc<Response>> {
        let ended = timeout(patience, &mut self.task).await.ok()?;
        let answer = ended.unwrap_or_else(|error| Err(NetworkError::new(&error).into()));
        Some(answer.map(|response| up_to(self.last, response)))
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The response to a message that ended at `last`, for a request that may have more entries.
pub fn up_to(last: Option<LogId>, response: Response) -> Response {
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
    async fn a_slow_message_outlasts_repetitions_and_vouches_only_for_its_own_entries() {
        let mut transfer = Transfer::begin(request(1, 4, 6), async |_| {
            tokio::time::sleep(Duration::from_secs(3)).await;
            Ok(Response::Success)
        });
        assert!(transfer.answer(Duration::from_secs(2)).await.is_none());
        assert!(transfer.serves(&request(1, 4, 6)) && transfer.serves(&request(1, 4, 9)));
        for other in [request(2, 4, 6), request(1, 3, 6), request(1, 4, 5)] {
            assert!(!transfer.serves(&other));
        }
        let answer = transfer.answer(Duration::from_secs(2)).await.unwrap().unwrap();
        assert!(matches!(answer, Response::PartialSuccess(last) if last == Some(id(6))));
    }
}
