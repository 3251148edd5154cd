//! The `Prepare` call, which precedes the writing of chunks. It checks that the upload is allowed, chooses its storage
//! policy, issues its blob id and write id, and picks the volumes for its next metachunks.
//!
//! A large upload makes several calls. The first has no `blob`. Later calls name the blob, and send back the proof
//! (`upload`) that came with it. A redundancy *goal* may replace one policy by another, which `goals.choose_policy`
//! takes into account.

use super::commit::blob_from;
use crate::{
    consensus::partition::{Partition, RequestError},
    node::{chunk_rpc::volume_refs, placement_cache::LineKey},
    service::{Services, auth::capabilities::UploadTerms, parse_container},
};
use model::{
    AccountName, BlobId, Class, ClusterMap, ContainerId, Error, ErrorKind, Goals, JobId, Method,
    ObjectName, Policy, PolicyName, ReplicaRefusal, Subject, VolumeId, WriteId,
    rejection::volumes_stay_down,
};
use placement::Placement;
use proto::v1;
use std::{collections::BTreeSet, sync::Arc};

/// Maximum metachunks placed per call.
const MAX_METACHUNKS: u32 = 16;

/// Maximum blob ids issued per call. A version cannot have more extents.
const MAX_BLOBS: u32 = 1024;

/// The number of spare volumes offered with each metachunk's placement.
const SPARES: usize = 3;

impl Services {
    pub(crate) async fn prepare(
        &self,
        message: v1::PrepareRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::PrepareResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        // Redirect first: the leader may have the free space that this node lacks.
        partition.check_is_leader()?;
        self.node.admission.check_log()?;
        self.node.space.check_growth().await?;
        self.catch_up_with_policy(message.policy.as_deref()).await?;
        // A slightly stale view may admit a new upload, because the commit checks it again. But callers treat an error
        // as final, so a failure is confirmed with a linearizable view.
        let is_new_upload = message.blob.is_empty()
            && message.append_to.is_none()
            && message.job.is_none()
            && message.session.is_none();
        if is_new_upload
            && let Some(view) = partition.recent_view()
            && let Ok(prepared) =
                self.prepare_in(partition, &*view, id, &message, quota_account.clone()).await
        {
            return Ok(prepared);
        }
        let view = partition.linearizable_view().await?;
        self.prepare_in(partition, &*view, id, &message, quota_account).await
    }

    /// Prepares an upload with one view of the partition: checks the container and the quotas, issues the ids, chooses
    /// the policy, and places the metachunks.
    async fn prepare_in(
        &self,
        partition: &Partition,
        view: &dyn kvstore::Read,
        id: ContainerId,
        message: &v1::PrepareRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::PrepareResponse, RequestError> {
        let requested: Option<PolicyName> =
            message.policy.as_deref().map(str::parse).transpose()?;
        let (map, goals) = self.node.registry.map_and_goals()?;
        // Report an unknown policy before the caller creates a container for the object.
        if let Some(requested) = &requested {
            map.policy(requested)?;
        }
        // Write ids are minted from log time, because the GC watermark is in log time. If nothing was committed for a
        // while, log time is later than the value in the state.
        let stored_time = state::read::status(view)?.log_time;
        let log_time = self.node.mint_time(stored_time.max(partition.time(self.node.now())))?;
        let container = match &message.job {
            // Only the job that makes a snapshot sees its target, which nothing else writes to.
            Some(job) => state::read::show_snapshot_target(view, &id, &JobId::try_from(&job[..])?),
            None => state::read::show_container(view, &id),
        };
        let container = container?;
        // Healing replaces the lost data of an existing version, which a frozen container or a replica also allows.
        let is_healing = message.session.as_deref() == Some(&model::HEALING_SESSION.0[..]);
        if !is_healing {
            check_frozen(&container, log_time.as_micros())?;
            check_session(view, &container, message.session.as_deref())?;
        }
        // Truncations and snapshots add no new data.
        let check_quota_after = match message.shrinks {
            true => None,
            false => {
                self.check_quotas((partition, view), &container, message, quota_account).await?
            }
        };
        let write =
            WriteId::new(log_time.as_millis(), u16::from_le_bytes(self.node.seams.random_bytes()));
        let new_blob = || BlobId::new(id.slot(), self.node.seams.random_bytes());
        let prepared = v1::PrepareResponse {
            container_id: id.0.to_vec(),
            incarnation: container.incarnation,
            write: write.0,
            check_quota_after,
            ..Default::default()
        };
        // A caller that copies chunks within their volumes needs only ids, and no placement.
        if message.blobs > 0 {
            let blobs: Vec<_> = (0..message.blobs.min(MAX_BLOBS)).map(|_| new_blob()).collect();
            return Ok(v1::PrepareResponse {
                capabilities: self.copy_capabilities(&blobs),
                capability_seconds: self.capability_seconds(),
                blobs: blobs.iter().map(|blob| blob.0.to_vec()).collect(),
                ..prepared
            });
        }
        let (blob, terms) = match &message.blob[..] {
            [] => (new_blob(), None),
            given => {
                let blob = blob_from(given)?;
                (blob, self.check_upload(view, &blob, &container, &message.upload)?)
            }
        };
        let existing = match &message.append_to {
            Some(name) => policy_of_existing(view, &id, &name.parse()?, &map)?,
            None => None,
        };
        // Ignore the size of a part, because all parts of a version must have the same policy.
        let size = message.size.filter(|_| message.part_of.is_none());
        let policy = match (existing, requested) {
            (Some(existing), _) => goals.choose_policy(&map, Some(&existing.name), None, None)?,
            // A blob keeps its policy, even if a goal has replaced that meanwhile.
            (None, Some(requested)) if !message.blob.is_empty() => map.policy(&requested)?,
            (None, Some(own)) if is_healing => policy_for_healing(&map, &goals, &own, size)?,
            (None, requested) => {
                goals.choose_policy(&map, requested.as_ref(), container.policy.as_ref(), size)?
            }
        };
        // A blob keeps the code and the volume class of its first call, even if the policy was redefined since.
        let terms = terms.unwrap_or_else(|| UploadTerms {
            method: policy.method,
            class: map.classes.get(&policy.name).cloned(),
        });
        let policy = Policy { method: terms.method, ..policy.clone() };
        if self.node.admission.awaits_volumes.load(std::sync::atomic::Ordering::Relaxed)
            && map.pool_of(&policy.name).len() < policy.method.width()
        {
            return Err(Error::unavailable(
                "the new cluster is still waiting for its volumes to register",
            )
            .into());
        }

        let placements =
            self.place_metachunks(&map, &goals, &policy, terms.class.clone(), message)?;
        let width = policy.method.width();
        let placed: BTreeSet<_> = placements.iter().flat_map(all_volumes).collect();
        Ok(v1::PrepareResponse {
            upload: self.upload_proof(&blob, &id, container.incarnation, &terms),
            capabilities: self.write_capabilities(&blob, placed.iter().copied()),
            capability_seconds: self.capability_seconds(),
            blob: blob.0.to_vec(),
            policy: Some(policy.into()),
            compress: self.node.compresses(&goals),
            volumes: volume_refs(&map, &self.node.registry.sleep, placed.into_iter())?,
            placements: placements.into_iter().map(|p| placement_to_proto(p, width)).collect(),
            ..prepared
        })
    }

    /// Places the requested number of metachunks. Draws them from the node's placement cache where that is possible.
    fn place_metachunks(
        &self,
        map: &Arc<ClusterMap>,
        goals: &Goals,
        policy: &Policy,
        class: Option<Class>,
        message: &v1::PrepareRequest,
    ) -> Result<Vec<Placement>, Error> {
        let key = LineKey {
            class,
            spread: goals.spread(&policy.name, policy.method),
            avoid: message.avoid.iter().copied().map(VolumeId).collect(),
        };
        let mut placements = Vec::new();
        for _ in 0..message.metachunks.clamp(1, MAX_METACHUNKS) {
            let seed = u64::from_le_bytes(self.node.seams.random_bytes());
            // A line is the volumes in one random order. There is none if too few volumes are left to draw from.
            let placement = match self.node.placements.line(map, &key, seed) {
                Some(line) => line.draw(SPARES, seed),
                None => self.place_in_class(map, goals, policy, key.class.as_ref(), &key.avoid)?,
            };
            placements.push(placement);
        }
        Ok(placements)
    }

    /// Places one metachunk of a policy, within its goal's limit for each host.
    pub(crate) fn place(
        &self,
        map: &ClusterMap,
        policy: &Policy,
        avoid: &[VolumeId],
    ) -> Result<Placement, Error> {
        let goals = self.node.registry.goals()?;
        self.place_in_class(map, &goals, policy, map.classes.get(&policy.name), avoid)
    }

    /// Places one metachunk on the volumes of a class. If too few are writable, tries with less redundancy, and then
    /// also with the volumes in `avoid`.
    fn place_in_class(
        &self,
        map: &ClusterMap,
        goals: &Goals,
        policy: &Policy,
        class: Option<&Class>,
        avoid: &[VolumeId],
    ) -> Result<Placement, Error> {
        let seed = u64::from_le_bytes(self.node.seams.random_bytes());
        let pool = map.pool(class);
        let place = |method| {
            placement::place(&pool, goals.spread(&policy.name, method), avoid, SPARES, seed)
        };
        let failure = match place(policy.method) {
            Ok(placement) => return Ok(placement),
            Err(failure) => failure,
        };
        // `take` counts the writable volumes, and `avoided` those of them that are in `avoid`.
        if let placement::Error::TooFew { take, avoided, .. } = failure
            && let Some(narrower) = reduce_redundancy(policy.method, take - avoided)
            && let Ok(placement) = place(narrower)
        {
            return Ok(placement);
        }
        // The volumes to avoid may have returned since, and without them the write cannot succeed.
        if matches!(failure, placement::Error::TooFew { avoided: 1.., .. }) {
            return self.place_in_class(map, goals, policy, class, &[]);
        }
        Err(self.placement_error(failure, &pool, policy, class))
    }

    /// Explains why a metachunk cannot be placed in `pool`. The kind of the error tells clients whether to retry.
    fn placement_error(
        &self,
        failure: placement::Error,
        pool: &[model::Volume],
        policy: &Policy,
        class: Option<&Class>,
    ) -> Error {
        let full_volumes = pool.iter().filter(|volume| volume.is_full()).count();
        let error = Error::from(failure.clone());
        let class = class.map(|class| format!(" (class {class})"));
        let name = format!("{}{}", policy.name, class.unwrap_or_default());
        let volume_error = pool.iter().find_map(|volume| {
            Some(format!("; volume {}: {}", volume.id, volume.vitals.trouble.as_ref()?))
        });
        let message =
            format!("policy {name}: {}{}", error.message, volume_error.unwrap_or_default());
        let now = self.node.time();
        let may_serve_soon = pool.iter().filter(|volume| {
            volume.administrative == model::Administrative::In
                && !self.node.registry.stays_down(volume, now)
        });
        // Too few volumes will serve soon, because some have been down for long.
        let has_lost_quorum = may_serve_soon.count() < policy.method.quorum()
            && pool
                .iter()
                .any(|volume| volume.exists() && self.node.registry.stays_down(volume, now));
        match failure {
            // Full volumes are the cause, so return an error that clients do not retry.
            placement::Error::TooFew { exist, take, avoided, .. }
                if full_volumes > 0 && take - avoided + full_volumes >= policy.method.quorum() =>
            {
                self.node.space.note_rejection();
                let quorum = policy.method.quorum();
                let shortage = pool.iter().filter(|volume| volume.is_full()).find_map(|volume| {
                    Some(format!("; volume {}: {}", volume.id, volume.vitals.shortage.as_ref()?))
                });
                let message = format!(
                    "policy {name} needs at least {quorum} writable volumes, but {full_volumes} of \
                     {exist} are full: add volumes, or delete data{}",
                    shortage.unwrap_or_default()
                );
                Error::new(ErrorKind::Exhausted, Subject::Volume, message)
            }
            placement::Error::TooFew { .. } if has_lost_quorum => volumes_stay_down(&message),
            _ => Error { message, ..error },
        }
    }
}

/// Reduces a method's redundancy by the number of missing volumes. While enough volumes exist but some are down, a
/// write proceeds as long as its quorum can be met, and repair adds the remaining chunks.
fn reduce_redundancy(method: Method, volumes: usize) -> Option<Method> {
    if volumes < method.quorum() {
        return None;
    }
    let missing = u8::try_from(method.width().checked_sub(volumes)?).ok()?;
    let narrower = match method {
        Method::Copies { copies } => Method::Copies { copies: copies.checked_sub(missing)? },
        Method::Erasure { data, parity } => {
            Method::Erasure { data, parity: parity.checked_sub(missing)? }
        }
    };
    narrower.checked().ok()
}

/// The policy of the object to be appended to, if both the object and its policy exist.
fn policy_of_existing<'a>(
    view: &dyn kvstore::Read,
    container: &ContainerId,
    object: &ObjectName,
    map: &'a ClusterMap,
) -> Result<Option<&'a Policy>, RequestError> {
    match state::read::show_object(view, container, object, None) {
        // Report this before the caller writes its chunks.
        Ok(existing) if existing.entry.drained => Err(Error::new(
            ErrorKind::Drained,
            Subject::Object,
            format!("the data of object {object} was discarded"),
        )
        .into()),
        Ok(existing) => Ok(map.policy(&existing.entry.policy).ok()),
        Err(state::Failure::Rejected(error)) if error.kind == ErrorKind::NotFound => Ok(None),
        Err(failure) => Err(failure.into()),
    }
}

/// The policy for healed data, whose version has the policy `own`. If a goal has replaced `own` by a weaker policy, the
/// data keeps `own` as long as enough volumes work.
fn policy_for_healing<'a>(
    map: &'a model::ClusterMap,
    goals: &model::Goals,
    own: &model::PolicyName,
    size: Option<u64>,
) -> Result<&'a Policy, Error> {
    let chosen = goals.choose_policy(map, None, Some(own), size)?;
    let working = map.pool_of(own).iter().filter(|volume| volume.takes_chunks()).count();
    Ok(match map.policy(own) {
        Ok(own)
            if own.method.parity() > chosen.method.parity() && working >= own.method.width() =>
        {
            own
        }
        _ => chosen,
    })
}

/// Rejects an upload to a frozen container before its chunks are written.
pub(crate) fn check_frozen(container: &model::Container, now: u64) -> Result<(), Error> {
    container.frozen.refusal(&container.name, now).map_or(Ok(()), Err)
}

/// Rejects an upload to a replica before its chunks are written, unless it belongs to the replica's session.
fn check_session(
    view: &dyn kvstore::Read,
    container: &model::Container,
    session: Option<&[u8]>,
) -> Result<(), state::Failure> {
    state::read::check_not_fenced(view, &container.id)?;
    if let Some(session) = session {
        state::read::replica_session(view, &container.id, session.try_into()?)?;
    } else if state::read::container_role(view, &container.id)?.replica {
        return Err(ReplicaRefusal::ReadOnly.error(&container.name).into());
    }
    Ok(())
}

pub(crate) fn all_volumes(placement: &Placement) -> impl Iterator<Item = VolumeId> + '_ {
    placement.volumes.iter().chain(&placement.spares).copied()
}

/// Converts a placement to `width` positions. Positions without a volume, which are the last parity chunks, get 0.
pub(crate) fn placement_to_proto(placement: Placement, width: usize) -> v1::Placement {
    let volumes = placement.volumes.into_iter().map(|v| v.0).chain(std::iter::repeat(0));
    v1::Placement {
        volumes: volumes.take(width).collect(),
        spares: placement.spares.into_iter().map(|v| v.0).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redundancy_shrinks_to_the_quorum_and_no_further() {
        let ec = |data, parity| Method::Erasure { data, parity };
        let copies = |copies| Method::Copies { copies };
        let table = [
            (ec(6, 3), 8, Some(ec(6, 2))),
            (ec(6, 3), 7, Some(ec(6, 1))),
            (ec(6, 3), 6, None),
            (copies(3), 2, Some(copies(2))),
            (copies(3), 1, None),
            (copies(2), 1, None),
        ];
        for (method, volumes, expected) in table {
            assert_eq!(reduce_redundancy(method, volumes), expected, "{method} on {volumes}");
        }
    }
}
