//! The incident in which a whole account is mirrored, and switched under load and faults.

use super::{
    Site::{self, A, B},
    link::site_url,
    operator::{Operator, Order, Outcome, retry},
};
use crate::{
    buckets::signer::SECRET,
    invariant::{
        Invariant,
        switched::{self, AcknowledgedWrite},
    },
    workload::ACCOUNT,
};
use bytes::Bytes;
use futures::future::{join_all, join3};
use model::{
    AccountName, ContainerName, ReplicationMode, Sealed,
    sites::{AccountMirror, MirrorRole, Remote},
};
use operator::ClientExt;
use sites::orders::{Accept, Account};
use std::{cell::Cell, time::Duration};
use transport::BoxError;

/// The name under which each site stores the other.
pub(super) const REMOTE: &str = "other";

/// The default of `--max-pause`.
pub(super) const MAX_PAUSE: Duration = Duration::from_secs(8);

/// The `--wait` of the commands.
pub(super) const WAIT: Duration = Duration::from_secs(60);

/// The longest pause of a client between two writes. A fence must meet writes in flight.
const WRITE_PAUSE_MILLIS: usize = 500;

/// After this many writes a client pauses longer, as the advice after a switch that is called off says. The simulated
/// link is slower than the writers.
const FAST_WRITES: usize = 12;
const SLOW_WRITE_PAUSE_MILLIS: usize = 4000;

/// The number of clients, and the most that each writes around one switch. With the small pages of the simulation, each
/// further version slows all later transfers of its object.
const CLIENTS: usize = 2;
const MAX_WRITES: usize = 20;

/// The only object of a bucket that is created during a switch.
const LATE_OBJECT: &str = "late";

impl Operator {
    /// The procedures of `cairn replication` at a site.
    pub(super) fn commands(&self, site: Site) -> Outcome<Account<'static>> {
        Ok(Account {
            client: self.at(site).client.clone(),
            name: ACCOUNT.parse()?,
            on_wait: &|_| {},
        })
    }

    /// As `remote add`.
    pub(super) async fn add_remote(&self, site: Site) -> Outcome {
        let account: AccountName = ACCOUNT.parse()?;
        let client = &self.at(site).client;
        retry("creating the account", || client.create_account(&account)).await?;
        let remote = Remote {
            name: REMOTE.to_owned(),
            url: site_url(site.other()),
            region: "us-east-1".to_owned(),
            mode: ReplicationMode::Mirror,
            accounts: vec![account],
            certificates: None,
            tags: true,
            encrypt: true,
            key_id: REMOTE.to_owned(),
            secret: Sealed(Vec::new()),
        };
        let sites = client.sites();
        retry("remote add", || sites.put_remote(&remote, SECRET)).await
    }

    /// The first set-up, with the first site as the source.
    pub(super) async fn mirror_account(&self) -> Outcome {
        self.add_remote(B).await?;
        self.commands(B)?
            .accept(Accept { remote: REMOTE, discard: false, plan: false, wait: WAIT })
            .await?;
        self.add_remote(A).await?;
        self.commands(A)?.start(REMOTE, Duration::ZERO).await?;
        self.until("a session", A, |source, target| source.is_mirrored_to(target)).await
    }

    /// Switches to the second site, and often back.
    pub(super) async fn switch_account(&self) -> Outcome {
        let mut writes = Vec::new();
        for source in Site::BOTH.into_iter().take(1 + self.below(2)) {
            let is_over = Cell::new(false);
            let switch = async {
                self.idle(3000).await;
                let outcome = self.switch_from(source).await;
                self.idle(1000).await;
                is_over.set(true);
                outcome
            };
            let clients = (0..CLIENTS).map(|_| self.keep_writing(source, &is_over));
            self.order(Order::StartFaults).await;
            let (outcome, acknowledged, late_bucket) =
                join3(switch, join_all(clients), self.create_late_bucket(source)).await;
            outcome?;
            self.order(Order::StopFaults).await;
            writes.extend(acknowledged.into_iter().flatten());
            let successor = source.other();
            let objects = self.state(successor).objects;
            let fault = switched::check(&writes, &objects, &self.stored(successor));
            self.observer.report(Invariant::Switched, fault);
            if let Ok((bucket, data)) = late_bucket {
                let outcome = self.read_late_bucket(successor, &bucket, &data).await;
                self.observer.report(Invariant::Switched, outcome.err().map(|it| it.to_string()));
            }
            self.observer.count(&format!("switches to site {successor:?}"));
        }
        Ok(())
    }

    /// Runs `switch`, also after each error and whenever the switch is called off.
    async fn switch_from(&self, source: Site) -> Outcome {
        let account = &self.commands(source)?;
        // A short limit has the switch called off while the writes are stopped.
        let max_pause = Cell::new(if self.one_in(4) { MAX_PAUSE / 8 } else { MAX_PAUSE });
        let step = || async {
            let mirror = account.mirror().await?;
            if mirror.role == MirrorRole::Replica {
                return Ok(mirror
                    .is_settled
                    .then_some(())
                    .ok_or("the buckets are no replicas yet")?);
            }
            if mirror.role == MirrorRole::Source && mirror.refusal.is_some() {
                self.observer.count("switches called off");
            }
            if self.options.bugs.skips_drain && mirror.role == MirrorRole::Source {
                let hand_over =
                    |mirror: &mut AccountMirror| mirror.set_role(MirrorRole::HandingOver);
                account.client.sites().update_ordered(&mirror, &hand_over).await?;
            }
            Box::pin(account.switch(max_pause.replace(MAX_PAUSE), WAIT)).await?;
            Ok::<_, BoxError>(())
        };
        retry("the switch", step).await
    }

    /// Writes to one site until it fails, and then tries the other. Now and then it strays there without a failure.
    async fn keep_writing(&self, mut site: Site, is_over: &Cell<bool>) -> Vec<AcknowledgedWrite> {
        let mut writes = Vec::new();
        while !is_over.get() && writes.len() < MAX_WRITES {
            let is_fast = writes.len() < FAST_WRITES;
            self.idle(if is_fast { WRITE_PAUSE_MILLIS } else { SLOW_WRITE_PAUSE_MILLIS }).await;
            let write = self.writes[self.below(self.writes.len())];
            let began = self.observer.now();
            let outcome = self.at(site).add(write).await;
            let moves = outcome.is_err() || self.one_in(8);
            match outcome {
                Ok((name, id, data)) => {
                    self.observer.count("writes acknowledged around a switch");
                    let micros = began..self.observer.now();
                    writes.push(AcknowledgedWrite { site, name, id, data, micros });
                }
                Err(error) => self.observer.note(format_args!("write {write:?} fails: {error}")),
            }
            if moves {
                site = site.other();
            }
        }
        writes
    }

    /// Sometimes creates a bucket with one object, which must move too if both calls succeed.
    async fn create_late_bucket(&self, source: Site) -> Outcome<(ContainerName, Bytes)> {
        if !self.one_in(3) {
            return Err("this switch has no late bucket".into());
        }
        self.idle(6000).await;
        let name = super::LATE_BUCKETS[source as usize].parse()?;
        let bucket = self.at(source).client.container(&ACCOUNT.parse()?, &name);
        let data = self.at(source).data();
        bucket.create_container().await?;
        bucket.put_object(&LATE_OBJECT.parse()?, data.clone()).await?;
        self.observer.count("buckets created around a switch");
        Ok((name, data))
    }

    async fn read_late_bucket(&self, site: Site, bucket: &ContainerName, data: &Bytes) -> Outcome {
        let account = ACCOUNT.parse()?;
        let object = LATE_OBJECT.parse()?;
        let client = &self.at(site).client;
        let read = || async { client.get_object(&account, bucket, &object).await?.bytes().await };
        if retry(&format!("reading {bucket} at the new source"), read).await? != data {
            return Err(format!("{bucket} has other data at the new source").into());
        }
        Ok(())
    }
}
