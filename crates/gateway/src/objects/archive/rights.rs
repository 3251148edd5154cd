//! Binds the steps of archiving by Denies.
//!
//! The gateway moves versions between two containers with its own rights, for two users: the sender of the request, and
//! the user who set the archive. Neither needs an Allow at that moment, and a Deny for either stops the request.

use super::VersionArchive;
use crate::objects::{address::VersionAddress, cluster_access::ClusterAccess, error::Error};
use client::KeyId;
use model::{Action, IdentityKind, IdentityName, Object, Protocol};
use s3::access::{
    AccessRequest, ConditionContext, S3Caller, ServiceRequest, explain_service, find_deny,
};

impl VersionArchive {
    /// Rejects the request if a policy denies the action.
    pub(super) async fn check_not_denied(
        &self,
        access: &ClusterAccess,
        action: Action,
        address: VersionAddress<'_>,
    ) -> Result<(), Error> {
        let denied_to = |who: &str, remedy: &str| {
            Error::ArchiveDenied(format!(
                "the bucket keeps old versions in a Swift archive, and a policy denies {action} \
                 in bucket {} to {who}: {remedy}, or change the policy",
                address.container
            ))
        };
        if is_denied(access, None, action, address).await? {
            return Err(denied_to("you", "remove the archive"));
        }
        if let Some(user) = &self.setter
            && let Some(setter) = caller(access, &IdentityName::of_user(user)).await?
            && is_denied(access, Some(&setter), action, address).await?
        {
            let remedy = "set the archive again as another user, remove it";
            return Err(denied_to("the user who set the archive", remedy));
        }
        Ok(())
    }

    /// Rejects the request if a policy denies the copy of a version into or out of the archive.
    pub(super) async fn check_copy(
        &self,
        access: &ClusterAccess,
        from: VersionAddress<'_>,
        to: VersionAddress<'_>,
    ) -> Result<(), Error> {
        self.check_not_denied(access, Action::GetObject, from).await?;
        self.check_not_denied(access, Action::PutObject, to).await?;
        if self.setter.is_none() {
            Box::pin(check_copy_for_all_users(access, from, to)).await?;
        }
        Ok(())
    }

    /// Rejects the copy of a version if a policy denies its KMS key to the user who set the archive. The sender does
    /// not choose where the copy goes, and so needs no right to the key for a deletion or an overwrite.
    pub(super) async fn check_kms_key(
        &self,
        access: &ClusterAccess,
        version: &Object,
    ) -> Result<(), Error> {
        let (Some(sealed), Some(user)) = (&version.encryption, &self.setter) else { return Ok(()) };
        let gateway = &access.gateway;
        let Some(key) = gateway.kms_key_of(KeyId::of(sealed)).await? else { return Ok(()) };
        let Some(setter) = caller(access, &IdentityName::of_user(user)).await? else {
            return Ok(());
        };
        let sender = gateway.condition_context();
        let context = ConditionContext { caller: &setter, protocol: Protocol::Swift, ..sender };
        let (account, resource) = (Some(&key.account), &format!("key/{}", key.name));
        for action in [Action::KmsDecrypt, Action::KmsGenerateDataKey] {
            let request = ServiceRequest { context, action, account, resource, granted: true };
            if !explain_service(&request).is_allowed() {
                return Err(Error::ArchiveDenied(format!(
                    "the bucket keeps old versions in a Swift archive, and a policy denies \
                     {action} with KMS key {} to the user who set the archive: set the archive \
                     again as another user, remove it, or change the policy",
                    key.name
                )));
            }
        }
        Ok(())
    }
}

/// Any user may have set an archive that has no recorded user. So the copy must not take anybody past a Deny. A user who
/// is denied the action in both containers gains nothing.
async fn check_copy_for_all_users(
    access: &ClusterAccess,
    from: VersionAddress<'_>,
    to: VersionAddress<'_>,
) -> Result<(), Error> {
    let client = &access.gateway.client;
    for account in [Some(from.account), None] {
        for (name, _) in client.iam().names(account, IdentityKind::User).await? {
            let name = IdentityName::new(account.cloned(), IdentityKind::User, &name);
            let Some(user) = caller(access, &name).await? else { continue };
            for (action, guarded, other) in
                [(Action::GetObject, from, to), (Action::PutObject, to, from)]
            {
                if is_denied(access, Some(&user), action, guarded).await?
                    && !is_denied(access, Some(&user), action, other).await?
                {
                    return Err(Error::ArchiveDenied(format!(
                        "the bucket keeps old versions in a Swift archive, and a policy denies \
                         {action} in bucket {} to a user who may have set that archive: set the \
                         archive again, so that its user is recorded",
                        guarded.container
                    )));
                }
            }
        }
    }
    Ok(())
}

async fn caller(access: &ClusterAccess, name: &IdentityName) -> Result<Option<S3Caller>, Error> {
    let principal = access.gateway.principal(name).await?;
    Ok(principal.map(|principal| S3Caller::logged_in(&principal)))
}

/// Whether a policy denies the action to `user`, or else to the sender.
async fn is_denied(
    access: &ClusterAccess,
    user: Option<&S3Caller>,
    action: Action,
    VersionAddress { account, container, object, .. }: VersionAddress<'_>,
) -> Result<bool, Error> {
    let gateway = &access.gateway;
    let settings = gateway.settings_by_name(account, Some(container)).await?;
    let sender = gateway.condition_context();
    let caller = user.unwrap_or(sender.caller);
    // By Swift's rules, a Deny that tests the unknown tags of an object applies.
    let context = ConditionContext { caller, protocol: Protocol::Swift, ..sender };
    let request = AccessRequest::new(context, action, account, Some(container));
    Ok(find_deny(&AccessRequest { key: Some(object), ..request }, &settings).is_some())
}
