//! The values that the declarations of earlier starts have set. They show whether a difference between the store and
//! a declaration comes from a changed declaration or from an admin.

use serde::Serialize;
use std::collections::BTreeSet;

/// The hexadecimal digits of a digest.
const DIGITS: usize = 12;

/// The digests must fit into a property. A setting without a digest has an [unknown](Author::Unknown) author.
const MAX_DIGESTS: usize = 3000;

/// The source of a setting's current value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The present declaration, or the one that it replaces.
    Declarations,
    /// The present declaration was in effect, and the value has changed since.
    Admin,
    /// The declaration is new, or both it and the value have changed.
    Unknown,
}

/// Digests of settings with their values.
pub struct History {
    stored: BTreeSet<String>,
    /// The digests that still apply.
    next: BTreeSet<String>,
    /// Derived from the cluster secret, so that a digest is no help in guessing a password.
    secrets_key: [u8; 32],
}

impl History {
    pub fn new(stored: &str, cluster_key: &str) -> Self {
        let digests = stored.as_bytes().chunks(DIGITS);
        Self {
            stored: digests.map(|digest| String::from_utf8_lossy(digest).into_owned()).collect(),
            next: BTreeSet::new(),
            secrets_key: blake3::derive_key("cairn declared secrets", cluster_key.as_bytes()),
        }
    }

    /// The stored form for the next start.
    pub fn encode(&self) -> String {
        self.next.iter().take(MAX_DIGESTS).map(String::as_str).collect()
    }

    pub fn author<T: Serialize>(&mut self, setting: &str, declared: T, current: T) -> Author {
        let declared = digest(setting, declared);
        let current = digest(setting, current);
        let (author, digest) = if declared == current {
            (Author::Declarations, declared)
        } else if self.stored.contains(&declared) {
            (Author::Admin, declared)
        } else if self.stored.contains(&current) {
            (Author::Declarations, current)
        } else {
            return Author::Unknown;
        };
        self.next.insert(digest);
        author
    }

    /// Notes that a declared value is in effect, although an admin has added to it.
    pub fn note_in_effect(&mut self, setting: &str, declared: impl Serialize) {
        self.next.insert(digest(setting, declared));
    }

    /// Whether a declared secret was valid, and is not any more.
    pub fn is_revoked(&mut self, setting: &str, secret: &str, is_valid: bool) -> bool {
        let keyed = blake3::keyed_hash(&self.secrets_key, secret.as_bytes());
        self.is_gone(&format!("{setting} {keyed}"), is_valid)
    }

    /// Whether a declared entry existed, and does not any more.
    pub fn is_gone(&mut self, entry: &str, exists: bool) -> bool {
        self.author(entry, true, exists) == Author::Admin
    }
}

fn digest(setting: &str, value: impl Serialize) -> String {
    let text = serde_json::json!([setting, value]).to_string();
    blake3::hash(text.as_bytes()).to_hex()[..DIGITS].to_owned()
}
