//! The reads that a node can request from another set, and the holder's side of them.
//!
//! A large cluster divides its metadata nodes into *replica sets*, each of which holds some of the data partitions. A
//! *holder* is a node with a replica of the partition. It runs the requested reads only to record which keys they
//! touch, and returns those records as an *excerpt*.

use super::PartitionView;
use crate::{
    node::Node,
    storage::{fence, scan_pool},
};
use boxed::boxed;
use futures::future::join_all;
use kvstore::{MAX_EXCERPT_BYTES, Read, Recorder};
use model::{
    AccountName, BlobId, ChunkName, ContainerId, ContainerName, DocumentKind, Error, JobKind,
    ListQuery, Lookup, ObjectName, PartitionId, UploadId, VolumeId,
};
use proto::v1::{self, read_partitions_response::View};
use serde::{Deserialize, Serialize};
use state::{
    DeletionKey, Failure, Fatal, LogTime,
    read::{self, ChunkMapCursor},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::timeout;
use transport::{AccountTag, Tenant};

/// The largest encoding of a request's reads.
const MAX_READS_BYTES: usize = 1 << 20;

/// More reads than this count as a scan.
const MAX_LOOKUPS: usize = 32;

/// Shorter than the caller's timeout, so that one partition without a quorum does not fail the others.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// A read that a holder runs for another node. Each variant stands for the functions of `state::read` that it names.
/// The requesting node then calls those functions on the returned excerpt, and must use the same arguments.
///
/// Nodes exchange this type in postcard's encoding: add variants only at the end.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum PartitionRead {
    /// `show_account` and `account_quota`.
    Account(AccountName),
    /// `account_usage`.
    Usage(AccountName),
    /// `claim` and `oldest_container`.
    Name(ContainerName),
    /// `find_container`, `show_container`, and `bucket_configuration` of every kind.
    Bucket(ContainerId),
    /// `show_object`.
    Object(ContainerId, ObjectName, Lookup),
    /// `list_parts` without parts, and `completed_version`.
    Upload(ContainerId, ObjectName, UploadId),
    /// `list_objects`.
    Objects(ContainerId, ListQuery),
    /// `recovery`.
    Recovery,
    /// `list_containers`.
    Listed(AccountName, ListQuery),
    /// `find_containers`.
    Containers(AccountName, Option<ContainerId>),
    /// `due_jobs`, from the log time that `from` has for the partition, or else from 0.
    DueJobs { from: BTreeMap<PartitionId, u64>, limit: usize },
    /// `jobs`.
    Jobs { after: Option<(ContainerId, JobKind)>, limit: usize },
    /// `replications`. With `due_only` and no other read, the excerpt omits the source buckets that are not due.
    Replications { after: Option<ContainerId>, due_only: bool, limit: usize },
    /// `replicas`.
    Replicas { after: Option<ContainerId>, limit: usize },
    /// `bucket_usage`.
    BucketUsage(ContainerId),
    /// `bucket_usages`.
    BucketUsages(Option<ContainerId>),
    /// `chunk_maps`.
    ChunkMaps(ChunkMapCursor, usize),
    /// `deleted_blobs`.
    DeletedBlobs(Option<DeletionKey>, usize),
    /// `referenced_bytes`.
    Referenced(ChunkName, VolumeId),
    /// `find_metachunk`.
    Metachunk(BlobId, u32),
}

impl PartitionRead {
    fn run(&self, view: &dyn Read, partition: PartitionId, now: LogTime) -> Result<(), Fatal> {
        match self {
            Self::Account(name) => {
                only_fatal(read::show_account(view, name))?;
                only_fatal(read::account_quota(view, name))
            }
            Self::Usage(name) => only_fatal(read::account_usage(view, name)),
            Self::Name(name) => {
                only_fatal(read::claim(view, name))?;
                only_fatal(read::oldest_container(view, name))
            }
            Self::Bucket(id) => {
                for kind in DocumentKind::ALL {
                    only_fatal(read::bucket_configuration(view, id, kind))?;
                }
                only_fatal(read::find_container(view, id))?;
                only_fatal(read::show_container(view, id))
            }
            Self::Object(id, name, lookup) => {
                only_fatal(read::show_object(view, id, name, *lookup))
            }
            Self::Upload(id, name, upload) => {
                only_fatal(read::list_parts(view, id, name, upload, 0, 0))?;
                only_fatal(read::completed_version(view, id, name, upload))
            }
            Self::Objects(id, query) => only_fatal(read::list_objects(view, id, query)),
            Self::Recovery => only_fatal(read::recovery(view)),
            Self::Listed(name, query) => only_fatal(read::list_containers(view, name, query)),
            Self::Containers(name, after) => {
                only_fatal(read::find_containers(view, Some(name), after.as_ref()))
            }
            Self::DueJobs { from, limit } => {
                let from = from.get(&partition).copied().unwrap_or(0);
                only_fatal(read::due_jobs(view, LogTime::from_micros(from), now, *limit))
            }
            Self::Jobs { after, limit } => only_fatal(read::jobs(view, *after, *limit)),
            Self::Replications { after, due_only, limit } => {
                only_fatal(read::replications(view, *after, now, *due_only, *limit))
            }
            Self::Replicas { after, limit } => only_fatal(read::replicas(view, *after, *limit)),
            Self::BucketUsage(id) => only_fatal(read::bucket_usage(view, id)),
            Self::BucketUsages(after) => only_fatal(read::bucket_usages(view, after.as_ref())),
            Self::ChunkMaps(after, limit) => only_fatal(read::chunk_maps(view, after, *limit)),
            Self::DeletedBlobs(after, limit) => {
                only_fatal(read::deleted_blobs(view, *after, *limit))
            }
            Self::Referenced(chunk, volume) => {
                only_fatal(read::referenced_bytes(view, chunk, *volume))
            }
            Self::Metachunk(blob, number) => only_fatal(read::find_metachunk(view, blob, *number)),
        }
    }

    fn is_scan(&self) -> bool {
        matches!(
            self,
            Self::Containers(..)
                | Self::BucketUsages(_)
                | Self::ChunkMaps(..)
                | Self::DeletedBlobs(..)
        )
    }

    /// Whether the read is usually short, but has no bound.
    fn is_listing(&self) -> bool {
        matches!(
            self,
            Self::Objects(..)
                | Self::Listed(..)
                | Self::DueJobs { .. }
                | Self::Jobs { .. }
                | Self::Replications { .. }
                | Self::Replicas { .. }
        )
    }
}

/// Discards a read's result or rejection. The requesting node gets either by repeating the read on the excerpt.
fn only_fatal<T>(result: Result<T, Failure>) -> Result<(), Fatal> {
    match result {
        Ok(_) | Err(Failure::Rejected(_)) => Ok(()),
        Err(Failure::Fatal(fatal)) => Err(fatal),
    }
}

/// Whether the reads need a blocking thread and a long timeout.
pub(super) fn is_long(reads: &[PartitionRead]) -> bool {
    reads.len() > MAX_LOOKUPS || reads.iter().any(PartitionRead::is_scan)
}

/// Runs the reads, and returns the records that they touched.
fn record(partition: &PartitionView, reads: &[PartitionRead]) -> Result<View, Error> {
    // The scan for due replications touches every source bucket. Hiding those that are not due keeps the excerpt small.
    if let [PartitionRead::Replications { due_only: true, .. }] = reads {
        let due = read::without_idle_sources(&*partition.view, partition.time)
            .map_err(fence::read_error)?;
        return record_from(&*due, partition, reads);
    }
    record_from(&*partition.view, partition, reads)
}

fn record_from(
    view: &dyn Read,
    partition: &PartitionView,
    reads: &[PartitionRead],
) -> Result<View, Error> {
    let recorder = Recorder::new(view);
    for read in reads {
        read.run(&recorder, partition.id, partition.time).map_err(|fatal| match fatal {
            Fatal::Store(error @ kvstore::Error::Excerpt { .. }) => {
                // Logged here, because the callers that list due work skip a partition that fails.
                tracing::warn!(partition = %partition.id, %error, "cannot serve a read for another replica set");
                Error::internal(error.to_string())
            }
            other => fence::read_error(other),
        })?;
    }
    Ok(View {
        partition: partition.id.0,
        excerpt: recorder.finish(),
        time: partition.time.as_micros(),
        level: partition.level,
        clock_jump: partition.clock_jump(),
        reserved_bytes: partition.reserved.bytes,
        reserved_objects: partition.reserved.objects,
    })
}

impl Node {
    /// Serves `ReadPartitions`. Omits the partitions that this node cannot serve, or that do not fit in the response.
    #[boxed]
    pub(crate) async fn serve_reads(
        &self,
        request: v1::ReadPartitionsRequest,
    ) -> Result<v1::ReadPartitionsResponse, Error> {
        // A node that its peers have not admitted yet may have outdated data, and a node with a skewed clock would
        // report jobs as due at the wrong time.
        if let Some(why) = self.unavailable_reason() {
            return Err(Error::unavailable(why));
        }
        let has_too_many_partitions = request.partitions.len() > self.config.partitions as usize;
        if has_too_many_partitions || request.reads.len() > MAX_READS_BYTES {
            return Err(Error::invalid("the request has too many partitions or reads"));
        }
        let reads: Vec<PartitionRead> = postcard::from_bytes(&request.reads).map_err(|_| {
            Error::invalid("cannot decode the reads: they may come from an incompatible release")
        })?;
        let reads = Arc::new(reads);
        let mut pending = Vec::new();
        for id in &request.partitions {
            pending.push(self.view_to_serve(PartitionId(*id), &request, &reads));
        }

        let mut views: Vec<View> = Vec::new();
        let mut bytes = 0;
        let mut failure = None;
        for partition in join_all(pending).await {
            let Some(partition) = partition else { continue };
            match self.record_on_suitable_thread(partition, &reads).await {
                Ok(view) => {
                    bytes += view.excerpt.len();
                    if bytes > MAX_EXCERPT_BYTES && !views.is_empty() {
                        break;
                    }
                    views.push(view);
                }
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(error) if views.is_empty() => Err(error),
            _ => Ok(v1::ReadPartitionsResponse { views }),
        }
    }

    /// Calls [`record`]: for a scan on a blocking thread, for a listing on the listings' threads, and otherwise here.
    async fn record_on_suitable_thread(
        &self,
        partition: PartitionView,
        reads: &Arc<Vec<PartitionRead>>,
    ) -> Result<View, Error> {
        if is_long(reads) {
            let _permit = self.long_reads.acquire().await;
            let reads = reads.clone();
            disk::offload(&*self.seams.disk, move || record(&partition, &reads)).await
        } else if reads.iter().any(PartitionRead::is_listing) {
            let reads = reads.clone();
            let listing = Box::pin(async move { record(&partition, &reads) });
            scan_pool::run_listing(Tenant::account(AccountTag::default()), listing).await.flatten()
        } else {
            record(&partition, reads)
        }
    }

    /// `None` if this node has no working replica of the partition, or that replica cannot catch up in time.
    async fn view_to_serve(
        &self,
        id: PartitionId,
        request: &v1::ReadPartitionsRequest,
        reads: &[PartitionRead],
    ) -> Option<PartitionView> {
        if request.only_led {
            return self.leader_view(id, reads).await;
        }
        let partition = self.partitions.get(&id)?;
        if !partition.is_serving() || !partition.has_leader() {
            return None;
        }
        if request.confirmed {
            let Ok(Ok(())) = timeout(CATCH_UP_TIMEOUT, self.catch_up(partition)).await else {
                return None;
            };
        }
        let view = PartitionView::of_replica(partition, self.now());
        view.has_state().then_some(view)
    }

    /// The view for [`Freshness::Leader`](super::Freshness::Leader). `None` unless this node leads the partition.
    pub(super) async fn leader_view(
        &self,
        id: PartitionId,
        reads: &[PartitionRead],
    ) -> Option<PartitionView> {
        let partition = self.partitions.get(&id)?;
        // The reservations are read before the state, so that each write counts in at least one of them.
        let reserved = reads.iter().find_map(|read| match read {
            PartitionRead::Usage(account) => Some(self.ledgers.reserved(account, id)),
            _ => None,
        });
        // No other node can be elected within the age of a recent view.
        if partition.recent_view().is_none() {
            drop(timeout(CATCH_UP_TIMEOUT, partition.linearizable_view()).await.ok()?.ok()?);
        }
        let mut view = PartitionView::of_replica(partition, self.now());
        view.reserved = reserved.unwrap_or_default();
        view.has_state().then_some(view)
    }
}
