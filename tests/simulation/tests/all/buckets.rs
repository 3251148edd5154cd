//! Tests that the checkers of parts, bucket names and events detect planted bugs.

use crate::checkers::{assert_fires_with, has_kind, tampered, with_hook};
use parking_lot::Mutex;
use simulation::{invariant::Invariant, run::RunPhase};
use std::sync::Arc;

const BUCKET: u8 = 0x14;
const ORPHAN_PARTS: u8 = 0x45;
const EVENT: u8 = 0x71;
const NAMED_CONTAINER: u8 = 0x93;

#[test]
fn detects_orphan_parts() {
    assert_fires_with(
        "keeps chunk",
        Invariant::OrphanParts,
        tampered(None, |change| !has_kind(ORPHAN_PARTS, change)),
    );
}

#[test]
fn detects_a_bucket_name_with_two_owners() {
    assert_fires_with(
        "two accounts",
        Invariant::BucketOwner,
        // Without a reservation, the index of names would still find the owner.
        tampered(None, |change| !has_kind(BUCKET, change) && !has_kind(NAMED_CONTAINER, change)),
    );
}

#[test]
fn detects_a_version_without_an_event() {
    assert_fires_with(
        "has no event",
        Invariant::EventDelivery,
        tampered(None, |change| !has_kind(EVENT, change)),
    );
}

#[test]
fn detects_an_event_replaced_by_the_next_one() {
    let replacing = with_hook(|phase, cluster| {
        let metas = cluster.machines.iter().filter_map(|machine| machine.stores());
        for stores in metas.filter(|_| phase == RunPhase::Up) {
            let last = Mutex::new(None);
            stores.tamper(Arc::new(move |_, batch| {
                let new = batch.iter().find(|change| has_kind(EVENT, change) && change.1.is_some());
                let replaced = new.and_then(|(key, _)| last.lock().replace(key.clone()));
                batch.extend(replaced.map(|key| (key, None)));
            }));
        }
    });
    assert_fires_with("neither delivered nor counted", Invariant::EventDelivery, replacing);
}
