//! The life of a cluster: it comes up, clients work while things go wrong, and all is well again.

mod members;
mod steps;
mod years;

use super::{Moment, Options, raise_after};
use crate::{
    cluster::{Cluster, Size},
    faults::Schedule,
    history::History,
    invariant::{Invariant, census, claimed, converges, counters, parts},
    observer::Observer,
    random::Rng,
    small::stragglers,
    versions::owner::Owner,
    workload::{Part, Worker},
};
use futures::future::{OptionFuture, join};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The client that brings a cluster up.
const FOUNDER: &str = "founder";

/// The client that looks at everything when faults have stopped.
const LAST: &str = "last";

/// The client that has everything repaired in the end.
const OPERATOR: &str = "operator";

/// The client that raises the level while the others work.
const UPGRADER: &str = "upgrader";

/// The client that delivers late PUTs.
const COURIER: &str = "courier";

/// The worker that has the key of the daemons, and so reads packs by itself.
const TRUSTED: &str = "client-1";

/// How long the cluster may take to come up.
const START: Duration = Duration::from_secs(60);

/// How long clients may take to finish their requests once faults have stopped.
const FINISH: Duration = Duration::from_secs(240);

/// When faults have stopped, what they held up still takes so long: an operation on a slow disk, on
/// which the start of a server may wait.
const CALM: Duration = Duration::from_secs(4);

/// How long an aimed fault waits for its stage after the clients are done: packers go on.
const AFTERMATH: Duration = Duration::from_millis(1500);

/// How long everything may take to become quiet, when faults have stopped.
const SETTLE: Duration = Duration::from_secs(300);

/// How often the stores are read to see whether all is quiet: a multiple of a tick.
const LOOK_MILLIS: u128 = 50;

/// One of so many seeds has notifications. They last longer: the lease of a gateway that crashed during
/// a delivery must end first.
const NOTIFYING: u64 = 4;

/// One of so many seeds ends with PUTs that were held back for [`HELD`].
const STRAGGLING: u64 = 5;

/// Longer than a partition keeps its answers.
const HELD: Duration = Duration::from_secs(11 * 60);

/// While a dense run with one metadata node settles, clocks gain so much with each look. Several nodes
/// would take that for wrong clocks, and none would lead.
const GAIN: Duration = Duration::from_millis(400);

/// Counts the clients that are done.
type Flag = Arc<Mutex<u32>>;

pub(super) fn live(
    seed: u64,
    options: &Options,
    observer: &Observer,
    history: &History,
    simulated: &mut Duration,
) -> Result<(), String> {
    let mut rng = Rng::new(seed);
    let size = options.size.clone().unwrap_or_else(|| Size {
        metas: if options.dense && !rng.one_in(3) { 1 } else { 3 },
        volumes: (0..4).map(|_| 1 + rng.below(2)).collect(),
        gateways: options.owners as usize,
    });
    let mut cluster = Cluster::new(&size, options, &rng, observer);
    let mut life =
        Life { cluster: &mut cluster, options, history, rng: rng.clone(), simulated, month: 0 };
    life.start(raise_after(seed, options).is_none())?;
    if options.members {
        return life.change_and_restore();
    }
    if options.steps {
        return life.crash_at_each_step(seed);
    }
    if options.months > 0 {
        return life.age();
    }
    life.work(raise_after(seed, options), seed.is_multiple_of(NOTIFYING))?;
    life.finish()?;
    if seed % STRAGGLING == 1 {
        life.straggle()?;
    }
    Ok(())
}

struct Life<'a, 'b> {
    cluster: &'a mut Cluster<'b>,
    options: &'a Options,
    history: &'a History,
    rng: Rng,
    simulated: &'a mut Duration,
    /// From 1 on, in a life that has months.
    month: u32,
}

impl Life<'_, '_> {
    /// Steps until something holds.
    fn until(
        &mut self,
        what: &str,
        within: Duration,
        schedule: &mut Option<&mut Schedule>,
        mut holds: impl FnMut(&mut Cluster<'_>) -> bool,
    ) -> Result<(), String> {
        let end = self.cluster.elapsed() + within;
        while !holds(self.cluster) {
            if self.cluster.elapsed() > end {
                return Err(format!("{what} did not come about within {within:?}"));
            }
            if self.options.only.is_some() && !self.cluster.site.observer.violations().is_empty() {
                return Err("the checker has fired".to_owned());
            }
            self.cluster.step().map_err(|error| error.to_string())?;
            *self.simulated = self.cluster.elapsed();
            let gone = std::mem::take(&mut *self.cluster.site.gone.lock());
            gone.iter().for_each(|name| self.cluster.retire(name));
            let mut ended = std::mem::take(&mut *self.cluster.site.ended.lock());
            ended.retain(|machine| !self.cluster.is_refused(machine));
            if let Some(schedule) = schedule {
                for machine in ended {
                    schedule.ended(self.cluster, &machine);
                }
            } else {
                ended.iter().for_each(|machine| self.cluster.start(machine));
            }
        }
        Ok(())
    }

    fn meddle(&mut self, moment: Moment) {
        if let Some(meddle) = &self.options.meddle {
            meddle(moment, self.cluster);
        }
    }

    fn worker(&mut self, name: &str) -> Result<Worker, String> {
        let part = match name {
            FOUNDER | UPGRADER | COURIER | TRUSTED => Part::Operator,
            LAST => Part::LastLook,
            _ if name.starts_with(OPERATOR) => Part::Operator,
            _ => Part::User,
        };
        let site = self.cluster.site.clone();
        let worker = Worker::new(
            name,
            &site,
            self.history.clone(),
            self.rng.fork(name),
            self.options.mischief,
            part,
        );
        self.cluster.clients.push(name.to_owned());
        worker.map_err(|error| error.to_string())
    }

    /// The owner that works on the host of the nth client, if there are so many.
    fn owner(&self, name: &str, n: u32) -> Result<Option<Owner>, String> {
        let new = || Owner::new(name, &self.cluster.site, &self.rng, self.options.mischief);
        (n < self.options.owners).then(new).transpose().map_err(|error| error.to_string())
    }

    /// Has a client do something; the flag counts those that are done.
    fn client<F>(
        &mut self,
        name: &str,
        done: &Flag,
        work: impl FnOnce(Worker) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (work, done) = (work(self.worker(name)?), done.clone());
        self.cluster.sim.client(name.to_owned(), async move {
            work.await?;
            *done.lock() += 1;
            Ok(())
        });
        Ok(())
    }

    /// The cluster comes up, in peace.
    fn start(&mut self, raised: bool) -> Result<(), String> {
        let done = Flag::default();
        let volumes = self.cluster.volumes();
        let observer = self.cluster.site.observer.clone();
        observer.ledger().raising = raised;
        self.client(FOUNDER, &done, |worker| async move {
            if raised {
                worker.raise().await;
                worker.create_keys(&observer).await?;
            }
            worker.prepare(volumes).await
        })?;
        self.until("a cluster", START, &mut None, |_| *done.lock() == 1)?;
        self.meddle(Moment::Up);
        Ok(())
    }

    /// Clients work, and things go wrong.
    fn work(&mut self, raise_after: Option<Duration>, notifies: bool) -> Result<(), String> {
        let done = Flag::default();
        let Options { mut clients, operations, requests, script, menu, .. } = *self.options;
        for n in 0..clients {
            let name = format!("client-{}", self.month * self.options.clients + n);
            let owner = OptionFuture::from(
                self.owner(&name, n)?.map(|it| it.work(script, requests, notifies)),
            );
            self.client(&name, &done, |worker| async move {
                join(worker.work(operations), owner).await;
                Ok(())
            })?;
        }
        if let Some(delay) = raise_after {
            clients += 1;
            let observer = self.cluster.site.observer.clone();
            self.client(UPGRADER, &done, |worker| async move {
                tokio::time::sleep(delay).await;
                observer.ledger().raising = true;
                worker.raise().await;
                observer.note(format_args!("the level is raised"));
                worker.create_keys(&observer).await
            })?;
        }
        let now = self.cluster.elapsed();
        let mut schedule =
            Schedule::new(menu, &self.options.aims, self.rng.fork("faults"), self.cluster);
        // Faults go on for as long as most of the work would take without them.
        let chaos = now + Duration::from_millis(u64::from(operations) * 600);
        let mut worked = now;
        while self.cluster.elapsed() < chaos {
            if *done.lock() < clients {
                worked = self.cluster.elapsed();
            } else if !schedule.is_aiming() || self.cluster.elapsed() > worked + AFTERMATH {
                break;
            }
            schedule.step(self.cluster);
            self.until("a step", START, &mut Some(&mut schedule), step())?;
        }
        schedule.heal(self.cluster);
        self.cluster.site.observer.note(format_args!("faults stop"));
        self.until("the end of the clients' work", FINISH, &mut None, |_| *done.lock() == clients)
    }

    /// Everything must be well again.
    fn finish(&mut self) -> Result<(), String> {
        self.meddle(Moment::Done);
        let calm = self.cluster.elapsed() + CALM;
        self.until("calm", START, &mut None, |cluster| cluster.elapsed() >= calm)?;
        self.history.last_look();
        let done = Flag::default();
        let owner = OptionFuture::from(self.owner(LAST, 0)?.map(Owner::look_at_all));
        self.client(LAST, &done, |worker| async move {
            join(worker.look_at_all(), owner).await;
            Ok(())
        })?;
        self.until("the last look", FINISH, &mut None, |_| *done.lock() == 1)?;
        self.meddle(Moment::Looked);
        let done = Flag::default();
        // After months of care by the workers alone, no volume is left to give up.
        let lost =
            if self.month == 0 { self.cluster.site.observer.lost_volumes() } else { Vec::new() };
        let given_up = lost.clone();
        self.client(OPERATOR, &done, |worker| async move { worker.repair_all(&given_up).await })?;
        self.until("a look at every chunk", FINISH, &mut None, |_| *done.lock() == 1)?;
        let unquiet = |cluster: &Cluster<'_>| converges::check(&cluster.counting(), &lost);
        let races = self.options.dense && self.cluster.metas().len() == 1;
        let quiet = |cluster: &mut Cluster<'_>| {
            let looks = cluster.elapsed().as_millis().is_multiple_of(LOOK_MILLIS);
            if looks && races {
                cluster.advance_clocks(GAIN);
            }
            looks && unquiet(cluster).is_none()
        };
        let within = if races { SETTLE / 4 } else { SETTLE };
        let settled = self.until("quiet", within, &mut None, quiet);
        if let Some(what) = converges::hashes(&self.cluster.counting()) {
            self.cluster.site.observer.violated(Invariant::Replicas, what);
        }
        if settled.is_ok() {
            self.meddle(Moment::Quiet);
            let (machines, observer) = (self.cluster.counting(), &self.cluster.site.observer);
            let attempts = observer.ledger().attempts.clone();
            for (invariant, fault) in [
                (Invariant::Converges, counters::check(&machines)),
                (Invariant::Converges, census::check(&machines, observer)),
                (Invariant::Parts, parts::check(&machines, observer)),
                (Invariant::Claimed, claimed::check(&machines, &attempts)),
            ] {
                if let Some(fault) = fault {
                    observer.violated(invariant, fault);
                }
            }
        }
        settled.map_err(|error| format!("{error}: {}", unquiet(self.cluster).unwrap_or_default()))
    }

    /// Minutes pass, the partition forgets its answers, and early PUTs arrive once more.
    fn straggle(&mut self) -> Result<(), String> {
        self.cluster.advance_clocks(HELD);
        let (done, site) = (Flag::default(), self.cluster.site.clone());
        let (now, redates) =
            (self.cluster.machines[0].clock().micros(), self.options.mischief.redates);
        self.client(COURIER, &done, |worker| async move {
            worker.stir().await?;
            stragglers::deliver(&site, now, redates).await?;
            Ok(())
        })?;
        self.until("an answer to late PUTs", FINISH, &mut None, |_| *done.lock() == 1)
    }
}

/// Holds after one step.
fn step() -> impl FnMut(&mut Cluster<'_>) -> bool {
    let mut steps = 0;
    move |_| {
        steps += 1;
        steps > 1
    }
}
