//! The sign on the pages of a public bucket, and making the bucket private.

use super::{
    kinds::{ConfigKind, POLICY, PUBLIC_ACCESS},
    save::ConfigChange,
};
use crate::{
    bucket::{Scope, UserBucket},
    failure::Result,
    links::Folder,
    markup::Markup,
    pages::confirm::{self, Question},
    request::UserRequest,
};
use askama::Template;
use client::{KeyId, Object, types::DocumentKind};
use gateway::public_apis;
use model::{Action, KeyHolder, Protocol};
use s3::{
    access::{AccessRequest, ConditionContext, Keys, ObjectFacts, Policy, S3Caller, decide},
    query::escape_path,
    settings::{BucketSettings, S3BucketConfig, mirror::statements},
    signature::share_link,
};

#[derive(Template)]
#[template(path = "configuration/public.html")]
struct PublicSign {
    reach: String,
    /// The URL of the object, or of the folder, if anybody can download from it.
    url: Option<String>,
    is_object: bool,
    /// The action of the form, if the user may make the bucket private.
    action: Option<String>,
}

/// Renders the sign for a folder, or for an object in it; nothing if strangers have no access.
pub async fn sign(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    folder: &Folder,
    object: Option<&Object>,
) -> Result<Markup> {
    let apis = public_apis(bucket, &bucket.settings);
    let url = Box::pin(public_url(request, bucket, folder, object)).await?;
    let reach = match (&url, object) {
        (Some(_), Some(_)) => "anybody can download this object from".to_owned(),
        (Some(_), None) => "anybody can download these objects from".to_owned(),
        (None, _) if apis.is_empty() => return Ok(Markup::default()),
        (None, _) => format!("this bucket admits strangers through {}.", apis.join(" and ")),
    };
    let changes = closing_changes(bucket)?;
    let may_close = !changes.is_empty()
        && changes.iter().all(|change| bucket.may(change.action(), Scope::Bucket));
    let action = may_close.then(|| folder.with_prefix("").link("settings", &[]));
    Ok(Markup::of(&PublicSign { reach, url, is_object: object.is_some(), action }))
}

/// The URL at which S3 serves the object, or all objects of the folder, without a signature.
async fn public_url(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
    folder: &Folder,
    object: Option<&Object>,
) -> Result<Option<String>> {
    let Some(s3_url) = request.s3_url() else { return Ok(None) };
    let is_secure = s3_url.starts_with("https:");
    let now = request.gateway.env.now_seconds();
    let stranger = S3Caller::Anonymous;
    let context = ConditionContext::new(&stranger, Protocol::S3, None, is_secure, now);
    let mut download =
        AccessRequest::new(context, Action::GetObject, &bucket.account, Some(&bucket.name));
    let path = match object {
        Some(object) if needs_key(object) => None,
        Some(object) => {
            download.key = Some(&object.entry.name);
            download.facts = object.into();
            share_link::path(&bucket.name, &object.entry.name).ok()
        }
        None => {
            download.keys = Keys::All(&folder.prefix);
            download.facts = ObjectFacts::missing();
            Some(format!("/{}/{}", bucket.name, escape_path(&folder.prefix)))
        }
    };
    let Some(path) = path.filter(|_| decide(&download, &bucket.settings).is_ok()) else {
        return Ok(None);
    };
    // For strangers, the name may lead to a bucket of another account.
    let named = request.gateway.bucket_by_name(&bucket.name).await?;
    let is_reached = named.is_some_and(|named| named.account == bucket.account);
    Ok(is_reached.then(|| s3_url.trim_end_matches('/').to_owned() + &path))
}

/// Whether an object is encrypted with a key that strangers cannot use.
fn needs_key(object: &Object) -> bool {
    object.encryption.as_ref().is_some_and(|encryption| {
        encryption.by == KeyHolder::Customer || matches!(KeyId::of(encryption), KeyId::Kms { .. })
    })
}

/// One step of making a bucket private.
struct ClosingChange {
    kind: &'static ConfigKind,
    change: ConfigChange,
    effect: &'static str,
}

impl ClosingChange {
    fn action(&self) -> Action {
        match self.change {
            ConfigChange::Delete(_) => self.kind.delete_action(),
            _ => self.kind.put_action(),
        }
    }
}

/// The changes after which no API admits strangers.
fn closing_changes(bucket: &UserBucket<'_>) -> Result<Vec<ClosingChange>> {
    let mut changes = Vec::new();
    let mut after = BucketSettings::clone(&bucket.settings);
    if let Some(policy) = bucket.settings.policy.as_ref().filter(|policy| policy.is_public()) {
        let mut kept = statements::parse(Some(policy.text()));
        kept.retain(|statement| !statements::is_public(statement));
        after.policy =
            statements::join(&kept).as_deref().map(Policy::parse_for_bucket).transpose()?;
        let change = match after.policy.clone() {
            Some(policy) => ConfigChange::put(bucket, S3BucketConfig::Policy(policy)),
            None => ConfigChange::Delete(DocumentKind::Policy),
        };
        let effect = "The public statements of the bucket policy are removed. The others stay.";
        changes.push(ClosingChange { kind: &POLICY, change, effect });
    }
    let honours_acls = after.uses_acls() && !after.s3_block().ignore_acls;
    if (honours_acls || !public_apis(bucket, &after).is_empty())
        && let Some(block) = after.public_access_block().with_acls_blocked(true)
    {
        let change = ConfigChange::put(bucket, S3BucketConfig::PublicAccess(block));
        let effect = "Public ACLs are blocked, in S3 and in Swift, and so is the CDN.";
        changes.push(ClosingChange { kind: &PUBLIC_ACCESS, change, effect });
    }
    Ok(changes)
}

/// Closes the bucket to strangers, after a question.
pub async fn make_private(
    request: &UserRequest,
    bucket: &UserBucket<'_>,
) -> Result<Option<Question>> {
    let changes = closing_changes(bucket)?;
    for change in &changes {
        bucket.require(change.action(), Scope::Bucket)?;
    }
    if !changes.is_empty() && !confirm::is_confirmed(request) {
        return Ok(Some(Question {
            heading: "Make the bucket private?",
            effects: changes.iter().map(|change| change.effect.to_owned()).collect(),
            note: "Public URLs and a website then stop working. Share links keep working.",
            button: "Make private",
        }));
    }
    for ClosingChange { kind, change, .. } in changes {
        change.save(request, bucket, kind).await?;
    }
    Ok(None)
}
