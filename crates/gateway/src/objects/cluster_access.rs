//! Access to the cluster for an authorized caller.

use crate::objects::{
    address::VersionAddress,
    error::Error,
    gateway::Gateway,
    reader::{ObjectLookup, ResolvingReader},
    rights::{CallerPrivileges, CallerRights, ClusterEnforcedRights, NoTargetRights},
};
use client::{Client, admin::Role, types::Rules};
use s3::{access::AccessRequest, operation::Operation, settings::BucketSettings};
use std::sync::Arc;

/// A client for the cluster, with the privileges of an authorized caller. A handler gets it after authorization; the
/// gateway's own jobs and look-ups get it from [`ClusterAccess::of_gateway`].
#[derive(Clone)]
pub struct ClusterAccess {
    /// Reads on the caller's behalf, including symlink targets and segments.
    pub reader: ResolvingReader,
    pub(super) gateway: Gateway,
    pub(super) privileges: CallerPrivileges,
}

impl ClusterAccess {
    /// Access under Swift's rules, for a caller whose action was authorized.
    pub fn of_swift_caller(
        gateway: &Gateway,
        rights: Arc<dyn CallerRights>,
        privileges: CallerPrivileges,
    ) -> Self {
        Self::new(gateway, rights, Rules::Swift, privileges)
    }

    fn new(
        gateway: &Gateway,
        rights: Arc<dyn CallerRights>,
        rules: Rules,
        privileges: CallerPrivileges,
    ) -> Self {
        let reader = ResolvingReader::of_gateway(gateway, rules, rights);
        Self { reader, gateway: gateway.clone(), privileges }
    }

    /// Authorizes an S3 action in a bucket with these settings.
    ///
    /// # Errors
    /// The caller lacks the right.
    pub fn authorize_s3(
        gateway: &Gateway,
        request: &AccessRequest<'_>,
        settings: &BucketSettings,
    ) -> s3::Result<Self> {
        gateway.decide(request, settings)?;
        Ok(Self::of_gateway(gateway).for_caller(request))
    }

    /// Unrestricted access under S3's rules, for the gateway's own jobs and for look-ups that authorization needs.
    pub fn of_gateway(gateway: &Gateway) -> Self {
        let privileges =
            CallerPrivileges { is_owner: true, is_quota_exempt: true, sees_quotas: true };
        Self::new(gateway, Arc::new(NoTargetRights), Rules::S3, privileges)
    }

    /// Access under S3's rules with the rights of a user's token, which the metadata nodes enforce.
    pub fn of_token(gateway: &Gateway, role: Role, token: &str) -> Self {
        let is_quota_exempt = !role.is_of_account();
        let privileges = CallerPrivileges { is_owner: false, is_quota_exempt, sees_quotas: true };
        let mut access = Self::new(gateway, Arc::new(ClusterEnforcedRights), Rules::S3, privileges);
        access.reader.client = access.reader.client.with_token(token);
        access
    }

    /// The gateway's unrestricted access, but subject to this caller's quotas.
    pub fn as_gateway(&self) -> Self {
        Self { privileges: self.privileges, ..Self::of_gateway(&self.gateway) }
    }

    /// The same access for the steps that complete a committed change. They run even if the client has disconnected.
    pub fn for_follow_up(&self) -> Self {
        let mut access = self.clone();
        access.reader.client = access.reader.client.without_caller();
        access
    }

    fn for_caller(self, request: &AccessRequest<'_>) -> Self {
        let signer = request.context.caller.signer();
        let is_quota_exempt = signer.is_some_and(|signer| !signer.role.is_of_account());
        let is_of_account = signer.is_some_and(|it| it.user.account() == Some(request.account));
        // Anybody may hold a presigned URL or a form.
        let is_bearer = request.context.operation == Operation::PostObject
            || request.context.query.is_presigned();
        let sees_quotas = (is_of_account || is_quota_exempt) && !is_bearer;
        let privileges = CallerPrivileges { is_owner: false, is_quota_exempt, sees_quotas };
        Self { privileges, ..self }
    }

    /// Sets the rights with which symlinks and manifests are followed.
    pub fn set_target_rights(&mut self, rights: Arc<dyn CallerRights>) {
        self.reader.rights = Some(rights);
    }

    /// Whether the caller may read and change owner-only settings.
    pub fn is_owner(&self) -> bool {
        self.privileges.is_owner
    }

    /// Whether the caller may learn the quotas of the account and its buckets.
    pub fn sees_quotas(&self) -> bool {
        self.privileges.sees_quotas
    }

    pub fn client(&self) -> &Client {
        &self.reader.client
    }

    /// The client for a write that counts against the account's quota, unless the caller is exempt.
    pub fn within_quotas(&self) -> Client {
        let CallerPrivileges { is_quota_exempt, sees_quotas, .. } = self.privileges;
        let client = self.client();
        let client = if is_quota_exempt { client.clone() } else { client.within_quotas() };
        if sees_quotas { client } else { client.hiding_quotas() }
    }
}

/// An object that was looked up before authorization, because access depends on its owner, grants and tags.
/// Only `authorize` exposes the object.
pub struct PendingAuthorization {
    access: ClusterAccess,
    lookup: ObjectLookup,
}

impl PendingAuthorization {
    /// Looks up an object, and opens its data if `with_data` is set.
    pub async fn look_up(
        gateway: &Gateway,
        address: VersionAddress<'_>,
        with_data: bool,
    ) -> Result<Self, Error> {
        let access = ClusterAccess::of_gateway(gateway);
        Ok(Self { lookup: access.reader.look_up(address, with_data).await?, access })
    }

    /// Authorizes the request, and returns access to the cluster with the object.
    pub fn authorize(
        self,
        request: AccessRequest<'_>,
        settings: &BucketSettings,
    ) -> s3::Result<(ClusterAccess, ObjectLookup)> {
        self.access
            .gateway
            .decide(&AccessRequest { facts: (&self.lookup.0).into(), ..request }, settings)?;
        Ok((self.access.for_caller(&request), self.lookup))
    }
}
