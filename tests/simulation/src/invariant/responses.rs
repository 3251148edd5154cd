//! 9. All responses follow the rules of versioning, expiry and object lock.
//!
//! Each request takes effect atomically: there is an [order](crate::linearizability) of an object's requests in which
//! the [rules](crate::versions::rules) produce every response. A request is evaluated at any time that some server's
//! clock may have shown while it ran. Background expiry acts between requests, and never early.

use crate::{
    linearizability::{self, Timed},
    versions::{ledger::Call, request::Status, rules::VersionedObject},
};
use model::Versioning;
use std::collections::{BTreeSet, HashSet};

impl Timed for Call {
    fn span(&self) -> (u64, u64) {
        self.span
    }
}

/// Checks the calls for one object. `versioning` is its container's initial setting.
pub fn check<'a>(calls: impl Iterator<Item = &'a Call>, versioning: Versioning) -> Option<String> {
    let is_relevant = |call: &&Call| match call.reply.status {
        Status::Unknown => !call.request.is_read(),
        status => status.is_definite(),
    };
    linearizability::find_violation(
        calls.filter(is_relevant).collect(),
        &VersionedObject::new(versioning),
        after,
    )
}

fn after(object: &VersionedObject, call: &Call, next: &Call) -> Vec<VersionedObject> {
    let earliest = call.clocks.0;
    let latest = if call.reply.status.is_definite() { call.clocks.1 } else { next.clocks.1 };
    let mut states = Vec::new();
    for object in with_expiries(object, next.clocks.1) {
        let passed = object.deadlines().filter(|second| (earliest..=latest).contains(second));
        let times: BTreeSet<_> = passed.chain([earliest]).collect();
        let after = |now| object.after(call.protocol, call.request, &call.reply, now);
        states.extend(times.into_iter().filter_map(after));
    }
    states
}

/// Returns the object, and every state that expiry can have produced from it by `now`.
fn with_expiries(object: &VersionedObject, now: u64) -> Vec<VersionedObject> {
    let (mut states, mut seen, mut next) = (vec![object.clone()], HashSet::new(), 0);
    while let Some(expired) = states.get(next).map(|object| object.expiries(now)) {
        states.extend(expired.into_iter().filter(|object| seen.insert(object.clone())));
        next += 1;
    }
    states
}
