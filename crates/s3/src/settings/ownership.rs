//! The rule for the owner of objects that other accounts store.

use crate::{
    Code, Result,
    access::acl,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::{AccountName, Grant};
use serde::{Deserialize, Serialize};

/// The valid names, for errors.
pub(super) const CHOICE: &str = "ObjectWriter, BucketOwnerPreferred or BucketOwnerEnforced";

/// The owner of objects that other accounts store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectOwnership {
    /// The writer's account.
    #[default]
    ObjectWriter,
    /// The bucket's account if the writer gives it full control, otherwise the writer's.
    BucketOwnerPreferred,
    /// The bucket's account. ACLs are disabled.
    BucketOwnerEnforced,
}

impl ObjectOwnership {
    fn name(self) -> &'static str {
        match self {
            Self::ObjectWriter => "ObjectWriter",
            Self::BucketOwnerPreferred => "BucketOwnerPreferred",
            Self::BucketOwnerEnforced => "BucketOwnerEnforced",
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        let all = [Self::ObjectWriter, Self::BucketOwnerPreferred, Self::BucketOwnerEnforced];
        all.into_iter().find(|ownership| ownership.name() == name)
    }

    /// Rejects disabling ACLs while the bucket's own ACL grants access to others.
    pub fn check_acl(self, grants: Option<&[Grant]>, owner: &AccountName) -> Result<()> {
        let is_shared = grants.is_some_and(|grants| acl::grants_others(grants, &[owner]));
        if self == Self::BucketOwnerEnforced && is_shared {
            let message = "With BucketOwnerEnforced, the bucket's ACL must be private.";
            return Err(Code::InvalidBucketAclWithObjectOwnership.because(message));
        }
        Ok(())
    }

    pub(super) fn from_xml(root: &XmlElement) -> Result<Self> {
        let rule = root.named("OwnershipControls")?.only(&["Rule"])?.required("Rule")?;
        let name = rule.only(&["ObjectOwnership"])?.required_text("ObjectOwnership")?;
        Self::named(name.trim()).ok_or_else(|| malformed(format!("the ownership must be {CHOICE}")))
    }

    pub(super) fn to_xml(self) -> String {
        let mut xml = XmlWriter::new("OwnershipControls");
        xml.element("Rule", |xml| {
            xml.text("ObjectOwnership", self.name());
        });
        xml.finish()
    }
}
