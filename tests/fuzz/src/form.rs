//! Fuzzes POST forms with the boundary `b`, and their policies. The result must not depend on how the input is split,
//! and no signature may verify by accident.

use crate::{NOW, accepted, constant, form_reader::PostFormReader, pieces};
use base64::{Engine, engine::general_purpose::STANDARD};
use futures::{FutureExt, StreamExt, TryStreamExt};
use http::{HeaderMap, HeaderValue};
use s3::form::{PostFields, PostSuccess, check_policy};

pub fn run(input: &[u8]) -> bool {
    // Mutated base64 would rarely decode to JSON, so policies are separate inputs.
    if input.starts_with(b"{") {
        return policy(input).is_some();
    }
    let outcome = form(input, true);
    assert_eq!(outcome, form(input, false));
    outcome.is_some()
}

fn policy(json: &[u8]) -> Option<()> {
    let (mut fields, policy) = (PostFields::default(), STANDARD.encode(json));
    for (name, value) in [("key", "a/$k"), ("content-type", "image/png"), ("policy", &policy)] {
        accepted(fields.add(name, value.as_bytes()))?;
    }
    let allowed = accepted(check_policy(&fields, "bucket", NOW))?;
    assert!(*allowed.end() <= 5 << 30);
    Some(())
}

fn form(input: &[u8], in_one_piece: bool) -> Option<(HeaderMap, Vec<u8>, PostSuccess)> {
    let raw = futures::stream::iter(pieces(input, in_one_piece)).map(Ok).boxed();
    let read = async {
        let (fields, file) =
            PostFormReader::new("multipart/form-data; boundary=b", raw)?.open().await?;
        Ok((fields, file.map_ok(Vec::from).try_concat().await?))
    };
    let (fields, file) = accepted(read.now_or_never().expect("all pieces are in memory"))?;
    accepted(fields.key())?;
    if let Some(proof) = accepted(fields.signature())? {
        assert!(proof.verify(&constant("secret-key")).is_err());
    }
    accepted(check_policy(&fields, "bucket", NOW));
    let success = PostSuccess::of(&fields, "http://localhost/bucket", "bucket", "\"1\"");
    assert!(HeaderValue::try_from(&success.location).is_ok());
    Some((accepted(fields.headers())?, file, success))
}
