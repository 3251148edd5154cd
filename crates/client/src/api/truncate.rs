//! Truncates objects.

use crate::{
    Client, Error, Source,
    builder::awaitable,
    read::{
        damage::Damages,
        locate::{LocateMode, LocatedRevision, locate_revision},
        open::start_download,
    },
    rpc::{
        chunk_servers::VolumeRef,
        container_handle::ContainerHandle,
        context::ClientContext,
        metadata::{MetadataRpc, call},
    },
    write::{
        blob::BlobWrite,
        chunk_map::stage_extents,
        commit_outcome::commit_or_abort,
        orphans::OrphanGuard,
        prepare::{MetadataPlacer, PreparedBlob},
        writer::WrittenData,
    },
};
use model::{
    AccountName, BlobId, ContainerName, EncryptionMark, ErrorKind, Extent, FooterMark, Object,
    ObjectName, Subject, Version, Which,
};
use proto::v1::{self, metadata_client::MetadataClient};
use serde::Serialize;
use std::sync::Arc;

/// Maximum number of attempts. A truncation restarts if the object changes concurrently.
const MAX_ATTEMPTS: usize = 8;

impl Client {
    /// Truncates an object to `size` bytes, from 0 up to its current size. The version and the content ID stay the
    /// same, and the object's hash is unknown afterwards.
    ///
    /// The truncation is atomic. Only the retained part of the metachunk at the cut is read and rewritten.
    pub fn truncate_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        size: u64,
    ) -> TruncateObject {
        TruncateObject {
            client: self.inner.clone(),
            handle: self.handle(account, container),
            object: object.clone(),
            version: None,
            size,
        }
    }
}

/// The result of a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Truncated {
    /// The truncated version.
    pub version: Version,
    /// The previous size in bytes.
    pub before: u64,
    /// The new size in bytes.
    pub size: u64,
    /// The number of bytes that were read and rewritten.
    pub rewritten: u64,
}

/// Truncates an object when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct TruncateObject {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    object: ObjectName,
    version: Option<Version>,
    size: u64,
}

awaitable!(TruncateObject => Truncated);

/// The position of a truncation within an object's extents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct CutPoint {
    /// The number of extents that are kept. The last may be kept only in part.
    extents: u32,
    /// The number of metachunks that are kept entirely in the last kept extent.
    metachunks: u32,
    /// The offset of the metachunk that is cut, or the new size if the cut is at a metachunk boundary.
    start: u64,
    /// The index of the extent that contains the cut metachunk; `None` if the cut is at a metachunk boundary.
    split_extent: Option<usize>,
}

/// Finds the position at which these extents are cut to `size` bytes.
fn cut(extents: &[Extent], size: u64) -> CutPoint {
    let mut cut = CutPoint::default();
    for (index, extent) in extents.iter().enumerate() {
        for (number, metachunk) in extent.metachunks.iter().enumerate() {
            let end = cut.start + metachunk.length;
            if end > size {
                cut.split_extent = (cut.start < size).then_some(index);
                return cut;
            }
            (cut.extents, cut.metachunks, cut.start) = (index as u32 + 1, number as u32 + 1, end);
        }
    }
    cut
}

impl TruncateObject {
    /// Selects the version. Defaults to the latest.
    pub fn version(mut self, version: Version) -> Self {
        self.version = Some(version);
        self
    }

    async fn run(self) -> Result<Truncated, Error> {
        for _ in 1..MAX_ATTEMPTS {
            match self.attempt().await {
                // The object was modified concurrently, so retry on its new state.
                Err(Error::Conflict(error)) if error.subject == Subject::Object => {
                    tracing::debug!(%error, "the object changed concurrently, so the truncation restarts");
                }
                outcome => return outcome,
            }
        }
        self.attempt().await
    }

    async fn attempt(&self) -> Result<Truncated, Error> {
        let locate = |mode| locate_revision(&self.handle, &self.object, self.version.into(), mode);
        let mut located = locate(LocateMode::LocationOnly).await?;
        // Move a small object into chunks of its own only if it will really be truncated.
        let will_truncate =
            self.size < located.object.entry.size && located.object.encryption.is_none();
        if located.small.is_some() && will_truncate {
            located = locate(LocateMode::OwnChunks).await?;
        }
        let before = located.clear_size();
        let LocatedRevision { object, volumes, .. } = located;
        let (entry, size) = (&object.entry, self.size);
        if entry.marker {
            let message = format!("version {} of {} is a delete marker", entry.version, entry.name);
            return Err(model::Error::not_found(Subject::Object, message).into());
        }
        let version = entry.version;
        if size > before {
            let message =
                format!("{} has {before} bytes and cannot be truncated to {size}", entry.name);
            let error = model::Error::new(ErrorKind::Invalid, Subject::Object, message);
            return Err(Error::Invalid(error));
        }
        if size == before {
            return Ok(Truncated { version, before, size, rewritten: 0 });
        }
        if entry.parts.is_some() || object.encryption.is_some() {
            return Err(Error::invalid(format!(
                "{} is a multipart or encrypted object, and cannot be truncated: upload it \
                 again",
                entry.name
            )));
        }
        let cut = cut(object.extents(), size);
        let orphans = Arc::new(OrphanGuard::new(self.client.chunk_servers.clone()));
        let outcome = self.commit_cut(object, volumes, cut, &orphans).await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        match outcome {
            Ok(()) => Ok(Truncated { version, before, size, rewritten: size - cut.start }),
            // The latest version was replaced or deleted concurrently. Report a conflict, so that the next attempt
            // looks for a new latest version.
            Err(Error::NoSuchObject(error)) if self.version.is_none() => {
                let message =
                    format!("{} was changed while it was truncated: {error}", self.object);
                let error = model::Error::new(ErrorKind::Conflict, Subject::Object, message);
                Err(Error::Conflict(error))
            }
            Err(error) => Err(error),
        }
    }

    async fn commit_cut(
        &self,
        object: Object,
        volumes: Vec<VolumeRef>,
        cut: CutPoint,
        orphans: &Arc<OrphanGuard>,
    ) -> Result<(), Error> {
        let handle = &self.handle;
        let split_extent = cut.split_extent.and_then(|index| object.extents().get(index));
        let expected_blobs: Vec<BlobId> = object.extents().iter().map(|e| e.blob).collect();
        let (version, before) = (object.entry.version, object.entry.size);
        let (incarnation, tail, blobs) = match split_extent {
            None => (handle.show().await?.incarnation, None, Vec::new()),
            Some(extent) => {
                let (prepared, written) =
                    self.rewrite(extent.policy.clone(), &object, volumes, cut, orphans).await?;
                let extent = prepared.extent(written.metachunks);
                let blobs = vec![extent.blob];
                let tail = stage_extents(handle, prepared.incarnation, vec![extent]).await?.pop();
                (prepared.incarnation, tail, blobs)
            }
        };
        let request = v1::TruncateObjectRequest {
            request_id: handle.metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            incarnation,
            object: self.object.to_string(),
            version: Some(version.0),
            expected_size: before,
            expected_blobs: expected_blobs.iter().map(|blob| blob.0.to_vec()).collect(),
            keep_extents: cut.extents,
            keep_rows: cut.metachunks,
            tail,
            size: self.size,
        };
        let send = |metadata: Arc<MetadataRpc>| {
            let request = request.clone();
            async move {
                call!(metadata, handle.route(), Write, MetadataClient::truncate_object, request)
                    .await
            }
        };
        commit_or_abort(handle, &blobs, orphans, send).await?;
        Ok(())
    }

    /// Rewrites the retained part of the metachunk that is cut.
    async fn rewrite(
        &self,
        policy: model::PolicyName,
        object: &Object,
        volumes: Vec<VolumeRef>,
        cut: CutPoint,
        orphans: &Arc<OrphanGuard>,
    ) -> Result<(PreparedBlob, WrittenData), Error> {
        let placer = MetadataPlacer {
            policy: Some(policy),
            shrinks: true,
            ..MetadataPlacer::new(&self.handle)
        };
        let prepared = placer.prepare(1, Vec::new()).await?;
        let range = cut.start..self.size;
        let bytes = range.end - range.start;
        let handle = self.handle.clone();
        let retained_data = start_download(
            &self.client,
            handle,
            Which::Number(object.entry.version),
            (object.clone(), volumes),
            vec![range],
            true,
            Damages::default(),
        )?;
        let blob_write = BlobWrite {
            client: &self.client,
            handle: &self.handle,
            object: &self.object,
            prepared: &prepared,
            content: FooterMark::Piece.apply(EncryptionMark::Plain.apply(prepared.blob)),
            orphans,
            shrinks: true,
        };
        let source = Source::reader(retained_data.into_reader()).sized(bytes);
        let written = blob_write.run(source, false).await.map_err(unwrap_read_error)?;
        Ok((prepared, written))
    }
}

/// The rewrite uses a download as its source, so a read error arrives wrapped in `Error::Source`. This unwraps it.
fn unwrap_read_error(error: Error) -> Error {
    let Error::Source(error) = error else { return error };
    match error.downcast::<Error>() {
        Ok(inner) => inner,
        Err(error) => Error::Source(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Metachunk, WriteId};

    fn extent(lengths: &[u64]) -> Extent {
        let metachunk = |length: &u64| Metachunk {
            length: *length,
            write: WriteId(1),
            volumes: Vec::new(),
            rewritten: Vec::new(),
            compression: None,
        };
        Extent {
            blob: BlobId([1; 16]),
            origin: BlobId([1; 16]),
            policy: "EC".parse().unwrap(),
            method: "plain/nb_copy=1".parse().unwrap(),
            chunk_blocks: 1,
            metachunks: lengths.iter().map(metachunk).collect(),
        }
    }

    #[test]
    fn truncation_keeps_whole_metachunks_and_rewrites_one() {
        let extents = [extent(&[10, 10, 4]), extent(&[3]), extent(&[10, 1])];
        let cases = [
            (0, (0, 0, 0, None)),
            (1, (0, 0, 0, Some(0))),
            (10, (1, 1, 10, None)),
            (15, (1, 1, 10, Some(0))),
            (20, (1, 2, 20, None)),
            (24, (1, 3, 24, None)),
            (25, (1, 3, 24, Some(1))),
            (27, (2, 1, 27, None)),
            (36, (2, 1, 27, Some(2))),
            (37, (3, 1, 37, None)),
            (38, (3, 2, 38, None)),
        ];
        for (size, (extents_kept, metachunks, start, split_extent)) in cases {
            let expected = CutPoint { extents: extents_kept, metachunks, start, split_extent };
            assert_eq!(cut(&extents, size), expected, "cut to {size}");
        }
        assert_eq!(cut(&[], 0), CutPoint::default());
    }
}
