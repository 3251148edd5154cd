//! Reads users' rights and buckets' policies from the local replicas, and keeps them parsed.
//!
//! A cached value is used only while the replica has the same records. So the replica's age, which
//! [`RightsCache::confirm`] bounds, is the only delay of a change.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
    service::read_failed,
};
use kvstore::Read;
use model::{
    ContainerId, DocumentKind, Error, IdentityName, Limits, PartitionId, PoliciesBind, Session,
    UserName, level,
};
use parking_lot::Mutex;
use s3::{
    access::{S3Caller, arn},
    settings::BucketSettings,
};
use state::{Failure, read};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use transport::Claims;

/// How long after its confirmation a replica may allow calls. A change of rights must hold within five seconds.
pub(super) const MAX_AGE: Duration = Duration::from_secs(4);

/// A leader that hangs is replaced after about this time. The client's retry then asks the successor.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of cached users, and of cached buckets.
const MAX_CACHED: usize = 1024;

/// The configurations that bind native calls.
const KINDS: [DocumentKind; 3] =
    [DocumentKind::Policy, DocumentKind::PublicAccess, DocumentKind::Encryption];

/// A bucket's incarnation, and the revisions of its [`KINDS`].
type Revisions = (u64, [Option<u64>; 3]);

/// The rights of a token.
pub(super) struct ResolvedUser {
    pub(super) caller: S3Caller,
    /// The end of the user's ARN.
    pub(super) resource: String,
    pub(super) limits: Limits,
    pub(super) bind: PoliciesBind,
    credential_generation: u64,
    /// The directory's applied index before the rights were read.
    applied: u64,
}

#[derive(Default)]
pub(super) struct RightsCache {
    /// For each replica, a time before which all acknowledged changes are applied.
    confirmed: Mutex<BTreeMap<PartitionId, Instant>>,
    users: Mutex<BTreeMap<UserName, Arc<ResolvedUser>>>,
    buckets: Mutex<BTreeMap<ContainerId, (Revisions, Arc<BucketSettings>)>>,
    pub(super) no_settings: Arc<BucketSettings>,
}

impl RightsCache {
    /// Waits until a replica has all changes that are older than `max_age`. Returns false, without waiting, on a
    /// follower below feature level 12: no policy binds native calls there, and the leader may be too old to ask.
    pub(super) async fn confirm(
        &self,
        node: &Node,
        partition: &Partition,
        max_age: Duration,
    ) -> Result<bool, Error> {
        let (id, started) = (partition.id(), Instant::now());
        if self.confirmed.lock().get(&id).is_some_and(|at| at.elapsed() < max_age) {
            return Ok(true);
        }
        let has_policies = node.partitions.values().any(|any| any.feature_level() >= level::IAM);
        if !has_policies && !partition.is_leader() {
            return Ok(false);
        }
        let cause = match timeout(CONFIRM_TIMEOUT, Box::pin(node.catch_up(partition))).await {
            Ok(Ok(())) => {
                self.confirmed.lock().insert(id, started);
                return Ok(true);
            }
            Ok(Err(error)) => error.message,
            Err(_) => format!("partition {id}: a quorum of its replicas did not respond in time"),
        };
        Err(Error::unavailable(format!("cannot check the user's rights: {cause}")))
    }

    /// The rights of a token, unless the token is revoked.
    pub(super) async fn user(
        &self,
        node: &Node,
        claims: &Claims,
        session: Option<&Session>,
        max_age: Duration,
    ) -> Result<Arc<ResolvedUser>, RequestError> {
        let directory = node.directory();
        let is_confirmed = self.confirm(node, directory, max_age).await?;
        let applied = *directory.watch_applied().borrow();
        if session.is_none()
            && let Some(user) = self.users.lock().get(&claims.user)
            && (user.applied, user.credential_generation) == (applied, claims.revision)
        {
            return Ok(user.clone());
        }
        let user = match resolve(node, claims, session, applied).map_err(read_failed)? {
            Some(user) => Arc::new(user),
            None if is_confirmed => return Err(transport::revoked().into()),
            None => return Err(Error::unavailable("this node does not know the user yet").into()),
        };
        if session.is_none() {
            insert_bounded(&mut self.users.lock(), claims.user.clone(), user.clone());
        }
        Ok(user)
    }

    /// The settings of a bucket; empty ones if the bucket does not exist.
    pub(super) fn bucket(
        &self,
        view: &dyn Read,
        id: &ContainerId,
    ) -> Result<Arc<BucketSettings>, Failure> {
        let revisions = read::find_container(view, id)?.map(|bucket| {
            (bucket.incarnation, KINDS.map(|kind| bucket.documents.get(&kind).copied()))
        });
        let Some(revisions) = revisions.filter(|(_, kinds)| kinds.iter().any(Option::is_some))
        else {
            return Ok(self.no_settings.clone());
        };
        if let Some((_, settings)) = self.buckets.lock().get(id).filter(|(of, _)| *of == revisions)
        {
            return Ok(settings.clone());
        }
        let mut settings = BucketSettings::default();
        for kind in KINDS {
            if let Some((_, stored)) = read::bucket_configuration(view, id, kind)? {
                settings.load(kind, Some(&stored));
            }
        }
        let settings = Arc::new(settings);
        insert_bounded(&mut self.buckets.lock(), *id, (revisions, settings.clone()));
        Ok(settings)
    }
}

/// Reads the rights of a token; `None` if the token or its session does not match the directory.
fn resolve(
    node: &Node,
    claims: &Claims,
    session: Option<&Session>,
    applied: u64,
) -> Result<Option<ResolvedUser>, Failure> {
    let view = node.directory().local_view();
    let name = session
        .map_or_else(|| IdentityName::of_user(&claims.user), |session| session.principal.clone());
    let Some(principal) = read::resolve_principal(&*view, &name)? else { return Ok(None) };
    let parent_key =
        match session.and_then(|session| Some((session.parent_key.as_ref()?, session.issued))) {
            Some((id, issued)) => match read::find_access_key(&*view, id)? {
                // A key that is created again with the same ID revives no session.
                Some((key, _)) if key.enabled && key.created / 1_000_000 <= issued => Some(key),
                _ => return Ok(None),
            },
            None => None,
        };
    if let Some((key, session)) = parent_key.as_ref().zip(session) {
        let user = read::resolve_principal(&*view, &IdentityName::of_user(&key.user))?;
        if user.is_none_or(|user| user.identity.session_generation > session.parent_generation) {
            return Ok(None);
        }
    }
    let is_live = |session: &Session| {
        session.is_valid_for(&principal) && node.time() / 1_000_000 < session.expires
    };
    if (principal.base_role, principal.credential_generation) != (claims.role, claims.revision)
        || !session.is_none_or(is_live)
    {
        return Ok(None);
    }
    Ok(Some(ResolvedUser {
        caller: S3Caller::new(&principal, parent_key.as_ref(), session),
        resource: arn::resource(&name, &principal.identity.path),
        limits: principal.identity.limits,
        bind: read::policies_bind(&*view)?,
        credential_generation: principal.credential_generation,
        applied,
    }))
}

fn insert_bounded<K: Ord, V>(cache: &mut BTreeMap<K, V>, key: K, value: V) {
    if cache.len() >= MAX_CACHED {
        cache.clear();
    }
    cache.insert(key, value);
}
