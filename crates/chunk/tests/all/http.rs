//! The HTTP API, called in process: what it stores, what it rejects, and that it leaves no stray files.

use crate::support::{self, ServerFixture, chunk, name, put_with_origin, request};
use bytes::Bytes;
use futures::stream;
use http::StatusCode;
use http_body::Frame;
use http_body_util::{Full, StreamBody};
use model::{BlobId, ChunkName};
use std::convert::Infallible;

#[tokio::test]
async fn get_returns_the_bytes_of_a_put() {
    let fixture = ServerFixture::new().await;
    for (n, length) in [(1, 1), (2, 65_536), (3, 65_537), (4, 3_000_000)] {
        let (name, body) = (name(n), chunk(&name(n), name(n).blob, length));
        let put = fixture.put(&name, body.clone()).await;
        assert_eq!(put.status, StatusCode::CREATED, "{}", put.text());
        assert_eq!(put.header("x-cairn-bytes"), body.len().to_string());
        let response = fixture.get(&name).await;
        assert_eq!((response.status, response.body.as_ref().unwrap()), (StatusCode::OK, &body));
        assert_eq!(response.header("content-length"), body.len().to_string());
    }
    fixture.wait_for_cleanup().await;
    assert_eq!(fixture.server.volumes().all()[0].chunks(), 4);
    assert_eq!(fixture.server.volumes().all()[0].health().in_flight(), 0);
}

#[tokio::test]
async fn range_and_head_requests_are_served_from_the_stored_bytes() {
    let fixture = ServerFixture::new().await;
    let (name, body) = (name(1), chunk(&name(1), name(1).blob, 700_000));
    fixture.put(&name, body.clone()).await;
    let ranged = async |range: &str| {
        let get = request("GET", &name).header("range", range);
        fixture.send(get.body(Full::new(Bytes::new())).unwrap()).await
    };
    let middle = ranged("bytes=65544-131087").await;
    assert_eq!(middle.status, StatusCode::PARTIAL_CONTENT);
    assert_eq!(middle.body.as_ref().unwrap(), &body.slice(65_544..131_088));
    assert_eq!(middle.header("content-range"), format!("bytes 65544-131087/{}", body.len()));
    assert_eq!(ranged("bytes=-20").await.body.unwrap(), body.slice(body.len() - 20..));
    assert_eq!(ranged("bytes=5-").await.body.unwrap(), body.slice(5..));
    let beyond = ranged(&format!("bytes={}-", body.len())).await;
    assert_eq!(beyond.status, StatusCode::RANGE_NOT_SATISFIABLE);
    assert_eq!(beyond.header("content-range"), format!("bytes */{}", body.len()));
    assert_eq!(ranged("bytes=1-2,5-6").await.status, StatusCode::BAD_REQUEST);

    let head = fixture.send(request("HEAD", &name).body(Full::new(Bytes::new())).unwrap()).await;
    assert_eq!(head.status, StatusCode::OK);
    assert_eq!(head.header("content-length"), body.len().to_string());
    assert!(head.body.unwrap().is_empty());
    let missing = request("HEAD", &support::name(9)).body(Full::new(Bytes::new())).unwrap();
    let missing = fixture.send(missing).await;
    assert_eq!(
        (missing.status, missing.header("x-cairn-kind")),
        (StatusCode::NOT_FOUND, "not_found")
    );
    assert!(missing.body.unwrap().is_empty());
}

#[tokio::test]
async fn a_cold_read_prefetches_its_range_in_large_pieces_and_nothing_else() {
    const MIB: u64 = 1 << 20;
    let fixture = ServerFixture::new().await;
    let (name, body) = (name(1), chunk(&name(1), name(1).blob, 10 << 20));
    fixture.put(&name, body.clone()).await;
    let prefetched = async |range: &str| {
        let get = request("GET", &name).header("range", range);
        fixture.send(get.body(Full::new(Bytes::new())).unwrap()).await.body.unwrap();
        let ranges = std::mem::take(&mut *fixture.disk.prefetched.lock());
        ranges.into_iter().map(|range| (range.start, range.end)).collect::<Vec<_>>()
    };
    let end = body.len() as u64;
    assert_eq!(prefetched("bytes=0-").await, [(0, 4 * MIB), (4 * MIB, 8 * MIB), (8 * MIB, end)]);
    assert_eq!(prefetched("bytes=-5000000").await, [(end - 5_000_000, end)]);
    assert_eq!(prefetched("bytes=3000000-3000099").await, [(3_000_000, 3_000_100)]);
    fixture.disk.cached_bytes.store(u64::MAX, std::sync::atomic::Ordering::SeqCst);
    assert_eq!(prefetched("bytes=0-").await, []);
}

#[tokio::test]
async fn on_flash_only_short_or_popular_reads_use_the_page_cache() {
    let fixture = ServerFixture::new().await;
    *fixture.disk.spins.lock() = Some(false);
    fixture.server.close().await;
    let fixture = fixture.restart().await;
    let (name, body) = (name(1), chunk(&name(1), name(1).blob, 10 << 20));
    fixture.put(&name, body.clone()).await;
    let read = async |range: &std::ops::Range<usize>| {
        let header = format!("bytes={}-{}", range.start, range.end - 1);
        let get = request("GET", &name).header("range", header);
        fixture.send(get.body(Full::new(Bytes::new())).unwrap()).await.body
    };
    let ranges = [0..1 << 20, 2_100_001..3_200_000, 4_259_560..body.len()];
    for range in ranges.iter().chain([&ranges[2]; 2]) {
        assert!(read(range).await.unwrap() == body.slice(range.clone()), "{range:?}");
    }
    assert_eq!(*fixture.disk.prefetched.lock(), []);

    // From here on, only reads of the page cache succeed.
    fixture.disk.cached_bytes.store(u64::MAX, std::sync::atomic::Ordering::SeqCst);
    fixture.disk.fail(support::disk::DiskCall::Read, support::disk::EIO);
    for range in [&ranges[2], &(7_000_000..7_500_000)] {
        assert!(read(range).await.unwrap() == body.slice(range.clone()), "{range:?}");
    }
    assert!(read(&(9_000_000..body.len())).await.is_err(), "a first read");
}

#[tokio::test]
async fn a_copy_needs_a_new_name_and_outlives_its_source() {
    let fixture = ServerFixture::new().await;
    let (a, b) = (name(1), name(2));
    let body = chunk(&a, a.blob, 100_000);
    fixture.put(&a, body.clone()).await;
    let copy = async |from: ChunkName, to: &str| {
        let copy = request("COPY", &from).header("destination", to);
        fixture.send(copy.body(Full::new(Bytes::new())).unwrap()).await
    };
    let copied = copy(a, &b.to_string()).await;
    assert_eq!(copied.status, StatusCode::CREATED, "{}", copied.text());
    assert_eq!(copied.header("x-cairn-bytes"), body.len().to_string());
    assert_eq!(copy(a, &b.to_string()).await.status, StatusCode::CONFLICT);
    assert_eq!(copy(name(7), &name(8).to_string()).await.status, StatusCode::NOT_FOUND);
    assert_eq!(copy(a, "../../../etc/passwd").await.status, StatusCode::BAD_REQUEST);
    let mut elsewhere = name(8);
    elsewhere.position = 0;
    assert_eq!(copy(a, &elsewhere.to_string()).await.status, StatusCode::BAD_REQUEST);

    let delete = async |name| {
        fixture.send(request("DELETE", name).body(Full::new(Bytes::new())).unwrap()).await.status
    };
    assert_eq!(delete(&a).await, StatusCode::NO_CONTENT);
    assert_eq!(delete(&a).await, StatusCode::NOT_FOUND);
    assert_eq!(fixture.get(&a).await.status, StatusCode::NOT_FOUND);
    assert_eq!(fixture.get(&b).await.body.unwrap(), body, "the copy survives");
    // A PUT of the same bytes under another blob must send their origin, the blob that first stored them, in a header.
    let again = name(3);
    let put = put_with_origin(&again, a.blob).body(Full::new(body)).unwrap();
    assert_eq!(fixture.send(put).await.status, StatusCode::CREATED);
}

#[tokio::test]
async fn an_existing_chunk_is_never_overwritten() {
    let fixture = ServerFixture::new().await;
    let first = chunk(&name(1), name(1).blob, 1000);
    let second = chunk(&name(1), name(1).blob, 2000);
    assert_eq!(fixture.put(&name(1), first.clone()).await.status, StatusCode::CREATED);
    let rejected = fixture.put(&name(1), second).await;
    assert_eq!(rejected.status, StatusCode::CONFLICT);
    assert_eq!(rejected.header("x-cairn-kind"), "already_exists");
    assert_eq!(fixture.get(&name(1)).await.body.unwrap(), first);

    // Exactly one of many concurrent writes succeeds.
    let (second, body) = (name(2), chunk(&name(2), name(2).blob, 300_000));
    let puts = (0..8).map(|_| fixture.put(&second, body.clone()));
    let responses = futures::future::join_all(puts).await;
    let won = responses.iter().filter(|a| a.status == StatusCode::CREATED).count();
    let lost = responses.iter().filter(|a| a.status == StatusCode::CONFLICT).count();
    assert_eq!((won, lost), (1, 7));
    fixture.wait_for_cleanup().await;
}

#[tokio::test]
async fn corrupt_truncated_and_foreign_bodies_store_nothing() {
    let fixture = ServerFixture::new().await;
    let body = chunk(&name(1), name(1).blob, 1_000_000);
    let mut damaged = body.to_vec();
    damaged[300_000] ^= 1;
    let rejected = fixture.put(&name(1), damaged.into()).await;
    assert_eq!(rejected.status, StatusCode::BAD_REQUEST);
    assert!(rejected.text().contains("block 4"), "{}", rejected.text());
    for cut in [0, 1, 65_544, body.len() - 1] {
        let rejected = fixture.put(&name(1), body.slice(..cut)).await;
        assert_eq!(rejected.status, StatusCode::BAD_REQUEST, "cut at {cut}");
    }
    let foreign = put_with_origin(&name(1), BlobId([1; 16])).body(Full::new(body.clone())).unwrap();
    assert_eq!(fixture.send(foreign).await.status, StatusCode::BAD_REQUEST);
    let nonsense = request("PUT", &name(1)).header("x-cairn-origin", "zz");
    let nonsense = nonsense.body(Full::new(body.clone())).unwrap();
    assert_eq!(fixture.send(nonsense).await.status, StatusCode::BAD_REQUEST);
    let mut other = name(1);
    other.position = 0;
    assert_eq!(fixture.put(&other, body.clone()).await.status, StatusCode::BAD_REQUEST);
    assert!(fixture.chunks().is_empty());
    fixture.wait_for_cleanup().await;
    assert_eq!(fixture.put(&name(1), body).await.status, StatusCode::CREATED);
}

#[tokio::test]
async fn an_oversized_body_is_rejected_by_its_length_or_while_streaming() {
    let fixture = ServerFixture::new().await;
    let announced = request("PUT", &name(1)).header("content-length", "70000000");
    let rejected = fixture.send(announced.body(Full::new(Bytes::new())).unwrap()).await;
    assert_eq!(rejected.status, StatusCode::PAYLOAD_TOO_LARGE);

    let piece = chunk(&name(1), name(1).blob, 65_536).slice(..65_544);
    let frames = stream::repeat_with(move || Ok::<_, Infallible>(Frame::data(piece.clone())));
    let rejected =
        fixture.send(request("PUT", &name(1)).body(StreamBody::new(frames)).unwrap()).await;
    assert_eq!(
        rejected.status,
        StatusCode::BAD_REQUEST,
        "the repeated block fails its checksum as block 1"
    );
    fixture.wait_for_cleanup().await;
}

#[tokio::test]
async fn a_client_that_disconnects_leaves_no_files() {
    let fixture = ServerFixture::new().await;
    let body = chunk(&name(1), name(1).blob, 2_000_000);
    let half = body.slice(..1_200_000);

    // The connection breaks.
    let frames = stream::iter([Ok(Frame::data(half.clone())), Err("connection reset")]);
    let broken =
        fixture.send(request("PUT", &name(1)).body(StreamBody::new(frames)).unwrap()).await;
    assert_eq!(broken.status, StatusCode::BAD_REQUEST);

    // The request's future is dropped midway.
    use futures::StreamExt;
    let frames = stream::iter([Ok::<_, Infallible>(Frame::data(half))]).chain(stream::pending());
    let put = request("PUT", &name(1)).body(StreamBody::new(frames)).unwrap();
    let handler = fixture.handler();
    let task = tokio::spawn(async move { handler.respond(put).await.status() });
    while support::names_in(&fixture.paths().temporaries()).is_empty() {
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
    }
    task.abort();
    assert!(task.await.unwrap_err().is_cancelled());
    fixture.wait_for_cleanup().await;
    assert!(fixture.chunks().is_empty());
    assert_eq!(fixture.server.volumes().all()[0].health().in_flight(), 0);
    assert_eq!(fixture.put(&name(1), body).await.status, StatusCode::CREATED);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_body_times_out() {
    let fixture = ServerFixture::new().await;
    let frames = stream::pending::<Result<Frame<Bytes>, Infallible>>();
    let stalled =
        fixture.send(request("PUT", &name(1)).body(StreamBody::new(frames)).unwrap()).await;
    assert_eq!(stalled.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(stalled.text().contains("stalled"));
}

#[tokio::test]
async fn invalid_requests_get_error_responses() {
    let fixture = ServerFixture::new().await;
    let send = async |method: &str, uri: &str| {
        let request =
            http::Request::builder().method(method).uri(uri).extension(transport::Caller::Daemon);
        fixture.send(request.body(Full::new(Bytes::new())).unwrap()).await
    };
    for (method, uri, status) in [
        ("GET", "/".to_owned(), 400),
        ("PUT", "/v1/volumes/1/chunks/../volume.json".into(), 400),
        ("GET", "/v1/volumes/1/chunks/..%2f..%2fvolume.json".into(), 400),
        ("GET", format!("/v1/volumes/2/chunks/{}", name(1)), 404),
        ("POST", format!("/v1/volumes/1/chunks/{}", name(1)), 405),
        ("COPY", format!("/v1/volumes/1/chunks/{}", name(1)), 400),
    ] {
        let response = send(method, &uri).await;
        assert_eq!(response.status.as_u16(), status, "{method} {uri}");
        let json: serde_json::Value = serde_json::from_str(&response.text()).unwrap();
        assert_eq!(json["kind"], response.header("x-cairn-kind"));
        assert!(json["message"].as_str().unwrap().len() > 10);
    }
}

async fn short_read(
    fixture: &ServerFixture,
    name: &ChunkName,
    range: &str,
) -> support::BufferedResponse {
    let get = request("GET", name).header("range", range).header(transport::SHORT_READ, "1");
    fixture.send(get.body(Full::new(Bytes::new())).unwrap()).await
}

#[tokio::test]
async fn a_short_read_returns_the_same_as_any_range_read() {
    let mut fixture = ServerFixture::new().await;
    support::make_volume(&fixture.dir.path().join("real/v1"), 1);
    let config = support::config(&fixture.dir.path().join("real"), &["v1"]);
    fixture.server =
        chunk::ChunkServer::open(config, std::sync::Arc::new(disk::OsDisk)).await.unwrap();
    let name = name(1);
    fixture.put(&name, chunk(&name, name.blob, 200_000)).await;
    let (all, last) = (format!("0-{}", u64::MAX), format!("{0}-{0}", u64::MAX));
    for range in ["0-0", "7-4102", "9-131096", "199000-210000", "300000-300001", "-5", &all, &last]
    {
        let range = format!("bytes={range}");
        let get = request("GET", &name).header("range", &range);
        let usual = fixture.send(get.body(Full::new(Bytes::new())).unwrap()).await;
        // The second read finds the file in the cache.
        for _ in 0..2 {
            let short = short_read(&fixture, &name, &range).await;
            assert_eq!((short.status, &short.headers), (usual.status, &usual.headers), "{range}");
            assert!(short.body == usual.body, "{range}");
        }
    }
}

#[tokio::test]
async fn short_reads_of_a_hard_disk_always_use_a_blocking_thread() {
    for spins in [false, true] {
        let fixture = ServerFixture::new().await;
        *fixture.disk.spins.lock() = Some(spins);
        fixture.server.close().await;
        let fixture = fixture.restart().await;
        fixture.put(&name(1), chunk(&name(1), name(1).blob, 100)).await;
        fixture.disk.cached_bytes.store(u64::MAX, std::sync::atomic::Ordering::SeqCst);
        let succeeds =
            async || short_read(&fixture, &name(1), "bytes=0-9").await.status.is_success();
        // With a paused clock, the file stays open.
        tokio::time::pause();
        assert!(succeeds().await);
        // Only blocking reads fail.
        fixture.disk.fail(support::disk::DiskCall::Read, support::disk::EIO);
        assert_eq!(succeeds().await, !spins);
        tokio::time::resume();
    }
}

#[tokio::test]
async fn the_file_cache_hides_no_deletion_and_no_loss() {
    let fixture = ServerFixture::new().await;
    let status = async |n| short_read(&fixture, &name(n), "bytes=0-9").await.status;
    for n in 1..=3 {
        fixture.put(&name(n), chunk(&name(n), name(n).blob, 100)).await;
    }
    tokio::time::pause();
    for n in 1..=3 {
        assert_eq!(status(n).await, StatusCode::PARTIAL_CONTENT);
    }
    fixture.send(request("DELETE", &name(1)).body(Full::new(Bytes::new())).unwrap()).await;
    assert_eq!(status(1).await, StatusCode::NOT_FOUND);
    for n in 2..=3 {
        std::fs::remove_file(fixture.paths().chunk(&name(n))).unwrap();
        assert_eq!(status(n).await, StatusCode::PARTIAL_CONTENT);
    }
    assert_eq!(fixture.get(&name(2)).await.status, StatusCode::NOT_FOUND);
    assert_eq!(status(2).await, StatusCode::NOT_FOUND);
    tokio::time::advance(std::time::Duration::from_secs(5)).await;
    assert_eq!(status(3).await, StatusCode::NOT_FOUND);
}
