//! Preserves the gateway's internal Swift properties in commands that change or copy objects and containers.

pub use gateway::internal_metadata::{is_internal, pointed_version, replace_media_type};
use model::{Object, Properties};

/// The keys of the user's properties. The gateway's internal ones stay when all properties are removed.
pub fn user_keys(properties: &Properties) -> impl Iterator<Item = String> + '_ {
    properties.keys().filter(|key| !is_internal(key)).cloned()
}

/// The properties for a copy of `object`: its internal properties, plus `properties` in place of its user properties.
pub fn replace_user_properties(object: &Object, properties: Properties) -> Properties {
    let internal = object.properties.iter().filter(|(key, _)| is_internal(key));
    internal.map(|(key, value)| (key.clone(), value.clone())).chain(properties).collect()
}
