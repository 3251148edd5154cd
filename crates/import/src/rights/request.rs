//! One request, as each of the two stores sees and decides it.

use super::{
    calls::{Call, Kind, Need, Scope},
    minio,
    samples::{
        AUTH_TYPE, COPY_SOURCE, DAY_SECONDS, EXISTING_TAG, Facts, HOLD, MODE, NEW_TAG,
        RETAIN_UNTIL, SECURE, SOURCE_IP, TIME, VERSION_ID,
    },
};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::{
    AccountName, Action, ContainerName, Lock, ObjectName, Protocol, Retention, Tags, Which,
    action::Verb,
};
use s3::{
    access::{AccessRequest, ConditionContext, ObjectFacts, S3Caller, decide},
    operation::Operation,
    query::{self, Query},
    settings::{BucketSettings, lock},
    time,
};

pub struct Request<'a> {
    pub call: &'a Call,
    /// Empty for a call about a bucket.
    pub key: &'a str,
    pub facts: &'a Facts,
}

/// The caller and the bucket's settings in Cairn.
pub struct AtCairn {
    pub caller: S3Caller,
    pub account: AccountName,
    pub settings: BucketSettings,
}

impl Request<'_> {
    fn fact(&self, key: &str) -> Option<&str> {
        self.facts.get(key).map(String::as_str)
    }

    fn seconds(&self, key: &str) -> Option<u64> {
        self.fact(key)?.parse().ok()
    }

    fn tags(&self, prefix: &str) -> Tags {
        let tag = |(key, value): (&String, &String)| {
            Some((key.strip_prefix(prefix)?.to_owned(), value.clone()))
        };
        self.facts.iter().filter_map(tag).collect()
    }

    pub fn is_allowed_at_minio(&self, caller: &minio::Caller, bucket: &str) -> bool {
        let resource = format!("{bucket}/{}", self.key);
        let values = |key: &str| self.minio_values(caller, key);
        let allows = |action: Action| caller.is_allowed(action.name(), &resource, &values);
        self.call.at_minio.iter().all(|need| match *need {
            Need::Allowed(action) => allows(action),
            Need::Either(first, second) => allows(first) || allows(second),
            // MinIO skips this check for anonymous requests.
            Need::NotDenied(action) => {
                caller.user.is_empty() || !caller.is_denied(action.name(), &resource, &values)
            }
            Need::OnBucket(action) => {
                caller.is_allowed(action.name(), &format!("{bucket}/"), &values)
            }
            Need::Impossible => false,
        })
    }

    fn minio_values(&self, caller: &minio::Caller, key: &str) -> Vec<String> {
        let kind = self.call.kind;
        let fact = |key: &str| self.fact(key).map(str::to_owned);
        let if_signed = |value: &str| if caller.user.is_empty() { "" } else { value }.to_owned();
        // MinIO has one set of tags, and shows it under both names.
        let tags = || match kind {
            Kind::Read => self.tags(EXISTING_TAG),
            _ => self.tags(NEW_TAG),
        };
        if let Some(tag) = key.strip_prefix(EXISTING_TAG).or(key.strip_prefix(NEW_TAG)) {
            return Vec::from_iter(tags().remove(tag));
        }
        Vec::from_iter(match key {
            "s3:requestobjecttagkeys" => return tags().into_keys().collect(),
            "aws:username" | "aws:userid" => Some(caller.user.clone()),
            "aws:principaltype" => Some(caller.principal_type.to_owned()),
            "aws:epochtime" => fact(TIME),
            TIME | RETAIN_UNTIL => self.seconds(key).map(time::iso),
            VERSION_ID if kind == Kind::BulkDeletion => Some(String::new()),
            VERSION_ID | "aws:referer" | "aws:useragent" => Some(fact(key).unwrap_or_default()),
            AUTH_TYPE => Some(if_signed(self.fact(key).unwrap_or("REST-HEADER"))),
            "s3:signatureversion" => Some(if_signed("AWS4-HMAC-SHA256")),
            "s3:signatureage" => fact(AUTH_TYPE).map(|_| "0".to_owned()),
            "s3:locationconstraint" => None,
            HOLD if kind == Kind::NewHold => None,
            "s3:object-lock-remaining-retention-days" if kind == Kind::NewRetention => {
                let times = self.seconds(RETAIN_UNTIL).zip(self.seconds(TIME));
                times.map(|(until, now)| until.abs_diff(now).div_ceil(DAY_SECONDS).to_string())
            }
            _ => fact(key),
        })
    }

    /// `rename` gives the name that a bucket has in Cairn.
    pub fn is_allowed_at_cairn(
        &self,
        cairn: &AtCairn,
        bucket: Option<&ContainerName>,
        rename: &dyn Fn(&str) -> String,
    ) -> bool {
        let Call { kind, scope, .. } = *self.call;
        let headers = self.headers(rename);
        let query = self.query();
        let context = ConditionContext {
            caller: &cairn.caller,
            operation: match kind {
                Kind::Listing => Operation::ListObjectsV2,
                Kind::Copy => Operation::CopyObject,
                Kind::NewHold => Operation::PutObjectLegalHold,
                _ if self.call.is_upload() => Operation::PutObject,
                _ => Operation::GetObject,
            },
            headers: &headers,
            query: &query,
            source: self.fact(SOURCE_IP).and_then(|address| address.parse().ok()),
            hides_source: false,
            secure: self.fact(SECURE) == Some("true"),
            tls_version: None,
            now: self.seconds(TIME).unwrap_or_default(),
            protocol: Protocol::S3,
        };
        let key = self.key.parse::<ObjectName>().ok();
        let existing_tags = self.tags(EXISTING_TAG);
        let new_tags = self.tags(NEW_TAG);
        self.call.at_cairn.iter().all(|&action| {
            let is_on_upload = self.call.is_upload() && action.rules().verb == Verb::Put;
            let facts = match is_on_upload {
                true => ObjectFacts { is_new: true, ..ObjectFacts::default() },
                false => ObjectFacts { tags: Some(&existing_tags), ..ObjectFacts::default() },
            };
            let request = AccessRequest {
                key: key.as_ref(),
                which: if scope == Scope::Version { Which::Null } else { Which::Current },
                version_id: self.fact(VERSION_ID),
                facts,
                tags: Some(&new_tags),
                lock: self.lock_in_body(),
                location: self.fact("s3:locationconstraint"),
                ..AccessRequest::new(context, action, &cairn.account, bucket)
            };
            decide(&request, &cairn.settings).is_ok()
        })
    }

    fn headers(&self, rename: &dyn Fn(&str) -> String) -> HeaderMap {
        let header = |(key, value): (&String, &String)| {
            let (name, value) = match key.as_str() {
                "aws:referer" => ("referer", value.clone()),
                "aws:useragent" => ("user-agent", value.clone()),
                MODE => ("x-amz-object-lock-mode", value.clone()),
                HOLD => ("x-amz-object-lock-legal-hold", value.clone()),
                RETAIN_UNTIL => {
                    ("x-amz-object-lock-retain-until-date", time::iso(value.parse().ok()?))
                }
                COPY_SOURCE => {
                    let (bucket, key) = value.split_once('/')?;
                    ("x-amz-copy-source", format!("{}/{}", rename(bucket), query::escape_path(key)))
                }
                key if key.starts_with("s3:x-amz-") => (key.strip_prefix("s3:")?, value.clone()),
                _ => return None,
            };
            name.parse::<HeaderName>().ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok())
        };
        self.facts.iter().filter_map(header).collect()
    }

    fn query(&self) -> Query {
        let mut parameters = Vec::new();
        for name in ["prefix", "delimiter", "max-keys"] {
            let value = self.fact(&format!("s3:{name}"));
            parameters.extend(value.map(|value| format!("{name}={}", query::escape(value))));
        }
        if self.fact(AUTH_TYPE).is_some() {
            let now = time::iso(self.seconds(TIME).unwrap_or_default());
            parameters.push(format!("X-Amz-Signature=0&X-Amz-Date={now}"));
        }
        Query::parse(&parameters.join("&")).unwrap_or_default()
    }

    fn lock_in_body(&self) -> Option<Lock> {
        let retention = self.fact(MODE).and_then(lock::mode).zip(self.seconds(RETAIN_UNTIL));
        matches!(self.call.kind, Kind::NewRetention | Kind::NewHold).then(|| Lock {
            retention: retention.map(|(mode, until)| Retention { mode, until }),
            hold: self.fact(HOLD) == Some("ON"),
        })
    }
}
