//! Estimates of the memory that a metadata call takes, at the node and at its caller. Gateways and metadata nodes both
//! reserve by them.

use crate::MAX_PARTS;

/// How many commands of one bulk request are proposed at a time. Each round waits for the disks, so the largest request
/// takes only two.
pub const CONCURRENT_COMMANDS: usize = 500;

/// The size at which a page of a listing ends, by the estimated sizes of its entries.
pub const MAX_PAGE_ENTRY_BYTES: usize = 4 << 20;

/// The memory of the largest page: its entries, their messages, and the encoded response.
pub const MAX_PAGE_BYTES: u64 = 3 * MAX_PAGE_ENTRY_BYTES as u64;

/// The future of a command that waits for its result.
const COMMAND_BYTES: u64 = 8 * 1024;

/// An entry with the longest name, in all its forms.
const ENTRY_BYTES: u64 = 4 * 1024;

/// The same with the most properties.
const ENTRY_WITH_METADATA_BYTES: u64 = 256 * 1024;

/// A part of an upload, in all its forms.
const PART_BYTES: u64 = 768;

/// The memory of a bulk request's commands, without their names.
pub fn commands_bytes(commands: u64) -> u64 {
    commands.min(CONCURRENT_COMMANDS as u64) * COMMAND_BYTES
}

/// The memory of a page of up to `limit` objects or containers.
pub fn page_bytes(limit: u32) -> u64 {
    (u64::from(limit) * ENTRY_BYTES).min(MAX_PAGE_BYTES)
}

/// The memory of a page of up to `limit` uploads, or objects with their properties, tags or writers.
pub fn page_with_metadata_bytes(limit: u32) -> u64 {
    (u64::from(limit) * ENTRY_WITH_METADATA_BYTES).min(MAX_PAGE_BYTES)
}

/// The memory of a list of up to `limit` parts.
pub fn parts_bytes(limit: u32) -> u64 {
    u64::from(limit.min(MAX_PARTS)) * PART_BYTES
}
