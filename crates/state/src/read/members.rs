//! The metadata nodes, and tokens.

use super::cluster::all;
use crate::{
    Failure,
    kv::{
        self,
        admin::{
            cluster::{self, NodeRecord},
            members::{self, VotersRecord},
        },
    },
    reason::Reason,
};
use kvstore::Read;
use model::{Error, Hash, Member, Members, TokenKind};

/// The desired set of metadata nodes, as the directory records it.
pub fn members(view: &dyn Read) -> Result<Members, Failure> {
    let nodes: Vec<NodeRecord> = all(view, &cluster::nodes())?;
    let VotersRecord { voters, leaving, size } = kv::get(view, members::voters_key().as_bytes())?
        .unwrap_or_else(|| VotersRecord {
            voters: nodes.iter().map(|node| node.id).collect(),
            leaving: Default::default(),
            size: nodes.len() as u32,
        });
    let member =
        |NodeRecord { id, address }| Member { id, address, leaving: leaving.contains(&id) };
    Ok(Members { nodes: nodes.into_iter().map(member).collect(), voters, size })
}

/// The purpose of a token that is valid at log time `now`.
pub fn token(view: &dyn Read, hash: &Hash, now: u64) -> Result<TokenKind, Failure> {
    Ok(members::valid_token(view, hash, now)?.ok_or_else(invalid_token)?)
}

/// The error for every invalid token. It does not reveal whether the token was wrong, used or expired.
pub fn invalid_token() -> Error {
    Reason::InvalidToken.to_error()
}
