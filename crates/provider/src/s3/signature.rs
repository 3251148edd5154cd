//! Signature version 4, for requests whose paths need no escapes.

use crate::ProviderKey;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::{digest, hmac};
use std::collections::BTreeMap;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The canonical query string of pairs that are sorted by name.
pub(super) fn query(pairs: &[(&str, &str)]) -> String {
    let pairs =
        pairs.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, ESCAPED)));
    Vec::from_iter(pairs).join("&")
}

pub(super) struct UnsignedRequest<'a> {
    pub(super) method: &'a str,
    pub(super) path: &'a str,
    pub(super) query: &'a str,
    pub(super) headers: BTreeMap<&'static str, String>,
    /// The SHA-256 of the body, in hexadecimal.
    pub(super) body_sha256: String,
}

impl UnsignedRequest<'_> {
    /// Signs the request, and returns all its headers.
    pub(super) fn sign(
        self,
        key: &ProviderKey,
        region: &str,
        now: jiff::Timestamp,
    ) -> BTreeMap<&'static str, String> {
        let Self { method, path, query, mut headers, body_sha256 } = self;
        let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
        headers
            .extend([("x-amz-date", time.clone()), ("x-amz-content-sha256", body_sha256.clone())]);
        headers.extend(key.token.clone().map(|token| ("x-amz-security-token", token)));
        let names = Vec::from_iter(headers.keys().copied()).join(";");
        let lines: String =
            headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let canonical = format!("{method}\n{path}\n{query}\n{lines}\n{names}\n{body_sha256}");
        let scope = [&time[..8], region, "s3", "aws4_request"];
        let hash = hex::encode(digest::digest(&digest::SHA256, canonical.as_bytes()));
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{}\n{hash}", scope.join("/"));
        let mac = |key: Vec<u8>, text: &str| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
        };
        let signature = hex::encode(mac(
            scope.into_iter().fold(format!("AWS4{}", key.key).into_bytes(), mac),
            &text,
        ));
        let credential = format!("{}/{}", key.key_id, scope.join("/"));
        headers.insert("authorization", format!("AWS4-HMAC-SHA256 Credential={credential},SignedHeaders={names},Signature={signature}"));
        headers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_matches_the_aws_listing_example() {
        let (key_id, key) =
            ("AKIAIOSFODNN7EXAMPLE".into(), "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".into());
        let request = UnsignedRequest {
            method: "GET",
            path: "/",
            query: &query(&[("max-keys", "2"), ("prefix", "J")]),
            headers: [("host", "examplebucket.s3.amazonaws.com".to_owned())].into(),
            body_sha256: hex::encode(digest::digest(&digest::SHA256, b"")),
        };
        let signed = request.sign(
            &ProviderKey { key_id, key, token: None },
            "us-east-1",
            "2013-05-24T00:00:00Z".parse().unwrap(),
        );
        assert!(
            signed["authorization"]
                .ends_with("34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
        );
    }
}
