//! Connections to the other metadata nodes, one per address.

use crate::raft::MESSAGE_BYTES;
use model::Error;
use parking_lot::Mutex;
use proto::v1::{
    directory_client::DirectoryClient, membership_client::MembershipClient,
    peer_client::PeerClient, upkeep_client::UpkeepClient, volumes_client::VolumesClient,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::service::interceptor::InterceptedService;
use transport::{AccessKey, Authenticated, Channel, Connect};

/// A connection that shows the cluster's key.
pub type PeerConnection = InterceptedService<Channel, Authenticated>;
/// A client of the `Peer` service.
pub type PeerChannel = PeerClient<PeerConnection>;

/// How long a call may take that sets no deadline of its own.
const DEADLINE: Duration = Duration::from_secs(30);

/// How long a chunk server may work on a call: longer than any deadline that goes with one.
const CHUNK_DEADLINE: Duration = Duration::from_secs(5 * 60);

/// The largest message between peers: a batch of log entries and its framing.
const MAX_MESSAGE_BYTES: usize = 32 * 1024 * 1024;

/// Connections by address. Shared by all partitions.
pub struct Peers {
    connector: Arc<dyn Connect>,
    key: AccessKey,
    /// By address, and by how long a call may take.
    channels: Mutex<BTreeMap<(String, Duration), PeerConnection>>,
    /// By address: the bytes of log entries that may still set out for it.
    windows: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Peers {
    /// No connection yet.
    pub fn new(connector: Arc<dyn Connect>, key: AccessKey) -> Self {
        Self { connector, key, channels: Mutex::default(), windows: Mutex::default() }
    }

    /// Waits until so many bytes of log entries may travel to a peer. Partitions take turns.
    pub async fn reserve(&self, address: &str, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let open = || Arc::new(Semaphore::new(MESSAGE_BYTES));
        let window = self.windows.lock().entry(address.to_owned()).or_insert_with(open).clone();
        window.acquire_many_owned(bytes.min(MESSAGE_BYTES) as u32).await.ok()
    }

    fn connection(&self, address: &str, deadline: Duration) -> Result<PeerConnection, Error> {
        let key = (address.to_owned(), deadline);
        if let Some(channel) = self.channels.lock().get(&key) {
            return Ok(channel.clone());
        }
        let channel = transport::channel(self.connector.clone(), address, &self.key, deadline)?;
        self.channels.lock().insert(key, channel.clone());
        Ok(channel)
    }

    /// The peer at an address.
    pub fn get(&self, address: &str) -> Result<PeerChannel, Error> {
        Ok(PeerClient::new(self.connection(address, DEADLINE)?)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// The reports on background work of the peer at an address.
    pub fn upkeep(&self, address: &str) -> Result<UpkeepClient<PeerConnection>, Error> {
        let connection = self.connection(address, DEADLINE)?;
        Ok(UpkeepClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// The service of members of the peer at an address.
    pub fn membership(&self, address: &str) -> Result<MembershipClient<PeerConnection>, Error> {
        Ok(MembershipClient::new(self.connection(address, DEADLINE)?))
    }

    /// The directory service of the peer at an address.
    pub fn directory(&self, address: &str) -> Result<DirectoryClient<PeerConnection>, Error> {
        Ok(DirectoryClient::new(self.connection(address, DEADLINE)?))
    }

    /// The control service of the chunk server at an address. Reading a chunk from a busy disk
    /// takes its time.
    pub fn volumes(&self, address: &str) -> Result<VolumesClient<PeerConnection>, Error> {
        Ok(VolumesClient::new(self.connection(address, CHUNK_DEADLINE)?))
    }
}
