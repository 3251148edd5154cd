//! 28. A rewind restores each object's earlier state, and removes no version.
//!
//! Checked after each rewind, and after the rewind that undoes it. The earlier state is the one that the simulation saw
//! in the state store at that time.

use crate::sites::bucket::{ObjectState, Objects};

/// Checks a rewind that led from `before` to `after`, and was to restore `wanted`.
pub fn check(wanted: &Objects, before: &Objects, after: &Objects) -> Option<String> {
    let read = |object: &ObjectState| {
        let facts = object.visible()?.clone();
        Some((facts.data, facts.attributes.description, facts.attributes.protection))
    };
    after.iter().find_map(|(name, object)| {
        let earlier = &before[name];
        if let Some(version) =
            earlier.versions.keys().find(|it| !object.agrees(earlier, Some(**it)))
        {
            return Some(format!("the rewind removed or changed version {version} of {name}"));
        }
        let (actual, wanted) = (read(object), read(&wanted[name]));
        (actual != wanted).then(|| format!("{name} was rewound to {actual:?}, not to {wanted:?}"))
    })
}
