//! A complete cluster in this process: a metadata node and a chunk server on a loopback socket.

use crate::volume_disk::VolumeDisk;
use async_trait::async_trait;
use cairn_client::{
    AccountName, Client, ContainerName, InContainer, LocalConnector, ObjectEntry, ObjectName,
    admin::VolumeId, types::Connect,
};
use chunk::{
    ChunkServer, DirectoryApi, HeartbeatReply, RegistrationReply, VolumeConfig, VolumeHeartbeat,
    VolumeRegistration,
    files::VolumePaths,
    identity::{VOLUME_FORMAT, VolumeIdentity},
};
use futures::FutureExt;
use kvstore::{MemoryStore, Store};
use meta::{Node, OpenStores, PartitionStores};
use model::{ChunkName, ClusterId, Error, Policy, Role, SmallObjects, UserKey, UserName};
use operator::ClientExt;
use parking_lot::Mutex;
use proto::v1::{self, directory_client::DirectoryClient, metadata_client::MetadataClient};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{net::TcpListener, task::JoinHandle};
use tokio_util::sync::CancellationToken;
use transport::{App, Secret};

/// The number of volumes: enough for 4+2 and a spare.
pub const VOLUMES: u32 = 7;

/// Partitions that containers and accounts are spread over.
const PARTITIONS: u32 = 4;

pub type Channel =
    tonic::service::interceptor::InterceptedService<transport::Channel, transport::AuthInterceptor>;

/// A test cluster and a client for it.
pub struct StoreFixture {
    pub client: Client,
    pub channel: Channel,
    pub address: String,
    pub node: Node,
    pub packer: Option<packer::PackerHandle>,
    pub disk: Arc<VolumeDisk>,
    pub dir: tempfile::TempDir,
    /// Keeps the port for a restore.
    socket: std::net::TcpListener,
    server: ChunkServer,
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
}

impl StoreFixture {
    /// Starts a cluster with the built-in policies and some with small metachunks: `EC` (4+2) and `COPIES` (3) of 256
    /// KiB, `TINY` (1) of 64 KiB, and `BY_SIZE`, which stores up to 100 KiB as `COPIES` and more as `EC`. The chunks of
    /// deleted objects are kept.
    pub async fn start() -> Self {
        Self::start_with(None, |_| ()).await
    }

    /// Like `start`, but the chunks of deleted objects are deleted immediately.
    pub async fn start_without_grace() -> Self {
        Self::start_with(None, |config| config.delete_grace = Duration::ZERO).await
    }

    /// Like `start`, but the chunks of deleted objects are deleted after `grace`.
    pub async fn start_with_grace(grace: Duration) -> Self {
        Self::start_with(None, |config| config.delete_grace = grace).await
    }

    /// Starts a cluster that accepts inline data of up to 128 KiB, with a [`manual_packer`].
    pub async fn start_packing() -> Self {
        Self::start_packing_with(manual_packer(), |_| ()).await
    }

    /// Like `start_packing`, with other settings for the packer and the metadata node.
    pub async fn start_packing_with(
        packing: packer::Config,
        adjust: impl FnOnce(&mut meta::Config),
    ) -> Self {
        Self::start_with(Some(packing), adjust).await
    }

    /// Packs all inline data.
    pub async fn pack(&self) {
        self.packer.as_ref().unwrap().pack_now().await.unwrap();
    }

    /// Compacts all packs that contain a deleted object.
    pub async fn compact_packs(&self) {
        self.packer.as_ref().unwrap().compact_now().await.unwrap();
    }

    /// Pauses repair, which would otherwise rebuild any lost chunk that a read reports.
    pub async fn pause_repairs(&self) {
        let change = model::WorkerChange { pause_seconds: Some(3600), ..Default::default() };
        self.client.cluster().set_worker(model::Worker::Repair, change).await.unwrap();
    }

    /// For a test that looks for the data itself, or calls as a release without compression does.
    pub async fn stop_compressing(&self) {
        self.client.cluster().set_compression(false).await.unwrap();
    }

    /// Creates a user, and returns a client for it. `account_name` is ignored for roles that belong to no account.
    pub async fn create_user(&self, name: &str, role: Role, account_name: &str) -> Client {
        let name =
            UserName::new(role.is_of_account().then(|| account(account_name)), name).unwrap();
        let key = UserKey::generate([1; 32]);
        if let Some(account) = name.account() {
            self.client.create_account(account).await.unwrap();
        }
        self.client.users().create(&name, role, &key).await.unwrap();
        Client::builder()
            .autocreate(true)
            .seed(&self.address)
            .user(name, key)
            .connect()
            .await
            .unwrap()
    }

    /// Like `start`, with a packer if it has settings, and with other settings for the metadata node.
    pub async fn start_with(
        packing: Option<packer::Config>,
        adjust: impl FnOnce(&mut meta::Config),
    ) -> Self {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap().into_std().unwrap();
        Box::pin(Self::open((tempfile::tempdir().unwrap(), socket), None, packing, adjust)).await
    }

    /// Restarts the cluster with the metadata of a backup.
    pub async fn restore(mut self, backup: &[u8], packing: packer::Config) -> Self {
        self.shut_down().await;
        let place = {
            let stopped = self;
            (stopped.dir, stopped.socket)
        };
        let adjust = |config: &mut meta::Config| {
            config.data_dir.set_extension("restored");
            (config.delete_grace, config.takeover_after) = Default::default();
        };
        Box::pin(Self::open(place, Some(backup), Some(packing), adjust)).await
    }

    async fn open(
        (dir, socket): (tempfile::TempDir, std::net::TcpListener),
        backup: Option<&[u8]>,
        packing: Option<packer::Config>,
        adjust: impl FnOnce(&mut meta::Config),
    ) -> Self {
        let keys = secret().keys();
        let key = keys.daemon.clone();
        let listener = TcpListener::from_std(socket.try_clone().unwrap()).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let connector = Arc::new(LocalConnector::new(secret().connector()));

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
            stores: Arc::new(MemoryStoreOpener),
        };
        if let Some(backup) = backup {
            let file = dir.path().join("backup");
            std::fs::write(&file, backup).unwrap();
            recovery::restore::write_node(
                meta::backup::RestoreSource::Backup(&file),
                &config,
                &seams,
            )
            .await
            .unwrap();
        }
        let (node, _) = Node::open(config, seams, keys.clone()).await.unwrap();
        let disk = Arc::new(VolumeDisk::default());
        let server = open_volumes(dir.path(), &address, disk.clone()).await;

        let pool = transport::HttpPool::new(connector.clone(), &key);
        let routes = upkeep::routes(node.clone()).add_service(server.grpc_service(pool));
        let handler = Arc::new(server.http_handler(keys.capabilities));
        let app = App::new(node.gate(), routes, Some(handler), Arc::new(|| Ok(())), None);
        let app = app.with_tls(&secret(), transport::OlderCallers::refused()).unwrap();
        connector.add(address.clone(), app.clone());
        let stop = CancellationToken::new();
        let on_stop = || stop.clone().cancelled_owned();
        let serving = transport::serve(listener, app, on_stop(), Duration::ZERO);
        let mut work = vec![tokio::spawn(serving)];
        let (running, until) = (node.clone(), on_stop());
        work.push(tokio::spawn(async move { upkeep::run(&running, until).await }));
        node.bootstrap().await.unwrap();
        wait_for("a leader for every partition", || node.ready().is_ok()).await;

        let channel = {
            let shared: Arc<dyn Connect> = connector.clone();
            transport::channel(shared, &address, &key, Duration::from_secs(5)).unwrap()
        };
        let directory: Arc<dyn DirectoryApi> = if backup.is_some() {
            // The stub knows no generations.
            let real = chunk::DirectoryConnection::new(
                connector.clone(),
                key.clone(),
                vec![address.clone()],
            );
            Arc::new(real.with_volumes(server.volumes().clone()))
        } else {
            Arc::new(DirectoryStub(DirectoryClient::new(channel.clone())))
        };
        let heartbeats = server.run_heartbeats(directory, on_stop());
        work.push(tokio::spawn(async move { drop(heartbeats.await) }));
        let daemon = || {
            Client::builder()
                .autocreate(true)
                .seed(&address)
                .access_key(key.clone())
                .connector(connector.clone())
        };
        let packer = packing.map(|config| {
            let packer = packer::Packer::attach(&node, daemon().build().unwrap(), config);
            let handle = packer.handle();
            work.push(tokio::spawn(packer.run(on_stop())));
            handle
        });
        let client = daemon().connect().await.unwrap();
        let cluster = Self {
            client,
            channel,
            address,
            node,
            packer,
            disk,
            dir,
            socket,
            server,
            stop,
            tasks: work,
        };
        cluster.wait_for_volumes().await;
        // Refresh the map, so that the client has the inline limit.
        cluster.client.cluster().map().await.unwrap();
        cluster
    }

    async fn wait_for_volumes(&self) {
        // Wait until the directory has registered each volume, and the chunk server has received its ID.
        let is_registered =
            |v: &cairn_client::admin::Volume| self.server.volumes().get(v.id).is_ok();
        let waiting = async {
            let cluster = self.client.cluster();
            let expected = VOLUMES as usize;
            while cluster.volumes().await.unwrap().iter().filter(|v| is_registered(v)).count()
                < expected
            {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        within("all volumes are registered", waiting).await;
    }

    /// Locates an object in [`stones`] with a request that sets no option.
    pub async fn locate_without_options(&self, name: &str) -> Result<v1::Object, Error> {
        let (account, container, object) = ("acme".into(), "stones".into(), name.into());
        let request = v1::LocateRequest { account, container, object, ..Default::default() };
        let response = MetadataClient::new(self.channel.clone()).locate(request).await;
        Ok(response.map_err(|status| proto::from_status(&status))?.into_inner().object.unwrap())
    }

    /// The path of a chunk's file.
    pub fn chunk_path(&self, volume: VolumeId, chunk: &ChunkName) -> PathBuf {
        let volumes = self.server.volumes();
        let path = volumes.get(volume).unwrap().path().to_owned();
        VolumePaths::new(&path, 1).chunk(chunk)
    }

    /// The number of complete and temporary chunk files on all volumes.
    pub fn chunk_file_count(&self) -> usize {
        let count = |dir: PathBuf| std::fs::read_dir(dir).map_or(0, Iterator::count);
        let files_on_volume = |n| {
            let paths = VolumePaths::new(&volume_path(self.dir.path(), n), 1);
            let fan_outs: usize =
                (0..paths.chunk_dir_count()).map(|n| count(paths.nth_chunk_dir(n))).sum();
            fan_outs + count(paths.temporaries())
        };
        (1..=VOLUMES).map(files_on_volume).sum()
    }

    /// Shuts the cluster down cleanly.
    pub async fn stop(mut self) {
        self.shut_down().await;
    }

    async fn shut_down(&mut self) {
        self.stop.cancel();
        for work in self.tasks.drain(..) {
            work.await.unwrap();
        }
        self.server.close().await;
        self.node.close().await;
    }
}

/// The settings of a packer that runs only on request, or when 8 MiB of inline data have accumulated.
pub fn manual_packer() -> packer::Config {
    let day = Duration::from_secs(24 * 3600);
    packer::Config {
        early_wait: day,
        longest_wait: day,
        retry_pause: day,
        review_every: day,
        ..Default::default()
    }
}

/// The secret of every test cluster.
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

/// Opens volumes with few directories, because creating them dominates the startup time.
async fn open_volumes(dir: &Path, address: &str, disk: Arc<VolumeDisk>) -> ChunkServer {
    let volume = |n| {
        let path = volume_path(dir, n);
        let identity = VolumeIdentity {
            format: VOLUME_FORMAT,
            identity: format!("{n:032x}"),
            fan_out_digits: 1,
            cluster: None,
            id: None,
        };
        let paths = VolumePaths::new(&path, 1);
        (0..paths.chunk_dir_count())
            .for_each(|n| std::fs::create_dir_all(paths.nth_chunk_dir(n)).unwrap());
        std::fs::create_dir_all(paths.temporaries()).unwrap();
        if !paths.identity().exists() {
            identity.write(&disk::OsDisk, &paths.identity()).unwrap();
        }
        VolumeConfig::disk(path, format!("host{n}.disk").parse().unwrap())
    };
    let config = chunk::Config {
        // A stopped server of this process may still lock its indexes.
        data_dir: dir.join(format!("chunk-{}", rand::random::<u32>())),
        volumes: (1..=VOLUMES).map(volume).collect(),
        address: address.to_owned(),
        cluster: None,
        reserve_bytes: None,
        format: false,
        needs_volume: true,
        disk_sleep_after: None,
    };
    ChunkServer::open(config, disk).await.unwrap()
}

/// State stores that live as long as the node.
struct MemoryStoreOpener;

#[derive(Default)]
struct MemoryStores(Mutex<BTreeMap<String, Arc<MemoryStore>>>);

impl OpenStores for MemoryStoreOpener {
    fn open(&self, _: &Path) -> Result<Arc<dyn PartitionStores>, kvstore::Error> {
        Ok(Arc::new(MemoryStores::default()))
    }
}

impl PartitionStores for MemoryStores {
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, kvstore::Error> {
        Ok(self.0.lock().entry(name.to_owned()).or_default().clone())
    }
}

/// The chunk server's client for the directory.
struct DirectoryStub(DirectoryClient<Channel>);

#[async_trait]
impl DirectoryApi for DirectoryStub {
    async fn register(&self, registration: VolumeRegistration) -> Result<RegistrationReply, Error> {
        let request = v1::RegisterVolumeRequest {
            request_id: registration.request.0.to_vec(),
            cluster: registration.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
            identity: registration.identity,
            former_id: registration.former_id.map_or(0, |id| id.0),
            address: registration.address,
            location: registration.location.to_string(),
            capacity: registration.capacity,
            free: registration.free,
            starts: registration.starts,
            drive: None,
            era: 0,
            kind: None,
        };
        let response = self.0.clone().register_volume(request).await;
        let response = response.map_err(|status| proto::from_status(&status))?.into_inner();
        let cluster = ClusterId::try_from(&response.cluster[..])?;
        Ok(RegistrationReply {
            id: VolumeId(response.id),
            cluster,
            is_provisional: response.provisional,
        })
    }

    async fn release_chunk(&self, volume: VolumeId, chunk: model::ChunkName) -> Result<(), Error> {
        let request =
            v1::ReleaseChunkRequest { chunk: chunk.to_string(), volume: volume.0, era: 0 };
        let response = self.0.clone().release_chunk(request).await;
        response.map(drop).map_err(|status| proto::from_status(&status))
    }

    async fn heartbeat(
        &self,
        address: &str,
        heartbeats: Vec<VolumeHeartbeat>,
    ) -> Result<HeartbeatReply, Error> {
        let report = |heartbeat: VolumeHeartbeat| v1::heartbeat_request::Report {
            id: heartbeat.report.id.0,
            identity: heartbeat.identity,
            capacity: heartbeat.report.capacity,
            free: heartbeat.report.free,
            score: heartbeat.report.score.into(),
            failed: heartbeat.report.failed.unwrap_or_default(),
            ..Default::default()
        };
        let volumes = heartbeats.into_iter().map(report).collect();
        let request = v1::HeartbeatRequest {
            address: address.to_owned(),
            volumes,
            left_out: Vec::new(),
            empty_paths: Vec::new(),
            era: 0,
            lag_millis: 0,
            remembered: Vec::new(),
        };
        let response = self.0.clone().heartbeat(request).await;
        let response = response.map_err(|status| proto::from_status(&status))?.into_inner();
        let unknown = response.unknown.into_iter().map(VolumeId).collect();
        Ok(HeartbeatReply { unknown, time: response.time, ..HeartbeatReply::default() })
    }
}

/// Waits for `work`, long enough for an overloaded machine.
pub fn within<T>(event: &str, work: impl Future<Output = T>) -> impl Future<Output = T> {
    let limited = tokio::time::timeout(Duration::from_secs(120), Box::pin(work));
    limited.map(move |result| result.unwrap_or_else(|_| panic!("not within 120 s: {event}")))
}

/// Waits until a condition holds.
pub async fn wait_for(description: &str, mut condition: impl FnMut() -> bool) {
    let waiting = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    within(description, waiting).await;
}

/// Parses an account name.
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

/// A time after the end of any test, in seconds since 1970.
pub fn tomorrow() -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() + 24 * 3600
}

/// The container `stones` of the account `acme`.
pub fn stones(client: &Client) -> InContainer {
    client.container(&account("acme"), &container("stones"))
}

/// All versions and delete markers of a container, with their properties and tags.
pub async fn revisions(container: &InContainer) -> Vec<ObjectEntry> {
    let list = container.list_objects().versions(true).properties(true).tags(true);
    futures::TryStreamExt::try_collect(list.entries()).await.unwrap()
}

/// Pseudorandom bytes, so that a misplaced block is noticed. Runs of text and of zeros make some stripes compress.
pub fn test_data(length: usize) -> bytes::Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(b"content").finalize_xof().fill(&mut bytes);
    for (number, run) in bytes.chunks_mut(100_000).enumerate() {
        match number % 10 {
            1 => run.iter_mut().for_each(|byte| *byte = b'a' + *byte % 8),
            2 => run.chunks_mut(64).for_each(|part| part[1..].fill(0)),
            _ => {}
        }
    }
    bytes.into()
}
