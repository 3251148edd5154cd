//! A caller without a capability gets nothing; a capability grants exactly its operations.

use crate::support::{
    BufferedResponse, ServerFixture, anonymous_request, capabilities, chunk, name,
};
use bytes::Bytes;
use http::{StatusCode, request::Builder};
use http_body_util::Full;
use model::{ChunkName, VolumeId};
use transport::{CAPABILITY, DESTINATION_CAPABILITY, Secret, Verbs};

const METHODS: [&str; 5] = ["PUT", "GET", "HEAD", "DELETE", "COPY"];
const ALL_VERBS: Verbs = Verbs::PUT.and(Verbs::GET).and(Verbs::COPY).and(Verbs::DELETE);

/// An expiry that is never reached.
const FAR_FUTURE: u64 = u64::MAX;

fn request_with_capability(
    method: &str,
    chunk_name: &ChunkName,
    verbs: Verbs,
    expires: u64,
) -> Builder {
    let presented = capabilities().mint(&chunk_name.blob, VolumeId(1), verbs, expires);
    anonymous_request(method, chunk_name).header(CAPABILITY, presented.to_text())
}

async fn send(fixture: &ServerFixture, request: Builder, body: Bytes) -> BufferedResponse {
    fixture.send(request.body(Full::new(body)).unwrap()).await
}

#[tokio::test]
async fn a_capability_allows_only_its_verb() {
    let fixture = ServerFixture::new().await;
    let body = chunk(&name(1), name(1).blob, 70_000);
    for (method, verb, status) in [
        ("PUT", Verbs::PUT, StatusCode::CREATED),
        ("GET", Verbs::GET, StatusCode::OK),
        ("HEAD", Verbs::GET, StatusCode::OK),
        // A deletion also needs the metadata nodes, and this server has none.
        ("DELETE", Verbs::DELETE, StatusCode::SERVICE_UNAVAILABLE),
    ] {
        for other in [Verbs::PUT, Verbs::GET, Verbs::COPY, Verbs::DELETE] {
            if other != verb {
                let rejected = request_with_capability(method, &name(1), other, FAR_FUTURE);
                let rejected = send(&fixture, rejected, body.clone()).await;
                assert_eq!(rejected.status, StatusCode::FORBIDDEN, "{method} with {other:?}");
                assert_eq!(rejected.header("x-cairn-kind"), "denied");
            }
        }
        let response = send(
            &fixture,
            request_with_capability(method, &name(1), verb, FAR_FUTURE),
            body.clone(),
        )
        .await;
        assert_eq!(response.status, status, "{method}");
    }
}

#[tokio::test]
async fn a_copy_needs_a_read_and_a_copy_capability() {
    let fixture = ServerFixture::new().await;
    fixture.put(&name(1), chunk(&name(1), name(1).blob, 70_000)).await;
    let copy = |from: Option<Verbs>, to: Option<Verbs>, chunk_name: &ChunkName| {
        let mut request = match from {
            Some(verbs) => request_with_capability("COPY", &name(1), verbs, FAR_FUTURE),
            None => anonymous_request("COPY", &name(1)),
        };
        if let Some(verbs) = to {
            let presented = capabilities().mint(&chunk_name.blob, VolumeId(1), verbs, FAR_FUTURE);
            request = request.header(DESTINATION_CAPABILITY, presented.to_text());
        }
        request.header("destination", name(2).to_string())
    };
    let (read, create) = (Some(Verbs::GET), Some(Verbs::COPY));
    for (request, status) in [
        (copy(read, None, &name(2)), StatusCode::UNAUTHORIZED),
        (copy(None, create, &name(2)), StatusCode::UNAUTHORIZED),
        (copy(create, create, &name(2)), StatusCode::FORBIDDEN),
        (copy(read, read, &name(2)), StatusCode::FORBIDDEN),
        (copy(read, Some(Verbs::PUT), &name(2)), StatusCode::FORBIDDEN),
        (copy(read, create, &name(3)), StatusCode::FORBIDDEN),
        (copy(read, create, &name(2)), StatusCode::CREATED),
    ] {
        assert_eq!(send(&fixture, request, Bytes::new()).await.status, status);
    }
    assert_eq!(fixture.chunks().len(), 2);
}

#[tokio::test]
async fn unauthorized_callers_cannot_tell_whether_a_chunk_exists() {
    let fixture = ServerFixture::new().await;
    let (existing, missing) = (name(1), name(2));
    fixture.put(&existing, chunk(&existing, existing.blob, 70_000)).await;
    let foreign_key = Secret::new([6; 32]).keys().capabilities;
    let (our_key, volume) = (capabilities(), VolumeId(1));
    let presented = |chunk_name: &ChunkName| {
        vec![
            (None, StatusCode::UNAUTHORIZED),
            (
                Some(foreign_key.mint(&chunk_name.blob, volume, ALL_VERBS, FAR_FUTURE).to_text()),
                StatusCode::FORBIDDEN,
            ),
            (
                Some(our_key.mint(&chunk_name.blob, volume, ALL_VERBS, 1).to_text()),
                StatusCode::FORBIDDEN,
            ),
            (
                Some(our_key.mint(&chunk_name.blob, VolumeId(2), ALL_VERBS, FAR_FUTURE).to_text()),
                StatusCode::FORBIDDEN,
            ),
            (
                Some(our_key.mint(&name(3).blob, volume, ALL_VERBS, FAR_FUTURE).to_text()),
                StatusCode::FORBIDDEN,
            ),
            (Some("00".repeat(25)), StatusCode::FORBIDDEN),
            (Some("nonsense".into()), StatusCode::FORBIDDEN),
            (Some(String::new()), StatusCode::FORBIDDEN),
        ]
    };
    for method in METHODS {
        let mut responses = [Vec::new(), Vec::new()];
        for (chunk_name, responses) in [&existing, &missing].into_iter().zip(&mut responses) {
            for (presented, status) in presented(chunk_name) {
                let request = anonymous_request(method, chunk_name)
                    .header("destination", name(9).to_string());
                let request =
                    presented.iter().fold(request, |r, presented| r.header(CAPABILITY, presented));
                let response = send(&fixture, request, Bytes::new()).await;
                assert_eq!(response.status, status, "{method}");
                responses.push((response.status, response.text()));
            }
        }
        assert_eq!(responses[0], responses[1], "{method} reveals whether the chunk exists");
    }
    // Nor does the response reveal which volumes exist.
    let elsewhere = http::Request::builder().uri(format!("/v1/volumes/7/chunks/{existing}"));
    assert_eq!(send(&fixture, elsewhere, Bytes::new()).await.status, StatusCode::UNAUTHORIZED);
    assert_eq!(fixture.chunks().len(), 1);
}
