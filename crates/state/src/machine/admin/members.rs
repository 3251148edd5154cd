//! The metadata nodes, and single-use tokens.

use super::cluster;
use crate::{
    CommandResponse, Fatal, SetMembers,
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
use model::{Hash, Member, Members, TokenKind};

/// Maximum number of tokens that are valid at the same time.
const MAX_TOKENS: usize = 1000;

/// Replaces the members by compare-and-set.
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

/// Replaces the nodes and the voters in the cluster map.
pub(crate) fn write(cx: &mut ApplyContext, new: &Members) -> Result<(), ApplyError> {
    let record = cluster::existing(cx)?;
    let has_unknown_voter = new.voters.iter().any(|id| new.node(*id).is_none());
    if new.voters.is_empty() || has_unknown_voter {
        return Err(Reason::InvalidVoters.into());
    }
    replace_nodes(cx, &new.nodes)?;
    list_voters_as_replicas(cx, new)?;
    let leaving = new.nodes.iter().filter(|node| node.leaving).map(|node| node.id).collect();
    let voters = VotersRecord { voters: new.voters.clone(), leaving, size: new.size };
    kv::put(&mut cx.txn, members::voters_key(), &voters)?;
    cluster::save_changed(cx, record)
}

fn replace_nodes(cx: &mut ApplyContext, nodes: &[Member]) -> Result<(), ApplyError> {
    for old in read::members(&cx.txn)?.nodes {
        cx.txn.delete(records::node_key(old.id).into_bytes());
    }
    for node in nodes {
        cluster::check_address(&node.address)?;
        let record = NodeRecord { id: node.id, address: node.address.clone() };
        kv::put(&mut cx.txn, records::node_key(node.id), &record)?;
    }
    Ok(())
}

/// Clients look for a partition's leader among its listed replicas.
fn list_voters_as_replicas(cx: &mut ApplyContext, new: &Members) -> Result<(), ApplyError> {
    let Some(map) = read::cluster_map(&cx.txn)? else { return Ok(()) };
    for partition in map.partitions {
        let nodes = new.voters.iter().copied().collect();
        let replicas = records::PartitionReplicas { id: partition.id, nodes };
        kv::put(&mut cx.txn, records::members_key(partition.id), &replicas)?;
    }
    Ok(())
}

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
    let token = TokenRecord { kind: kind.clone(), expires: now + seconds * 1_000_000 };
    kv::put(&mut cx.txn, members::token_key(hash), &token)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn use_token(cx: &mut ApplyContext, hash: &Hash) -> Result<CommandResponse, ApplyError> {
    let kind = members::valid_token(&cx.txn, hash, cx.date())?.ok_or(Reason::InvalidToken)?;
    cx.txn.delete(members::token_key(hash).into_bytes());
    Ok(CommandResponse::Token(kind))
}

/// Removes the tokens that are not valid at `now`. Returns the number of remaining tokens.
fn drop_expired_tokens(cx: &mut ApplyContext, now: u64) -> Result<usize, Fatal> {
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
    drop_expired_tokens(cx, u64::MAX)?;
    Ok(())
}
