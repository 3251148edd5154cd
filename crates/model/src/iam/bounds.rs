//! The bounds of an identity. The state machine applies them, so a change needs a feature level.

use super::{Identity, IdentityKind, Limits};
use crate::{Error, ErrorKind, Subject};

/// Maximum number of groups of a user.
pub const MAX_GROUPS: usize = 10;

/// Maximum number of policies that are attached to an identity.
pub const MAX_ATTACHED_POLICIES: usize = 10;

/// Maximum size of a policy, and of all inline policies of an identity together.
pub const MAX_POLICY_BYTES: usize = 20 * 1024;

/// Maximum number of versions of a named policy.
pub const MAX_POLICY_VERSIONS: usize = 5;

/// Maximum number of identities in an account.
pub const MAX_IDENTITIES: usize = 5000;

/// Maximum number of tags of an identity.
pub const MAX_TAGS: usize = 50;

impl Identity {
    /// Validates all fields, but parses no policy. The error is *exhausted* for an exceeded limit, else *invalid*.
    pub fn check(&self) -> Result<(), Error> {
        self.name.check()?;
        self.check_kind()?;
        self.check_counts()?;
        self.groups.iter().try_for_each(|name| IdentityKind::Group.check_name(name))?;
        let mut policies = self.policies.iter().chain(self.inline_policies.keys());
        policies.try_for_each(|name| IdentityKind::Policy.check_name(name))?;
        self.check_values()
    }

    /// Rejects fields that would have no effect, because they belong to another kind.
    fn check_kind(&self) -> Result<(), Error> {
        use IdentityKind::{Group, Policy, Provider, Role, User};
        let fields: [(&str, bool, &[IdentityKind]); 12] = [
            ("groups", self.groups.is_empty(), &[User]),
            ("attached policies", self.policies.is_empty(), &[User, Group, Role]),
            ("inline policies", self.inline_policies.is_empty(), &[User, Group, Role]),
            ("limits", self.limits.is_empty(), &[User, Role]),
            ("access keys", self.key_limits.is_empty(), &[User]),
            ("a login profile", self.login_profile.is_none(), &[User]),
            ("a trust policy", self.trust_policy.is_none(), &[Role]),
            ("the base role of an IAM role", self.base_role.is_none(), &[Role]),
            ("a session duration", self.max_session_seconds.is_none(), &[Role]),
            ("versions", self.versions.is_empty(), &[Policy]),
            ("audiences", self.audiences.is_empty(), &[Provider]),
            ("thumbprints", self.thumbprints.is_empty(), &[Provider]),
        ];
        let kind = self.name.kind;
        match fields.iter().find(|(_, is_unset, kinds)| !is_unset && !kinds.contains(&kind)) {
            Some((field, ..)) => Err(Error::invalid(format!("a {kind} cannot have {field}"))),
            None => Ok(()),
        }
    }

    fn check_counts(&self) -> Result<(), Error> {
        let inline_bytes = self.inline_policies.values().map(String::len).sum();
        let documents = self.versions.values().map(|version| &version.document);
        let longest = documents.chain(&self.trust_policy).map(String::len).max();
        let counts = [
            ("groups", self.groups.len(), MAX_GROUPS),
            ("attached policies", self.policies.len(), MAX_ATTACHED_POLICIES),
            ("inline policies", self.inline_policies.len(), 100),
            ("bytes of inline policies", inline_bytes, MAX_POLICY_BYTES),
            ("bytes in a policy", longest.unwrap_or(0), MAX_POLICY_BYTES),
            ("versions", self.versions.len(), MAX_POLICY_VERSIONS),
            ("tags", self.tags.len(), MAX_TAGS),
            ("access keys with limits", self.key_limits.len(), crate::MAX_ACCESS_KEYS),
            ("audiences", self.audiences.len(), 100),
            ("thumbprints", self.thumbprints.len(), 5),
        ];
        let Some((label, count, max)) = counts.iter().find(|(_, count, max)| count > max) else {
            return Ok(());
        };
        let name = &self.name;
        let message = format!("{} {name} can have {max} {label}, not {count}", name.kind);
        Err(Error::new(ErrorKind::Exhausted, Subject::User, message))
    }

    fn check_values(&self) -> Result<(), Error> {
        let fits = |text: &str, min, max| (min..=max).contains(&text.chars().count());
        let is_positive = |limits: &Limits| {
            limits.requests != Some(0) && limits.bytes != Some(0) && limits.transfers != Some(0)
        };
        let (kind, path) = (self.name.kind, &self.path);
        let needs_account = self.base_role.is_none_or(crate::Role::is_of_account);
        let rules = [
            (
                path.len() <= 512
                    && path.starts_with('/')
                    && path.ends_with('/')
                    && path.bytes().all(|byte| byte.is_ascii_graphic()),
                "a path must begin and end with a slash, and have at most 512 printable ASCII \
                 characters",
            ),
            (fits(&self.description, 0, 1000), "a description must have at most 1000 characters"),
            (
                self.tags.iter().all(|(key, value)| fits(key, 1, 128) && fits(value, 0, 256)),
                "a tag must have a key of 1 to 128 characters, and a value of at most 256",
            ),
            (
                self.audiences.iter().chain(&self.thumbprints).all(|text| fits(text, 1, 255)),
                "an audience or thumbprint must have 1 to 255 characters",
            ),
            (
                is_positive(&self.limits) && self.key_limits.values().all(is_positive),
                "a limit must be at least 1: leave it out for no limit",
            ),
            (
                self.max_session_seconds.is_none_or(|seconds| (900..=43_200).contains(&seconds)),
                "a role's longest session must be 900 to 43200 seconds",
            ),
            (
                kind != IdentityKind::Policy || self.document().is_some(),
                "a policy's default version must be one of its versions",
            ),
            (
                kind != IdentityKind::Role || needs_account == self.name.account.is_some(),
                "a role with the base role operator or reseller has no account; name every other \
                 role account:role",
            ),
        ];
        let broken = rules.iter().find(|(holds, _)| !holds);
        broken.map_or(Ok(()), |(_, message)| Err(Error::invalid(*message)))
    }
}
