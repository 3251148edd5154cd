//! 9. Gateways and the store answer by the rules of versions, expiry and locks.
//!
//! Each request takes effect at one moment: there is an [order] of the requests to an object in
//! which the [rules](crate::versions::rules) give every answer. A request is judged at a time that
//! some server's clock may have shown while it ran. The store's expiry acts between requests, and
//! never early.

use crate::{
    order::{self, Timed},
    versions::{ledger::Call, request::Status, rules::Object},
};
use model::Versioning;
use std::collections::{BTreeSet, HashSet};

impl Timed for Call {
    fn span(&self) -> (u64, u64) {
        self.span
    }
}

/// The fault in the calls about an object, if there is one. Its container began with `versioning`.
pub fn check<'a>(calls: impl Iterator<Item = &'a Call>, versioning: Versioning) -> Option<String> {
    let counts = |call: &&Call| match call.answer.status {
        Status::Unknown => !call.request.looks(),
        status => status.is_definite(),
    };
    order::unexplained(calls.filter(counts).collect(), &Object::new(versioning), after)
}

fn after(object: &Object, call: &Call, next: &Call) -> Vec<Object> {
    let earliest = call.clocks.0;
    let latest = if call.answer.status.is_definite() { call.clocks.1 } else { next.clocks.1 };
    let mut all = Vec::new();
    for object in with_expiries(object, next.clocks.1) {
        let passed = object.deadlines().filter(|second| (earliest..=latest).contains(second));
        let times: BTreeSet<_> = passed.chain([earliest]).collect();
        let after = |now| object.after(call.via, call.request, &call.answer, now);
        all.extend(times.into_iter().filter_map(after));
    }
    all
}

/// The object, and every state that expiry can have made of it by `now`.
fn with_expiries(object: &Object, now: u64) -> Vec<Object> {
    let (mut all, mut seen, mut next) = (vec![object.clone()], HashSet::new(), 0);
    while let Some(expired) = all.get(next).map(|object| object.expiries(now)) {
        all.extend(expired.into_iter().filter(|object| seen.insert(object.clone())));
        next += 1;
    }
    all
}
