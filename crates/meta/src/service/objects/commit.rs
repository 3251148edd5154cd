//! What makes writes part of versions: staged pages, commits, and aborts that keep them out.

use super::{Services, container_of, mismatched, small::stored, unknown_volume};
use crate::partition::Refusal;
use model::{BlobId, ContainerId, ContentId, Error, Extent, Metachunk};
use proto::{
    convert::{
        conditions_from, hash_from, id_to, lock_from, md5_from, properties_from, protection_from,
        rules_from,
    },
    v1,
};
use state::{
    Answer, Command, Commit, CommitExtent, CommitMode, Content, Extras, Rows, StagePage,
    StoreObject,
};
use std::mem::take;

impl Services {
    pub(super) async fn stage_page(
        &self,
        message: v1::StagePageRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let rows = message.rows.into_iter().map(Metachunk::try_from);
        let rows = rows.collect::<Result<Vec<_>, _>>()?;
        self.check_volumes(&rows)?;
        let command = Command::StagePage(Box::new(StagePage {
            container,
            incarnation: message.incarnation,
            blob: blob_from(&message.blob)?,
            method: message.chunk_method.parse()?,
            chunk_blocks: message.chunk_blocks,
            page: message.page,
            rows,
        }));
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn commit(
        &self,
        message: v1::CommitRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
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
            delete_grace: self.grace(),
        });
        if commit.mode == CommitMode::Append {
            Box::pin(self.unpack_for_append(partition, container, &commit.object)).await?;
        }
        committed(self.propose(partition, &message.request_id, Command::Commit(commit)).await?)
    }

    pub(crate) async fn store_object(
        &self,
        mut message: v1::StoreObjectRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let content = Content::Chunks {
            incarnation: message.incarnation,
            blob: blob_from(&message.blob)?,
            extents: self.extents_from(take(&mut message.extents))?,
        };
        let (request_id, first_sent) = (take(&mut message.request_id), message.first_sent);
        let map = self.0.0.registry.map()?;
        let policy = map.policy(&message.policy.parse()?).ok();
        let command = self.store_command(container, message, content)?;
        let answer = match self.answer_if_late(partition, &request_id, first_sent).await? {
            Some(answer) => answer,
            None => self.propose(partition, &request_id, command).await?,
        };
        // The answer may be that of an earlier try with bytes.
        stored(partition, &map, policy, answer)
    }

    pub(super) fn store_command(
        &self,
        container: ContainerId,
        message: v1::StoreObjectRequest,
        content: Content,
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
            delete_grace: self.grace(),
            extras: Extras {
                protection: protection_from(message.protection)?,
                cause: message.cause.map(TryInto::try_into).transpose()?,
            },
        })))
    }

    pub(crate) async fn abort(
        &self,
        message: v1::AbortRequest,
        is_daemon: bool,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let blob = BlobId::try_from(&message.blob[..])?;
        // The packer aborts its own packs.
        if !is_daemon {
            no_pack(blob)?;
        }
        if blob.slot() != container.slot() {
            return Err(Error::invalid("the blob was not prepared for this container").into());
        }
        self.propose(partition, &message.request_id, Command::Abort { blob }).await?;
        Ok(v1::Empty {})
    }

    /// The extents that a command brings.
    pub(super) fn extents_from(
        &self,
        extents: Vec<v1::NewExtent>,
    ) -> Result<Vec<CommitExtent>, Error> {
        let extents: Vec<_> = extents.into_iter().map(extent_from).collect::<Result<_, _>>()?;
        extents.iter().try_for_each(|extent| self.check_rows(&extent.rows))?;
        Ok(extents)
    }

    /// Refuses rows that name volumes which do not exist: nothing could be asked of those, and
    /// what has to be deleted there would wait for ever.
    pub(super) fn check_rows(&self, rows: &Rows) -> Result<(), Error> {
        match rows {
            Rows::Inline(rows) => self.check_volumes(rows),
            Rows::Staged(_) => Ok(()),
        }
    }

    fn check_volumes(&self, rows: &[Metachunk]) -> Result<(), Error> {
        let map = self.0.0.registry.logged()?;
        let mut named = rows.iter().flat_map(|row| &row.volumes).flatten();
        match named.find(|volume| map.volume(**volume).is_none()) {
            None => Ok(()),
            // Volumes stay in the map for good: one that is not in it may be newer than this copy.
            Some(volume) => Err(unknown_volume(*volume)),
        }
    }
}

/// The version that a command stored or changed.
pub(super) fn committed(answer: Answer) -> Result<v1::CommitResponse, Refusal> {
    match answer {
        Answer::Committed { version, content, size, tolerance, dropped } => {
            let (version, content) = (version.0, content.0.to_vec());
            Ok(v1::CommitResponse {
                version,
                tolerance,
                dropped,
                content,
                size,
                ..Default::default()
            })
        }
        Answer::Stored(stored) => Ok(v1::CommitResponse {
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
        other => Err(mismatched(other)),
    }
}

pub(super) fn mode_from(mode: i32) -> Result<CommitMode, Error> {
    match v1::CommitMode::try_from(mode) {
        Ok(v1::CommitMode::Create) => Ok(CommitMode::Create),
        Ok(v1::CommitMode::Append) => Ok(CommitMode::Append),
        Ok(v1::CommitMode::Version) => Ok(CommitMode::Version),
        Ok(v1::CommitMode::Keep) => Ok(CommitMode::Keep),
        Err(_) => Err(Error::invalid("the mode of the commit is not known")),
    }
}

/// The blob that a caller names as its own.
pub(super) fn blob_from(bytes: &[u8]) -> Result<BlobId, Error> {
    no_pack(bytes.try_into()?)
}

/// Refuses the id of a pack. The chunks of a removed pack may outlive its bar, and an object under
/// its id would get capabilities for the contents of other accounts.
pub(super) fn no_pack(blob: BlobId) -> Result<BlobId, Error> {
    if blob.is_pack() {
        return Err(Error::invalid(format!(
            "blob {blob} is a pack: name a blob that was prepared"
        )));
    }
    Ok(blob)
}

pub(super) fn extent_from(message: v1::NewExtent) -> Result<CommitExtent, Error> {
    let extent = message.extent.ok_or_else(|| Error::invalid("an extent is missing"))?;
    let extent = Extent::try_from(extent)?;
    no_pack(extent.blob)?;
    match message.staged_rows {
        None => Ok(extent.into()),
        Some(_) if !extent.metachunks.is_empty() => {
            Err(Error::invalid("an extent's rows are either staged or with it, not both"))
        }
        Some(rows) => Ok(CommitExtent { rows: Rows::Staged(rows), ..extent.into() }),
    }
}
