//! Every request about versions and locks, with its answer and its times.

use super::{
    Place,
    request::{Answer, Request, Status, Via},
};
use crate::buckets::names::Attempt;
use model::Version;
use std::collections::{BTreeMap, BTreeSet};

/// A request that was sent.
#[derive(Debug, Clone)]
pub struct Call {
    /// The object.
    pub place: Place,
    /// The protocol.
    pub via: Via,
    /// The request.
    pub request: Request,
    /// Its answer.
    pub answer: Answer,
    /// When it was sent and answered, as places in the order of all such events. An unknown outcome
    /// never ends.
    pub span: (u64, u64),
    /// The earliest and the latest second since 1970 that a server's clock showed meanwhile.
    pub clocks: (u64, u64),
}

impl std::fmt::Display for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { place, via, request, answer, span, clocks } = self;
        match span {
            (sent, u64::MAX) => write!(f, "[{sent}-...]")?,
            (sent, answered) => write!(f, "[{sent}-{answered}]")?,
        }
        write!(f, " clocks {clocks:?} {via:?} {request:?} {place}: {answer}")
    }
}

/// The calls, in the order in which they were sent.
#[derive(Debug, Default)]
pub struct Ledger {
    calls: Vec<Call>,
    events: u64,
    /// Whether the operator has begun to raise the cluster's level.
    pub raising: bool,
    /// Whether the access keys exist.
    pub signing: bool,
    /// The requests about the contested bucket name.
    pub attempts: Vec<Attempt>,
    /// The sequencers of the events that the webhook has taken.
    pub delivered: BTreeSet<String>,
}

impl Ledger {
    /// The number of the next call.
    pub fn next_number(&self) -> usize {
        self.calls.len()
    }

    /// Notes that a request is sent. Returns the number of the call.
    pub fn send(&mut self, place: Place, via: Via, request: Request) -> usize {
        self.events += 1;
        let (answer, span) = (Status::Unknown.into(), (self.events, u64::MAX));
        self.calls.push(Call { place, via, request, answer, span, clocks: (0, u64::MAX) });
        self.calls.len() - 1
    }

    /// Notes the answer to a call.
    pub fn answer(&mut self, number: usize, answer: Answer, clocks: (u64, u64)) -> &Call {
        self.events += 1;
        let call = &mut self.calls[number];
        if answer.status != Status::Unknown {
            (call.span.1, call.clocks) = (self.events, clocks);
        }
        call.answer = answer;
        call
    }

    /// The calls that concern an object.
    pub fn of(&self, container: &str, object: &str) -> impl Iterator<Item = &Call> {
        self.calls.iter().filter(move |Call { place, request, .. }| {
            place.container == container && (place.object == object || request.is_of_container())
        })
    }

    /// The requests that may take effect on an object now.
    pub fn open(&self, container: &str, object: &str) -> Vec<Request> {
        let open = self.of(container, object).filter(|call| call.answer.status == Status::Unknown);
        open.map(|call| call.request).collect()
    }

    /// The numbers of an object's revisions that clients were told, the newest first.
    pub fn numbers(&self, place: Place) -> Vec<Version> {
        let told = self.of(place.container, place.object).flat_map(|call| &call.answer.revisions);
        let mut numbers: Vec<_> = told.filter_map(|(id, _)| *id).collect();
        numbers.sort_by(|one, other| other.cmp(one));
        numbers.dedup();
        numbers
    }

    /// How many requests of each protocol and kind ended how.
    pub fn counts(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let mut counts: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        let mut count = |kind: &str, status: Status| {
            let statuses = counts.entry(kind.to_owned()).or_default();
            *statuses.entry(format!("{status:?}")).or_default() += 1;
        };
        for Call { via, request, answer, .. } in &self.calls {
            count(&format!("{via:?} {}", request.name()), answer.status);
            count(&format!("{via:?}, in all"), answer.status);
        }
        for Attempt { creates, status, .. } in &self.attempts {
            count(if *creates { "S3 create bucket" } else { "S3 delete bucket" }, *status);
        }
        self.delivered.iter().for_each(|_| count("Webhook", Status::Done));
        counts
    }
}
