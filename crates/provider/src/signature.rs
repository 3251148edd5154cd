//! Signature version 4.

use crate::{ProviderBody, ProviderKey};
use http::{HeaderName, Request};
use ring::{digest, hmac};
use s3::query::escape;

/// The canonical query string.
pub(crate) fn query<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut pairs = Vec::from_iter(pairs.map(|(name, value)| (escape(name), escape(value))));
    pairs.sort_unstable();
    Vec::from_iter(pairs.iter().map(|(name, value)| format!("{name}={value}"))).join("&")
}

/// The SHA-256 of `bytes`, in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest::digest(&digest::SHA256, bytes))
}

/// Signs a request that has a `Host` header, and whose path and query are in canonical form. `payload` is the body's
/// SHA-256, or `UNSIGNED-PAYLOAD`.
pub(crate) fn sign(
    mut request: Request<ProviderBody>,
    payload: &str,
    key: &ProviderKey,
    region: &str,
    now: jiff::Timestamp,
) -> http::Result<Request<ProviderBody>> {
    let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
    let headers = request.headers_mut();
    headers.insert("x-amz-date", time.parse()?);
    headers.insert("x-amz-content-sha256", payload.parse()?);
    if let Some(token) = &key.token {
        headers.insert("x-amz-security-token", token.parse()?);
    }
    let mut names = Vec::from_iter(request.headers().keys().map(HeaderName::as_str));
    // Proxies may change these.
    names.retain(|name| !["accept-encoding", "content-length", "user-agent"].contains(name));
    names.sort_unstable();
    let (names, uri) = (names.join(";"), request.uri());
    let canonical = [
        request.method().as_str().as_bytes(),
        uri.path().as_bytes(),
        uri.query().unwrap_or_default().as_bytes(),
        &s3::signature::header_lines(request.headers(), &names),
        names.as_bytes(),
        payload.as_bytes(),
    ]
    .join(&b'\n');
    let scope = [&time[..8], region, "s3", "aws4_request"];
    let mac = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    let signing_key = scope.into_iter().fold(format!("AWS4{}", key.key).into_bytes(), mac);
    let (scope, id) = (scope.join("/"), &key.key_id);
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256(&canonical));
    let signature = hex::encode(mac(signing_key, &text));
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={id}/{scope},SignedHeaders={names},Signature={signature}"
    );
    request.headers_mut().insert("authorization", authorization.parse()?);
    Ok(request)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::full_body;

    #[test]
    fn the_signature_matches_the_aws_listing_example() {
        let (key_id, key) =
            ("AKIAIOSFODNN7EXAMPLE".into(), "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".into());
        let query = query([("prefix", "J"), ("max-keys", "2")].into_iter());
        let request =
            Request::get(format!("/?{query}")).header("host", "examplebucket.s3.amazonaws.com");
        let signed = sign(
            request.body(full_body("")).unwrap(),
            &sha256(b""),
            &ProviderKey { key_id, key, token: None },
            "us-east-1",
            "2013-05-24T00:00:00Z".parse().unwrap(),
        );
        let expected = b"34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";
        assert!(signed.unwrap().headers()["authorization"].as_bytes().ends_with(expected));
    }
}
