//! The metadata nodes, and tokens.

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

/// Replaces all node records. Clients look for leaders among the voters.
pub(crate) fn write(cx: &mut ApplyContext, new: &Members) -> Result<(), ApplyError> {
    let record = cluster::existing(cx)?;
    if new.voters.is_empty() || new.voters.iter().any(|id| new.node(*id).is_none()) {
        return Err(Reason::InvalidVoters.into());
    }
    for old in read::members(&cx.txn)?.nodes {
        cx.txn.delete(records::node_key(old.id).into_bytes());
    }
    for Member { id, address, .. } in &new.nodes {
        cluster::check_address(address)?;
        kv::put(
            &mut cx.txn,
            records::node_key(*id),
            &NodeRecord { id: *id, address: address.clone() },
        )?;
    }
    for partition in read::cluster_map(&cx.txn)?.map(|map| map.partitions).unwrap_or_default() {
        let replicas = records::PartitionReplicas {
            id: partition.id,
            nodes: new.voters.iter().copied().collect(),
        };
        kv::put(&mut cx.txn, records::members_key(partition.id), &replicas)?;
    }
    let leaving = new.nodes.iter().filter(|node| node.leaving).map(|node| node.id).collect();
    let voters = VotersRecord { voters: new.voters.clone(), leaving, size: new.size };
    kv::put(&mut cx.txn, members::voters_key(), &voters)?;
    cluster::save_changed(cx, record)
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
    if drop_tokens(cx, now)? >= MAX_TOKENS {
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
pub(crate) fn drop_tokens(cx: &mut ApplyContext, now: u64) -> Result<usize, Fatal> {
    let mut remaining = 0;
    for (key, value) in kv::scan(&cx.txn, &members::tokens()).collect::<Result<Vec<_>, _>>()? {
        match kv::decode::<TokenRecord>(&key, &value)?.is_valid(now) {
            true => remaining += 1,
            false => cx.txn.delete(key),
        }
    }
    Ok(remaining)
}
