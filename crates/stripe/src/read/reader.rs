//! The read loop: executes a [`ReadPlan`], for GETs and for rebuilds.

use super::{
    ChunkLoss, ExclusionReason, Fragment, PlanCommand, PlanEvent, PositionMask, ReadPlan,
    StripeDecoder, has,
};
use crate::Stripe;
use bytes::Bytes;
use futures::{StreamExt, stream::FuturesUnordered};
use model::{Error, Method};
use std::{collections::VecDeque, future::poll_fn, pin::pin, task::Poll};

/// An open read of consecutive blocks of one chunk.
pub trait ChunkStream: Send {
    /// Whether the next block belongs to this stripe.
    fn is_at(&self, stripe: u32) -> bool;

    /// Reads and verifies the next block, which belongs to `stripe`.
    fn read(&mut self, stripe: &Stripe)
    -> impl Future<Output = Result<Fragment, ChunkLoss>> + Send;
}

/// The chunks of one metachunk, as a [`StripeReader`] accesses them.
pub trait ChunkSources<S>: Send {
    /// The error of a read.
    type Error: From<Error> + Send;

    /// Opens the chunk at a position, starting at `stripe`; `None` if the position has no chunk.
    fn open(&mut self, position: usize, stripe: &Stripe) -> Option<S>;

    /// Inspects a fragment that has arrived, and may reject it.
    fn accept(&mut self, fragment: Fragment) -> Result<Fragment, ChunkLoss> {
        Ok(fragment)
    }

    /// Records that the chunk at a position has failed.
    fn record_loss(&mut self, position: usize, loss: ChunkLoss);

    /// Calls `start` if a hedged read is allowed now. `start` returns the number of fetches that it started.
    fn hedge(&mut self, start: impl FnOnce() -> usize) {
        start();
    }

    /// Looks for new chunk locations when all known ones have failed. Returns the positions worth retrying.
    fn relocate(&mut self) -> impl Future<Output = Result<PositionMask, Self::Error>> + Send {
        std::future::ready(Ok(0))
    }

    /// The error for a stripe with too few intact fragments.
    fn unreadable_error(&self, stripe: &Stripe) -> Self::Error;
}

/// Where the data of a stripe is after a successful read.
pub enum StripeData {
    /// The requested fragments are in [`StripeReader::fragments`]. For replicas, this is the position that was read.
    Direct(usize),
    /// All data fragments, decoded, and the stripe's checksum.
    Decoded(Vec<Bytes>, u32),
}

/// Reads a metachunk stripe by stripe. Streams of type `S` stay open from one stripe to the next.
pub struct StripeReader<S> {
    decoder: Option<StripeDecoder>,
    plan: ReadPlan,
    streams: Vec<Option<S>>,
    fragments: Vec<Option<Fragment>>,
    /// The positions whose last block was corrupt; their other blocks may be intact. A chunk with wrong data under a
    /// valid checksum is not among them, because a direct read would accept its blocks.
    bad_blocks: PositionMask,
}

impl<S: ChunkStream> StripeReader<S> {
    /// Creates a reader. `order` has every position, the preferred first; the positions in `absent` have no chunk.
    pub fn new(method: Method, order: Vec<usize>, absent: PositionMask) -> Result<Self, Error> {
        let is_replicated = matches!(method, Method::Copies { .. });
        Ok(Self {
            decoder: StripeDecoder::new(method).map_err(internal_error)?,
            plan: ReadPlan::new(method.data(), is_replicated, order, absent),
            streams: (0..method.width()).map(|_| None).collect(),
            fragments: vec![None; method.width()],
            bad_blocks: 0,
        })
    }

    /// Reads the `needed` fragments of a stripe, or decodes them. Uses the positions in `avoid` only if necessary.
    /// Whenever a `timer` expires, a hedged read of one more position may start.
    ///
    /// Also returns the positions that were too slow. Their fetches are cancelled, as are all fetches if this future is
    /// dropped.
    pub async fn read<C: ChunkSources<S>, T: Future<Output = ()>>(
        &mut self,
        sources: &mut C,
        stripe: Stripe,
        needed: PositionMask,
        avoid: PositionMask,
        timer: impl Fn() -> T,
    ) -> Result<(StripeData, PositionMask), C::Error> {
        self.fragments.fill(None);
        let mut commands: VecDeque<PlanCommand> = self.plan.begin(needed, avoid).into();
        let mut fetches = FuturesUnordered::new();
        let mut hedge_timer = pin!(timer());
        let (mut can_hedge, mut mismatched, mut retried_slow) = (true, false, false);
        let mut earlier_bad_blocks = self.bad_blocks;
        loop {
            while let Some(command) = commands.pop_front() {
                let event = match command {
                    PlanCommand::Fetch(position) => {
                        let open = self.streams[position].take();
                        let open = open.filter(|stream| stream.is_at(stripe.number()));
                        match open.or_else(|| sources.open(position, &stripe)) {
                            Some(stream) => {
                                fetches.push(fetch(position, stream, stripe));
                                continue;
                            }
                            None => PlanEvent::Lost { position, reason: ExclusionReason::Lost },
                        }
                    }
                    PlanCommand::Direct(copy) => {
                        return Ok((StripeData::Direct(copy), self.plan.end()));
                    }
                    PlanCommand::Decode(from) => {
                        if let Some(data) = self.decode(sources, &stripe, from, mismatched)? {
                            return Ok((data, self.plan.end()));
                        }
                        mismatched = true;
                        PlanEvent::Mismatch
                    }
                    PlanCommand::Exhausted if earlier_bad_blocks != 0 => {
                        PlanEvent::Retry(std::mem::take(&mut earlier_bad_blocks))
                    }
                    PlanCommand::Exhausted => {
                        let mut retry = sources.relocate().await?;
                        if retry == 0 && !retried_slow {
                            // No other source is left, so retry the slow ones once.
                            (retry, retried_slow) = (self.plan.slow(), true);
                        }
                        if retry == 0 {
                            return Err(sources.unreadable_error(&stripe));
                        }
                        PlanEvent::Retry(retry)
                    }
                };
                commands.extend(self.plan.handle(event));
            }
            // Fetches are always polled before the timer, which keeps simulations deterministic.
            let next = poll_fn(|cx| match fetches.poll_next_unpin(cx) {
                Poll::Ready(Some(fetched)) => Poll::Ready(Ok(Some(fetched))),
                _ if can_hedge => hedge_timer.as_mut().poll(cx).map(|()| Ok(None)),
                Poll::Ready(None) => {
                    Poll::Ready(Err(internal_error("a read has no fetch in flight")))
                }
                Poll::Pending => Poll::Pending,
            });
            if let Some((position, stream, result)) = next.await? {
                let event = self.receive(sources, position, stream, result);
                commands.extend(self.plan.handle(event));
            } else {
                // Several fetches may be slow, so keep hedging until no position is left.
                hedge_timer.set(timer());
                sources.hedge(|| {
                    let more = self.plan.handle(PlanEvent::Hedge);
                    can_hedge = !more.is_empty();
                    commands.extend(&more);
                    more.len()
                });
            }
        }
    }

    /// The fragments of the last stripe that have arrived, by position.
    pub fn fragments(&self) -> &[Option<Fragment>] {
        &self.fragments
    }

    /// The fragment of the last stripe at a position. It is an internal error if the fragment has not arrived.
    pub fn fragment(&self, position: usize) -> Result<&Fragment, Error> {
        let fragment = self.fragments.get(position).and_then(Option::as_ref);
        fragment.ok_or_else(|| internal_error("a received fragment is missing"))
    }

    /// Computes the fragment at any position from all data fragments of a stripe.
    pub fn encode(&self, data: &[Bytes], position: usize) -> Result<Bytes, Error> {
        self.decoder()?.fragment(data, position).map_err(internal_error)
    }

    fn decoder(&self) -> Result<&StripeDecoder, Error> {
        self.decoder.as_ref().ok_or_else(|| internal_error("replicas cannot be decoded"))
    }

    fn receive(
        &mut self,
        sources: &mut impl ChunkSources<S>,
        position: usize,
        stream: S,
        result: Result<Fragment, ChunkLoss>,
    ) -> PlanEvent {
        self.bad_blocks &= !(1 << position);
        match result.and_then(|fragment| sources.accept(fragment)) {
            Ok(fragment) => {
                let stripe_crc = fragment.stripe_crc;
                (self.streams[position], self.fragments[position]) = (Some(stream), Some(fragment));
                PlanEvent::Received { position, stripe_crc }
            }
            Err(loss) => {
                if matches!(loss, ChunkLoss::Corrupt(_)) {
                    self.bad_blocks |= 1 << position;
                }
                let reason =
                    if loss.is_transient() { ExclusionReason::Slow } else { ExclusionReason::Lost };
                sources.record_loss(position, loss);
                PlanEvent::Lost { position, reason }
            }
        }
    }

    /// Decodes the stripe from the positions in `from`; `None` if its checksum does not match. `mismatched` means that
    /// an earlier combination failed that check; the corrupt fragments are then identified and excluded.
    fn decode(
        &mut self,
        sources: &mut impl ChunkSources<S>,
        stripe: &Stripe,
        from: PositionMask,
        mismatched: bool,
    ) -> Result<Option<StripeData>, Error> {
        let decoder = self.decoder()?;
        let Some(data) = decoder.decode(stripe, &self.fragments, from).map_err(internal_error)?
        else {
            return Ok(None);
        };
        if mismatched {
            let suspects = self.plan.ready() & !from;
            let corrupt = decoder
                .find_corrupt(stripe, &self.fragments, from, suspects)
                .map_err(internal_error)?;
            self.plan.exclude_as_lost(corrupt);
            for position in (0..self.streams.len()).filter(|p| has(corrupt, *p)) {
                self.streams[position] = None;
                let reason = format!("block {} does not match its stripe", stripe.number());
                sources.record_loss(position, ChunkLoss::Corrupt(reason));
            }
        }
        let stripe_crc = self.fragment(from.trailing_zeros() as usize)?.stripe_crc;
        Ok(Some(StripeData::Decoded(data, stripe_crc)))
    }
}

async fn fetch<S: ChunkStream>(
    position: usize,
    mut stream: S,
    stripe: Stripe,
) -> (usize, S, Result<Fragment, ChunkLoss>) {
    let result = stream.read(&stripe).await;
    (position, stream, result)
}

/// The error for a bug.
fn internal_error(error: impl ToString) -> Error {
    Error::internal(error.to_string())
}
