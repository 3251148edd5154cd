//! The values that the declarations of earlier starts have set. They show whether a difference between the store and
//! a declaration comes from a changed declaration or from an admin.
//!
//! Each setting is a property of the system account, with digests as its key and its value. A start replaces only those
//! of the settings that it declares, so daemons with other declarations keep theirs.

use model::Properties;
use serde::Serialize;
use std::collections::BTreeMap;

const PREFIX: &str = "set:";

/// The hexadecimal digits of a digest.
const DIGITS: usize = 10;

/// The share of the account's properties. A setting that does not fit has an [unknown](Author::Unknown) author.
const MAX_BYTES: usize = 44 << 10;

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

/// Digests of settings and of their values. A list has a value for each item.
pub struct History {
    stored: Properties,
    /// The settings that were looked at, with the digests that still apply.
    next: BTreeMap<String, String>,
    /// Derived from the cluster secret, so that a digest is no help in guessing a password.
    secrets_key: [u8; 32],
    /// Whether every declared value counts as one that was in effect, which makes an admin the author of every
    /// difference. Releases without a history applied all declarations at each start.
    assumes_applied: bool,
    /// The ID of the variables' access key, which logs in to the console.
    pub console_key: Option<String>,
    stored_console_key: Option<String>,
}

impl History {
    pub fn new(mut stored: Properties, cluster_key: &str, role: &str) -> Self {
        let stored_console_key = stored.get(gateway::CONSOLE_KEY_PROPERTY).cloned();
        stored.retain(|key, _| key.starts_with(PREFIX));
        let secrets_key = blake3::derive_key("cairn declared secrets", cluster_key.as_bytes());
        let mark = unrecorded(role);
        let mut history = Self {
            stored,
            next: BTreeMap::new(),
            secrets_key,
            assumes_applied: false,
            console_key: stored_console_key.clone(),
            stored_console_key,
        };
        history.assumes_applied = history.was_in_effect(&mark, true);
        history.begin(&mark);
        history
    }

    /// Whether the properties of the system account show that a start has declared a setting.
    pub fn was_declared(stored: &Properties, setting: &str) -> bool {
        stored.contains_key(&key(setting))
    }

    /// The console's key, unless it is stored already.
    pub fn new_console_key(&self) -> Option<&String> {
        self.console_key.as_ref().filter(|_| self.console_key != self.stored_console_key)
    }

    pub fn assumes_applied(&self) -> bool {
        self.assumes_applied
    }

    /// The properties to set, or with `None` to remove, for the next start.
    pub fn changes(&self) -> Vec<(&String, Option<&String>)> {
        let others = self.stored.iter().filter(|(key, _)| !self.next.contains_key(*key));
        let mut bytes = 0;
        let mut changes = Vec::new();
        for (key, digests) in self.next.iter().chain(others) {
            bytes += key.len() + digests.len();
            let value = (!digests.is_empty() && bytes <= MAX_BYTES).then_some(digests);
            if value != self.stored.get(key) {
                changes.push((key, value));
            }
        }
        changes
    }

    pub fn author<T: Serialize>(&mut self, setting: &str, declared: T, current: T) -> Author {
        self.begin(setting);
        let (author, value) = if digest(&declared) == digest(&current) {
            (Author::Declarations, declared)
        } else if self.assumes_applied || self.was_in_effect(setting, &declared) {
            (Author::Admin, declared)
        } else if self.was_in_effect(setting, &current) {
            (Author::Declarations, current)
        } else {
            return Author::Unknown;
        };
        self.note_in_effect(setting, value);
        author
    }

    /// Drops the stored values of a setting, unless they are noted again.
    pub fn begin(&mut self, setting: &str) {
        self.next.entry(key(setting)).or_default();
    }

    pub fn was_in_effect(&self, setting: &str, value: impl Serialize) -> bool {
        let wanted = digest(value);
        let stored = self.stored.get(&key(setting)).map_or("", String::as_str);
        stored.as_bytes().chunks(DIGITS).any(|digest| digest == wanted.as_bytes())
    }

    pub fn note_in_effect(&mut self, setting: &str, value: impl Serialize) {
        self.next.entry(key(setting)).or_default().push_str(&digest(value));
    }

    /// Whether a declared secret of `owner` was valid, and is not any more.
    pub fn is_revoked(&mut self, owner: &str, name: &str, secret: &str, is_valid: bool) -> bool {
        self.is_gone(owner, &self.secret_item(name, secret), is_valid)
    }

    fn secret_item(&self, name: &str, secret: &str) -> String {
        format!("{name} {}", blake3::keyed_hash(&self.secrets_key, secret.as_bytes()))
    }

    /// Keeps the stored secrets of `owner` although they were not looked at, except the `replaced` names and secrets.
    pub fn keep_other_secrets(&mut self, owner: &str, replaced: &[(String, &str)]) {
        let items = replaced.iter().map(|(name, secret)| self.secret_item(name, secret));
        let dropped: Vec<_> = items.map(digest).collect();
        let stored = self.stored.get(&key(owner)).map_or("", String::as_str);
        let next = self.next.entry(key(owner)).or_default();
        for bytes in stored.as_bytes().chunks(DIGITS) {
            let value = String::from_utf8_lossy(bytes).into_owned();
            if !dropped.contains(&value) && !next.contains(&value) {
                next.push_str(&value);
            }
        }
    }

    /// Whether a declared item of a setting existed, and does not any more.
    pub fn is_gone(&mut self, setting: &str, item: &str, exists: bool) -> bool {
        self.begin(setting);
        let existed = self.assumes_applied || self.was_in_effect(setting, item);
        if exists || existed {
            self.note_in_effect(setting, item);
        }
        existed && !exists
    }
}

/// The setting by which the conversion of an older store marks the next start of a daemon with this role, as the first
/// after a release without a history.
fn unrecorded(role: &str) -> String {
    format!("the unrecorded declarations of a {role}")
}

fn key(setting: &str) -> String {
    format!("{PREFIX}{}", digest(setting))
}

fn digest(value: impl Serialize) -> String {
    let text = serde_json::json!(value).to_string();
    blake3::hash(text.as_bytes()).to_hex()[..DIGITS].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marks_of_a_conversion_hold_for_one_start_of_each_role() {
        let marks = meta::conversion::UNRECORDED_DECLARATION_MARKS;
        let mut stored =
            Properties::from(marks.map(|(key, value)| (key.to_owned(), value.to_owned())));
        for role in ["server", "gateway"] {
            let history = History::new(stored.clone(), "key", role);
            assert!(history.assumes_applied(), "{role}");
            let [(mark, None)] = history.changes()[..] else { panic!("{role} keeps its mark") };
            stored.remove(mark);
            assert!(!History::new(stored.clone(), "key", role).assumes_applied(), "{role}");
        }
    }
}
