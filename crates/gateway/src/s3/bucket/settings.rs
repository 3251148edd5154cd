//! GET, PUT and DELETE of the settings of a bucket. Each looks at the bucket as it is now, so a
//! client reads its own change through any gateway.

use crate::{
    http::headers,
    objects::{authority::Authority, bucket::check_no_archive},
    s3::{
        buckets::{self, Bucket},
        call::Call,
        jobs::webhook,
        refusal::{Outcome, Result},
        reply,
    },
};
use client::DocumentKind;
use http::StatusCode;
use s3::{
    Code,
    operation::Setting,
    settings::{Document, fixed, kind_of, lock, versioning},
    xml::Writer,
};

async fn permitted(call: &Call, bucket: &Bucket) -> Result<(Authority, Bucket)> {
    let bucket = buckets::now(&call.gateway, bucket.account(), bucket.name()).await?;
    Ok((call.permit(&bucket, call.action(), None, None)?, bucket))
}

/// The GET of a setting.
pub async fn get(call: &mut Call, bucket: &Bucket, setting: Setting) -> Outcome {
    let (_, Bucket { container, settings }) = permitted(call, bucket).await?;
    let mut response = reply::xml(match (setting, kind_of(setting)) {
        (_, Some(kind)) => settings.show(kind, &container.account)?,
        (Setting::Versioning, _) => versioning::to_xml(container.versioning),
        (Setting::ObjectLock, _) => lock::to_xml(container.lock)?,
        (Setting::Location, _) => {
            let mut xml = Writer::new("LocationConstraint");
            xml.content(&call.gateway.config.s3.region);
            xml.finish()
        }
        (Setting::PolicyStatus, _) => {
            let mut xml = Writer::new("PolicyStatus");
            xml.text("IsPublic", settings.is_public());
            xml.finish()
        }
        _ => fixed::get(setting, call.query.has("id"))?,
    });
    if setting == Setting::Policy {
        headers::set(response.headers_mut(), "content-type", "application/json");
    }
    Ok(response)
}

/// The PUT of a setting.
pub async fn put(call: &mut Call, bucket: &Bucket, setting: Setting) -> Outcome {
    let (authority, bucket) = &permitted(call, bucket).await?;
    let outcome = match (setting, kind_of(setting)) {
        (_, Some(kind)) => put_document(call, authority, bucket, kind).await,
        (Setting::Versioning, _) => put_versioning(call, authority, bucket).await,
        (Setting::ObjectLock, _) => put_lock(call, authority, bucket).await,
        (Setting::RequestPayment, _) => Ok(fixed::check_payer(&call.xml().await?)?),
        _ => Err(fixed::lacking(setting).into()),
    };
    call.gateway.forget_container(bucket.account(), bucket.name());
    outcome?;
    Ok(reply::empty(match setting {
        Setting::Policy | Setting::Tags => StatusCode::NO_CONTENT,
        _ => StatusCode::OK,
    }))
}

/// The DELETE of a setting.
pub async fn delete(call: &mut Call, bucket: &Bucket, setting: Setting) -> Outcome {
    let (authority, bucket) = permitted(call, bucket).await?;
    match kind_of(setting) {
        Some(kind) => {
            let outcome = authority.client().put_document(&bucket.container, kind, None).await;
            call.gateway.forget_container(bucket.account(), bucket.name());
            outcome?;
        }
        None => fixed::delete(setting)?,
    }
    Ok(reply::empty(StatusCode::NO_CONTENT))
}

async fn put_document(
    call: &mut Call,
    authority: &Authority,
    bucket: &Bucket,
    kind: DocumentKind,
) -> Result<()> {
    let owner = bucket.account();
    let document = match kind {
        DocumentKind::Acl => Document::Acl(call.new_acl(bucket, owner).await?),
        _ => Document::parse(
            kind,
            &call.body.collect(&call.headers, call.route.operation).await?,
            owner,
        )?,
    };
    check(call, bucket, &document).await?;
    authority.put_document(&bucket.container, &bucket.settings, &document).await
}

/// Refuses a document that does not go with the request or with the gateway.
async fn check(call: &Call, bucket: &Bucket, document: &Document) -> Result<()> {
    match document {
        Document::Policy(_) => {
            let locks_out = call.header("x-amz-confirm-remove-self-bucket-access")?;
            if locks_out.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
                return Err(s3::Error::not_implemented("ConfirmRemoveSelfBucketAccess").into());
            }
        }
        Document::Notifications(it) => {
            webhook::verify(&call.gateway, &bucket.container, it, &call.headers).await?
        }
        _ => {}
    }
    Ok(())
}

async fn put_versioning(call: &mut Call, authority: &Authority, bucket: &Bucket) -> Result<()> {
    let versioning = versioning::from_xml(&call.xml().await?, &bucket.container)?;
    check_no_archive(&bucket.container)?;
    let update = authority.client().update_container(bucket.account(), bucket.name());
    Ok(update.versioning(versioning).await?)
}

async fn put_lock(call: &mut Call, authority: &Authority, bucket: &Bucket) -> Result<()> {
    let lock = lock::from_xml(&call.xml().await?)?;
    if !bucket.container.versioning.keeps_versions() {
        let message = "Object lock needs versions. Enable the versioning of the bucket first.";
        return Err(Code::InvalidBucketState.because(message).into());
    }
    Ok(authority.client().lock_container(bucket.account(), bucket.name(), lock).await?)
}
