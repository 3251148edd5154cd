//! The sender of a request.

pub(super) mod parsed_principal;

use self::parsed_principal::{IdentityPolicy, ParsedPrincipal, PolicyParser, parse_unshared};
use crate::{
    access::{arn, policy::Policy},
    sts::referred_claim,
};
use model::{
    AccessKey, AccessKeyId, AccountName, Identity, IdentityKind, IdentityName, Principal, Role,
    Session, Suspension, UserName,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

/// The account for the buckets of operators and resellers, as on the command line.
static DEFAULT_ACCOUNT: LazyLock<Option<AccountName>> = LazyLock::new(|| "default".parse().ok());

/// The sender of a request through any API. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub enum S3Caller {
    /// The request has no signature.
    #[default]
    Anonymous,
    /// The request's signature or token was verified.
    Signed(Arc<CallerIdentity>),
}

/// An authenticated caller, with its parsed policies.
#[derive(Debug)]
pub struct CallerIdentity {
    /// The access key; for a session, the key that requested it.
    pub key: Option<AccessKeyId>,
    /// The user, or the [name of the session](Session::user_name).
    pub user: UserName,
    /// The base role.
    pub role: Role,
    /// The session, if the credentials are temporary.
    pub session: Option<Session>,
    /// The path of the user or IAM role.
    pub(super) path: String,
    /// The ARN of the user or IAM role with the account's name, without and with the path.
    pub(super) named_arns: [String; 2],
    /// The same with the account's number, and the ARN that responses show.
    pub(super) numbered_arns: [String; 3],
    /// The user's groups.
    pub(super) groups: Vec<String>,
    pub(super) policies: Arc<[IdentityPolicy]>,
    pub(super) key_policy: Option<Arc<Policy>>,
    pub(super) session_policy: Option<Arc<Policy>>,
    /// The user who assumed the IAM role, whose explicit Denies bind the session.
    pub(super) requester: Option<S3Caller>,
    /// Why the caller is denied everything.
    pub(super) defect: Option<&'static str>,
}

impl CallerIdentity {
    fn new(user: UserName, identity: &Identity, role: Role, key: Option<&AccessKey>) -> Self {
        let account = identity.name.account.as_ref();
        let arns = |account: &str| {
            ["/", &identity.path].map(|path| {
                format!("arn:aws:iam::{account}:{}", arn::resource(&identity.name, path))
            })
        };
        let [plain, with_path] = arns(&arn::account_id(account));
        let shown = match identity.name.kind {
            IdentityKind::User => arn::of_user(identity, role),
            _ => with_path.clone(),
        };
        Self {
            key: key.map(|key| key.id.clone()),
            user,
            role,
            session: None,
            path: identity.path.clone(),
            named_arns: arns(account.map_or("", AccountName::as_str)),
            numbered_arns: [plain, with_path, shown],
            groups: identity.groups.iter().cloned().collect(),
            policies: Arc::default(),
            key_policy: None,
            session_policy: None,
            requester: None,
            // A caller without an account acts in every account.
            defect: (role.is_of_account() != account.is_some())
                .then_some("the base role does not fit the account")
                .or(identity.suspension.map(Suspension::reason)),
        }
    }

    /// The session, if it is one of an IAM role.
    pub(super) fn role_session(&self) -> Option<&Session> {
        self.session.as_ref().filter(|session| session.principal.kind == IdentityKind::Role)
    }
}

/// The claims that a new session carries: those of `all` that its policies name. A named claim that the token lacks
/// gets an empty list, which distinguishes it from a claim that only a later policy names, or that the token only
/// refers to.
pub fn session_claims(
    principal: &ParsedPrincipal,
    session_policy: Option<&str>,
    all: &BTreeMap<String, Vec<String>>,
) -> BTreeMap<String, Vec<String>> {
    let session_policy = session_policy.map(|text| Policy::parse_stored(text).0);
    let policies = principal.policies.iter().map(|named| &*named.policy).chain(&session_policy);
    let names = policies.flat_map(|policy| &policy.needs.claims);
    let names = names.filter(|name| referred_claim(all, name).is_none());
    names.map(|name| (name.clone(), all.get(name).cloned().unwrap_or_default())).collect()
}

impl S3Caller {
    /// The caller with the rights of `principal`, narrowed by the policies of the key and the session. Both must have
    /// been verified. A caller with a policy that cannot be parsed is denied everything.
    pub fn new(principal: &Principal, key: Option<&AccessKey>, session: Option<&Session>) -> Self {
        let principal = ParsedPrincipal::unshared(principal);
        let Ok(caller) = Self::with_shared_policies(&principal, key, session, &parse_unshared);
        caller
    }

    /// Whether the caller has the base role `viewer`.
    pub fn is_viewer(&self) -> bool {
        self.signer().is_some_and(|signer| signer.role == Role::Viewer)
    }

    /// The caller after a login by password.
    pub fn logged_in(principal: &ParsedPrincipal) -> Self {
        let Ok(caller) = Self::with_shared_policies(principal, None, None, &parse_unshared);
        caller
    }

    /// Like [`Self::new`], but copies no policy. This is cheap enough for each request.
    pub fn with_shared_policies<E>(
        principal: &ParsedPrincipal,
        key: Option<&AccessKey>,
        session: Option<&Session>,
        parse: PolicyParser<'_, E>,
    ) -> Result<Self, E> {
        Self::with_requester(principal, key, session, None, parse)
    }

    /// Like [`Self::with_shared_policies`], for a session that the user `requester` started. That user's explicit Denies
    /// bind the session of an IAM role too.
    pub fn with_requester<E>(
        principal: &ParsedPrincipal,
        key: Option<&AccessKey>,
        session: Option<&Session>,
        requester: Option<&ParsedPrincipal>,
        parse: PolicyParser<'_, E>,
    ) -> Result<Self, E> {
        let ParsedPrincipal { identity, base_role, policies, .. } = principal;
        let name = &identity.name;
        let (user, is_consistent) = match session {
            Some(session) => (Ok(session.user_name()), session.principal == *name),
            None => {
                (UserName::new(name.account.clone(), &name.name), name.kind == IdentityKind::User)
            }
        };
        let Ok(user) = user else { return Ok(Self::Anonymous) };
        let mut signer = CallerIdentity::new(user, identity, *base_role, key);
        if !is_consistent {
            signer.defect = Some("the credentials are not those of this user or role");
        }
        signer.policies = policies.clone();
        signer.key_policy = key.and_then(|key| key.policy.as_deref()).map(parse).transpose()?;
        signer.session_policy =
            session.and_then(|session| session.policy.as_deref()).map(parse).transpose()?;
        signer.session = session.cloned();
        if name.kind == IdentityKind::Role {
            signer.requester = requester.map(Self::logged_in);
        }
        Ok(Self::Signed(Arc::new(signer)))
    }

    /// The caller who signed with `key`, for a user without identity policies.
    pub fn signed(key: &AccessKey, role: Role) -> Self {
        Self::without_identity(&key.user, role, Some(key))
    }

    /// A user without identity policies.
    pub fn of_user(user: &UserName, role: Role) -> Self {
        Self::without_identity(user, role, None)
    }

    fn without_identity(user: &UserName, role: Role, key: Option<&AccessKey>) -> Self {
        let identity = Identity::new(IdentityName::of_user(user));
        let mut signer = CallerIdentity::new(user.clone(), &identity, role, key);
        let key_policy = key.and_then(|key| key.policy.as_deref());
        signer.key_policy = key_policy.map(|text| Arc::new(Policy::parse_stored(text).0));
        Self::Signed(Arc::new(signer))
    }

    /// The caller's identity, unless the caller is anonymous.
    pub fn signer(&self) -> Option<&CallerIdentity> {
        match self {
            Self::Anonymous => None,
            Self::Signed(signer) => Some(signer),
        }
    }

    /// Whether the request has no signature.
    pub fn is_anonymous(&self) -> bool {
        self.signer().is_none()
    }

    /// The access key.
    pub fn key(&self) -> Option<&AccessKeyId> {
        self.signer()?.key.as_ref()
    }

    /// The session, if the credentials are temporary.
    pub fn session(&self) -> Option<&Session> {
        self.signer()?.session.as_ref()
    }

    /// The ARN that GetCallerIdentity returns.
    pub fn arn(&self) -> Option<String> {
        let signer = self.signer()?;
        let [.., shown] = &signer.numbered_arns;
        Some(signer.role_session().map_or_else(|| shown.clone(), arn::of_session))
    }

    /// Whether more than the base role determines the caller's own rights.
    pub fn has_policies(&self) -> bool {
        self.is_narrowed()
            || self.requester().is_some_and(Self::has_policies)
            || self
                .signer()
                .is_some_and(|signer| !signer.policies.is_empty() || signer.defect.is_some())
    }

    /// Whether one of the user's policies has the `Id` [`MINIO_RULES_ID`](super::MINIO_RULES_ID).
    pub fn follows_minio(&self) -> bool {
        let is_rules = |named: &IdentityPolicy| named.policy.is_minio_rules();
        self.signer().is_some_and(|signer| signer.policies.iter().any(is_rules))
    }

    /// Whether the access key or the session has a policy.
    pub fn is_narrowed(&self) -> bool {
        self.signer()
            .is_some_and(|signer| signer.key_policy.is_some() || signer.session_policy.is_some())
    }

    pub(super) fn requester(&self) -> Option<&Self> {
        self.signer()?.requester.as_ref()
    }

    pub(super) fn policies(&self) -> impl Iterator<Item = &Policy> {
        self.signer().into_iter().chain(self.requester().and_then(Self::signer)).flat_map(
            |signer| {
                let named = signer.policies.iter().map(|named| &named.policy);
                named.chain(&signer.key_policy).chain(&signer.session_policy).map(Arc::as_ref)
            },
        )
    }

    pub fn user(&self) -> Option<&UserName> {
        self.signer().map(|signer| &signer.user)
    }

    /// The account of the caller's own buckets.
    pub fn account(&self) -> Option<&AccountName> {
        self.user()?.account().or(DEFAULT_ACCOUNT.as_ref())
    }

    /// The account for which the caller acts in a bucket of `owner`: operators and resellers act
    /// for the owner.
    pub fn account_in<'a>(&'a self, owner: &'a AccountName) -> Option<&'a AccountName> {
        Some(self.user()?.account().unwrap_or(owner))
    }
}
