//! Queries of a partition's state. Every response is limited in entries and in bytes; every page but the
//! last has a cursor for the next.

mod access_key;
mod account;
mod audit;
mod bucket;
mod chunk_maps;
mod cluster;
mod container;
mod cursor;
mod expiry;
mod iam;
mod inline;
mod job;
mod list;
mod members;
mod object;
mod pack;
mod parts;
mod queue;
mod reconcile;
mod recount;
mod recovery;
mod reencode;
mod repair;
mod replication;
mod revisions;
mod scan;
mod status;
mod upload;
mod user;
mod worker;

pub use crate::kv::containers::irreversible::IrreversibleChange;
pub use crate::kv::{
    admin::goal::FormerCode,
    chunks::{owner::BlobOwner, repair::RepairRecord, scan::VolumeScan},
    packs::pack::PackUse,
    partition::SmallCounters,
};
pub use access_key::{
    EncryptedVersion, encrypted_versions, find_access_key, list_access_keys, master_key,
};
pub(crate) use account::existing as existing_account;
pub use account::{
    account_quota, account_usage, are_quotas_marked, has_quota_mark, list_accounts,
    list_containers, show_account,
};
pub use audit::{audit_small, small_objects};
pub use bucket::{bucket_configuration, claim, oldest_container};
pub use cluster::{
    cluster_map, former_codes, goals, is_default_chosen, map_epoch, newer_volumes, volume_starts,
};
pub use container::{
    bucket_usage, bucket_usages, find_container, find_containers, irreversible_changes,
    list_objects, list_objects_with_writers, list_snapshot_target, lost_history, may_have_blobs,
    policies_in_use, search_objects, show_container, show_snapshot_target, unfinished_snapshot,
};
pub use expiry::{ExpiryCursor, ExpiryPage, delayed_expiry, expired, expiry_entries};
pub use iam::{
    account_of, collect_object_grantees, find_identity, find_kms_key, holder_names, holders,
    identity_names, is_logged_out, list_identities, list_kms_keys, numbered_accounts,
    policies_bind, resolve_principal, share_links,
};
pub use job::{
    EventQueue, due_jobs, event_queue, events, events_after, former_rules, jobs, jobs_of,
};
pub use members::{invalid_token, members, set_layout, token};
pub(crate) use object::extents_of;
pub use object::{
    ExtentOutline, VersionOutline, apply_earlier_attributes, blob_owner, data_modified, encryption,
    find_chunk, has_mirror_hash, has_tombstone, list_extents, locate, locate_any, metachunks,
    overhead, referenced_bytes, resolve_content, show_object,
};
pub use reconcile::{
    ChunkVerdict, ListedChunks, ReconcileResult, StrayChunk, find_metachunk, is_abandoned, judge,
    judge_queued, reconcile_chunks,
};
pub use repair::{
    RepairMetachunk, entry_for, least_tolerance, lost_volumes, metachunk_of_repair, queued_chunks,
    queued_positions, queued_repair, rebuilds, repaired_version,
};

pub use chunk_maps::{
    ChunkMapCursor, ChunkMapPage, chunk_maps, chunk_maps_between, chunk_maps_of_records,
    has_chunk_maps, referenced_chunks,
};
pub use inline::{
    SmallObjectInfo, SmallSource, UnpackedObject, inline_object, inline_objects, oldest_unpacked,
    small_object, small_source,
};
pub use pack::{StoredPack, find_pack, fragmented_packs, pack_objects, packs};
pub use parts::{LocatedPart, PartRange, locate_parts};
pub use queue::{
    DueDeletion, OutboxBatch, QueuedRepair, deleted_blobs, due_deletions, earliest_orphan_due,
    orphan_parts, outbox, repairs, undelivered,
};
pub use recount::ContainerRecount;
pub use recovery::{
    DataOwner, Holder, LostCandidate, RecordInventory, adoptions, is_deleted_since_restore,
    is_part_of_open_upload, is_unclaimed, listed_containers, lost_candidates, owners_of_data,
    recovery, recovery_note,
};
pub(crate) use reencode::OwnedExtent;
pub use reencode::{
    Adoptable, ExtentSource, Transition, VersionContent, adoptable, blob_extent, extent_source,
    lock_and_policy, transition, transitions, version_content,
};
pub use replication::sites::{
    LocalItem, account_mirror, bucket_site, check_not_being_fenced, check_not_fenced, effects,
    fenced_source, has_unshared_secret, is_foreign_key, is_in_account_mirror, local_changes,
    restrictions, shared_item, shared_source, shared_states, sites, unsettled_fences,
};
pub use replication::{
    alias, audit_replication, changes, container_role, event_alias, replica, replica_session,
    replicas, replication, replication_state, replications, resolve_alias, version_details,
    without_idle_sources,
};
pub use revisions::replaced_bytes;
pub use scan::{ScanPage, scan_packs, scan_parts, scan_volumes, volume_scan, volume_scans};
pub use status::{
    PartitionSummary, clock_jump, clock_steps, compute_state_hash, date_at, has_clock_steps,
    recorded_reply, state_hash, status,
};
pub use upload::{completed_version, list_parts, list_uploads, replaced_part_bytes};
pub use user::{
    are_grants_suspended, find_user, is_account_suspended, list_users, suspended_accounts,
    user_suspension,
};
pub use worker::{passes, worker_settings};

/// Maximum number of entries of a page.
pub const MAX_PAGE_ENTRIES: u32 = 10_000;

/// Maximum size of a page in bytes, by the estimated sizes of its entries.
pub const MAX_PAGE_BYTES: usize = 8 << 20;
