//! The operator of both sites: the steps from which the incidents are composed.

use super::{
    BUCKET, DiskLoss, NAMES, Site,
    bucket::{BucketState, Objects},
    data::StoredVersions,
    link::{SiteLink, remote_name},
    tracker::SiteTracker,
    writer::{Write, Writer, with_customer_key},
};
use crate::{
    buckets::signer::{SECRET, Signer, UnsignedRequest},
    invariant::{Invariant, caught_up, rewound, true_verdict::Verdict},
    machine::ClusterContext,
    observer::Observer,
    random::Rng,
    run::{Options, RunPhase},
    versions::swift::format_id,
    workload::{ACCOUNT, ClientRole, OWNER, connect, user_key},
};
use client::{
    SyncData,
    admin::{Replication, Role},
};
use futures::{
    TryStreamExt,
    future::{join_all, try_join, try_join_all},
};
use http::Method;
use model::{
    ChangesQuery, Comparison, ContainerLock, CurrentVersion, PauseReason, Peer, ReplicationMode,
    ReplicationRule, Version, VersionAttributes, VersionPosition, Versioning, Which,
};
use operator::ClientExt;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    fmt::Debug,
    sync::{Arc, mpsc::Sender},
    time::Duration,
};
use tokio::time::{Instant, sleep};
use transport::BoxError;

/// How long the operator waits for anything.
const PATIENCE: Duration = Duration::from_secs(90);

/// The pause between attempts. It is longer than a tick.
const PAUSE: Duration = Duration::from_millis(100);

/// The result of a step. An error ends the run as a violation.
pub type Outcome<T = ()> = Result<T, BoxError>;

/// Something that the operator needs done to the simulation, between two ticks.
pub enum Order {
    /// Injects faults for some seconds.
    StartFaults,
    /// Undoes all faults.
    StopFaults,
    /// Calls the test's hook.
    Hook(RunPhase),
    /// Cuts the power of a site.
    PowerOff(Site),
    /// Starts all machines of a site.
    PowerOn(Site),
    /// Replaces a site's only metadata node with one that is restored from this backup. The gateways keep running.
    Restore(Site, Vec<u8>),
    /// Takes images of a site's disks.
    TakeImages(Site),
    /// Restarts the site from those images.
    RollBack(Site),
    /// Has each site lose more disks than its parity covers.
    LoseDisks([DiskLoss; 2]),
}

/// The operator, with the clients of both sites.
pub struct Operator {
    pub(super) options: Options,
    pub(super) observer: Observer,
    pub(super) tracker: Arc<Mutex<SiteTracker>>,
    pub(super) link: SiteLink,
    /// The kinds of writes in this seed.
    pub(super) writes: Vec<Write>,
    sites: [Writer; 2],
    second_observer: Observer,
    orders: Sender<Order>,
}

/// Repeats a call until it succeeds.
pub(super) async fn retry<T, E: Debug, F: IntoFuture<Output = Result<T, E>>>(
    what: &str,
    call: impl Fn() -> F,
) -> Outcome<T> {
    let end = Instant::now() + PATIENCE;
    loop {
        match call().await {
            Ok(reply) => return Ok(reply),
            Err(error) if Instant::now() > end => {
                return Err(format!("{what} fails: {error:?}").into());
            }
            Err(_) => sleep(PAUSE).await,
        }
    }
}

impl Operator {
    /// Creates the operator of two clusters.
    pub fn new(
        [a, b]: &[ClusterContext; 2],
        options: &Options,
        rng: &Rng,
        tracker: Arc<Mutex<SiteTracker>>,
        orders: Sender<Order>,
    ) -> Outcome<Self> {
        let writer = |context, rng: Rng| -> Outcome<_> {
            let client = connect(context, &rng, ClientRole::Operator)?;
            let bucket = client.container(&ACCOUNT.parse()?, &BUCKET.parse()?);
            Ok(Writer { client, bucket, signer: Signer::new(context, rng) })
        };
        Ok(Self {
            options: options.clone(),
            observer: a.observer.clone(),
            tracker,
            link: a.link.clone().ok_or("the sites have no link")?,
            writes: Vec::new(),
            sites: [writer(a, rng.fork("site A"))?, writer(b, rng.fork("site B"))?],
            second_observer: b.observer.clone(),
            orders,
        })
    }

    pub(super) fn at(&self, site: Site) -> &Writer {
        &self.sites[site as usize]
    }

    pub(super) fn replication(&self, site: Site) -> Replication {
        self.at(site).bucket.replication()
    }

    pub(super) fn state(&self, site: Site) -> BucketState {
        self.tracker.lock()[site].state.clone()
    }

    /// The observer that knows a site's volumes.
    pub(super) fn observer_at(&self, site: Site) -> &Observer {
        [&self.observer, &self.second_observer][site as usize]
    }

    /// Decodes a site's versions from its disks.
    pub(super) fn stored(&self, site: Site) -> StoredVersions {
        self.state(site).data.decode(self.observer_at(site))
    }

    pub(super) fn below(&self, bound: usize) -> usize {
        self.sites[0].signer.below(bound as u64) as usize
    }

    pub(super) fn one_in(&self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub(super) async fn idle(&self, max_millis: usize) {
        sleep(Duration::from_millis(self.below(max_millis) as u64)).await;
    }

    /// Gives an order, and waits until it is carried out.
    pub(super) async fn order(&self, order: Order) {
        self.orders.send(order).ok();
        sleep(PAUSE / 2).await;
    }

    /// Waits until a condition holds for the buckets of a source and of the other site.
    pub(super) async fn until(
        &self,
        goal: &str,
        source: Site,
        condition: impl Fn(&BucketState, &BucketState) -> bool,
    ) -> Outcome {
        self.observer.note(format_args!("the operator waits for {goal}"));
        let poll = || async {
            let tracker = self.tracker.lock();
            condition(&tracker[source].state, &tracker[source.other()].state)
                .then_some(())
                .ok_or(())
        };
        if retry(goal, poll).await.is_ok() {
            return Ok(());
        }
        let query = ChangesQuery { failed: true, limit: 1, ..ChangesQuery::default() };
        let failed = self.replication(source).changes(&query).await;
        let BucketState { source: status, entries, .. } = self.state(source);
        let replica = self.state(source.other()).replica;
        let state = format!("failed {failed:?}, {status:?}, {replica:?}, {entries:?}");
        Err(format!("timed out waiting for {goal}: {state}").into())
    }

    /// Waits for a site to start, and creates its user, access key and bucket. Without `versioning`, an account
    /// mirror creates them.
    pub(super) async fn set_up(&self, site: Site, versioning: Option<Versioning>) -> Outcome {
        let Writer { client, bucket, .. } = self.at(site);
        let (cluster, user) = (client.cluster(), OWNER.parse()?);
        loop {
            let volumes = retry("the start", || cluster.volumes()).await?;
            if volumes.iter().filter(|volume| volume.takes_chunks()).count() >= 4 {
                break;
            }
            sleep(PAUSE).await;
        }
        if let Some(versioning) = versioning {
            client.create_account(&ACCOUNT.parse()?).await?;
            client.users().create(&user, Role::Admin, &user_key()).await?;
            client.access_keys().create(&user, &ACCOUNT.parse()?, &SECRET.parse()?, None).await?;
            retry("creating the bucket", || bucket.create_container().versioning(versioning))
                .await?;
        }
        Ok(())
    }

    /// Stores versions with foreign ids at the first site, as an import does.
    pub(super) async fn import(&self, lock: Option<ContainerLock>) -> Outcome {
        let replica = self.replication(Site::A);
        self.tracker.lock()[Site::A].is_altered = true;
        self.accept(Site::A, false).await?;
        let (session, _) =
            replica.open(Peer::named(b"old"), false, Versioning::Unlimited, lock).await?;
        let long_ago = self.state(Site::A).time - 1_000_000_000;
        for number in 0..4 {
            let time = long_ago + 1000 * number;
            let mut attributes = VersionAttributes {
                version: Version(time),
                created: time,
                modified: time,
                ..Default::default()
            };
            attributes.description.media_type = "text/plain".to_owned();
            attributes.foreign.id = Some(format!("foreign-{number}"));
            let data = SyncData::Source(self.at(Site::A).data().into());
            let data = if self.one_in(4) { SyncData::Marker } else { data };
            let name = NAMES[self.below(3)].parse()?;
            let sync = replica.session(session).sync(&name, Vec::new(), CurrentVersion::Newest);
            sync.write(attributes, data).md5(true).await?;
        }
        replica.promote().await?;
        self.tracker.lock()[Site::A].is_altered = false;
        Ok(())
    }

    /// Has each client write `count` times, with pauses.
    pub(super) async fn write(&self, site: Site, count: u32, max_pause_millis: usize) {
        let client = async |_| {
            for _ in 0..count {
                self.idle(max_pause_millis).await;
                let write = self.writes[self.below(self.writes.len())];
                match self.at(site).write(write, &self.state(site)).await {
                    Ok(()) => self.observer.count(&format!("write {write:?}")),
                    Err(error) => {
                        self.observer.note(format_args!("write {write:?} fails: {error}"))
                    }
                }
            }
        };
        join_all((0..self.options.clients).map(client)).await;
    }

    pub(super) async fn accept(&self, site: Site, discard: bool) -> Outcome {
        let (replica, user) = (self.replication(site), OWNER.parse()?);
        retry("accept", || replica.accept(&user, discard)).await.map(drop)
    }

    pub(super) async fn start(&self, source: Site, mode: ReplicationMode) -> Outcome {
        let remote = remote_name(source.other(), mode);
        let rule = ReplicationRule::new(remote, BUCKET.to_owned(), String::new());
        let source = self.replication(source);
        retry("start", || source.start(rule.clone())).await.map(drop)
    }

    /// Promotes the second site. Returns the time up to which it is complete, if that is known.
    pub(super) async fn promote(&self) -> Outcome<Option<u64>> {
        let promote = || async {
            match self.replication(Site::B).promote().await {
                Err(error) if error.replica_refusal().is_some() => Ok(None),
                result => result.map(|status| status.complete_up_to),
            }
        };
        retry("promote", promote).await
    }

    pub(super) async fn back_up(&self, site: Site) -> Outcome<Vec<u8>> {
        let cluster = self.at(site).client.cluster();
        let pieces =
            retry("the backup", || async { cluster.backup().await?.try_collect::<Vec<_>>().await });
        Ok(pieces.await?.concat())
    }

    pub(super) async fn finish_recovery(&self, site: Site) -> Outcome {
        let cluster = self.at(site).client.cluster();
        let finish = || async {
            sleep(4 * PAUSE).await;
            cluster.finish_recovery(true).await
        };
        retry("the recovery", finish).await.map(drop)
    }

    /// Waits until the first site's job pauses.
    pub(super) async fn await_pause(&self, reason: PauseReason) -> Outcome {
        let paused = |source: &BucketState| source.source.as_ref()?.paused;
        let goal = format!("a pause as {reason:?}");
        self.until(&goal, Site::A, |source, _| paused(source) == Some(reason)).await
    }

    /// Lets the first site's job remove what only the replica has.
    pub(super) async fn discard_newer_data(&self) -> Outcome {
        self.tracker.lock()[Site::A].is_outdated = self.options.bugs.discards_unasked;
        let source = self.replication(Site::A);
        retry("resume", || source.resume(true)).await.map(drop)
    }

    /// Stops the faults, and waits until a source has sent everything.
    pub(super) async fn settle(&self, source: Site) -> Outcome {
        self.order(Order::StopFaults).await;
        self.until("an empty queue", source, |source, target| {
            source.is_settled()
                && (target.replica.is_none() || source.is_mirrored_to(target))
                && !self.link.has_late_requests()
        })
        .await
    }

    /// Requests a comparison, and returns its result.
    pub(super) async fn verify(&self, site: Site) -> Outcome<Comparison> {
        Ok(self.compare(site, false).await?.comparison)
    }

    /// The same, with the verdict. With `reads_data`, both sites also read their data.
    pub(super) async fn compare(&self, site: Site, reads_data: bool) -> Outcome<Verdict> {
        let source = self.replication(site);
        let request = || async {
            if reads_data { source.verify_data().await } else { source.verify().await }
        };
        let status = retry("verify", request).await?;
        let number = status.comparison.or(status.compared).ok_or("verify started nothing")?.number;
        let result = |source: &BucketState| {
            Verdict::of(source.source.as_ref()?).filter(|it| it.comparison.number >= number)
        };
        self.until("a comparison", site, |source, _| result(source).is_some()).await?;
        Ok(result(&self.state(site)).ok_or("the comparison is gone")?)
    }

    /// Checks that the target catches up, by a comparison and by reading from both sites. The versions in `lost` are not
    /// read, and excuse the comparison.
    pub(super) async fn prove_equal(
        &self,
        source: Site,
        mode: ReplicationMode,
        lost: &BTreeSet<VersionPosition>,
    ) -> Outcome {
        // A copy has no session, so a PUT that was given up can still land at its target. A comparison corrects that.
        let mut may_correct = mode == ReplicationMode::Copy && self.options.has_faults();
        loop {
            self.settle(source).await?;
            let objects = self.state(source).objects;
            let mut readable = objects.clone();
            for at in lost {
                readable.entry(at.name.clone()).or_default().versions.remove(&at.version);
            }
            let (comparison, reads) =
                tokio::join!(self.verify(source), self.compare_reads(source, mode, &readable));
            // A write can take effect after its client has given up.
            if objects == self.state(source).objects {
                if lost.is_empty()
                    && let Some(fault) = caught_up::check_comparison(&comparison?, None)
                {
                    if std::mem::take(&mut may_correct) {
                        continue;
                    }
                    return Err(fault.into());
                }
                return reads;
            }
        }
    }

    async fn compare_reads(
        &self,
        source: Site,
        mode: ReplicationMode,
        objects: &Objects,
    ) -> Outcome {
        let mut paths = Vec::new();
        for (name, object) in objects {
            for facts in object.versions.values() {
                let VersionAttributes { version, null, foreign, .. } = &facts.attributes;
                let which = if *null { Which::Null } else { Which::Number(*version) };
                let id = foreign.id.clone().or(format_id(which)).unwrap_or_default();
                match &facts.data {
                    Some(data) if data.drained => {}
                    Some(_) if object.visible() == Some(facts) => {
                        paths.push(format!("/{BUCKET}/{name}"))
                    }
                    Some(_) if mode == ReplicationMode::Mirror => {
                        paths.push(format!("/{BUCKET}/{name}?versionId={id}"));
                    }
                    _ => {}
                }
            }
        }
        let compare = async |path: String| {
            let (path, request) = (&path, &UnsignedRequest::new(Method::GET, path.clone()));
            let get = |site| {
                retry(path, move || async move {
                    let signer = &self.at(site).signer;
                    match signer.send(ACCOUNT, request.clone()).await? {
                        response if response.status() != 400 => Ok(response),
                        _ => signer.send(ACCOUNT, with_customer_key(request.clone())).await,
                    }
                })
            };
            let mut responses = <[_; 2]>::from(try_join(get(source), get(source.other())).await?);
            // The comparison of a copy does not cover tags.
            for response in responses.iter_mut().filter(|_| self.link.has_delayed_tags(path)) {
                response.headers_mut().remove("x-amz-tagging-count");
            }
            self.observer.count("versions read at both sites");
            caught_up::check_reads(path, mode, &responses).map_or(Ok(()), |fault| Err(fault.into()))
        };
        try_join_all(paths.into_iter().map(compare)).await.map(drop)
    }

    /// Rewinds a site to a time at which the bucket held `wanted`. Returns the arguments that undo the rewind.
    pub(super) async fn rewind(
        &self,
        site: Site,
        (time, wanted): (u64, Objects),
    ) -> Outcome<(u64, Objects)> {
        let (account, container) = (ACCOUNT.parse()?, BUCKET.parse()?);
        let time = time - if self.options.bugs.rewinds_too_far { 1000 } else { 0 };
        let plan = || self.at(site).client.rewind_container(&account, &container, time);
        let (before, began) = (self.state(site).objects, retry("the plan", plan).await?.began);
        let apply = || async {
            match plan().began(began).apply().await {
                Ok(report) if report.failed == 0 => Ok(report),
                interrupted => Err(interrupted),
            }
        };
        let report = retry("the rewind", apply).await?;
        self.observer.count(&format!("rewinds at site {site:?}"));
        let fault = rewound::check(&wanted, &before, &self.state(site).objects);
        self.observer.report(Invariant::Rewound, fault.map(|fault| format!("{fault}: {report:?}")));
        Ok((began, before))
    }
}
