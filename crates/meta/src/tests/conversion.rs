//! New stores begin at the highest feature level, and older ones are converted before they serve.

use super::harness::{NodeCluster, RunningNode, close_all, data_partition, retry, within};
use crate::{
    Node,
    consensus::partition::Partition,
    startup::conversion::commands::{self, UNRECORDED_DECLARATION_MARKS},
};
use futures::future::join_all;
use model::{
    AccountName, ClusterId, ErrorKind, PartitionId, Properties, Role, SYSTEM_ACCOUNT, Versioning,
    level,
};
use openraft::BasicNode;
use state::{Command, CreateContainer, InitCluster, PutUser, read};
use std::collections::BTreeMap;

const DIRECTORY: PartitionId = PartitionId::DIRECTORY;
const DATA: PartitionId = PartitionId(1);

/// The last level at which a deleted account left no record, and a start none of its declarations.
const OLD_LEVEL: u32 = 12;

/// The accounts without a user that the old store's ACLs name.
const GONE: [&str; 4] = ["gone", "reader", "writer", "keystone"];

fn account(name: &str) -> AccountName {
    name.parse().unwrap()
}

async fn open_all(cluster: &NodeCluster) -> Vec<RunningNode> {
    let mut nodes = Vec::new();
    for n in 0..cluster.addresses.len() {
        nodes.push(cluster.open(n).await);
    }
    nodes
}

async fn bootstrap_all(nodes: &[RunningNode]) {
    let bootstraps = join_all(nodes.iter().map(|node| node.bootstrap()));
    for result in within("the nodes bootstrap", bootstraps).await {
        result.unwrap();
    }
}

/// Logs a command on whichever node leads.
async fn log(nodes: &[RunningNode], id: PartitionId, command: Command) {
    let attempt = || async {
        let leader = nodes.iter().find(|node| node.partition(id).unwrap().is_leader());
        let node = leader.unwrap_or(&nodes[0]);
        node.partition(id).unwrap().propose_conversion(node.now(), command.clone()).await
    };
    retry(attempt).await;
}

/// Starts the Raft groups, and nothing that would convert them.
async fn start_groups(cluster: &NodeCluster) -> Vec<RunningNode> {
    let nodes = open_all(cluster).await;
    let admissions = join_all(nodes.iter().map(|node| node.request_admission()));
    for result in within("the nodes are admitted", admissions).await {
        result.unwrap();
    }
    let member = |node: &RunningNode| (node.id().0, BasicNode::new(&node.config.address));
    let members = BTreeMap::from_iter(nodes.iter().map(member));
    for partition in nodes[0].partitions.values() {
        partition.raft().initialize(members.clone()).await.unwrap();
    }
    nodes
}

/// A store at [`OLD_LEVEL`], with grants to [`GONE`] and to the account `has-user`.
async fn start_old_store(cluster: &NodeCluster) -> Vec<RunningNode> {
    let nodes = start_groups(cluster).await;
    let member =
        |node: &RunningNode| model::Node { id: node.id(), address: node.config.address.clone() };
    let mut members = Vec::from_iter(nodes.iter().map(member));
    members.sort_by_key(|member| member.id);
    let init = InitCluster {
        cluster: ClusterId([1; 16]),
        nodes: members,
        partitions: 1,
        policies: nodes[0].config.all_policies(),
        default_policy: nodes[0].config.default_policy.clone(),
    };
    log(&nodes, DIRECTORY, Command::InitCluster(init)).await;
    for id in [DATA, DIRECTORY] {
        log(&nodes, id, Command::RaiseFeatureLevel { level: OLD_LEVEL }).await;
    }
    let acl = ("swift:x-account-access-control".to_owned(), r#"{"admin":["gone:a"]}"#.to_owned());
    let properties = Properties::from([acl]);
    log(&nodes, DATA, Command::CreateAccount { account: account("grantor"), properties }).await;
    let acls = [
        ("swift:x-container-read", ".r:*,reader:u,has-user"),
        ("swift:x-container-write", "writer,*:keystone:u"),
    ];
    let container = CreateContainer {
        account: account("grantor"),
        container: "shared".parse().unwrap(),
        policy: None,
        versioning: Versioning::Unlimited,
        quota: None,
        properties: Properties::from(acls.map(|(key, acl)| (key.to_owned(), acl.to_owned()))),
    };
    log(&nodes, DATA, Command::CreateContainer(container)).await;
    let user = PutUser {
        name: "has-user:old".parse().unwrap(),
        role: Some(Role::Reader),
        key: Some(vec![1; 49].try_into().unwrap()),
        create: true,
    };
    log(&nodes, DIRECTORY, Command::PutUser(user)).await;
    nodes
}

fn levels(node: &Node) -> Vec<u32> {
    node.partitions.values().map(Partition::feature_level).collect()
}

fn assert_converted(node: &Node) {
    assert_eq!(levels(node), [level::FLOOR; 2]);
    let directory = node.directory().local_view();
    for name in GONE.into_iter().chain(["has-user", "unnamed"]) {
        let is_suspended = read::are_grants_suspended(&*directory, &account(name)).unwrap();
        assert_eq!(is_suspended, GONE.contains(&name), "{name}");
    }
    let data = data_partition(node).local_view();
    let system = read::show_account(&*data, &account(SYSTEM_ACCOUNT)).unwrap();
    for (key, value) in UNRECORDED_DECLARATION_MARKS {
        assert_eq!(system.properties[key], value);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_begins_at_the_highest_level() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    for node in &nodes {
        assert_eq!(levels(node), [level::HIGHEST; 2]);
        let data = data_partition(node).local_view();
        assert!(read::list_accounts(&*data, "", 10).unwrap().0.is_empty());
    }
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_store_that_stopped_before_its_first_record_starts() {
    let cluster = NodeCluster::new(1);
    let nodes = start_groups(&cluster).await;
    log(&nodes, DIRECTORY, Command::RaiseFeatureLevel { level: level::HIGHEST }).await;
    close_all(nodes).await;

    let nodes = cluster.start().await;
    assert_eq!(levels(&nodes[0]), [level::HIGHEST; 2]);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_store_serves_only_once_it_is_converted() {
    let cluster = NodeCluster::new(1);
    let nodes = start_old_store(&cluster).await;
    let partition = data_partition(&nodes[0]);
    let create = Command::CreateAccount { account: account("new"), properties: Properties::new() };
    let write = partition.propose(nodes[0].now(), None, create.clone()).await.map(drop);
    let view = partition.linearizable_view().await.map(drop);
    for result in [write, view] {
        assert_eq!(model::Error::from(result.unwrap_err()).kind, ErrorKind::Unavailable);
    }
    assert!(partition.recent_view().is_none());
    assert!(nodes[0].catch_up(&partition).await.is_err());
    assert!(nodes[0].ready().unwrap_err().contains("not converted"));
    assert!(nodes[0].status().unwrap().trouble.unwrap().contains("not converted"));

    bootstrap_all(&nodes).await;
    assert_converted(&nodes[0]);
    assert_eq!(nodes[0].ready(), Ok(()));
    retry(|| partition.propose(nodes[0].now(), None, create.clone())).await;
    drop(partition);
    close_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversion_goes_on_after_a_stop_at_any_step() {
    let of_directory = commands::for_directory(GONE.map(account).into(), level::FLOOR);
    let of_data =
        commands::for_data_partition(OLD_LEVEL, Some(account(SYSTEM_ACCOUNT)), level::FLOOR);
    let mut steps = Vec::from_iter(of_directory.into_iter().map(|command| (DIRECTORY, command)));
    steps.extend(of_data.into_iter().map(|command| (DATA, command)));
    for done in 1..=steps.len() {
        let cluster = NodeCluster::new(1);
        let nodes = start_old_store(&cluster).await;
        for (id, command) in &steps[..done] {
            log(&nodes, *id, command.clone()).await;
        }
        close_all(nodes).await;

        let nodes = cluster.start().await;
        assert_converted(&nodes[0]);
        close_all(nodes).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_converts_a_cluster_and_a_node_without_state_follows() {
    let cluster = NodeCluster::new(3);
    let mut nodes = start_old_store(&cluster).await;
    // The stopped node must know its cluster, or it would wait for a bootstrap.
    for partition in nodes[2].partitions.values() {
        retry(|| async { Ok(nodes[2].catch_up_at_any_level(partition).await?) }).await;
    }
    nodes.remove(2).close().await;
    bootstrap_all(&nodes).await;
    nodes.iter().for_each(|node| assert_converted(node));

    std::fs::remove_dir_all(cluster.dir_once_closed(2).await.join("state")).unwrap();
    nodes.push(cluster.open(2).await);
    bootstrap_all(&nodes[2..]).await;
    assert_converted(&nodes[2]);
    close_all(nodes).await;
}
