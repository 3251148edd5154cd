//! The metadata nodes, and tokens.

use super::{Context, cluster};
use crate::{
    Answer, Failure, Fatal, SetMembers,
    kv::{
        self,
        cluster::{self as records, NodeRecord},
        members::{self, Token, Voters},
    },
    read,
};
use model::{Error, ErrorKind, Hash, Member, Members, Subject, TokenKind};

/// The most tokens that are good at a time.
const MAX_TOKENS: usize = 1000;

pub(super) fn set(cx: &mut Context, command: &SetMembers) -> Result<Answer, Failure> {
    if read::members(&cx.txn)? != command.expected {
        let why = "the members were changed meanwhile: try again";
        return Err(Error::new(ErrorKind::Conflict, Subject::Node, why).into());
    }
    write(cx, &command.members)?;
    Ok(Answer::Done)
}

/// Replaces all records of nodes. Clients look for leaders among the voters.
pub(super) fn write(cx: &mut Context, new: &Members) -> Result<(), Failure> {
    let record = cluster::existing(cx)?;
    if new.voters.is_empty() || new.voters.iter().any(|id| new.node(*id).is_none()) {
        return Err(
            Error::invalid("a cluster needs voters, and each must be one of its nodes").into()
        );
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
        let replicas =
            records::Members { id: partition.id, nodes: new.voters.iter().copied().collect() };
        kv::put(&mut cx.txn, records::members_key(partition.id), &replicas)?;
    }
    let leaving = new.nodes.iter().filter(|it| it.leaving).map(|it| it.id).collect();
    let voters = Voters { voters: new.voters.clone(), leaving, size: new.size };
    kv::put(&mut cx.txn, members::voters_key(), &voters)?;
    cluster::save_changed(cx, record)
}

pub(super) fn put_token(
    cx: &mut Context,
    hash: &Hash,
    kind: &TokenKind,
    seconds: u64,
) -> Result<Answer, Failure> {
    if !(1..=TokenKind::MAX_SECONDS).contains(&seconds) {
        return Err(
            Error::invalid("a token is good for a second at least, and for a day at most").into()
        );
    }
    let now = cx.now();
    if drop_tokens(cx, now)? >= MAX_TOKENS {
        let why = format!("{MAX_TOKENS} tokens are unused: use them, or wait until they expire");
        return Err(Error::new(ErrorKind::Conflict, Subject::Request, why).into());
    }
    let token = Token { kind: kind.clone(), expires: now + seconds * 1_000_000 };
    kv::put(&mut cx.txn, members::token_key(hash), &token)?;
    Ok(Answer::Done)
}

pub(super) fn use_token(cx: &mut Context, hash: &Hash) -> Result<Answer, Failure> {
    let kind = read::token(&cx.txn, hash, cx.now())?;
    cx.txn.delete(members::token_key(hash).into_bytes());
    Ok(Answer::Token(kind))
}

/// Removes the tokens that expire up to a time, and counts the others.
pub(super) fn drop_tokens(cx: &mut Context, upto: u64) -> Result<usize, Fatal> {
    let mut left = 0;
    for (key, value) in kv::scan(&cx.txn, &members::tokens()).collect::<Result<Vec<_>, _>>()? {
        match kv::decode::<Token>(&key, &value)?.expires <= upto {
            true => cx.txn.delete(key),
            false => left += 1,
        }
    }
    Ok(left)
}
