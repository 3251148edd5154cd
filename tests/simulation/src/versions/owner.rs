//! The account's admin, which sends requests about versions and locks through all protocols.

use super::{
    CONTAINERS, LOCKED, NEWEST, OBJECTS, ObjectPath, TOGGLED, native, object_paths,
    request::{Protocol, Put, Reply, Request, Status},
    s3_client,
    swift::Swift,
};
use crate::{
    buckets::{name_race, signer::Signer, webhook},
    machine::{ClusterContext, EPOCH_SECONDS},
    network::SimConnect,
    random::Rng,
    workload::{ClientBugs, ClientRole, connect, with_timeout},
};
use client::{Client, Error, Lock, LockMode, Retention, Version, Versioning, Which};
use futures::future::join_all;
use std::time::Duration;
use tokio::time::sleep;

/// Scripted requests for one object in the container [`TOGGLED`]. Each is built from the version numbers seen so far,
/// newest first.
pub type Script = &'static [fn(&[Version]) -> (Protocol, Request)];

/// A client that acts as the account's admin.
pub struct AccountOwner {
    name: String,
    context: ClusterContext,
    client: Client,
    swift: Swift,
    signer: Signer,
    rng: Rng,
    /// The container that gets most requests of this seed, so that histories become long.
    favourite: &'static str,
    bugs: ClientBugs,
}

impl AccountOwner {
    /// Creates a client. `seed` is the random stream of the whole simulation.
    ///
    /// # Errors
    /// The client's configuration is invalid, which is a bug.
    pub fn new(
        name: &str,
        context: &ClusterContext,
        seed: &Rng,
        bugs: ClientBugs,
    ) -> Result<Self, Error> {
        let favourites = [TOGGLED, TOGGLED, LOCKED, LOCKED, NEWEST];
        let rng = seed.fork(name).fork("owner");
        Ok(Self {
            name: name.to_owned(),
            context: context.clone(),
            client: connect(context, &rng, ClientRole::Owner)?,
            swift: Swift::new(SimConnect::flaky(context.flakiness.clone(), rng.fork("http"))),
            signer: Signer::new(context, rng.fork("s3")),
            rng,
            favourite: favourites[seed.fork("favourite").below(favourites.len() as u64) as usize],
            bugs,
        })
    }

    /// Sends the scripted requests, then `requests` random ones. With `subscribes`, the favourite container's events go
    /// to the webhook.
    pub async fn work(mut self, script: Script, requests: u32, mut subscribes: bool) {
        for step in script {
            let path = ObjectPath { container: TOGGLED, object: OBJECTS[0] };
            let (protocol, request) = step(&self.context.observer.ledger().numbers(path));
            self.send(path, protocol, request).await;
        }
        for _ in 0..requests {
            let pause = self.rng.below(if self.context.small_scenario { 80 } else { 200 });
            sleep(Duration::from_millis(pause)).await;
            let has_access_keys = self.context.observer.ledger().has_access_keys;
            if has_access_keys && subscribes {
                subscribes = !webhook::subscribe(&self.signer, self.favourite).await;
            }
            if has_access_keys && self.rng.one_in(20) {
                join_all(
                    [(); 3].map(|()| name_race::attempt(&self.signer, &self.context.observer)),
                )
                .await;
                continue;
            }
            let random_container = CONTAINERS[self.rng.below(CONTAINERS.len() as u64) as usize].0;
            let container = if self.rng.one_in(5) { random_container } else { self.favourite };
            let path = ObjectPath { container, object: OBJECTS[usize::from(self.rng.one_in(5))] };
            let chosen = self.choose(path);
            let (protocol, request) = if has_access_keys && self.rng.below(5) < 2 {
                self.convert_to_s3(chosen)
            } else {
                chosen
            };
            self.send(path, protocol, request).await;
        }
    }

    /// Lists every object that was written, and reads its current version through a gateway.
    pub async fn read_all(mut self) {
        for (path, _) in object_paths() {
            if self
                .context
                .observer
                .ledger()
                .calls_for(path.container, path.object)
                .next()
                .is_none()
            {
                continue;
            }
            let reads = [
                (Protocol::Native, Request::List),
                (Protocol::Swift, Request::Get(Which::Current)),
            ];
            for (protocol, request) in reads {
                // A gateway may still have connections that broke silently.
                while !self.send(path, protocol, request).await.is_definite() {
                    sleep(Duration::from_millis(500)).await;
                }
            }
        }
    }

    async fn send(&mut self, path: ObjectPath, protocol: Protocol, request: Request) -> Status {
        let observer = &self.context.observer;
        observer.note(format_args!("{} {protocol:?} {request:?} {path} ...", self.name));
        let sent = observer.now();
        let number = observer.ledger().send(path, protocol, request);
        let request = match request {
            Request::Put(put) if self.bugs.ignores_condition => {
                Request::Put(Put { if_absent: false, ..put })
            }
            request => request,
        };
        let completed = if protocol == Protocol::Swift {
            let gateway = self.rng.pick(&self.context.gateways).cloned().unwrap_or_default();
            self.swift.send(&gateway, path, request).await
        } else if protocol == Protocol::S3 {
            s3_client::send(&self.signer, path, request).await
        } else {
            let completed = with_timeout(native::send(&self.client, path, protocol, request)).await;
            completed.map_err(|error| (native::status(&error), error.to_string()))
        };
        let (reply, reason) = match completed {
            Ok(reply) => (reply, String::new()),
            Err((status, reason)) => (Reply::from(status), reason),
        };
        let clocks = observer.clocks_since(sent);
        let call = observer.ledger().reply(number, reply, clocks).clone();
        observer.note(format_args!("{} {call} {reason}", self.name));
        call.reply.status
    }

    fn choose(&mut self, path: ObjectPath) -> (Protocol, Request) {
        if self.rng.one_in(12) {
            return (Protocol::LegacyClient, self.legacy_request());
        }
        if let Some(setting) = self.setting(path) {
            return setting;
        }
        if path.container == LOCKED && self.rng.below(5) < 2 {
            return (Protocol::Native, self.lock_request(path));
        }
        // Changes must be frequent to coincide with the writing of a pack.
        if self.context.small_scenario && self.rng.one_in(5) {
            return (Protocol::Swift, Request::Post(self.unique(), None));
        }
        let native_or_swift = if self.rng.one_in(3) { Protocol::Native } else { Protocol::Swift };
        // The model ranks a restored version as the most recent one. Before the upgrade, it ranks by its number.
        let may_restore = !self.context.observer.ledger().awaits_upgrade;
        match (self.rng.below(100), self.which(path)) {
            (0..12, which) => (Protocol::Swift, Request::Get(which)),
            (12..17, which) => (Protocol::Swift, Request::Head(which)),
            (17..25, _) => (Protocol::Swift, Request::Post(self.unique(), self.maybe_expiry())),
            (25..45, which) => (native_or_swift, Request::Delete(which, false)),
            (45..57, Which::Number(number)) if may_restore => {
                (Protocol::Swift, Request::Restore(number, self.maybe_expiry()))
            }
            (57..71, _) => (native_or_swift, Request::List),
            (71..73, _) => (Protocol::Native, self.purge_or_flush()),
            _ => (native_or_swift, Request::Put(self.put())),
        }
    }

    /// Converts a request to S3, if S3 has an equivalent.
    fn convert_to_s3(&mut self, (protocol, request): (Protocol, Request)) -> (Protocol, Request) {
        match request {
            _ if protocol == Protocol::LegacyClient => (protocol, request),
            Request::Put(put) if put.expires_at.is_none() && put.lock.is_empty() => (
                Protocol::S3,
                Request::Put(Put { parts: self.rng.below(5).saturating_sub(1), ..put }),
            ),
            Request::Get(_)
            | Request::Head(_)
            | Request::Delete(..)
            | Request::List
            | Request::Configure(Versioning::Unlimited | Versioning::Paused) => {
                (Protocol::S3, request)
            }
            _ => (protocol, request),
        }
    }

    fn legacy_request(&mut self) -> Request {
        match self.rng.below(6) {
            0 => Request::Delete(Which::Current, false),
            1 => Request::List,
            _ => Request::Put(self.put()),
        }
    }

    /// Occasionally returns a change to the container's settings, and always if its object lock or version limit is not
    /// set yet.
    fn setting(&mut self, path: ObjectPath) -> Option<(Protocol, Request)> {
        let ledger = self.context.observer.ledger();
        let done = ledger.calls_for(path.container, path.object);
        let done = done.filter(|call| call.reply.status == Status::Done).map(|call| call.request);
        let last = done
            .filter(|request| matches!(request, Request::Configure(_) | Request::LockContainer(_)))
            .last();
        drop(ledger);
        let newest = Request::Configure(Versioning::Newest(1 + self.rng.below(3) as u32));
        let enable = Request::Configure(Versioning::Unlimited);
        let disable = Request::Configure(Versioning::Paused);
        match path.container {
            TOGGLED if self.rng.one_in(7) => {
                Some((Protocol::Swift, if last == Some(enable) { disable } else { enable }))
            }
            NEWEST if last.is_none() || self.rng.one_in(15) => Some((Protocol::Native, newest)),
            LOCKED if last.is_none() || self.rng.one_in(25) => {
                let default = self.rng.one_in(3).then(|| self.mode());
                Some((Protocol::Native, Request::LockContainer(default)))
            }
            LOCKED if self.rng.one_in(50) => Some((Protocol::Native, newest)),
            _ => None,
        }
    }

    fn lock_request(&mut self, path: ObjectPath) -> Request {
        let (which, bypass) = (self.which(path), self.rng.one_in(2));
        let retention = Retention { mode: self.mode(), until: self.soon(8) };
        let retention = (!self.rng.one_in(4)).then_some(retention);
        match self.rng.below(12) {
            0..3 => Request::Retain(which, retention, bypass),
            3..5 => Request::Hold(which, self.rng.one_in(2)),
            5..8 if which.number().is_some() => Request::Delete(which, bypass),
            8 => self.purge_or_flush(),
            _ => {
                let lock = Lock { retention, hold: self.rng.one_in(4) };
                Request::Put(Put { lock, ..self.put() })
            }
        }
    }

    fn put(&mut self) -> Put {
        // A large object has two metachunks.
        let size = self.unique()
            + if self.rng.one_in(40) && !self.context.small_scenario { 140_000 } else { 8 };
        Put {
            size,
            expires_at: self.maybe_expiry(),
            if_absent: self.rng.one_in(6),
            ..Put::default()
        }
    }

    fn purge_or_flush(&mut self) -> Request {
        match self.rng.below(3) {
            0 => Request::Flush,
            keep => Request::Purge(keep as u32),
        }
    }

    /// Picks the current version, the null version, or one of the latest version numbers that clients have seen.
    fn which(&mut self, path: ObjectPath) -> Which {
        let mut numbers = self.context.observer.ledger().numbers(path);
        numbers.truncate(4);
        match self.rng.below(20) {
            0 => Which::Null,
            1..4 if path.container == TOGGLED => Which::Null,
            4..11 => Which::Current,
            _ => self.rng.pick(&numbers).copied().into(),
        }
    }

    /// A number that no other request has.
    fn unique(&self) -> u64 {
        self.context.observer.ledger().next_number() as u64
    }

    fn mode(&mut self) -> LockMode {
        if self.rng.one_in(2) { LockMode::Governance } else { LockMode::Compliance }
    }

    fn maybe_expiry(&mut self) -> Option<u64> {
        self.rng.one_in(4).then(|| self.soon(2))
    }

    /// Picks a time within the next `seconds` seconds.
    fn soon(&mut self, seconds: u64) -> u64 {
        EPOCH_SECONDS + self.context.observer.now() / 1_000_000 + 1 + self.rng.below(seconds)
    }
}
