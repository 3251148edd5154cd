//! The causes of slowness that lie with one caller or address.

use super::{MIB, MILLISECOND, SECOND, SpeedCause, cost_micros, percent};
use model::activity::{Activity, Counts, Row};
use std::{cmp::Reverse, collections::BTreeMap};

/// Adds up the rows that a caller or address has in different accounts. The row with the most time comes first.
pub fn across_accounts(rows: &[Row]) -> Vec<Row> {
    let mut sums = BTreeMap::<(&String, &String), Counts>::new();
    for row in rows {
        sums.entry((&row.name, &row.key)).or_default().merge(&row.counts);
    }
    let mut merged = Vec::new();
    for ((name, key), counts) in sums {
        merged.push(Row { account: String::new(), name: name.clone(), key: key.clone(), counts });
    }
    merged.sort_by_key(|row| Reverse(row.counts.waits.total()));
    merged
}

pub(super) fn rate_limit(caller: &Row) -> Option<SpeedCause> {
    let Counts { requests, limited, waits, .. } = caller.counts;
    let is_often_rejected = limited >= 5 && percent(limited, requests) >= 5;
    let is_delayed =
        waits.limit_micros >= 2 * SECOND && percent(waits.limit_micros, waits.total()) >= 30;
    (is_often_rejected || is_delayed).then(|| SpeedCause::RateLimit {
        user: caller.name.clone(),
        key: caller.key.clone(),
        rejected: limited,
        waited_micros: waits.limit_micros,
    })
}

pub(super) fn greedy_caller(caller: &Row, activity: &Activity) -> Option<SpeedCause> {
    let total = &activity.tables.total;
    let others = total.without(&caller.counts);
    let others_wait = others.requests >= 10 && cost_micros(&others) >= 20 * MILLISECOND;

    let time_percent = percent(caller.counts.waits.store(), total.waits.store());
    let concurrent_requests = activity.per_second(caller.counts.waits.store()) as u64 / SECOND;
    let has_most_time = time_percent >= 80 && concurrent_requests >= 4;

    // The transfers of a native client have bytes, but no time.
    let byte_percent = percent(caller.counts.bytes(), total.bytes());
    let bytes_per_second = activity.per_second(caller.counts.bytes()) as u64;
    let has_most_bytes = byte_percent >= 90 && bytes_per_second >= 20 * MIB;

    (others_wait && (has_most_time || has_most_bytes)).then(|| SpeedCause::GreedyCaller {
        user: caller.name.clone(),
        key: caller.key.clone(),
        percent: if has_most_time { time_percent } else { byte_percent },
    })
}

pub(super) fn slow_client(address: &Row) -> Option<SpeedCause> {
    let counts = &address.counts;
    let waited = counts.waits.client_micros;
    let is_most_of_its_time = waited >= 3 * SECOND && percent(waited, counts.waits.total()) >= 80;
    // The small requests of a distant client also wait mostly for the client, but each only briefly.
    let has_long_requests = waited / counts.requests.max(1) >= SECOND;
    let bytes_per_second = counts.bytes().saturating_mul(SECOND) / waited.max(1);
    (is_most_of_its_time && has_long_requests && bytes_per_second < MIB)
        .then(|| SpeedCause::SlowClient { address: address.name.clone(), bytes_per_second })
}
