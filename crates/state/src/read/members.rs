//! The metadata nodes, and tokens.

use super::cursor::all_records;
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
    let nodes: Vec<NodeRecord> = all_records(view, &cluster::nodes())?;
    let stored: Option<VotersRecord> = kv::get(view, members::voters_key().as_bytes())?;
    let VotersRecord { voters, leaving, size } = stored.unwrap_or_else(|| all_as_voters(&nodes));
    let mut members = Vec::new();
    for NodeRecord { id, address } in nodes {
        members.push(Member { id, address, leaving: leaving.contains(&id) });
    }
    Ok(Members { nodes: members, voters, size })
}

fn all_as_voters(nodes: &[NodeRecord]) -> VotersRecord {
    VotersRecord {
        voters: nodes.iter().map(|node| node.id).collect(),
        leaving: Default::default(),
        size: nodes.len() as u32,
    }
}

/// The purpose of a token that is valid at log time `now`.
pub fn token(view: &dyn Read, hash: &Hash, now: u64) -> Result<TokenKind, Failure> {
    Ok(members::valid_token(view, hash, now)?.ok_or_else(invalid_token)?)
}

/// The error for every invalid token. It does not reveal whether the token was wrong, used or expired.
pub fn invalid_token() -> Error {
    Reason::InvalidToken.to_error()
}
