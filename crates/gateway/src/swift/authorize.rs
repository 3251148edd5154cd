//! Authorizing requests. Roles, ACLs and signatures give Swift's own grant, which [`decide`] combines with the policies.

use crate::{
    http::headers,
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::properties,
        cluster_access::ClusterAccess,
        error::Error,
        gateway::Gateway,
        rights::{CallerPrivileges, CallerRights, Permission},
    },
    swift::{
        access::{
            acl::{AccountAcl, ContainerAcl},
            action::SwiftAction,
            caller::SwiftCaller,
        },
        call::SwiftCall,
        error::SwiftError,
        expiry,
        path::{AccountPrefix, SwiftAccount},
    },
};
use audit::{Event, Outcome};
use client::{AccountName, Container, ContainerName, Object, Which, admin::SYSTEM_ACCOUNT};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use model::{
    Action,
    action::{Service, Verb},
};
use s3::{
    access::{
        AccessRequest, ApiGrant, Keys, ObjectFacts, decide, has_policies, needs_object_tags,
        swift::{self, SwiftAccessRequest, acl_property},
    },
    describe,
    object::encryption::{ALGORITHM, KMS_ALGORITHM, KMS_KEY_HEADER, SSE_S3_HEADER},
    settings::BucketSettings,
};
use std::{collections::BTreeSet, sync::Arc};

pub use s3::access::swift::{ACCOUNT_ACL, READ_ACL, WRITE_ACL};

/// The caller and what it says of itself. A streaming response needs them after the handler returns.
struct SwiftRights {
    gateway: Gateway,
    caller: SwiftCaller,
    referrer: Option<String>,
    user_agent: Option<HeaderValue>,
    /// Whether denials are left out of the audit log, because they do not reject the request.
    is_probe: bool,
    /// The object whose reading is decided already.
    readable: Option<(FullObjectName, Which)>,
}

/// An allowed action.
struct SwiftPermit {
    is_owner: bool,
    /// Whether the decision depended on the object's tags.
    used_tags: bool,
}

impl SwiftCall {
    /// This request's method on its target.
    pub(crate) fn action(&self) -> SwiftAction<'_> {
        SwiftAction::on_target(&self.method, &self.target)
    }

    /// Authorizes an action, opens its audit line, and returns access to the cluster.
    ///
    /// # Errors
    /// 401 without a token, 403 with one.
    pub(crate) async fn authorize(
        &self,
        action: SwiftAction<'_>,
    ) -> Result<ClusterAccess, SwiftError> {
        let access = self.require(action).await?;
        self.gateway.open_audit(action.event(), action.which);
        Ok(access)
    }

    /// Like `authorize`, for an action that gets an audit line only if it is denied.
    pub(crate) async fn require(
        &self,
        action: SwiftAction<'_>,
    ) -> Result<ClusterAccess, SwiftError> {
        let mut rights = self.rights();
        let SwiftPermit { is_owner, used_tags } = Box::pin(rights.check(action, None)).await?;
        let read = read_address(action).filter(|_| !used_tags && action.method.is_safe());
        rights.readable = read.map(|address| (address.full_name(), address.which));
        let is_quota_exempt = self.caller.is_reseller();
        let sees_quotas = is_owner || self.caller.is_of(action.account);
        let privileges = CallerPrivileges { is_owner, is_quota_exempt, sees_quotas };
        Ok(ClusterAccess::of_swift_caller(&self.gateway, Arc::new(rights), privileges))
    }

    /// Authorizes the expiry that a write sets: the object is deleted then, whatever policies say.
    pub(crate) async fn require_expiry(&self, write: SwiftAction<'_>) -> Result<(), SwiftError> {
        if let Ok(at @ Some(_)) = expiry::from_headers(&self.headers, self.now()) {
            self.gateway.note_change(&describe::expiry(at));
        }
        for name in [Action::DeleteObject, Action::DeleteObjectVersion] {
            self.require(write.named(name)).await?;
        }
        Ok(())
    }

    /// Adds changes of properties to the request's audit lines.
    pub(crate) fn note_properties<'a>(
        &self,
        changes: impl IntoIterator<Item = (&'a String, &'a Option<String>)>,
    ) {
        let changes =
            changes.into_iter().map(|(key, value)| describe::property(key, value.as_deref()));
        let text = changes.collect::<Vec<_>>().join(", ");
        if !text.is_empty() {
            self.gateway.note_change(&describe::bounded(text));
        }
    }

    /// Whether the caller may do an action.
    pub(crate) async fn is_allowed(&self, action: SwiftAction<'_>) -> Result<bool, SwiftError> {
        let rights = SwiftRights { is_probe: true, ..self.rights() };
        match Box::pin(rights.check(action, None)).await {
            Ok(_) => Ok(true),
            Err(Error::Denied | Error::Unauthenticated(_)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether the caller changes the target's account, or a container in it, as owner. No policy makes it one.
    pub(crate) async fn is_owner(
        &self,
        container: Option<&ContainerName>,
    ) -> Result<bool, SwiftError> {
        let action = SwiftAction::new(&Method::POST, self.account(), container, None);
        Ok(Box::pin(self.rights().own_grant(action, &self.target.account)).await?.1)
    }

    /// Whether the caller may see the target's ACLs and temporary URL keys.
    pub(crate) async fn sees_secrets(&self, access: &ClusterAccess) -> Result<bool, SwiftError> {
        Ok(access.is_owner() && self.is_allowed(self.action().named(Action::GetBucketAcl)).await?)
    }

    /// Those of `actions` on the target container that a policy denies.
    pub(crate) async fn denied_among(
        &self,
        mut actions: BTreeSet<Action>,
    ) -> Result<BTreeSet<Action>, SwiftError> {
        let container = Some(self.container()?);
        let settings = self.gateway.settings_by_name(self.account(), container).await?;
        let headers = self.rights().condition_headers(self.action(), &settings);
        let mut context = self.gateway.condition_context();
        context.headers = &headers;
        actions.retain(|action| {
            let request = AccessRequest::new(context, *action, self.account(), container);
            decide(&AccessRequest { grant: ApiGrant::Granted, ..request }, &settings).is_err()
        });
        Ok(actions)
    }

    /// Rejects making the target container public if its public access block forbids that.
    pub(crate) async fn require_publishable(&self) -> Result<(), SwiftError> {
        const REASON: &str = "BlockPublicAcls is set in the container's public access block";
        let gateway = &self.gateway;
        let settings = gateway.settings_by_name(self.account(), Some(self.container()?)).await?;
        if settings.public_access_block().block_acls {
            return Err(self.refuse_publishing(REASON));
        }
        Ok(())
    }

    /// Records that the target container may not become public, and returns the error.
    pub(crate) fn refuse_publishing(&self, reason: &'static str) -> SwiftError {
        let event = self.action().named(Action::PutBucketAcl).event();
        self.gateway.audit(Event { outcome: Outcome::Denied, reason: Some(reason), ..event });
        SwiftError::with_message(StatusCode::FORBIDDEN, reason)
    }

    /// The error for an unauthorized caller: 401 or 403.
    pub fn denied(&self, account: &SwiftAccount) -> SwiftError {
        denied(&self.caller, account).into()
    }

    fn rights(&self) -> SwiftRights {
        SwiftRights {
            gateway: self.gateway.clone(),
            caller: self.caller.clone(),
            referrer: self.header("referer").map(str::to_owned),
            user_agent: self.headers.get(header::USER_AGENT).cloned(),
            is_probe: false,
            readable: None,
        }
    }
}

impl CallerRights for SwiftRights {
    fn permit_object<'a>(
        &'a self,
        address: VersionAddress<'a>,
        object: Option<&'a Object>,
    ) -> Permission<'a> {
        if let Some((name, which)) = &self.readable
            && (VersionAddress { which: *which, ..name.address() }) == address
        {
            return Box::pin(async { Ok(()) });
        }
        let action = SwiftAction::on_object(&Method::GET, address);
        let facts = object.map_or_else(ObjectFacts::missing, ObjectFacts::from);
        Box::pin(async move { self.check(action, Some(facts)).await.map(drop) })
    }

    fn permit_prefix<'a>(
        &'a self,
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> Permission<'a> {
        let action = SwiftAction::listing(account, container, prefix);
        Box::pin(async move { self.check(action, None).await.map(drop) })
    }
}

impl SwiftRights {
    /// Decides an action. `facts` are those of its object, if that was looked up.
    async fn check(
        &self,
        action: SwiftAction<'_>,
        facts: Option<ObjectFacts<'_>>,
    ) -> Result<SwiftPermit, Error> {
        let (gateway, account) = (&self.gateway, SwiftAccount::from_stored_name(action.account));
        self.check_not_suspended(&account).await?;
        let (mut grant, is_owner) = self.own_grant(action, &account).await?;
        if action.needs_owner && !is_owner {
            grant = ApiGrant::Withheld;
        }
        let is_reserved =
            account.owner == SYSTEM_ACCOUNT || account.prefix == AccountPrefix::Service;
        if matches!(grant, ApiGrant::Withheld) && (action.name.is_of(Service::Cairn) || is_reserved)
        {
            if !self.is_probe {
                let reason = Some("no base role or ACL allows it");
                gateway.audit(Event { outcome: Outcome::Denied, reason, ..action.event() });
            }
            return Err(denied(&self.caller, &account));
        }
        if action.name == Action::CairnShowContainer {
            return Ok(SwiftPermit { is_owner, used_tags: false });
        }
        let settings = gateway.settings_by_name(action.account, action.container).await?;
        let (headers, object);
        let mut context = gateway.condition_context();
        if has_policies(&context, &settings) {
            headers = self.condition_headers(action, &settings);
            context.headers = &headers;
        }
        let tagged = read_address(action).filter(|_| needs_object_tags(&context, &settings));
        let facts = match (facts, tagged, action.keys) {
            (Some(facts), ..) => facts,
            (_, Some(address), _) => {
                let reader = ClusterAccess::of_gateway(gateway).reader;
                object = Box::pin(reader.head_if_exists(address)).await?.map(Box::new);
                object.as_deref().map_or_else(ObjectFacts::missing, ObjectFacts::from)
            }
            // As in S3, writes and deletions do not depend on the tags of the existing object.
            (.., Keys::Named) => ObjectFacts::missing(),
            _ => ObjectFacts::default(),
        };
        let SwiftAction { object: key, which, keys, prefix, tags, .. } = action;
        let request = AccessRequest::new(context, action.name, action.account, action.container);
        let request = AccessRequest { key, which, keys, prefix, tags, facts, grant, ..request };
        let decision = match self.is_probe {
            true => decide(&request, &settings),
            false => gateway.decide(&request, &settings).inspect_err(|_| gateway.audit_denial()),
        };
        decision.map_err(|_| denied(&self.caller, &account))?;
        Ok(SwiftPermit { is_owner, used_tags: tagged.is_some() })
    }

    /// Keeps strangers from a suspended account, and from the data that services store for it.
    async fn check_not_suspended(&self, account: &SwiftAccount) -> Result<(), Error> {
        let mut result = self.gateway.check_not_suspended(&account.name).await;
        if result.is_ok()
            && account.prefix == AccountPrefix::Service
            && let Ok(owner) = account.owner.parse()
        {
            result = self.gateway.check_not_suspended(&owner).await;
        }
        match result {
            Err(Error::Denied) => Err(denied(&self.caller, account)),
            other => other,
        }
    }

    /// The headers that conditions see. Swift ignores a request's `x-amz-*` headers, so they must satisfy no condition.
    fn condition_headers(&self, action: SwiftAction<'_>, settings: &BucketSettings) -> HeaderMap {
        let kms_key = settings.default_kms_key();
        let is_encrypted = action.name == Action::PutObject && settings.encrypts_by_default();
        let mut map = HeaderMap::new();
        map.extend(self.user_agent.clone().map(|agent| (header::USER_AGENT, agent)));
        for (name, text) in [
            ("referer", self.referrer.as_deref()),
            ("if-none-match", action.if_absent.then_some("*")),
            (SSE_S3_HEADER, is_encrypted.then_some(kms_key.map_or(ALGORITHM, |_| KMS_ALGORITHM))),
            (KMS_KEY_HEADER, kms_key.filter(|_| is_encrypted)),
        ] {
            if let Some(text) = text {
                headers::set(&mut map, name, text);
            }
        }
        map
    }

    /// What the role, the ACLs or a signature grant, and whether the caller acts as owner.
    async fn own_grant(
        &self,
        action: SwiftAction<'_>,
        account: &SwiftAccount,
    ) -> Result<(ApiGrant, bool), Error> {
        let Self { gateway, caller, referrer, .. } = self;
        let SwiftAction { method, container, .. } = action;
        let targets_object = action.object.is_some();
        if let SwiftCaller::Signed(signed) | SwiftCaller::Visitor(signed) = caller {
            let grant = match signed.covers(method, account, container, targets_object) {
                true if matches!(caller, SwiftCaller::Visitor(_)) => ApiGrant::Public,
                is_covered => is_covered.into(),
            };
            return Ok((grant, false));
        }
        let request = SwiftAccessRequest {
            method,
            account: &account.name,
            within_container: container.is_some(),
            targets_object,
            container_acl: None,
            account_acl: None,
            referrer: referrer.as_deref(),
        };
        // Most callers own the target, so no ACL is looked up for them.
        let by_role = swift::grant(caller.user(), &request);
        if by_role.0 != ApiGrant::Withheld {
            return Ok(by_role);
        }
        let acl = match container.zip(acl_property(method, targets_object)) {
            Some((container, acl)) => {
                let record = gateway.container(&account.name, container).await?;
                record.and_then(|container| acl_of(&container, acl))
            }
            None => None,
        };
        let account_acl = match caller {
            SwiftCaller::User(_) => account_acl(gateway, account).await?,
            _ => None,
        };
        let request = SwiftAccessRequest {
            container_acl: acl.as_ref(),
            account_acl: account_acl.as_ref(),
            ..request
        };
        Ok(swift::grant(caller.user(), &request))
    }
}

/// The version that an action reads.
fn read_address(action: SwiftAction<'_>) -> Option<VersionAddress<'_>> {
    let SwiftAction { account, which, .. } = action;
    let (container, object) = action.container.zip(action.object)?;
    action.name.does_to_object(Verb::Read).then_some(VersionAddress {
        account,
        container,
        object,
        which,
    })
}

fn denied(caller: &SwiftCaller, account: &SwiftAccount) -> Error {
    match caller {
        SwiftCaller::User(_) => Error::Denied,
        _ => Error::Unauthenticated(account.name.clone()),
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
