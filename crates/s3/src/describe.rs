//! Says which value a request sets, in the words of the audit log. Every API uses these, so equal changes read the same.

use crate::{time, version};
use model::{
    AccountName, ContainerLock, ContainerName, DocumentKind, Grant, Grantee, Lock, ObjectName,
    Period, Permission, Retention, Tags, VersionId, Versioning, Which,
};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// A longer value is cut, and gets a digest, so that different values never read the same.
const MAX_BYTES: usize = 1024;

/// The values of properties with these words in their names are left out.
const SECRET_WORDS: [&str; 4] = ["key", "secret", "password", "token"];

/// The start of what `sha256sum` prints for the text.
fn digest(text: &str) -> String {
    format!("sha256:{}", hex::encode(&Sha256::digest(text)[..8]))
}

/// The text, or its start and its digest.
pub fn bounded(text: String) -> String {
    if text.len() <= MAX_BYTES {
        return text;
    }
    format!("{}... {}", &text[..text.floor_char_boundary(MAX_BYTES)], digest(&text))
}

/// A policy's digest and statements. The conditions are left out: they may compare a header with a secret.
pub fn policy(text: &str) -> String {
    let mut document: Value = serde_json::from_str(text).unwrap_or_default();
    let mut statements = match document.get_mut("Statement").map(Value::take) {
        Some(Value::Array(statements)) => statements,
        single => Vec::from_iter(single),
    };
    for condition in statements.iter_mut().filter_map(|statement| statement.get_mut("Condition")) {
        *condition = "...".into();
    }
    format!("{} {}", digest(text), bounded(Value::from(statements).to_string()))
}

/// A bucket configuration in its stored form, or its removal.
pub fn configuration(kind: DocumentKind, stored: Option<&[u8]>) -> String {
    let name = kind.to_string();
    // The first byte is the format.
    let json = stored.map(|stored| stored.get(1..).unwrap_or_default());
    match (kind, json) {
        (DocumentKind::Acl, None) => acl(None),
        (DocumentKind::Acl, Some(json)) => {
            acl(Some(&serde_json::from_slice::<Vec<Grant>>(json).unwrap_or_default()))
        }
        (_, None) => format!("{name} none"),
        (DocumentKind::Policy, Some(json)) => {
            let text: String = serde_json::from_slice(json).unwrap_or_default();
            format!("{name} {}", policy(&text))
        }
        (_, Some(json)) => bounded(format!("{name} {}", String::from_utf8_lossy(json))),
    }
}

/// An ACL. `None` grants everything to the owner, and nothing to others.
pub fn acl(grants: Option<&[Grant]>) -> String {
    let Some(grants) = grants else { return "ACL private".to_owned() };
    let grants: Vec<_> = grants.iter().map(grant).collect();
    bounded(format!("ACL {}", grants.join(" ")))
}

fn grant(grant: &Grant) -> String {
    let grantee = match &grant.grantee {
        Grantee::Account(account) => format!("account/{account}"),
        Grantee::AllUsers => "AllUsers".to_owned(),
        Grantee::AuthenticatedUsers => "AuthenticatedUsers".to_owned(),
        Grantee::LogDelivery => "LogDelivery".to_owned(),
    };
    let permission = match grant.permission {
        Permission::Read => "READ",
        Permission::Write => "WRITE",
        Permission::ReadAcp => "READ_ACP",
        Permission::WriteAcp => "WRITE_ACP",
        Permission::FullControl => "FULL_CONTROL",
    };
    format!("{grantee}={permission}")
}

/// The tags of an object.
pub fn tags(tags: &Tags) -> String {
    if tags.is_empty() {
        return "tags none".to_owned();
    }
    let pairs: Vec<_> = tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
    bounded(format!("tags {}", pairs.join(" ")))
}

/// A property of an account or a container, or its removal.
pub fn property(key: &str, value: Option<&str>) -> String {
    let lowercase = key.to_ascii_lowercase();
    match value {
        None => format!("remove {key}"),
        Some(_) if SECRET_WORDS.iter().any(|word| lowercase.contains(word)) => format!("set {key}"),
        Some(value) => bounded(format!("set {key}={value}")),
    }
}

/// A version's retention.
pub fn retention(retention: Option<Retention>) -> String {
    match retention {
        Some(Retention { mode, until }) => format!("retention {mode} until {}", time::iso(until)),
        None => "retention none".to_owned(),
    }
}

/// A version's legal hold.
pub fn legal_hold(hold: bool) -> String {
    format!("legal hold {}", if hold { "on" } else { "off" })
}

/// The mark of a request that overrides governance retentions.
pub const BYPASS: &str = "bypass governance";

/// The attributes of a new version that protect or open it.
pub fn new_version(lock: Lock, grants: Option<&[Grant]>, new_tags: &Tags) -> Vec<String> {
    let parts = [
        lock.retention.is_some().then(|| retention(lock.retention)),
        lock.hold.then(|| legal_hold(true)),
        grants.is_some().then(|| acl(grants)),
        (!new_tags.is_empty()).then(|| tags(new_tags)),
    ];
    parts.into_iter().flatten().collect()
}

/// The source of a copy.
pub fn copy_of(
    account: &AccountName,
    bucket: &ContainerName,
    key: &ObjectName,
    which: Which,
) -> String {
    let source = format!("copy of {account}/{bucket}/{key}");
    match which {
        Which::Current => source,
        Which::Null => format!("{source}, version null"),
        Which::Number(number) => {
            format!("{source}, version {}", version::text(VersionId::Number(number)))
        }
    }
}

/// A rename within a bucket.
pub fn rename(source: &str, target: &str) -> String {
    format!("rename of {source} to {target}")
}

/// The expiry of an object or an access key, in seconds since 1970.
pub fn expiry(at: Option<u64>) -> String {
    at.map_or_else(|| "expiry none".to_owned(), |at| format!("expiry {}", time::iso(at)))
}

/// A bucket's object lock.
pub fn object_lock(lock: ContainerLock) -> String {
    let Some(default) = lock.default else {
        return "object lock, default retention none".to_owned();
    };
    let period = match default.period {
        Period::Days(days) => format!("{days} days"),
        Period::Years(years) => format!("{years} years"),
    };
    format!("object lock, default retention {} {period}", default.mode)
}

/// A bucket's versioning, in the words of the command line.
pub fn versioning(versioning: Versioning) -> String {
    match versioning {
        Versioning::Disabled => "versioning disabled".to_owned(),
        Versioning::Suspended => "versioning off".to_owned(),
        Versioning::Unlimited => "versioning unlimited".to_owned(),
        Versioning::Paused => "versioning paused".to_owned(),
        Versioning::Keep(limit) => format!("versioning {limit}"),
        Versioning::Newest(limit) => format!("versioning newest {limit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_left_out() {
        let text = |referer| {
            let condition = serde_json::json!({"StringEquals": {"aws:Referer": referer}});
            let statement = serde_json::json!({"Effect": "Allow", "Condition": condition});
            policy(&serde_json::json!({"Statement": statement}).to_string())
        };
        assert!(text("hidden").contains("Allow") && !text("hidden").contains("hidden"));
        assert_ne!(text("one"), text("another"));
        assert_eq!(property("Temp-URL-Key-2", Some("hidden")), "set Temp-URL-Key-2");
    }

    #[test]
    fn long_values_differ_after_the_cut() {
        let [a, b] = ["a", "b"].map(|end| bounded("€".repeat(MAX_BYTES) + end));
        assert!(a != b && a.len() < MAX_BYTES + 30);
    }
}
