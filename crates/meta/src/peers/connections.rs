//! Connections to the other metadata nodes, one per address.

use super::{
    outage_log::OutageLog,
    window::{MIN_WINDOW_BYTES, SendWindow},
};
use model::{Error, MoveSettings};
use parking_lot::Mutex;
use proto::v1::{
    buckets_client::BucketsClient, directory_client::DirectoryClient, iam_client::IamClient,
    membership_client::MembershipClient, peer_client::PeerClient, upkeep_client::UpkeepClient,
    users_client::UsersClient, volumes_client::VolumesClient,
};
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tonic::service::interceptor::InterceptedService;
use transport::{AccessKey, AuthInterceptor, Channel, Connect, HttpPool};
use work::RateLimiter;

/// A connection authenticated with the cluster's key.
pub type PeerConnection = InterceptedService<Channel, AuthInterceptor>;
/// A client of the `Peer` service.
pub type PeerChannel = PeerClient<PeerConnection>;

/// Timeout for a call that sets no deadline of its own.
const DEADLINE: Duration = Duration::from_secs(30);

/// Timeout for a call to a chunk server: longer than any deadline that such a call carries.
const CHUNK_DEADLINE: Duration = Duration::from_secs(5 * 60);

/// Timeout for the start of an export, before which the peer catches up. No other call has this timeout, so exports get
/// their own connection, and a stalled backup cannot use up the flow-control window of Raft.
const EXPORT_DEADLINE: Duration = Duration::from_secs(12);

/// The largest message between peers: a batch of log entries and its framing.
const MAX_MESSAGE_BYTES: usize = 32 * 1024 * 1024;

/// Connections by address. Shared by all partitions.
pub struct PeerConnections {
    connector: Arc<dyn Connect>,
    key: AccessKey,
    /// By address and timeout.
    channels: Mutex<BTreeMap<(String, Duration), PeerConnection>>,
    /// By address.
    windows: Mutex<BTreeMap<String, Arc<SendWindow>>>,
    /// The peers that do not respond to Raft messages.
    pub outages: OutageLog,
    /// The connections for probes of links.
    pub probes: HttpPool,
    /// Bytes per second for all snapshots and old log entries that this node sends to other replica sets.
    pub copy_rate: AtomicU64,
    copy_limiter: RateLimiter,
}

impl PeerConnections {
    /// Creates an empty pool.
    pub fn new(connector: Arc<dyn Connect>, key: AccessKey) -> Self {
        Self {
            probes: HttpPool::new(connector.clone(), &key),
            connector,
            key,
            channels: Mutex::default(),
            windows: Mutex::default(),
            outages: OutageLog::default(),
            copy_rate: AtomicU64::new(MoveSettings::default().bytes_per_second),
            copy_limiter: RateLimiter::default(),
        }
    }

    /// Waits until [`Self::copy_rate`] allows `bytes` more.
    pub async fn pace_copy(&self, bytes: u64) {
        self.copy_limiter.acquire(bytes, || self.copy_rate.load(Ordering::Relaxed)).await;
    }

    /// A peer's send window.
    pub fn window(&self, address: &str) -> Arc<SendWindow> {
        self.windows.lock().entry(address.to_owned()).or_default().clone()
    }

    /// The size of the largest send window.
    pub fn largest_window_bytes(&self) -> usize {
        self.windows.lock().values().map(|window| window.bytes()).max().unwrap_or(MIN_WINDOW_BYTES)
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

    /// The peer at an address, for exports of partitions.
    pub fn exports(&self, address: &str) -> Result<PeerChannel, Error> {
        let connection = self.connection(address, EXPORT_DEADLINE)?;
        Ok(PeerClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// A client of a peer's `Upkeep` (maintenance) service.
    pub fn maintenance(&self, address: &str) -> Result<UpkeepClient<PeerConnection>, Error> {
        let connection = self.connection(address, DEADLINE)?;
        Ok(UpkeepClient::new(connection).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// A client of the `Membership` service of the peer at an address.
    pub fn membership(&self, address: &str) -> Result<MembershipClient<PeerConnection>, Error> {
        Ok(MembershipClient::new(self.connection(address, DEADLINE)?))
    }

    /// A client of the `Buckets` service of the peer at an address.
    pub fn buckets(&self, address: &str) -> Result<BucketsClient<PeerConnection>, Error> {
        Ok(BucketsClient::new(self.connection(address, DEADLINE)?))
    }

    /// A client of the `Iam` service of the peer at an address.
    pub fn iam(&self, address: &str) -> Result<IamClient<PeerConnection>, Error> {
        Ok(IamClient::new(self.connection(address, DEADLINE)?))
    }

    /// A client of the `Users` service of the peer at an address.
    pub fn users(&self, address: &str) -> Result<UsersClient<PeerConnection>, Error> {
        Ok(UsersClient::new(self.connection(address, DEADLINE)?))
    }

    /// A client of the `Directory` service of the peer at an address.
    pub fn directory(&self, address: &str) -> Result<DirectoryClient<PeerConnection>, Error> {
        Ok(DirectoryClient::new(self.connection(address, DEADLINE)?))
    }

    /// A client of the control service of the chunk server at an address. Its timeout is long, because reading a chunk
    /// from a busy disk is slow.
    pub fn volumes(&self, address: &str) -> Result<VolumesClient<PeerConnection>, Error> {
        Ok(VolumesClient::new(self.connection(address, CHUNK_DEADLINE)?))
    }
}
