//! The purposes of tokens that are good once.

use crate::UserName;
use serde::{Deserialize, Serialize};

/// The purpose of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenKind {
    /// A machine joins, and gets the cluster's secret.
    Machine,
    /// A browser logs in to a console as this user.
    Console(UserName),
}

impl TokenKind {
    /// The longest life of a token, in seconds.
    pub const MAX_SECONDS: u64 = 24 * 3600;
}
