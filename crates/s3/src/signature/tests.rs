//! Keys, requests and signatures are the examples of AWS's API reference for S3.

use super::*;
use crate::{
    body::tests::{decode_body, headers},
    route::route,
};
use model::SecretKey;

const KEY: &str = "AKIAIOSFODNN7EXAMPLE";
const HOST: &str = "host:examplebucket.s3.amazonaws.com";
const EMPTY: &str =
    "x-amz-content-sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// 20130524T000000Z.
const NOW: u64 = 1_369_353_600;
const PRESIGNED: &str = "GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256\
    &X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request\
    &X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host\
    &X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";

pub(crate) fn secret() -> SecretKey {
    "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".parse().unwrap()
}

fn head(line: &str, lines: &[&str]) -> Parts {
    let (method, uri) = line.split_once(' ').unwrap();
    let mut head =
        http::Request::builder().method(method).uri(uri).body(()).unwrap().into_parts().0;
    head.headers = headers(lines);
    head
}

pub(crate) fn signed_request(line: &str, lines: &[&str]) -> (Parts, SignatureChain) {
    let mut head = head(line, lines);
    let chain = sign(&mut head, &KEY.parse().unwrap(), &secret(), NOW).unwrap();
    (head, chain)
}

fn verify_request(head: &Parts, now: u64) -> Result<BodyFraming> {
    let mut head = head.clone();
    let query = Query::parse(head.uri.query().unwrap_or_default())?;
    let (host, domains) = (head.headers["host"].to_str().unwrap(), ["s3.amazonaws.com".to_owned()]);
    let route = route(&head.method, host, head.uri.path(), &query, &head.headers, &domains)?;
    let chain = read(&mut head, &query, &route, now)?.unwrap().verify(&secret())?;
    BodyFraming::of(&head.headers, chain)
}

fn error_code(head: &Parts, now: u64) -> Option<Code> {
    verify_request(head, now).err().map(|error| error.code)
}

fn signature(head: &Parts) -> &str {
    head.headers[AUTHORIZATION].to_str().unwrap().rsplit_once('=').unwrap().1
}

#[test]
fn headers_are_signed_as_in_the_examples() {
    let put = [
        HOST,
        "date:Fri, 24 May 2013 00:00:00 GMT",
        "x-amz-storage-class:REDUCED_REDUNDANCY",
        "x-amz-content-sha256:44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
    ];
    for (line, lines, beginning) in [
        (
            "GET /test.txt",
            &[HOST, EMPTY, "range:bytes=0-9"][..],
            "f0e8bdb87c964420e857bd35b5d6ed31",
        ),
        ("PUT /test$file.text", &put, "98ad721746da40c64f1a55b78f14c238"),
        ("GET /?lifecycle", &[HOST, EMPTY], "fea454ca298b7da1c68078a5d1bdbfbb"),
        ("GET /?prefix=J&max-keys=2", &[HOST, EMPTY], "34b48302e7b5fa45bde8084f4b7868a8"),
    ] {
        let (head, _) = signed_request(line, lines);
        assert_eq!((&signature(&head)[..32], error_code(&head, NOW)), (beginning, None), "{line}");
    }
}

#[test]
fn chunks_and_trailers_are_signed_as_in_the_examples() {
    let data = [b'a'; 66_560];
    let common = [
        "host:s3.amazonaws.com",
        "content-encoding:aws-chunked",
        "x-amz-decoded-content-length:66560",
        "x-amz-storage-class:REDUCED_REDUNDANCY",
    ];
    // The last signature of a body depends on all before it.
    for (suffix, line, trailer, last) in [
        ("", "content-length:66824", None, "5b71ea724fed81ceb9323e279d449df9\r\n\r\n"),
        (
            "-TRAILER",
            "x-amz-trailer:x-amz-checksum-crc32c",
            Some("x-amz-checksum-crc32c:sOO8/Q=="),
            "e8730629a2e4a59689829ca17fe2e435\r\n\r\n",
        ),
    ] {
        let framing = format!("x-amz-content-sha256:STREAMING-AWS4-HMAC-SHA256-PAYLOAD{suffix}");
        let lines = [&common[..], &[&framing, line]].concat();
        let (head, chain) = signed_request("PUT /examplebucket/chunkObject.txt", &lines);
        let body = chain.encode(data.chunks(65_536), trailer);
        assert!(body.ends_with(last.as_bytes()), "{framing}");
        assert_eq!(
            decode_body(verify_request(&head, NOW).unwrap(), &head.headers, &body, 999).unwrap(),
            data
        );
    }
}

#[test]
fn the_clock_may_be_off_by_a_quarter_of_an_hour() {
    let (head, _) = signed_request("GET /", &[HOST]);
    let skewed = Some(Code::RequestTimeTooSkewed);
    let times = [NOW - 901, NOW - 900, NOW + 900, NOW + 901];
    assert_eq!(times.map(|now| error_code(&head, now)), [skewed, None, None, skewed]);
}

#[test]
fn example_presigned_url_is_valid_for_one_day() {
    let denied = Some(Code::AccessDenied);
    let times = [NOW - 901, NOW - 900, NOW + 86_399, NOW + 86_400];
    assert_eq!(
        times.map(|now| error_code(&head(PRESIGNED, &[HOST]), now)),
        [denied, None, None, denied]
    );
}

#[test]
fn changed_presigned_url_is_rejected() {
    for (from, to, code) in [
        ("GET", "PUT", Code::SignatureDoesNotMatch),
        ("?", "?acl&", Code::SignatureDoesNotMatch),
        ("d404", "d4", Code::SignatureDoesNotMatch),
        ("86400", "604801", Code::AccessDenied),
        ("=host", "=range", Code::AccessDenied),
        ("=host", "=host;host", Code::AuthorizationQueryParametersError),
        ("%2Fs3", "%2Fsts", Code::AuthorizationQueryParametersError),
        ("%2F20130524", "%2F20130523", Code::AuthorizationQueryParametersError),
        ("HMAC", "ECDSA-P256", Code::NotImplemented),
        ("?", "?X-Amz-Security-Token=t&", Code::SignatureDoesNotMatch),
    ] {
        assert_eq!(
            error_code(&head(&PRESIGNED.replace(from, to), &[HOST]), NOW),
            Some(code),
            "{to}"
        );
    }
}

#[test]
fn example_sigv2_url_covers_its_parameters() {
    let error_with = |more: &str, now| {
        let line = format!(
            "GET /photos/puppy.jpg?AWSAccessKeyId={KEY}&Expires=1175139620\
             &Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D{more}"
        );
        error_code(&head(&line, &["host:johnsmith.s3.amazonaws.com"]), now)
    };
    assert_eq!(error_with("", 1_175_139_619), None);
    assert_eq!(error_with("", 1_175_139_620), Some(Code::AccessDenied));
    for more in ["&acl", "&%61cl", "&versionId=1", "&X-Amz-Acl=private"] {
        assert_eq!(error_with(more, 0), Some(Code::SignatureDoesNotMatch), "{more}");
    }
    for more in ["&attributes", "&response-expires=0%26versionId=1"] {
        assert_eq!(error_with(more, 0), Some(Code::AccessDenied), "{more}");
    }
}

#[test]
fn cached_signing_key_is_used_only_for_its_own_day() {
    let verifier = SignatureVerifier::new(secret());
    for now in [NOW, NOW + 1, NOW + 86_400, NOW] {
        for (secret, is_valid) in [(secret(), true), ("another-secret".parse().unwrap(), false)] {
            let mut head = head("GET /", &[HOST]);
            sign(&mut head, &KEY.parse().unwrap(), &secret, now).unwrap();
            let signature = header::read(&head, &Query::parse("").unwrap(), "s3", now).unwrap();
            assert_eq!(signature.verify_with(&verifier).is_ok(), is_valid);
        }
    }
}

#[test]
fn headers_dropped_by_a_proxy_are_restored() {
    let lines = [HOST, "expect:100-continue", "transfer-encoding:chunked", "content-type:a/b"];
    let (mut head, _) = signed_request("PUT /k", &lines);
    head.headers.remove("expect");
    head.headers.remove("transfer-encoding");
    assert_eq!(error_code(&head, NOW), None);
    head.headers.remove("content-type");
    assert_eq!(error_code(&head, NOW), Some(Code::SignatureDoesNotMatch));
}

#[test]
fn a_dropped_length_is_restored_only_without_a_body() {
    let without_length = |length: &str| {
        let (mut head, _) = signed_request("PUT /k", &[HOST, length]);
        head.headers.remove("content-length");
        head
    };
    let mismatch = Some(Code::SignatureDoesNotMatch);
    assert_eq!(error_code(&without_length("content-length:5"), NOW), mismatch);
    let mut head = without_length("content-length:0");
    assert_eq!(error_code(&head, NOW), None);
    head.headers.insert("transfer-encoding", "chunked".parse().unwrap());
    assert_eq!(error_code(&head, NOW), mismatch);
}

#[test]
fn a_wrong_signature_shows_the_canonical_request_without_keys() {
    let key = "x-amz-server-side-encryption-customer-key:c2VjcmV0";
    let (mut head, _) = signed_request("GET /k?acl", &[HOST, key]);
    head.headers.insert("host", "proxy.s3.amazonaws.com".parse().unwrap());
    let details = verify_request(&head, NOW).err().unwrap().details;
    let (_, request) = details.iter().find(|(name, _)| *name == "CanonicalRequest").unwrap();
    assert!(request.starts_with("GET\n/k\nacl=\nhost:proxy.s3.amazonaws.com\n"), "{request}");
    assert!(!request.contains("c2VjcmV0"), "{request}");
}

#[test]
fn signature_of_a_form_covers_body_and_service() {
    let verify = |head: &Parts, body: &[u8], service| {
        let signature = read_form(&mut head.clone(), body, service, NOW);
        signature
            .and_then(|signature| signature.unwrap().verify(&secret()))
            .err()
            .map(|error| error.code)
    };
    let mut call = head("POST /", &[HOST]);
    super::header::set_body_hash(&mut call.headers, b"Action=GetUser");
    super::header::sign_for(&mut call, "iam", (&KEY.parse().unwrap(), &secret()), NOW).unwrap();
    assert_eq!(verify(&call, b"Action=GetUser", "iam"), None);
    assert_eq!(verify(&call, b"Action=GetRole", "iam"), Some(Code::SignatureDoesNotMatch));
    assert_eq!(verify(&call, b"Action=GetUser", "sts"), Some(Code::AuthorizationHeaderMalformed));
    let (unsigned_body, _) = signed_request("POST /", &[HOST]);
    assert_eq!(verify(&unsigned_body, b"", "s3"), Some(Code::SignatureDoesNotMatch));
}

#[test]
fn session_token_is_signed_and_never_echoed() {
    let key = (&KEY.parse().unwrap(), &secret());
    let url = presign_session(("http://h", "/bucket/a"), key, Some("opaque+/="), NOW, 60).unwrap();
    let mut request = head(&format!("GET {url}"), &["host:h"]);
    assert_eq!(error_code(&request, NOW), None);
    let query = Query::parse(request.uri.query().unwrap()).unwrap();
    let route = route(&request.method, "h", "/bucket/a", &query, &request.headers, &[]).unwrap();
    let signature = read(&mut request, &query, &route, NOW).unwrap().unwrap();
    assert_eq!(signature.session_token(), Some("opaque+/="));
    let error = signature.verify(&"another secret".parse().unwrap()).err().unwrap();
    assert!(!format!("{error:?}").contains("opaque"));
}
