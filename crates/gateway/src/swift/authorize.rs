//! Whether a request may do what it asks, with the lists of the container and the account.

use crate::{
    objects::{
        authority::Authority,
        error::Error,
        gateway::Gateway,
        properties,
        rights::{Action, Privileges, Rights},
    },
    swift::{
        access::{
            acl::{AccountAcl, ContainerAcl},
            caller::{Caller, Decision, Question},
        },
        call::Call,
        path::Account,
        refusal::Refusal,
    },
};
use client::{Container, ContainerName, Rules};
use futures::{FutureExt, future::BoxFuture};
use http::Method;
use std::sync::Arc;

/// The list of a container for reading, in the gateway's own metadata.
pub const READ_ACL: &str = "x-container-read";
/// The list of a container for writing.
pub const WRITE_ACL: &str = "x-container-write";
/// The list of an account.
pub const ACCOUNT_ACL: &str = "x-account-access-control";

/// The caller and the page that sent it. An answer that is read on needs them after the request.
#[derive(Clone)]
struct Asker {
    gateway: Gateway,
    caller: Caller,
    referrer: Option<String>,
}

impl Call {
    /// Whether this request may do to its target what it asks.
    ///
    /// # Errors
    /// 401 without a token, 403 with one.
    pub async fn authorize(&self) -> Result<Authority, Refusal> {
        let in_object = self.target.object.is_some();
        let (account, container) = (&self.target.account, self.target.container.as_ref());
        self.authorize_for(&self.method, account, container, in_object).await
    }

    /// Whether the caller may do something else, which its request implies: reading the source
    /// of a copy, say.
    ///
    /// # Errors
    /// As [`Call::authorize`].
    pub async fn authorize_for(
        &self,
        method: &Method,
        account: &Account,
        container: Option<&ContainerName>,
        in_object: bool,
    ) -> Result<Authority, Refusal> {
        let asker = Asker {
            gateway: self.gateway.clone(),
            caller: self.caller.clone(),
            referrer: self.header("referer").map(str::to_owned),
        };
        let action = Action { method, account: &account.name, container, in_object };
        Ok(Authority::check(&self.gateway, Arc::new(asker), action, Rules::Swift).await?)
    }

    /// How somebody who may not is sent away.
    pub fn denied(&self, account: &Account) -> Refusal {
        denied(&self.caller, account).into()
    }
}

impl Rights for Asker {
    fn permit<'a>(&'a self, action: Action<'a>) -> BoxFuture<'a, Result<Privileges, Error>> {
        async move {
            let Action { method, account, container, in_object } = action;
            let owner = self.may(method, &Account::named(account), container, in_object).await?;
            Ok(Privileges { owner, exceeds_quotas: self.caller.is_reseller() })
        }
        .boxed()
    }
}

impl Asker {
    /// Whether it may do something, and if so, whether as an owner.
    async fn may(
        &self,
        method: &Method,
        account: &Account,
        container: Option<&ContainerName>,
        in_object: bool,
    ) -> Result<bool, Error> {
        let Self { gateway, caller, referrer } = self;
        if let Caller::Signed(grant) = caller {
            return match grant.covers(method, account, container, in_object) {
                true => Ok(false),
                false => Err(denied(caller, account)),
            };
        }
        let mut question = Question {
            method,
            account,
            in_container: container.is_some(),
            in_object,
            container: None,
            grants: None,
            referrer: referrer.as_deref(),
        };
        // Most callers own what they ask for: nothing is looked up for them.
        if let Some(owner) = allowed(caller.may(&question)) {
            return Ok(owner);
        }
        let list = match container.zip(list_for(method, in_object)) {
            Some((container, list)) => {
                let found = gateway.container(&account.name, container).await?;
                found.and_then(|container| acl_of(&container, list))
            }
            None => None,
        };
        question.container = list.as_ref();
        let grants = match caller {
            Caller::Anonymous | Caller::Signed(_) => None,
            Caller::User(_) => account_acl(gateway, account).await?,
        };
        question.grants = grants.as_ref();
        allowed(caller.may(&question)).ok_or_else(|| denied(caller, account))
    }
}

fn denied(caller: &Caller, account: &Account) -> Error {
    match caller {
        Caller::User(_) => Error::Denied,
        Caller::Anonymous | Caller::Signed(_) => Error::Unauthenticated(account.name.clone()),
    }
}

/// Whether somebody may as an owner, if at all.
fn allowed(decision: Decision) -> Option<bool> {
    match decision {
        Decision::Owner => Some(true),
        Decision::Granted => Some(false),
        Decision::Denied => None,
    }
}

/// Which of a container's lists matters.
fn list_for(method: &Method, in_object: bool) -> Option<&'static str> {
    let reads = matches!(*method, Method::GET | Method::HEAD);
    match (reads, in_object) {
        (true, _) => Some(READ_ACL),
        (false, true) => Some(WRITE_ACL),
        (false, false) => None,
    }
}

fn acl_of(container: &Container, list: &str) -> Option<ContainerAcl> {
    properties::own(&container.properties, list).map(ContainerAcl::parse)
}

async fn account_acl(gateway: &Gateway, account: &Account) -> Result<Option<AccountAcl>, Error> {
    let found = gateway.account(&account.name).await?;
    let text = found.as_ref().and_then(|found| properties::own(&found.properties, ACCOUNT_ACL));
    Ok(text.and_then(|text| AccountAcl::parse(text).ok()))
}
