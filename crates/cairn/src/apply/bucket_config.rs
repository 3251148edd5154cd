//! Builds bucket configurations. All pass through the parsers of the S3 API.

use super::{
    declarations::{DeclaredBucket, DeclaredConfig},
    statements::Statements,
};
use anyhow::{Context, Result, anyhow, bail, ensure};
use model::DocumentKind;
use s3::{
    access::Policy,
    settings::{BucketSettings, ObjectOwnership, PublicAccess, S3BucketConfig},
    xml::XmlWriter,
};
use serde_json::{Value, json};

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
pub fn has_transitions(config: &S3BucketConfig) -> bool {
    matches!(config, S3BucketConfig::Lifecycle(rules) if rules.has_transitions())
}

/// Whether lifecycle rules delete nothing earlier than the stored ones. Skipping such a change would lose data.
pub fn only_relaxes(config: &S3BucketConfig, stored: Option<&Vec<u8>>) -> bool {
    let mut current = BucketSettings::default();
    current.load(config.kind(), stored.map(Vec::as_slice));
    matches!((config, &current.lifecycle), (S3BucketConfig::Lifecycle(new), Some(old)) if new.only_relaxes(old))
}

/// The root element of the configurations that have a form in JSON too.
pub fn xml_root(kind: DocumentKind) -> Option<&'static str> {
    match kind {
        DocumentKind::Lifecycle => Some("LifecycleConfiguration"),
        DocumentKind::Cors => Some("CORSConfiguration"),
        DocumentKind::Website => Some("WebsiteConfiguration"),
        DocumentKind::Encryption => Some("ServerSideEncryptionConfiguration"),
        _ => None,
    }
}

/// Converts the JSON of `aws s3api`, and leaves XML as it is. Also returns the minimum size of transitions, a response
/// header that `aws s3api` prints with the lifecycle rules.
pub fn to_xml(root: &'static str, text: &str) -> Result<(String, Option<Value>)> {
    if text.trim_start().starts_with('<') {
        return Ok((text.to_owned(), None));
    }
    let mut json: Value = serde_json::from_str(text).context("invalid JSON")?;
    let members = json.as_object_mut().context("the JSON must be an object")?;
    let minimum_size = members.remove("TransitionDefaultMinimumObjectSize");
    let mut xml = XmlWriter::new(root);
    write_content(&mut xml, &json)?;
    Ok((xml.finish(), minimum_size))
}

/// Parses the body of an S3 request, or the JSON that `aws s3api` takes for it.
pub fn parse(bucket: &DeclaredBucket, kind: DocumentKind, text: &str) -> Result<DeclaredConfig> {
    let (body, minimum_size) = match xml_root(kind) {
        Some(root) => to_xml(root, text)?,
        None => (text.to_owned(), None),
    };
    let parsed = S3BucketConfig::parse(kind, body.as_bytes(), &bucket.account);
    let mut parsed = parsed.map_err(|error| anyhow!(error.message))?;
    if let (S3BucketConfig::Lifecycle(rules), Some(value)) = (&mut parsed, minimum_size) {
        let text = value.as_str().unwrap_or_default();
        rules.set_minimum_size(text).map_err(|error| anyhow!(error.message))?;
    }
    declare(bucket, parsed)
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

pub fn acls_disabled(bucket: &DeclaredBucket) -> Result<DeclaredConfig> {
    declare(bucket, S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced))
}

/// Converts JSON to XML as the AWS SDKs do: the list `Rules` becomes repeated `Rule` elements.
fn write_content(xml: &mut XmlWriter, value: &Value) -> Result<()> {
    match value {
        Value::String(text) => xml.content(text),
        Value::Number(_) | Value::Bool(_) => xml.content(value),
        Value::Null | Value::Array(_) => bail!("the JSON has a null, or a list within a list"),
        Value::Object(members) => {
            for (name, member) in members {
                match member.as_array() {
                    // The only list that has an element around it.
                    Some(_) if name == "RoutingRules" => {
                        write_element(xml, name, &json!({ "RoutingRule": member }))?
                    }
                    Some(items) => {
                        let singular = name.strip_suffix('s').unwrap_or(name);
                        // An empty list would vanish, and a filter without it would match every object.
                        ensure!(
                            !items.is_empty()
                                || name.ends_with("Headers")
                                || name.ends_with("Transitions"),
                            "the list {name:?} is empty"
                        );
                        items.iter().try_for_each(|item| write_element(xml, singular, item))?;
                    }
                    None => write_element(xml, name, member)?,
                }
            }
        }
    }
    Ok(())
}

fn write_element(xml: &mut XmlWriter, name: &str, value: &Value) -> Result<()> {
    ensure!(name.bytes().all(|byte| byte.is_ascii_alphanumeric()), "unknown field {name:?}");
    let mut result = Ok(());
    xml.element(name, |xml| result = write_content(xml, value));
    result
}
