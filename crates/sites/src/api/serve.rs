//! Authorizes a request of the replica API, and selects its handler.

use super::{
    body::BodyReader,
    error::{ReplicaError, Result},
    session::{SessionCall, check_user},
    settings,
};
use audit::{Event, Kind};
use client::{Which, admin::Replication};
use futures::FutureExt;
use gateway::{
    objects::{audit_trail::event_on, cluster_access::ClusterAccess},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{S3Error, S3Result},
        site::account_of,
    },
};
use http::Response;
use model::{Action, ReplicaRefusal};
use replication::{
    ErrorKind,
    wire::{self, Call, Open, Reply, Request},
};
use s3::settings::{BucketSettings, mirror};
use std::sync::Arc;

/// `POST /BUCKET?cairn-replica`.
pub async fn serve(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let for_source = Box::pin(as_seen_by_source(call, bucket)).await?;
    let bucket = for_source.as_ref().unwrap_or(bucket);
    // A policy grants the action on `BUCKET/*`. Each name that is changed is checked too.
    let access =
        call.authorize(bucket, Action::ReplicateObject, "*".parse().ok().as_ref(), None)?;
    call.require(bucket, Action::ListBucketVersions, None, None)?;
    // A signed hash would not be verified.
    if call.header("x-amz-content-sha256")? != Some("UNSIGNED-PAYLOAD") {
        return Err(ReplicaError::rejected("x-amz-content-sha256 must be UNSIGNED-PAYLOAD.").into());
    }
    let body = BodyReader::new(call.body.raw());
    let reply = run(call, bucket, access, body).await?;
    Ok(Response::new(transport::full_body(wire::frame(&reply))))
}

/// The bucket without the Denies that it has from its source, if it can have any.
async fn as_seen_by_source(
    call: &S3Call,
    bucket: &S3Bucket,
) -> std::result::Result<Option<S3Bucket>, S3Error> {
    let Some(policy) = &bucket.settings.policy else { return Ok(None) };
    if call.caller.user().is_none() || mirror::deny_ids(&bucket.settings).is_empty() {
        return Ok(None);
    }
    let access = ClusterAccess::of_gateway(&call.gateway);
    let site = access.client().replication(bucket.account(), bucket.name()).site().await?;
    let policy = mirror::policy_for_source(policy, &site, account_of(call).is_some());
    let settings = Arc::new(BucketSettings { policy, ..(*bucket.settings).clone() });
    Ok(Some(S3Bucket { settings, ..bucket.clone() }))
}

async fn run(
    call: &S3Call,
    bucket: &S3Bucket,
    access: ClusterAccess,
    mut body: BodyReader,
) -> Result<Reply> {
    let request = body.message(&call.gateway, bucket.account()).await?;
    if !matches!(
        request,
        Request::InSession(_, Call::Put(..) | Call::PutPart { .. } | Call::Heal { .. })
    ) {
        body.end().await.map_err(S3Error)?;
    }
    let replica = access.within_quotas().replication(bucket.account(), bucket.name());
    let (id, message) = match request {
        Request::Probe => {
            return check_accepted(call, bucket, &replica).await.map(|()| Reply::Done);
        }
        Request::Open(source) => return open(call, bucket, &replica, source).boxed().await,
        Request::InSession(id, message) => (id, message),
        Request::Replaced { source, replica: former } => {
            return settings::replaced(&replica, source, former).await;
        }
        Request::Account(..) => {
            return Err(ReplicaError::new(ErrorKind::Denied, "the key is not that of a mirror"));
        }
    };
    let status = replica.session(id).status().await?;
    check_user(call, &status)?;
    let event = |action, name| event_on(action, Some(bucket.account()), Some(bucket.name()), name);
    let event = match &message {
        Call::List { .. } | Call::Versions { .. } | Call::Digest { .. } => {
            event(Action::ListBucketVersions, None)
        }
        Call::Lost(_) | Call::Check(_) => event(Action::ListBucketVersions, None),
        Call::Read(range) => event(Action::GetObjectVersion, Some(&range.at.name)),
        Call::Heal { at, .. } => event(Action::ReplicateObject, Some(&at.name)),
        Call::Sync(_)
        | Call::Put(..)
        | Call::Configure { .. }
        | Call::LostHistory(_)
        | Call::Keep(_)
        | Call::Release { unsent: Some(_) }
        | Call::Timelines(_) => event(Action::ReplicateObject, None),
        Call::Upload { entry, .. } => event(Action::ReplicateObject, Some(&entry.name)),
        Call::PutPart { name, .. } => event(Action::ReplicateObject, Some(name)),
        // These are frequent, and change no object.
        Call::AbortUploads
        | Call::Progress { .. }
        | Call::Leader
        | Call::Advance { .. }
        | Call::Release { unsent: None } => {
            Event { kind: Kind::Read, ..event(Action::ReplicateObject, None) }
        }
    };
    call.gateway.open_audit(event, Which::Current);
    let session = SessionCall { call, bucket, access, replica, id };
    let handler = match message {
        Call::List { after, limit } => session.list(after, limit).boxed(),
        Call::Versions { names, limit } => session.versions(names, limit).boxed(),
        Call::Digest { after, through, skip } => session.digest(after, through, skip).boxed(),
        Call::Sync(changes) => session.sync(changes).boxed(),
        Call::Put(change, encoding) => session.put(change, encoding, body).boxed(),
        Call::Upload { entry, encoding, restart } => {
            session.upload(entry, encoding, restart).boxed()
        }
        Call::PutPart { name, upload, is_import, part } => {
            session.put_part(name, upload, is_import, part, body).boxed()
        }
        Call::AbortUploads => session.abort_uploads().boxed(),
        Call::Configure { settings, is_behind } => session.configure(settings, is_behind).boxed(),
        Call::LostHistory(periods) => session.add_lost_history(periods).boxed(),
        Call::Timelines(timelines) => session.set_timelines(timelines).boxed(),
        Call::Keep(names) => session.keep(&status, names).boxed(),
        Call::Release { unsent } => session.release(&status, unsent).boxed(),
        Call::Lost(cursor) => session.lost(cursor).boxed(),
        Call::Check(ranges) => session.check(ranges).boxed(),
        Call::Read(range) => session.read_data(range).boxed(),
        Call::Heal { at, part, length } => session.heal(at, part, length, body).boxed(),
        Call::Leader => return Ok(Reply::Leader(status.leader)),
        Call::Advance { leader, previous, complete_up_to, checkpoint } => {
            super::heal::check_continuous(&status, leader, previous)?;
            if let Some(end) = complete_up_to {
                session.doubt_older_history(status.complete_up_to.unwrap_or(0)..end).await?;
            }
            session.replica.session(id).progress(complete_up_to, checkpoint).await?;
            return Ok(Reply::Done);
        }
        Call::Progress { .. } => {
            return Err(ReplicaError::rejected(
                "the source's site is more than one release behind the replica's: upgrade it",
            ));
        }
    };
    handler.await
}

async fn check_accepted(call: &S3Call, bucket: &S3Bucket, replica: &Replication) -> Result<()> {
    let Some(status) = replica.replica().await? else {
        let mut message = ReplicaRefusal::NotReplica.error(bucket.name()).message;
        if replica.status().await?.is_some() {
            message += "; it has a replication rule itself, and a bucket cannot be both a source and a replica";
        }
        return Err(ReplicaError::new(ErrorKind::NotReplica, message));
    };
    check_user(call, &status)
}

async fn open(
    call: &S3Call,
    bucket: &S3Bucket,
    replica: &Replication,
    open: Open,
) -> Result<Reply> {
    check_accepted(call, bucket, replica).await?;
    let (session, identity) =
        replica.open(open.source, open.discard, open.versioning, open.lock).await?;
    // The session has set the versioning and the object lock.
    call.gateway.invalidate_container(bucket.account(), bucket.name());
    // Read again, because the previous session may have reported progress meanwhile.
    let model::ReplicaStatus { complete_up_to, checkpoints, .. } =
        replica.session(session).status().await?;
    let identity = Box::pin(settings::with_key_mark(&call.gateway, identity)).await?;
    Ok(Reply::Opened { session, replica: identity, complete_up_to, checkpoints })
}
