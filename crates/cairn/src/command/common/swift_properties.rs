//! Properties that gateways keep for Swift's clients, in commands that change or copy objects and
//! containers.

use crate::output::printable;
pub use gateway::kept::{current, is_own, retyped};
use model::{AccountName, ErrorKind, Object, ObjectName, Properties, Subject};

/// The keys of properties without those that a gateway keeps for itself: these stay when all are
/// removed.
pub fn keys_of_users(properties: &Properties) -> impl Iterator<Item = String> + '_ {
    properties.keys().filter(|key| !is_own(key)).cloned()
}

/// Refuses to copy an object into another account, if its content is in other objects of its own.
pub fn check_account(
    object: &ObjectName,
    properties: &Properties,
    (account, to_account): (&AccountName, &AccountName),
) -> Result<(), client::Error> {
    let Some(kind) = gateway::kept::bound_to_account(properties).filter(|_| account != to_account)
    else {
        return Ok(());
    };
    let why = format!(
        "{} is a {kind}: its content is in other objects of account {}, and a copy in account {} would \
         not find them. Nothing was copied: copy it within its account, or fetch it with `cairn object \
         get` and store that",
        printable(object.as_str()),
        printable(account.as_str()),
        printable(to_account.as_str()),
    );
    Err(client::Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Object, why)))
}

/// The properties that a copy of an object has with those that users give it instead of their own.
pub fn replaced(object: &Object, given: Properties) -> Properties {
    let own = object.properties.iter().filter(|(key, _)| is_own(key));
    own.map(|(key, value)| (key.clone(), value.clone())).chain(given).collect()
}
