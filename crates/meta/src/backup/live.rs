//! Online backup of a running cluster.

use super::{
    BackupHeader,
    export::{self, ExportStream},
};
use crate::{
    config::PlantedFault,
    consensus::partition::{DEADLINE, Partition},
    node::{Node, foreign::Freshness},
    startup::admission::RETRY_DELAY,
};
use boxed::boxed;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use model::{Error, PartitionId};
use std::{collections::VecDeque, time::Duration};
use tokio::time::Instant;

impl Node {
    /// Streams a backup that includes everything acknowledged before the call. Writes continue meanwhile. The
    /// stream fails if a partition has no leader, or if no node of its set responds.
    pub fn backup(&self) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let map = self.registry.logged_map()?;
        let header = BackupHeader {
            cluster: map.cluster,
            time: self.time(),
            level: self.partitions.values().map(Partition::feature_level).max().unwrap_or(0),
            partitions: map.partitions.len() as u32,
        };
        let writer = BackupWriter {
            node: self.clone(),
            header: Some(header),
            remaining: header.partitions_in_file_order().collect(),
            current: stream::empty().boxed(),
            hash: None,
        };
        Ok(stream::try_unfold(writer, |mut writer| async move {
            Ok(writer.next().await?.map(|bytes| (bytes, writer)))
        }))
    }
}

/// Produces the bytes of a backup: the header, then each partition's snapshot, then the final hash.
struct BackupWriter {
    node: Node,
    /// `None` once the header is written.
    header: Option<BackupHeader>,
    remaining: VecDeque<PartitionId>,
    /// The partition that is being written.
    current: ExportStream,
    /// The hasher for the final hash. `None` before the header is written, and again at the end of the backup.
    hash: Option<blake3::Hasher>,
}

impl BackupWriter {
    /// The next bytes of the file, or `None` at its end.
    async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        if let Some(mut header) = self.header.take() {
            // With replica sets, this node does not hold every partition, and must ask for the levels of the others.
            if self.node.has_sets() && !skips_silent_sets(&self.node) {
                header.level = header.level.max(highest_level(&self.node).await?);
            }
            self.hash = Some(header.hasher());
            return Ok(Some(header.encode().into()));
        }
        let Some(hash) = &mut self.hash else { return Ok(None) };
        loop {
            if let Some(part) = self.current.next().await.transpose()? {
                hash.update(&part.hash);
                return Ok(Some(part.data));
            }
            let Some(id) = self.remaining.pop_front() else {
                let end = Bytes::copy_from_slice(hash.finalize().as_bytes());
                self.hash = None;
                return Ok(Some(end));
            };
            self.current = if skips_silent_sets(&self.node) {
                begin_export_or_skip(&self.node, id).await?
            } else {
                begin_export(&self.node, id).await?
            };
        }
    }
}

/// The highest feature level of the data partitions. Every set must respond, so a backup that cannot be completed fails
/// before its first byte.
#[boxed]
async fn highest_level(node: &Node) -> Result<u32, Error> {
    let started = Instant::now();
    loop {
        match node.read_all(&[], Freshness::Confirmed).await {
            Ok(views) => return Ok(views.iter().map(|view| view.level).max().unwrap_or(0)),
            Err(error) if started.elapsed() >= DEADLINE => return Err(aborted(node, &error)),
            Err(_) => {}
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Begins to export a partition. Retries until [`DEADLINE`], because the partition may be electing a leader or moving
/// to another set.
#[boxed]
async fn begin_export(node: &Node, id: PartitionId) -> Result<ExportStream, Error> {
    let started = Instant::now();
    loop {
        match export_from_any_holder(node, id).await {
            Ok(parts) => return Ok(parts),
            Err(error) if started.elapsed() >= DEADLINE => return Err(aborted(node, &error)),
            Err(_) => {}
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Tries the local replica, and then the other nodes that hold the partition.
async fn export_from_any_holder(node: &Node, id: PartitionId) -> Result<ExportStream, Error> {
    let local_error = match node.export(id).await {
        Ok(parts) => return Ok(parts),
        Err(error) => error,
    };
    let is_held_by_every_node = !node.has_sets() || id == PartitionId::DIRECTORY;
    if is_held_by_every_node {
        return Err(local_error);
    }
    let mut why = local_error.message;
    let mut holders = node.holders(id)?;
    holders.retain(|address| *address != node.config.address);
    for address in holders {
        match node.export_from(&address, id).await {
            Ok(parts) => return Ok(parts),
            Err(error) => why = format!("{address}: {error}"),
        }
    }
    let set = node.registry.layout()?.assignment(id).voting().set;
    Err(Error::unavailable(format!("no node of set {set} can send partition {id} ({why})")))
}

fn aborted(node: &Node, error: &Error) -> Error {
    let nodes = if node.has_sets() { "a set" } else { "the metadata nodes" };
    Error::unavailable(format!(
        "the backup was aborted: {error}. If a majority of {nodes} is lost, `cairn cluster status` \
         says what to do"
    ))
}

/// A deliberate bug, which the simulation turns on to prove that its checkers find it: a partition whose set does not
/// respond is written as empty.
async fn begin_export_or_skip(node: &Node, id: PartitionId) -> Result<ExportStream, Error> {
    match tokio::time::timeout(Duration::from_secs(1), begin_export(node, id)).await {
        Ok(result) => result,
        Err(_) => export::encode(node.seams.disk.clone(), Box::new(std::iter::empty())),
    }
}

fn skips_silent_sets(node: &Node) -> bool {
    node.config.hooks.is_planted(PlantedFault::SkipSilentSet)
}
