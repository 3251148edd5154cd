//! The records of identity and access management: users' rights, groups, IAM roles, named policies, OIDC providers, and
//! the sessions of STS. Policies are texts here; the crate `s3` parses and evaluates them.

mod bounds;
mod built_in;
mod console;
mod name;
#[cfg(test)]
mod tests;

pub use bounds::{
    MAX_ATTACHED_POLICIES, MAX_GROUPS, MAX_IDENTITIES, MAX_POLICY_BYTES, MAX_POLICY_VERSIONS,
    MAX_TAGS,
};
pub use built_in::{BUILT_IN_POLICIES, built_in_policy};
pub use console::{ConsoleLogin, ShareLink};
pub use name::{AccountNumber, IdentityKind, IdentityName};

use crate::{AccessKey, AccessKeyId, Role, Suspension, User, UserName};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

/// A user's rights, a group, an IAM role, a named policy or an OIDC provider. Fields of other kinds stay empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The key.
    pub name: IdentityName,
    /// Differs between identities that had the same name. Set by the store.
    pub id: u64,
    /// Changes with each write; 0 before the first. A write succeeds only with the stored revision.
    pub revision: u64,
    /// The creation time, in microseconds since 1970. Set by the store.
    pub created: u64,
    /// Sessions of an earlier generation are revoked.
    pub session_generation: u64,
    /// The path in the ARN, such as `/` or `/team/`.
    pub path: String,
    /// A description for people.
    pub description: String,
    /// The tags.
    pub tags: BTreeMap<String, String>,
    /// A user's groups.
    pub groups: BTreeSet<String>,
    /// The attached policies: named policies of the account, or built-in ones.
    pub policies: BTreeSet<String>,
    /// The inline policies, by name.
    pub inline_policies: BTreeMap<String, String>,
    /// The limits of a user or IAM role.
    pub limits: Limits,
    /// The limits of a user's access keys.
    pub key_limits: BTreeMap<AccessKeyId, Limits>,
    /// When a user's password was set through IAM, in microseconds since 1970.
    pub login_profile: Option<u64>,
    /// An IAM role's trust policy.
    pub trust_policy: Option<String>,
    /// An IAM role's base role, which only operators set.
    pub base_role: Option<Role>,
    /// The longest session of an IAM role; one hour if unset.
    pub max_session_seconds: Option<u32>,
    /// A named policy's versions, by number.
    pub versions: BTreeMap<u32, PolicyVersion>,
    /// The number of the version in effect.
    pub default_version: u32,
    /// The highest number that a version ever had.
    pub last_version: u32,
    /// The audiences that a provider's tokens may have.
    pub audiences: Vec<String>,
    /// A provider's certificate thumbprints.
    pub thumbprints: Vec<String>,
    /// Why the user or IAM role is locked out. Set only within a [`Principal`], and never stored with the identity.
    #[serde(skip)]
    pub suspension: Option<Suspension>,
}

/// A version of a named policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyVersion {
    /// The JSON text.
    pub document: String,
    /// The creation time, in microseconds since 1970.
    pub created: u64,
}

/// What a user, access key or IAM role may use of each gateway.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Requests per second.
    pub requests: Option<u32>,
    /// Bytes per second.
    pub bytes: Option<u64>,
    /// Concurrent uploads and downloads.
    pub transfers: Option<u32>,
}

/// Everything that decides the rights of a user or IAM role, read in one snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Principal {
    /// The user or IAM role.
    pub identity: Identity,
    /// The base role; `Member` for an IAM role without one.
    pub base_role: Role,
    /// A user's [credential generation](crate::User::revision); 0 for an IAM role.
    pub credential_generation: u64,
    /// The cluster's generation, which a restore changes.
    pub cluster_generation: u64,
    /// The inline and attached policies, those of groups and the built-in ones included.
    pub policies: Vec<EffectivePolicy>,
}

/// A policy that applies to a [`Principal`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectivePolicy {
    /// The policy's name.
    pub name: String,
    /// The group through which the policy applies.
    pub group: Option<String>,
    /// The JSON text.
    pub document: String,
}

/// Temporary credentials. A session is not stored: it travels in a sealed or signed token.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The user or IAM role whose rights the session has.
    pub principal: IdentityName,
    /// That identity's id.
    pub identity_id: u64,
    /// That identity's session generation.
    pub session_generation: u64,
    /// The cluster's generation.
    pub cluster_generation: u64,
    /// The access key that requested the session.
    pub parent_key: Option<AccessKeyId>,
    /// The session generation of that key's user, whose revocation also ends the IAM roles that the user assumed.
    pub parent_generation: u64,
    /// The `RoleSessionName`.
    pub name: String,
    /// Who requested the session: a user, or the `sub` of a web identity token.
    pub subject: String,
    /// The issuer of that token, without the scheme.
    pub issuer: Option<String>,
    /// The token's claims that policies name, and Cairn's own: see [`Self::parent_secret`] and [`Self::share_link`].
    pub claims: BTreeMap<String, Vec<String>>,
    /// The session policy, which narrows the rights.
    pub policy: Option<String>,
    /// The start, in seconds since 1970.
    pub issued: u64,
    /// The expiry, in seconds since 1970.
    pub expires: u64,
}

/// The API through which a request arrives: the condition key `cairn:Protocol`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// S3, with its websites, IAM and STS.
    S3,
    /// Swift and Cloud Files.
    Swift,
    /// The web console.
    Console,
    /// The command line and the libraries.
    Native,
}

/// The version of TLS that a client uses: the condition key `s3:TlsVersion`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TlsVersion {
    /// TLS 1.2.
    V1_2,
    /// TLS 1.3.
    V1_3,
}

/// A setting of earlier releases, which is in their logs. Bucket policies bind every API, whatever its value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PoliciesBind {
    /// S3 alone.
    #[default]
    S3,
    /// Every API.
    All,
}

/// The state of a cluster that decides which rules and formats apply. It travels with the cluster map.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterFeatures {
    /// The feature level of the directory partition, which is upgraded last; 0 from older releases.
    pub level: u32,
}

impl Identity {
    /// An empty identity with the path `/`, which is not stored yet.
    pub fn new(name: IdentityName) -> Self {
        Self {
            name,
            id: 0,
            revision: 0,
            created: 0,
            session_generation: 0,
            path: "/".to_owned(),
            description: String::new(),
            tags: BTreeMap::new(),
            groups: BTreeSet::new(),
            policies: BTreeSet::new(),
            inline_policies: BTreeMap::new(),
            limits: Limits::default(),
            key_limits: BTreeMap::new(),
            login_profile: None,
            trust_policy: None,
            base_role: None,
            max_session_seconds: None,
            versions: BTreeMap::new(),
            default_version: 0,
            last_version: 0,
            audiences: Vec::new(),
            thumbprints: Vec::new(),
            suspension: None,
        }
    }

    /// An upper estimate of the memory that the texts, sets and maps take.
    pub fn bytes(&self) -> usize {
        let maps = self.tags.iter().chain(&self.inline_policies);
        let texts = [&self.name.name, &self.path, &self.description]
            .into_iter()
            .chain(maps.flat_map(|(key, value)| [key, value]))
            .chain(self.groups.iter().chain(&self.policies))
            .chain(self.audiences.iter().chain(&self.thumbprints))
            .chain(&self.trust_policy)
            .chain(self.versions.values().map(|version| &version.document));
        texts.map(|text| 96 + text.len()).sum::<usize>() + 256 * self.key_limits.len()
    }

    /// The text of a named policy's default version.
    pub fn document(&self) -> Option<&str> {
        self.versions.get(&self.default_version).map(|version| version.document.as_str())
    }

    /// Adds a version to a named policy, and returns its number. The first version becomes the default.
    pub fn add_version(&mut self, document: String, created: u64) -> u32 {
        let highest = self.versions.keys().copied().fold(self.last_version, u32::max);
        self.last_version = highest.saturating_add(1);
        if self.versions.is_empty() {
            self.default_version = self.last_version;
        }
        self.versions.insert(self.last_version, PolicyVersion { document, created });
        self.last_version
    }

    /// Makes `document` the text of a named policy. The oldest version makes room if necessary.
    pub fn set_document(&mut self, document: &str, created: u64) {
        if self.document() != Some(document) {
            self.default_version = self.add_version(document.to_owned(), created);
            if self.versions.len() > MAX_POLICY_VERSIONS {
                self.versions.pop_first();
            }
        }
    }
}

impl Limits {
    /// Whether nothing is limited.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Principal {
    /// A user without groups, policies and limits, in a cluster that was never restored.
    pub fn of_user(user: &User) -> Self {
        let (name, created) = (IdentityName::of_user(&user.name), user.created);
        Self {
            identity: Identity { id: name.id_at(created), created, ..Identity::new(name) },
            base_role: user.role,
            credential_generation: user.revision,
            cluster_generation: 0,
            policies: Vec::new(),
        }
    }

    /// The user's name; `None` for an IAM role.
    pub fn user_name(&self) -> Option<UserName> {
        self.identity.name.user_name()
    }
}

// The encoding of a session is released, so later fields are claims. Their names have spaces, unlike condition keys.
const PARENT_SECRET_CLAIM: &str = "cairn parent secret";
const SHARE_LINK_CLAIM: &str = "cairn share link";

impl Session {
    /// A session with all rights of an identity, which names itself as the subject. Times are seconds since 1970.
    pub fn new(
        identity: &Identity,
        cluster_generation: u64,
        name: &str,
        valid: Range<u64>,
    ) -> Self {
        Self {
            principal: identity.name.clone(),
            identity_id: identity.id,
            session_generation: identity.session_generation,
            cluster_generation,
            parent_key: None,
            parent_generation: 0,
            name: name.to_owned(),
            subject: identity.name.to_string(),
            issuer: None,
            claims: BTreeMap::new(),
            policy: None,
            issued: valid.start,
            expires: valid.end,
        }
    }

    /// The fingerprint of the secret that [`Self::parent_key`] had when it requested the session.
    pub fn parent_secret(&self) -> Option<&str> {
        self.claims.get(PARENT_SECRET_CLAIM)?.first().map(String::as_str)
    }

    /// Makes the session end with the access key of `user` that has requested it, and when that key gets a secret with
    /// another fingerprint.
    pub fn set_parent(&mut self, key: &AccessKey, fingerprint: &str, user: &Identity) {
        self.expires = self.expires.min(key.expires.unwrap_or(u64::MAX));
        self.parent_key = Some(key.id.clone());
        self.parent_generation = user.session_generation;
        // A session that seems older than its key is invalid.
        self.issued = self.issued.max(key.created / 1_000_000);
        self.claims.insert(PARENT_SECRET_CLAIM.to_owned(), vec![fingerprint.to_owned()]);
    }

    /// The [`ShareLink::id`] of the link that this session has signed.
    pub fn share_link(&self) -> Option<&str> {
        self.claims.get(SHARE_LINK_CLAIM)?.first().map(String::as_str)
    }

    /// Makes the session end with the record of a share link.
    pub fn set_share_link(&mut self, id: &AccessKeyId) {
        self.claims.insert(SHARE_LINK_CLAIM.to_owned(), vec![id.to_string()]);
    }

    fn max_seconds(&self) -> u64 {
        if self.share_link().is_some() { ShareLink::MAX_SECONDS } else { Self::MAX_SECONDS }
    }

    /// The user's name, or for an IAM role `ACCOUNT:assumed-role/ROLE/SESSION`, which no new user may take.
    pub fn user_name(&self) -> UserName {
        let IdentityName { account, name: role, .. } = &self.principal;
        let assumed = || UserName::of_assumed_role(account.clone(), role, &self.name);
        self.principal.user_name().unwrap_or_else(assumed)
    }

    /// The longest duration of a session, in seconds.
    pub const MAX_SECONDS: u64 = 36 * 3600;

    /// Whether the session has ended at `now`, in seconds since 1970. A session that would last too long was issued by a
    /// clock that was ahead, and has ended too.
    pub fn is_expired(&self, now: u64) -> bool {
        const CLOCK_SKEW: u64 = 15 * 60;
        self.expires <= now || self.expires - now > self.max_seconds() + CLOCK_SKEW
    }

    /// The time that `aws:TokenIssueTime` has at `now`. [`Self::issued`] is ahead if the parent key was created while log
    /// time was. The earliest possible start counts then, so that a revocation by time binds.
    pub fn issue_time(&self, now: u64) -> u64 {
        if crate::clock::is_future(
            self.issued.saturating_mul(1_000_000),
            now.saturating_mul(1_000_000),
        ) {
            self.expires.saturating_sub(self.max_seconds())
        } else {
            self.issued
        }
    }

    /// Whether the session was issued for this very identity, and neither a revocation nor a restore has ended it. The
    /// caller checks the expiry and the parent key.
    pub fn belongs_to(&self, identity: &Identity, cluster_generation: u64) -> bool {
        self.principal == identity.name
            && self.identity_id == identity.id
            && self.session_generation == identity.session_generation
            && self.cluster_generation == cluster_generation
    }
}

impl Protocol {
    /// The value of the condition key.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Swift => "swift",
            Self::Console => "console",
            Self::Native => "native",
        }
    }
}
