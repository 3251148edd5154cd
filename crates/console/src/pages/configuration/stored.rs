//! A bucket's present configuration, as the S3 API returns it.

use super::{kinds::ConfigKind, tree};
use crate::{bucket::UserBucket, failure::Result, format::format_count};
use s3::{
    operation::BucketSetting,
    settings::{kind_of, lock},
    xml::XmlElement,
};

/// A configuration. Both fields are empty if the bucket has none.
#[derive(Default)]
pub struct StoredConfig {
    /// The policy's JSON, or indented XML.
    pub text: String,
    pub rules: Vec<XmlElement>,
}

impl StoredConfig {
    /// Fails if this gateway cannot decode the configuration. Checks no right.
    pub fn read(bucket: &UserBucket<'_>, kind: &ConfigKind) -> Result<Self> {
        let text = match kind_of(kind.setting) {
            Some(document) if bucket.documents.contains_key(&document) => {
                bucket.settings.render(document, &bucket.account)?
            }
            None if bucket.lock.is_some() => lock::to_xml(bucket.lock)?,
            _ => return Ok(Self::default()),
        };
        let Some(form) = kind.form else { return Ok(Self { text, rules: Vec::new() }) };
        let root = XmlElement::parse(text.as_bytes())?;
        let rules = root.all(form.rule).cloned().collect();
        Ok(Self { text: tree::indented(&root), rules })
    }

    /// Forms send this back, so that a stale page overwrites nothing.
    pub fn fingerprint(&self) -> String {
        hex::encode(&blake3::hash(self.text.as_bytes()).as_bytes()[..16])
    }
}

/// The state of a configuration that has a form, in a few words.
pub fn summary(bucket: &UserBucket<'_>, kind: &ConfigKind) -> String {
    let Ok(stored) = StoredConfig::read(bucket, kind) else { return "unreadable".to_owned() };
    let words = match kind.setting {
        BucketSetting::Encryption if bucket.settings.default_kms_key().is_some() => "SSE-KMS",
        BucketSetting::Encryption if bucket.settings.encrypts_by_default() => "SSE-S3",
        BucketSetting::ObjectLock if bucket.lock.is_some() => "on",
        BucketSetting::Encryption | BucketSetting::ObjectLock => "off",
        _ if stored.text.is_empty() => "none",
        _ => {
            let count = format_count(stored.rules.len() as u64, "rule");
            let age = earliest_expiry(&stored.rules).map(|days| format_count(days, "day"));
            return count
                + &age.map(|age| format!(": objects are deleted after {age}")).unwrap_or_default();
        }
    };
    words.to_owned()
}

/// The least age in days at which an enabled lifecycle rule deletes objects.
fn earliest_expiry(rules: &[XmlElement]) -> Option<u64> {
    let enabled = rules.iter().filter(|rule| tree::texts(rule, "Status") == ["Enabled"]);
    let ages = enabled.flat_map(|rule| tree::texts(rule, "Expiration/Days"));
    ages.filter_map(|days| days.parse().ok()).min()
}
