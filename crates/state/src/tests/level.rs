//! All feature levels by name, for the tests of old entries and of upgrades.

pub(super) use model::level::*;

/// The level of a partition that was never raised, as in release 0.1.
pub(super) const FIRST: u32 = 0;
pub(super) const ACCESS_KEYS: u32 = 5;
pub(super) const EVENTS: u32 = 8;
pub(super) const SMALL_OBJECTS: u32 = 9;
pub(super) const MAINTENANCE: u32 = 10;
pub(super) const MEMBERS: u32 = 11;
pub(super) const QUOTAS: u32 = 12;
pub(super) const TOUCHES: u32 = 12;
pub(super) const REENCODING: u32 = 12;
pub(super) const IAM: u32 = 12;
pub(super) const REPLICATION: u32 = 12;
pub(super) const KEPT_REDUNDANCY: u32 = 13;
pub(super) const UNUSED_KMS_KEYS: u32 = 13;
pub(super) const DATES: u32 = 13;
pub(super) const SUSPENSIONS: u32 = 13;
pub(super) const BUCKET_NAMES: u32 = 13;
pub(super) const HEALING: u32 = 13;
pub(super) const WRITERS: u32 = 13;
pub(super) const SITES: u32 = 13;
pub(super) const SETS: u32 = 13;
pub(super) const NEWER_VOLUMES: u32 = 14;
pub(super) const SEPARATE_DOWNTIMES: u32 = 14;
pub(super) const ONE_WRITER: u32 = 14;
