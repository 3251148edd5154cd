//! Reads users' rights and buckets' policies from the local replicas, and keeps them parsed.
//!
//! A cached value is used only while the replica has the same records. So the replica's age, which
//! [`RightsCache::confirm`] bounds, is the only delay of a change.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
};
use kvstore::Read;
use model::{
    AccessKey, AccessKeyId, ContainerId, DocumentKind, Error, IdentityName, Limits, PartitionId,
    Session,
};
use parking_lot::Mutex;
use s3::{
    access::{MAX_PARSED_POLICY_BYTES, ParsedPrincipal, Policy, S3Caller, TOO_MANY_POLICIES, arn},
    settings::BucketSettings,
};
use state::{Failure, read};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use transport::{AccountTag, Cache, Claims, Interner, InternerMemory};

/// How long a replica may allow calls after it was last known to have all acknowledged changes. A change of rights must
/// hold within five seconds.
pub(super) const MAX_AGE: Duration = Duration::from_secs(4);

/// A leader that hangs is replaced after about this time. The client's retry then asks the successor.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);

/// The memory for the cached principals, and for the cached buckets.
const MAX_BYTES: usize = 16 << 20;

/// How long an entry is kept. Each use checks that the replica has the same records.
const LIFETIME: Duration = Duration::from_secs(10);

/// The configurations that bind native calls. The ownership of objects binds only access keys.
const KINDS: [DocumentKind; 4] = [
    DocumentKind::Policy,
    DocumentKind::PublicAccess,
    DocumentKind::Encryption,
    DocumentKind::Ownership,
];

/// Identifies the state of a bucket's settings.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SettingsVersion {
    /// Tells the bucket from an earlier one of the same name.
    incarnation: u64,
    /// The revision of each of the [`KINDS`] that the bucket has.
    revisions: [Option<u64>; KINDS.len()],
}

#[derive(Clone)]
struct CachedBucket {
    account: AccountTag,
    version: SettingsVersion,
    settings: Arc<BucketSettings>,
}

/// The access key with which a session was requested, and that key's user.
struct SessionParent {
    key: AccessKey,
    user: Arc<ParsedPrincipal>,
    /// Whether the key has an expiry or limits.
    is_limited: bool,
}

/// The rights of a token.
pub(super) struct ResolvedUser {
    pub(super) caller: S3Caller,
    /// The end of the user's ARN.
    pub(super) resource: String,
    pub(super) limits: Limits,
    /// The limits of the access key that logged in.
    pub(super) key_limits: Limits,
    /// Whether a key with an expiry or limits has logged in to the console.
    pub(super) has_limited_parent: bool,
}

/// A user or IAM role, as the directory had it.
#[derive(Clone)]
struct CachedPrincipal {
    principal: Arc<ParsedPrincipal>,
    /// The directory's applied index before the records were read.
    applied: u64,
}

pub(super) struct RightsCache {
    /// For each partition and incarnation of a replica, a time before which all acknowledged changes are applied.
    confirmed: Mutex<BTreeMap<(PartitionId, u64), Instant>>,
    principals: Cache<IdentityName, CachedPrincipal>,
    policies: Interner<Policy>,
    buckets: Cache<ContainerId, CachedBucket>,
    /// Shared by all buckets that have none of the [`KINDS`].
    pub(super) no_settings: Arc<BucketSettings>,
}

impl Default for RightsCache {
    fn default() -> Self {
        Self::new(InternerMemory::new(MAX_PARSED_POLICY_BYTES))
    }
}

impl RightsCache {
    pub(super) fn new(policy_memory: InternerMemory) -> Self {
        Self {
            confirmed: Mutex::default(),
            principals: Cache::new("native_principals", MAX_BYTES, LIFETIME, |name, cached| {
                (AccountTag::of_account(name.account.as_ref()), cached.principal.bytes())
            }),
            policies: Interner::new("native_policies", policy_memory),
            buckets: Cache::new("native_buckets", MAX_BYTES, LIFETIME, |_, cached| {
                (cached.account, cached.settings.bytes())
            }),
            no_settings: Arc::default(),
        }
    }

    /// Waits until a replica has all changes that are older than `max_age`.
    pub(super) async fn confirm(
        &self,
        node: &Node,
        partition: &Partition,
        max_age: Duration,
    ) -> Result<(), Error> {
        let id = partition.id();
        let started = Instant::now();
        let replica = (id, partition.incarnation());
        if self.confirmed.lock().get(&replica).is_some_and(|at| at.elapsed() < max_age) {
            return Ok(());
        }
        let cause = match timeout(CONFIRM_TIMEOUT, Box::pin(node.catch_up(partition))).await {
            Ok(Ok(())) => {
                self.confirmed.lock().insert(replica, started);
                return Ok(());
            }
            Ok(Err(error)) => error.restated(model::ErrorKind::Unavailable),
            Err(_) => Error::unavailable(format!(
                "partition {id}: a quorum of its replicas did not respond in time"
            )),
        };
        Err(cause.prefixed("cannot check the user's rights: "))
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
        self.confirm(node, directory, max_age).await?;
        let user = self.resolve(node, claims, session)?.ok_or_else(transport::revoked)?;
        Ok(Arc::new(user))
    }

    /// Reads the rights of a token; `None` if the token or its session does not match the directory.
    pub(super) fn resolve(
        &self,
        node: &Node,
        claims: &Claims,
        session: Option<&Session>,
    ) -> Result<Option<ResolvedUser>, RequestError> {
        let name = match session {
            Some(session) => session.principal.clone(),
            None => IdentityName::of_user(&claims.user),
        };
        let Some(CachedPrincipal { principal, .. }) = self.principal(node, &name)? else {
            return Ok(None);
        };
        let now = node.time() / 1_000_000;
        let mut parent = None;
        if let Some(session) = session
            && let Some(key_id) = &session.parent_key
        {
            parent = self.session_parent(node, session, key_id, now)?;
            if parent.is_none() {
                return Ok(None);
            }
        }
        let is_token_outdated = principal.base_role != claims.role
            || principal.credential_generation != claims.revision;
        let has_ended =
            |session: &Session| !principal.has_session(session) || session.is_expired(now);
        if is_token_outdated
            || session.is_some_and(has_ended)
            || principal.identity.suspension.is_some()
        {
            return Ok(None);
        }
        let mut own_key = None;
        if let Some(claim) = &claims.access_key {
            own_key = node.key_of_token(&*node.directory().local_view(), claim)?;
            if own_key.is_none() {
                return Ok(None);
            }
        }
        let key_limits =
            own_key.as_ref().and_then(|key| principal.identity.key_limits.get(&key.id));
        let parse = |text: &str| self.parsed_policy(&name, text);
        // The console's login with an access key travels as a user's session, and has the rights of that key.
        let session = session.filter(|session| session.principal.kind == model::IdentityKind::Role);
        Ok(Some(ResolvedUser {
            has_limited_parent: parent.as_ref().is_some_and(|parent| parent.is_limited),
            caller: S3Caller::with_requester(
                &principal,
                own_key.as_ref().or(parent.as_ref().map(|parent| &parent.key)),
                session,
                parent.as_ref().map(|parent| &*parent.user),
                &parse,
            )?,
            resource: arn::resource(&name, &principal.identity.path),
            limits: principal.identity.limits,
            key_limits: key_limits.copied().unwrap_or_default(),
        }))
    }

    /// `None` if the session has ended because its key no longer works, or the key's user has revoked their sessions.
    fn session_parent(
        &self,
        node: &Node,
        session: &Session,
        key_id: &AccessKeyId,
        now: u64,
    ) -> Result<Option<SessionParent>, RequestError> {
        let view = node.directory().local_view();
        let Some((details, _secret)) = read::find_access_key(&*view, key_id)? else {
            return Ok(None);
        };
        // A key that is created again with the same ID revives no session.
        let is_newer_than_session = details.created / 1_000_000 > session.issued;
        if details.denial(now).is_some() || is_newer_than_session {
            return Ok(None);
        }
        let key = details;
        let Some(user) = self.principal(node, &IdentityName::of_user(&key.user))? else {
            return Ok(None);
        };
        if user.principal.identity.session_generation > session.parent_generation {
            return Ok(None);
        }
        let is_limited =
            key.expires.is_some() || user.principal.identity.key_limits.contains_key(&key.id);
        Ok(Some(SessionParent { key, user: user.principal, is_limited }))
    }

    /// A user or IAM role in the local replica of the directory.
    fn principal(
        &self,
        node: &Node,
        name: &IdentityName,
    ) -> Result<Option<CachedPrincipal>, RequestError> {
        let applied = *node.directory().watch_applied().borrow();
        if let Some(cached) = self.principals.get(name).filter(|cached| cached.applied == applied) {
            return Ok(Some(cached));
        }
        let view = node.directory().local_view();
        let found = read::resolve_principal(&*view, name)?;
        let Some(principal) = found else { return Ok(None) };
        let principal = ParsedPrincipal::new(principal, &|text| self.parsed_policy(name, text))?;
        let cached = CachedPrincipal { principal: Arc::new(principal), applied };
        self.principals.insert(name.clone(), cached.clone());
        Ok(Some(cached))
    }

    /// A user or IAM role with its parsed policies, for `CheckAccess`.
    pub(super) fn parsed_principal(
        &self,
        node: &Node,
        name: &IdentityName,
    ) -> Result<Option<Arc<ParsedPrincipal>>, RequestError> {
        Ok(self.principal(node, name)?.map(|cached| cached.principal))
    }

    pub(super) fn parsed_policy(
        &self,
        holder: &IdentityName,
        text: &str,
    ) -> Result<Arc<Policy>, Error> {
        let account = AccountTag::of_account(holder.account.as_ref());
        let policy = self.policies.get(account, text, Policy::parse_stored);
        policy.ok_or_else(|| Error::unavailable(TOO_MANY_POLICIES))
    }

    /// The settings of a bucket; empty ones if the bucket does not exist.
    pub(super) fn bucket(
        &self,
        view: &dyn Read,
        id: &ContainerId,
    ) -> Result<Arc<BucketSettings>, Failure> {
        let Some(bucket) = read::find_container(view, id)? else {
            return Ok(self.no_settings.clone());
        };
        let revisions = KINDS.map(|kind| bucket.documents.get(&kind).copied());
        if revisions.iter().all(Option::is_none) {
            return Ok(self.no_settings.clone());
        }
        let version = SettingsVersion { incarnation: bucket.incarnation, revisions };
        if let Some(cached) = self.buckets.get(id)
            && cached.version == version
        {
            return Ok(cached.settings);
        }
        let mut settings = BucketSettings::default();
        for kind in KINDS {
            if let Some((_, stored)) = read::bucket_configuration(view, id, kind)? {
                settings.load(kind, Some(&stored));
            }
        }
        let settings = Arc::new(settings);
        let account = AccountTag::of(bucket.account.as_str());
        self.buckets.insert(*id, CachedBucket { account, version, settings: settings.clone() });
        Ok(settings)
    }
}
