//! Builds bucket configurations. All pass through the parsers of the S3 API.

use super::{
    declarations::{DeclaredBucket, DeclaredConfig},
    statements::Statements,
};
use anyhow::{Result, anyhow, ensure};
use model::DocumentKind;
use s3::{
    access::Policy,
    settings::{BucketSettings, ObjectOwnership, PublicAccess, S3BucketConfig, document},
};
use serde_json::json;

/// Marks the statement that `public` has set. Stored policies have it, so it must never change.
pub const PUBLIC_READ_SID: &str = "DeclaredPublicRead";

/// The name of a kind of configuration in plans.
pub fn label(kind: DocumentKind) -> &'static str {
    match kind {
        DocumentKind::Acl => "ACL",
        DocumentKind::Policy => "bucket policy",
        DocumentKind::PublicAccess => "public access block",
        DocumentKind::Ownership => "object ownership",
        DocumentKind::Cors => "CORS rules",
        DocumentKind::Lifecycle => "lifecycle rules",
        DocumentKind::Website => "website",
        DocumentKind::Notifications => "notifications",
        DocumentKind::Encryption => "default encryption",
        DocumentKind::Tags => "tags",
    }
}

/// Whether a configuration has lifecycle rules that delete objects or versions.
pub fn deletes_objects(config: &S3BucketConfig) -> bool {
    matches!(config, S3BucketConfig::Lifecycle(rules) if rules.expires_versions())
}

/// Whether a configuration has lifecycle rules with transitions.
fn has_transitions(config: &S3BucketConfig) -> bool {
    matches!(config, S3BucketConfig::Lifecycle(rules) if rules.has_transitions())
}

/// Whether lifecycle rules delete nothing earlier than the stored ones. Skipping such a change would lose data.
pub fn only_relaxes(config: &S3BucketConfig, stored: Option<&Vec<u8>>) -> bool {
    let mut current = BucketSettings::default();
    current.load(config.kind(), stored.map(Vec::as_slice));
    matches!((config, &current.lifecycle), (S3BucketConfig::Lifecycle(new), Some(old)) if new.only_relaxes(old))
}

/// Parses the body of an S3 request, or the JSON that `aws s3api` takes for it.
pub fn parse(bucket: &DeclaredBucket, kind: DocumentKind, text: &str) -> Result<DeclaredConfig> {
    ensure!(!text.trim().is_empty(), "the file is empty");
    let parsed = document::parse(kind, text, &bucket.account);
    declare(bucket, parsed.map_err(|error| anyhow!(error.message))?)
}

fn declare(bucket: &DeclaredBucket, parsed: S3BucketConfig) -> Result<DeclaredConfig> {
    let mut summary = label(parsed.kind()).to_owned();
    if let S3BucketConfig::Policy(policy) = &parsed {
        policy.check_for_bucket(&bucket.name).map_err(|error| anyhow!(error.message))?;
        if policy.is_public() {
            summary.push_str(" with PUBLIC access");
        }
    }
    if has_transitions(&parsed) {
        summary.push_str(" (with transitions)");
    }
    if deletes_objects(&parsed) {
        summary.push_str(" that DELETE objects");
    }
    Ok(DeclaredConfig { stored: parsed.to_stored_form(&bucket.account)?, parsed, summary })
}

/// The policy that allows anonymous downloads, but no listing.
pub fn public_read(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    let text = format!(
        concat!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Sid":"{}","Effect":"Allow","#,
            r#""Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{}/*"}}]}}"#
        ),
        PUBLIC_READ_SID, bucket.name
    );
    parse(bucket, DocumentKind::Policy, &text)
}

/// A policy without the statement of [`public_read`]. `None` if it has no such statement, and `Some(None)` if no other.
pub fn without_public_read(
    bucket: &DeclaredBucket,
    policy: &Policy,
) -> Result<Option<Option<DeclaredConfig>>> {
    let Some(mut statements) = Statements::parse(Some(policy.text())) else { return Ok(None) };
    if !statements.remove_allow(PUBLIC_READ_SID) {
        return Ok(None);
    }
    let remainder = statements.text().map(|text| parse(bucket, DocumentKind::Policy, &text));
    remainder.transpose().map(Some)
}

pub fn expiry(bucket: &DeclaredBucket, days: u64) -> Result<DeclaredConfig> {
    let rule = json!({ "ID": "expiry", "Filter": {}, "Status": "Enabled", "Expiration": { "Days": days } });
    let mut config =
        parse(bucket, DocumentKind::Lifecycle, &json!({ "Rules": [rule] }).to_string())?;
    config.summary += &format!(" after {}", diagnosis::words::format_count(days, "day"));
    Ok(config)
}

pub fn encryption(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    let rule = json!({ "ApplyServerSideEncryptionByDefault": { "SSEAlgorithm": "AES256" } });
    parse(bucket, DocumentKind::Encryption, &json!({ "Rules": [rule] }).to_string())
}

pub fn public_access_block(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    declare(bucket, S3BucketConfig::PublicAccess(PublicAccess::BLOCKED))
}

pub fn public_acls_ignored(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    let config = declare(bucket, S3BucketConfig::PublicAccess(PublicAccess::ACLS_IGNORED))?;
    Ok(DeclaredConfig { summary: "public ACLs ignored".to_owned(), ..config })
}

pub fn acls_disabled(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    declare(bucket, S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced))
}
