//! Authorizes access to the targets of Swift symlinks and manifests, as if the caller had requested each
//! directly.

use crate::{
    objects::{address::VersionAddress, error::Error, gateway::Gateway, rights::CallerRights},
    s3::call::S3Call,
};
use client::{AccountName, ContainerName, Object};
use futures::{FutureExt, future::BoxFuture};
use http::HeaderMap;
use model::Action;
use s3::{
    access::{AccessRequest, ConditionContext},
    operation::Operation,
    query::Query,
};

/// An owned copy of a request's context: segments are opened while the response streams.
pub struct TargetRights {
    gateway: Gateway,
    operation: Operation,
    headers: HeaderMap,
    query: Query,
    now: u64,
}

impl TargetRights {
    pub fn of(call: &S3Call) -> Self {
        Self {
            gateway: call.gateway.clone(),
            operation: call.route.operation,
            headers: call.headers.clone(),
            query: call.query.clone(),
            now: call.now(),
        }
    }

    fn access_request<'a>(
        &'a self,
        action: Action,
        account: &'a AccountName,
        container: &'a ContainerName,
    ) -> AccessRequest<'a> {
        let Self { ref gateway, operation, ref headers, ref query, now } = *self;
        let context =
            ConditionContext { operation, headers, query, now, ..gateway.condition_context() };
        AccessRequest::new(context, action, account, Some(container))
    }

    async fn allow(
        &self,
        container: &ContainerName,
        request: AccessRequest<'_>,
    ) -> Result<(), Error> {
        let settings = self.gateway.settings_by_name(request.account, Some(container)).await?;
        self.gateway.decide(&request, &settings).map_err(|_| {
            // The response may have started, so the request's own line cannot report this.
            self.gateway.audit_denial();
            Error::Denied
        })
    }
}

impl CallerRights for TargetRights {
    fn permit_object<'a>(
        &'a self,
        address: VersionAddress<'a>,
        target: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let VersionAddress { account, container, object, .. } = address;
        let Some(target) = target else {
            return self.permit_prefix(account, container, object.as_str());
        };
        let request = self.access_request(Action::GetObject, account, container);
        self.allow(container, AccessRequest { key: Some(object), facts: target.into(), ..request })
            .boxed()
    }

    fn permit_prefix<'a>(
        &'a self,
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let request = self.access_request(Action::ListBucket, account, container);
        self.allow(container, AccessRequest { prefix: Some(prefix), ..request }).boxed()
    }
}
