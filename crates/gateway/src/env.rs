//! The gateway's clock and random source, which a simulation replaces.

use client::Client;
use model::{Clock, Random};
use operator::ClientExt;
use std::{fmt, sync::Arc};

/// The gateway's clock and random source. Cheap to clone.
#[derive(Clone)]
pub struct GatewayEnv {
    pub clock: Clock,
    /// Random bytes.
    pub random: Random,
}

impl GatewayEnv {
    /// The system's clock and random source.
    pub fn system() -> Self {
        let now = || jiff::Timestamp::now().as_microsecond().try_into().unwrap_or(0);
        let fill = |buffer: &mut [u8]| rand::Rng::fill_bytes(&mut rand::rng(), buffer);
        Self { clock: Arc::new(now), random: Arc::new(fill) }
    }

    /// Like `system`, but uses the cluster's time if the system clock is off, since objects expire by the cluster's
    /// time.
    pub fn with_cluster_time(client: &Client) -> Self {
        let system = Self::system();
        let (clock, cluster) = (system.clock, client.cluster());
        Self { clock: Arc::new(move || cluster.time(clock())), ..system }
    }

    /// The current time in microseconds since 1970.
    pub fn now_micros(&self) -> u64 {
        (self.clock)()
    }

    /// The current time in seconds since 1970.
    pub fn now_seconds(&self) -> u64 {
        self.now_micros() / 1_000_000
    }

    /// `N` random bytes.
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.random)(&mut bytes);
        bytes
    }
}

impl fmt::Debug for GatewayEnv {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GatewayEnv(..)")
    }
}
