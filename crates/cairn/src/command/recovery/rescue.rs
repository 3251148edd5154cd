//! `cairn rescue`: finds the newest stored backup on volumes, without any metadata.
//!
//! The container of backups has a fixed name, so the first two bytes of its chunks' names are known. Directories
//! are served by a chunk server in this process, so both kinds of sources are asked alike.

use super::{backup, remains};
use crate::{
    arguments::RescueCommand,
    config::fitting_policy,
    daemon::backups_place,
    failure::{chain, usage},
    output::{Output, size},
};
use anyhow::Context;
use chunk::{ChunkServer, VolumeConfig};
use client::Client;
use futures::TryStreamExt;
use meta::backup::Origin;
use model::{
    BlobId, ChunkName, ClusterId, ContainerId, Error, ErrorKind, Label, Remains, Slot, VolumeId,
};
use proto::v1::{self, volumes_client::VolumesClient};
use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tempfile::NamedTempFile;
use tonic::service::interceptor::InterceptedService;
use transport::{App, Authenticated, Channel, HttpPool, LocalConnector, Secret};

/// The address of the server in this process. No socket is behind it.
const LOCAL: &str = "rescue.invalid:1";

const DEADLINE: Duration = Duration::from_secs(30);

/// A volume that was not closed in good order reads its directories before it lists. So many seconds it may take.
const INDEX_SECONDS: u32 = 3600;

pub async fn run(command: RescueCommand, output: Output) -> anyhow::Result<()> {
    let (dirs, servers): (Vec<_>, Vec<_>) =
        command.sources.iter().cloned().partition(|it| it.is_dir());
    let secret = match (&command.secret, servers.first()) {
        (_, Some(odd)) if !odd.to_string_lossy().contains(':') => {
            return Err(usage!(
                "{} is neither a directory nor an address (HOST:PORT)",
                odd.display()
            ));
        }
        (Some(file), _) => Secret::read(file)?,
        (None, None) => Secret::new(rand::random()),
        (None, Some(_)) => {
            return Err(usage!("chunk servers are asked with the cluster's secret: --secret FILE"));
        }
    };
    // The backup may be large, and the node's disk has room for several.
    let parent =
        std::path::absolute(&command.node.data)?.parent().unwrap_or(Path::new("/")).to_owned();
    let scratch = std::fs::create_dir_all(&parent)
        .and_then(|()| tempfile::Builder::new().prefix(".cairn-rescue-").tempdir_in(&parent));
    let scratch = scratch.with_context(|| format!("cannot write into {}", parent.display()))?;
    let connector =
        Arc::new(LocalConnector::new(command.cluster_tls.unwrap_or_default().connector(&secret)));
    let mut addresses: Vec<_> =
        servers.iter().map(|it| it.to_string_lossy().into_owned()).collect();
    let local = match dirs.is_empty() {
        true => None,
        false => Some(serve(&dirs, scratch.path(), &connector, &secret).await?),
    };
    addresses.extend(local.iter().map(|_| LOCAL.to_owned()));
    let mut disks = Disks { connector, secret, volumes: BTreeMap::new(), output };
    let cluster = disks.discover(&addresses).await?;
    let file = match command.without_backup {
        true => Ok(None),
        false => Box::pin(disks.newest_backup(scratch.path())).await.map(Some),
    };
    if let Some(server) = local {
        server.close().await;
    }
    let file = file?;
    let origin = file.as_ref().map_or(Origin::Nothing(cluster), |it| Origin::Backup(it.path()));
    backup::make_node(
        origin,
        &command.node,
        (fitting_policy(disks.volumes.len()), command.partitions),
        output,
    )
    .await
}

async fn serve(
    dirs: &[PathBuf],
    scratch: &Path,
    connector: &Arc<LocalConnector>,
    secret: &Secret,
) -> anyhow::Result<ChunkServer> {
    let volume = |(n, dir)| {
        anyhow::Ok(VolumeConfig::disk(std::path::absolute(dir)?, format!("rescue.{n}").parse()?))
    };
    let config = chunk::Config {
        data_dir: scratch.to_owned(),
        volumes: dirs.iter().enumerate().map(volume).collect::<Result<_, _>>()?,
        address: LOCAL.to_owned(),
        cluster: None,
        reserve_bytes: None,
        format: false,
    };
    let opened = ChunkServer::open(config, Arc::new(disk::OsDisk)).await;
    let server = opened.context(
        "name directories of volumes that are not in use, or the address of their server",
    )?;
    let keys = secret.keys();
    let routes = tonic::service::Routes::new(
        server.grpc_service(HttpPool::new(connector.clone(), &keys.daemon)),
    );
    let handler = Arc::new(server.http_handler(keys.capabilities));
    connector.add(LOCAL, App::new(keys.daemon, routes, Some(handler), Arc::new(|| Ok(())), None));
    Ok(server)
}

struct Disks {
    connector: Arc<LocalConnector>,
    secret: Secret,
    /// The address of each volume.
    volumes: BTreeMap<VolumeId, String>,
    output: Output,
}

impl Disks {
    fn server(
        &self,
        address: &str,
    ) -> Result<VolumesClient<InterceptedService<Channel, Authenticated>>, Error> {
        Ok(VolumesClient::new(transport::channel(
            self.connector.clone(),
            address,
            &self.secret.access_key(),
            DEADLINE,
        )?))
    }

    /// Finds the volumes, and answers their cluster.
    async fn discover(&mut self, addresses: &[String]) -> anyhow::Result<ClusterId> {
        let mut cluster = None;
        for address in addresses {
            let listed = self.server(address)?.list_volumes(v1::ListVolumesRequest {}).await;
            let listed = listed.map_err(|status| proto::from_status(&status));
            for volume in listed
                .with_context(|| format!("{address} lists no volumes: start it, or leave it out"))?
                .into_inner()
                .volumes
            {
                let theirs = ClusterId::try_from(&volume.cluster[..])
                    .ok()
                    .filter(|_| volume.failed.is_empty());
                let Some(theirs) = theirs else {
                    self.output.note(&format!(
                        "{} is left out: {}",
                        volume.path,
                        if volume.failed.is_empty() {
                            "it is of no cluster"
                        } else {
                            &volume.failed
                        }
                    ));
                    continue;
                };
                if *cluster.get_or_insert(theirs) != theirs {
                    return Err(usage!(
                        "{} is of another cluster than the volumes before it: leave it out",
                        volume.path
                    ));
                }
                self.volumes.insert(VolumeId(volume.id), address.clone());
            }
        }
        cluster.ok_or_else(|| usage!("no source has a volume of a cluster"))
    }

    async fn newest_backup(&self, scratch: &Path) -> anyhow::Result<NamedTempFile> {
        let (account, container) = backups_place()?;
        let (slot, mut chunks, mut backups) =
            (ContainerId::of(&account, &container).slot(), Vec::new(), Vec::new());
        for volume in self.volumes.keys() {
            chunks
                .extend(self.list(*volume, slot).await?.into_iter().map(|chunk| (chunk, *volume)));
        }
        chunks.sort();
        for blob in chunks.chunk_by(|a, b| a.0.blob == b.0.blob) {
            let found = Remains::gather(blob, |chunk, volume| self.label(chunk, volume)).await?;
            backups.extend(
                found.filter(|it| {
                    (&it.label.account, &it.label.container) == (&account, &container)
                }),
            );
        }
        // They are named by their times.
        backups.sort_by(|a, b| b.label.object.cmp(&a.label.object));
        for backup in &backups {
            match self.fetch(backup, scratch).await {
                Ok(file) => return Ok(file),
                Err(error) => self.output.note(&format!(
                    "the backup of {} is passed over: {}",
                    backup.label.object,
                    chain(&error)
                )),
            }
        }
        let why = format!(
            "no whole backup is on {}: name all volumes. If there is none, --without-backup goes on by the \
             footers of the chunks",
            size::count(self.volumes.len() as u64, "volume")
        );
        Err(Error::not_found(model::Subject::Object, why).into())
    }

    /// The chunks of a slot on a volume.
    async fn list(&self, volume: VolumeId, slot: Slot) -> Result<Vec<ChunkName>, Error> {
        let (mut server, mut chunks, mut waited) =
            (self.server(&self.volumes[&volume])?, Vec::<ChunkName>::new(), 0);
        loop {
            let marker =
                chunks.last().map_or(BlobId::new(slot, [0; 14]).to_string(), ToString::to_string);
            let page = server
                .list_chunks(v1::ListChunksRequest { volume: volume.0, marker, limit: 1000 })
                .await;
            let page = match page.map_err(|status| proto::from_status(&status)) {
                Err(error) if error.kind == ErrorKind::Unavailable && waited < INDEX_SECONDS => {
                    if waited % 30 == 1 {
                        self.output.note(&format!("waiting for volume {volume}: {error}"));
                    }
                    waited += 1;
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

    /// A chunk that cannot be read is one loss among those that its code bears.
    async fn label(&self, chunk: ChunkName, volume: VolumeId) -> Result<Option<Label>, Error> {
        let request = v1::VerifyChunkRequest { volume: volume.0, chunk: chunk.to_string() };
        let answer = self.server(&self.volumes[&volume])?.describe_chunk(request).await;
        Ok(answer.ok().and_then(|it| it.into_inner().label?.try_into().ok()))
    }

    async fn fetch(&self, backup: &Remains, scratch: &Path) -> anyhow::Result<NamedTempFile> {
        anyhow::ensure!(backup.written().is_some(), "too few of its chunks are on these volumes");
        let client = Client::builder()
            .seed(LOCAL)
            .access_key(self.secret.access_key())
            .connector(self.connector.clone());
        let mut bytes = Box::pin(remains::read(&client.build()?, &backup.extent, &self.volumes));
        let mut file = NamedTempFile::new_in(scratch)?;
        while let Some(piece) = bytes.try_next().await? {
            file.write_all(&piece)?;
        }
        backup::check(file.path()).await?;
        Ok(file)
    }
}
