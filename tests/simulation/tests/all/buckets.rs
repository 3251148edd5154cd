//! The checkers of parts, bucket names and events are seen to fire.

use crate::checkers::{fires_saying, is, peaceful, tampered};
use parking_lot::Mutex;
use simulation::{invariant::Invariant, run::Moment};
use std::sync::Arc;

const BUCKET: u8 = 0x14;
const LEFTOVER: u8 = 0x45;
const EVENT: u8 = 0x71;

#[test]
fn parts_that_are_not_queued_for_removal_stay_behind() {
    fires_saying("keeps chunk", Invariant::Parts, tampered(None, |change| !is(LEFTOVER, change)));
}

#[test]
fn a_forgotten_claim_gives_a_name_to_two_accounts() {
    fires_saying("two accounts", Invariant::Claimed, tampered(None, |change| !is(BUCKET, change)));
}

#[test]
fn a_version_without_an_event_is_seen() {
    fires_saying("has no event", Invariant::Delivered, tampered(None, |change| !is(EVENT, change)));
}

#[test]
fn an_event_that_the_next_one_replaces_is_missed() {
    let replacing = peaceful(|moment, cluster| {
        let metas = cluster.machines.iter().filter_map(|machine| machine.stores());
        for stores in metas.filter(|_| moment == Moment::Up) {
            let last = Mutex::new(None);
            stores.tamper(Arc::new(move |_, batch| {
                let new = batch.iter().find(|change| is(EVENT, change) && change.1.is_some());
                let replaced = new.and_then(|(key, _)| last.lock().replace(key.clone()));
                batch.extend(replaced.map(|key| (key, None)));
            }));
        }
    });
    fires_saying("neither delivered nor counted", Invariant::Delivered, replacing);
}
