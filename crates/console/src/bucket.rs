//! A user's rights in a bucket.
//!
//! The metadata nodes decide, and write to the audit log, every call that carries the user's token. The console decides
//! which buttons to show, and whatever it reads or does with the gateway's rights. That includes the look-up of the
//! bucket, because a policy may allow an action without allowing the look-ups around it.

use crate::{
    failure::{ConsoleError, Result},
    links::Folder,
    request::UserRequest,
};
use audit::{Event, Outcome};
use client::{
    Container, ErrorKind, Object, ObjectName, Tags, Versioning, Which, admin::SYSTEM_ACCOUNT,
};
use gateway::{
    http::headers,
    objects::{
        address::FullObjectName,
        archive::VersionArchive,
        audit_trail::{event_on, outcome_of},
        cluster_access::ClusterAccess,
    },
};
use http::HeaderMap;
use model::{Action, ContainerRole, Right, action::Verb};
use s3::{
    access::{AccessRequest, ApiGrant, ConditionContext, Keys, ObjectFacts, S3Caller, decide},
    object::encryption::{ALGORITHM, KMS_ALGORITHM, KMS_KEY_HEADER, SSE_S3_HEADER},
    operation::Operation,
    query::escape_path,
    settings::BucketSettings,
};
use std::{ops::Deref, sync::Arc};

/// The part of a bucket that an action concerns.
#[derive(Clone, Copy)]
pub enum Scope<'a> {
    /// The bucket itself.
    Bucket,
    /// The listing of a prefix.
    Listing(&'a str),
    /// A version of an object.
    Object(&'a ObjectName, Which),
    /// A write on the condition that the name does not exist.
    NewObject(&'a ObjectName),
    /// Every object.
    All,
    /// Some object. The action is decided again once the name is known.
    Any,
}

/// A container in an account that the user can reach. Having one proves no right in the container.
pub struct UserBucket<'a> {
    request: &'a UserRequest,
    caller: S3Caller,
    container: Container,
    /// The bucket's part in replication.
    pub role: ContainerRole,
    /// The bucket's configurations.
    pub settings: Arc<BucketSettings>,
}

fn is_rejected_by_replica(action: Action) -> bool {
    action.does_to_object(Verb::Put)
        || action.does_to_object(Verb::Delete)
        || matches!(action, Action::PutBucketVersioning | Action::DeleteBucket)
}

impl Deref for UserBucket<'_> {
    type Target = Container;
    fn deref(&self) -> &Container {
        &self.container
    }
}

impl<'a> UserBucket<'a> {
    /// Looks up a folder's container, bypassing the cache.
    pub async fn open(request: &'a UserRequest, folder: &Folder) -> Result<Self> {
        let (gateway, Folder { account, container: name, .. }) = (&request.gateway, folder);
        let caller = request.user.current(gateway).await?;
        let is_reachable = request.user.name.account().is_none_or(|own| own == account)
            && (account.as_str() != SYSTEM_ACCOUNT || request.may(Right::Cluster));
        let denial = || {
            let event = event_on(Action::GetBucketLocation, Some(account), Some(name), None);
            request.deny(event, &format!("user {} has no access to this bucket", request.user.name))
        };
        if !is_reachable {
            return Err(denial());
        }
        let access = ClusterAccess::of_gateway(gateway);
        let has_rights = request.may(Right::Read) || caller.has_policies();
        let (container, role) = match access.client().show_container_with_role(account, name).await
        {
            Err(error) if !has_rights && error.kind() == ErrorKind::NotFound => {
                return Err(denial());
            }
            Err(client::Error::NoSuchContainer(_)) => {
                let text = format!("there is no bucket {name} in account {account}");
                return Err(ConsoleError::new(ErrorKind::NotFound, &text));
            }
            container => container?,
        };
        let settings = Box::pin(gateway.settings(&container)).await?;
        if !has_rights && settings.policy.is_none() {
            return Err(denial());
        }
        Ok(Self { request, caller, container, role, settings })
    }

    /// Whether the user may do an action.
    pub fn may(&self, action: Action, scope: Scope<'_>) -> bool {
        if self.role.replica && is_rejected_by_replica(action) {
            return false;
        }
        self.evaluate(action, scope, &|request| decide(request, &self.settings)).is_ok()
    }

    /// Whether the user could do an action on the bucket if that had no policy.
    pub fn may_by_own_rights(&self, action: Action) -> bool {
        let settings = BucketSettings::default();
        self.evaluate(action, Scope::Bucket, &|request| decide(request, &settings)).is_ok()
    }

    /// Whether a policy denies an action on the bucket.
    pub fn denies(&self, action: Action) -> bool {
        let not_denied = |request: &AccessRequest<'_>| {
            decide(&AccessRequest { grant: ApiGrant::Granted, ..*request }, &self.settings)
        };
        self.evaluate(action, Scope::Bucket, &not_denied).is_err()
    }

    /// Rejects an action that the user may not do, and writes the rejection to the audit log.
    pub fn require(&self, action: Action, scope: Scope<'_>) -> Result<()> {
        let gateway = &self.request.gateway;
        let decision =
            self.evaluate(action, scope, &|request| gateway.decide(request, &self.settings));
        Ok(decision.inspect_err(|_| gateway.audit_denial())?)
    }

    /// Rejects deleting a version of an unversioned bucket if a policy denies deleting the object.
    pub fn check_version_deletion(&self, name: &ObjectName) -> Result<()> {
        if !matches!(self.versioning, Versioning::Disabled | Versioning::Suspended) {
            return Ok(());
        }
        self.check_not_denied(Action::DeleteObject, name, ObjectFacts::missing(), None)
    }

    /// Rejects replacing the tags of the `current` version if a policy denies that for the object.
    pub fn check_tagging(&self, current: &Object, tags: &Tags) -> Result<()> {
        let tags = (!tags.is_empty()).then_some(tags);
        let action =
            if tags.is_some() { Action::PutObjectTagging } else { Action::DeleteObjectTagging };
        self.check_not_denied(action, &current.entry.name, current.into(), tags)
    }

    /// Rejects a copy into this bucket if a policy denies it to S3's CopyObject, whose conditions can test the source.
    pub fn check_copy(&self, from: &FullObjectName, to: &ObjectName, replaces: bool) -> Result<()> {
        let scope = if replaces { Scope::Object(to, Which::Current) } else { Scope::NewObject(to) };
        let mut sent = self.upload_headers(scope);
        let source = format!("{}/{}", from.container, from.object);
        headers::set(&mut sent, "x-amz-copy-source", &escape_path(&source));
        let gateway = &self.request.gateway;
        let not_denied = |request: &AccessRequest<'_>| {
            let operation = Operation::CopyObject;
            let context = ConditionContext { operation, headers: &sent, ..request.context };
            let copy = AccessRequest { context, grant: ApiGrant::Granted, ..*request };
            gateway.decide(&copy, &self.settings)
        };
        let decision = self.evaluate(Action::PutObject, scope, &not_denied);
        Ok(decision.inspect_err(|_| gateway.audit_denial())?)
    }

    /// Like `require`, but needs no Allow. The forms name a version even where an S3 client would name none, so the
    /// metadata nodes decide only the action on the version.
    fn check_not_denied(
        &self,
        action: Action,
        name: &ObjectName,
        facts: ObjectFacts<'_>,
        tags: Option<&Tags>,
    ) -> Result<()> {
        let gateway = &self.request.gateway;
        let context = ConditionContext { caller: &self.caller, ..self.request.context() };
        let request = AccessRequest::new(context, action, &self.account, Some(&self.name));
        let request =
            AccessRequest { key: Some(name), facts, tags, grant: ApiGrant::Granted, ..request };
        Ok(gateway.decide(&request, &self.settings).inspect_err(|_| gateway.audit_denial())?)
    }

    fn evaluate(
        &self,
        action: Action,
        scope: Scope<'_>,
        decide: &dyn Fn(&AccessRequest<'_>) -> s3::Result<()>,
    ) -> s3::Result<()> {
        let headers =
            if action == Action::PutObject { self.upload_headers(scope) } else { HeaderMap::new() };
        let context =
            ConditionContext { caller: &self.caller, headers: &headers, ..self.request.context() };
        let mut request = AccessRequest::new(context, action, &self.account, Some(&self.name));
        // As in S3, writes and deletions do not depend on the tags of the existing object.
        request.facts = ObjectFacts::missing();
        match scope {
            Scope::Bucket => {}
            Scope::Listing(prefix) => request.prefix = Some(prefix),
            Scope::Object(name, which) => (request.key, request.which) = (Some(name), which),
            Scope::NewObject(name) => request.key = Some(name),
            Scope::All => request.keys = Keys::All(""),
            Scope::Any => request.keys = Keys::Any,
        }
        decide(&request)
    }

    /// The headers that the same upload would have in S3.
    fn upload_headers(&self, scope: Scope<'_>) -> HeaderMap {
        let (mut map, kms_key) = (HeaderMap::new(), self.settings.default_kms_key());
        if matches!(scope, Scope::NewObject(_)) {
            headers::set(&mut map, "if-none-match", "*");
        }
        if self.settings.encrypts_by_default() {
            headers::set(&mut map, SSE_S3_HEADER, kms_key.map_or(ALGORITHM, |_| KMS_ALGORITHM));
        }
        if let Some(key) = kms_key {
            headers::set(&mut map, KMS_KEY_HEADER, key);
        }
        map
    }

    /// Whether changes of objects need the gateway's rights, to move versions to and from an archive.
    pub fn needs_gateway(&self) -> bool {
        VersionArchive::of(self).is_some()
    }

    /// Authorizes an upload, and returns the access with which to write.
    pub fn upload_access(&self, name: &ObjectName, replaces: bool) -> Result<ClusterAccess> {
        let scope =
            if replaces { Scope::Object(name, Which::Current) } else { Scope::NewObject(name) };
        self.require(Action::PutObject, scope)?;
        let access = &self.request.access;
        Ok(if self.needs_gateway() { access.as_gateway() } else { access.clone() })
    }

    /// Writes the audit line of a change that was made with the gateway's rights.
    pub fn audit(
        &self,
        action: Action,
        (object, version): (Option<&ObjectName>, Option<String>),
        error: Option<&ConsoleError>,
    ) {
        self.request.gateway.audit(Event {
            outcome: error.map_or(Outcome::Ok, |error| outcome_of(error.presentation().0)),
            reason: error.map(|error| error.text.as_str()),
            version: version.as_deref(),
            ..event_on(action, Some(&self.account), Some(&self.name), object)
        });
    }
}
