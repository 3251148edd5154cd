//! Failover and hedging of one call across metadata servers.

use super::{AnyResponse, AttemptError, MetadataRpc};
use crate::Error;
use futures::{
    FutureExt, StreamExt, TryFutureExt,
    future::{BoxFuture, Either, Ready, ready},
    stream::FuturesUnordered,
};
use model::Backoff;
use std::{future::Future, ops::Range, pin::Pin, time::Duration};
use tokio::time::{Instant, sleep_until, timeout_at};

/// How long to wait for a server before also trying the next one.
pub(super) const HEDGE_DELAY: Duration = Duration::from_secs(1);

/// The backoff after the first failure. It doubles up to the maximum.
const MIN_BACKOFF: Duration = Duration::from_millis(20);
pub(super) const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// The successor of a silent leader is elected after three seconds. A call that has waited about that long tries the
/// other servers more often.
const ELECTION_WINDOW: Range<Duration> = Duration::from_millis(2500)..Duration::from_secs(4);
const ELECTION_BACKOFF: Duration = Duration::from_millis(400);

/// Maximum number of leader hints followed without a backoff: during an election, servers can point at each other.
const MAX_CONSECUTIVE_HINTS: u32 = 3;

/// An attempt that is still pending, or has finished.
type AttemptFuture<F> = Either<Pin<Box<F>>, Ready<<F as Future>::Output>>;

/// Starts an attempt on the server with this address.
type TryServerFn<'a> =
    &'a (dyn Fn(String) -> BoxFuture<'a, Result<AnyResponse, AttemptError>> + Sync);

/// The result of a call that no server accepted.
pub struct CallFailure {
    /// The non-retryable error that ended the call, or else the last error before the deadline.
    pub(super) last_error: AttemptError,
    /// Whether the call was sent to a server that did not report its outcome.
    pub(super) may_be_applied: bool,
    /// The last reason that a server gave for a retryable error, other than a leader hint.
    pub(super) explanation: Option<String>,
}

impl CallFailure {
    fn without_servers() -> Self {
        let no_address_error = Error::unavailable("no address of a metadata node is known");
        Self {
            last_error: AttemptError::not_sent(no_address_error),
            may_be_applied: false,
            explanation: None,
        }
    }

    /// Returns a non-retryable error as is. If the retries ran out instead, returns `Unavailable` with `context` and the last
    /// error.
    pub fn or_unavailable(self, context: &str) -> Error {
        let last = self.last_error.error;
        if !self.last_error.retryable {
            return last.into();
        }
        let context = format!("{context}; last attempt: ");
        last.restated(model::ErrorKind::Unavailable).prefixed(&context).into()
    }
}

impl MetadataRpc {
    /// Tries the `servers` in turn until one responds, and returns the response with its server. For rare calls such as
    /// logins: they share one compiled copy of the loop.
    pub async fn call_with_failover<T, F>(
        &self,
        deadline: Instant,
        servers: impl Fn(usize) -> Vec<String> + Sync,
        try_server: impl Fn(String) -> F + Sync,
    ) -> Result<(String, T), CallFailure>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, AttemptError>> + Send,
    {
        let erase = |response: T| Box::new(response) as AnyResponse;
        let (address, response) = self
            .fail_over_erased(deadline, &servers, &|address| {
                try_server(address).map_ok(erase).boxed()
            })
            .await?;
        Ok((
            address,
            *response.downcast().expect("the response has the type that `try_server` returns"),
        ))
    }

    #[inline(never)]
    fn fail_over_erased<'a>(
        &'a self,
        deadline: Instant,
        servers: &'a (dyn Fn(usize) -> Vec<String> + Sync),
        try_server: TryServerFn<'a>,
    ) -> BoxFuture<'a, Result<(String, AnyResponse), CallFailure>> {
        self.fail_over(deadline, servers, try_server).boxed()
    }

    /// Tries servers in turn until one responds, following leader hints first. When there is no hint, `servers`
    /// supplies the candidates, best first; its argument is the number of attempts so far. Attempts must finish by
    /// `deadline`.
    ///
    /// An attempt on a silent server stays open, since the server may be processing it, and that server is not retried
    /// until the attempt fails. Meanwhile the other servers are tried once a second: if the silent server is hung, one
    /// of them will soon be leader. Returns the first definite response, with its server.
    pub(super) async fn fail_over<T, F>(
        &self,
        deadline: Instant,
        servers: impl Fn(usize) -> Vec<String>,
        try_server: impl Fn(String) -> F,
    ) -> Result<(String, T), CallFailure>
    where
        F: Future<Output = Result<T, AttemptError>>,
    {
        let address =
            self.next_server(servers(0), &[], &[]).ok_or_else(CallFailure::without_servers)?;
        // Nearly all calls succeed on the first attempt, which needs none of the bookkeeping for failover.
        let (mut first, hedge_at) =
            (Box::pin(try_server(address.clone())), Instant::now() + HEDGE_DELAY);
        let first = match timeout_at(hedge_at, &mut first).await {
            Ok(Ok(response)) => return Ok((address, response)),
            Ok(failed) => Either::Right(ready(failed)),
            Err(_) => Either::Left(first),
        };
        Box::pin(self.continue_failover(deadline, servers, try_server, (address, first, hedge_at)))
            .await
    }

    /// Continues after a first attempt that failed, or was still pending at `hedge_at`.
    async fn continue_failover<T, F>(
        &self,
        deadline: Instant,
        servers: impl Fn(usize) -> Vec<String>,
        try_server: impl Fn(String) -> F,
        (address, first, hedge_at): (String, AttemptFuture<F>, Instant),
    ) -> Result<(String, T), CallFailure>
    where
        F: Future<Output = Result<T, AttemptError>>,
    {
        let mut call_failure = CallFailure::without_servers();
        // The server of every attempt so far, and the servers that have not responded yet.
        let (mut tried, mut pending) = (vec![address.clone()], vec![address.clone()]);
        let with_address =
            |address: String, response: AttemptFuture<F>| async move { (address, response.await) };
        let mut attempts = FuturesUnordered::from_iter([with_address(address, first)]);
        // The servers that returned a non-retryable error.
        let mut rejected = Vec::new();
        let (mut hint, mut hints_followed, mut backoff) = (None, 0, MIN_BACKOFF);
        // When to try the next server; `None` means immediately.
        let mut next_turn = Some(hedge_at);
        let started = hedge_at - HEDGE_DELAY;
        loop {
            let response = match next_turn {
                None => None,
                Some(at) if attempts.is_empty() && at >= deadline => return Err(call_failure),
                Some(at) if attempts.is_empty() => {
                    sleep_until(at).await;
                    None
                }
                Some(at) if at >= deadline => attempts.next().await,
                Some(at) => timeout_at(at, attempts.next()).await.ok().flatten(),
            };
            let Some((address, response)) = response else {
                let next = hint.take();
                match next.or_else(|| self.next_server(servers(tried.len()), &tried, &pending)) {
                    Some(address) => {
                        tried.push(address.clone());
                        pending.push(address.clone());
                        let response = Either::Left(Box::pin(try_server(address.clone())));
                        attempts.push(with_address(address, response));
                    }
                    None if attempts.is_empty() => return Err(call_failure),
                    None => {}
                }
                next_turn = Some(Instant::now() + HEDGE_DELAY);
                continue;
            };
            pending.retain(|other| *other != address);
            let failure = match response {
                Ok(response) => return Ok((address, response)),
                Err(failure) => failure,
            };
            call_failure.may_be_applied |= failure.may_be_applied;
            if !failure.retryable {
                rejected.push(address.clone());
            }
            // A non-retryable error is not always final: a pending server may still accept the call. That includes
            // authentication errors, which a server with a wrong clock or an older release may return wrongly.
            let all_rejected = || {
                let mut others = servers(tried.len()).into_iter().filter(|s| !pending.contains(s));
                others.all(|server| rejected.contains(&server))
            };
            let is_final = !failure.retryable
                && (pending.is_empty()
                    || failure.is_partition_verdict()
                    || (failure.is_auth_failure() && all_rejected()));
            let leader = failure.leader.clone();
            if failure.retryable
                && failure.is_response
                && leader.as_ref().is_none_or(|leader| *leader == address)
            {
                call_failure.explanation = Some(failure.error.message.clone());
            }
            call_failure.last_error = failure;
            if is_final {
                call_failure.may_be_applied |= !pending.is_empty();
                return Err(call_failure);
            }
            hint = leader.filter(|leader| *leader != address && !pending.contains(leader));
            if hint.is_some() && hints_followed < MAX_CONSECUTIVE_HINTS {
                hints_followed += 1;
                next_turn = None;
                continue;
            }
            (hint, hints_followed) = (None, 0);
            let wait = if pending.is_empty() {
                backoff
            } else if ELECTION_WINDOW.contains(&started.elapsed()) {
                ELECTION_BACKOFF
            } else {
                MAX_BACKOFF
            };
            next_turn = Some(Instant::now() + self.jitter(wait));
            backoff = Backoff { first: MIN_BACKOFF, longest: MAX_BACKOFF }.after(backoff);
        }
    }

    /// Picks the first of the servers that were tried least often, preferring responsive ones.
    fn next_server(
        &self,
        servers: Vec<String>,
        tried: &[String],
        pending: &[String],
    ) -> Option<String> {
        let unresponsive = self.unresponsive.lock();
        let attempt_count =
            |address: &String| tried.iter().filter(|other| *other == address).count();
        let candidates = servers.into_iter().filter(|address| !pending.contains(address));
        candidates.min_by_key(|address| (attempt_count(address), unresponsive.contains(address)))
    }
}
