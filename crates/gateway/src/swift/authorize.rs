//! Authorizing requests against container and account ACLs.

use crate::{
    objects::{
        attributes::properties,
        cluster_access::ClusterAccess,
        error::Error,
        gateway::Gateway,
        rights::{CallerPrivileges, CallerRights, RequestedAction},
    },
    swift::{
        access::{
            acl::{AccountAcl, ContainerAcl},
            caller::{AccessDecision, SwiftAccessRequest, SwiftCaller},
        },
        call::SwiftCall,
        error::SwiftError,
        path::SwiftAccount,
    },
};
use client::{Container, ContainerName, Rules};
use futures::{FutureExt, future::BoxFuture};
use http::Method;
use std::sync::Arc;

/// The internal property with a container's read ACL.
pub const READ_ACL: &str = "x-container-read";
/// The property with a container's write ACL.
pub const WRITE_ACL: &str = "x-container-write";
/// The property with an account's ACL.
pub const ACCOUNT_ACL: &str = "x-account-access-control";

/// The caller and its referrer. A streaming response needs them after the handler returns.
#[derive(Clone)]
struct SwiftRights {
    gateway: Gateway,
    caller: SwiftCaller,
    referrer: Option<String>,
}

impl SwiftCall {
    /// Authorizes this request's method on its target.
    ///
    /// # Errors
    /// 401 without a token, 403 with one.
    pub async fn authorize(&self) -> Result<ClusterAccess, SwiftError> {
        let targets_object = self.target.object.is_some();
        let (account, container) = (&self.target.account, self.target.container.as_ref());
        self.authorize_for(&self.method, account, container, targets_object).await
    }

    /// Authorizes another action that the request implies, such as reading the source of a copy.
    ///
    /// # Errors
    /// As [`SwiftCall::authorize`].
    pub async fn authorize_for(
        &self,
        method: &Method,
        account: &SwiftAccount,
        container: Option<&ContainerName>,
        targets_object: bool,
    ) -> Result<ClusterAccess, SwiftError> {
        let rights = SwiftRights {
            gateway: self.gateway.clone(),
            caller: self.caller.clone(),
            referrer: self.header("referer").map(str::to_owned),
        };
        let action = RequestedAction { method, account: &account.name, container, targets_object };
        Ok(ClusterAccess::authorize(&self.gateway, Arc::new(rights), action, Rules::Swift).await?)
    }

    /// The error for an unauthorized caller: 401 or 403.
    pub fn denied(&self, account: &SwiftAccount) -> SwiftError {
        denied(&self.caller, account).into()
    }
}

impl CallerRights for SwiftRights {
    fn permit<'a>(
        &'a self,
        action: RequestedAction<'a>,
    ) -> BoxFuture<'a, Result<CallerPrivileges, Error>> {
        async move {
            let RequestedAction { method, account, container, targets_object } = action;
            let is_owner = self
                .authorize(
                    method,
                    &SwiftAccount::from_stored_name(account),
                    container,
                    targets_object,
                )
                .await?;
            Ok(CallerPrivileges { is_owner, is_quota_exempt: self.caller.is_reseller() })
        }
        .boxed()
    }
}

impl SwiftRights {
    /// Authorizes an action, and returns whether the caller acts as owner.
    async fn authorize(
        &self,
        method: &Method,
        account: &SwiftAccount,
        container: Option<&ContainerName>,
        targets_object: bool,
    ) -> Result<bool, Error> {
        let Self { gateway, caller, referrer } = self;
        if let SwiftCaller::Signed(grant) = caller {
            return match grant.covers(method, account, container, targets_object) {
                true => Ok(false),
                false => Err(denied(caller, account)),
            };
        }
        let mut request = SwiftAccessRequest {
            method,
            account,
            within_container: container.is_some(),
            targets_object,
            container_acl: None,
            account_acl: None,
            referrer: referrer.as_deref(),
        };
        // Most callers own the target, so no ACL is looked up for them.
        if let Some(is_owner) = owner_if_allowed(caller.decide(&request)) {
            return Ok(is_owner);
        }
        let acl = match container.zip(acl_property(method, targets_object)) {
            Some((container, acl)) => {
                let record = gateway.container(&account.name, container).await?;
                record.and_then(|container| acl_of(&container, acl))
            }
            None => None,
        };
        request.container_acl = acl.as_ref();
        let account_grants = match caller {
            SwiftCaller::Anonymous | SwiftCaller::Signed(_) => None,
            SwiftCaller::User(_) => account_acl(gateway, account).await?,
        };
        request.account_acl = account_grants.as_ref();
        owner_if_allowed(caller.decide(&request)).ok_or_else(|| denied(caller, account))
    }
}

fn denied(caller: &SwiftCaller, account: &SwiftAccount) -> Error {
    match caller {
        SwiftCaller::User(_) => Error::Denied,
        SwiftCaller::Anonymous | SwiftCaller::Signed(_) => {
            Error::Unauthenticated(account.name.clone())
        }
    }
}

/// `None` if denied; otherwise whether the caller acts as owner.
fn owner_if_allowed(decision: AccessDecision) -> Option<bool> {
    match decision {
        AccessDecision::Owner => Some(true),
        AccessDecision::Granted => Some(false),
        AccessDecision::Denied => None,
    }
}

/// The container ACL that applies to a request.
fn acl_property(method: &Method, targets_object: bool) -> Option<&'static str> {
    let reads = matches!(*method, Method::GET | Method::HEAD);
    match (reads, targets_object) {
        (true, _) => Some(READ_ACL),
        (false, true) => Some(WRITE_ACL),
        (false, false) => None,
    }
}

fn acl_of(container: &Container, acl: &str) -> Option<ContainerAcl> {
    properties::internal(&container.properties, acl).map(ContainerAcl::parse)
}

async fn account_acl(
    gateway: &Gateway,
    account: &SwiftAccount,
) -> Result<Option<AccountAcl>, Error> {
    let record = gateway.account(&account.name).await?;
    let text =
        record.as_ref().and_then(|record| properties::internal(&record.properties, ACCOUNT_ACL));
    Ok(text.and_then(|text| AccountAcl::parse(text).ok()))
}
