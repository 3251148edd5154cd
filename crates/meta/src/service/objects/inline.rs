//! Inline data: small objects whose bytes are part of the command that stores them.
//!
//! The leader may decline an attempt. A declined attempt does not reach the log, so its result is not recorded and
//! implies nothing about other attempts. It is returned as an outcome rather than an error, because callers treat
//! errors as final.
//!
//! An attempt is declined if a check such as the quota fails, if the object must be written as chunks, or if the
//! attempt is *untimely*: so long after the first attempt that the leader may no longer recognize it as a retry. An
//! admitted attempt holds a `BacklogGuard`, its room in the log's backlog, until its command is applied.

pub(super) mod age;
pub(super) mod intake;

use super::archive::Writer;
use super::{commit::commit_response, prepare::check_frozen, quota::counted_size};
use crate::{
    consensus::partition::{Partition, RequestError},
    node::backlog::BacklogGuard,
    service::{Services, parse_container},
};
use intake::{ChunksReason, InlineOffer, pack_tolerance};
use kvstore::Read;
use model::{
    AccountName, BlobId, ClusterMap, Container, ContainerId, ContentId, Error, Goals, Hash, JobId,
    MAX_SMALL_BYTES, ObjectEntry, Policy, PolicyName, SmallBytes,
};
use proto::{
    Message,
    convert::hash_from,
    v1::{self, small_response::Outcome},
};
use state::{Command, CommandResponse, Failure, ImportBody, VersionPayload, read};
use std::mem::take;

/// Why an attempt is not proposed: it is outside the age limit, the object must be written as chunks, or a check
/// failed.
pub(super) enum DeclineReason {
    Untimely,
    AsChunks(ChunksReason),
    Rejected(Failure),
}

impl<T: Into<Failure>> From<T> for DeclineReason {
    fn from(failure: T) -> Self {
        Self::Rejected(failure.into())
    }
}

impl Services {
    pub(crate) async fn store_small(
        &self,
        message: v1::StoreSmallRequest,
        quota_account: Option<AccountName>,
        writer: Writer,
    ) -> Result<v1::SmallResponse, RequestError> {
        let request_bytes = message.encoded_len();
        let mut object = message.object.ok_or_else(|| Error::invalid("the object is missing"))?;
        let (_, _, id) = parse_container(&object.account, &object.container)?;
        let partition = self.node.partition_for_container(&id)?;
        check_no_chunks(&object.blob, object.extents.len())?;
        let (bytes, _) =
            verify_inline_data(message.content, object.size, hash_from(object.hash.clone())?)?;
        let request_id = take(&mut object.request_id);

        self.catch_up_with_policy(Some(object.policy.as_str()).filter(|name| !name.is_empty()))
            .await?;
        // The loop runs at most twice. A recent view is cheap and may admit the object, but only a linearizable view
        // may decline it.
        let mut recent_view = partition.recent_view();
        loop {
            let may_decline = recent_view.is_none();
            let view = match recent_view.take() {
                Some(view) => view,
                None => partition.linearizable_view().await?,
            };
            let (map, goals) = self.node.registry.map_and_goals()?;
            let now = self.log_time(partition)?;
            let target = container_and_policy(&*view, &map, &goals, &id, &object);
            let policy = target.as_ref().ok().map(|(_, policy)| *policy);
            let admitted = async {
                if !age::is_timely(object.first_sent, now) {
                    return Err(DeclineReason::Untimely);
                }
                let (container, policy) = target?;
                check_frozen(&container, now)?;
                self.check_container_quota(&*view, &container, &object)?;
                let offer = InlineOffer { map: &map, policy, size: object.size, request_bytes };
                let backlog_guard = self.admit_offer(offer).await?;
                Ok((backlog_guard, container.incarnation, policy))
            };
            let reply = match admitted.await {
                Ok((_backlog_guard, current_incarnation, policy)) => {
                    drop(view);
                    let command =
                        self.inline_command(id, object, bytes, policy, current_incarnation)?;
                    self.propose_version(partition, &request_id, command, quota_account, writer)
                        .await?
                }
                Err(_) if !may_decline => continue,
                // An earlier attempt may have stored the object, and then its result counts.
                Err(declined) => match self.recorded_result(&*view, &request_id).await? {
                    Some(reply) => reply,
                    None => return self.decline(partition, declined),
                },
            };
            let outcome = Outcome::Stored(store_response(partition, &map, policy, reply)?);
            let policy = policy.map(|policy| policy.name.to_string()).unwrap_or_default();
            return Ok(v1::SmallResponse { policy, ..self.respond(partition, outcome) });
        }
    }

    /// The command that stores an object inline. Fills in the policy, and the fields that the caller has left open.
    fn inline_command(
        &self,
        container: ContainerId,
        mut object: v1::StoreObjectRequest,
        bytes: SmallBytes,
        policy: &Policy,
        current_incarnation: u64,
    ) -> Result<Command, Error> {
        let incarnation =
            if object.incarnation == 0 { current_incarnation } else { object.incarnation };
        object.policy = policy.name.to_string();
        if object.content.is_none() {
            let content = ContentId::ascending(self.node.now(), self.node.seams.random_bytes());
            object.content = Some(content.0.to_vec());
        }
        self.store_command(container, object, VersionPayload::Bytes { incarnation, bytes })
    }

    /// Imports a small object into a snapshot. This needs no age check: the request specifies its version, and only its
    /// job writes to the target.
    pub(crate) async fn import_small(
        &self,
        message: v1::ImportSmallRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::SmallResponse, RequestError> {
        let request_bytes = message.encoded_len();
        let mut version = message.version.unwrap_or_default();
        let (_, _, id) = parse_container(&version.account, &version.container)?;
        let partition = self.node.partition_for_container(&id)?;
        check_no_chunks(&version.blob, version.extents.len() + version.parts.len())?;
        let entry = version.entry.take().filter(|entry| !entry.marker && !entry.drained);
        let entry =
            entry.ok_or_else(|| Error::invalid("inline data requires a version that has data"))?;
        let mut entry = ObjectEntry::try_from(entry)?;
        let (bytes, hash) = verify_inline_data(message.content, entry.size, entry.hash)?;
        let job = JobId::try_from(&version.job[..])?;

        let view = partition.linearizable_view().await?;
        let (map, goals) = self.node.registry.map_and_goals()?;
        entry.policy = goals.resolve(&entry.policy).clone();
        let admitted = async {
            read::show_snapshot_target(&*view, &id, &job)?;
            let policy = goals.choose_policy(&map, Some(&entry.policy), None, None)?;
            let offer = InlineOffer { map: &map, policy, size: entry.size, request_bytes };
            self.admit_offer(offer).await
        };
        match admitted.await {
            Ok(_backlog_guard) => {
                drop(view);
                let body =
                    ImportBody::Bytes { content: entry.content, hash, md5: entry.md5, bytes };
                self.import_body(id, version, entry, body, quota_account).await?;
            }
            Err(declined) => {
                // An earlier attempt may have imported the version.
                if self.recorded_result(&*view, &version.request_id).await?.is_none() {
                    return self.decline(partition, declined);
                }
            }
        }
        Ok(self.respond(partition, Outcome::Imported(v1::Empty {})))
    }

    async fn admit_offer(&self, offer: InlineOffer<'_>) -> Result<BacklogGuard<'_>, DeclineReason> {
        self.accept_inline(offer).await?.map_err(DeclineReason::AsChunks)
    }

    fn check_container_quota(
        &self,
        view: &dyn Read,
        container: &Container,
        object: &v1::StoreObjectRequest,
    ) -> Result<(), Failure> {
        // The commit of a rename checks the quota without the bytes of its source.
        if object.moved_from.is_some() {
            return Ok(());
        }
        // Look up the version that the object replaces only if the object does not fit beside it.
        if container.check_room(object.size, 0).is_ok() {
            return Ok(());
        }
        let name = object.object.parse()?;
        let freed = read::replaced_bytes(view, &container.id, &name, self.node.date())?;
        let encryption =
            object.protection.as_ref().and_then(|protection| protection.encryption.clone());
        let is_authenticated = cipher::is_authenticated(encryption.map(Into::into).as_ref());
        Ok(container.check_room(counted_size(object.size, is_authenticated), freed)?)
    }

    pub(super) fn decline(
        &self,
        partition: &Partition,
        why: DeclineReason,
    ) -> Result<v1::SmallResponse, RequestError> {
        let accepts_none = matches!(why, DeclineReason::AsChunks(reason) if reason.concerns_all());
        let (reason, outcome) = match why {
            DeclineReason::Untimely => ("untimely", Outcome::Untimely(v1::Empty {})),
            DeclineReason::AsChunks(reason) => {
                (reason.name(), Outcome::AsChunks(reason.name().into()))
            }
            DeclineReason::Rejected(Failure::Rejected(error)) => {
                ("refused", Outcome::Refused(error.into()))
            }
            DeclineReason::Rejected(fatal) => return Err(fatal.into()),
        };
        metrics::counter!("cairn_small_declined_total", "reason" => reason).increment(1);
        let response = self.respond(partition, outcome);
        Ok(if accepts_none { v1::SmallResponse { small_bytes: 0, ..response } } else { response })
    }

    pub(super) fn respond(&self, partition: &Partition, outcome: Outcome) -> v1::SmallResponse {
        v1::SmallResponse {
            outcome: Some(outcome),
            small_bytes: self.inline_limit(),
            log_time: partition.time(self.node.now()).as_micros(),
            policy: String::new(),
        }
    }
}

/// The response for a stored version, with its *tolerance*: the number of losses that the data survives. Inline data is
/// in the logs of a majority now, and in a pack later, so the lower of those two tolerances counts.
pub(crate) fn store_response(
    partition: &Partition,
    map: &ClusterMap,
    policy: Option<&Policy>,
    reply: CommandResponse,
) -> Result<v1::CommitResponse, RequestError> {
    let mut response = commit_response(reply)?;
    let has_inline_data = response.blob == BlobId::NONE.0 && response.size > 0;
    if has_inline_data {
        let log_tolerance = partition.voter_count().saturating_sub(1) as u32 / 2;
        let packed_tolerance = policy.and_then(|policy| pack_tolerance(map, policy)).unwrap_or(0);
        response.tolerance = packed_tolerance.min(log_tolerance);
    }
    Ok(response)
}

/// The container and the policy of a new object.
fn container_and_policy<'a>(
    view: &dyn Read,
    map: &'a ClusterMap,
    goals: &Goals,
    id: &ContainerId,
    object: &v1::StoreObjectRequest,
) -> Result<(Container, &'a Policy), Failure> {
    let requested: Option<PolicyName> =
        if object.policy.is_empty() { None } else { Some(object.policy.parse()?) };
    // Report an unknown policy before the caller creates a container for the object.
    if let Some(requested) = &requested {
        map.policy(requested)?;
    }
    let container = match read::find_container(view, id)? {
        Some(container) => container,
        // This read produces the error message.
        None => read::show_container(view, id)?,
    };
    let policy = goals.choose_policy(
        map,
        requested.as_ref(),
        container.policy.as_ref(),
        Some(object.size),
    )?;
    Ok((container, policy))
}

fn check_no_chunks(blob: &[u8], extents: usize) -> Result<(), Error> {
    if blob.is_empty() && extents == 0 {
        return Ok(());
    }
    Err(Error::invalid("an object's data must be sent either inline or as chunks, not both"))
}

/// Returns the inline data of a request, if it matches the size and hash. Mismatched data could never be packed.
pub(super) fn verify_inline_data(
    inline_data: Option<v1::SmallBytes>,
    size: u64,
    hash: Option<Hash>,
) -> Result<(SmallBytes, Hash), Error> {
    let bytes = inline_data.unwrap_or_default().bytes;
    let sent = bytes.len() as u64;
    let why = if sent > MAX_SMALL_BYTES {
        format!(
            "inline data is limited to {MAX_SMALL_BYTES} bytes, not {sent}: write the object as \
         chunks"
        )
    } else if sent != size {
        format!("the inline data has {sent} bytes, but the request declares {size}")
    } else if let Some(hash) = hash.filter(|hash| blake3::hash(&bytes) == hash.0) {
        return Ok((bytes.into(), hash));
    } else {
        "the request's BLAKE3 hash is missing, or does not match the inline data".to_owned()
    };
    Err(Error::invalid(why))
}
