//! The clock and the randomness of a gateway. A simulation brings its own.

use client::Client;
use std::{fmt, sync::Arc};

/// The clock, in microseconds since 1970.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Fills a buffer with random bytes.
pub type Random = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// The clock and the randomness of a gateway. Cheap to clone.
#[derive(Clone)]
pub struct Seams {
    /// The clock.
    pub clock: Clock,
    /// Random bytes.
    pub random: Random,
}

impl Seams {
    /// Those of the system.
    pub fn of_the_system() -> Self {
        let now = || jiff::Timestamp::now().as_microsecond().try_into().unwrap_or(0);
        let fill = |buffer: &mut [u8]| rand::Rng::fill_bytes(&mut rand::rng(), buffer);
        Self { clock: Arc::new(now), random: Arc::new(fill) }
    }

    /// Those of the system, with the cluster's time wherever the system's clock is off: the store
    /// judges by it when an object expires.
    pub fn of_the_cluster(client: &Client) -> Self {
        let system = Self::of_the_system();
        let (clock, cluster) = (system.clock, client.cluster());
        Self { clock: Arc::new(move || cluster.time(clock())), ..system }
    }

    /// Microseconds since 1970, now.
    pub(crate) fn now_micros(&self) -> u64 {
        (self.clock)()
    }

    /// Seconds since 1970, now.
    pub(crate) fn now_seconds(&self) -> u64 {
        self.now_micros() / 1_000_000
    }

    /// `N` random bytes.
    pub(crate) fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.random)(&mut bytes);
        bytes
    }
}

impl fmt::Debug for Seams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seams(..)")
    }
}
