//! Block Public Access settings.

use crate::{
    Result,
    xml::{XmlElement, XmlWriter},
};
use serde::{Deserialize, Serialize};

const ROOT: &str = "PublicAccessBlockConfiguration";
const NAMES: [&str; 4] =
    ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];

/// The kinds of public access that a bucket blocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicAccess {
    /// New public ACLs are rejected.
    pub block_acls: bool,
    /// Grants to the public do not count.
    pub ignore_acls: bool,
    /// A new public policy is rejected.
    pub block_policy: bool,
    /// A public policy allows nothing to callers outside of the bucket's account.
    pub restrict_buckets: bool,
}

impl PublicAccess {
    /// All kinds are blocked.
    pub const BLOCKED: Self =
        Self { block_acls: true, ignore_acls: true, block_policy: true, restrict_buckets: true };

    /// Public ACLs grant nothing, and nothing is rejected.
    pub const ACLS_IGNORED: Self =
        Self { block_acls: false, ignore_acls: true, block_policy: false, restrict_buckets: false };

    /// Public ACLs are rejected, and grant nothing.
    pub const ACLS_BLOCKED: Self = Self { block_acls: true, ..Self::ACLS_IGNORED };

    /// This block with both flags for ACLs set or cleared; `None` if no flag remains.
    pub fn with_acls_blocked(self, is_blocked: bool) -> Option<Self> {
        let block = Self { block_acls: is_blocked, ignore_acls: is_blocked, ..self };
        (block != Self::default()).then_some(block)
    }

    pub(super) fn from_xml(root: &XmlElement) -> Result<Self> {
        root.named(ROOT)?.only(&NAMES)?;
        let flag = |index: usize| root.value_of(NAMES[index]).map(|flag| flag.unwrap_or(false));
        Ok(Self {
            block_acls: flag(0)?,
            ignore_acls: flag(1)?,
            block_policy: flag(2)?,
            restrict_buckets: flag(3)?,
        })
    }

    pub(super) fn to_xml(self) -> String {
        let flags = [self.block_acls, self.ignore_acls, self.block_policy, self.restrict_buckets];
        let mut xml = XmlWriter::new(ROOT);
        for (name, flag) in NAMES.into_iter().zip(flags) {
            xml.text(name, flag);
        }
        xml.finish()
    }
}
