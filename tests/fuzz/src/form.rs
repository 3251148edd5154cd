//! Forms with the boundary `b`, and their policies: the pieces in which a form comes change nothing,
//! and no signature is right by accident.

use crate::{NOW, accepted, form_reader::Reader, known, pieces};
use base64::{Engine, engine::general_purpose::STANDARD};
use futures::{FutureExt, StreamExt, TryStreamExt};
use http::{HeaderMap, HeaderValue};
use s3::form::{Fields, Success, check_policy};

pub fn run(input: &[u8]) -> bool {
    // Mutations of base64 would seldom give JSON, so policies are inputs of their own.
    if input.starts_with(b"{") {
        return policy(input).is_some();
    }
    let outcome = form(input, true);
    assert_eq!(outcome, form(input, false));
    outcome.is_some()
}

fn policy(json: &[u8]) -> Option<()> {
    let (mut fields, policy) = (Fields::default(), STANDARD.encode(json));
    for (name, value) in [("key", "a/$k"), ("content-type", "image/png"), ("policy", &policy)] {
        accepted(fields.add(name, value.as_bytes()))?;
    }
    let allowed = accepted(check_policy(&fields, "bucket", NOW))?;
    assert!(*allowed.end() <= 5 << 30);
    Some(())
}

fn form(input: &[u8], whole: bool) -> Option<(HeaderMap, Vec<u8>, Success)> {
    let raw = futures::stream::iter(pieces(input, whole)).map(Ok).boxed();
    let read = async {
        let (fields, file) = Reader::new("multipart/form-data; boundary=b", raw)?.open().await?;
        Ok((fields, file.map_ok(Vec::from).try_concat().await?))
    };
    let (fields, file) = accepted(read.now_or_never().expect("all pieces are there"))?;
    accepted(fields.key())?;
    if let Some(proof) = accepted(fields.proof())? {
        assert!(proof.verify(&known("secret-key")).is_err());
    }
    accepted(check_policy(&fields, "bucket", NOW));
    let success = Success::of(&fields, "http://localhost/bucket", "bucket", "\"1\"");
    assert!(HeaderValue::try_from(&success.location).is_ok());
    Some((accepted(fields.headers())?, file, success))
}
