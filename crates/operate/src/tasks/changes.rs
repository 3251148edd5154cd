//! The changes that accounts and buckets have in common.

use super::set_or_remove;
use gateway::internal_metadata::is_internal;
use model::Properties;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de::Error};

// A doc comment would become part of the description of each request that flattens this.
#[derive(Default, Deserialize, JsonSchema)]
pub struct QuotaChange {
    /// In bytes.
    pub quota: Option<u64>,
    /// Removes the quota.
    #[serde(default)]
    pub no_quota: bool,
    pub max_objects: Option<u64>,
    /// Removes the limit on objects.
    #[serde(default)]
    pub no_max_objects: bool,
}

impl QuotaChange {
    /// Sets the quota in bytes, or removes it.
    pub fn of_bytes(quota: Option<u64>) -> Self {
        Self { quota, no_quota: quota.is_none(), ..Self::default() }
    }

    /// Parses the flattened fields. Without this, an error would not name its field.
    pub(super) fn parse<'de, D: Deserializer<'de>>(fields: D) -> Result<Self, D::Error> {
        serde_path_to_error::deserialize(fields).map_err(D::Error::custom)
    }

    pub(super) fn is_empty(&self) -> bool {
        let sets = self.quota.is_some() || self.max_objects.is_some();
        !(sets || self.no_quota || self.no_max_objects)
    }

    /// `Some(None)` removes the limit.
    pub(super) fn bytes(&self) -> anyhow::Result<Option<Option<u64>>> {
        set_or_remove("quota", self.quota, self.no_quota)
    }

    /// `Some(None)` removes the limit.
    pub(super) fn objects(&self) -> anyhow::Result<Option<Option<u64>>> {
        set_or_remove("max_objects", self.max_objects, self.no_max_objects)
    }
}

/// A change of custom properties.
#[derive(Clone, Default)]
pub struct PropertyChange {
    pub set: Properties,
    pub remove: Vec<String>,
    /// Removes all other properties too, except quotas and those that gateways manage.
    pub remove_others: bool,
}

impl PropertyChange {
    pub(super) fn is_empty(&self) -> bool {
        self.set.is_empty() && self.remove.is_empty() && !self.remove_others
    }

    /// Adds the change of a limit that is stored as a property.
    pub(super) fn add_limit(&mut self, key: &str, change: Option<Option<u64>>) {
        match change {
            Some(Some(limit)) => drop(self.set.insert(key.to_owned(), limit.to_string())),
            Some(None) => self.remove.push(key.to_owned()),
            None => {}
        }
    }

    /// Adds the removals that `remove_others` stands for.
    pub(super) fn add_removals(&mut self, stored: Properties, quota_keys: [&str; 2]) {
        self.remove.extend(stored.into_keys().filter(|key| is_custom(key, quota_keys)));
    }
}

/// Whether a property is the user's own: neither a quota, nor one that gateways manage.
pub fn is_custom(key: &str, quota_keys: [&str; 2]) -> bool {
    !is_internal(key) && !quota_keys.contains(&key)
}
