use super::*;
use model::{
    Protocol,
    activity::{MAX_ROWS, Report, TraceFilter, Waits, Watch},
};
use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, advance, timeout};

const SECOND: Duration = Duration::from_secs(1);
const NOW: u64 = 100_000_000;

fn begin_from(recorder: &Arc<Recorder>, address: IpAddr) -> ActiveRequest {
    let mut request =
        recorder.begin(RequestProgress::new("tx".into(), Protocol::S3, "GET", Some(address)));
    request.status = 200;
    request
}

fn begin(recorder: &Arc<Recorder>) -> ActiveRequest {
    begin_from(recorder, Ipv4Addr::LOCALHOST.into())
}

fn take(recorder: &Recorder) -> Report {
    recorder.take("gateway", NOW)
}

#[tokio::test(start_paused = true)]
async fn overlapping_waits_add_up_to_the_duration() {
    let recorder = Arc::new(Recorder::default());
    let request = begin(&recorder);
    advance(SECOND).await;
    let _metadata = request.progress.wait(Wait::Metadata);
    advance(2 * SECOND).await;
    let limit = request.progress.wait(Wait::Limit);
    let _client = request.progress.wait(Wait::Client);
    advance(3 * SECOND).await;
    drop(limit);
    advance(4 * SECOND).await;
    drop(request);
    advance(5 * SECOND).await;
    let tables = take(&recorder).tables;
    let expected = Waits {
        data_micros: 1_000_000,
        metadata_micros: 2_000_000,
        limit_micros: 3_000_000,
        client_micros: 4_000_000,
    };
    assert_eq!(tables.total.waits, expected);
    assert_eq!(tables.total.quantile_micros(50), Some(10_000_000));
    assert_eq!(tables.slowest[0].started, NOW - 15_000_000);
}

#[tokio::test(start_paused = true)]
async fn a_long_upload_shows_while_it_runs_and_counts_once() {
    let recorder = Arc::new(Recorder::default());
    let request = begin(&recorder);
    request.progress.add_received(70);
    advance(SECOND).await;
    let first = take(&recorder);
    assert_eq!((first.tables.total.requests, first.tables.total.received_bytes), (0, 70));
    assert_eq!(first.in_flight[0].server, "gateway");
    request.progress.add_received(30);
    drop(request);
    let second = take(&recorder);
    assert_eq!((second.tables.total.requests, second.tables.total.received_bytes), (1, 30));
    assert_eq!(second.tables.slowest[0].received_bytes, 100);
    assert!(second.in_flight.is_empty());
}

#[test]
fn each_request_has_one_outcome() {
    let recorder = Arc::new(Recorder::default());
    for status in [200, 404, 503] {
        let mut requests = [(); 4].map(|()| begin(&recorder));
        requests[0].progress.set_limited();
        requests[1].progress.set_step();
        requests[2].progress.set_counted(false);
        for request in &mut requests {
            request.status = status;
        }
    }
    let total = take(&recorder).tables.total;
    assert_eq!([total.requests, total.refused, total.failed, total.limited], [8, 2, 2, 2]);
}

#[test]
fn a_request_belongs_to_the_owner_or_else_to_the_caller() {
    let recorder = Arc::new(Recorder::default());
    let requests = ["2001:db8::1", "::ffff:192.0.2.1"]
        .map(|address| begin_from(&recorder, address.parse().unwrap()));
    for request in &requests {
        request.progress.set_caller(&"guest:ann".parse().unwrap(), None);
        request.progress.set_names(Some(&"photos".parse().unwrap()), None);
    }
    requests[0].progress.set_owner(&"acme".parse().unwrap());
    drop(requests);
    let tables = take(&recorder).tables;
    let owner = tables.of_account("acme");
    assert_eq!(owner.callers[0].name, "guest:ann");
    assert_eq!(owner.addresses[0].name, "2001:db8::/64");
    assert_eq!(owner.buckets, tables.buckets);
    assert_eq!(tables.of_account("guest").addresses[0].name, "192.0.2.1");
}

#[test]
fn a_heavy_caller_stays_among_100_000_names_in_bounded_tables() {
    let recorder = Arc::new(Recorder::default());
    let send = |number: u32| {
        let request = begin_from(&recorder, Ipv4Addr::from(number).into());
        let name = number.to_string();
        request.progress.set_caller(&name.parse().unwrap(), None);
        request.progress.set_names(Some(&name.parse().unwrap()), None);
        request.progress.set_owner(&name.parse().unwrap());
    };
    (0..50_000).chain([999_999; 100]).chain(50_000..100_000).for_each(send);
    let tables = take(&recorder).tables;
    assert_eq!(tables.total.requests, 100_100);
    for rows in [tables.accounts, tables.callers, tables.buckets, tables.addresses] {
        assert_eq!(rows.capacity(), MAX_ROWS);
        assert_eq!((rows[0].account.as_str(), rows[0].counts.requests), ("999999", 100));
    }
}

#[tokio::test(start_paused = true)]
async fn only_counted_requests_make_a_report_due() {
    let recorder = Arc::new(Recorder::default());
    let hidden = begin(&recorder);
    hidden.progress.set_counted(false);
    assert!(timeout(9 * SECOND, recorder.due()).await.is_err());
    drop(hidden);
    let started = Instant::now();
    tokio::join!(recorder.due(), async {
        advance(60 * SECOND).await;
        drop(begin(&recorder));
    });
    assert_eq!(started.elapsed().as_secs(), 62);
}

#[test]
fn a_trace_gets_each_request_once_or_counts_it_as_dropped() {
    let recorder = Arc::new(Recorder::default());
    let foreign = TraceFilter { account: "other".into(), ..TraceFilter::default() };
    let watches = vec![Watch::default(), Watch { id: 1, filter: foreign }];
    // The first round precedes the watches.
    for _ in 0..2 {
        for _ in 0..1030 {
            drop(begin(&recorder));
        }
        recorder.set_watches(watches.clone());
        let traces = take(&recorder).traces;
        let [(0, batch)] = traces.as_slice() else { panic!("{traces:?}") };
        assert_eq!((batch.requests.len(), batch.dropped), (1024, 6));
    }
    assert!(recorder.is_empty());
}

#[tokio::test(start_paused = true)]
async fn only_a_wait_for_the_store_counts_towards_a_stall() {
    let recorder = Arc::new(Recorder::default());
    let mut request = begin(&recorder);
    request.progress.add_answered_call();
    assert_eq!(recorder.take_progress(), (false, 0), "the request is new");
    assert_eq!(recorder.take_progress(), (true, 0));
    for wait in [Wait::Client, Wait::Limit] {
        let _wait = request.progress.wait(wait);
        assert_eq!(recorder.take_progress(), (false, 0));
    }
    advance(5 * SECOND).await;
    request.progress.add_sent(1);
    assert_eq!(recorder.take_progress(), (true, 0), "a space that keeps the connection alive");
    request.progress.add_answered_call();
    assert_eq!(recorder.take_progress(), (false, 1), "a long request advances");
    request.status = 503;
    drop(request);
    assert_eq!(recorder.take_progress(), (false, 1), "a timeout is no progress");
    drop(begin(&recorder));
    assert_eq!(recorder.take_progress(), (false, 2));
}
