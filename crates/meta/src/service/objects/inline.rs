//! Contents that travel in the command that stores them.
//!
//! A try that is declined does not reach the log, so its answer is not recorded and says nothing of
//! other tries. It is an outcome and no error, because callers take errors for final verdicts.

mod age;
mod intake;

use super::{
    Services,
    commit::committed,
    container_of,
    prepare::{check_encryption, check_frozen, check_quota},
    read_failed,
};
use crate::{
    backlog::Unlogged,
    partition::{Partition, Refusal},
};
use intake::{AsChunks, Offer, pack_tolerance};
use model::{
    BlobId, ClusterMap, Container, ContainerId, ContentId, Error, Hash, JobId, MAX_SMALL_BYTES,
    ObjectEntry, Policy, PolicyName, SmallBytes,
};
use proto::{
    Message,
    convert::hash_from,
    v1::{self, small_response::Outcome},
};
use state::{Answer, Content, Failure, ImportBody, read};
use std::mem::take;
use store::Read;

/// The reason why a try is not proposed.
enum Declined {
    Untimely,
    AsChunks(AsChunks),
    Refused(Failure),
}

impl<T: Into<Failure>> From<T> for Declined {
    fn from(failure: T) -> Self {
        Self::Refused(failure.into())
    }
}

impl Services {
    pub(crate) async fn store_small(
        &self,
        message: v1::StoreSmallRequest,
        is_daemon: bool,
    ) -> Result<v1::SmallResponse, Refusal> {
        let request_bytes = message.encoded_len();
        let mut object = message.object.ok_or_else(|| Error::invalid("the object is missing"))?;
        let (_, _, id) = container_of(&object.account, &object.container)?;
        let partition = self.0.of_container(&id)?;
        check_no_chunks(&object.blob, object.extents.len())?;
        let (bytes, _) = verified(message.content, object.size, hash_from(object.hash.clone())?)?;
        let request_id = take(&mut object.request_id);

        let view = partition.read().await?;
        let (map, now) = (self.0.0.registry.map()?, self.log_time(partition)?);
        let target = target_of(&*view, &map, &id, &object);
        let policy = target.as_ref().ok().map(|(_, policy)| *policy);
        let admitted = async {
            if !age::is_timely(object.first_sent, now) {
                return Err(Declined::Untimely);
            }
            let (container, policy) = target?;
            check_frozen(&container, now)?;
            check_encryption(&container, is_daemon)?;
            self.check_fits(&*view, &container, &object)?;
            let offer = Offer { map: &map, policy, size: object.size, request_bytes };
            Ok((self.admit_offer(partition, offer).await?, container.incarnation, policy))
        };
        let answer = match admitted.await {
            Ok((_unlogged, present, policy)) => {
                drop(view);
                let incarnation =
                    if object.incarnation == 0 { present } else { object.incarnation };
                object.policy = policy.name.to_string();
                object.content.get_or_insert_with(|| ContentId(self.0.0.seams.bytes()).0.to_vec());
                let command =
                    self.store_command(id, object, Content::Bytes { incarnation, bytes })?;
                self.propose(partition, &request_id, command).await?
            }
            Err(declined) => match age::recorded(&*view, &request_id)? {
                Some(answer) => answer,
                None => return self.decline(partition, declined),
            },
        };
        let outcome = Outcome::Stored(stored(partition, &map, policy, answer)?);
        let policy = policy.map(|policy| policy.name.to_string()).unwrap_or_default();
        Ok(v1::SmallResponse { policy, ..self.respond(partition, outcome) })
    }

    /// Needs no check of its age: it names its version, and only its job writes to the target.
    pub(crate) async fn import_small(
        &self,
        message: v1::ImportSmallRequest,
    ) -> Result<v1::SmallResponse, Refusal> {
        let request_bytes = message.encoded_len();
        let mut version = message.version.unwrap_or_default();
        let (_, _, id) = container_of(&version.account, &version.container)?;
        let partition = self.0.of_container(&id)?;
        check_no_chunks(&version.blob, version.extents.len() + version.parts.len())?;
        let entry = version.entry.take().filter(|entry| !entry.marker && !entry.drained);
        let entry = entry.ok_or_else(|| Error::invalid("bytes need a version with a content"))?;
        let entry = ObjectEntry::try_from(entry)?;
        let (bytes, hash) = verified(message.content, entry.size, entry.hash)?;
        let job = JobId::try_from(&version.job[..])?;

        let view = partition.read().await?;
        let map = self.0.0.registry.map()?;
        let admitted = async {
            read::show_snapshot_target(&*view, &id, &job)?;
            let policy = map.policy(&entry.policy)?;
            let offer = Offer { map: &map, policy, size: entry.size, request_bytes };
            self.admit_offer(partition, offer).await
        };
        match admitted.await {
            Ok(_unlogged) => {
                drop(view);
                let body =
                    ImportBody::Bytes { content: entry.content, hash, md5: entry.md5, bytes };
                self.import_body(id, version, entry, body).await?;
            }
            Err(_) if age::recorded(&*view, &version.request_id)?.is_some() => {}
            Err(declined) => return self.decline(partition, declined),
        }
        Ok(self.respond(partition, Outcome::Imported(v1::Empty {})))
    }

    async fn admit_offer(
        &self,
        partition: &Partition,
        offer: Offer<'_>,
    ) -> Result<Unlogged<'_>, Declined> {
        self.take_in(partition, offer).await?.map_err(Declined::AsChunks)
    }

    fn check_fits(
        &self,
        view: &dyn Read,
        container: &Container,
        object: &v1::StoreObjectRequest,
    ) -> Result<(), Failure> {
        if check_quota(container, 0, object.size).is_ok() {
            return Ok(());
        }
        let name = object.object.parse()?;
        let freed = read::replaced_bytes(view, &container.id, &name, self.0.now())?;
        Ok(check_quota(container, freed, object.size)?)
    }

    fn decline(&self, partition: &Partition, why: Declined) -> Result<v1::SmallResponse, Refusal> {
        let takes_none = matches!(why, Declined::AsChunks(reason) if reason.concerns_all());
        let (reason, outcome) = match why {
            Declined::Untimely => ("untimely", Outcome::Untimely(v1::Empty {})),
            Declined::AsChunks(reason) => (reason.name(), Outcome::AsChunks(reason.name().into())),
            Declined::Refused(Failure::Refused(error)) => {
                ("refused", Outcome::Refused(error.into()))
            }
            Declined::Refused(fatal) => return Err(read_failed(fatal)),
        };
        metrics::counter!("cairn_small_declined_total", "reason" => reason).increment(1);
        let response = self.respond(partition, outcome);
        Ok(if takes_none { v1::SmallResponse { small_bytes: 0, ..response } } else { response })
    }

    fn respond(&self, partition: &Partition, outcome: Outcome) -> v1::SmallResponse {
        v1::SmallResponse {
            outcome: Some(outcome),
            small_bytes: self.small_bytes(partition),
            log_time: partition.time(self.0.now()),
            policy: String::new(),
        }
    }
}

/// The version that was stored. A content that came as bytes is in the logs of a majority now, and
/// in a pack later: its tolerance is the lesser of the two.
pub(super) fn stored(
    partition: &Partition,
    map: &ClusterMap,
    policy: Option<&Policy>,
    answer: Answer,
) -> Result<v1::CommitResponse, Refusal> {
    let mut response = committed(answer)?;
    if response.blob == BlobId::NONE.0 && response.size > 0 {
        let voters = partition.raft().metrics().borrow().membership_config.voter_ids().count();
        let of_pack = policy.and_then(|policy| pack_tolerance(map, policy)).unwrap_or(0);
        response.tolerance = of_pack.min(voters.saturating_sub(1) as u32 / 2);
    }
    Ok(response)
}

/// The container and the policy of a new object.
fn target_of<'a>(
    view: &dyn Read,
    map: &'a ClusterMap,
    id: &ContainerId,
    object: &v1::StoreObjectRequest,
) -> Result<(Container, &'a Policy), Failure> {
    let asked = (!object.policy.is_empty()).then(|| object.policy.parse::<PolicyName>());
    let asked = asked.transpose()?;
    // Said before a container is created for it.
    asked.as_ref().map(|asked| map.policy(asked)).transpose()?;
    let container = match read::find_container(view, id)? {
        Some(container) => container,
        // This read words the refusal.
        None => read::show_container(view, id)?,
    };
    let policy = map.choose_policy(asked.as_ref(), container.policy.as_ref(), Some(object.size))?;
    Ok((container, policy))
}

fn check_no_chunks(blob: &[u8], extents: usize) -> Result<(), Error> {
    if blob.is_empty() && extents == 0 {
        return Ok(());
    }
    Err(Error::invalid("a content comes as bytes or as chunks, not as both"))
}

/// The bytes of a request, if they have its size and hash. No pack would ever take other bytes.
fn verified(
    content: Option<v1::SmallBytes>,
    size: u64,
    hash: Option<Hash>,
) -> Result<(SmallBytes, Hash), Error> {
    let bytes = content.unwrap_or_default().bytes;
    let sent = bytes.len() as u64;
    let why = if sent > MAX_SMALL_BYTES {
        format!("a small content has at most {MAX_SMALL_BYTES} bytes, not {sent}: write chunks")
    } else if sent != size {
        format!("the content has {sent} bytes, but its request says {size}")
    } else if let Some(hash) = hash.filter(|hash| blake3::hash(&bytes) == hash.0) {
        return Ok((bytes.into(), hash));
    } else {
        "the BLAKE3 in the request is missing, or is not that of the content".to_owned()
    };
    Err(Error::invalid(why))
}
