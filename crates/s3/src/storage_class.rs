//! Storage classes. A class is the name of a storage policy, except that `STANDARD` stands for the bucket's policy.

use crate::{Code, Error};
use model::{ClusterMap, Goals, Policy, PolicyName};
use std::sync::Arc;

/// The storage class that stands for a bucket's own policy.
pub const STANDARD: &str = "STANDARD";

/// AWS's other classes, from warm to cold.
const AWS_CLASSES: [&str; 8] = [
    "EXPRESS_ONEZONE",
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "INTELLIGENT_TIERING",
    "ONEZONE_IA",
    "GLACIER_IR",
    "GLACIER",
    "DEEP_ARCHIVE",
];

/// Whether clients expect to restore objects of this class before they read them.
pub fn is_archive(class: &str) -> bool {
    matches!(class, "GLACIER" | "DEEP_ARCHIVE")
}

/// The rank of one of AWS's classes other than `STANDARD`. A colder class has a higher rank.
pub(crate) fn coldness(class: &str) -> Option<usize> {
    AWS_CLASSES.iter().position(|name| *name == class)
}

/// The error for a class that is none of `policies`.
pub(crate) fn undefined<'a>(class: &str, policies: impl Iterator<Item = &'a PolicyName>) -> Error {
    let others = policies.map(PolicyName::as_str).filter(|name| *name != STANDARD);
    let names = Vec::from_iter([STANDARD].into_iter().chain(others)).join(", ");
    Code::InvalidStorageClass.because(format!(
        "There is no storage class {class:.40}. The storage classes are {names}. An operator adds \
         one with `cairn storage-policy set NAME METHOD`. Classes \
         below the cluster's minimum parity are left out."
    ))
}

/// Translates between storage classes and policies. Each `bucket` parameter is the bucket's own policy, if it has one.
#[derive(Debug)]
pub struct StorageClasses {
    /// The cluster map, which lists the policies.
    pub map: Arc<ClusterMap>,
    /// The redundancy goals and former default policies, of the map's epoch.
    pub goals: Arc<Goals>,
}

impl StorageClasses {
    /// The policy that `STANDARD` stands for.
    pub fn standard<'a>(&'a self, bucket: Option<&'a PolicyName>) -> &'a PolicyName {
        let bucket = bucket.filter(|policy| self.goals.allows(&self.map, policy));
        self.goals.resolve(bucket.unwrap_or(&self.map.default_policy))
    }

    /// The policy that stores an object of this size if `requested`, or else the default policy, is asked for.
    pub fn choose(&self, requested: Option<&PolicyName>, size: Option<u64>) -> Option<&Policy> {
        self.goals.choose_policy(&self.map, None, requested, size).ok()
    }

    /// The policies that a write or a lifecycle rule may name: those with the cluster's minimum parity.
    pub fn available(&self) -> impl Iterator<Item = &PolicyName> {
        let names = self.map.policies.iter().map(|policy| &policy.name);
        names.filter(|name| self.goals.allows(&self.map, name))
    }

    /// The class of a version or an upload that has `policy`, and was `created` at this time in microseconds.
    pub fn class_of<'a>(
        &'a self,
        policy: &'a PolicyName,
        created: u64,
        bucket: Option<&PolicyName>,
    ) -> &'a str {
        let resolved = self.goals.resolve(policy);
        let is_standard = resolved == self.standard(bucket)
            || self.choose(bucket, Some(0)).is_some_and(|small| small.name == *resolved)
            || (bucket.is_none()
                && self.goals.former_defaults.get(policy).is_some_and(|until| created <= *until));
        if is_standard { STANDARD } else { resolved.as_str() }
    }

    /// The policy for a write with this `x-amz-storage-class`. `None` stands for the bucket's policy, which also
    /// serves AWS's undefined classes if they differ from `STANDARD` in price alone.
    pub fn for_write(&self, class: &str) -> Result<Option<&PolicyName>, Error> {
        match self.available().find(|name| name.as_str() == class) {
            _ if class == STANDARD => Ok(None),
            Some(name) => Ok(Some(name)),
            None if coldness(class).is_some() && !is_archive(class) => Ok(None),
            None => Err(undefined(class, self.available())),
        }
    }
}
