//! Sends log entries to a follower without waiting for its responses to the previous ones.
//!
//! Each message is a call of its own, so messages can overtake each other. Every message but the first of a stream is
//! marked as *pipelined*, and the follower holds it back until the previous entries have arrived.
//!
//! The peer's *send window* limits the bytes that are unacknowledged on its link, for all partitions together.

use super::{Raft, TypeConfig, command_bytes};
use crate::peers::window::{Reservation, SendWindow};
use futures::{Stream, StreamExt, stream};
use openraft::{
    async_runtime::WatchReceiver,
    raft::{AppendEntriesRequest, AppendError, AppendResult},
};
use std::time::Duration;
use tokio::{sync::watch, time::timeout};

type AppendRequest = AppendEntriesRequest<TypeConfig>;

/// The most messages of one partition that await a follower's response.
const MAX_IN_FLIGHT: usize = 6;

/// Log entries with more bytes wait for the peer's send window.
const LARGE_BYTES: usize = 16 * 1024;

/// How long a follower waits for an overtaken message.
const REORDER_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits until the follower's log reaches up to the entries of `request`. After the timeout, Raft reports a conflict.
pub async fn await_previous_entries(raft: &Raft, request: &AppendRequest) {
    let previous = request.prev_log_id.map(|id| id.index);
    let mut metrics = raft.metrics();
    let arrival = async {
        while metrics.borrow_and_update().last_log_index < previous {
            if metrics.changed().await.is_err() {
                break;
            }
        }
    };
    let _ = timeout(REORDER_TIMEOUT, arrival).await;
}

/// Turns Raft's requests for one follower into messages.
pub struct Pipeline<'a, S> {
    requests: stream::Fuse<S>,
    window: &'a SendWindow,
    /// Each message holds a receiver until its response.
    in_flight: watch::Sender<()>,
    /// The part of a request that did not fit into the window.
    remainder: Option<AppendRequest>,
    has_sent: bool,
}

struct AppendMessage<'a> {
    request: AppendRequest,
    is_pipelined: bool,
    reservation: Option<Reservation<'a>>,
    in_flight: watch::Receiver<()>,
}

impl<'a, S: Stream<Item = AppendRequest> + Unpin + Send + 'a> Pipeline<'a, S> {
    /// Large messages wait for `window`.
    pub fn new(requests: S, window: &'a SendWindow) -> Self {
        let in_flight = watch::Sender::new(());
        Self { requests: requests.fuse(), window, in_flight, remainder: None, has_sent: false }
    }

    /// Calls `send` with each message and whether it is pipelined. Yields the results in the order of the messages.
    ///
    /// A pipelined message may conflict only because it has overtaken its predecessor. If Raft saw that conflict, it
    /// would conclude that the follower has lost acknowledged entries. So the stream ends instead, and Raft starts a
    /// new one after the last acknowledged entry.
    pub fn run<E, F>(
        self,
        send: impl Fn(AppendRequest, bool) -> F + Send + 'a,
    ) -> stream::BoxStream<'a, Result<AppendResult<TypeConfig>, E>>
    where
        E: Send + 'a,
        F: Future<Output = Result<AppendResult<TypeConfig>, E>> + Send + 'a,
    {
        let messages = stream::unfold(self, |mut pipeline| async {
            Some((pipeline.next_message().await?, pipeline))
        });
        let calls =
            messages.map(move |AppendMessage { request, is_pipelined, reservation, in_flight }| {
                let call = send(request, is_pipelined);
                async move {
                    let result = call.await;
                    drop(in_flight);
                    if let Some(reservation) = reservation {
                        reservation.finish(result.is_ok());
                    }
                    match result {
                        Ok(Err(AppendError::Conflict { .. })) if is_pipelined => None,
                        result => Some(result),
                    }
                }
            });
        // `scan` ends the stream at the first `None`.
        calls.buffered(MAX_IN_FLIGHT).scan((), |(), result| std::future::ready(result)).boxed()
    }

    async fn next_message(&mut self) -> Option<AppendMessage<'a>> {
        let mut request = match self.remainder.take() {
            Some(remainder) => remainder,
            None => self.next_request().await?,
        };
        self.remainder = split_off(&mut request, self.window.bytes());
        let bytes = request.entries.iter().map(command_bytes).sum();
        let reservation =
            if bytes > LARGE_BYTES { Some(self.window.reserve(bytes).await) } else { None };
        let is_pipelined = std::mem::replace(&mut self.has_sent, true);
        Some(AppendMessage {
            request,
            is_pipelined,
            reservation,
            in_flight: self.in_flight.subscribe(),
        })
    }

    /// Raft's next request. A request without entries only announces a commit, so it waits until no message is in
    /// flight. If a later request arrives meanwhile, that one is sent in its place.
    async fn next_request(&mut self) -> Option<AppendRequest> {
        let mut request = self.requests.next().await?;
        while request.entries.is_empty() {
            tokio::select! {
                biased;
                () = self.in_flight.closed() => break,
                Some(later) = self.requests.next() => request = later,
            }
        }
        Some(request)
    }
}

/// Moves the entries beyond `max_bytes` into a second request. The first entry stays, whatever its size.
fn split_off(request: &mut AppendRequest, max_bytes: usize) -> Option<AppendRequest> {
    let mut bytes = command_bytes(request.entries.first()?);
    for index in 1..request.entries.len() {
        bytes += command_bytes(&request.entries[index]);
        if bytes > max_bytes {
            let entries = request.entries.split_off(index);
            return Some(AppendRequest { prev_log_id: request.last_log_id(), entries, ..*request });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::raft::{CommandBatch, EncodedEntry, Entry, Vote, log_id};
    use std::ops::Range;
    use tokio::time::Instant;

    const ROUND_TRIP: Duration = Duration::from_millis(200);

    fn request(indexes: Range<u64>, bytes: usize) -> AppendRequest {
        let batch = CommandBatch(vec![EncodedEntry(vec![0; bytes].into())]);
        let payload = openraft::EntryPayload::Normal(batch);
        let entry = |index| Entry { log_id: log_id(1, 1, index), payload: payload.clone() };
        AppendRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(log_id(1, 1, indexes.start - 1)),
            entries: indexes.map(entry).collect(),
            leader_commit: None,
        }
    }

    /// The acknowledged indexes, with `None` for a conflict, from a follower that lacks the entry `missing`.
    async fn replicate(requests: Vec<AppendRequest>, missing: Option<u64>) -> Vec<Option<u64>> {
        let window = SendWindow::default();
        let follower = move |request: AppendRequest, _| async move {
            tokio::time::sleep(ROUND_TRIP).await;
            let log_id = request.prev_log_id.unwrap();
            assert!(
                request.entries.first().is_none_or(|first| first.log_id.index == log_id.index + 1)
            );
            if Some(log_id.index) == missing {
                return Ok(Err(AppendError::Conflict { log_id, hint: None }));
            }
            Ok::<_, ()>(Ok(request.last_log_id()))
        };
        let results = Pipeline::new(stream::iter(requests), &window).run(follower);
        results.map(|result| Some(result.unwrap().ok()??.index)).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn messages_share_a_round_trip_and_entries_replace_a_commit_notice() {
        let start = Instant::now();
        let requests = [1..1, 1..3, 3..3, 3..4, 4..4].map(|indexes| request(indexes, 10));
        assert_eq!(replicate(requests.into(), None).await, [0, 2, 3, 3].map(Some));
        assert_eq!(start.elapsed(), 2 * ROUND_TRIP, "only the last notice waits");
    }

    #[tokio::test(start_paused = true)]
    async fn large_requests_are_split_and_wait_for_the_window() {
        let start = Instant::now();
        assert_eq!(replicate(vec![request(1..6, 100_000)], None).await, [2, 4, 5].map(Some));
        assert_eq!(start.elapsed(), 3 * ROUND_TRIP);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_message_reports_a_conflict() {
        let requests = || [1..2, 2..3, 3..4].map(|indexes| request(indexes, 10)).into();
        assert_eq!(replicate(requests(), Some(0)).await[0], None);
        assert_eq!(replicate(requests(), Some(1)).await, [Some(1)]);
    }
}
