//! Random settings for small objects.

use crate::random::Rng;
use model::MAX_SMALL_BYTES;
use std::time::Duration;

/// The settings of all metadata nodes and their packers.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The maximum size of a small object. 0 disables small objects.
    pub small_bytes: u64,
    /// Packs hold a few objects, and are compacted within seconds.
    pub packer: packer::Config,
}

impl Settings {
    /// Outside the small-object scenario, a quarter of the seeds store all data as chunks.
    pub fn new(mut rng: Rng, small_scenario: bool) -> Self {
        let limits = [0, 1000, 16 << 10, MAX_SMALL_BYTES];
        let small_bytes = limits[rng.within(if small_scenario { 2..4 } else { 0..4 }) as usize];
        let pack_bytes = 4096 << rng.below(4);
        let moves_per_command = [1, 2, 2, 512][rng.below(4) as usize];
        let mut millis = |range| Duration::from_millis(rng.within(range));
        let packer = packer::Config {
            pack_bytes,
            early_bytes: pack_bytes / 2,
            early_wait: millis(100..400),
            longest_wait: millis(200..1500),
            check_interval: millis(20..100),
            retry_pause: millis(100..400),
            review_every: millis(200..800),
            sparse_wait: millis(100..1000),
            removed_wait: millis(300..2000),
            moves_per_command,
            // One metachunk of the simulated policies.
            segment_bytes: 128 << 10,
        };
        Self { small_bytes, packer }
    }

    /// The settings of one of two sites, which often disagree on what is small. Packs are rare, to save time.
    pub fn for_site(rng: Rng) -> Self {
        let mut settings = Self::new(rng, false);
        let packer = &mut settings.packer;
        packer.check_interval *= 8;
        packer.longest_wait *= 4;
        packer.review_every *= 8;
        settings
    }
}
