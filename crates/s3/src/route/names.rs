//! The names of buckets and keys, and hosts that name buckets.

use crate::{Code, Error, Result};
use model::{ContainerName, ObjectName};

/// SDKs take names with these beginnings and endings for other services of AWS.
const RESERVED_PREFIXES: [&str; 2] = ["xn--", "sthree-"];
const RESERVED_SUFFIXES: [&str; 5] = ["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"];

/// Checks a name against AWS's rules for buckets.
///
/// # Errors
/// `InvalidBucketName`, with the rule that is broken.
pub fn check_bucket_name(name: &str) -> Result<()> {
    let fits = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-');
    let labels = || name.split('.');
    let rule = if !(3..=63).contains(&name.len()) {
        "have 3 to 63 characters"
    } else if !name.bytes().all(fits) {
        "consist of small letters, digits, dots and hyphens"
    } else if labels().any(|label| label.is_empty() || label.trim_matches('-') != label) {
        "have a letter or a digit at both ends and on both sides of a dot"
    } else if labels().count() == 4 && labels().flat_map(str::bytes).all(|b| b.is_ascii_digit()) {
        "not look like an IP address"
    } else if RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || RESERVED_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
    {
        "not have a prefix or suffix that AWS reserves"
    } else {
        return Ok(());
    };
    Err(no_bucket_name(name, rule))
}

fn no_bucket_name(name: &str, rule: &str) -> Error {
    let message = format!("The name of a bucket must {rule}.");
    Code::InvalidBucketName.because(message).detail("BucketName", name)
}

pub(super) fn bucket_name(name: &str) -> Result<ContainerName> {
    check_bucket_name(name)?;
    name.parse().map_err(|_| no_bucket_name(name, "be that of a container"))
}

/// A decoded key as the name of an object.
///
/// # Errors
/// The key is empty, is too long, or has the character 0, which no listing could show.
pub fn object_name(key: &str) -> Result<ObjectName> {
    if key.is_empty() || key.contains('\0') {
        return Err(Code::InvalidArgument.because("A key must not be empty or contain NUL."));
    }
    key.parse().map_err(|_| {
        let error = Code::KeyTooLongError.because("Your key is too long.");
        error.detail("Size", key.len()).detail("MaxSizeAllowed", ObjectName::MAX_BYTES)
    })
}

/// The value of `Host` without its port.
pub fn without_port(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// The part of `host` before the longest of `domains` that it lies below, in small letters. A host
/// that is one of `domains` names no bucket.
pub fn bucket_of_host(host: &str, domains: &[String]) -> Option<String> {
    let host = without_port(host).trim_end_matches('.');
    let before = |domain: &String| {
        let (before, rest) = host.split_at_checked(host.len().checked_sub(domain.len())?)?;
        let bucket = if before.is_empty() { before } else { before.strip_suffix('.')? };
        rest.eq_ignore_ascii_case(domain).then_some(bucket)
    };
    let bucket = domains.iter().filter_map(before).min_by_key(|bucket| bucket.len())?;
    (!bucket.is_empty()).then(|| bucket.to_ascii_lowercase())
}
