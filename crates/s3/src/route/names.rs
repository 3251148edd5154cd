//! Bucket names, keys, and virtual-hosted-style host names.

use crate::{Code, Error, Result, operation::Operation};
use model::{ContainerName, ObjectName};

/// SDKs treat names with these prefixes and suffixes as other AWS services.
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
        "consist of lowercase letters, digits, dots and hyphens"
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
    Err(invalid_bucket_name(name, rule))
}

fn invalid_bucket_name(name: &str, rule: &str) -> Error {
    let message = format!("The name of a bucket must {rule}.");
    Code::InvalidBucketName.because(message).detail("BucketName", name)
}

pub(super) fn bucket_name(name: &str, operation: Operation) -> Result<ContainerName> {
    // Mirrors and imports also write Swift's containers.
    if operation != Operation::Replica {
        check_bucket_name(name)?;
    }
    name.parse().map_err(|_| invalid_bucket_name(name, "be 1 to 256 bytes long"))
}

/// Validates a decoded key.
///
/// # Errors
/// The key is empty, is too long, or contains NUL, which no listing could represent.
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

/// The bucket of a virtual-hosted request: the lowercased part of `host` before the longest matching domain.
/// `None` if the host is itself one of `domains`.
pub fn bucket_of_host(host: &str, domains: &[String]) -> Option<String> {
    let bucket = before_domain(host, domains.iter().map(String::as_str))?;
    (!bucket.is_empty()).then(|| bucket.to_ascii_lowercase())
}

/// The bucket of a host below `localhost` that lies in none of `domains`. Such hosts need no DNS record, so
/// they work without any setup by the operator.
pub fn bucket_of_localhost(host: &str, domains: &[String]) -> Option<String> {
    if before_domain(host, domains.iter().map(String::as_str)).is_some() {
        return None;
    }
    let bucket = before_domain(host, ["localhost"])?.to_ascii_lowercase();
    (!bucket.is_empty() && check_bucket_name(&bucket).is_ok()).then_some(bucket)
}

/// The bucket in the host of a virtual-hosted-style request.
pub(super) fn hosted_bucket(host: &str, domains: &[String]) -> Option<String> {
    bucket_of_host(host, domains).or_else(|| bucket_of_localhost(host, domains))
}

fn before_domain<'a, 'd>(
    host: &'a str,
    domains: impl IntoIterator<Item = &'d str>,
) -> Option<&'a str> {
    let host = without_port(host).trim_end_matches('.');
    let before = |domain: &str| {
        let (before, rest) = host.split_at_checked(host.len().checked_sub(domain.len())?)?;
        let bucket = if before.is_empty() { before } else { before.strip_suffix('.')? };
        rest.eq_ignore_ascii_case(domain).then_some(bucket)
    };
    domains.into_iter().filter_map(before).min_by_key(|bucket| bucket.len())
}
