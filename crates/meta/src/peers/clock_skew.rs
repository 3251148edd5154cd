//! Detects clock skew against a node's peers.
//!
//! The leader's clock advances a partition's log time, the timestamp of its commands, which never goes back. A clock
//! far ahead would permanently move versions, leases and expiry times into the future. No node knows the true time, but
//! the median of all clocks lies between two correct ones as long as most are correct.

use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How far a clock may be from the median.
const MAX_SKEW: Duration = Duration::from_secs(5);

/// How far a joining node's clock may be from the cluster's time.
pub const MAX_JOIN_SKEW: Duration = Duration::from_secs(1);

/// How long a peer's clock reading stays valid: many heartbeats.
const READING_LIFETIME: Duration = Duration::from_secs(10);

/// How far a reading may lag behind another before its message is suspected of a delay, in microseconds.
const MAX_LAG: u64 = 1_000_000;

/// How long a peer's readings must lag by the same amount to show that its clock went back.
const CONFIRM_AFTER: Duration = Duration::from_secs(2);

/// The peers' clock readings.
#[derive(Debug, Default)]
pub struct PeerClocks {
    readings: BTreeMap<u64, Reading>,
    /// The readings that may come from delayed messages.
    unconfirmed: BTreeMap<u64, Reading>,
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    /// Microseconds since 1970.
    clock: u64,
    received: Instant,
    /// Whether this node's clock was within [`MAX_SKEW`] of the reading when it arrived.
    agreed: bool,
}

impl Reading {
    /// The peer's clock at a later moment.
    fn at(&self, now: Instant) -> u64 {
        self.clock.saturating_add(now.duration_since(self.received).as_micros() as u64)
    }
}

/// The skew of a clock that is too far from the median.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockSkew {
    /// How far the clock is ahead of the median, in microseconds; negative if it is behind.
    pub ahead: i64,
    /// The number of clocks that were compared, including this node's.
    pub clocks: usize,
}

impl ClockSkew {
    /// Whether enough clocks were compared to identify the wrong one. Two are not enough.
    pub fn is_certain(&self) -> bool {
        self.clocks > 2
    }
}

impl PeerClocks {
    /// Records a peer's clock reading from a message that just arrived.
    ///
    /// A message that has waited, for example while this process was suspended, looks like a clock that went back. So a
    /// reading that lags behind both `own_clock` and the peer's previous reading counts only once later ones confirm it.
    /// Until then the previous reading stays valid, and still reveals a jump of this node's clock.
    pub fn record(&mut self, node: u64, clock: u64, own_clock: u64, now: Instant) {
        let agreed = u128::from(clock.abs_diff(own_clock)) <= MAX_SKEW.as_micros();
        let mut reading = Reading { clock, received: now, agreed };
        if let Some(expected) = self.expected_clock(node, now)
            && expected.min(own_clock).saturating_sub(clock) > MAX_LAG
            && !self.confirm(node, reading)
        {
            // The message may have been delayed, so the previous reading is carried forward.
            reading = Reading { clock: expected, received: now, agreed: true };
        } else {
            self.unconfirmed.remove(&node);
        }
        self.readings.insert(node, reading);
    }

    /// What a peer's clock should read `now`, by its previous reading. `None` if that reading disagreed with this
    /// node's clock: the peer may have been corrected long ago, so its old reading must not vouch for this node.
    fn expected_clock(&self, node: u64, now: Instant) -> Option<u64> {
        let previous = self.readings.get(&node)?;
        previous.agreed.then(|| previous.at(now))
    }

    /// Notes a lagging reading. Returns whether the peer's readings have lagged by that amount for long enough.
    fn confirm(&mut self, node: u64, reading: Reading) -> bool {
        let first = self.unconfirmed.entry(node).or_insert(reading);
        let has_lag_changed = first.at(reading.received).abs_diff(reading.clock) > MAX_LAG;
        if has_lag_changed {
            *first = reading;
        }
        reading.received.duration_since(first.received) >= CONFIRM_AFTER
    }

    /// Whether the peer's last message may have been delayed.
    pub fn is_unconfirmed(&self, node: u64) -> bool {
        self.unconfirmed.contains_key(&node)
    }

    /// Returns the skew if `own_clock` is too far from the median. With an even number of clocks it must be near
    /// both middle ones, because either could be wrong.
    pub fn skew(&self, own_clock: u64, now: Instant) -> Option<ClockSkew> {
        // How far `own_clock` is ahead of each clock, beginning with itself.
        let mut offsets: Vec<i64> = vec![0];
        for reading in self.readings.values() {
            if now.duration_since(reading.received) <= READING_LIFETIME {
                let offset = i128::from(own_clock) - i128::from(reading.at(now));
                offsets.push(offset.clamp(i64::MIN.into(), i64::MAX.into()) as i64);
            }
        }
        offsets.sort_unstable();
        let clocks = offsets.len();
        let middle = [offsets[(clocks - 1) / 2], offsets[clocks / 2]];
        let ahead = middle.into_iter().max_by_key(|offset| offset.unsigned_abs())?;
        let is_skewed = u128::from(ahead.unsigned_abs()) > MAX_SKEW.as_micros();
        is_skewed.then_some(ClockSkew { ahead, clocks })
    }

    /// Returns the median time if `own_clock` is known to be skewed; otherwise `own_clock`.
    pub fn correct(&self, own_clock: u64, now: Instant) -> u64 {
        match self.skew(own_clock, now) {
            Some(skew) if skew.is_certain() => {
                own_clock.saturating_add_signed(skew.ahead.saturating_neg())
            }
            _ => own_clock,
        }
    }
}

impl std::fmt::Display for ClockSkew {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seconds = self.ahead.unsigned_abs() as f64 / 1e6;
        let direction = if self.ahead >= 0 { "ahead of" } else { "behind" };
        let others = diagnosis::words::format_count(self.clocks as u64 - 1, "other metadata node");
        write!(
            f,
            "its clock is {seconds:.1} s {direction} that of {others}; synchronise the clocks of all nodes"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_700_000_000_000_000;
    const SECOND: i64 = 1_000_000;

    /// The skew of a node whose clock reads noon, if its peers are ahead by these numbers of seconds.
    fn skew_with(peers: &[i64]) -> Option<i64> {
        let (mut clocks, now) = (PeerClocks::default(), Instant::now());
        for (node, ahead) in peers.iter().enumerate() {
            clocks.record(node as u64, NOON.checked_add_signed(ahead * SECOND).unwrap(), NOON, now);
        }
        clocks.skew(NOON, now).map(|skew| skew.ahead / SECOND)
    }

    #[test]
    fn skew_is_measured_against_the_median() {
        for (peers, ahead) in [
            (&[][..], None),
            (&[5], None),
            (&[6], Some(-6)),
            (&[-6], Some(6)),
            (&[0, 3600], None),
            (&[-3600, 3600], None),
            (&[6, 3600], Some(-6)),
            (&[-6, -7], Some(6)),
            (&[0, 0, 100, 100], None),
            (&[6, 7, 8, 0], Some(-6)),
            (&[0, 100, 100], Some(-100)),
        ] {
            assert_eq!(skew_with(peers), ahead, "{peers:?}");
        }
    }

    #[test]
    fn a_clock_is_corrected_only_with_two_peers() {
        let start = Instant::now();
        let mut clocks = PeerClocks::default();
        clocks.record(1, NOON, NOON, start);
        let ahead = NOON + 7200 * SECOND as u64;
        assert_eq!(clocks.correct(ahead, start), ahead, "either may be right");
        clocks.record(2, NOON, NOON, start);
        assert_eq!(clocks.correct(ahead, start), NOON);
        assert_eq!(clocks.correct(NOON - 7200 * SECOND as u64, start), NOON);
        assert_eq!(clocks.correct(NOON + 4 * SECOND as u64, start), NOON + 4 * SECOND as u64);
    }

    /// Both peers send at each step `(elapsed, peers' reading, own clock)`, in seconds. Returns the skew after each.
    fn skews(steps: &[(u64, u64, u64)]) -> Vec<Option<i64>> {
        let mut clocks = PeerClocks::default();
        let start = Instant::now();
        let mut skews = Vec::new();
        for &(elapsed, reading, own) in steps {
            let now = start + Duration::from_secs(elapsed);
            let own_clock = NOON + own * SECOND as u64;
            for node in [1, 2] {
                clocks.record(node, NOON + reading * SECOND as u64, own_clock, now);
            }
            skews.push(clocks.skew(own_clock, now).map(|skew| skew.ahead / SECOND));
        }
        skews
    }

    #[test]
    fn delayed_messages_show_no_skew() {
        let suspended = [(0, 0, 0), (25, 0, 25), (25, 12, 25), (25, 25, 25)];
        assert_eq!(skews(&suspended), [None; 4]);
        let suspended_twice = [(0, 0, 0), (25, 0, 25), (50, 1, 50), (50, 50, 50)];
        assert_eq!(skews(&suspended_twice), [None; 4]);
    }

    #[test]
    fn a_wrong_clock_is_not_taken_for_a_delay() {
        assert_eq!(skews(&[(0, 0, 60)]), [Some(60)], "wrong from the start");
        assert_eq!(skews(&[(0, 0, 0), (1, 1, 61)]), [None, Some(60)], "a jump");
        assert_eq!(skews(&[(0, 0, 0), (25, 0, 85)]), [None, Some(60)], "a jump while suspended");
        assert_eq!(
            skews(&[(0, 60, 0), (25, 25, 85)]),
            [Some(-60), Some(60)],
            "after the peers were wrong"
        );
        let peers_go_back = [(0, 60, 60), (1, 1, 61), (2, 2, 62), (3, 3, 63), (4, 4, 64)];
        assert_eq!(skews(&peers_go_back), [None, None, None, Some(60), Some(60)]);
        assert_eq!(skews(&[(0, 60, 60), (1, 1, 1)]), [None; 2], "all go back together");
    }

    #[test]
    fn readings_are_extrapolated_and_expire() {
        let (mut clocks, start) = (PeerClocks::default(), Instant::now());
        clocks.record(1, NOON, NOON, start);
        let later = start + Duration::from_secs(9);
        assert_eq!(clocks.skew(NOON + 9_000_000, later), None);
        let skew = clocks.skew(NOON, later).unwrap();
        assert_eq!(skew, ClockSkew { ahead: -9 * SECOND, clocks: 2 });
        let text = skew.to_string();
        assert!(
            text.starts_with("its clock is 9.0 s behind that of 1 other metadata node;"),
            "{text}"
        );
        assert_eq!(clocks.skew(NOON, start + READING_LIFETIME + Duration::from_millis(1)), None);
    }
}
