//! `cairn rescue`: finds the newest stored backup on volumes, or a single server's newer copy of its metadata.
//!
//! The container of backups has a fixed name, so the first two bytes of its chunks' names are known. A source is a
//! directory or a chunk server's address. A chunk server in this process serves the directories, so both kinds of
//! sources use the same RPCs.

use super::backup;
use crate::{
    arguments::RescueCommand,
    config::fitting_policy,
    daemon::{backups_place, restore_server_files},
    failure::{chain, usage},
    output::{Output, time, words},
};
use anyhow::Context;
use chunk::{ChunkServer, VolumeConfig};
use client::Client;
use futures::TryStreamExt;
use meta::{
    backup::RestoreSource,
    copies::{FoundCopy, VolumeDir, find_copies},
};
use model::{
    BlobId, ChunkName, ClusterId, ContainerId, Error, ErrorKind, Label, Remains, Slot, VolumeId,
};
use proto::v1::{self, volumes_client::VolumesClient};
use recovery::{
    orphan_blob,
    segments::{self, Segment},
};
use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tempfile::NamedTempFile;
use tonic::service::interceptor::InterceptedService;
use transport::{App, AuthInterceptor, Channel, HttpPool, LocalConnector, Secret};

/// The address of the server in this process. No socket is behind it.
const LOCAL_ADDRESS: &str = "rescue.invalid:1";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout, in seconds, for a volume to rebuild its index after an unclean shutdown.
const INDEX_TIMEOUT_SECONDS: u32 = 3600;

pub async fn run(command: RescueCommand, output: Output) -> anyhow::Result<()> {
    let (dirs, servers): (Vec<_>, Vec<_>) =
        command.sources.iter().cloned().partition(|source| source.is_dir());
    let secret = match (&command.secret, servers.first()) {
        (_, Some(source)) if !source.to_string_lossy().contains(':') => {
            return Err(usage!(
                "{} is neither a directory nor an address (HOST:PORT)",
                source.display()
            ));
        }
        (Some(file), _) => Secret::read(file)?,
        (None, None) => Secret::new(rand::random()),
        (None, Some(_)) => {
            return Err(usage!(
                "contacting chunk servers requires the cluster's secret: add --secret FILE"
            ));
        }
    };
    // The backup may be large, so download it to the disk of the new node, which needs space for several backups
    // anyway.
    let parent =
        std::path::absolute(&command.node.data)?.parent().unwrap_or(Path::new("/")).to_owned();
    let scratch = std::fs::create_dir_all(&parent)
        .and_then(|()| tempfile::Builder::new().prefix(".cairn-rescue-").tempdir_in(&parent));
    let scratch = scratch.with_context(|| format!("cannot write into {}", parent.display()))?;
    let connector =
        Arc::new(LocalConnector::new(command.cluster_tls.unwrap_or_default().connector(&secret)));
    let mut addresses: Vec<_> =
        servers.iter().map(|address| address.to_string_lossy().into_owned()).collect();
    let local = match dirs.is_empty() {
        true => None,
        false => Some(serve(&dirs, scratch.path(), &connector, &secret).await?),
    };
    addresses.extend(local.iter().map(|_| LOCAL_ADDRESS.to_owned()));
    let mut scanner = VolumeScanner { connector, secret, volumes: BTreeMap::new(), output };
    let cluster = scanner.discover(&addresses).await?;
    let file = match command.without_backup {
        true => Ok(None),
        false => Box::pin(newest_source(&scanner, &dirs, cluster, scratch.path())).await.map(Some),
    };
    if let Some(server) = local {
        server.close().await;
    }
    let (file, copy) = file?.unzip();
    let origin = file
        .as_ref()
        .map_or(RestoreSource::Nothing(cluster), |file| RestoreSource::Backup(file.path()));
    backup::restore_node(
        origin,
        &command.node,
        (fitting_policy(scanner.volumes.len()), command.partitions),
        output,
    )
    .await?;
    copy.flatten().map_or(Ok(()), |copy| restore_server_files(&copy, &command.node.data))
}

/// A backup file with the newest state that the volumes have, and the copy from which the file was made, if any.
async fn newest_source(
    scanner: &VolumeScanner,
    dirs: &[PathBuf],
    cluster: ClusterId,
    scratch: &Path,
) -> anyhow::Result<(NamedTempFile, Option<FoundCopy>)> {
    let stored = scanner.newest_backup(scratch).await;
    let stored_at = match &stored {
        Ok(file) => backup::check(file.path()).await?.header.time,
        Err(_) => 0,
    };
    let volume = |path: &PathBuf| VolumeDir { disk: Arc::new(disk::OsDisk), path: path.clone() };
    let mut copies = find_copies(dirs.iter().map(volume).collect(), REQUEST_TIMEOUT).await;
    copies.retain(|copy| copy.cluster() == cluster && copy.time() >= stored_at);
    for copy in copies {
        let volume = copy.volume().display().to_string();
        let time = time::rfc3339(copy.time());
        match backup::of_copy(copy.clone(), scratch).await {
            Ok(file) => {
                scanner.output.note(&format!(
                    "using the copy of the metadata on {volume}, with the changes until {time}"
                ));
                return Ok((file, Some(copy)));
            }
            Err(error) => scanner
                .output
                .note(&format!("skipping the copy of the metadata on {volume}: {}", chain(&error))),
        }
    }
    Ok((stored?, None))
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
        address: LOCAL_ADDRESS.to_owned(),
        cluster: None,
        reserve_bytes: None,
        format: false,
        needs_volume: true,
        disk_sleep_after: None,
    };
    let opened = ChunkServer::open(config, Arc::new(disk::OsDisk)).await;
    let server = opened.context(
        "pass directories of volumes that are not in use, or the address of their server",
    )?;
    let keys = secret.keys();
    let routes = tonic::service::Routes::new(
        server.grpc_service(HttpPool::new(connector.clone(), &keys.daemon)),
    );
    let handler = Arc::new(server.http_handler(keys.capabilities));
    connector.add(
        LOCAL_ADDRESS,
        App::new(keys.daemon, routes, Some(handler), Arc::new(|| Ok(())), None),
    );
    Ok(server)
}

struct VolumeScanner {
    connector: Arc<LocalConnector>,
    secret: Secret,
    /// The address of each volume.
    volumes: BTreeMap<VolumeId, String>,
    output: Output,
}

impl VolumeScanner {
    fn chunk_server(
        &self,
        address: &str,
    ) -> Result<VolumesClient<InterceptedService<Channel, AuthInterceptor>>, Error> {
        Ok(VolumesClient::new(transport::channel(
            self.connector.clone(),
            address,
            &self.secret.access_key(),
            REQUEST_TIMEOUT,
        )?))
    }

    /// Discovers the volumes and returns their cluster's id.
    async fn discover(&mut self, addresses: &[String]) -> anyhow::Result<ClusterId> {
        let mut cluster = None;
        for address in addresses {
            let listed = self.chunk_server(address)?.list_volumes(v1::ListVolumesRequest {}).await;
            let listed = listed.map_err(|status| proto::from_status(&status));
            for volume in listed
                .with_context(|| {
                    format!(
                        "cannot list the volumes of {address}: start that server, or leave it out"
                    )
                })?
                .into_inner()
                .volumes
            {
                let volume_cluster = ClusterId::try_from(&volume.cluster[..])
                    .ok()
                    .filter(|_| volume.failed.is_empty());
                let Some(volume_cluster) = volume_cluster else {
                    self.output.note(&format!(
                        "skipping {}: {}",
                        volume.path,
                        if volume.failed.is_empty() {
                            "it belongs to no cluster"
                        } else {
                            &volume.failed
                        }
                    ));
                    continue;
                };
                if *cluster.get_or_insert(volume_cluster) != volume_cluster {
                    return Err(usage!(
                        "{} belongs to another cluster than the volumes before it: leave it \
                         out",
                        volume.path
                    ));
                }
                self.volumes.insert(VolumeId(volume.id), address.clone());
            }
        }
        cluster.ok_or_else(|| usage!("none of the sources has a volume that belongs to a cluster"))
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
            let remains =
                Remains::gather(blob, |chunk, volume| self.read_footer(chunk, volume)).await?;
            backups.extend(remains.filter(|blob| {
                (&blob.label.account, &blob.label.container) == (&account, &container)
            }));
        }
        let mut backups = segments::group_by_object(backups);
        // Backups are named by their times, so this puts the newest first.
        backups.sort_by(|a, b| b[0].blob.label.object.cmp(&a[0].blob.label.object));
        for backup in &backups {
            match self.fetch(backup, scratch).await {
                Ok(file) => return Ok(file),
                Err(error) => self.output.note(&format!(
                    "skipping the backup of {}: {}",
                    backup[0].blob.label.object,
                    chain(&error)
                )),
            }
        }
        let message = format!(
            "no complete backup found on {}: pass all volumes. If there is no backup, \
             --without-backup recovers from the footers of the chunks",
            words::format_count(self.volumes.len() as u64, "volume")
        );
        Err(Error::not_found(model::Subject::Object, message).into())
    }

    /// Lists a volume's chunks whose names begin with `slot`, the two bytes that are derived from their container.
    async fn list(&self, volume: VolumeId, slot: Slot) -> Result<Vec<ChunkName>, Error> {
        let (mut server, mut chunks, mut waited_seconds) =
            (self.chunk_server(&self.volumes[&volume])?, Vec::<ChunkName>::new(), 0);
        loop {
            let marker =
                chunks.last().map_or(BlobId::new(slot, [0; 14]).to_string(), ToString::to_string);
            let page = server
                .list_chunks(v1::ListChunksRequest { volume: volume.0, marker, limit: 1000 })
                .await;
            let page = match page.map_err(|status| proto::from_status(&status)) {
                Err(error)
                    if error.kind == ErrorKind::Unavailable
                        && waited_seconds < INDEX_TIMEOUT_SECONDS =>
                {
                    if waited_seconds % 30 == 1 {
                        self.output.note(&format!("waiting for volume {volume}: {error}"));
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
    async fn read_footer(
        &self,
        chunk: ChunkName,
        volume: VolumeId,
    ) -> Result<Option<Label>, Error> {
        let request =
            v1::VerifyChunkRequest { volume: volume.0, chunk: chunk.to_string(), origin: vec![] };
        let footer_response =
            self.chunk_server(&self.volumes[&volume])?.describe_chunk(request).await;
        Ok(footer_response.ok().and_then(|response| response.into_inner().label?.try_into().ok()))
    }

    async fn fetch(&self, backup: &[Segment], scratch: &Path) -> anyhow::Result<NamedTempFile> {
        anyhow::ensure!(
            backup.iter().all(Segment::is_readable),
            "too few of its chunks are on these volumes"
        );
        let client = Client::builder()
            .seed(LOCAL_ADDRESS)
            .access_key(self.secret.access_key())
            .connector(self.connector.clone());
        let mut bytes = Box::pin(orphan_blob::read(&client.build()?, backup, &self.volumes));
        let mut file = NamedTempFile::new_in(scratch)?;
        while let Some(piece) = bytes.try_next().await? {
            file.write_all(&piece)?;
        }
        backup::check(file.path()).await?;
        Ok(file)
    }
}
