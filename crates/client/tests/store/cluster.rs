//! A whole store in this process: a metadata node and a chunk server on a loopback socket.

use crate::volume_disk::VolumeDisk;
use async_trait::async_trait;
use cairn_client::{
    AccountName, Client, Connect, ContainerName, InContainer, LocalConnector, ObjectEntry,
    ObjectName, TcpConnector, VolumeId,
};
use chunk::{
    Beat, ChunkServer, DirectoryApi, Heard, Registered, Registration, VolumeConfig,
    files::Paths,
    identity::{Identity, VOLUME_FORMAT},
};
use meta::{Node, OpenStores, PartitionStores, Services};
use model::{ChunkName, ClusterId, Error, Policy, Role, SmallObjects, UserKey, UserName};
use parking_lot::Mutex;
use proto::v1::{self, directory_client::DirectoryClient, metadata_client::MetadataClient};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use store::{MemoryStore, Store};
use tokio::{net::TcpListener, task::JoinHandle};
use tokio_util::sync::CancellationToken;
use transport::{App, Secret};

/// Volumes of the store: enough for 4+2 with one to spare.
pub const VOLUMES: u32 = 7;

/// Partitions that containers and accounts are spread over.
const PARTITIONS: u32 = 4;

type Channel =
    tonic::service::interceptor::InterceptedService<transport::Channel, transport::Authenticated>;

/// A store with a client to it.
pub struct Cluster {
    pub client: Client,
    pub channel: Channel,
    pub address: String,
    pub node: Node,
    pub packer: Option<packer::Handle>,
    pub disk: Arc<VolumeDisk>,
    dir: tempfile::TempDir,
    server: ChunkServer,
    stop: CancellationToken,
    work: Vec<JoinHandle<()>>,
}

impl Cluster {
    /// A store with the built-in policies and some with small metachunks: `EC` (4+2) and `COPIES`
    /// (3) of 256 KiB, `TINY` (1) of 64 KiB, and `BY_SIZE`, which keeps up to 100 KiB as `COPIES`
    /// and more as `EC`. Deleted chunks stay.
    pub async fn start() -> Self {
        Self::start_with(None, |_| ()).await.raised().await
    }

    /// The same, but deleted chunks go at once.
    pub async fn start_forgetful() -> Self {
        Self::start_with(None, |config| config.delete_grace = Duration::ZERO).await.raised().await
    }

    /// A store at the feature level of the first release.
    pub async fn start_unraised() -> Self {
        Self::start_with(None, |_| ()).await
    }

    /// A store that takes small contents of up to 128 KiB, with a [`patient`] packer.
    pub async fn start_packing() -> Self {
        Self::start_packing_with(patient(), |_| ()).await
    }

    /// The same with other settings of the packer and the metadata node.
    pub async fn start_packing_with(
        packing: packer::Config,
        adjust: impl FnOnce(&mut meta::Config),
    ) -> Self {
        Self::start_with(Some(packing), adjust).await.raised().await
    }

    /// Packs all waiting contents.
    pub async fn pack(&self) {
        self.packer.as_ref().unwrap().pack_now().await.unwrap();
    }

    /// Empties all packs that have lost a content.
    pub async fn empty_packs(&self) {
        self.packer.as_ref().unwrap().empty_now().await.unwrap();
    }

    /// A client of a new user of an account.
    pub async fn user(&self, name: &str, role: Role, of: &str) -> Client {
        let name = UserName::new(role.is_of_account().then(|| account(of)), name).unwrap();
        let key = UserKey::generate([1; 32]);
        self.client.users().create(&name, role, &key).await.unwrap();
        Client::builder().seed(&self.address).user(name, key).connect().await.unwrap()
    }

    async fn raised(self) -> Self {
        let cluster = self.client.cluster();
        cluster.raise(cluster.levels(&[]).await.unwrap().known).await.unwrap();
        // The client learns the limit of small contents.
        cluster.map().await.unwrap();
        self
    }

    async fn start_with(
        packing: Option<packer::Config>,
        adjust: impl FnOnce(&mut meta::Config),
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let keys = secret().keys();
        let key = keys.daemon.clone();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let connector = Arc::new(LocalConnector::new(Arc::new(TcpConnector)));

        let mut config =
            meta::Config::new(dir.path().join("meta"), address.clone(), "EC".parse().unwrap());
        config.partitions = PARTITIONS;
        config.delete_grace = Duration::from_secs(3600);
        config.pack_grace = Duration::ZERO;
        config.small_bytes = model::MAX_SMALL_BYTES;
        let by_size = Policy {
            small: Some(SmallObjects { bytes: 100 << 10, policy: "COPIES".parse().unwrap() }),
            ..policy("BY_SIZE", "ec/algo=rs_vand,k=4,m=2", 1)
        };
        config.policies = vec![
            policy("EC", "ec/algo=rs_vand,k=4,m=2", 1),
            policy("COPIES", "plain/nb_copy=3", 4),
            policy("TINY", "plain/nb_copy=1", 1),
            by_size,
        ];
        adjust(&mut config);
        let seams = meta::Seams {
            disk: Arc::new(disk::OsDisk),
            connector: connector.clone(),
            clock: Arc::new(|| std::time::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64),
            random: Arc::new(|bytes| rand::fill(bytes)),
            stores: Arc::new(InMemory),
        };
        let (node, _) = Node::open(config, seams, keys.clone()).await.unwrap();
        let disk = Arc::new(VolumeDisk::default());
        let server = open_volumes(dir.path(), &address, disk.clone()).await;

        let pool = transport::HttpPool::new(connector.clone(), &key);
        let routes = Services::routes(node.clone()).add_service(server.grpc_service(pool));
        let handler = Arc::new(server.http_handler(keys.capabilities));
        let app = App::new(node.gate(), routes, Some(handler), Arc::new(|| Ok(())), None);
        connector.add(address.clone(), app.clone());
        let stop = CancellationToken::new();
        let ended = || stop.clone().cancelled_owned();
        let serving = transport::serve(listener, app, ended(), Duration::ZERO);
        let mut work = vec![tokio::spawn(serving)];
        let (running, until) = (node.clone(), ended());
        work.push(tokio::spawn(async move { running.run(until).await }));
        node.found().await.unwrap();
        wait_for("partitions without a leader", || node.ready().is_ok()).await;

        let channel = {
            let shared: Arc<dyn Connect> = connector.clone();
            transport::channel(shared, &address, &key, Duration::from_secs(5)).unwrap()
        };
        let directory = Arc::new(Directory(DirectoryClient::new(channel.clone())));
        let heart = server.run_heartbeats(directory, ended());
        work.push(tokio::spawn(async move { drop(heart.await) }));
        let daemon = || {
            Client::builder().seed(&address).access_key(key.clone()).connector(connector.clone())
        };
        let packer = packing.map(|config| {
            let packer = packer::Packer::attach(&node, daemon().build().unwrap(), config);
            let handle = packer.handle();
            work.push(tokio::spawn(packer.run(ended())));
            handle
        });
        let client = daemon().connect().await.unwrap();
        let cluster =
            Self { client, channel, address, node, packer, disk, dir, server, stop, work };
        cluster.wait_for_volumes().await;
        cluster
    }

    async fn wait_for_volumes(&self) {
        // Told to the directory, and the answer told to the server.
        let known = |v: &cairn_client::Volume| self.server.volumes().get(v.id).is_ok();
        let waiting = async {
            let cluster = self.client.cluster();
            let all = VOLUMES as usize;
            while cluster.volumes().await.unwrap().iter().filter(|v| known(v)).count() < all {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), waiting).await.expect("volumes are missing");
    }

    /// Locates an object of [`stones`] with the request that the first release sends.
    pub async fn locate_as_first_release(&self, name: &str) -> Result<v1::Object, Error> {
        let (account, container, object) = ("acme".into(), "stones".into(), name.into());
        let request = v1::LocateRequest { account, container, object, ..Default::default() };
        let answer = MetadataClient::new(self.channel.clone()).locate(request).await;
        Ok(answer.map_err(|status| proto::from_status(&status))?.into_inner().object.unwrap())
    }

    /// Where a chunk is kept.
    pub fn file(&self, volume: VolumeId, chunk: &ChunkName) -> PathBuf {
        let volumes = self.server.volumes();
        let path = volumes.get(volume).unwrap().path().to_owned();
        Paths::new(&path, 1).chunk(chunk)
    }

    /// Files of chunks, and of chunks under way, on all volumes.
    pub fn files(&self) -> usize {
        let count = |dir: PathBuf| std::fs::read_dir(dir).map_or(0, Iterator::count);
        let of_volume = |n| {
            let paths = Paths::new(&volume_path(self.dir.path(), n), 1);
            let fan_outs: usize = (0..paths.fan_outs()).map(|n| count(paths.nth_fan_out(n))).sum();
            fan_outs + count(paths.temporaries())
        };
        (1..=VOLUMES).map(of_volume).sum()
    }

    /// Ends the store in order.
    pub async fn stop(self) {
        self.stop.cancel();
        for work in self.work {
            work.await.unwrap();
        }
        self.server.close().await;
        self.node.close().await;
    }
}

/// The settings of a packer that works only on request, or when 8 MiB wait.
pub fn patient() -> packer::Config {
    let day = Duration::from_secs(24 * 3600);
    packer::Config {
        early_wait: day,
        longest_wait: day,
        retry_pause: day,
        review_every: day,
        ..Default::default()
    }
}

/// The secret of every store.
pub fn secret() -> Secret {
    Secret::new([7; 32])
}

pub fn policy(name: &str, method: &str, chunk_blocks: u32) -> Policy {
    Policy {
        name: name.parse().unwrap(),
        method: method.parse().unwrap(),
        chunk_blocks,
        small: None,
    }
}

fn volume_path(dir: &Path, n: u32) -> PathBuf {
    dir.join(format!("v{n}"))
}

/// Volumes with few directories: making them is most of the start.
async fn open_volumes(dir: &Path, address: &str, disk: Arc<VolumeDisk>) -> ChunkServer {
    let volume = |n| {
        let path = volume_path(dir, n);
        let identity = Identity {
            format: VOLUME_FORMAT,
            identity: format!("{n:032x}"),
            fan_out_digits: 1,
            cluster: None,
            id: None,
        };
        let paths = Paths::new(&path, 1);
        (0..paths.fan_outs()).for_each(|n| std::fs::create_dir_all(paths.nth_fan_out(n)).unwrap());
        std::fs::create_dir_all(paths.temporaries()).unwrap();
        identity.write(&disk::OsDisk, &paths.identity()).unwrap();
        VolumeConfig::disk(path, format!("host{n}.disk").parse().unwrap())
    };
    let config = chunk::Config {
        data_dir: dir.join("chunk"),
        volumes: (1..=VOLUMES).map(volume).collect(),
        address: address.to_owned(),
        cluster: None,
        reserve_bytes: None,
        format: false,
    };
    ChunkServer::open(config, disk).await.unwrap()
}

/// State stores that live as long as the node.
struct InMemory;

#[derive(Default)]
struct MemoryStores(Mutex<BTreeMap<String, Arc<MemoryStore>>>);

impl OpenStores for InMemory {
    fn open(&self, _: &Path) -> Result<Arc<dyn PartitionStores>, store::Error> {
        Ok(Arc::new(MemoryStores::default()))
    }
}

impl PartitionStores for MemoryStores {
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, store::Error> {
        Ok(self.0.lock().entry(name.to_owned()).or_default().clone())
    }
}

/// The directory as the chunk server asks it.
struct Directory(DirectoryClient<Channel>);

#[async_trait]
impl DirectoryApi for Directory {
    async fn register(&self, registration: Registration) -> Result<Registered, Error> {
        let request = v1::RegisterVolumeRequest {
            request_id: registration.request.0.to_vec(),
            cluster: registration.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
            identity: registration.identity,
            address: registration.address,
            location: registration.location.to_string(),
            capacity: registration.capacity,
            free: registration.free,
            starts: registration.starts,
            drive: None,
            era: 0,
            kind: None,
        };
        let answer = self.0.clone().register_volume(request).await;
        let answer = answer.map_err(|status| proto::from_status(&status))?.into_inner();
        let cluster = ClusterId::try_from(&answer.cluster[..])?;
        Ok(Registered { id: VolumeId(answer.id), cluster })
    }

    async fn heartbeat(&self, address: &str, beats: Vec<Beat>) -> Result<Heard, Error> {
        let report = |beat: Beat| v1::heartbeat_request::Report {
            id: beat.report.id.0,
            identity: beat.identity,
            capacity: beat.report.capacity,
            free: beat.report.free,
            score: beat.report.score.into(),
            failed: beat.report.failed.unwrap_or_default(),
            ..Default::default()
        };
        let volumes = beats.into_iter().map(report).collect();
        let request = v1::HeartbeatRequest {
            address: address.to_owned(),
            volumes,
            left_out: Vec::new(),
            era: 0,
        };
        let answer = self.0.clone().heartbeat(request).await;
        let answer = answer.map_err(|status| proto::from_status(&status))?.into_inner();
        let unknown = answer.unknown.into_iter().map(VolumeId).collect();
        Ok(Heard { unknown, time: answer.time, ..Heard::default() })
    }
}

/// Waits until something holds.
pub async fn wait_for(what: &str, mut holds: impl FnMut() -> bool) {
    let waiting = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let outcome = tokio::time::timeout(Duration::from_secs(60), waiting).await;
    outcome.unwrap_or_else(|_| panic!("never ended: {what}"));
}

/// Names, for short.
pub fn account(name: &str) -> AccountName {
    name.parse().unwrap()
}

pub fn container(name: &str) -> ContainerName {
    name.parse().unwrap()
}

pub fn object(name: &str) -> ObjectName {
    name.parse().unwrap()
}

/// Reads a whole object.
pub async fn read(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    object: &ObjectName,
) -> Result<bytes::Bytes, cairn_client::Error> {
    client.get_object(account, container, object).await?.bytes().await
}

/// A time that no test lives to see, in seconds since 1970.
pub fn tomorrow() -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() + 24 * 3600
}

/// The container `stones` of the account `acme`.
pub fn stones(client: &Client) -> InContainer {
    client.container(&account("acme"), &container("stones"))
}

/// All revisions of a container, with their properties and tags.
pub async fn revisions(container: &InContainer) -> Vec<ObjectEntry> {
    let list = container.list_objects().versions(true).properties(true).tags(true);
    futures::TryStreamExt::try_collect(list.entries()).await.unwrap()
}

/// Bytes without a pattern that a misplaced block could hide in.
pub fn content(length: usize) -> bytes::Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(b"content").finalize_xof().fill(&mut bytes);
    bytes.into()
}
