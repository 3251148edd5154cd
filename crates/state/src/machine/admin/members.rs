//! The metadata nodes, and single-use tokens.
//!
//! The nodes form *replica sets*, and each partition has its replicas on the nodes of one set. A small cluster has only
//! set 0. The *members* of a set are its nodes, those of them that vote in Raft, and `size`, the minimum number of
//! voters.

use super::cluster;
use crate::{
    CommandResponse, Date, Fatal, SetMembers,
    error::ApplyError,
    kv::{
        self,
        admin::{
            cluster::{self as records, NodeRecord},
            members::{self, TokenRecord, VotersRecord},
        },
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{Assignment, Hash, Member, Members, PartitionId, SetId, SetLayout, TokenKind};
use std::time::Duration;

/// Maximum number of tokens that are valid at the same time.
const MAX_TOKENS: usize = 1000;

/// Replaces the members of set 0 by compare-and-set.
pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetMembers,
) -> Result<CommandResponse, ApplyError> {
    if read::members(&cx.txn)? != command.expected {
        return Err(Reason::MembersChanged.into());
    }
    write(cx, &command.members)?;
    Ok(CommandResponse::Done)
}

/// Replaces the nodes and the voters of set 0 in the cluster map.
pub(crate) fn write(cx: &mut ApplyContext, new: &Members) -> Result<(), ApplyError> {
    let record = cluster::existing(cx)?;
    if new.voters.is_empty() || has_unknown_voter(new) {
        return Err(Reason::InvalidVoters.into());
    }
    let layout = read::set_layout(&cx.txn)?;
    if layout.has_sets() {
        check_set(&layout, SetId::FIRST, new)?;
    }
    let old = read::members(&cx.txn)?;
    replace_nodes(cx, &old.nodes, &new.nodes)?;
    kv::put(&mut cx.txn, members::voters_key(), &VotersRecord::from(new))?;
    list_all_replicas(cx)?;
    cluster::save_changed(cx, record)
}

fn has_unknown_voter(members: &Members) -> bool {
    members.voters.iter().any(|id| members.node(*id).is_none())
}

/// Checks the members of one replica set among several.
pub(super) fn check_set(layout: &SetLayout, set: SetId, new: &Members) -> Result<(), Reason> {
    if has_unknown_voter(new) {
        return Err(Reason::InvalidVoters);
    }
    // The two numbers may differ: the removal of a node lowers `size` first, and the number of voters later.
    let has_valid_size = matches!(new.voters.len(), 3 | 5) && matches!(new.size, 3 | 5);
    if !new.voters.is_empty() && !has_valid_size {
        return Err(Reason::InvalidSetSize { set });
    }
    for node in &new.nodes {
        if let Some(other) = layout.set_of(node.id).filter(|other| *other != set) {
            return Err(Reason::NodeInOtherSet { node: node.id, set: other });
        }
    }
    Ok(())
}

pub(super) fn replace_nodes(
    cx: &mut ApplyContext,
    old: &[Member],
    new: &[Member],
) -> Result<(), ApplyError> {
    for node in old {
        cx.txn.delete(records::node_key(node.id).into_bytes());
    }
    for node in new {
        cluster::check_address(&node.address)?;
        let record = NodeRecord { id: node.id, address: node.address.clone() };
        kv::put(&mut cx.txn, records::node_key(node.id), &record)?;
    }
    Ok(())
}

/// Runs `list_replicas` for every partition.
pub(super) fn list_all_replicas(cx: &mut ApplyContext) -> Result<(), ApplyError> {
    let layout = read::set_layout(&cx.txn)?;
    for (id, assignment) in &layout.assignments {
        list_replicas(cx, &layout, *id, assignment)?;
    }
    Ok(())
}

/// Lists the nodes that may lead a partition in the cluster map, where clients look for the leader.
pub(super) fn list_replicas(
    cx: &mut ApplyContext,
    layout: &SetLayout,
    id: PartitionId,
    assignment: &Assignment,
) -> Result<(), Fatal> {
    // The two sets differ only at the end of a move, while the target's nodes become the voters.
    let mut holders = vec![assignment.home.set, assignment.voting().set];
    holders.dedup();
    let sets = holders.iter().filter_map(|set| layout.sets.get(set));
    let nodes = sets.flat_map(|set| &set.members.voters).copied().collect();
    kv::put(&mut cx.txn, records::members_key(id), &records::PartitionReplicas { id, nodes })
}

/// Stores the hash of a new token, which is valid for `seconds`.
pub(crate) fn put_token(
    cx: &mut ApplyContext,
    hash: &Hash,
    kind: &TokenKind,
    seconds: u64,
) -> Result<CommandResponse, ApplyError> {
    if !(1..=TokenKind::MAX_SECONDS).contains(&seconds) {
        return Err(Reason::InvalidTokenLifetime.into());
    }
    let now = cx.date();
    let valid_tokens = drop_expired_tokens(cx, now)?;
    if valid_tokens >= MAX_TOKENS {
        return Err(Reason::TooManyTokens { max: MAX_TOKENS }.into());
    }
    let token = TokenRecord { kind: kind.clone(), expires: now + Duration::from_secs(seconds) };
    kv::put(&mut cx.txn, members::token_key(hash), &token)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn use_token(cx: &mut ApplyContext, hash: &Hash) -> Result<CommandResponse, ApplyError> {
    let kind = members::valid_token(&cx.txn, hash, cx.date())?.ok_or(Reason::InvalidToken)?;
    cx.txn.delete(members::token_key(hash).into_bytes());
    Ok(CommandResponse::Token(kind))
}

/// Removes the tokens that are not valid at `now`. Returns the number of remaining tokens.
fn drop_expired_tokens(cx: &mut ApplyContext, now: Date) -> Result<usize, Fatal> {
    let tokens: Vec<_> = kv::scan(&cx.txn, &members::tokens()).collect::<Result<_, _>>()?;
    let mut remaining = 0;
    for (key, value) in tokens {
        let token: TokenRecord = kv::decode(&key, &value)?;
        if token.is_valid(now) {
            remaining += 1;
        } else {
            cx.txn.delete(key);
        }
    }
    Ok(remaining)
}

pub(super) fn drop_all_tokens(cx: &mut ApplyContext) -> Result<(), Fatal> {
    // Every token has expired by the latest possible time.
    drop_expired_tokens(cx, Date::MAX)?;
    Ok(())
}
