//! CreateBucket. Name and container are in different partitions, so the name is claimed before the
//! container is created, and again afterwards.

use crate::{
    http::headers,
    objects::{authority::Authority, gateway::Gateway},
    s3::{
        buckets,
        call::Call,
        refusal::{Outcome, Result},
        reply,
    },
};
use client::{AccountName, ContainerLock, ContainerName, Versioning};
use http::StatusCode;
use s3::{
    Code,
    access::Request,
    settings::{Document, Settings, creation::Creation},
};

/// CreateBucket. The owner can repeat it.
pub async fn create(call: &mut Call, name: &ContainerName) -> Outcome {
    let unsigned =
        || Code::AccessDenied.because("Access Denied: creating a bucket needs a signature.");
    let account = &call.caller.account().ok_or_else(unsigned)?.clone();
    let permit = |call: &Call, action| {
        let request = Request::new(call.context(), action, account, Some(name));
        Authority::decide(&call.gateway, &request, &Settings::default())
    };
    let authority = permit(call, call.action())?;
    s3::route::check_bucket_name(name.as_str())?;
    let wanted = {
        let body = call.body.collect(&call.headers, call.route.operation).await?;
        Creation::parse(&call.headers, &body, account, &call.gateway.config.s3.region)?
    };
    for action in wanted.actions() {
        permit(call, action)?;
    }
    call.check_grantees(wanted.acl.as_deref().unwrap_or_default(), account).await?;
    let outcome =
        NewBucket { gateway: &call.gateway, authority, account, name }.create(&wanted).await;
    call.gateway.forget_bucket(account, name);
    outcome.map_err(|refusal| match refusal.0.code {
        Code::NoSuchBucket => {
            Code::OperationAborted.because("The bucket was deleted meanwhile. Try again.")
        }
        _ => refusal.0,
    })?;
    let mut response = reply::empty(StatusCode::OK);
    headers::set(response.headers_mut(), "location", &format!("/{name}"));
    Ok(response)
}

struct NewBucket<'a> {
    gateway: &'a Gateway,
    authority: Authority,
    account: &'a AccountName,
    name: &'a ContainerName,
}

impl NewBucket<'_> {
    async fn create(&self, wanted: &Creation) -> Result<()> {
        let Self { gateway, account, name, .. } = *self;
        let documents = wanted.documents(account, gateway.config.s3.private_buckets)?;
        self.claim().await?;
        let create = self.authority.client().create_container(account, name);
        let create = match wanted.lock {
            true => create.lock(ContainerLock::default()),
            false => create.versioning(Versioning::Suspended),
        };
        if !create.await? {
            self.claim().await?;
            let bucket = buckets::now(gateway, account, name).await?;
            return Ok(wanted.check_existing(&bucket.container, &bucket.settings)?);
        }
        let outcome = self.complete(&documents).await;
        // Without its name or its documents it is not the bucket that was asked for. A plain one
        // stays if only the second claim got no answer: another request may have confirmed it.
        if let Err(refusal) = &outcome
            && (refusal.0.code == Code::BucketAlreadyExists || !documents.is_empty())
            && let Err(error) = self.authority.client().delete_container(account, name).await
        {
            tracing::warn!(%account, bucket = %name, %error, "a half-created bucket was not removed");
        }
        outcome
    }

    async fn complete(&self, documents: &[Document]) -> Result<()> {
        if !documents.is_empty() {
            let client = self.authority.client();
            let container = client.show_container(self.account, self.name).await?;
            for document in documents {
                client
                    .put_document(&container, document.kind(), document.stored(self.account)?)
                    .await?;
            }
        }
        self.claim().await
    }

    async fn claim(&self) -> Result<()> {
        if self.authority.claim(self.account, self.name).await? {
            return Ok(());
        }
        let message = "Another account has a bucket of this name. Choose another name.";
        Err(Code::BucketAlreadyExists.because(message).detail("BucketName", self.name).into())
    }
}
