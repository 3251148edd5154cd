//! The writes of replication: a source's session changes one object in its replica, or a version's lost data is
//! replaced (*healed*).
//!
//! The age limit of inline data (see `inline::age`) applies to every `SyncObject` request, with or without such data. A
//! late duplicate could otherwise undo a later change that the source already counts as replicated.
//!
//! With that limit, a request is declined as *untimely* if its first attempt (`first_sent`) is too long ago. *Inline*
//! data travels in the request itself, and the leader may decline it too, and ask for chunks.

use super::{
    commit::blob_from,
    inline::{DeclineReason, age::is_timely, intake::InlineOffer, verify_inline_data},
};
use crate::{
    consensus::partition::RequestError,
    service::{Services, containers::replicas::parse_session, parse_container},
};
use model::{
    AccountName, BlobId, Container, ContentId, Error, PolicyName, UploadId, Version,
    VersionAttributes, level,
};
use proto::{
    Message,
    convert::{current_from, hash_from, md5_from, part_refs_from, timeline_from},
    v1::{self, small_response::Outcome, synced_data::Kind},
};
use state::{Command, ImportBody, SelectedParts, SyncObject, SyncedVersion};

impl Services {
    pub(crate) async fn sync_object(
        &self,
        message: v1::SyncObjectRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::SmallResponse, RequestError> {
        let request_bytes = message.encoded_len();
        let (id, session) = parse_session(&message.session.unwrap_or_default())?;
        let attributes = message.attributes.map(VersionAttributes::try_from).transpose()?;
        if attributes.is_none() && message.data.is_some() {
            return Err(Error::invalid("the attributes of the version are missing").into());
        }
        let (partition, container) = self.existing_container(&id).await?;
        if !is_timely(message.first_sent, self.log_time(partition)?) {
            return self.decline(partition, DeclineReason::Untimely);
        }
        let body = message.data.map(|data| self.synced_body(&container, data)).transpose()?;
        let _backlog_guard = match &body {
            Some((policy, ImportBody::Bytes { bytes, .. })) => {
                let map = self.node.registry.map()?;
                let size = bytes.len() as u64;
                let offer =
                    InlineOffer { map: &map, policy: map.policy(policy)?, size, request_bytes };
                match self.accept_inline(offer).await? {
                    Ok(guard) => Some(guard),
                    Err(why) => return self.decline(partition, DeclineReason::AsChunks(why)),
                }
            }
            _ => None,
        };
        let has_timeline =
            message.timeline.is_some() && partition.feature_level() >= level::TIMELINES;
        let timeline = (Version(message.timeline_of), timeline_from(message.timeline)?);
        let command = Command::SyncObject(Box::new(SyncObject {
            container: id,
            session,
            object: message.object.parse()?,
            remove: message.remove.into_iter().map(Version).collect(),
            write: attributes.map(|attributes| SyncedVersion { attributes, body }),
            current: current_from(message.current),
            delete_grace: self.delete_grace_micros(),
            timeline: has_timeline.then_some(timeline),
        }));
        let progress =
            self.propose_steps(partition, message.request_id, command, quota_account).await?;
        if !progress.complete {
            return Err(Error::internal("the removal of versions makes no progress").into());
        }
        Ok(self.respond(partition, Outcome::Imported(v1::Empty {})))
    }

    pub(crate) async fn heal_data(
        &self,
        message: v1::HealDataRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let extents = <[_; 1]>::try_from(self.extents_from(message.extents)?);
        let [extent] = extents.map_err(|_| Error::invalid("healed data must have one extent"))?;
        let object = message.object.parse()?;
        let command = Command::HealData(Box::new(state::HealData {
            at: state::VersionKey { container, object, version: Version(message.version) },
            part: message.part,
            hash: model::Hash::try_from(&message.hash[..])?,
            modified: message.modified,
            extent,
            delete_grace: self.delete_grace_micros(),
        }));
        let partition = self.node.partition_for_container(&container)?;
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn record_mirror_hash(
        &self,
        message: v1::RecordMirrorHashRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let object = message.object.parse()?;
        let command = Command::RecordMirrorHash {
            at: state::VersionKey { container, object, version: Version(message.version) },
            hash: model::Hash::try_from(&message.hash[..])?,
            modified: message.modified,
        };
        let partition = self.node.partition_for_container(&container)?;
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// Parses the data of a replicated version, and chooses its policy. Chunks keep the policy that they were written
    /// with.
    fn synced_body(
        &self,
        container: &Container,
        data: v1::SyncedData,
    ) -> Result<(PolicyName, ImportBody), Error> {
        let size = data.size;
        let hash = hash_from(data.hash)?;
        let md5 = md5_from(data.md5)?;
        let content = match data.content {
            Some(content) => ContentId::try_from(&content[..])?,
            None => ContentId::ascending(self.node.now(), self.node.seams.random_bytes()),
        };
        let with_extents =
            |blob, extents| ImportBody::Content { content, blob, size, hash, md5, extents };
        let body = match data.kind.ok_or_else(|| Error::invalid("the data is missing"))? {
            Kind::Marker(_) => ImportBody::Marker,
            Kind::Drained(_) => {
                with_extents(BlobId::new(container.id.slot(), self.node.seams.random_bytes()), None)
            }
            Kind::Inline(bytes) => {
                let (bytes, hash) = verify_inline_data(Some(bytes), size, hash)?;
                ImportBody::Bytes { content, hash, md5, bytes }
            }
            Kind::Parts(m) => ImportBody::Parts {
                content,
                upload: UploadId::try_from(&m.upload[..])?,
                parts: SelectedParts::of(part_refs_from(m.parts)?),
            },
            Kind::Chunks(m) => {
                let body = with_extents(blob_from(&m.blob)?, Some(self.extents_from(m.extents)?));
                return Ok((m.policy.parse()?, body));
            }
        };
        let (map, goals) = self.node.registry.map_and_goals()?;
        let inline_size = matches!(body, ImportBody::Bytes { .. }).then_some(size);
        let policy = goals.choose_policy(&map, None, container.policy.as_ref(), inline_size)?;
        Ok((policy.name.clone(), body))
    }
}
