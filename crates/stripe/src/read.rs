//! Reads a metachunk although chunks are missing, slow or corrupt. GETs and rebuilds share this code.
//!
//! - [`StripeReader`]: the read loop. Its caller supplies the [`ChunkSources`] and the hedging timer.
//! - [`ReadPlan`]: decides for each stripe which fragments to fetch, and when to decode from which.
//! - [`BlockBuffer`]: cuts the slices of one chunk into blocks, and verifies each.
//! - [`StripeDecoder`]: decodes a stripe from any k fragments, and verifies the result.
//! - [`ChunkLoss`]: why a chunk cannot be read.

mod blocks;
mod decode;
mod loss;
mod plan;
mod reader;

pub use blocks::{BlockBuffer, Fragment};
pub use decode::StripeDecoder;
pub use loss::{ChunkLoss, ConnectionFault};
pub use plan::{ExclusionReason, PlanCommand, PlanEvent, PositionMask, ReadPlan, has};
pub use reader::{ChunkSources, ChunkStream, StripeData, StripeReader};
