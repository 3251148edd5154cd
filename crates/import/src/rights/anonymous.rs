//! Asks the source whether anonymous readers really get what a bucket's settings promise them.
//!
//! At AWS, the account's Block Public Access, SSE-KMS and the ownership of an object each override a public policy, and
//! no request about the bucket shows that.

use super::{
    bucket_arns::statements,
    policy::{self, Members},
};
use crate::{
    config::Config,
    error::{Failure, at_source},
    source::{Bucket, Store},
};
use futures::{StreamExt, TryStreamExt, stream};
use http::Method;
use model::{AccountName, Action, ContainerName, Error, ObjectName, Protocol};
use provider::api::{ApiRequest, ApiResponse, ApiResult, ListEntry};
use s3::{
    access::{AccessRequest, ConditionContext, Policy, S3Caller, decide},
    settings::BucketSettings,
};
use serde_json::json;

const PROBES_AT_ONCE: usize = 16;

/// What a policy lets anonymous callers read in Cairn.
pub struct Exposure {
    /// The source, without credentials.
    anonymous: Store,
    account: AccountName,
    bucket: ContainerName,
    as_written: BucketSettings,
    /// The policy for a caller who meets the conditions of each Allow, and those of no Deny.
    at_most: BucketSettings,
}

impl Exposure {
    pub fn new(policy: &Members, config: &Config, bucket: &ContainerName) -> ApiResult<Self> {
        let mut widest = policy.clone();
        policy::retain_statements(&mut widest, |statement| {
            statement["Effect"] == "Allow" || statement["Condition"].is_null()
        });
        for statement in statements(&mut widest).iter_mut().filter_map(|it| it.as_object_mut()) {
            statement.remove("Condition");
        }
        let settings = |policy: &Members| BucketSettings {
            policy: Policy::parse_for_bucket(&json!(policy).to_string()).ok(),
            ..BucketSettings::default()
        };
        Ok(Self {
            anonymous: Store::anonymous(&config.source)?,
            account: config.account.clone(),
            bucket: bucket.clone(),
            as_written: settings(policy),
            at_most: settings(&widest),
        })
    }

    fn allows(&self, settings: &BucketSettings, action: Action, key: Option<&ObjectName>) -> bool {
        let caller = S3Caller::Anonymous;
        let context = ConditionContext::new(&caller, Protocol::S3, None, true, 0);
        let request = AccessRequest::new(context, action, &self.account, Some(&self.bucket));
        decide(&AccessRequest { key, ..request }, settings).is_ok()
    }

    fn includes(&self, action: Action, version: &ListEntry) -> bool {
        let key: Option<ObjectName> = version.key.parse().ok();
        !version.is_marker && key.is_some() && self.allows(&self.at_most, action, key.as_ref())
    }

    /// Tries at the source the listing and each version that would be public. Returns why the bucket must stay private.
    pub async fn check(&self, source: &Bucket) -> Result<Option<String>, Error> {
        let mut is_confirmed = false;
        if self.allows(&self.as_written, Action::ListBucket, None) {
            let list = || ApiRequest::object(Method::GET, &source.name, "").query("max-keys", "1");
            if ask(&self.anonymous, &list).await.map_err(at_source)? != Answer::Served {
                return Ok(Some("anonymous requests cannot list the bucket at the source".into()));
            }
            is_confirmed = true;
        }
        let mut pages = source.pages(None);
        while let Some(page) = pages.next(source).await? {
            let probes = page.iter().map(|version| self.probe(source, version));
            let answers = stream::iter(probes).buffered(PROBES_AT_ONCE);
            let answers: Vec<_> = answers.try_collect().await.map_err(at_source)?;
            if let Some(at) = answers.iter().position(|answer| *answer == Answer::Refused) {
                let key = &page[at].key;
                return Ok(Some(format!("anonymous requests cannot read {key} at the source")));
            }
            is_confirmed |= answers.contains(&Answer::Served);
        }
        let reason = "no object shows that anonymous requests can read the bucket at the source";
        Ok((!is_confirmed).then(|| reason.into()))
    }

    /// Rejects a version under SSE-KMS that was written since [`Self::check`], and that only Cairn would publish.
    pub async fn check_new(
        &self,
        source: &Bucket,
        version: &ListEntry,
        response: &ApiResponse,
    ) -> Result<(), Failure> {
        let encryption = response.header("x-amz-server-side-encryption").unwrap_or_default();
        if encryption.starts_with("aws:kms")
            && self.probe(source, version).await? == Answer::Refused
        {
            return Err(Failure::Differs("would be public, and is not at the source".into()));
        }
        Ok(())
    }

    async fn probe(&self, source: &Bucket, version: &ListEntry) -> ApiResult<Answer> {
        let is_current = version.is_latest || !source.has_versions;
        if is_current && self.includes(Action::GetObject, version) {
            let head = || ApiRequest::object(Method::HEAD, &source.name, &version.key);
            ask(&self.anonymous, &head).await
        } else if self.includes(Action::GetObjectVersion, version) {
            ask(&self.anonymous, &|| source.request(Method::HEAD, version)).await
        } else {
            Ok(Answer::Missing)
        }
    }
}

/// Whether Swift serves anonymous readers under this read ACL. It answers 404 only to those who may read.
pub async fn swift_serves(source: &Bucket, anonymous: &Store, acl: &str) -> ApiResult<bool> {
    let mut hosts = acl.split(',').filter_map(|entry| entry.strip_prefix(".r:"));
    let Some(host) = hosts.find(|host| !host.starts_with('-')) else { return Ok(true) };
    let host = host.trim_start_matches('*');
    let referer = match host {
        "" => "http://example.invalid/".to_owned(),
        domain if domain.starts_with('.') => format!("http://www{domain}/"),
        host => format!("http://{host}/"),
    };
    let request = || {
        ApiRequest::object(Method::HEAD, &source.name, "cairn-import").header("referer", &referer)
    };
    Ok(ask(anonymous, &request).await? != Answer::Refused)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    Served,
    Missing,
    Refused,
}

async fn ask(anonymous: &Store, request: &dyn Fn() -> ApiRequest) -> ApiResult<Answer> {
    match anonymous.send(request).await {
        Ok(_) => Ok(Answer::Served),
        Err(error) if error.is_transient() => Err(error),
        Err(error) if error.status == 404 => Ok(Answer::Missing),
        Err(_) => Ok(Answer::Refused),
    }
}
