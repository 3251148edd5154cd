//! Inline data: rejections, limits and retries.

pub(super) mod fixture;
mod packs;

use super::harness::data_partition;
use crate::service::objects::archive::Writer;
use crate::{
    consensus::partition::RequestError,
    node::backlog::{MAX_UNLOGGED_BYTES, MAX_UNPACKED_BYTES},
};
use fixture::{InlineFixture, QUOTA, request_id};
use model::{Error, ErrorKind, MAX_SMALL_BYTES};
use proto::v1::{self, StoreObjectRequest as Store, small_response::Outcome};
use std::sync::atomic::Ordering;

const LIMIT: u32 = 16 << 10;

fn error_kind<T: std::fmt::Debug>(reply: Result<T, RequestError>) -> ErrorKind {
    match reply {
        Err(RequestError::Failed(error)) => error.kind,
        other => panic!("expected a rejection: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_inline_data_never_reaches_the_log() {
    let fixture = InlineFixture::start().await;
    let applied = || *data_partition(&fixture.services.node).watch_applied().borrow();
    let (valid_request, too_large) = (|| fixture.request(9), MAX_SMALL_BYTES as usize + 1);
    assert_eq!(fixture.offer(9).await.0, "stored");
    let before = applied();
    for (request, size) in [
        (Store { hash: None, ..valid_request() }, 9),
        (Store { hash: Some(vec![1; 32]), ..valid_request() }, 9),
        (Store { size: 8, ..valid_request() }, 9),
        (Store { blob: vec![1; 16], ..valid_request() }, 9),
        (Store { extents: vec![Default::default()], ..valid_request() }, 9),
        (fixture.request(too_large), too_large),
    ] {
        assert_eq!(error_kind(fixture.send(request, size).await), ErrorKind::Invalid);
    }
    for (request, expected) in [
        (Store { container: "none".into(), ..valid_request() }, ErrorKind::NotFound),
        (
            Store { container: "none".into(), policy: "NONE".into(), ..valid_request() },
            ErrorKind::Invalid,
        ),
        (Store { object: "other".into(), ..fixture.request(QUOTA) }, ErrorKind::Exhausted),
    ] {
        let Outcome::Refused(failure) = fixture.outcome(&request).await else {
            panic!("{request:?}")
        };
        assert_eq!(Error::from(failure).kind, expected);
    }
    assert_eq!(
        fixture.offer(QUOTA).await.0,
        "too_large",
        "an overwrite passes the quota check, and is only too large to store inline"
    );
    assert_eq!(applied(), before);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inline_writes_are_declined_while_any_resource_is_short() {
    let mut fixture = InlineFixture::start().await;
    assert_eq!(fixture.offer(LIMIT as usize).await, ("stored".into(), LIMIT));
    assert_eq!(fixture.offer(LIMIT as usize + 1).await, ("too_large".into(), LIMIT));
    let wide = Store { policy: "EC63".into(), ..fixture.request(1) };
    assert_eq!(fixture.outcome(&wide).await, Outcome::AsChunks("unplaceable".into()));
    fixture.report_score(1, 0);
    fixture.repeat_until("unplaceable", LIMIT, || fixture.report_score(2, 0)).await;
    fixture.repeat_until("stored", LIMIT, || fixture.report_score(2, 50)).await;

    let handle = fixture.services.node.partition_handles().remove(0);
    handle.set_failures(vec![("EC42".parse().unwrap(), "no space".into())]);
    assert_eq!(fixture.offer(1).await, ("pack_failed".into(), LIMIT));
    let unpacked = fixture.services.node.status().unwrap().replicas.remove(1).waiting.unwrap();
    assert_eq!((unpacked.contents, unpacked.bytes), (1, 1));
    assert!(unpacked.trouble.unwrap().contains("no space"));
    handle.set_failures(Vec::new());

    fixture.repeat_until("disk_short", 0, || fixture.cluster.free.set(511 << 20)).await;
    fixture.repeat_until("stored", LIMIT, || fixture.cluster.free.set(513 << 20)).await;

    let backlog = &fixture.services.node.backlog;
    let backlog_guard = backlog.try_reserve(MAX_UNLOGGED_BYTES).unwrap();
    assert_eq!(fixture.offer(1).await, ("log_backlog".into(), 0));
    drop(backlog_guard);
    fixture
        .repeat_until("pack_backlog", 0, || drop(backlog.unpacked_bytes(|| Ok(MAX_UNPACKED_BYTES))))
        .await;
    fixture.repeat_until("stored", LIMIT, || ()).await;

    fixture.packer = None;
    assert_eq!((fixture.offer(1).await, fixture.announced_limit().await), (("off".into(), 0), 0));
    drop(handle);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_retry_is_never_applied_and_clock_jumps_block_no_write() {
    let fixture = InlineFixture::start().await;
    let jump = |seconds: i64| {
        fixture.cluster.clock_offsets[0].store(seconds * 1_000_000, Ordering::Relaxed)
    };
    let first = fixture.request(5);
    let as_chunks = Store { blob: vec![1; 16], policy: "EC42".into(), ..first.clone() };
    let Outcome::Stored(stored) = fixture.outcome(&first).await else { panic!() };
    assert_eq!(stored.tolerance, 0, "one node has the only copy");
    for seconds in [0, 50] {
        jump(seconds);
        assert_eq!(fixture.outcome(&first).await, Outcome::Stored(stored.clone()));
        assert_eq!(
            fixture.services.store_object(as_chunks.clone(), None, Writer::Native).await.unwrap(),
            stored
        );
    }
    // The recorded result expires. Afterwards log time stays ahead of the clock.
    for seconds in [3600, 0] {
        jump(seconds);
        let new = Store { request_id: request_id(), ..first.clone() };
        let response = fixture.send(new.clone(), 5).await.unwrap();
        assert!(matches!(response.outcome, Some(Outcome::Untimely(_))), "{response:?}");
        let again = fixture.outcome(&Store { first_sent: response.log_time, ..new }).await;
        assert!(matches!(again, Outcome::Stored(_)), "{again:?}");
        assert!(matches!(fixture.outcome(&first).await, Outcome::Untimely(_)));
        let late_commit =
            fixture.services.store_object(as_chunks.clone(), None, Writer::Native).await;
        assert_eq!(error_kind(late_commit), ErrorKind::Indeterminate);
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_callers_without_inline_support_need_the_packer() {
    let fixture = InlineFixture::start().await;
    fixture.offer(3).await;
    let request = |small, place_only| v1::LocateRequest {
        account: "a".into(),
        container: "c".into(),
        object: "o".into(),
        small,
        place_only,
        ..Default::default()
    };
    let locate = |small, place_only| fixture.services.locate(request(small, place_only), false);
    let content = locate(true, false).await.unwrap().small.unwrap().content.unwrap();
    assert_eq!((&content.bytes[..], &*format!("{content:?}")), (&[0; 3][..], "3 bytes"));
    assert_eq!(locate(true, true).await.unwrap().small.unwrap().content, None);
    assert!(
        fixture.services.show_object(request(false, false)).await.unwrap().chunk_method.is_some()
    );
    assert_eq!(error_kind(locate(false, false).await), ErrorKind::Exhausted);
    assert_eq!(error_kind(locate(false, true).await), ErrorKind::Invalid);
    fixture.stop().await;
}
