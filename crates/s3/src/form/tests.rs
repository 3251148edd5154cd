use super::*;
use crate::{Code, signature::tests::secret};
use base64::{Engine, engine::general_purpose::STANDARD};
use proptest::{collection::btree_map, prelude::*, sample::Index};
use serde_json::json;
use std::ops::RangeInclusive;

/// The example POST policy from AWS's API reference for S3. Its lines end in CRLF there.
const EXAMPLE: &str = r#"{ "expiration": "2015-12-30T12:00:00.000Z",
  "conditions": [
    {"bucket": "sigv4examplebucket"},
    ["starts-with", "$key", "user/user1/"],
    {"acl": "public-read"},
    {"success_action_redirect": "http://sigv4examplebucket.s3.amazonaws.com/successful_upload.html"},
    ["starts-with", "$Content-Type", "image/"],
    {"x-amz-meta-uuid": "14365123651274"},
    {"x-amz-server-side-encryption": "AES256"},
    ["starts-with", "$x-amz-meta-tag", ""],

    {"x-amz-credential": "AKIAIOSFODNN7EXAMPLE/20151229/us-east-1/s3/aws4_request"},
    {"x-amz-algorithm": "AWS4-HMAC-SHA256"},
    {"x-amz-date": "20151229T000000Z" }
  ]
}"#;

fn fields(pairs: &[(&str, &str)]) -> PostFields {
    let mut fields = PostFields::default();
    pairs.iter().for_each(|(name, value)| fields.add(name, value.as_bytes()).unwrap());
    fields
}

fn check_form(conditions: &str, pairs: &[(&str, &str)]) -> Result<RangeInclusive<u64>, Code> {
    let policy = STANDARD.encode(format!(
        r#"{{"expiration": "2030-01-01T00:00:00Z", "conditions": [{{"bucket": "b"}}, {conditions}]}}"#
    ));
    let fields = fields(&[pairs, &[("Policy", &policy)]].concat());
    check_policy(&fields, "b", 0).map_err(|error| error.code)
}

#[test]
fn example_form_is_valid_for_its_bucket_until_it_expires() {
    let page = "http://sigv4examplebucket.s3.amazonaws.com/successful_upload.html";
    let mut fields = fields(&[
        ("key", "user/user1/${filename}"),
        ("acl", "public-read"),
        ("success_action_redirect", page),
        ("Content-Type", "image/jpeg"),
        ("x-amz-meta-uuid", "14365123651274"),
        ("x-amz-server-side-encryption", "AES256"),
        ("X-Amz-Credential", "AKIAIOSFODNN7EXAMPLE/20151229/us-east-1/s3/aws4_request"),
        ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
        ("X-Amz-Date", "20151229T000000Z"),
        ("Policy", &STANDARD.encode(EXAMPLE.replace('\n', "\r\n"))),
        ("X-Amz-Signature", "8afdbf4008c03f22c2cd3cdb72e4afbb1f6a588f3255ac628749a66d7f09699e"),
    ]);
    fields.substitute_filename(r"C:\photos\a b.jpg").unwrap();
    assert!(fields.signature().unwrap().unwrap().verify(&secret()).is_ok());
    assert!(check_policy(&fields, "sigv4examplebucket", 1_451_476_799).is_ok());
    assert!(check_policy(&fields, "sigv4examplebucket", 1_451_476_800).is_err());
    assert!(check_policy(&fields, "other", 0).is_err());
    let headers = fields.headers().unwrap();
    assert_eq!((headers.len(), headers["x-amz-acl"].as_bytes()), (4, &b"public-read"[..]));
    let location = PostSuccess::of(&fields, "", "b", "\"1\"").location;
    assert_eq!(location, format!("{page}?bucket=b&key=user%2Fuser1%2Fa%20b.jpg&etag=%221%22"));
}

#[test]
fn conditions_limit_fields() {
    let images = r#"["starts-with", "$Content-Type", "image/"]"#;
    for (conditions, field, expected) in [
        (images, ("content-type", "image/png, image/gif"), None),
        (images, ("content-type", "image/png, text/html"), Some(Code::AccessDenied)),
        (images, ("x-ignore-me", ""), Some(Code::AccessDenied)),
        (r#"{"key": "\$\\$"}"#, ("key", r"$\$"), None),
        (r#"{"success_action_status": 201}"#, ("success_action_status", "201"), None),
        (r#"["eq", "key", "k"]"#, ("key", "k"), Some(Code::InvalidPolicyDocument)),
        (r#"["ends-with", "$key", "k"]"#, ("key", "k"), Some(Code::InvalidPolicyDocument)),
    ] {
        assert_eq!(check_form(conditions, &[field]).err(), expected, "{conditions} {field:?}");
    }
}

#[test]
fn all_length_ranges_apply() {
    let ranges = r#"["content-length-range", 5, "90"], ["content-length-range", 1, 99999999999]"#;
    assert_eq!(check_form(ranges, &[]), Ok(5..=90));
}

#[test]
fn file_name_cannot_expand_fields_beyond_the_limit() {
    let mut fields = fields(&[("key", &"${filename}".repeat(100))]);
    assert_eq!(fields.substitute_filename(&"n".repeat(300)), Err(fields_too_long()));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_policy_allows_exactly_its_fields(
        all in btree_map("x-amz-meta-[a-z]{1,3}", r#"[a-c$\\v"é ]{1,8}"#, 1..5),
        one: Index,
    ) {
        let conditions = all.iter().map(|(name, value)| json!({name.to_uppercase(): value}));
        let conditions = conditions.map(|json| json.to_string()).collect::<Vec<_>>().join(",");
        let mut sent: Vec<_> = all.iter().map(|(name, value)| (&**name, &**value)).collect();
        prop_assert!(check_form(&conditions, &sent).is_ok());
        let taken = sent.remove(one.index(sent.len()));
        for instead in [&[][..], &[(taken.0, "other")], &[taken, taken], &[taken, ("acl", "")]] {
            let sent = [&sent[..], instead].concat();
            prop_assert_eq!(check_form(&conditions, &sent), Err(Code::AccessDenied));
        }
    }
}
