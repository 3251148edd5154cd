//! The operator of the scenario of replica sets.

use super::{
    ACCOUNT, CONTAINERS, WorkloadClient,
    network::{CENSUS_TIMEOUT, WITNESS, spread_account},
    operator::{PAUSE, retry_until_ok},
    with_timeout,
};
use crate::{
    invariant::{Invariant, all_partitions},
    random::Rng,
};
use bytes::Bytes;
use client::{
    AccountName, ContainerName, Error, ErrorKind, ObjectName, PolicyName, types::DocumentKind,
};
use futures::{TryStreamExt, future::join_all};
use model::{ContainerId, Failures, PartitionId, PartitionTable};
use operator::{ClientExt, GoalRequest, SetOrder};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a request may be refused, for example because a node is off.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(30);

/// More than a log grows between two snapshots.
const FILLER_BYTES: u64 = 50_000;

/// Longer than the interval at which a node considers snapshots and purges its logs.
const SNAPSHOT_ROUND: Duration = Duration::from_millis(1100);

/// An object outside the history, alone in its container. The object's data is the container's name.
#[derive(Clone)]
pub struct Witness {
    /// The container's partition.
    pub partition: PartitionId,
    account: AccountName,
    container: ContainerName,
    name: ObjectName,
}

impl Witness {
    /// One witness for each partition.
    pub fn of_each(partitions: u32) -> Result<Vec<Self>, Error> {
        let (account, containers) = spread_account(WITNESS, partitions)?;
        let name: ObjectName = WITNESS.parse()?;
        let witnesses = (1..).zip(containers).map(|(number, container)| Self {
            partition: PartitionId(number),
            account: account.clone(),
            container,
            name: name.clone(),
        });
        Ok(witnesses.collect())
    }

    fn data(&self) -> Bytes {
        self.container.to_string().into()
    }
}

/// Picks a partition that the workload uses.
pub fn pick_busy_partition(partitions: u32, rng: &mut Rng) -> Result<PartitionId, Error> {
    let (container, ..) = CONTAINERS[rng.below(CONTAINERS.len() as u64) as usize];
    let id = ContainerId::of(&ACCOUNT.parse()?, &container.parse()?);
    Ok(PartitionTable::even(partitions).partition_of(id.slot()))
}

/// Retries a call for a limited time, so that a lasting refusal shows its reason.
async fn retry_for_a_while<T, E>(call: impl AsyncFn() -> Result<T, E>) -> Result<T, E> {
    let end = Instant::now() + REFUSAL_TIMEOUT;
    loop {
        match call().await {
            Err(_) if Instant::now() < end => sleep(PAUSE).await,
            result => return result,
        }
    }
}

fn containers_of(witnesses: &[Witness]) -> Vec<ContainerName> {
    witnesses.iter().map(|witness| witness.container.clone()).collect()
}

impl WorkloadClient {
    /// Repeats an order until the cluster accepts it.
    pub async fn order(&self, order: SetOrder) -> Result<(), Error> {
        let cluster = self.client.cluster();
        self.history.observer().note(format_args!("the operator orders {order:?}"));
        let removes = matches!(order, SetOrder::Remove(_));
        let send = async || match cluster.change_sets(order).await {
            // An earlier attempt has removed the set.
            Err(error) if removes && error.kind() == ErrorKind::NotFound => Ok(()),
            result => result.map(drop),
        };
        retry_for_a_while(send).await
    }

    /// The cluster's own report of its sets, and of what each move waits for.
    pub async fn describe_sets(&self) -> Vec<String> {
        match with_timeout(self.client.cluster().sets()).await {
            Ok(report) => {
                let sets = report.sets.iter().map(|set| format!("{set:?}"));
                sets.chain(report.moves.iter().map(|moving| format!("{moving:?}"))).collect()
            }
            Err(error) => vec![format!("the cluster does not report its sets: {error}")],
        }
    }

    /// Causes two snapshots of each witness's partition, after which its log is purged.
    pub async fn fill_logs(&self, witnesses: &[Witness]) {
        let fill = async |witness: Witness| {
            let Witness { account, container, name, .. } = &witness;
            for _ in 0..2 {
                let data = self.data_of_size(FILLER_BYTES);
                retry_until_ok(|| self.client.put_object(account, container, name, data.clone()))
                    .await;
                sleep(SNAPSHOT_ROUND).await;
            }
        };
        join_all(witnesses.iter().cloned().map(fill)).await;
        sleep(SNAPSHOT_ROUND).await;
    }

    /// Stores a witness, and creates its container if necessary.
    pub async fn store_witness(&self, witness: &Witness, policy: &str) -> Result<(), Error> {
        let Witness { account, container, name, .. } = witness;
        let policy: PolicyName = policy.parse()?;
        let put = || self.client.put_object(account, container, name, witness.data());
        retry_for_a_while(async || put().policy(policy.clone()).await).await.map(drop)
    }

    /// Checks that a restore has kept a witness.
    pub async fn check_restored(&self, witness: &Witness) {
        let Witness { partition, account, container, name } = witness;
        let read = async || -> Result<Vec<u8>, Error> {
            self.collect(self.client.get_object(account, container, name).await?).await
        };
        let found = retry_for_a_while(read).await;
        if !found.as_ref().is_ok_and(|data| witness.data() == *data) {
            let message = format!("the restore has lost a write in p{partition}: {found:?}");
            self.history.observer().report_violation(Invariant::AllPartitions, message);
        }
    }

    /// Has the chunk servers verify a witness's chunks.
    pub async fn repair_witness(&self, witness: &Witness) -> Result<(), Error> {
        self.repair(&witness.account, witness.container.as_str(), &[]).await
    }

    /// Gives a witness's container a lifecycle job, which stays due because no gateway runs.
    pub async fn create_job(&self, witness: &Witness) {
        let Witness { account, container, .. } = witness;
        retry_until_ok(|| self.client.create_container(account, container)).await;
        let created = retry_until_ok(|| self.client.show_container(account, container)).await;
        let rules = || Some(b"rules".to_vec());
        retry_until_ok(|| self.client.put_document(&created, DocumentKind::Lifecycle, rules()))
            .await;
    }

    /// Describes what the list of all jobs lacks, unless the list fails.
    pub async fn find_unlisted_job(&self, witnesses: &[Witness]) -> Option<String> {
        let jobs = self.client.jobs().page(None).await.ok()?;
        self.history.observer().count("lists of jobs compared");
        all_partitions::check_jobs("all jobs", &jobs, &containers_of(witnesses))
    }

    /// Checks that the list of due jobs, which may be stale, comes to have those of `witnesses`.
    pub async fn check_due_jobs(&self, witnesses: &[Witness]) {
        let check = async || -> Result<(), String> {
            let jobs = self.client.jobs().due(100).await;
            let jobs = jobs.map_err(|error| format!("cannot list the due jobs: {error}"))?;
            all_partitions::check_jobs("due jobs", &jobs, &containers_of(witnesses))
                .map_or(Ok(()), Err)
        };
        let fault = retry_for_a_while(check).await.err();
        self.history.observer().report(Invariant::AllPartitions, fault);
    }

    /// Stores witnesses as a tenant would, for whom a quota of the account would count.
    pub async fn store_as_tenant(&self, witnesses: &[Witness]) -> Result<(), Error> {
        let client = self.client.within_quotas();
        for witness in witnesses {
            let Witness { account, container, name, .. } = witness;
            let put = async || client.put_object(account, container, name, witness.data()).await;
            retry_for_a_while(put).await?;
            self.history.observer().count("writes without a set");
        }
        Ok(())
    }

    /// Whether one attempt at a backup succeeds.
    pub async fn can_back_up(&self) -> bool {
        let cluster = self.client.cluster();
        let backup = async { cluster.backup().await?.try_collect::<Vec<_>>().await };
        let Err(error) = with_timeout(backup).await else { return true };
        self.history.observer().note(format_args!("the backup fails: {error}"));
        self.history.observer().count("backups refused");
        false
    }

    /// Whether health takes a goal of this many failed hosts for possible.
    pub async fn may_lose_hosts(&self, hosts: u8) -> bool {
        let cluster = self.client.cluster();
        let survey = retry_until_ok(|| cluster.count(CENSUS_TIMEOUT)).await;
        if self.bugs.counts_voters_together {
            return survey.map.nodes.len() > 2 * usize::from(hosts);
        }
        let mut request = GoalRequest::default();
        request.failures = Some(Failures { hosts, disks: 0 });
        request.force = true;
        let Err(refusal) = survey.goal_plan(&request) else { return true };
        let error = refusal.error;
        self.history.observer().note(format_args!("the goal is refused: {error}"));
        if error.to_string().contains("metadata nodes") {
            self.history.observer().count("goals refused for lack of voters");
        }
        false
    }

    /// The metadata nodes among `running` that the console or the command line allows to stop.
    pub async fn nodes_that_may_stop(&self, mut running: Vec<String>) -> Vec<String> {
        let cluster = self.client.cluster();
        let survey = retry_until_ok(|| cluster.count(CENSUS_TIMEOUT)).await;
        let keeps_overall_majority = 2 * (running.len() - 1) > survey.map.nodes.len();
        if self.bugs.counts_voters_together && keeps_overall_majority {
            return running;
        }
        let sets = retry_until_ok(|| cluster.sets()).await;
        running.retain(|host| {
            let verdicts = [survey.may_stop(host), survey.may_stop_with_sets(host, &[], &sets)];
            self.history.observer().note(format_args!("{verdicts:?}"));
            verdicts.iter().any(|verdict| verdict.objections.is_empty())
        });
        running
    }
}
