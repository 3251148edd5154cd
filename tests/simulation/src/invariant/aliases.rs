//! 29. Aliases match the foreign ids of the version records.
//!
//! Checked after every log entry of either site: each foreign id finds its version, and there are no other aliases.

use crate::sites::bucket::Objects;
use kvstore::Read;
use model::ContainerId;
use state::{Failure, read};
use std::ops::Bound::{Excluded, Included};

/// The key prefix of aliases.
pub const ALIAS: u8 = 0x82;

/// Checks the only bucket of a partition.
pub fn check(
    view: &dyn Read,
    id: &ContainerId,
    objects: &Objects,
) -> Result<Option<String>, Failure> {
    let mut ids = 0;
    for (name, object) in objects {
        for (version, facts) in &object.versions {
            let Some(alias) = &facts.attributes.foreign.id else { continue };
            let found = read::resolve_alias(view, id, name, alias)?;
            if found != Some(*version) {
                return Ok(Some(format!(
                    "the alias of version {version} of {name} finds {found:?}"
                )));
            }
            ids += 1;
        }
    }
    let aliases = view.range(Included(&[ALIAS]), Excluded(&[ALIAS + 1]), false).count();
    Ok((aliases != ids).then(|| format!("there are {aliases} aliases for {ids} foreign ids")))
}
