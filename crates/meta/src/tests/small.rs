//! Contents that come as bytes: the refusals, the bounds, and repetitions.

mod packs;
mod taker;

use super::harness::data;
use crate::{
    backlog::{MAX_UNLOGGED_BYTES, MAX_WAITING_BYTES},
    partition::Refusal,
};
use model::{Error, ErrorKind, MAX_SMALL_BYTES};
use proto::v1::{self, StoreObjectRequest as Store, small_response::Outcome};
use std::sync::atomic::Ordering;
use taker::{QUOTA, Taker, request_id};

const LIMIT: u32 = 16 << 10;

fn kind<T: std::fmt::Debug>(answer: Result<T, Refusal>) -> ErrorKind {
    match answer {
        Err(Refusal::Failed(error)) => error.kind,
        other => panic!("it is not refused: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_that_are_refused_never_reach_the_log() {
    let taker = Taker::start().await;
    let applied = || *data(&taker.services.0).applied().borrow();
    let (good, too_large) = (|| taker.request(9), MAX_SMALL_BYTES as usize + 1);
    assert_eq!(taker.offer(9).await.0, "stored");
    let before = applied();
    for (request, size) in [
        (Store { hash: None, ..good() }, 9),
        (Store { hash: Some(vec![1; 32]), ..good() }, 9),
        (Store { size: 8, ..good() }, 9),
        (Store { blob: vec![1; 16], ..good() }, 9),
        (Store { extents: vec![Default::default()], ..good() }, 9),
        (taker.request(too_large), too_large),
    ] {
        assert_eq!(kind(taker.send(request, size).await), ErrorKind::Invalid);
    }
    for (request, expected) in [
        (Store { container: "none".into(), ..good() }, ErrorKind::NotFound),
        (Store { container: "none".into(), policy: "NONE".into(), ..good() }, ErrorKind::Invalid),
        (Store { object: "other".into(), ..taker.request(QUOTA) }, ErrorKind::Exhausted),
    ] {
        let Outcome::Refused(failure) = taker.outcome(&request).await else {
            panic!("{request:?}")
        };
        assert_eq!(Error::from(failure).kind, expected);
    }
    assert_eq!(
        taker.offer(QUOTA).await.0,
        "too_large",
        "replaced bytes do not count for the quota"
    );
    assert_eq!(applied(), before);
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chunks_are_asked_for_while_anything_is_short() {
    let mut taker = Taker::start().await;
    assert_eq!(taker.offer(LIMIT as usize).await, ("stored".into(), LIMIT));
    assert_eq!(taker.offer(LIMIT as usize + 1).await, ("too_large".into(), LIMIT));
    let wide = Store { policy: "EC63".into(), ..taker.request(1) };
    assert_eq!(taker.outcome(&wide).await, Outcome::AsChunks("unplaceable".into()));
    taker.score(1, 0);
    taker.until("unplaceable", LIMIT, || taker.score(2, 0)).await;
    taker.until("stored", LIMIT, || taker.score(2, 50)).await;

    let door = taker.services.0.doors().remove(0);
    door.set_failures(vec![("EC42".parse().unwrap(), "no room".into())]);
    assert_eq!(taker.offer(1).await, ("pack_failed".into(), LIMIT));
    let waiting = taker.services.0.status().unwrap().replicas.remove(1).waiting.unwrap();
    assert_eq!((waiting.contents, waiting.bytes), (1, 1));
    assert!(waiting.trouble.unwrap().contains("no room"));
    door.set_failures(Vec::new());

    taker.until("disk_short", 0, || taker.cluster.free.set(511 << 20)).await;
    taker.until("stored", LIMIT, || taker.cluster.free.set(513 << 20)).await;

    let backlog = &taker.services.0.0.backlog;
    let held = backlog.enter(MAX_UNLOGGED_BYTES).unwrap();
    assert_eq!(taker.offer(1).await, ("log_backlog".into(), 0));
    drop(held);
    taker.until("pack_backlog", 0, || drop(backlog.waiting(|| Ok(MAX_WAITING_BYTES)))).await;
    taker.until("stored", LIMIT, || ()).await;

    taker.packer = None;
    assert_eq!((taker.offer(1).await, taker.announced().await), (("off".into(), 0), 0));
    drop(door);
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_below_the_level_asks_for_chunks() {
    let taker = Taker::start_at(state::SMALL_LEVEL - 1).await;
    assert_eq!((taker.offer(0).await, taker.announced().await), (("off".into(), 0), 0));
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_repetition_is_never_applied_and_jumps_of_the_clock_block_no_write() {
    let taker = Taker::start().await;
    let jump = |seconds: i64| taker.cluster.ahead[0].store(seconds * 1_000_000, Ordering::Relaxed);
    let first = taker.request(5);
    let as_chunks = Store { blob: vec![1; 16], policy: "EC42".into(), ..first.clone() };
    let Outcome::Stored(stored) = taker.outcome(&first).await else { panic!() };
    assert_eq!(stored.tolerance, 0, "one node has the only copy");
    for seconds in [0, 50] {
        jump(seconds);
        assert_eq!(taker.outcome(&first).await, Outcome::Stored(stored.clone()));
        assert_eq!(taker.services.store_object(as_chunks.clone()).await.unwrap(), stored);
    }
    // The answer expires; then log time stays ahead of the clock.
    for seconds in [3600, 0] {
        jump(seconds);
        let new = Store { request_id: request_id(), ..first.clone() };
        let told = taker.send(new.clone(), 5).await.unwrap();
        assert!(matches!(told.outcome, Some(Outcome::Untimely(_))), "{told:?}");
        let again = taker.outcome(&Store { first_sent: told.log_time, ..new }).await;
        assert!(matches!(again, Outcome::Stored(_)), "{again:?}");
        assert!(matches!(taker.outcome(&first).await, Outcome::Untimely(_)));
        let late = taker.services.store_object(as_chunks.clone()).await;
        assert_eq!(kind(late), ErrorKind::Indeterminate);
    }
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_callers_without_the_flag_need_the_packer_for_a_waiting_content() {
    let taker = Taker::start().await;
    taker.offer(3).await;
    let request = |small, place_only| v1::LocateRequest {
        account: "a".into(),
        container: "c".into(),
        object: "o".into(),
        small,
        place_only,
        ..Default::default()
    };
    let locate = |small, place_only| taker.services.locate(request(small, place_only), false);
    let content = locate(true, false).await.unwrap().small.unwrap().content.unwrap();
    assert_eq!((&content.bytes[..], &*format!("{content:?}")), (&[0; 3][..], "3 bytes"));
    assert_eq!(locate(true, true).await.unwrap().small.unwrap().content, None);
    assert!(
        taker.services.show_object(request(false, false)).await.unwrap().chunk_method.is_some()
    );
    assert_eq!(kind(locate(false, false).await), ErrorKind::Exhausted);
    assert_eq!(kind(locate(false, true).await), ErrorKind::Invalid);
    taker.stop().await;
}
