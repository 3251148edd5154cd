//! Parsing and evaluating container and account ACLs. No I/O.

use model::AccountName;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// A container ACL.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContainerAcl {
    /// Referrer hosts, in order. A leading minus denies.
    referrers: Vec<String>,
    /// Groups, and `.rlistings`.
    groups: Vec<String>,
}

/// The spellings of the referrer designator.
const REFERRERS: [&str; 4] = [".r", ".ref", ".referer", ".referrer"];

/// The entry for every user of every account.
const ALL_USERS: &str = "*:*";

/// Normalizes an ACL for storage. `name` is the header that it came in.
///
/// # Errors
/// A message that describes the invalid element.
pub fn normalize(name: &str, value: &str) -> Result<String, String> {
    let mut values = Vec::new();
    for raw in value.split(',').map(str::trim).filter(|raw| !raw.is_empty()) {
        let Some((designator, host_pattern)) = raw.split_once(':') else {
            values.push(raw.to_owned());
            continue;
        };
        let (designator, mut host_pattern) = (designator.trim(), host_pattern.trim());
        if designator.is_empty() || !designator.starts_with('.') {
            values.push(raw.to_owned());
        } else if REFERRERS.contains(&designator) {
            if name.to_ascii_lowercase().contains("write") {
                return Err(format!("Referrers not allowed in write ACL: {raw:?}"));
            }
            let negated = host_pattern.starts_with('-');
            if negated {
                host_pattern = host_pattern[1..].trim();
            }
            if host_pattern.starts_with('*') && host_pattern != "*" {
                host_pattern = host_pattern[1..].trim();
            }
            if host_pattern.is_empty() || host_pattern == "." {
                return Err(format!(
                    "No host/domain value after referrer designation in ACL: {raw:?}"
                ));
            }
            values.push(format!(".r:{}{host_pattern}", if negated { "-" } else { "" }));
        } else {
            return Err(format!("Unknown designator {designator:?} in ACL: {raw:?}"));
        }
    }
    Ok(values.join(","))
}

impl ContainerAcl {
    /// Parses the stored form.
    pub fn parse(text: &str) -> Self {
        let mut acl = Self::default();
        for value in text.split(',').filter(|value| !value.is_empty()) {
            match value.strip_prefix(".r:") {
                Some(host) => acl.referrers.push(host.to_owned()),
                // Clients may or may not percent-encode groups.
                None => acl.groups.push(percent_decode_str(value).decode_utf8_lossy().into()),
            }
        }
        acl
    }

    /// Whether a request with this `Referer` may read.
    pub fn admits_referrer(&self, referrer: Option<&str>) -> bool {
        let host = referrer.and_then(host_of).unwrap_or_else(|| "unknown".to_owned());
        let mut allowed = false;
        for designation in &self.referrers {
            let (negated, pattern) = match designation.strip_prefix('-') {
                Some(pattern) => (true, pattern),
                None => (false, designation.as_str()),
            };
            let is_match = pattern == "*"
                || pattern == host
                || (pattern.starts_with('.') && host.ends_with(pattern));
            if is_match {
                allowed = !negated;
            }
        }
        allowed
    }

    /// Whether the ACL admits strangers. Anybody can send any `Referer`.
    pub fn is_public(&self) -> bool {
        self.referrers.iter().any(|host| !host.starts_with('-'))
            || self.groups.iter().any(|group| group == ALL_USERS)
    }

    /// The ACL without the entries that make it public.
    pub fn without_public(&self) -> Self {
        let groups = self.groups.iter().filter(|group| *group != ALL_USERS).cloned().collect();
        Self { referrers: Vec::new(), groups }
    }

    /// Whether referrers that may read objects may also list the container.
    pub fn allows_listing(&self) -> bool {
        self.groups.iter().any(|group| group == ".rlistings")
    }

    /// Whether the ACL lists one of these groups.
    pub fn admits(&self, groups: &[String]) -> bool {
        groups.iter().any(|group| self.groups.contains(group))
    }

    /// The accounts that the entries can stand for.
    pub fn accounts(&self) -> impl Iterator<Item = AccountName> {
        self.groups.iter().filter_map(|group| account_of(group))
    }

    /// Whether the ACL lists one of these roles, ignoring case.
    pub fn admits_role(&self, roles: &[&str]) -> bool {
        self.groups.iter().any(|group| roles.iter().any(|role| role.eq_ignore_ascii_case(group)))
    }
}

/// The account in a group of the form `ACCOUNT`, `ACCOUNT:USER`, or Keystone's `*:ACCOUNT:USER`.
fn account_of(group: &str) -> Option<AccountName> {
    let group = group.strip_prefix("*:").filter(|id| id.contains(':')).unwrap_or(group);
    let account = group.split_once(':').map_or(group, |(account, _)| account);
    if account.starts_with(['.', '*']) { None } else { account.parse().ok() }
}

fn host_of(url: &str) -> Option<String> {
    let rest = url.split_once("://")?.1;
    let authority = rest.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?;
    let host = match host.strip_prefix('[') {
        Some(v6) => v6.split(']').next()?,
        None => host.split(':').next()?,
    };
    (!host.is_empty()).then(|| host.to_ascii_lowercase())
}

/// An account ACL: the groups at each access level.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccountAcl {
    /// Everything but deleting the account.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub admin: Vec<String>,
    /// Containers and objects.
    #[serde(default, rename = "read-write", skip_serializing_if = "Vec::is_empty")]
    pub read_write: Vec<String>,
    /// Reading.
    #[serde(default, rename = "read-only", skip_serializing_if = "Vec::is_empty")]
    pub read_only: Vec<String>,
}

/// An access level in an account ACL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessLevel {
    /// Reading.
    ReadOnly,
    /// Containers and objects.
    ReadWrite,
    /// Everything but deleting the account.
    Admin,
}

impl AccountAcl {
    /// Parses JSON.
    ///
    /// # Errors
    /// The text is not a valid account ACL.
    pub fn parse(text: &str) -> Result<Self, serde_json::Error> {
        // Serde would otherwise accept a JSON array for a struct.
        let members: serde_json::Map<_, _> = serde_json::from_str(text)?;
        serde_json::from_value(members.into())
    }

    /// The JSON that is stored and returned to clients.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Whether it grants nothing.
    pub fn is_empty(&self) -> bool {
        self.admin.is_empty() && self.read_write.is_empty() && self.read_only.is_empty()
    }

    /// The accounts that the entries can stand for.
    pub fn accounts(&self) -> impl Iterator<Item = AccountName> {
        let groups = self.admin.iter().chain(&self.read_write).chain(&self.read_only);
        groups.filter_map(|group| account_of(group))
    }

    /// The highest level granted to any of these groups.
    pub fn level(&self, groups: &[String]) -> Option<AccessLevel> {
        let has = |list: &[String]| groups.iter().any(|group| list.contains(group));
        if has(&self.admin) {
            Some(AccessLevel::Admin)
        } else if has(&self.read_write) {
            Some(AccessLevel::ReadWrite)
        } else if has(&self.read_only) {
            Some(AccessLevel::ReadOnly)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn acls_are_normalized() {
        let cases = [
            (".r:*", Ok(".r:*")),
            (" .referrer : * , bob ,, .rlistings", Ok(".r:*,bob,.rlistings")),
            (".r:*.example.com, .ref:-bad.example.com", Ok(".r:.example.com,.r:-bad.example.com")),
            ("acct:bob, acct2", Ok("acct:bob,acct2")),
            (".r:", Err(())),
            (".r:-", Err(())),
            (".x:y", Err(())),
        ];
        for (text, expected) in cases {
            let cleaned = normalize("X-Container-Read", text);
            assert_eq!(cleaned.as_deref().map_err(|_| ()), expected, "{text}");
        }
        assert!(normalize("X-Container-Write", ".r:*").is_err());
        assert_eq!(normalize("X-Container-Write", "a:b").unwrap(), "a:b");
    }

    #[test]
    fn names_in_an_acl_may_be_escaped() {
        let acl = ContainerAcl::parse(&normalize("X-Container-Read", "beta%3Aeve,a%2Cb").unwrap());
        for group in ["beta:eve", "a,b"] {
            assert!(acl.admits(&[group.to_owned()]), "{group}");
        }
    }

    #[test]
    fn referrers_are_matched_in_order() {
        let acl = ContainerAcl::parse(".r:*,.r:-.bad.com,.r:ok.bad.com");
        assert!(acl.admits_referrer(None) && !acl.allows_listing());
        assert!(acl.admits_referrer(Some("http://good.com/x")));
        assert!(!acl.admits_referrer(Some("http://www.bad.com/x")));
        assert!(acl.admits_referrer(Some("http://OK.bad.com:80/x")));
        let single = ContainerAcl::parse(".r:example.com,.rlistings");
        assert!(!single.admits_referrer(None) && single.allows_listing());
        assert!(single.admits_referrer(Some("https://example.com")));
        assert!(!single.admits_referrer(Some("example.com")));
        assert!(!ContainerAcl::parse("").admits_referrer(None));
    }

    #[test]
    fn account_acl_has_levels() {
        let acl = AccountAcl::parse(r#"{"admin":["a:x"],"read-only":["b"]}"#).unwrap();
        let groups = |names: &[&str]| names.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>();
        assert_eq!(acl.level(&groups(&["a", "a:x"])), Some(AccessLevel::Admin));
        assert_eq!(acl.level(&groups(&["b", "b:y"])), Some(AccessLevel::ReadOnly));
        assert_eq!(acl.level(&groups(&["c"])), None);
        assert_eq!(acl.to_json(), r#"{"admin":["a:x"],"read-only":["b"]}"#);
        assert!(AccountAcl::parse(r#"{"other":[]}"#).is_err());
        assert!(AccountAcl::parse("[]").is_err() && AccountAcl::parse("{}").unwrap().is_empty());
    }

    proptest! {
        #[test]
        fn normalization_is_idempotent(
            items in prop::collection::vec(" ?(\\.r|\\.ref|acct|\\.x)? ?:? ?-? ?\\*?\\.?[a-z]{0,4} ?", 0..5),
        ) {
            for name in ["X-Container-Read", "X-Container-Write"] {
                if let Ok(stored) = normalize(name, &items.join(",")) {
                    prop_assert_eq!(normalize(name, &stored), Ok(stored.clone()));
                    let acl = ContainerAcl::parse(&stored);
                    prop_assert!(name == "X-Container-Read" || acl.referrers.is_empty());
                }
            }
        }

        #[test]
        fn arbitrary_acls_and_referrers_do_not_panic(text in "\\PC{0,40}", referrer in "\\PC{0,9}(://)?\\PC{0,20}") {
            let _ = normalize("X-Container-Read", &text);
            let _ = ContainerAcl::parse(&text).admits_referrer(Some(&referrer));
            let _ = AccountAcl::parse(&text);
        }

        #[test]
        fn account_acl_round_trips(lists in any::<[Vec<String>; 3]>()) {
            let [admin, read_write, read_only] = lists;
            let acl = AccountAcl { admin, read_write, read_only };
            prop_assert_eq!(AccountAcl::parse(&acl.to_json()).unwrap(), acl);
        }
    }
}
