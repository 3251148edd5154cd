//! The wanted voters, and the tokens by which machines join (in the directory alone).

use super::{Key, Kind, Record};
use model::{Hash, NodeId, TokenKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Without this record every node is a voter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Voters {
    pub(crate) voters: BTreeSet<NodeId>,
    pub(crate) leaving: BTreeSet<NodeId>,
    pub(crate) size: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Token {
    pub(crate) kind: TokenKind,
    /// Log time.
    pub(crate) expires: u64,
}

impl Record for Voters {}
impl Record for Token {}

pub(crate) fn voters_key() -> Key {
    Key::new(Kind::Voters)
}

pub(crate) fn tokens() -> Key {
    Key::new(Kind::Token)
}

pub(crate) fn token_key(hash: &Hash) -> Key {
    tokens().bytes(&hash.0)
}
