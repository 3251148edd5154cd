//! A request's share of the gateway's memory budget for transfers.
//!
//! A request reserves its peak need, and holds it until the last byte of the response is sent. So a response
//! that has started cannot fail for lack of memory at its next range or segment. Only nested manifests add to
//! the reservation, because their size is not known in advance.
//!
//! No request waits for memory while it holds much. A long list grows its reservation without waiting, or starts again.

use client::{AccountName, UserName};
use model::cost;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, OnceLock},
};
use tokio::sync::OwnedSemaphorePermit;
use transport::{AccountTag, Permit, Tenant};

/// A download or other work up to this size reserves nothing: its connection's buffers are larger.
pub const UNRESERVED_BYTES: u64 = 64 * 1024;

/// The most entries that a gateway asks for in one call. It reads a longer list in several.
pub const PAGE_ENTRIES: u32 = 1000;

/// The memory of such a page with the longest names.
pub const LISTING_BYTES: u64 = 4 << 20;

/// The memory of a parsed manifest, as a multiple of its length.
pub const PARSE_FACTOR: u64 = 4;

/// The most names that a gateway deletes in one call.
const BATCH_NAMES: u64 = 1000;

/// A name in a bulk deletion, with its bucket or its version.
const MAX_NAME_BYTES: u64 = 1300;

/// The copies of such a name: in the call and its retry, on the wire, in the command, and in the audit trail.
const NAME_COPIES: u64 = 8;

/// What a gateway keeps for each name besides its text.
const DELETION_BYTES: u64 = 1024;

/// The memory of a bulk deletion of up to `names` names with up to `text_bytes` in all, without the request's body.
pub fn deletion_bytes(names: u64, text_bytes: u64) -> u64 {
    let names = names.min(BATCH_NAMES);
    let text_bytes = text_bytes.min(names * MAX_NAME_BYTES);
    cost::commands_bytes(names) + names * DELETION_BYTES + text_bytes * NAME_COPIES
}

/// The memory that a request has reserved.
pub struct MemoryReservation {
    remote: IpAddr,
    /// The request's place within its sender's limits of transfers.
    pub(in crate::objects) transfer: OnceLock<Vec<OwnedSemaphorePermit>>,
    /// One permit for each nesting depth of manifests. Most requests have only depth 0.
    pub(in crate::objects) permits: Mutex<BTreeMap<u8, Permit>>,
}

impl MemoryReservation {
    /// An empty reservation for a request from this address.
    pub fn new(remote: IpAddr) -> Arc<Self> {
        Arc::new(Self { remote, transfer: OnceLock::new(), permits: Mutex::default() })
    }

    /// Whether the request has reserved memory.
    pub fn is_held(&self) -> bool {
        !self.permits.lock().is_empty()
    }

    /// Releases all but `bytes`, once the request holds nothing but its response.
    pub fn shrink(&self, bytes: u64) {
        let mut permits = self.permits.lock();
        permits.retain(|depth, _| *depth == 0 && bytes > 0);
        if let Some(permit) = permits.get_mut(&0) {
            permit.shrink(bytes);
        }
    }

    pub(in crate::objects) fn tenant(
        &self,
        user: Option<&UserName>,
        owner: Option<&AccountName>,
    ) -> Tenant {
        match user {
            Some(user) => Tenant::user(user),
            None => Tenant::anonymous(self.remote, AccountTag::of_account(owner)),
        }
    }
}
