//! The text and JSON output for objects.

use crate::{
    command::{common::locks, data::account::properties_text},
    output::{Render, time, words},
};
use cipher::KeyId;
use gateway::resolve::{self, IndirectKind};
use model::{
    AccountName, ContainerName, Encryption, KeyHolder, KmsKey, Method, Object, ObjectEntry,
    Properties, VersionId,
};
use operate::view::{Facts, Value};
use serde::Serialize;

/// An object version, for `--json`: its listing entry, its ETag, and its account and container.
#[derive(Serialize)]
pub struct ObjectView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// The version's ID in S3.
    version_id: String,
    #[serde(flatten)]
    entry: ObjectEntryView<'a>,
    /// The kind of manifest or link, if the data is in other objects.
    kind: Option<IndirectKind>,
    /// How the data is encoded; null if there is no data.
    method: Option<Method>,
    /// The kind of key and the cipher, if the data is encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    encryption: Option<EncryptionView>,
    properties: &'a Properties,
}

#[derive(Serialize)]
struct EncryptionView {
    kind: &'static str,
    cipher: &'static str,
    /// `ACCOUNT:NAME`, if the caller may look it up.
    #[serde(skip_serializing_if = "Option::is_none")]
    kms_key: Option<String>,
}

impl EncryptionView {
    fn of(sealed: &Encryption) -> Self {
        let kind = match (sealed.by, KeyId::of(sealed)) {
            (KeyHolder::Customer, _) => "SSE-C",
            (_, KeyId::Kms { .. }) => "SSE-KMS",
            _ => "SSE-S3",
        };
        Self {
            kind,
            cipher: if cipher::is_authenticated(Some(sealed)) { "AES-256-GCM" } else { "ChaCha20" },
            kms_key: None,
        }
    }
}

#[derive(Serialize)]
struct ObjectEntryView<'a> {
    #[serde(flatten)]
    entry: &'a ObjectEntry,
    etag: Option<String>,
    /// Whether gateways give this version the ID `null`. While versioning is paused, a write replaces the null version.
    null_version: bool,
}

impl<'a> ObjectEntryView<'a> {
    fn of(entry: &'a ObjectEntry, etag: Option<String>) -> Self {
        Self { entry, etag, null_version: entry.id == Some(VersionId::Null) }
    }
}

/// Properties or tags on one line.
pub fn format_pairs(pairs: &Properties) -> String {
    pairs.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
}

/// Adds the facts that only some versions have: parts, owner, expiry, lock and tags.
fn add_optional_facts(facts: &mut Facts, entry: &ObjectEntry) {
    let is_delayed = entry.lock.expiry(entry.delete_at) != entry.delete_at;
    let suffix = if is_delayed { ", but not before its lock expires" } else { "" };
    let until = entry.current_until.map(time::rfc3339_from_seconds);
    facts
        .add("parts", entry.parts.map(|parts| parts.count.to_string()))
        .add("owner", entry.owner.as_ref().map(|owner| owner.as_str()))
        .add("current", entry.current_since.map(|at| format!("since {}", time::rfc3339(at))))
        .add("current", until.map(|time| format!("until {time}")))
        .add("expires", entry.delete_at.map(|at| time::rfc3339_from_seconds(at) + suffix));
    for phrase in locks::version_phrases(entry.lock) {
        facts.add("lock", phrase);
    }
    facts.add_name("tags", &entry.tags.as_ref().map(format_pairs).unwrap_or_default());
}

/// A listing entry, for `--json`.
pub fn entry_json(entry: &ObjectEntry) -> serde_json::Value {
    let (entry, etag) = resolve::logical_entry(entry);
    serde_json::json!(ObjectEntryView::of(&entry, etag))
}

impl<'a> ObjectView<'a> {
    /// The view of a version.
    pub fn of(
        account: &'a AccountName,
        container: &'a ContainerName,
        object: &'a Object,
        version_id: String,
    ) -> Self {
        Self {
            version_id,
            account: account.as_str(),
            container: container.as_str(),
            object: object.entry.name.as_str(),
            entry: ObjectEntryView::of(&object.entry, object.entry.etag()),
            kind: None,
            method: object.method,
            encryption: object.encryption.as_ref().map(EncryptionView::of),
            properties: &object.properties,
        }
    }

    /// Sets the ETag of the object's data, which may be in other objects.
    pub fn with_resolved_etag(mut self, kind: Option<IndirectKind>, etag: Option<String>) -> Self {
        (self.kind, self.entry.etag) = (kind, etag);
        self
    }

    /// Names the object's KMS key.
    pub fn with_kms_key(mut self, key: Option<KmsKey>) -> Self {
        if let Some(encryption) = &mut self.encryption {
            encryption.kms_key = key.map(|key| format!("{}:{}", key.account, key.name));
        }
        self
    }

    /// Formats the version as text.
    pub fn text(&self) -> String {
        let ObjectEntryView { entry, etag, null_version } = &self.entry;
        let state = match (entry.marker, entry.latest) {
            (true, _) => ", a delete marker",
            (false, true) => ", the latest",
            (false, false) => "",
        };
        let null = if *null_version { ", the null version" } else { "" };
        let kind = self.kind.map_or(String::new(), |kind| format!(", a {kind}"));
        let method = self.method.map_or(String::new(), |method| format!(" ({method})"));
        let encryption = self.encryption.as_ref().map(|view| {
            let key = view.kms_key.as_ref().map(|key| format!(", key {key}"));
            format!("{} ({}){}", view.kind, view.cipher, key.unwrap_or_default())
        });
        let drained = if entry.drained { " (drained: its data is deleted)" } else { "" };
        let mut facts = Facts::default();
        facts
            .add("object", format!("{}{kind}", self.object))
            .add("bucket", self.container)
            .add("account", self.account)
            .add("version", format!("{}{state}{null}", entry.version))
            .add("s3 version", self.version_id.as_str())
            .add("size", format!("{} ({})", entry.size, words::format_bytes(entry.size)))
            .add("etag", etag.as_deref().unwrap_or("unknown"))
            .add("mime type", Value::name(&entry.mime_type))
            .add("policy", format!("{}{method}", entry.policy))
            .add("content id", format!("{}{drained}", entry.content))
            .add("created", Value::time(entry.created))
            .add("modified", Value::time(entry.modified))
            .add("encryption", encryption);
        add_optional_facts(&mut facts, entry);
        facts.render() + &properties_text(self.properties)
    }
}
