//! Queries of a partition's state. Every answer is bounded, in entries and in bytes; a page that is
//! not the last says where the next one starts.

mod access_key;
mod account;
mod audit;
mod bucket;
mod cluster;
mod compare;
mod container;
mod cursor;
mod expiry;
mod job;
mod list;
mod lost;
mod members;
mod named;
mod object;
mod pack;
mod parts;
mod queue;
mod recount;
mod recovery;
mod revisions;
mod scan;
mod small;
mod status;
mod tables;
mod upload;
mod user;
mod worker;

pub use crate::kv::{
    owner::Owner, pack::PackUse, partition::SmallCounters, repair::Repair, scan::VolumeScan,
};
pub use access_key::{find_access_key, list_access_keys, master_key};
pub(crate) use account::existing as existing_account;
pub use account::{list_accounts, list_containers, show_account};
pub use audit::{audit_small, small_contents};
pub use bucket::{claim, document};
pub use cluster::{cluster_map, volume_by_identity};
pub use compare::{Comparison, Held, Stray, Verdict, compare, judge, judge_queued};
pub use container::{
    find_container, find_containers, list_objects, list_snapshot_target, named_policies,
    show_container, show_snapshot_target,
};
pub use expiry::{ExpiryCursor, ExpiryPage, expired, expiry_entries};
pub use job::{due_jobs, events, jobs, jobs_of};
pub use lost::{
    RepairRow, entry_for, least_survivable, lost_volumes, queued_chunks, queued_positions,
    queued_repair, rebuilds, repair_row, repaired_version,
};
pub use members::{bad_token, members, token};
pub use named::named_chunks;
pub use object::{
    ExtentOutline, Outline, blob_owner, find_chunk, is_barred, locate, locate_any, locate_plain,
    outline, resolve_content, rows, show_object,
};
pub(crate) use object::{drained as drained_object, missing as missing_object};
pub use pack::{StoredPack, find_pack, pack_contents, packs, worn_packs};
pub use parts::{LocatedPart, WantedParts, locate_parts};
pub use queue::{
    DueDeletion, OutboxBatch, QueuedRepair, due_deletions, first_leftover, inbound_mark, outbox,
    repairs, undelivered,
};
pub use recount::Recount;
pub use recovery::{Inventory, adoptions, is_unclaimed, listed_containers, recovery};
pub use revisions::replaced_bytes;
pub use scan::{ScanPage, scan_packs, scan_parts, scan_volume, volume_scan, volume_scans};
pub use small::{
    SmallContent, SmallSource, WaitingContent, oldest_waiting, small_content, small_source,
    waiting, waiting_content,
};
pub use status::{Status, compute_state_hash, recorded_reply, state_hash, status};
pub use tables::{TableCursor, TablePage, tables};
pub use upload::{list_parts, list_uploads, replaced_part_bytes};
pub use user::{find_user, list_users};
pub use worker::{passes, worker_settings};

/// Most entries of a page.
pub const MAX_PAGE_ENTRIES: u32 = 10_000;

/// Most bytes of a page, as entries are counted.
pub const MAX_PAGE_BYTES: usize = 8 << 20;
