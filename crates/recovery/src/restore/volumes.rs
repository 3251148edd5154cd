//! Reaches volumes without any metadata. A chunk server in this process serves the directories, so directories and
//! addresses use the same RPCs.

use super::{
    Environment, Error, describe,
    evidence::{Evidence, Failure, VolumeEvidence},
    invalid,
};
use crate::Notes;
use chunk::{ChunkServer, VolumeConfig};
use client::{Client, Hashers};
use futures::future::join_all;
use model::{BlobId, ChunkName, ClusterId, ErrorKind, Label, Slot, VolumeId};
use proto::v1::{self, volumes_client::VolumesClient};
use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};
use tonic::service::interceptor::InterceptedService;
use transport::{AccessKey, App, AuthInterceptor, Channel, HttpPool, LocalConnector};

/// The address of the server in this process. No socket is behind it.
const LOCAL_ADDRESS: &str = "rescue.invalid:1";

pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout, in seconds, for a volume to rebuild its index after an unclean shutdown.
const INDEX_TIMEOUT_SECONDS: u32 = 3600;

type ServerClient = VolumesClient<InterceptedService<Channel, AuthInterceptor>>;

pub(super) struct Volumes {
    connector: Arc<LocalConnector>,
    key: AccessKey,
    local: Option<ChunkServer>,
    /// The address of each volume that works.
    pub addresses: BTreeMap<VolumeId, String>,
    pub cluster: Option<ClusterId>,
}

impl Volumes {
    /// Opens the directories, and asks the servers for their volumes. Adds to `evidence` what is missing.
    pub async fn open(
        dirs: &[PathBuf],
        servers: &[String],
        environment: &Environment,
        evidence: &mut Evidence,
    ) -> Result<Self, Error> {
        let mut volumes = Self {
            connector: Arc::new(LocalConnector::new(environment.seams.connector.clone())),
            key: environment.secret.access_key(),
            local: None,
            addresses: BTreeMap::new(),
            cluster: None,
        };
        let mut addresses = servers.to_vec();
        if !dirs.is_empty() {
            match volumes.serve(dirs, environment).await? {
                Ok(()) => addresses.push(LOCAL_ADDRESS.to_owned()),
                Err(message) => evidence.failures.push(Failure { message, kind: None }),
            }
        }
        let mut found =
            VolumeEvidence { servers: servers.iter().cloned().collect(), ..Default::default() };
        let answers = join_all(addresses.iter().map(|address| volumes.ask(address))).await;
        for (address, answer) in addresses.iter().zip(answers) {
            if let Err(error) = volumes.add(address, answer, &mut found, evidence) {
                volumes.close().await;
                return Err(error);
            }
        }
        evidence.volumes = Some(found);
        Ok(volumes)
    }

    pub async fn close(&self) {
        if let Some(server) = &self.local {
            server.close().await;
        }
    }

    /// The inner error says why no directory can be opened.
    async fn serve(
        &mut self,
        dirs: &[PathBuf],
        environment: &Environment,
    ) -> Result<Result<(), String>, Error> {
        let mut volumes = Vec::new();
        for (n, dir) in dirs.iter().enumerate() {
            let unusable = |why: String| invalid(dir.display(), &why);
            let path = std::path::absolute(dir).map_err(|error| unusable(error.to_string()))?;
            let location = format!("rescue.{n}").parse();
            let location = location.map_err(|error: model::Error| unusable(error.message))?;
            volumes.push(VolumeConfig::disk(path, location));
        }
        let config = chunk::Config {
            data_dir: environment.scratch_path("chunk")?,
            volumes,
            address: LOCAL_ADDRESS.to_owned(),
            cluster: None,
            reserve_bytes: None,
            format: false,
            needs_volume: true,
            disk_sleep_after: None,
        };
        let server = match ChunkServer::open_with(config, environment.chunk.clone()).await {
            Ok(server) => server,
            Err(error) => {
                return Ok(Err(format!(
                    "pass directories of volumes that are not in use, or the address of their \
                     server: {}",
                    describe(&error)
                )));
            }
        };
        let keys = environment.secret.keys();
        let pool = HttpPool::new(self.connector.clone(), &keys.daemon);
        let routes = tonic::service::Routes::new(server.grpc_service(pool));
        let handler = Arc::new(server.http_handler(keys.capabilities));
        let app = App::new(keys.daemon, routes, Some(handler), Arc::new(|| Ok(())), None);
        self.connector.add(LOCAL_ADDRESS, app);
        self.local = Some(server);
        Ok(Ok(()))
    }

    fn server(&self, address: &str) -> Result<ServerClient, model::Error> {
        let channel =
            transport::channel(self.connector.clone(), address, &self.key, REQUEST_TIMEOUT);
        Ok(VolumesClient::new(channel?))
    }

    async fn ask(&self, address: &str) -> Result<ServerAnswer, model::Error> {
        let mut server = self.server(address)?;
        let listed = server.list_volumes(v1::ListVolumesRequest {}).await;
        let volumes = listed.map_err(|status| proto::from_status(&status))?.into_inner().volumes;
        // No server follows generation 0, but each responds with its own.
        let generation = server.follow(v1::Era::default()).await;
        let nodes = generation.map(|response| response.into_inner().nodes).unwrap_or_default();
        Ok(ServerAnswer { volumes, nodes })
    }

    fn add(
        &mut self,
        address: &str,
        answer: Result<ServerAnswer, model::Error>,
        found: &mut VolumeEvidence,
        evidence: &mut Evidence,
    ) -> Result<(), Error> {
        let context = format!("cannot list the volumes of {address}");
        let answer = match answer {
            Ok(answer) => answer,
            Err(source)
                if matches!(source.kind, ErrorKind::Unauthenticated | ErrorKind::Denied) =>
            {
                return Err(Error::Request { context, source });
            }
            Err(error) => {
                let message = format!("{context}: start that server, or leave it out: {error}");
                evidence.failures.push(Failure { message, kind: Some(error.kind) });
                return Ok(());
            }
        };
        found.nodes.extend(answer.nodes);
        for volume in answer.volumes {
            if !volume.failed.is_empty() {
                let message = format!("cannot read the volume {}: {}", volume.path, volume.failed);
                // The operator has named a directory, but not each disk of a server.
                match address == LOCAL_ADDRESS {
                    true => evidence.failures.push(Failure { message, kind: None }),
                    // The advice after the semicolon is for a cluster that runs.
                    false => {
                        let fact = message.split_once("; ").map_or(&*message, |(fact, _)| fact);
                        evidence.skipped.push(format!("{address}: {fact}"));
                    }
                }
                continue;
            }
            let Ok(cluster) = ClusterId::try_from(&volume.cluster[..]) else {
                evidence.skipped.push(format!("the volume {} belongs to no cluster", volume.path));
                continue;
            };
            if *self.cluster.get_or_insert(cluster) != cluster {
                let why = "it belongs to another cluster than the volumes before it: leave it out";
                return Err(invalid(volume.path, why));
            }
            // A new disk has no number until it registers, and so no chunks.
            if volume.id != 0 {
                self.addresses.insert(VolumeId(volume.id), address.to_owned());
            }
        }
        Ok(())
    }

    /// A client with a daemon's rights, for reading chunks.
    pub fn client(&self, environment: &Environment) -> Result<Client, client::Error> {
        let client = Client::builder().seed(LOCAL_ADDRESS).access_key(self.key.clone());
        let client = client.random(environment.seams.random.clone()).hashers(Hashers::inline());
        client.connector(self.connector.clone()).build()
    }

    /// Lists a volume's chunks whose names begin with `slot`, the two bytes that are derived from their container.
    pub async fn list(
        &self,
        volume: VolumeId,
        slot: Slot,
        notes: Notes<'_>,
    ) -> Result<Vec<ChunkName>, model::Error> {
        let mut server = self.server(&self.addresses[&volume])?;
        let mut chunks = Vec::<ChunkName>::new();
        let mut waited_seconds = 0;
        loop {
            let marker =
                chunks.last().map_or(BlobId::new(slot, [0; 14]).to_string(), ToString::to_string);
            let request = v1::ListChunksRequest { volume: volume.0, marker, limit: 1000 };
            let page = server.list_chunks(request).await;
            let page = match page.map_err(|status| proto::from_status(&status)) {
                Err(error)
                    if error.kind == ErrorKind::Unavailable
                        && waited_seconds < INDEX_TIMEOUT_SECONDS =>
                {
                    if waited_seconds % 30 == 1 {
                        notes(&format!("waiting for volume {volume}: {error}"));
                    }
                    waited_seconds += 1;
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    continue;
                }
                page => page?.into_inner(),
            };
            for name in &page.chunks {
                match name.parse::<ChunkName>()? {
                    chunk if chunk.blob.slot() == slot => chunks.push(chunk),
                    _ => return Ok(chunks),
                }
            }
            if !page.truncated {
                return Ok(chunks);
            }
        }
    }

    /// Reads a chunk's footer. Returns `None` for an unreadable chunk, which then counts as a loss that the erasure
    /// code tolerates.
    pub async fn read_footer(
        &self,
        chunk: ChunkName,
        volume: VolumeId,
    ) -> Result<Option<Label>, model::Error> {
        let request =
            v1::VerifyChunkRequest { volume: volume.0, chunk: chunk.to_string(), origin: vec![] };
        let response = self.server(&self.addresses[&volume])?.describe_chunk(request).await;
        Ok(response.ok().and_then(|response| response.into_inner().label?.try_into().ok()))
    }
}

struct ServerAnswer {
    volumes: Vec<v1::list_volumes_response::Volume>,
    /// The addresses of the metadata nodes that the volumes obey.
    nodes: Vec<String>,
}
