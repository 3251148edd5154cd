//! Reads the facts that only the leaders of partitions tell.

use crate::{
    cluster::{Cluster, MIN_SET_NODES},
    outage::find_buckets_in,
};
use boxed::boxed;
use client::{
    Client, Error,
    admin::{Jobs, Replications},
    list_sites,
};
use diagnosis::{Finding, Kind, Records, Survey, leaders, outage::SetOutage};
use model::{AccessKey, ErrorKind, Job, PartitionId, SetsReport};
use proto::v1::{GetUsageRequest, list_replications_request::Kind::Sources};
use std::collections::BTreeMap;

/// Which records are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Those that a problem can follow from, or that its text needs.
    Problems,
    All,
}

/// Reads the records, all within one timeout. A record that cannot be read keeps its value, and is named in `unread`.
#[boxed]
pub(super) async fn update(client: &Client, survey: &Survey, scope: Scope, records: &mut Records) {
    let client = &client.until(Cluster::of(client).status_deadline());
    let (cluster, metadata) = (Cluster::of(client), client.metadata());
    // No request may wait for a partition that has no leader.
    let has_directory = leaders(&survey.nodes).contains_key(&PartitionId::DIRECTORY);
    let has_leaders = !survey.problems.iter().any(Finding::is_leaderless);
    let outages = SetOutage::all(&survey.problems);
    let names_outages = !outages.is_empty();

    let is_wanted = scope == Scope::All;
    let outlook = async {
        // A node of 0.5 sends the largest accounts and buckets instead.
        let near_quota = GetUsageRequest { limit: 100, near_quota: true };
        let forecast = async { Ok(cluster.space().await?.forecast) };
        tokio::join!(
            read(is_wanted, has_directory, if_permitted(forecast)),
            read(is_wanted, has_directory, if_permitted(cluster.metadata.get_usage(near_quota))),
            read(is_wanted, has_directory, if_permitted(expiring_keys(client))),
        )
    };
    let (outlook, clock, sites, sources, jobs, sets, declarations, recovery, outage_buckets) = {
        let wants_sets = names_outages || (is_wanted && may_have_sets(survey));
        let is_recovering = survey.problems.iter().any(|it| it.kind() == Kind::Recovering);
        let outage_buckets = async {
            let mut buckets = BTreeMap::new();
            if names_outages {
                let unavailable = outages.iter().flat_map(|it| &it.partitions).copied().collect();
                // The buckets that were found before a failure are still right.
                drop(find_buckets_in(client, &survey.map, &unavailable, &mut buckets).await);
            }
            buckets
        };
        tokio::join!(
            outlook,
            read(is_wanted, has_directory, async { Ok(cluster.clock().await?.steps) }),
            read(is_wanted, has_directory, async { Ok(list_sites(metadata, None).await?.mirrors) }),
            read(is_wanted, has_leaders, async {
                Ok(Replications::list(metadata, &[Sources]).await?.sources)
            }),
            read(is_wanted, has_leaders, all_jobs(client)),
            read::<SetsReport>(wants_sets, has_directory, cluster.sets()),
            read(true, has_leaders, declarations(client, survey.time)),
            read(is_recovering, has_leaders, async {
                Ok(cluster.recovery_progress().await?.and_then(|progress| progress.next_step()))
            }),
            outage_buckets,
        )
    };
    let (forecast, near_quota, keys) = outlook;
    let unread = [
        store(forecast, &mut records.forecast, "the forecast of space"),
        store(near_quota, &mut records.near_quota, "quotas"),
        store(keys, &mut records.keys, "access keys"),
        store(clock, &mut records.clock, "the clock"),
        store(sites, &mut records.mirrors, "mirrored accounts"),
        store(sources, &mut records.sources, "replication"),
        store(jobs, &mut records.jobs, "lifecycle rules and notifications"),
        store(sets, &mut records.sets, "replica sets"),
        store(declarations, &mut records.declarations, "declarations"),
    ];
    records.unread = unread.into_iter().flatten().collect();
    records.recovery = recovery.flatten();
    records.outage_buckets = outage_buckets;
}

/// `None` if the record cannot be read. One that is not wanted is empty.
async fn read<T: Default>(
    is_wanted: bool,
    has_leader: bool,
    request: impl Future<Output = Result<T, Error>>,
) -> Option<T> {
    if !is_wanted {
        return Some(T::default());
    }
    if !has_leader {
        return None;
    }
    let result = request.await;
    result.inspect_err(|error| tracing::debug!(%error, "a record of health was not read")).ok()
}

/// An empty record if the caller may not read it. A monitor needs no rights to the tenants' names.
async fn if_permitted<T: Default>(
    request: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match request.await {
        Err(error) if error.kind() == ErrorKind::Denied => Ok(T::default()),
        result => result,
    }
}

async fn expiring_keys(client: &Client) -> Result<Vec<AccessKey>, Error> {
    let mut keys = client.access_keys().list(None).await?;
    keys.retain(|key| key.expires.is_some());
    Ok(keys)
}

/// Stores a record that was read. Otherwise returns its name.
fn store<T>(value: Option<T>, record: &mut T, name: &'static str) -> Option<&'static str> {
    let Some(value) = value else { return Some(name) };
    *record = value;
    None
}

/// The report on replica sets waits for silent nodes. A cluster with one set is spared that delay.
fn may_have_sets(survey: &Survey) -> bool {
    let nodes = &survey.map.nodes;
    let holds_partition = |node: &model::Node| {
        survey.map.partitions.iter().any(|partition| partition.members.contains(&node.id))
    };
    let has_one_set = nodes.len() <= MIN_SET_NODES
        || (nodes.len() < 2 * MIN_SET_NODES && nodes.iter().all(holds_partition));
    !has_one_set || survey.nodes.len() >= nodes.len().max(MIN_SET_NODES)
}

async fn all_jobs(client: &Client) -> Result<Vec<Job>, Error> {
    let listing = Jobs { metadata: client.metadata().clone() };
    let mut jobs = Vec::new();
    loop {
        let page = listing.page(jobs.last()).await?;
        if page.is_empty() {
            return Ok(jobs);
        }
        jobs.extend(page);
    }
}

/// The declarations that daemons could not apply, and the state of a takeover.
/// `now` is the cluster's time, or 0 if the survey lacks it.
async fn declarations(client: &Client, mut now: u64) -> Result<Vec<Finding>, Error> {
    let account = match client.show_account(&model::SYSTEM_ACCOUNT.parse()?).await {
        Err(Error::NoSuchAccount(_)) => return Ok(Vec::new()),
        account => account?,
    };
    if now == 0 && !account.properties.is_empty() {
        now = Cluster::of(client).clock().await?.time;
    }
    let mut findings = diagnosis::declarations::warnings(&account.properties, now);
    findings.extend(diagnosis::takeover::finding(&account.properties, now));
    Ok(findings)
}
