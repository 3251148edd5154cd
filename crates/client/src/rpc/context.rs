//! The state that all clones of a client share.

use crate::{
    counters::Counters,
    memory::TransferMemory,
    rpc::{chunk_servers::ChunkClient, metadata::MetadataRpc},
};
use model::{AccountName, ContainerId, ContainerName};
use multimd5::Hashers;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};

pub(crate) struct ClientContext {
    pub(crate) metadata: Arc<MetadataRpc>,
    pub(crate) chunk_servers: Arc<ChunkClient>,
    pub(crate) memory: TransferMemory,
    pub(crate) hashers: Option<Hashers>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) container_names: Arc<NameCache>,
    pub(crate) defaults: UploadDefaults,
}

/// Upload defaults, which each upload can override.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UploadDefaults {
    pub(crate) md5: bool,
    pub(crate) autocreate: bool,
}

impl ClientContext {
    /// The MD5 threads, started on first use.
    pub(crate) fn hashers(&self) -> Hashers {
        self.hashers.clone().unwrap_or_else(Hashers::of_the_process)
    }
}

/// A cache of container names by ID.
#[derive(Default)]
pub(crate) struct NameCache(pub(crate) Mutex<BTreeMap<ContainerId, (AccountName, ContainerName)>>);
