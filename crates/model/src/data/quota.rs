//! Quotas that are properties of containers and accounts, and the usage that counts against them.

use crate::{Error, ErrorCondition, Properties, Subject, error_condition};
use serde::{Deserialize, Serialize};
use std::{fmt::Display, ops};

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

impl Quota {
    /// The property keys of a container's byte limit and object limit.
    pub const CONTAINER_PROPERTIES: [&str; 2] = ["quota-bytes", "quota-count"];

    /// The property keys of an account's byte limit and object limit.
    pub const ACCOUNT_PROPERTIES: [&str; 2] = ["quota-bytes", "swift:x-account-quota-count"];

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
    pub fn check(
        &self,
        (subject, name): (Subject, &dyn Display),
        before: Usage,
        after: Usage,
    ) -> Result<(), Error> {
        if after.bytes > self.0.bytes.max(before.bytes) {
            Err(exceeded((subject, name), self.0.bytes, "byte"))
        } else if after.objects > self.0.objects.max(before.objects) {
            Err(exceeded((subject, name), self.0.objects, "object"))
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
        owner: (Subject, &dyn Display),
        used_bytes: u64,
        freed_bytes: u64,
    ) -> Result<(), Error> {
        if used_bytes.saturating_sub(freed_bytes) <= self.0.bytes {
            return Ok(());
        }
        Err(exceeded(owner, self.0.bytes, "byte"))
    }

    /// Whether an error came from one of these checks.
    pub fn is_exceeded_error(error: &Error) -> bool {
        error.condition() == Some(ErrorCondition::QuotaExceeded)
    }
}

/// The message has no usage, which the writer may not be allowed to read.
fn exceeded((subject, name): (Subject, &dyn Display), limit: u64, unit: &str) -> Error {
    let kind = if subject == Subject::Account { "account" } else { "container" };
    let plural = if limit == 1 { "" } else { "s" };
    let details = format!(
        "{kind} {name} has a limit of {limit} {unit}{plural}; delete objects, abort \
         open uploads, or have the quota raised"
    );
    error_condition::quota_exceeded(subject, &details)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_upload_of_unknown_size_is_told_only_the_limit() {
        let quota = Quota(Usage { bytes: 100, objects: u64::MAX });
        let check =
            |used, freed| quota.check_unknown_size((Subject::Account, &"acme"), used, freed);
        assert!(check(130, 30).is_ok());
        let error = check(130, 29).unwrap_err();
        assert!(Quota::is_exceeded_error(&error));
        let text = error.to_string();
        assert!(text.contains("account acme has a limit of 100 bytes; "), "{text}");
    }
}
