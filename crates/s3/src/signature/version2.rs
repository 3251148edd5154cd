//! SigV2 presigned URLs, which boto3 and s3cmd create by default.

use super::{presigned::check_expiry, verify::UnverifiedSignature};
use crate::{
    Code, Result,
    query::Query,
    route::{S3Route, sub_resource},
};
use http::{HeaderMap, HeaderName, request::Parts};

/// The only parameters that SigV2 signs. The holder of a presigned URL can add any other.
const SIGNED_PARAMETERS: &str = "accelerate acl analytics cors delete inventory lifecycle location logging \
    metrics notification object-lock partNumber policy replication requestPayment \
    response-cache-control response-content-disposition response-content-encoding \
    response-content-language response-content-type response-expires tagging uploadId uploads \
    versionId versioning versions website";

fn is_signed(parameter: &str) -> bool {
    SIGNED_PARAMETERS.split(' ').any(|name| name == parameter)
}

pub fn read(head: &Parts, query: &Query, route: &S3Route, now: u64) -> Result<UnverifiedSignature> {
    let expires = query.get("Expires").and_then(|expires| expires.parse().ok());
    let (Some(key), Some(signature), Some(expires)) =
        (query.get("AWSAccessKeyId"), query.get("Signature"), expires)
    else {
        let message = "A Signature Version 2 presigned URL requires AWSAccessKeyId, Signature, and \
             Expires in seconds.";
        return Err(Code::AccessDenied.because(message));
    };
    check_expiry(expires, now)?;
    let (md5, content_type) =
        (values(&head.headers, "content-md5")?, values(&head.headers, "content-type")?);
    let (method, headers, parameters) = (&head.method, lines(&head.headers)?, parameters(query)?);
    let text =
        |path| format!("{method}\n{md5}\n{content_type}\n{expires}\n{headers}{path}{parameters}");
    let texts = paths(head.uri.path(), route).into_iter().map(text).collect();
    // An unescaped plus in the base64 was decoded as a space.
    UnverifiedSignature::new(key, None, texts, &signature.replace(' ', "+"))
}

/// The signed path begins with the bucket, also on a virtual host. If there is no key, clients differ in the
/// trailing slash.
fn paths(sent: &str, route: &S3Route) -> Vec<String> {
    match (&route.bucket, &route.key) {
        (Some(bucket), None) => vec![format!("/{bucket}/"), format!("/{bucket}")],
        (Some(bucket), Some(_)) if route.virtual_host => vec![format!("/{bucket}{sent}")],
        _ => vec![sent.to_owned()],
    }
}

fn values(headers: &HeaderMap, name: &str) -> Result<String> {
    let values: Vec<_> = headers.get_all(name).iter().map(|value| value.as_bytes()).collect();
    String::from_utf8(values.join(&b','))
        .map_err(|_| Code::InvalidArgument.because(format!("The header {name} is not UTF-8.")))
}

fn lines(headers: &HeaderMap) -> Result<String> {
    let names = headers.keys().map(HeaderName::as_str);
    let mut names: Vec<_> = names.filter(|name| name.starts_with("x-amz-")).collect();
    names.sort_unstable();
    names.into_iter().map(|name| Ok(format!("{name}:{}\n", values(headers, name)?))).collect()
}

fn parameters(query: &Query) -> Result<String> {
    let mut signed: Vec<_> = query.iter().filter(|(name, _)| is_signed(name)).collect();
    // Values are signed unescaped, so the signed `a=1&versionId=2` could be resent as a single value of `a`, which
    // drops `versionId`. Reject values that hide a signed parameter.
    let inside = signed.iter().flat_map(|(_, value)| value.split('&').skip(1));
    let hidden = inside.filter_map(|pair| pair.split('=').next()).find(|name| is_signed(name));
    if let Some(name) = sub_resource(query)?.filter(|name| !is_signed(name)).or(hidden) {
        let message =
            format!("Signature Version 2 does not cover {name} here. Use Signature Version 4.");
        return Err(Code::AccessDenied.because(message));
    }
    signed.sort_by_key(|(name, _)| *name);
    let mut text = String::new();
    for (name, value) in signed {
        let before = if text.is_empty() { "?" } else { "&" };
        text.extend([before, name, if value.is_empty() { "" } else { "=" }, value]);
    }
    Ok(text)
}
