//! The commands that convert a partition of an older store. A start proposes them, and a restore applies them.
//!
//! `RaiseFeatureLevel` converts the records of its own partition. The commands before it add what the state machine
//! cannot know.

use crate::storage::grant_scan::Accounts;
use model::{AccountName, Properties};
use state::{Command, PropertyChanges};
use std::ops::RangeInclusive;

/// Below this level, a deleted account left no trace but the grants to its name, which the next owner would inherit.
const SUSPENSIONS: u32 = 13;

/// The levels at which a daemon may have applied its declarations without recording them.
const UNRECORDED_DECLARATIONS: RangeInclusive<u32> = 8..=12;

const ACCOUNTS_PER_COMMAND: usize = 1000;

/// Properties of the system account, for the next `cairn server` and the next `cairn gateway` with declarations. That
/// daemon takes them all as once in effect, and so revives no key that an admin has deleted. The strings are digests,
/// as in the rest of the history of declarations.
pub const UNRECORDED_DECLARATION_MARKS: [(&str, &str); 2] =
    [("set:b6e5028033", "acc8a7699a"), ("set:66f3082092", "acc8a7699a")];

/// Whether the conversion of a directory at `level` needs the accounts that the data partitions name in grants.
pub fn needs_grantees(level: u32) -> bool {
    level < SUSPENSIONS
}

/// Suspends the grants to each of the `grantees` that has no user and no IAM role, and raises the level to `target`.
pub fn for_directory(grantees: Accounts, target: u32) -> Vec<Command> {
    let mut commands = Vec::new();
    for accounts in Vec::from_iter(grantees).chunks(ACCOUNTS_PER_COMMAND) {
        commands.push(Command::SuspendUnusedGrants(accounts.to_vec()));
    }
    commands.push(Command::RaiseFeatureLevel { level: target });
    commands
}

/// Raises a partition from `level` to `target`. `system_account` is given for the partition that stores it.
pub fn for_data_partition(
    level: u32,
    system_account: Option<AccountName>,
    target: u32,
) -> Vec<Command> {
    let mut commands = Vec::new();
    if let Some(account) = system_account
        && UNRECORDED_DECLARATIONS.contains(&level)
    {
        let marks =
            UNRECORDED_DECLARATION_MARKS.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let properties = PropertyChanges { clear: false, remove: Vec::new(), set: marks.into() };
        commands.push(Command::CreateAccount {
            account: account.clone(),
            properties: Properties::new(),
        });
        commands.push(Command::UpdateAccount { account, properties });
    }
    commands.push(Command::RaiseFeatureLevel { level: target });
    commands
}
