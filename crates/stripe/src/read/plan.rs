//! The state machine of a metachunk read: decides for each stripe which fragments to fetch, and when to decode from
//! which.
//!
//! The requested fragments are fetched first, so a healthy read decodes nothing. If a fetch fails, other fragments are
//! fetched until k of them have the same stripe checksum. If their decoded data does not match that checksum, other
//! combinations are tried, with one more fragment at a time. A failed position stays excluded for the following
//! stripes, until the reader retries it.

use std::collections::BTreeSet;

/// Maximum combinations of fragments tried for one stripe. Isolating one corrupt fragment takes k+1 attempts, and two
/// take a few hundred.
const MAX_COMBINATIONS: usize = 2000;

/// A set of positions.
pub type PositionMask = u32;

/// Whether a position is in a set.
pub fn has(mask: PositionMask, position: usize) -> bool {
    mask >> position & 1 == 1
}

/// Why a position is not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExclusionReason {
    /// The chunk is missing or corrupt.
    Lost,
    /// The chunk was slow or unreachable. It is retried if nothing else is left.
    Slow,
}

/// An input of the plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanEvent {
    /// A fragment has arrived.
    Received {
        /// The fragment's position.
        position: usize,
        /// The stripe checksum from its block.
        stripe_crc: u32,
    },
    /// A fetch has failed.
    Lost {
        /// The fragment's position.
        position: usize,
        /// Whether the chunk is lost, or only slow.
        reason: ExclusionReason,
    },
    /// The fetches are slow, and one more is allowed.
    Hedge,
    /// The last decoded data did not match the stripe checksum.
    Mismatch,
    /// These excluded positions may be retried.
    Retry(PositionMask),
}

/// An action that the plan requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanCommand {
    /// Fetch the fragment of a position.
    Fetch(usize),
    /// The requested fragments have arrived, so nothing needs decoding. The value is the position of the replica to
    /// use, and is 0 for erasure codes.
    Direct(usize),
    /// Decode from these positions.
    Decode(PositionMask),
    /// Nothing is left to try.
    Exhausted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FetchState {
    Idle,
    Pending,
    Ready(u32),
    Excluded(ExclusionReason),
}

/// The plan of one metachunk.
#[derive(Debug)]
pub struct ReadPlan {
    /// k: the number of fragments that decode a stripe.
    needed: usize,
    is_replicated: bool,
    /// All positions, the preferred first.
    order: Vec<usize>,
    states: Vec<FetchState>,
    /// The positions that were read last, whose streams are open.
    open_streams: PositionMask,
    requested: PositionMask,
    tried_combinations: BTreeSet<PositionMask>,
}

impl ReadPlan {
    /// Creates a plan. Any `needed` fragments suffice to decode a stripe; if `is_replicated`, each fragment is the
    /// whole stripe. `order` has every position, the preferred first; the positions in `absent` have no chunk.
    pub fn new(
        needed: usize,
        is_replicated: bool,
        order: Vec<usize>,
        absent: PositionMask,
    ) -> Self {
        let width = order.len();
        let state = |p| {
            if has(absent, p) {
                FetchState::Excluded(ExclusionReason::Lost)
            } else {
                FetchState::Idle
            }
        };
        let states = (0..width).map(state).collect();
        Self {
            needed,
            is_replicated,
            order,
            states,
            open_streams: 0,
            requested: 0,
            tried_combinations: BTreeSet::new(),
        }
    }

    fn mask(&self, of: impl Fn(FetchState) -> bool) -> PositionMask {
        let set = self.states.iter().enumerate().filter(|(_, s)| of(**s));
        set.fold(0, |mask, (position, _)| mask | 1 << position)
    }

    /// Starts reading the `requested` fragments of a stripe. Uses the positions in `avoid` only if necessary.
    pub fn begin(&mut self, requested: PositionMask, avoid: PositionMask) -> Vec<PlanCommand> {
        self.tried_combinations.clear();
        self.requested = requested;
        // Fetches that were still pending have been cancelled, so their positions can be fetched again.
        for state in &mut self.states {
            if matches!(state, FetchState::Pending | FetchState::Ready(_)) {
                *state = FetchState::Idle;
            }
        }
        let idle = self.mask(|s| s == FetchState::Idle);
        let healthy = !self.is_replicated && requested & idle & !avoid == requested;
        if healthy {
            let fetched = (0..self.states.len()).filter(|p| has(requested, *p));
            return fetched.map(|position| self.fetch(position)).collect();
        }
        let first = if self.is_replicated { 0 } else { requested & idle & !avoid };
        self.fill(first, avoid)
    }

    /// Fetches `first`, then more positions up to the number needed: open streams first, `avoid` last.
    fn fill(&mut self, first: PositionMask, avoid: PositionMask) -> Vec<PlanCommand> {
        let mut commands = Vec::new();
        for group in [first, self.open_streams & !avoid, !avoid, PositionMask::MAX] {
            for position in self.order.clone() {
                let active = self.mask(|s| matches!(s, FetchState::Pending | FetchState::Ready(_)));
                let enough = active.count_ones() as usize >= self.needed;
                if has(group, position) && self.states[position] == FetchState::Idle && !enough {
                    commands.push(self.fetch(position));
                }
            }
        }
        if commands.is_empty() {
            commands.extend(self.next());
        }
        commands
    }

    fn fetch(&mut self, position: usize) -> PlanCommand {
        self.states[position] = FetchState::Pending;
        PlanCommand::Fetch(position)
    }

    /// Processes an event, and returns the next commands.
    pub fn handle(&mut self, event: PlanEvent) -> Vec<PlanCommand> {
        match event {
            PlanEvent::Received { position, stripe_crc } => {
                self.states[position] = FetchState::Ready(stripe_crc);
            }
            PlanEvent::Lost { position, reason } => {
                self.states[position] = FetchState::Excluded(reason);
                self.open_streams &= !(1 << position);
            }
            PlanEvent::Hedge => return self.fetch_one_more().into_iter().collect(),
            PlanEvent::Mismatch => {}
            PlanEvent::Retry(positions) => {
                for (position, state) in self.states.iter_mut().enumerate() {
                    if has(positions, position) && matches!(state, FetchState::Excluded(_)) {
                        *state = FetchState::Idle;
                    }
                }
            }
        }
        self.next()
    }

    /// The positions that are excluded because they were slow or unreachable.
    pub fn slow(&self) -> PositionMask {
        self.mask(|s| s == FetchState::Excluded(ExclusionReason::Slow))
    }

    /// Finishes the stripe. Excludes the requested positions that have not arrived as slow, and returns them.
    pub fn end(&mut self) -> PositionMask {
        let late_positions =
            self.pending() & if self.is_replicated { PositionMask::MAX } else { self.requested };
        for (position, state) in self.states.iter_mut().enumerate() {
            if has(late_positions, position) {
                *state = FetchState::Excluded(ExclusionReason::Slow);
            }
        }
        late_positions
    }

    /// Excludes positions as missing or corrupt.
    pub fn exclude_as_lost(&mut self, positions: PositionMask) {
        for (position, state) in self.states.iter_mut().enumerate() {
            if has(positions, position) {
                *state = FetchState::Excluded(ExclusionReason::Lost);
            }
        }
        self.open_streams &= !positions;
    }

    /// The positions whose fetches are pending.
    pub fn pending(&self) -> PositionMask {
        self.mask(|s| s == FetchState::Pending)
    }

    /// The positions whose fragments have arrived.
    pub fn ready(&self) -> PositionMask {
        self.mask(|s| matches!(s, FetchState::Ready(_)))
    }

    fn next(&mut self) -> Vec<PlanCommand> {
        let ready = self.ready();
        if self.is_replicated {
            if ready != 0 {
                return self.done(ready, PlanCommand::Direct(ready.trailing_zeros() as usize));
            }
        } else if ready & self.requested == self.requested {
            return self.done(ready, PlanCommand::Direct(0));
        } else if let Some(mask) = self.untried_combination() {
            self.tried_combinations.insert(mask);
            return self.done(ready, PlanCommand::Decode(mask));
        }
        let excluded = self.mask(|s| matches!(s, FetchState::Excluded(_)));
        let pending = self.pending();
        // No other position is needed while all requested fragments may still arrive.
        let may_arrive = pending != 0 && self.requested & excluded == 0 && !self.is_replicated;
        let available = (ready | pending).count_ones() as usize;
        // Enough fragments have arrived, but no combination of them decodes correctly.
        let is_stuck = pending == 0 && available >= self.needed;
        if may_arrive || (available >= self.needed && !is_stuck) {
            return Vec::new();
        }
        let shortfall = if is_stuck { 1 } else { self.needed - available };
        let more: Vec<_> = (0..shortfall).map_while(|_| self.fetch_one_more()).collect();
        if more.is_empty() && pending == 0 {
            return vec![PlanCommand::Exhausted];
        }
        more
    }

    fn done(&mut self, ready: PositionMask, command: PlanCommand) -> Vec<PlanCommand> {
        self.open_streams = ready;
        vec![command]
    }

    fn fetch_one_more(&mut self) -> Option<PlanCommand> {
        let idle = |p: &&usize| self.states[**p] == FetchState::Idle;
        let position = *self.order.iter().find(idle)?;
        Some(self.fetch(position))
    }

    /// An untried set of `needed` fragments that have the same stripe checksum.
    fn untried_combination(&self) -> Option<PositionMask> {
        if self.tried_combinations.len() >= MAX_COMBINATIONS {
            return None;
        }
        let checksums: BTreeSet<u32> = self
            .states
            .iter()
            .filter_map(|s| if let FetchState::Ready(crc) = s { Some(*crc) } else { None })
            .collect();
        checksums.into_iter().find_map(|crc| {
            let group = self.mask(|s| s == FetchState::Ready(crc));
            subsets(group, self.needed).find(|mask| !self.tried_combinations.contains(mask))
        })
    }
}

/// The subsets of a set that have `count` elements, in lexicographic order.
fn subsets(of: PositionMask, count: usize) -> impl Iterator<Item = PositionMask> {
    let elements: Vec<u32> = (0..PositionMask::BITS).filter(|p| of >> p & 1 == 1).collect();
    let mut chosen: Option<Vec<usize>> =
        (count <= elements.len() && count > 0).then(|| (0..count).collect());
    std::iter::from_fn(move || {
        let current = chosen.clone()?;
        chosen = successor(current.clone(), elements.len());
        Some(current.iter().fold(0, |mask, at| mask | 1 << elements[*at]))
    })
}

/// The next combination of indices in lexicographic order.
fn successor(mut choice: Vec<usize>, places: usize) -> Option<Vec<usize>> {
    let count = choice.len();
    let at = (0..count).rev().find(|at| choice[*at] < places - count + at)?;
    choice[at] += 1;
    for next in at + 1..count {
        choice[next] = choice[next - 1] + 1;
    }
    Some(choice)
}

#[cfg(test)]
mod tests;
