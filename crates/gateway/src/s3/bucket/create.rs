//! CreateBucket. The name reservation and the container are in different partitions, so the name is reserved
//! before the container is created, and again afterwards.

use crate::{
    http::headers,
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::{
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::{Result, S3Result},
        response,
    },
};
use client::{
    AccountName, Container, ContainerLock, ContainerName, Versioning, types::DocumentKind,
};
use http::StatusCode;
use model::ContainerRole;
use s3::{
    Code,
    access::{AccessRequest, acl},
    settings::{
        BucketSettings, ObjectOwnership, PublicAccess, S3BucketConfig,
        creation::{self, CreateBucketParams},
    },
};

/// CreateBucket. Idempotent for the bucket's owner.
pub async fn create(call: &mut S3Call, name: &ContainerName) -> S3Result {
    let unsigned = || s3::Error::denied("creating a bucket requires a signed request.");
    let account = &call.caller.account().ok_or_else(unsigned)?.clone();
    let body = call.body.collect(&call.headers, call.route.operation).await?;
    let location = CreateBucketParams::location(&body);
    let authorize = |call: &S3Call, action| {
        let mut request = AccessRequest::new(call.context(), action, account, Some(name));
        request.location = location.as_deref();
        ClusterAccess::authorize_s3(&call.gateway, &request, &BucketSettings::default())
    };
    let access = authorize(call, call.action())?;
    s3::route::check_bucket_name(name.as_str())?;
    let mut params = {
        let config = &call.gateway.config.s3;
        let region = config.enforces_region.then_some(config.region.as_str());
        CreateBucketParams::parse(&call.headers, &body, account, region)?
    };
    // MinIO ignores the ACL, so its users' applications send any.
    if call.caller.follows_minio() {
        params.acl = None;
    }
    let is_private = call.gateway.has_private_buckets().await?;
    // Private buckets reject public ACLs instead.
    let ignores_public_acls = call.gateway.config.s3.ignore_public_acls && !is_private;
    if ignores_public_acls {
        let grants = params.acl.take().and_then(acl::without_public);
        params.acl = grants.and_then(|grants| acl::to_stored_form(grants, account));
    }
    for action in params.actions() {
        authorize(call, action)?;
    }
    call.check_grantees(params.acl.as_deref().unwrap_or_default(), account).await?;
    let gateway = &call.gateway;
    let bucket = NewBucket { gateway, access, account, name, is_private, ignores_public_acls };
    let outcome = bucket.create(&params).await;
    call.gateway.invalidate_bucket(account, name);
    outcome.map_err(|error| match error.0.code {
        Code::NoSuchBucket => {
            Code::OperationAborted.because("The bucket was deleted concurrently. Try again.")
        }
        _ => error.0,
    })?;
    let mut response = response::empty(StatusCode::OK);
    headers::set(response.headers_mut(), "location", &format!("/{name}"));
    Ok(response)
}

struct NewBucket<'a> {
    gateway: &'a Gateway,
    access: ClusterAccess,
    account: &'a AccountName,
    name: &'a ContainerName,
    is_private: bool,
    ignores_public_acls: bool,
}

impl NewBucket<'_> {
    async fn create(&self, params: &CreateBucketParams) -> Result<()> {
        let Self { gateway, account, name, is_private, ignores_public_acls, .. } = *self;
        let mut configs = params.configs(account, is_private)?;
        if ignores_public_acls {
            configs.insert(0, S3BucketConfig::PublicAccess(PublicAccess::ACLS_IGNORED));
        }
        // Some clients repeat CreateBucket, with the ACL of their uploads, for a bucket that exists.
        if params.acl.as_deref().is_some_and(acl::is_public)
            && !gateway.config.s3.allow_public_acls
            && gateway.container_uncached(account, name).await?.is_none()
        {
            return Err(creation::public_acl_error().into());
        }
        for config in &configs {
            let stored = config.to_stored_form(account)?;
            gateway.note_change(&s3::describe::configuration(config.kind(), stored.as_deref()));
        }
        if params.lock {
            gateway.note_change(&s3::describe::object_lock(ContainerLock::default()));
        }
        self.reserve_name().await?;
        let create = self.access.client().create_container(account, name);
        let create = match params.lock {
            true => create.lock(ContainerLock::default()),
            false => create.versioning(Versioning::Suspended),
        };
        if !create.await? {
            self.reserve_name().await?;
            let bucket = bucket_lookup::uncached(gateway, account, name).await?;
            params.check_existing(&bucket.container, &bucket.settings)?;
            // An earlier request may have ended between the creation and the configuration.
            let has_defaults = is_private || ignores_public_acls;
            if has_defaults && is_unconfigured(&bucket) {
                let mut stored = bucket.container.documents.clone();
                if bucket.container.has_initial_block() {
                    stored.remove(&DocumentKind::PublicAccess);
                }
                let is_missing = |config: &S3BucketConfig| {
                    only_restricts(config) && !stored.contains_key(&config.kind())
                };
                let missing = Vec::from_iter(configs.into_iter().filter(is_missing));
                self.configure(&bucket.container, &missing).await?;
            }
            return Ok(());
        }
        let outcome = self.configure_and_confirm_name(&configs).await;
        // Roll back a bucket that lacks its name or configuration. A bucket without configuration stays if only
        // the second reservation got no response: another request may have confirmed it.
        if let Err(failure) = &outcome
            && (failure.0.code == Code::BucketAlreadyExists || !configs.is_empty())
            && let Err(error) = self.access.client().delete_container(account, name).await
        {
            tracing::warn!(%account, bucket = %name, %error, "cannot remove a partially created bucket");
        }
        outcome
    }

    async fn configure_and_confirm_name(&self, configs: &[S3BucketConfig]) -> Result<()> {
        if !configs.is_empty() {
            let follow_up = self.access.for_follow_up();
            let container = follow_up.client().show_container(self.account, self.name).await?;
            self.configure(&container, configs).await?;
        }
        self.reserve_name().await
    }

    async fn configure(&self, container: &Container, configs: &[S3BucketConfig]) -> Result<()> {
        let follow_up = self.access.for_follow_up();
        for config in configs {
            // After the client has gone, a late write must not undo a newer restriction.
            let access = if only_restricts(config) { &follow_up } else { &self.access };
            access
                .client()
                .put_document(container, config.kind(), config.to_stored_form(self.account)?)
                .await?;
        }
        Ok(())
    }

    async fn reserve_name(&self) -> Result<()> {
        if self.access.reserve_bucket_name(self.account, self.name).await? {
            return Ok(());
        }
        let message = "Another account has a bucket with this name. Choose another name.";
        Err(Code::BucketAlreadyExists.because(message).detail("BucketName", self.name).into())
    }
}

fn only_restricts(config: &S3BucketConfig) -> bool {
    matches!(
        config,
        S3BucketConfig::PublicAccess(_)
            | S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced)
    )
}

/// Whether a bucket is as an interrupted creation leaves it: empty, and with at most the first of the defaults.
fn is_unconfigured(bucket: &S3Bucket) -> bool {
    let container = &bucket.container;
    container.objects == 0
        && container.properties.is_empty()
        && container.documents.keys().all(|kind| *kind == DocumentKind::PublicAccess)
        && bucket.settings.public_access.is_none_or(|block| block == PublicAccess::BLOCKED)
        && bucket.role == ContainerRole::default()
}
