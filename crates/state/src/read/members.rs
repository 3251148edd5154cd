//! The metadata nodes, and tokens.

use super::cluster::all;
use crate::{
    Failure,
    kv::{
        self,
        cluster::{self, NodeRecord},
        members::{self, Token, Voters},
    },
};
use model::{Error, ErrorKind, Hash, Member, Members, Subject, TokenKind};
use store::Read;

/// The nodes that the directory wants.
pub fn members(view: &dyn Read) -> Result<Members, Failure> {
    let nodes: Vec<NodeRecord> = all(view, &cluster::nodes())?;
    let Voters { voters, leaving, size } = kv::get(view, members::voters_key().as_bytes())?
        .unwrap_or_else(|| Voters {
            voters: nodes.iter().map(|it| it.id).collect(),
            leaving: Default::default(),
            size: nodes.len() as u32,
        });
    let member =
        |NodeRecord { id, address }| Member { id, address, leaving: leaving.contains(&id) };
    Ok(Members { nodes: nodes.into_iter().map(member).collect(), voters, size })
}

/// The purpose of a token that is good at a log time.
pub fn token(view: &dyn Read, hash: &Hash, now: u64) -> Result<TokenKind, Failure> {
    let found: Option<Token> = kv::get(view, members::token_key(hash).as_bytes())?;
    Ok(found.filter(|token| now < token.expires).ok_or_else(bad_token)?.kind)
}

/// The one refusal of all tokens that are no good.
pub fn bad_token() -> Error {
    let why = "the token is wrong, used or expired: `cairn token` makes a new one";
    Error::new(ErrorKind::Denied, Subject::Request, why)
}
