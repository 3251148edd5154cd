//! A request's share of the gateway's memory budget for transfers.
//!
//! A request reserves its peak need, and holds it until the last byte of the response is sent. So a response
//! that has started cannot fail for lack of memory at its next range or segment. Only nested manifests add to
//! the reservation, because their size is not known in advance.

use client::{AccountName, UserName};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, OnceLock},
};
use tokio::sync::OwnedSemaphorePermit;
use transport::{AccountTag, Permit, Tenant};

/// A download or a buffered body up to this size reserves nothing: its connection's buffers are larger.
pub const UNRESERVED_BYTES: u64 = 64 * 1024;

/// The memory of a listing page of 1,000 entries, with its response.
pub const LISTING_BYTES: u64 = 1 << 20;

/// The memory of a parsed document, as a multiple of its length.
pub const PARSE_FACTOR: u64 = 4;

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

    pub(in crate::objects) fn tenant(
        &self,
        user: Option<&UserName>,
        owner: Option<&AccountName>,
    ) -> Tenant {
        let tag = |account: &AccountName| AccountTag::of(account.as_str());
        match user {
            Some(user) => {
                Tenant::account(user.account().map_or_else(|| AccountTag::of(user.user()), tag))
            }
            None => Tenant::anonymous(self.remote, owner.map(tag).unwrap_or_default()),
        }
    }
}
