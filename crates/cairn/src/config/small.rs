//! The settings for small contents and their packs.

use crate::{arguments::Founding, failure::usage};
use model::MAX_SMALL_BYTES;
use std::{ops::RangeInclusive, time::Duration};

/// A shorter wait writes a pack for every few contents. A longer one comes close to the ten minutes
/// after which the status reports that packing has stalled.
const PACK_AFTER: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_secs(300);

/// Refuses settings that are out of bounds.
pub fn check(settings: &Founding) -> anyhow::Result<()> {
    if let Some(bytes) = settings.small_bytes.filter(|bytes| bytes.0 > MAX_SMALL_BYTES) {
        let (most, bytes) = (MAX_SMALL_BYTES >> 10, bytes.0);
        return Err(usage!("--small-bytes (small_bytes) is at most {most}KiB, not {bytes} bytes"));
    }
    if let Some(wait) = settings.pack_after.filter(|wait| !PACK_AFTER.contains(&wait.0)) {
        let (least, most) = PACK_AFTER.into_inner();
        return Err(usage!("--pack-after (pack_after) is {least:?} to {most:?}, not {:?}", wait.0));
    }
    if settings.pack_grace.is_some_and(|grace| grace.0 > meta::Config::MAX_PACK_GRACE) {
        let hours = meta::Config::MAX_PACK_GRACE.as_secs() / 3600;
        return Err(usage!("--pack-grace (pack_grace) is at most {hours}h"));
    }
    Ok(())
}

/// The packer's defaults under the operator's settings.
pub fn packer(settings: &Founding) -> packer::Config {
    let default = packer::Config::default();
    let longest_wait = settings.pack_after.map_or(default.longest_wait, |wait| wait.0);
    packer::Config { longest_wait, ..default }
}
