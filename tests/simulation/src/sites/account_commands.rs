//! The incident in which an operator gives any command of `cairn replication` at either site, the wrong ones too. In
//! between, clients change objects, locks, users and settings, the link is cut, and a site returns to an image of its disks
//! or to a backup of its metadata.

use super::{
    LATE_BUCKETS,
    Site::{self, A, B},
    account_switch::{MAX_PAUSE, REMOTE, WAIT},
    operator::{Operator, Order, Outcome, retry},
};
use crate::{
    buckets::signer::{SECRET, UnsignedRequest},
    invariant::{
        Invariant,
        two_writers::{self, Inventory, Promises},
    },
    workload::{ACCOUNT, ClientBugs, user_key},
};
use bytes::Bytes;
use client::{InContainer, admin::Role};
use futures::TryStreamExt;
use http::Method;
use model::{
    AccountName, ContainerLock, ErrorKind, SYSTEM_ACCOUNT, Versioning,
    sites::{AccountMirror, MirrorRole},
};
use operator::ClientExt;
use sites::orders::{Accept, Failover};
use std::{cell::Cell, time::Duration};
use tokio::time::sleep;
use transport::BoxError;

/// The bucket of the objects. They are empty, and each name is written once.
const BUCKET: &str = LATE_BUCKETS[0];

const STEPS: usize = 14;

/// Within this time, sites that reach each other agree on their roles, and gateways forget a key.
const SETTLING: Duration = Duration::from_secs(7);

/// The `--wait` of a drawn command. Its work goes on afterwards.
const SHORT_WAIT: Duration = Duration::from_secs(5);

/// How often the operator follows the advice before the sites must be equal.
const LAST_ROUNDS: usize = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Command {
    Accept,
    AcceptDiscarding,
    Failover,
    Drill,
    Switch,
    Unfence,
    Start,
    Resume,
    PromoteBucket,
    Stop,
}

impl Command {
    /// Those that are listed several times are more frequent.
    const ALL: [Self; 14] = {
        use Command::*;
        [
            Accept,
            Accept,
            Accept,
            AcceptDiscarding,
            Failover,
            Failover,
            Failover,
            Drill,
            Switch,
            Unfence,
            Start,
            Resume,
            PromoteBucket,
            Stop,
        ]
    };

    /// With a deliberate bug, only the commands that let it show.
    fn for_bugs(bugs: ClientBugs) -> &'static [Self] {
        if bugs.discards_unasked {
            &[Self::Failover, Self::AcceptDiscarding]
        } else if bugs.unfences_unasked {
            &[Self::Failover, Self::Unfence]
        } else if bugs.ignores_differences {
            &[Self::Resume]
        } else {
            &Self::ALL
        }
    }
}

/// An earlier state of a site.
enum Snapshot {
    /// The scenario has images of all its disks.
    Images,
    Backup(Vec<u8>),
}

struct Run<'a> {
    operator: &'a Operator,
    account: AccountName,
    promises: Promises,
    /// The number of names so far. Object `o-N`, user `u-N` and key `KEY-N` share the numbers.
    names: usize,
    snapshot: Option<(Site, Snapshot)>,
    is_cut: bool,
    /// Whether the operator has told a fenced site to take writes, or has ended the mirror at a site.
    has_separated: bool,
    /// For each site, whether an order to discard was waiting for a source when its mirror was last seen.
    discards: [Cell<bool>; 2],
}

impl Operator {
    pub(super) async fn give_any_commands(&self) -> Outcome {
        for site in Site::BOTH {
            self.tracker.lock()[site].is_altered = true;
        }
        let mut run = Run {
            operator: self,
            account: ACCOUNT.parse()?,
            promises: Promises::default(),
            names: 0,
            snapshot: None,
            is_cut: false,
            has_separated: false,
            discards: Default::default(),
        };
        // A return to an image from before the set-up stands for a rebuilt site.
        if self.one_in(3) {
            run.take_snapshot().await?;
        }
        let bucket = run.bucket(A)?;
        bucket.create_container().versioning(Versioning::Unlimited).await?;
        bucket.lock_container(ContainerLock { default: None }).await?;
        run.add_user(A).await?;
        self.mirror_account().await?;
        for _ in 0..STEPS {
            Box::pin(run.step()).await?;
            run.check().await?;
        }
        self.link.set_cut(false);
        run.check_one_writer().await?;
        run.check().await?;
        let notes = Box::pin(run.make_equal()).await?;
        run.check().await?;
        run.check_answers(&notes).await
    }
}

impl Run<'_> {
    fn bucket(&self, site: Site) -> Outcome<InContainer> {
        Ok(self.operator.at(site).client.container(&self.account, &BUCKET.parse()?))
    }

    fn any_site(&self) -> Site {
        Site::BOTH[self.operator.below(2)]
    }

    async fn mirror(&self, site: Site) -> Outcome<Option<AccountMirror>> {
        let sites = self.operator.at(site).client.sites();
        let mirror = retry("reading the mirror", || sites.mirror(&self.account)).await?;
        if let Some(mirror) = &mirror {
            self.discards[site as usize].set(mirror.discards);
        }
        Ok(mirror)
    }

    /// The end of a drill gives up a site's changes, and so does an order to discard that waits for a source.
    async fn keeps_changes(&self, site: Site) -> Outcome<bool> {
        Ok(self.mirror(site).await?.is_none_or(|it| it.role != MirrorRole::Drill && !it.discards))
    }

    async fn step(&mut self) -> Outcome {
        let operator = self.operator;
        for _ in 0..operator.below(4) {
            let site = self.any_site();
            let is_promised = self.keeps_changes(site).await?;
            let before = self.promises.things.clone();
            if let Err(error) = Box::pin(self.change(site)).await {
                operator.observer.note(format_args!("the change at site {site:?} fails: {error}"));
            }
            if !is_promised {
                self.promises.things = before;
            }
        }
        operator.idle(2000).await;
        match operator.below(10) {
            0 | 1 => {
                self.is_cut = !self.is_cut;
                operator.observer.note(format_args!("the link is cut: {}", self.is_cut));
                operator.link.set_cut(self.is_cut);
            }
            2 => match self.snapshot.take() {
                None => self.take_snapshot().await?,
                Some((site, snapshot)) => self.roll_back(site, snapshot).await?,
            },
            3 if !self.is_cut => self.check_one_writer().await?,
            _ => {
                let commands = Command::for_bugs(operator.options.bugs);
                let command = commands[operator.below(commands.len())];
                if operator.one_in(4) {
                    operator.order(Order::StartFaults).await;
                }
                self.give(command, self.any_site(), SHORT_WAIT).await?;
                operator.order(Order::StopFaults).await;
            }
        }
        Ok(())
    }

    /// Changes something as a client or an administrator of the account would, whatever the site's role.
    async fn change(&mut self, site: Site) -> Outcome {
        let operator = self.operator;
        let client = &operator.at(site).client;
        let number = operator.below(self.names + 1);
        match operator.below(8) {
            0..3 => self.add_object(site).await?,
            3 => {
                self.bucket(site)?.lock_object(&format!("o-{number}").parse()?).hold(true).await?;
                self.promises.things.insert(format!("the hold of o-{number}"));
            }
            4 => self.add_user(site).await?,
            5 | 6 => {
                let keys = client.access_keys().list(None).await?;
                let mut keys = Vec::from_iter(keys.into_iter().map(|key| key.id));
                keys.retain(|id| id.as_str().starts_with("KEY-"));
                let key = keys.get(operator.below(keys.len().max(1))).ok_or("there is no key")?;
                operator.observer.note(format_args!("site {site:?} revokes {key}"));
                if !self.keeps_changes(site).await? {
                    self.promises.forget_key(site, key.as_str());
                }
                if operator.one_in(3) {
                    client.access_keys().update(key, Some(false), None).await?;
                } else {
                    client.access_keys().delete(key).await?;
                }
            }
            _ => {
                self.bucket(site)?.update_container().quota(Some((1 << 30) + number as u64)).await?
            }
        }
        Ok(())
    }

    async fn add_object(&mut self, site: Site) -> Outcome {
        let name = format!("o-{}", self.names);
        self.names += 1;
        self.bucket(site)?.put_object(&name.parse()?, Bytes::new()).await?;
        self.operator.observer.note(format_args!("site {site:?} stores {name}"));
        self.promises.things.insert(format!("object {name}"));
        Ok(())
    }

    async fn add_user(&mut self, site: Site) -> Outcome {
        let (client, number) = (&self.operator.at(site).client, self.names);
        self.names += 1;
        let user = format!("{ACCOUNT}:u-{number}").parse()?;
        client.users().create(&user, Role::Reader, &user_key()).await?;
        self.operator.observer.note(format_args!("site {site:?} creates {user}"));
        self.promises.things.insert(format!("user {user}"));
        client
            .access_keys()
            .create(&user, &format!("KEY-{number}").parse()?, &SECRET.parse()?, None)
            .await?;
        Ok(())
    }

    async fn take_snapshot(&mut self) -> Outcome {
        let (operator, site) = (self.operator, self.any_site());
        // A restore replaces only one metadata node.
        let has_one_node = operator.at(site).client.cluster().map().await?.nodes.len() == 1;
        let snapshot = if has_one_node && operator.one_in(2) {
            operator.observer.note(format_args!("site {site:?} is backed up"));
            Snapshot::Backup(operator.back_up(site).await?)
        } else {
            operator.observer.note(format_args!("an image of site {site:?} is taken"));
            operator.order(Order::TakeImages(site)).await;
            Snapshot::Images
        };
        self.snapshot = Some((site, snapshot));
        Ok(())
    }

    async fn roll_back(&mut self, site: Site, snapshot: Snapshot) -> Outcome {
        let operator = self.operator;
        operator.observer.note(format_args!("site {site:?} is rolled back"));
        operator.order(Order::PowerOff(site)).await;
        self.promises.give_up(site, &self.inventory(site.other()).await?);
        if self.mirror(site.other()).await?.is_some_and(|mirror| mirror.discards) {
            self.promises.give_up(site.other(), &Inventory::default());
        }
        match snapshot {
            Snapshot::Images => {
                operator.observer.count("sites rolled back between commands");
                operator.order(Order::RollBack(site)).await;
            }
            Snapshot::Backup(backup) => {
                operator.observer.count("sites restored between commands");
                operator.order(Order::Restore(site, backup)).await;
                operator.order(Order::PowerOn(site)).await;
                operator.finish_recovery(site).await?;
            }
        }
        operator.add_remote(site).await
    }

    /// Returns whether the command has succeeded.
    async fn give(&mut self, command: Command, site: Site, wait: Duration) -> Outcome<bool> {
        let operator = self.operator;
        let account = operator.commands(site)?;
        let bugs = operator.options.bugs;
        if command == Command::AcceptDiscarding && !bugs.discards_unasked {
            self.promises.give_up(site, &self.inventory(site.other()).await?);
            self.discards[site as usize].set(true);
        }
        self.has_separated |= command == Command::Unfence && !bugs.unfences_unasked;
        let accept = |discard| Accept { remote: REMOTE, discard, plan: false, wait };
        let clock = operator.state(site).time;
        let failover =
            |is_drill| Failover { plan: false, is_drill, keeps_drill_changes: false, wait, clock };
        let outcome = match command {
            Command::Accept => Box::pin(account.accept(accept(false))).await.map(drop),
            Command::AcceptDiscarding => Box::pin(account.accept(accept(true))).await.map(drop),
            Command::Failover => Box::pin(account.failover(failover(false))).await.map(drop),
            Command::Drill => Box::pin(account.failover(failover(true))).await.map(drop),
            Command::Switch => account.switch(MAX_PAUSE, wait).await.map(drop),
            Command::Unfence => account.unfence(wait).await.map(drop),
            Command::Start => account.start(REMOTE, wait).await.map(drop),
            Command::Resume => account.resume(false, wait).await.map(drop),
            Command::Stop => account.stop(false).await.map(drop),
            Command::PromoteBucket => {
                self.bucket(site)?.replication().promote().await.map(drop).map_err(Into::into)
            }
        };
        if command == Command::Stop && self.mirror(site).await?.is_none() {
            self.has_separated = true;
            // The buckets keep the order, so that their objects back no promise.
            if self.discards[site as usize].take() {
                self.promises.give_up(site, &Inventory::default());
            }
        }
        operator.observer.note(format_args!("{command:?} at site {site:?}: {outcome:?}"));
        operator.observer.count(&format!(
            "command {command:?} {}",
            if outcome.is_ok() { "succeeds" } else { "fails" }
        ));
        Ok(outcome.is_ok())
    }

    async fn inventory(&self, site: Site) -> Outcome<Inventory> {
        let client = &self.operator.at(site).client;
        let read = || async {
            let mut inventory = Inventory::default();
            // A version is saved before it leaves its bucket, so the bucket is read first.
            self.add_objects(site, (&self.account, &BUCKET.parse()?), &mut inventory).await?;
            for store in sites::unsent::saved_buckets(client, &self.account).await? {
                self.add_objects(site, (&SYSTEM_ACCOUNT.parse()?, &store), &mut inventory).await?;
            }
            let users = client.users().list(Some(&self.account)).await?;
            inventory.things.extend(users.iter().map(|user| format!("user {}", user.name)));
            inventory.keys.extend(
                client.access_keys().list(None).await?.iter().map(|key| key.id.to_string()),
            );
            Ok::<_, BoxError>(inventory)
        };
        retry("the inventory", read).await
    }

    async fn add_objects(
        &self,
        site: Site,
        (account, bucket): (&AccountName, &model::ContainerName),
        inventory: &mut Inventory,
    ) -> Outcome {
        let listing = self.operator.at(site).client.list_objects(account, bucket).versions(true);
        let entries: Vec<_> = match listing.entries().try_collect().await {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            entries => entries?,
        };
        for entry in entries.iter().filter(|entry| !entry.marker) {
            inventory.things.insert(format!("object {}", entry.name));
            inventory.things.extend(entry.lock.hold.then(|| format!("the hold of {}", entry.name)));
        }
        Ok(())
    }

    async fn check(&mut self) -> Outcome {
        let observer = &self.operator.observer;
        let sites = [self.inventory(A).await?, self.inventory(B).await?];
        observer.report(Invariant::KeptByMirror, self.promises.check_kept(&sites));
        for site in Site::BOTH {
            observer.report(
                Invariant::StaysRevoked,
                self.promises.check_keys(site, &sites[site as usize].keys),
            );
        }
        Ok(())
    }

    async fn check_one_writer(&mut self) -> Outcome {
        sleep(SETTLING).await;
        let mut writers = 0;
        for site in Site::BOTH {
            let mirror = self.mirror(site).await?;
            let takes_part = mirror.is_some_and(|it| it.role != MirrorRole::Drill && !it.discards);
            if takes_part && self.add_object(site).await.is_ok() && self.is_mirrored(site).await? {
                writers += 1;
            }
        }
        let fault =
            (writers == 2 && !self.has_separated).then(|| "both sites take writes".to_owned());
        self.operator.observer.report(Invariant::OneWriter, fault);
        Ok(())
    }

    /// A site that has returned to a state from before the set-up has a bucket of its own, which may stay writable.
    async fn is_mirrored(&self, site: Site) -> Outcome<bool> {
        let replication = self.bucket(site)?.replication();
        let has_rule = retry("reading the rule", || replication.status()).await?.is_some();
        Ok(has_rule || retry("reading the role", || replication.site()).await?.order > 0)
    }

    /// Follows the advice of the commands until `verify --all` says EQUAL, and returns its notes.
    async fn make_equal(&mut self) -> Outcome<Vec<String>> {
        let mut last = String::new();
        for round in 0..LAST_ROUNDS {
            let source = self.choose_source().await?;
            let replica = source.other();
            // An order is the last resort.
            let discards = round >= 2
                || self.mirror(replica).await?.is_some_and(|it| it.role == MirrorRole::Drill);
            self.give(
                if discards { Command::AcceptDiscarding } else { Command::Accept },
                replica,
                WAIT,
            )
            .await?;
            let account = self.operator.commands(source)?;
            self.give(Command::Start, source, WAIT).await?;
            if discards {
                account.resume(true, WAIT).await.ok();
                // A rollback may have made a copy of a user the replica's own.
                for problem in account.mirror().await?.problems {
                    let own = problem
                        .split_once("has its own user ")
                        .and_then(|(_, rest)| rest.split_once(':'));
                    if let Some((user, _)) = own {
                        let user = format!("{ACCOUNT}:{user}").parse()?;
                        self.operator.at(replica).client.users().delete(&user).await.ok();
                    }
                }
                // The source may have only a leftover replica of a bucket.
                for bucket in [BUCKET, super::BUCKET] {
                    account
                        .client
                        .replication(&self.account, &bucket.parse()?)
                        .promote()
                        .await
                        .ok();
                }
            }
            match Box::pin(account.verify(WAIT, false)).await {
                Ok(verdict) if verdict.is_equal() => {
                    self.operator.observer.count(&format!("accounts equal in round {round}"));
                    return Ok(verdict.notes);
                }
                verdict => last = format!("{verdict:?}"),
            }
            self.operator.observer.note(format_args!("verify: {last}"));
        }
        Err(format!("the sites do not become equal: {last}").into())
    }

    /// Makes a site the source, if none is.
    async fn choose_source(&mut self) -> Outcome<Site> {
        let mut ranked = Vec::new();
        for site in Site::BOTH {
            let mirror = self.mirror(site).await?;
            let (rank, command) = match mirror.as_ref().map(|mirror| mirror.role) {
                Some(MirrorRole::Replica)
                    if mirror.is_some_and(|it| it.peer.is_some() || it.former_term.is_some()) =>
                {
                    (2, Command::Failover)
                }
                Some(MirrorRole::Replica) => (5, Command::Failover),
                Some(MirrorRole::Drill) => (3, Command::AcceptDiscarding),
                Some(MirrorRole::Fenced) => (1, Command::Unfence),
                Some(role) if role.is_switching() => (0, Command::Unfence),
                Some(_) => (0, Command::Resume),
                None => (4, Command::Start),
            };
            ranked.push((rank, command, site));
        }
        let (_, command, site) =
            ranked.into_iter().min_by_key(|(rank, ..)| *rank).ok_or("there is no site")?;
        let has_succeeded = self.give(command, site, WAIT).await?;
        if command == Command::AcceptDiscarding {
            self.give(Command::Failover, site, WAIT).await?;
        } else if command == Command::Failover && !has_succeeded {
            // A replica that has received nothing can only start a mirror of its own.
            self.give(Command::Stop, site, WAIT).await?;
        }
        Ok(site)
    }

    async fn check_answers(&self, notes: &[String]) -> Outcome {
        sleep(SETTLING).await;
        let operator = self.operator;
        let notes = if operator.options.bugs.ignores_differences { &[] } else { notes };
        let request = UnsignedRequest::new(Method::GET, "/".to_owned());
        for number in 0..self.names {
            let key = format!("KEY-{number}");
            let mut statuses = [0; 2];
            for site in Site::BOTH {
                let response =
                    retry(&key, || operator.at(site).signer.send(&key, request.clone())).await?;
                statuses[site as usize] = response.status().as_u16();
            }
            let fault = two_writers::check_answers(&key, &format!("u-{number}"), statuses, notes);
            operator.observer.report(Invariant::SameAnswers, fault);
        }
        Ok(())
    }
}
