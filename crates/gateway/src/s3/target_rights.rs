//! The rights to objects that Swift's links and manifests name. Each is decided as if the caller had
//! asked for it.

use crate::{
    objects::{
        error::Error,
        gateway::Gateway,
        place::Place,
        rights::{Action, Privileges, Rights},
    },
    s3::call::Call,
};
use client::{AccountName, ContainerName, Object};
use futures::{FutureExt, future::BoxFuture};
use http::HeaderMap;
use s3::{
    access::{Caller, Context, Request, decide},
    operation::Operation,
    query::Query,
};
use std::net::IpAddr;

/// A copy of a call's context: segments are opened while the answer flows.
pub struct Named {
    gateway: Gateway,
    caller: Caller,
    operation: Operation,
    headers: HeaderMap,
    query: Query,
    source: Option<IpAddr>,
    secure: bool,
    now: u64,
}

impl Named {
    pub fn of(call: &Call) -> Self {
        let Context { caller, operation, headers, query, source, secure, now } = call.context();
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

    fn asking<'a>(
        &'a self,
        action: &'static str,
        account: &'a AccountName,
        container: &'a ContainerName,
    ) -> Request<'a> {
        let Self { ref caller, operation, ref headers, ref query, source, secure, now, .. } = *self;
        let context = Context { caller, operation, headers, query, source, secure, now };
        Request::new(context, action, account, Some(container))
    }

    async fn allow(&self, container: &ContainerName, request: Request<'_>) -> Result<(), Error> {
        let settings = match self.gateway.container(request.account, container).await? {
            Some(container) => self.gateway.settings(&container).await?,
            None => Default::default(),
        };
        decide(&request, &settings).map_err(|_| Error::Denied)
    }
}

impl Rights for Named {
    /// S3 has no rights to a container as a whole: the two checks below decide.
    fn permit<'a>(&'a self, _: Action<'a>) -> BoxFuture<'a, Result<Privileges, Error>> {
        async { Ok(Privileges { owner: false, exceeds_quotas: false }) }.boxed()
    }

    fn permit_object<'a>(
        &'a self,
        place: Place<'a>,
        found: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let Place { account, container, object, .. } = place;
        let Some(found) = found else {
            return self.permit_prefix(account, container, object.as_str());
        };
        let request = self.asking("s3:GetObject", account, container);
        self.allow(container, Request { key: Some(object), facts: found.into(), ..request }).boxed()
    }

    fn permit_prefix<'a>(
        &'a self,
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let request = self.asking("s3:ListBucket", account, container);
        self.allow(container, Request { prefix: Some(prefix), ..request }).boxed()
    }
}
