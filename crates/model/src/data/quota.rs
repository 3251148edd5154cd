//! The quotas of containers and accounts, and the usage that counts against them.

use crate::{
    Container, Error, ErrorCause, ErrorKind, Properties, QuotaExcess, QuotaScope, QuotaUnit,
    Subject,
};
use serde::{Deserialize, Serialize};
use std::{fmt, ops};

/// The bytes and objects that count against quotas. Sums and differences saturate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// Bytes of all versions, and of the parts of open uploads.
    pub bytes: u64,
    /// Objects that have a current version.
    pub objects: u64,
}

impl ops::Add for Usage {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        let bytes = self.bytes.saturating_add(other.bytes);
        Self { bytes, objects: self.objects.saturating_add(other.objects) }
    }
}

impl ops::Sub for Usage {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        let bytes = self.bytes.saturating_sub(other.bytes);
        Self { bytes, objects: self.objects.saturating_sub(other.objects) }
    }
}

/// The maximum usage of a container or an account. `u64::MAX` means no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota(pub Usage);

impl Container {
    /// The bucket's quota, if it has one. Its bytes may be stored twice, in [`Self::quota`] and in the property
    /// `quota-bytes`. If the two differ, the lower counts.
    pub fn limits(&self) -> Option<Quota> {
        let in_properties = Quota::of(&self.properties, Quota::CONTAINER_PROPERTIES);
        let Some(bytes) = self.quota else { return in_properties };
        let Quota(limit) = in_properties.unwrap_or(Quota::of_bytes(u64::MAX));
        Some(Quota(Usage { bytes: bytes.min(limit.bytes), ..limit }))
    }

    /// The most bytes that the bucket may hold, if its quota limits them.
    pub fn byte_limit(&self) -> Option<u64> {
        self.limits().map(|Quota(limit)| limit.bytes).filter(|bytes| *bytes != u64::MAX)
    }

    /// What counts against the bucket's quota.
    pub fn usage(&self) -> Usage {
        Usage { bytes: self.bytes.saturating_add(self.uploading), objects: self.live_objects }
    }

    /// Checks a write that adds `added_bytes`, and replaces `freed_bytes`, against the bucket's quota.
    ///
    /// # Errors
    /// As [`Quota::check`].
    pub fn check_room(&self, added_bytes: u64, freed_bytes: u64) -> Result<(), Error> {
        let Some(quota) = self.limits() else { return Ok(()) };
        let before = self.usage();
        let bytes = before.bytes.saturating_sub(freed_bytes).saturating_add(added_bytes);
        quota.check(QuotaScope::Bucket(self.name.clone()), before, Usage { bytes, ..before })
    }
}

impl Quota {
    /// The property keys of a container's byte limit and object limit.
    pub const CONTAINER_PROPERTIES: [&str; 2] = ["quota-bytes", "quota-count"];

    /// The property keys of an account's byte limit and object limit.
    pub const ACCOUNT_PROPERTIES: [&str; 2] = ["quota-bytes", "swift:x-account-quota-count"];

    /// A quota that limits only the bytes.
    pub fn of_bytes(bytes: u64) -> Self {
        Self(Usage { bytes, objects: u64::MAX })
    }

    /// Reads the quota from the properties with these keys, if any. A non-numeric value means no limit, because
    /// older releases stored any text.
    pub fn of(properties: &Properties, keys: [&str; 2]) -> Option<Self> {
        let [bytes, objects] = keys.map(|key| properties.get(key)?.parse::<u64>().ok());
        bytes.or(objects)?;
        let [bytes, objects] = [bytes, objects].map(|limit| limit.unwrap_or(u64::MAX));
        Some(Self(Usage { bytes, objects }))
    }

    /// Whether a usage is within the quota.
    pub fn allows(&self, usage: Usage) -> bool {
        usage.bytes <= self.0.bytes && usage.objects <= self.0.objects
    }

    /// Checks a write to a container or an account. A write that reduces the usage is allowed even above the quota.
    ///
    /// # Errors
    /// *Exhausted* if the bytes or the objects increase, and then exceed the quota.
    pub fn check(&self, scope: QuotaScope, before: Usage, after: Usage) -> Result<(), Error> {
        if after.bytes > self.0.bytes.max(before.bytes) {
            Err(QuotaExcess { scope, unit: QuotaUnit::Bytes, limit: self.0.bytes }.into())
        } else if after.objects > self.0.objects.max(before.objects) {
            Err(QuotaExcess { scope, unit: QuotaUnit::Objects, limit: self.0.objects }.into())
        } else {
            Ok(())
        }
    }

    /// Checks the start of an upload of unknown size that replaces `freed_bytes`. Such an upload may not reduce the
    /// usage, so the remaining bytes must be within the quota.
    ///
    /// # Errors
    /// *Exhausted* if they are not.
    pub fn check_unknown_size(
        &self,
        scope: QuotaScope,
        used_bytes: u64,
        freed_bytes: u64,
    ) -> Result<(), Error> {
        if used_bytes.saturating_sub(freed_bytes) <= self.0.bytes {
            return Ok(());
        }
        Err(QuotaExcess { scope, unit: QuotaUnit::Bytes, limit: self.0.bytes }.into())
    }
}

/// The text has no usage, which the writer may not be allowed to read.
impl fmt::Display for QuotaExcess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.scope {
            QuotaScope::Bucket(name) => write!(f, "bucket {name}")?,
            QuotaScope::Account(name) => write!(f, "account {name}")?,
        }
        let unit = if self.unit == QuotaUnit::Bytes { "byte" } else { "object" };
        let plural = if self.limit == 1 { "" } else { "s" };
        write!(
            f,
            " has a limit of {} {unit}{plural}; delete objects, abort open uploads, or have the \
             quota raised",
            self.limit
        )
    }
}

impl From<QuotaExcess> for Error {
    fn from(excess: QuotaExcess) -> Self {
        let subject = match excess.scope {
            QuotaScope::Bucket(_) => Subject::Container,
            QuotaScope::Account(_) => Subject::Account,
        };
        // Release 0.5 recognizes the start of the message.
        Self::new(ErrorKind::Exhausted, subject, format!("the write exceeds a quota: {excess}"))
            .with_cause(ErrorCause::QuotaExceeded(Some(Box::new(excess))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_upload_of_unknown_size_is_told_only_the_limit() {
        let quota = Quota(Usage { bytes: 100, objects: u64::MAX });
        let scope = QuotaScope::Account("acme".parse().unwrap());
        let check = |used, freed| quota.check_unknown_size(scope.clone(), used, freed);
        assert!(check(130, 30).is_ok());
        let error = check(130, 29).unwrap_err();
        let excess = QuotaExcess { scope, unit: QuotaUnit::Bytes, limit: 100 };
        assert!(error.is(ErrorCause::QuotaExceeded(Some(Box::new(excess)))));
        let text = error.to_string();
        assert!(text.contains("account acme has a limit of 100 bytes; "), "{text}");
    }
}
