//! Authorizes access to the targets of Swift symlinks and manifests, as if the caller had requested each
//! directly.

use crate::{
    objects::{
        address::VersionAddress,
        error::Error,
        gateway::Gateway,
        rights::{CallerPrivileges, CallerRights, RequestedAction},
    },
    s3::call::S3Call,
};
use client::{AccountName, ContainerName, Object};
use futures::{FutureExt, future::BoxFuture};
use http::HeaderMap;
use s3::{
    access::{AccessRequest, ConditionContext, S3Caller, decide},
    operation::Operation,
    query::Query,
};
use std::net::IpAddr;

/// An owned copy of a request's context: segments are opened while the response streams.
pub struct TargetRights {
    gateway: Gateway,
    caller: S3Caller,
    operation: Operation,
    headers: HeaderMap,
    query: Query,
    source: Option<IpAddr>,
    secure: bool,
    now: u64,
}

impl TargetRights {
    pub fn of(call: &S3Call) -> Self {
        let ConditionContext { caller, operation, headers, query, source, secure, now } =
            call.context();
        let (caller, headers, query) = (caller.clone(), headers.clone(), query.clone());
        Self {
            gateway: call.gateway.clone(),
            caller,
            operation,
            headers,
            query,
            source,
            secure,
            now,
        }
    }

    fn access_request<'a>(
        &'a self,
        action: &'static str,
        account: &'a AccountName,
        container: &'a ContainerName,
    ) -> AccessRequest<'a> {
        let Self { ref caller, operation, ref headers, ref query, source, secure, now, .. } = *self;
        let context = ConditionContext { caller, operation, headers, query, source, secure, now };
        AccessRequest::new(context, action, account, Some(container))
    }

    async fn allow(
        &self,
        container: &ContainerName,
        request: AccessRequest<'_>,
    ) -> Result<(), Error> {
        let settings = match self.gateway.container(request.account, container).await? {
            Some(container) => self.gateway.settings(&container).await?,
            None => Default::default(),
        };
        decide(&request, &settings).map_err(|_| Error::Denied)
    }
}

impl CallerRights for TargetRights {
    /// S3 has no rights to a container as a whole: the two checks below decide.
    fn permit<'a>(
        &'a self,
        _: RequestedAction<'a>,
    ) -> BoxFuture<'a, Result<CallerPrivileges, Error>> {
        async { Ok(CallerPrivileges { is_owner: false, is_quota_exempt: false }) }.boxed()
    }

    fn permit_object<'a>(
        &'a self,
        address: VersionAddress<'a>,
        target: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let VersionAddress { account, container, object, .. } = address;
        let Some(target) = target else {
            return self.permit_prefix(account, container, object.as_str());
        };
        let request = self.access_request("s3:GetObject", account, container);
        self.allow(container, AccessRequest { key: Some(object), facts: target.into(), ..request })
            .boxed()
    }

    fn permit_prefix<'a>(
        &'a self,
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let request = self.access_request("s3:ListBucket", account, container);
        self.allow(container, AccessRequest { prefix: Some(prefix), ..request }).boxed()
    }
}
