//! Ends an upload of chunks: commits it as a version, or aborts it. A chunk map that is too large for the commit is
//! *staged* beforehand, page by page.
//!
//! An *extent* is the chunk map of one blob; a version has one or more. A *pack* is a blob that holds small objects of
//! many accounts.

use super::archive::Writer;
use super::inline::store_response;
use crate::{
    consensus::partition::RequestError,
    node::chunk_rpc::unknown_volume,
    service::{Services, parse_container, unexpected_result},
};
use model::{
    AccountName, BlobId, ContainerId, ContentId, Encoding, Error, Extent, Metachunk, Method,
    RequestId,
};
use proto::{
    convert::{
        conditions_from, hash_from, id_to, lock_from, md5_from, properties_from, protection_from,
        rules_from,
    },
    v1,
};
use state::{
    ChunkMapSource, Command, CommandResponse, Commit, CommitExtent, CommitMode, StagePage,
    StoreExtras, StoreObject, VersionPayload, read,
};
use std::mem::take;

impl Services {
    pub(crate) async fn stage_page(
        &self,
        message: v1::StagePageRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let metachunks = message.rows.into_iter().map(Metachunk::try_from);
        let metachunks = metachunks.collect::<Result<Vec<_>, _>>()?;
        let blob = blob_from(&message.blob)?;
        let method = message.chunk_method.parse()?;
        self.check_volumes(method, &metachunks)?;
        let command = Command::StagePage(Box::new(StagePage {
            container,
            incarnation: message.incarnation,
            blob,
            method,
            chunk_blocks: message.chunk_blocks,
            page: message.page,
            metachunks,
        }));
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn commit(
        &self,
        message: v1::CommitRequest,
        quota_account: Option<AccountName>,
        writer: Writer,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let content = message.content.map(|id| ContentId::try_from(&id[..])).transpose()?;
        let extents = self.extents_from(message.extents)?;
        let commit = Box::new(Commit {
            container,
            incarnation: message.incarnation,
            object: message.object.parse()?,
            mode: mode_from(message.mode)?,
            content,
            blob: blob_from(&message.blob)?,
            extents,
            size: message.size,
            hash: hash_from(message.hash)?,
            md5: md5_from(message.md5)?,
            mime_type: message.mime_type,
            policy: message.policy.parse()?,
            properties: properties_from(message.properties)?,
            delete_at: message.delete_at,
            precondition: message.precondition.unwrap_or_default().into(),
            delete_grace: self.delete_grace_micros(),
        });
        if commit.mode == CommitMode::Append {
            Box::pin(self.unpack_for_append(partition, container, &commit.object)).await?;
        }
        let command = Command::Commit(commit);
        commit_response(
            self.propose_version(partition, &message.request_id, command, quota_account, writer)
                .await?,
        )
    }

    pub(crate) async fn store_object(
        &self,
        mut message: v1::StoreObjectRequest,
        quota_account: Option<AccountName>,
        writer: Writer,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let content = VersionPayload::Chunks {
            incarnation: message.incarnation,
            blob: blob_from(&message.blob)?,
            extents: self.extents_from(take(&mut message.extents))?,
        };
        let request_id = take(&mut message.request_id);
        let first_sent = message.first_sent;
        let map = self.node.registry.map()?;
        let policy = map.policy(&message.policy.parse()?).ok();
        let command = self.store_command(container, message, content)?;
        // The client may first have sent this object as inline data, at `first_sent`, without learning the outcome. If
        // that was too long ago, nothing is proposed: the reply is that attempt's recorded result, and without one the
        // call fails as indeterminate.
        let reply = match self.result_if_late(partition, &request_id, first_sent).await? {
            Some(reply) => reply,
            None => {
                self.propose_version(partition, &request_id, command, quota_account, writer).await?
            }
        };
        // The reply may be that of the inline attempt, whose tolerance `store_response` computes from the policy.
        store_response(partition, &map, policy, reply)
    }

    pub(crate) fn store_command(
        &self,
        container: ContainerId,
        message: v1::StoreObjectRequest,
        content: VersionPayload,
    ) -> Result<Command, Error> {
        Ok(Command::StoreObject(Box::new(StoreObject {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            mode: mode_from(message.mode)?,
            content,
            content_id: message.content.map(|id| ContentId::try_from(&id[..])).transpose()?,
            size: message.size,
            hash: hash_from(message.hash)?,
            md5: md5_from(message.md5)?,
            policy: message.policy.parse()?,
            description: message.description.unwrap_or_default().try_into()?,
            delete_at: message.delete_at,
            lock: lock_from(message.lock)?,
            delete_grace: self.delete_grace_micros(),
            extras: StoreExtras {
                protection: protection_from(message.protection)?,
                cause: message.cause.map(TryInto::try_into).transpose()?,
                moved_from: message.moved_from.map(TryInto::try_into).transpose()?,
            },
        })))
    }

    pub(crate) async fn find_commit(
        &self,
        message: v1::FindCommitRequest,
    ) -> Result<v1::FindCommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let view = self.node.partition_for_container(&container)?.linearizable_view().await?;
        let mut unused = None;
        for (position, id) in (0..).zip(&message.request_ids) {
            match read::recorded_reply(&*view, &RequestId::try_from(&id[..])?)? {
                None => unused = unused.or(Some(position)),
                Some(Err(_rejection)) => {}
                Some(Ok(_)) => {
                    let reply = self.recorded_result(&*view, id).await?;
                    let commit = reply.map(commit_response).transpose()?;
                    return Ok(v1::FindCommitResponse { commit, unused: None });
                }
            }
        }
        Ok(v1::FindCommitResponse { commit: None, unused })
    }

    pub(crate) async fn abort(
        &self,
        message: v1::AbortRequest,
        is_daemon: bool,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let blob = BlobId::try_from(&message.blob[..])?;
        // The packer aborts its own packs.
        if !is_daemon {
            reject_pack(blob)?;
        }
        if blob.slot() != container.slot() {
            return Err(Error::invalid("the blob was not prepared for this bucket").into());
        }
        self.propose(partition, &message.request_id, Command::Abort { blob }).await?;
        Ok(v1::Empty {})
    }

    /// Parses and validates the extents of a request.
    pub(crate) fn extents_from(
        &self,
        extents: Vec<v1::NewExtent>,
    ) -> Result<Vec<CommitExtent>, Error> {
        let extents: Vec<_> = extents.into_iter().map(extent_from).collect::<Result<_, _>>()?;
        extents.iter().try_for_each(|extent| self.check_chunk_map(extent))?;
        Ok(extents)
    }

    /// Rejects chunk locations on unknown volumes: they could never be reached, and their deletions would stay
    /// queued forever. Also rejects a code below the minimum parity, whatever policy the client names. A staged chunk
    /// map has passed these checks in `stage_page`.
    pub(crate) fn check_chunk_map(&self, extent: &CommitExtent) -> Result<(), Error> {
        match &extent.chunk_map {
            ChunkMapSource::Inline(metachunks) => self.check_volumes(extent.method, metachunks),
            ChunkMapSource::Staged(_) => Ok(()),
        }
    }

    fn check_volumes(&self, method: Method, metachunks: &[Metachunk]) -> Result<(), Error> {
        let map = self.node.registry.logged_map()?;
        let mut volumes = metachunks.iter().flat_map(|metachunk| &metachunk.volumes).flatten();
        // Volumes are never removed from the map, so an unknown one may be newer than this node's map. The error is
        // therefore *unavailable*, which lets the client retry.
        if let Some(volume) = volumes.find(|volume| map.volume(**volume).is_none()) {
            return Err(unknown_volume(*volume));
        }
        self.node.check_compressed_rows(metachunks)?;
        let goals = self.node.registry.goals()?;
        let is_allowed = |metachunk: &Metachunk| {
            let class = map.class_of_row(&metachunk.volumes);
            goals.allows_encoding(&map, Encoding { method, class })
        };
        if goals.min_parity == 0 || metachunks.iter().all(is_allowed) {
            return Ok(());
        }
        Err(goals.below_minimum(&map, &format!("the code {method}")))
    }
}

/// The response for a command that stored or changed a version.
pub(crate) fn commit_response(reply: CommandResponse) -> Result<v1::CommitResponse, RequestError> {
    match reply {
        CommandResponse::Committed { version, content, size, tolerance, dropped } => {
            Ok(v1::CommitResponse {
                version: version.0,
                tolerance,
                dropped,
                content: content.0.to_vec(),
                size,
                ..Default::default()
            })
        }
        CommandResponse::Stored(stored) => Ok(v1::CommitResponse {
            version: stored.version.0,
            tolerance: stored.tolerance,
            dropped: stored.dropped,
            content: stored.content.0.to_vec(),
            size: stored.size,
            id: id_to(stored.id),
            time: stored.time,
            etag: stored.etag,
            blob: stored.blob.0.to_vec(),
        }),
        other => Err(unexpected_result(other)),
    }
}

pub(crate) fn mode_from(mode: i32) -> Result<CommitMode, Error> {
    match v1::CommitMode::try_from(mode) {
        Ok(v1::CommitMode::Create) => Ok(CommitMode::Create),
        Ok(v1::CommitMode::Append) => Ok(CommitMode::Append),
        Ok(v1::CommitMode::Version) => Ok(CommitMode::Version),
        Ok(v1::CommitMode::Keep) => Ok(CommitMode::Keep),
        Err(_) => Err(Error::invalid("unknown commit mode")),
    }
}

/// Parses a caller's blob id.
pub(crate) fn blob_from(bytes: &[u8]) -> Result<BlobId, Error> {
    reject_pack(bytes.try_into()?)
}

/// Rejects the id of a pack. The chunks of a removed pack may outlive its tombstone, and an object with
/// that id would get capabilities for other accounts' data.
pub(crate) fn reject_pack(blob: BlobId) -> Result<BlobId, Error> {
    if blob.is_pack() {
        return Err(Error::invalid(format!("blob {blob} is a pack: use a blob id from Prepare")));
    }
    Ok(blob)
}

pub(crate) fn extent_from(message: v1::NewExtent) -> Result<CommitExtent, Error> {
    let extent = message.extent.ok_or_else(|| Error::invalid("an extent is missing"))?;
    let extent = Extent::try_from(extent)?;
    reject_pack(extent.blob)?;
    match message.staged_rows {
        None => Ok(extent.into()),
        Some(_) if !extent.metachunks.is_empty() => Err(Error::invalid(
            "an extent's chunk locations must be either staged or sent with it, not both",
        )),
        Some(metachunks) => {
            Ok(CommitExtent { chunk_map: ChunkMapSource::Staged(metachunks), ..extent.into() })
        }
    }
}
