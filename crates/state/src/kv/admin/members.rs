//! The desired voters, and the tokens with which machines join (only in the directory).

use crate::{
    Date, Fatal,
    kv::{Record, RecordKey, RecordKind, get},
};
use kvstore::Read;
use model::{Hash, Members, NodeId, TokenKind};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// Without this record every node is a voter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VotersRecord {
    pub(crate) voters: BTreeSet<NodeId>,
    pub(crate) leaving: BTreeSet<NodeId>,
    pub(crate) size: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenRecord {
    pub(crate) kind: TokenKind,
    pub(crate) expires: Date,
}

impl Record for VotersRecord {}
impl Record for TokenRecord {}

impl From<&Members> for VotersRecord {
    fn from(members: &Members) -> Self {
        let leaving = members.nodes.iter().filter(|node| node.leaving).map(|node| node.id);
        Self { voters: members.voters.clone(), leaving: leaving.collect(), size: members.size }
    }
}

pub(crate) fn voters_key() -> RecordKey {
    RecordKey::new(RecordKind::Voters)
}

impl TokenRecord {
    /// A token that would last too long was issued by a clock that was ahead.
    pub(crate) fn is_valid(&self, now: Date) -> bool {
        let latest = now + Duration::from_secs(TokenKind::MAX_SECONDS);
        now < self.expires && !self.expires.is_future(latest)
    }
}

pub(crate) fn tokens() -> RecordKey {
    RecordKey::new(RecordKind::Token)
}

pub(crate) fn token_key(hash: &Hash) -> RecordKey {
    tokens().bytes(&hash.0)
}

/// The purpose of a token, if it exists and has not expired at log time `now`.
pub(crate) fn valid_token(
    view: &dyn Read,
    hash: &Hash,
    now: Date,
) -> Result<Option<TokenKind>, Fatal> {
    let token: Option<TokenRecord> = get(view, token_key(hash).as_bytes())?;
    Ok(token.filter(|token| token.is_valid(now)).map(|token| token.kind))
}
