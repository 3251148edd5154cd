//! Finds the settings that open a bucket in Cairn to outsiders, and that no setting of the source replaces.

use super::{COPIED_DOCUMENT, COPIED_PROPERTY, Target};
use crate::{
    error::at_cluster, rights::bucket::SWIFT_READ_ACL, settings::Settings, source::Dialect,
};
use model::{ContainerName, DocumentKind, Error};
use s3::{
    access::acl,
    settings::{BucketSettings, mirror::is_public_in_swift},
};

/// A setting that lets in callers from outside the account.
pub struct KeptAccess {
    pub setting: &'static str,
    /// Whether those callers may be anonymous.
    pub is_public: bool,
}

impl Target<'_> {
    /// The open settings that [`Self::configure`] would keep. It needs no gateway, so a plan sees them too.
    pub async fn kept_access(
        &self,
        bucket: &ContainerName,
        source: &Settings,
        dialect: Dialect,
    ) -> Result<Vec<KeptAccess>, Error> {
        let mut container =
            self.client.show_container(self.account, bucket).await.map_err(at_cluster)?;
        let properties = &mut container.properties;
        let source_has_no_policy = source.documents.contains(&("policy", None));
        let is_policy_copied = properties.contains_key(&format!("{COPIED_DOCUMENT}policy"));
        let keeps_policy = dialect == Dialect::Swift || (source_has_no_policy && !is_policy_copied);
        if source.properties.contains_key(SWIFT_READ_ACL)
            || properties.contains_key(&format!("{COPIED_PROPERTY}{SWIFT_READ_ACL}"))
        {
            properties.remove(SWIFT_READ_ACL);
        }
        let mut stored = BucketSettings::default();
        for &kind in container.documents.keys() {
            if kind == DocumentKind::Acl || (kind == DocumentKind::Policy && keeps_policy) {
                let found = self.client.document(self.account, bucket, kind).await;
                if let Some((_, bytes)) = found.map_err(at_cluster)? {
                    stored.load(kind, Some(&bytes));
                }
            }
        }
        let mut kept = Vec::new();
        if let Some(policy) = &stored.policy
            && policy.allows_outsiders(self.account)
        {
            kept.push(KeptAccess { setting: "policy", is_public: policy.is_public() });
        }
        if let Some(grants) = &stored.acl
            && acl::grants_others(grants, &[self.account])
        {
            kept.push(KeptAccess { setting: "ACL", is_public: acl::is_public(grants) });
        }
        if is_public_in_swift(&container.properties) {
            kept.push(KeptAccess { setting: "Swift ACL or CDN setting", is_public: true });
        }
        Ok(kept)
    }
}
