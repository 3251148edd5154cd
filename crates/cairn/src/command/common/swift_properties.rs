//! Preserves the gateway's internal Swift properties in commands that change or copy objects and containers.

use crate::output::printable;
pub use gateway::internal_metadata::{is_internal, pointed_version, replace_media_type};
use model::{AccountName, ErrorKind, Object, ObjectName, Properties, Subject};

/// The keys of the user's properties. The gateway's internal ones stay when all properties are removed.
pub fn user_keys(properties: &Properties) -> impl Iterator<Item = String> + '_ {
    properties.keys().filter(|key| !is_internal(key)).cloned()
}

/// Rejects a copy into another account if the object's data is in other objects of the source account.
pub fn check_cross_account_copy(
    object: &ObjectName,
    properties: &Properties,
    (account, to_account): (&AccountName, &AccountName),
) -> Result<(), client::Error> {
    let Some(kind) =
        gateway::internal_metadata::bound_to_account(properties).filter(|_| account != to_account)
    else {
        return Ok(());
    };
    let message = format!(
        "{} is a {kind}: its data is in other objects of account {}, which a copy in account \
         {} could not read. Nothing was copied: copy it within its account, or download it \
         with `cairn object get BUCKET OBJECT` and upload that",
        printable(object.as_str()),
        printable(account.as_str()),
        printable(to_account.as_str()),
    );
    Err(client::Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Object, message)))
}

/// The properties for a copy of `object`: its internal properties, plus `properties` in place of its user properties.
pub fn replace_user_properties(object: &Object, properties: Properties) -> Properties {
    let internal = object.properties.iter().filter(|(key, _)| is_internal(key));
    internal.map(|(key, value)| (key.clone(), value.clone())).chain(properties).collect()
}
