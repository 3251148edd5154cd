//! Asking several servers for one answer.

use super::{Metadata, Refusal};
use crate::Error;
use futures::{
    StreamExt,
    future::{Either, Ready, ready},
    stream::FuturesUnordered,
};
use std::{future::Future, pin::Pin, time::Duration};
use tokio::time::{Instant, sleep_until, timeout_at};

/// How long a server may be silent before the next one is asked as well.
pub(super) const SILENCE: Duration = Duration::from_secs(1);

/// Pause after the first refusal; it doubles up to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
pub(super) const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Hints followed in a row before pausing: an election can make servers point at each other.
const HINTS_IN_A_ROW: u32 = 3;

/// A try that is under way, or one that has ended.
type Try<F> = Either<Pin<Box<F>>, Ready<<F as Future>::Output>>;

/// The end of a call that no server took.
pub(crate) struct Unanswered {
    /// The refusal that ended it, or the last one before the deadline (which says `repeat`).
    pub(super) refusal: Refusal,
    /// Whether the call was sent to a server that did not say what became of it.
    pub(super) unknown: bool,
}

impl Unanswered {
    fn without_servers() -> Self {
        let none = Error::unavailable("no address of a metadata node is known");
        Self { refusal: Refusal::before(none), unknown: false }
    }

    /// The refusal that ended the call, or that the deadline passed and `what` did not happen.
    pub(crate) fn or_unavailable(self, what: &str) -> Error {
        match self.refusal.repeat {
            true => Error::unavailable(format!("{what}; the last try: {}", self.refusal.error)),
            false => self.refusal.error.into(),
        }
    }
}

impl Metadata {
    /// Asks one server after the other until one answers, and the leaders that they point to first.
    /// `servers` names them, the best first, for each turn but those of leaders. Tries end by `end`.
    ///
    /// A server that is silent is not given up: it may be at work on the call. It is not asked again
    /// before it has refused; the others are, once a second, because one of them leads soon if it
    /// hangs. The first definite answer counts, with the server that gave it.
    pub(crate) async fn ask_in_turn<T, F>(
        &self,
        end: Instant,
        servers: impl Fn(usize) -> Vec<String>,
        ask: impl Fn(String) -> F,
    ) -> Result<(String, T), Unanswered>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let address =
            self.next_server(servers(0), &[], &[]).ok_or_else(Unanswered::without_servers)?;
        // Nearly all calls end with their first try, which needs none of the bookkeeping of turns.
        let (mut first, silent_at) = (Box::pin(ask(address.clone())), Instant::now() + SILENCE);
        let first = match timeout_at(silent_at, &mut first).await {
            Ok(Ok(answer)) => return Ok((address, answer)),
            Ok(refused) => Either::Right(ready(refused)),
            Err(_) => Either::Left(first),
        };
        Box::pin(self.take_turns(end, servers, ask, (address, first, silent_at))).await
    }

    /// Goes on after a first try that was refused, or still unanswered at `silent_at`.
    async fn take_turns<T, F>(
        &self,
        end: Instant,
        servers: impl Fn(usize) -> Vec<String>,
        ask: impl Fn(String) -> F,
        (address, first, silent_at): (String, Try<F>, Instant),
    ) -> Result<(String, T), Unanswered>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let mut last = Unanswered::without_servers();
        // The servers of all turns, and those that have not answered yet.
        let (mut asked, mut at_work) = (vec![address.clone()], vec![address.clone()]);
        let named = |address: String, answer: Try<F>| async move { (address, answer.await) };
        let mut tries = FuturesUnordered::from_iter([named(address, first)]);
        // Those that refused for good.
        let mut refused = Vec::new();
        let (mut hint, mut hints, mut pause) = (None, 0, FIRST_PAUSE);
        // When the next server is asked; at once if there is no time.
        let mut next_turn = Some(silent_at);
        loop {
            let answer = match next_turn {
                None => None,
                Some(at) if tries.is_empty() && at >= end => return Err(last),
                Some(at) if tries.is_empty() => {
                    sleep_until(at).await;
                    None
                }
                Some(at) if at >= end => tries.next().await,
                Some(at) => timeout_at(at, tries.next()).await.ok().flatten(),
            };
            let Some((address, answer)) = answer else {
                let next = hint.take();
                match next.or_else(|| self.next_server(servers(asked.len()), &asked, &at_work)) {
                    Some(address) => {
                        asked.push(address.clone());
                        at_work.push(address.clone());
                        let answer = Either::Left(Box::pin(ask(address.clone())));
                        tries.push(named(address, answer));
                    }
                    None if tries.is_empty() => return Err(last),
                    None => {}
                }
                next_turn = Some(Instant::now() + SILENCE);
                continue;
            };
            at_work.retain(|other| *other != address);
            let refusal = match answer {
                Ok(answer) => return Ok((address, answer)),
                Err(refusal) => refusal,
            };
            last.unknown |= refusal.unknown;
            if !refusal.repeat {
                refused.push(address.clone());
            }
            // A server at work may still take what this one does not. Who the caller is, any of them
            // can judge, but one with a wrong clock or an older release judges wrongly.
            let all_refused = || {
                let mut others = servers(asked.len()).into_iter().filter(|s| !at_work.contains(s));
                others.all(|server| refused.contains(&server))
            };
            let ends = !refusal.repeat
                && (at_work.is_empty()
                    || refusal.is_by_the_partition()
                    || (refusal.is_of_the_caller() && all_refused()));
            let leader = refusal.leader.clone();
            last.refusal = refusal;
            if ends {
                last.unknown |= !at_work.is_empty();
                return Err(last);
            }
            hint = leader.filter(|leader| *leader != address && !at_work.contains(leader));
            if hint.is_some() && hints < HINTS_IN_A_ROW {
                hints += 1;
                next_turn = None;
                continue;
            }
            (hint, hints) = (None, 0);
            let wait = if at_work.is_empty() { pause } else { LONGEST_PAUSE };
            next_turn = Some(Instant::now() + self.jitter(wait));
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// The first of those that were asked least often; a silent one after the others.
    fn next_server(
        &self,
        servers: Vec<String>,
        asked: &[String],
        at_work: &[String],
    ) -> Option<String> {
        let silent = self.silent.lock();
        let times = |address: &String| asked.iter().filter(|other| *other == address).count();
        let free = servers.into_iter().filter(|address| !at_work.contains(address));
        free.min_by_key(|address| (times(address), silent.contains(address)))
    }
}
