//! The account's admin, who works with versions and locks through all protocols.

use super::{
    CONTAINERS, LOCKED, NEWEST, OBJECTS, Place, TOGGLED, native, places,
    request::{Answer, Put, Request, Status, Via},
    signed,
    swift::Swift,
};
use crate::{
    buckets::{names, signer::Signer, webhook},
    machine::{EPOCH_SECONDS, Site},
    network::SimConnect,
    random::Rng,
    workload::{Mischief, Part, connect, within},
};
use client::{Client, Error, Lock, LockMode, Retention, Version, Versioning, Which};
use futures::future::join_all;
use std::time::Duration;
use tokio::time::sleep;

/// Requests about one object in the container [`TOGGLED`]. Each is made from the numbers of the
/// revisions so far, the newest first.
pub type Script = &'static [fn(&[Version]) -> (Via, Request)];

/// A client at work.
pub struct Owner {
    name: String,
    site: Site,
    client: Client,
    swift: Swift,
    signer: Signer,
    rng: Rng,
    /// The container that most requests of this seed go to, so that histories get long.
    favourite: &'static str,
    mischief: Mischief,
}

impl Owner {
    /// A client of a cluster. `seed` is the stream of the whole simulation.
    ///
    /// # Errors
    /// A defect: its configuration is not valid.
    pub fn new(name: &str, site: &Site, seed: &Rng, mischief: Mischief) -> Result<Self, Error> {
        let favourites = [TOGGLED, TOGGLED, LOCKED, LOCKED, NEWEST];
        let rng = seed.fork(name).fork("owner");
        Ok(Self {
            name: name.to_owned(),
            site: site.clone(),
            client: connect(site, &rng, Part::Owner)?,
            swift: Swift::new(SimConnect::flaky(site.flakiness.clone(), rng.fork("http"))),
            signer: Signer::new(site, rng.fork("s3")),
            rng,
            favourite: favourites[seed.fork("favourite").below(favourites.len() as u64) as usize],
            mischief,
        })
    }

    /// Sends the requests of a script, then so many random ones. If it `subscribes`, the events of the
    /// favourite container go to the webhook.
    pub async fn work(mut self, script: Script, requests: u32, mut subscribes: bool) {
        for step in script {
            let place = Place { container: TOGGLED, object: OBJECTS[0] };
            let (via, request) = step(&self.site.observer.ledger().numbers(place));
            self.send(place, via, request).await;
        }
        for _ in 0..requests {
            let pause = self.rng.below(if self.site.dense { 80 } else { 200 });
            sleep(Duration::from_millis(pause)).await;
            let signs = self.site.observer.ledger().signing;
            if signs && subscribes {
                subscribes = !webhook::subscribe(&self.signer, self.favourite).await;
            }
            if signs && self.rng.one_in(20) {
                join_all([(); 3].map(|()| names::attempt(&self.signer, &self.site.observer))).await;
                continue;
            }
            let any = CONTAINERS[self.rng.below(CONTAINERS.len() as u64) as usize].0;
            let container = if self.rng.one_in(5) { any } else { self.favourite };
            let place = Place { container, object: OBJECTS[usize::from(self.rng.one_in(5))] };
            let chosen = self.choose(place);
            let (via, request) =
                if signs && self.rng.below(5) < 2 { self.by_s3(chosen) } else { chosen };
            self.send(place, via, request).await;
        }
    }

    /// Lists every object that was written, and reads its current version through a gateway.
    pub async fn look_at_all(mut self) {
        for (place, _) in places() {
            if self.site.observer.ledger().of(place.container, place.object).next().is_none() {
                continue;
            }
            let looks = [(Via::Native, Request::List), (Via::Swift, Request::Get(Which::Current))];
            for (via, request) in looks {
                // A gateway may still have connections that broke in silence.
                while !self.send(place, via, request).await.is_definite() {
                    sleep(Duration::from_millis(500)).await;
                }
            }
        }
    }

    async fn send(&mut self, place: Place, via: Via, request: Request) -> Status {
        let observer = &self.site.observer;
        observer.note(format_args!("{} {via:?} {request:?} {place} ...", self.name));
        let sent = observer.now();
        let number = observer.ledger().send(place, via, request);
        let request = match request {
            Request::Put(put) if self.mischief.overwrites => {
                Request::Put(Put { if_absent: false, ..put })
            }
            request => request,
        };
        let answered = if via == Via::Swift {
            let gateway = self.rng.pick(&self.site.gateways).cloned().unwrap_or_default();
            self.swift.send(&gateway, place, request).await
        } else if via == Via::S3 {
            signed::send(&self.signer, place, request).await
        } else {
            let answered = within(native::send(&self.client, place, via, request)).await;
            answered.map_err(|error| (native::status(&error), error.to_string()))
        };
        let (answer, why) = match answered {
            Ok(answer) => (answer, String::new()),
            Err((status, why)) => (Answer::from(status), why),
        };
        let clocks = observer.clocks_since(sent);
        let call = observer.ledger().answer(number, answer, clocks).clone();
        observer.note(format_args!("{} {call} {why}", self.name));
        call.answer.status
    }

    fn choose(&mut self, place: Place) -> (Via, Request) {
        // Some requests come too early for the cluster's level, and old clients stay after it rose.
        let raising = self.site.observer.ledger().raising;
        if self.rng.one_in(12) == raising {
            return (Via::FirstRelease, self.of_first_release());
        }
        if let Some(setting) = self.setting(place) {
            return setting;
        }
        if place.container == LOCKED && self.rng.below(5) < 2 {
            return (Via::Native, self.against_locks(place));
        }
        // A change must be frequent to meet a pack that is being written.
        if self.site.dense && self.rng.one_in(5) {
            return (Via::Swift, Request::Post(self.unique(), None));
        }
        let either = if self.rng.one_in(3) { Via::Native } else { Via::Swift };
        match (self.rng.below(100), self.which(place)) {
            (0..12, which) => (Via::Swift, Request::Get(which)),
            (12..17, which) => (Via::Swift, Request::Head(which)),
            (17..25, _) => (Via::Swift, Request::Post(self.unique(), self.end())),
            (25..45, which) => (either, Request::Delete(which, false)),
            (45..57, Which::Number(number)) => (Via::Swift, Request::Restore(number, self.end())),
            (57..71, _) => (either, Request::List),
            (71..73, _) => (Via::Native, self.sweep()),
            _ => (either, Request::Put(self.put())),
        }
    }

    /// The same request by S3, if that has one like it.
    fn by_s3(&mut self, (via, request): (Via, Request)) -> (Via, Request) {
        match request {
            _ if via == Via::FirstRelease => (via, request),
            Request::Put(put) if put.ends.is_none() && put.lock.is_empty() => {
                (Via::S3, Request::Put(Put { parts: self.rng.below(5).saturating_sub(1), ..put }))
            }
            Request::Get(_)
            | Request::Head(_)
            | Request::Delete(..)
            | Request::List
            | Request::Configure(Versioning::Unlimited | Versioning::Paused) => (Via::S3, request),
            _ => (via, request),
        }
    }

    fn of_first_release(&mut self) -> Request {
        match self.rng.below(6) {
            0 => Request::Delete(Which::Current, false),
            1 => Request::List,
            _ => Request::Put(self.put()),
        }
    }

    /// Now and then a change of the container; at once where it lacks its lock or its number.
    fn setting(&mut self, place: Place) -> Option<(Via, Request)> {
        let ledger = self.site.observer.ledger();
        let done = ledger.of(place.container, place.object);
        let done = done.filter(|call| call.answer.status == Status::Done).map(|call| call.request);
        let last = done
            .filter(|it| matches!(it, Request::Configure(_) | Request::LockContainer(_)))
            .last();
        drop(ledger);
        let newest = Request::Configure(Versioning::Newest(1 + self.rng.below(3) as u32));
        let enable = Request::Configure(Versioning::Unlimited);
        let disable = Request::Configure(Versioning::Paused);
        match place.container {
            TOGGLED if self.rng.one_in(7) => {
                Some((Via::Swift, if last == Some(enable) { disable } else { enable }))
            }
            NEWEST if last.is_none() || self.rng.one_in(15) => Some((Via::Native, newest)),
            LOCKED if last.is_none() || self.rng.one_in(25) => {
                let default = self.rng.one_in(3).then(|| self.mode());
                Some((Via::Native, Request::LockContainer(default)))
            }
            LOCKED if self.rng.one_in(50) => Some((Via::Native, newest)),
            _ => None,
        }
    }

    fn against_locks(&mut self, place: Place) -> Request {
        let (which, bypass) = (self.which(place), self.rng.one_in(2));
        let retention = Retention { mode: self.mode(), until: self.soon(8) };
        let retention = (!self.rng.one_in(4)).then_some(retention);
        match self.rng.below(12) {
            0..3 => Request::Retain(which, retention, bypass),
            3..5 => Request::Hold(which, self.rng.one_in(2)),
            5..8 if which.number().is_some() => Request::Delete(which, bypass),
            8 => self.sweep(),
            _ => {
                let lock = Lock { retention, hold: self.rng.one_in(4) };
                Request::Put(Put { lock, ..self.put() })
            }
        }
    }

    fn put(&mut self) -> Put {
        // A large content has two metachunks.
        let size =
            self.unique() + if self.rng.one_in(40) && !self.site.dense { 140_000 } else { 8 };
        Put { size, ends: self.end(), if_absent: self.rng.one_in(6), ..Put::default() }
    }

    fn sweep(&mut self) -> Request {
        match self.rng.below(3) {
            0 => Request::Flush,
            keep => Request::Purge(keep as u32),
        }
    }

    /// The current version, the null revision, or one of the last numbers that clients were told.
    fn which(&mut self, place: Place) -> Which {
        let mut numbers = self.site.observer.ledger().numbers(place);
        numbers.truncate(4);
        match self.rng.below(20) {
            0 => Which::Null,
            1..4 if place.container == TOGGLED => Which::Null,
            4..11 => Which::Current,
            _ => self.rng.pick(&numbers).copied().into(),
        }
    }

    /// A number that no other request has.
    fn unique(&self) -> u64 {
        self.site.observer.ledger().next_number() as u64
    }

    fn mode(&mut self) -> LockMode {
        if self.rng.one_in(2) { LockMode::Governance } else { LockMode::Compliance }
    }

    fn end(&mut self) -> Option<u64> {
        self.rng.one_in(4).then(|| self.soon(2))
    }

    /// One of the next so many seconds.
    fn soon(&mut self, seconds: u64) -> u64 {
        EPOCH_SECONDS + self.site.observer.now() / 1_000_000 + 1 + self.rng.below(seconds)
    }
}
