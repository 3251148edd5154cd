//! Conversions with the proposer's verdict on their redundancy.

use super::{
    pack::{StorePack, Unpack},
    reencode::{FinishTransition, ReplaceExtent},
};
use model::BlobId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A command that gives stored data another encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conversion {
    /// [`Command::ReplaceExtent`](crate::Command::ReplaceExtent).
    ReplaceExtent(Box<ReplaceExtent>),
    /// [`Command::StorePack`](crate::Command::StorePack).
    StorePack(Box<StorePack>),
    /// [`Command::Unpack`](crate::Command::Unpack).
    Unpack(Box<Unpack>),
    /// [`Command::FinishTransition`](crate::Command::FinishTransition), which renames the policy of inline data.
    FinishTransition(FinishTransition),
}

/// A conversion whose effect on redundancy does not follow from the parity of its codes. It involves
/// a provider, hosts or inline data, so the proposer has consulted the cluster map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RatedConversion {
    pub conversion: Conversion,
    /// The extents and packs whose data would get less redundancy. [`BlobId::NONE`] stands for inline data.
    pub weakened: BTreeSet<BlobId>,
}
