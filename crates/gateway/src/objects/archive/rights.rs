//! Binds the steps of archiving by Denies.
//!
//! The gateway moves versions between two containers with its own rights, for two users: the sender of the request, and
//! the user who set the archive. Neither needs an Allow at that moment, and a Deny for either stops the request.

use super::VersionArchive;
use crate::objects::{address::VersionAddress, cluster_access::ClusterAccess, error::Error};
use model::{IdentityName, PoliciesBind, Protocol};
use s3::access::{AccessRequest, ConditionContext, S3Caller, find_deny};

impl VersionArchive {
    /// Rejects the request if a policy denies one of these actions.
    pub(super) async fn check_not_denied(
        &self,
        access: &ClusterAccess,
        steps: &[(&'static str, VersionAddress<'_>)],
    ) -> Result<(), Error> {
        let gateway = &access.gateway;
        let mut setter = None;
        if let Some(user) = &self.setter {
            let principal = gateway.principal(&IdentityName::of_user(user)).await?;
            setter = principal.map(|principal| S3Caller::logged_in(&principal));
        }
        let bind = gateway.policies_bind().await?;
        let sender = gateway.condition_context(bind);
        let bind = if sender.protocol == Protocol::S3 { PoliciesBind::All } else { bind };
        // By Swift's rules, a Deny that tests the unknown tags of an object applies.
        let sender = ConditionContext { protocol: Protocol::Swift, bind, ..sender };
        let setter = setter.as_ref().map(|caller| ConditionContext { caller, ..sender });
        for &(action, VersionAddress { account, container, object, .. }) in steps {
            let settings = gateway.settings_by_name(account, Some(container)).await?;
            for (context, who) in [(Some(sender), "you"), (setter, "the user who set the archive")]
            {
                let Some(context) = context else { continue };
                let request = AccessRequest::new(context, action, account, Some(container));
                let request = AccessRequest { key: Some(object), ..request };
                if find_deny(&request, &settings).is_some() {
                    return Err(Error::ArchiveDenied(format!(
                        "the bucket keeps old versions in a Swift archive, and a policy denies \
                         {action} in bucket {container} to {who}: set the archive again as \
                         another user, remove it, or change the policy"
                    )));
                }
            }
        }
        Ok(())
    }
}
