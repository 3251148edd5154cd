//! The cluster, its nodes and its policies.

use crate::{
    CommandResponse, InitCluster,
    error::ApplyError,
    kv::{
        self,
        admin::{cluster, goal, iam},
    },
    machine::{ApplyContext, validate},
    read,
    reason::Reason,
};
use model::{
    Method, Node, NodeId, PartitionId, PartitionTable, PoliciesBind, Policy, PolicyName, level,
};
use std::collections::BTreeSet;

/// Maximum number of data partitions of a cluster.
const MAX_PARTITIONS: u32 = 4096;

/// Up to this many nodes, every node has a replica of every partition. With more, each partition has [`REPLICAS`].
const MAX_MEMBERS: usize = 5;

/// The number of replicas of a partition in a large cluster.
const REPLICAS: usize = 3;

/// The longest address, in bytes.
const MAX_ADDRESS_BYTES: usize = 256;

/// Bootstraps the cluster, unless it exists.
pub(crate) fn init(
    cx: &mut ApplyContext,
    command: &InitCluster,
) -> Result<CommandResponse, ApplyError> {
    if let Some(current) = find(cx)? {
        if current.id != command.cluster {
            return Err(Reason::OtherCluster { cluster: current.id }.into());
        }
        return Ok(CommandResponse::Created { created: false });
    }
    check_nodes(&command.nodes)?;
    check_partition_count(command.partitions)?;
    check_policies(&command.policies, &command.default_policy)?;

    for node in &command.nodes {
        kv::put(&mut cx.txn, cluster::node_key(node.id), &cluster::NodeRecord::from(node))?;
    }
    for policy in &command.policies {
        let key = cluster::policy_key(&policy.name);
        kv::put(&mut cx.txn, key, &cluster::PolicyRecord::from(policy))?;
    }
    for number in 1..=command.partitions {
        let id = PartitionId(number);
        let record = cluster::PartitionReplicas { id, nodes: members(&command.nodes, number) };
        kv::put(&mut cx.txn, cluster::members_key(id), &record)?;
    }
    let slots = cluster::SlotTable(PartitionTable::even(command.partitions).ranges().to_vec());
    kv::put(&mut cx.txn, cluster::slots_key(), &slots)?;
    let record = cluster::ClusterRecord {
        id: command.cluster,
        epoch: 1,
        default_policy: command.default_policy.clone(),
        next_volume: 1,
    };
    kv::put(&mut cx.txn, cluster::key(), &record)?;
    if cx.partition.feature_level >= level::BOUND_POLICIES {
        kv::put(&mut cx.txn, iam::policies_bind_key(), &PoliciesBind::All)?;
    }
    Ok(CommandResponse::Created { created: true })
}

/// Creates or changes a policy. Existing objects keep the encoding that they were written with.
pub(crate) fn set_policy(
    cx: &mut ApplyContext,
    policy: &Policy,
    make_default: bool,
) -> Result<CommandResponse, ApplyError> {
    let mut cluster = existing(cx)?;
    validate::policy(policy)?;
    check_small_policy(cx, policy)?;

    let key = cluster::policy_key(&policy.name);
    let record = cluster::PolicyRecord::from(policy);
    let before: Option<cluster::PolicyRecord> = kv::get(&cx.txn, key.as_bytes())?;
    let is_changed = before.as_ref() != Some(&record);
    let was_default = cluster.default_policy == policy.name;
    let becomes_default = make_default && !was_default;
    if is_changed || becomes_default {
        // `was_default` counts too: the default may now name another policy for small objects, which makes the earlier
        // one a former default.
        if was_default || becomes_default {
            record_former_defaults(cx, &cluster.default_policy, policy)?;
            cluster.default_policy = policy.name.clone();
        }
        if let Some(before) = before {
            record_former_code(cx, before.method, policy)?;
        }
        kv::put(&mut cx.txn, key, &record)?;
        save_changed(cx, cluster)?;
    }
    if make_default || (was_default && is_changed) {
        record_choice(cx, true)?;
    }

    // Only the default must have the minimum parity here. Other policies are checked when they are used.
    let default_policy = existing(cx)?.default_policy;
    check_min_parity(cx, &default_policy)?;
    Ok(CommandResponse::Done)
}

/// Makes a policy the default, unless an operator has chosen one.
pub(crate) fn fit_default_policy(
    cx: &mut ApplyContext,
    name: &PolicyName,
) -> Result<CommandResponse, ApplyError> {
    if !read::is_default_chosen(&cx.txn)? {
        let record: Option<cluster::PolicyRecord> =
            kv::get(&cx.txn, cluster::policy_key(name).as_bytes())?;
        let record = record.ok_or_else(|| Reason::NoSuchPolicy { policy: name.clone() })?;
        set_policy(cx, &record.into(), true)?;
        record_choice(cx, false)?;
    }
    Ok(CommandResponse::Done)
}

fn record_choice(cx: &mut ApplyContext, is_chosen: bool) -> Result<(), ApplyError> {
    if cx.partition.feature_level >= level::CHOSEN_DEFAULT {
        kv::put(&mut cx.txn, cluster::default_choice_key(), &cluster::DefaultChoice { is_chosen })?;
    }
    Ok(())
}

/// The policy that `policy` names for small objects must exist, and must be another one.
fn check_small_policy(cx: &ApplyContext, policy: &Policy) -> Result<(), ApplyError> {
    let Some(small) = &policy.small else { return Ok(()) };
    if small.policy == policy.name || !cx.has(cluster::policy_key(&small.policy).as_bytes())? {
        return Err(unknown_small(policy, &small.policy).into());
    }
    Ok(())
}

/// Rejects a policy below the minimum parity.
pub(crate) fn check_min_parity(cx: &ApplyContext, policy: &PolicyName) -> Result<(), ApplyError> {
    let goals = read::goals(&cx.txn)?;
    let min = goals.min_parity;
    if min > 0
        && let Some(map) = read::cluster_map(&cx.txn)?
        && !goals.allows(&map, policy)
    {
        return Err(Reason::BelowMinParity { policy: policy.clone(), min }.into());
    }
    Ok(())
}

/// Remembers a policy's old erasure code if the new one has less parity. Locked objects that are still inline must be
/// packed in the old code.
fn record_former_code(cx: &mut ApplyContext, old: Method, new: &Policy) -> Result<(), ApplyError> {
    if cx.features().keeps_redundancy() && new.method.parity() < old.parity() {
        let key = goal::former_codes(&new.name).u32(old.parity() as u32);
        let record = goal::FormerCode { method: old, until: cx.log_time() };
        kv::put(&mut cx.txn, key, &record)?;
    }
    Ok(())
}

/// Records the policies that objects no longer get by default, so that their objects keep their storage class.
fn record_former_defaults(
    cx: &mut ApplyContext,
    old: &PolicyName,
    new: &Policy,
) -> Result<(), ApplyError> {
    if !cx.features().has_reencoding() {
        return Ok(());
    }
    let old: cluster::PolicyRecord = kv::required(&cx.txn, &cluster::policy_key(old))?;
    let mut old_defaults = vec![old.name];
    if let Some(small) = old.small {
        old_defaults.push(small.policy);
    }
    let now = cx.date();
    for name in old_defaults {
        let stays_default =
            name == new.name || new.small.as_ref().is_some_and(|small| small.policy == name);
        if !stays_default {
            let key = goal::former_defaults().name(name.as_str());
            kv::put(&mut cx.txn, key, &goal::FormerDefault(name, now))?;
        }
    }
    Ok(())
}

/// Sets the address of a metadata node.
pub(crate) fn update_node(
    cx: &mut ApplyContext,
    id: NodeId,
    address: &str,
) -> Result<CommandResponse, ApplyError> {
    let cluster = existing(cx)?;
    check_address(address)?;
    let key = cluster::node_key(id);
    let missing = || Reason::NoSuchNode { node: id };
    let mut node: cluster::NodeRecord = kv::get(&cx.txn, key.as_bytes())?.ok_or_else(missing)?;
    if node.address != address {
        address.clone_into(&mut node.address);
        kv::put(&mut cx.txn, key, &node)?;
        save_changed(cx, cluster)?;
    }
    Ok(CommandResponse::Done)
}

/// The cluster's record. Fails with *unavailable* before the bootstrap.
pub(crate) fn existing(cx: &ApplyContext) -> Result<cluster::ClusterRecord, ApplyError> {
    Ok(find(cx)?.ok_or(Reason::ClusterNotInitialized)?)
}

/// Advances the epoch after a change of the cluster map that leaves the cluster's own record as it is.
pub(super) fn advance_epoch(cx: &mut ApplyContext) -> Result<(), ApplyError> {
    let record = existing(cx)?;
    save_changed(cx, record)
}

/// Writes the cluster's record with the next epoch, after a change of the cluster map.
pub(crate) fn save_changed(
    cx: &mut ApplyContext,
    mut record: cluster::ClusterRecord,
) -> Result<(), ApplyError> {
    record.epoch += 1;
    Ok(kv::put(&mut cx.txn, cluster::key(), &record)?)
}

pub(crate) fn check_address(address: &str) -> Result<(), Reason> {
    if !(1..=MAX_ADDRESS_BYTES).contains(&address.len()) {
        return Err(Reason::InvalidAddress { length: address.len(), max: MAX_ADDRESS_BYTES });
    }
    Ok(())
}

fn find(cx: &ApplyContext) -> Result<Option<cluster::ClusterRecord>, ApplyError> {
    Ok(kv::get(&cx.txn, cluster::key().as_bytes())?)
}

fn check_nodes(nodes: &[Node]) -> Result<(), Reason> {
    let distinct_ids: BTreeSet<NodeId> = nodes.iter().map(|node| node.id).collect();
    if nodes.is_empty() || distinct_ids.len() != nodes.len() {
        return Err(Reason::InvalidNodeIds);
    }
    for node in nodes {
        check_address(&node.address)?;
    }
    Ok(())
}

fn check_partition_count(partitions: u32) -> Result<(), Reason> {
    if !(1..=MAX_PARTITIONS).contains(&partitions) {
        return Err(Reason::InvalidPartitionCount { partitions, max: MAX_PARTITIONS });
    }
    Ok(())
}

/// Checks the policies of a new cluster, which can name only each other.
fn check_policies(policies: &[Policy], default_policy: &PolicyName) -> Result<(), Reason> {
    let is_known = |name: &PolicyName| policies.iter().any(|policy| policy.name == *name);
    for policy in policies {
        validate::policy(policy)?;
        let Some(small) = &policy.small else { continue };
        if small.policy == policy.name || !is_known(&small.policy) {
            return Err(unknown_small(policy, &small.policy));
        }
    }
    if !is_known(default_policy) {
        return Err(Reason::UnknownDefaultPolicy { policy: default_policy.clone() });
    }
    Ok(())
}

/// The replicas of a partition: every node of a small cluster, otherwise a round-robin selection.
fn members(nodes: &[Node], partition: u32) -> Vec<NodeId> {
    let count = if nodes.len() <= MAX_MEMBERS { nodes.len() } else { REPLICAS };
    let first = partition as usize % nodes.len();
    nodes.iter().cycle().skip(first).take(count).map(|node| node.id).collect()
}

fn unknown_small(policy: &Policy, small: &PolicyName) -> Reason {
    Reason::UnknownSmallPolicy { policy: policy.name.clone(), small: small.clone() }
}

pub(crate) fn set_compression(
    cx: &mut ApplyContext,
    is_on: bool,
) -> Result<CommandResponse, ApplyError> {
    let record = existing(cx)?;
    kv::put(&mut cx.txn, cluster::compression_key(), &cluster::CompressionSwitch(is_on))?;
    save_changed(cx, record)?;
    Ok(CommandResponse::Done)
}
