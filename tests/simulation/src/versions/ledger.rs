//! The record of every request about versions and locks, with its reply and its times.

use super::{
    ObjectPath,
    request::{Protocol, Reply, Request, Status},
};
use crate::buckets::name_race::Attempt;
use model::Version;
use std::collections::{BTreeMap, BTreeSet};

/// A request that was sent.
#[derive(Debug, Clone)]
pub struct Call {
    /// The object.
    pub path: ObjectPath,
    /// The protocol.
    pub protocol: Protocol,
    /// The request.
    pub request: Request,
    /// The reply.
    pub reply: Reply,
    /// The request and its reply, as positions in the order of all such events. An unknown outcome ends at `u64::MAX`.
    pub span: (u64, u64),
    /// The earliest and latest Unix second that any server's clock may have shown during the call.
    pub clocks: (u64, u64),
}

impl std::fmt::Display for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { path, protocol, request, reply, span, clocks } = self;
        match span {
            (sent, u64::MAX) => write!(f, "[{sent}-...]")?,
            (sent, completed) => write!(f, "[{sent}-{completed}]")?,
        }
        write!(f, " clocks {clocks:?} {protocol:?} {request:?} {path}: {reply}")
    }
}

/// The calls, in the order in which they were sent.
#[derive(Debug, Default)]
pub struct Ledger {
    calls: Vec<Call>,
    events: u64,
    /// Whether a partition may still be at the previous release's feature level.
    pub awaits_upgrade: bool,
    /// Whether the access keys exist.
    pub has_access_keys: bool,
    /// The requests for the contested bucket name.
    pub attempts: Vec<Attempt>,
    /// The sequencers of the events that the webhook has accepted.
    pub delivered: BTreeSet<String>,
}

impl Ledger {
    /// The number of the next call.
    pub fn next_number(&self) -> usize {
        self.calls.len()
    }

    /// Records that a request is sent. Returns the number of the call.
    pub fn send(&mut self, path: ObjectPath, protocol: Protocol, request: Request) -> usize {
        self.events += 1;
        let (reply, span) = (Status::Unknown.into(), (self.events, u64::MAX));
        self.calls.push(Call { path, protocol, request, reply, span, clocks: (0, u64::MAX) });
        self.calls.len() - 1
    }

    /// Records the reply to a call.
    pub fn reply(&mut self, number: usize, reply: Reply, clocks: (u64, u64)) -> &Call {
        self.events += 1;
        let call = &mut self.calls[number];
        if reply.status != Status::Unknown {
            (call.span.1, call.clocks) = (self.events, clocks);
        }
        call.reply = reply;
        call
    }

    /// The calls that concern an object.
    pub fn calls_for(&self, container: &str, object: &str) -> impl Iterator<Item = &Call> {
        self.calls.iter().filter(move |Call { path, request, .. }| {
            path.container == container && (path.object == object || request.affects_container())
        })
    }

    /// The requests that may take effect on an object now.
    pub fn in_flight(&self, container: &str, object: &str) -> Vec<Request> {
        let unanswered =
            self.calls_for(container, object).filter(|call| call.reply.status == Status::Unknown);
        unanswered.map(|call| call.request).collect()
    }

    /// The version numbers of an object that clients have seen, newest first.
    pub fn numbers(&self, path: ObjectPath) -> Vec<Version> {
        let seen =
            self.calls_for(path.container, path.object).flat_map(|call| &call.reply.revisions);
        let mut numbers: Vec<_> = seen.filter_map(|(id, _)| *id).collect();
        numbers.sort_by(|one, other| other.cmp(one));
        numbers.dedup();
        numbers
    }

    /// Counts the requests of each protocol and kind, by status.
    pub fn counts(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let mut counts: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        let mut count = |kind: &str, status: Status| {
            let statuses = counts.entry(kind.to_owned()).or_default();
            *statuses.entry(format!("{status:?}")).or_default() += 1;
        };
        for Call { protocol, request, reply, .. } in &self.calls {
            count(&format!("{protocol:?} {}", request.name()), reply.status);
            count(&format!("{protocol:?}, total"), reply.status);
        }
        for Attempt { creates, status, .. } in &self.attempts {
            count(if *creates { "S3 create bucket" } else { "S3 delete bucket" }, *status);
        }
        self.delivered.iter().for_each(|_| count("Webhook", Status::Done));
        counts
    }
}
