//! Decides who may use an imported bucket, and keeps it from being more open than its source.

use super::{
    anonymous::{Exposure, swift_serves},
    bucket_arns::statements,
    bucket_policy::{self, is_public, public_actions},
    compare::describe,
    names::BucketNames,
    policy::{self, Members},
};
use crate::{
    config::Config,
    error::{at_gateway, at_source},
    source::{Bucket, Dialect, Store},
};
use bytes::Bytes;
use http::Method;
use model::{AccountName, ContainerName, DocumentKind, Error, Properties};
use provider::api::{ApiErrorKind, ApiRequest, ApiResult, MAX_XML_BYTES};
use s3::{
    access::Policy,
    settings::{BucketSettings, PublicAccess, S3BucketConfig},
};
use serde_json::{Value, json};

const POLICY: &str = "policy";
const BLOCK: &str = "publicAccessBlock";
pub const SWIFT_READ_ACL: &str = "swift:x-container-read";

/// The subresources that could be read at the source, with their content if they are set.
pub type Documents = Vec<(&'static str, Option<Bytes>)>;

/// What the operator is told about a bucket's rights.
#[derive(Default)]
pub struct Findings {
    pub is_public: bool,
    pub notes: Vec<String>,
    pub differences: Vec<String>,
}

/// The rights that a bucket is to have.
pub struct BucketRights<'a> {
    config: &'a Config,
    name: &'a ContainerName,
    dialect: Dialect,
    /// Whether the operator lets the bucket be more open than its source.
    pub may_be_public: bool,
    policy: WantedPolicy,
    /// The source's public access block.
    block: PublicAccess,
    /// What the policy makes public, if the source had to confirm that.
    pub exposure: Option<Exposure>,
    pub findings: Findings,
}

enum WantedPolicy {
    Unreadable,
    Absent,
    Text(String),
}

impl<'a> BucketRights<'a> {
    /// Replaces the policy among the source's settings by the one for Cairn, and withholds what would open the bucket.
    pub async fn translate(
        config: &'a Config,
        source: &Bucket,
        name: &'a ContainerName,
        documents: &mut Documents,
        properties: &mut Properties,
    ) -> Result<Self, Error> {
        let content = |name| documents.iter().find(|(it, _)| *it == name).map(|it| it.1.clone());
        let original = content(POLICY);
        let block = content(BLOCK).flatten().and_then(|xml| parse_block(&xml, &config.account));
        let mut rights = Self {
            config,
            name,
            dialect: source.store.dialect,
            may_be_public: config.public.iter().any(|it| *it == source.name || it == name.as_str()),
            policy: WantedPolicy::Unreadable,
            block: block.unwrap_or_default(),
            exposure: None,
            findings: Findings::default(),
        };
        if rights.dialect == Dialect::Swift {
            rights.check_swift_acl(source, properties).await.map_err(at_source)?;
        }
        let Some(original) = original else { return Ok(rights) };
        let text = match original.as_deref().map(String::from_utf8_lossy) {
            None => None,
            Some(text) if rights.dialect == Dialect::Minio => rights.of_minio(&source.name, &text),
            Some(text) => rights.of_s3(source, &text).await?,
        };
        if let Some(at) = documents.iter().position(|(name, _)| *name == POLICY) {
            documents[at].1 = text.clone().map(Bytes::from);
            // The block must bind from the policy's first moment, and must not reject it.
            if let Some(block) = block {
                let early = PublicAccess { block_policy: false, ..block };
                documents.insert(at, (BLOCK, Some(render_block(early, &config.account))));
            }
        }
        rights.policy = text.map_or(WantedPolicy::Absent, WantedPolicy::Text);
        Ok(rights)
    }

    async fn check_swift_acl(
        &mut self,
        source: &Bucket,
        properties: &mut Properties,
    ) -> ApiResult<()> {
        let Some(acl) = properties.get(SWIFT_READ_ACL) else { return Ok(()) };
        let anonymous = Store::anonymous(&self.config.source)?;
        if self.may_be_public || swift_serves(source, &anonymous, acl).await? {
            self.findings.is_public = true;
            self.findings.notes.push(format!("public: its read ACL is {acl}"));
        } else {
            properties.remove(SWIFT_READ_ACL);
            self.withhold("its read ACL", "anonymous requests cannot read it at the source");
        }
        Ok(())
    }

    fn of_minio(&mut self, old: &str, original: &str) -> Option<String> {
        let names = BucketNames::of(&self.config.buckets);
        let original: Value = serde_json::from_str(original).unwrap_or_default();
        let mut notes = Vec::new();
        let translated =
            bucket_policy::from_minio(&original, old, &names, &mut notes).and_then(|text| {
                let account = &self.config.account;
                Ok((
                    bucket_policy::compare(&original, text.as_deref(), old, &names, account)?,
                    text,
                ))
            });
        let (changes, text) = match translated {
            Ok(translated) => translated,
            Err(cause) => {
                self.findings.differences.push(format!("policy is rejected: {cause}"));
                return None;
            }
        };
        if !changes.gains.is_empty() {
            let gains = format!("anonymous requests would gain {}", describe(&changes.gains));
            if !self.may_be_public {
                self.withhold("its policy", &gains);
                return None;
            }
            notes.push(gains);
        }
        if !changes.losses.is_empty() {
            notes.push(format!("anonymous requests lose {}", describe(&changes.losses)));
        }
        self.findings.notes.extend(notes.iter().map(|note| format!("policy: {note}")));
        self.note_public(&mut serde_json::from_str(text.as_deref()?).unwrap_or_default());
        text
    }

    async fn of_s3(&mut self, source: &Bucket, text: &str) -> Result<Option<String>, Error> {
        // The gateway rejects such a policy, with the reason.
        let Ok(parsed) = Policy::parse_for_bucket(text) else { return Ok(Some(text.to_owned())) };
        let original: Members = serde_json::from_str(parsed.text()).unwrap_or_default();
        let mut policy = original.clone();
        if self.name.as_str() != source.name {
            bucket_policy::rename(
                &mut policy,
                &source.name,
                &BucketNames::of(&self.config.buckets),
            );
        }
        let config = self.config;
        let names_outsider = |statement: &Value| names_outsider(statement, &config.account);
        if !self.may_be_public && statements(&mut policy).iter().any(names_outsider) {
            policy::retain_statements(&mut policy, |statement| !names_outsider(statement));
            self.withhold("an Allow for another account", "here its name may be somebody else's");
        }
        let is_blocked = self.block.restrict_buckets
            && Policy::parse_for_bucket(&json!(policy).to_string()).is_ok_and(|it| it.is_public());
        if !self.may_be_public && !is_blocked && statements(&mut policy).iter().any(is_public) {
            let exposure = Exposure::new(&policy, self.config, self.name).map_err(at_source)?;
            match source.in_any_order(async || exposure.check(source).await).await? {
                None => self.exposure = Some(exposure),
                Some(reason) => {
                    policy::retain_statements(&mut policy, |statement| !is_public(statement));
                    self.withhold("the policy's public access", &reason);
                }
            }
        }
        let text =
            if policy == original { parsed.text().to_owned() } else { json!(policy).to_string() };
        if !is_blocked {
            self.note_public(&mut policy);
        }
        Ok((!statements(&mut policy).is_empty()).then_some(text))
    }

    fn withhold(&mut self, what: &str, reason: &str) {
        let flag = format!("--allow-public {}", self.name);
        self.findings.differences.push(format!("{what} is not copied: {reason}; {flag} copies it"));
    }

    fn note_public(&mut self, policy: &mut Members) {
        let actions = public_actions(policy);
        if !actions.is_empty() {
            self.findings.is_public = true;
            let actions = actions.join(", ");
            self.findings.notes.push(format!("public: its policy allows {actions} to everybody"));
        }
    }

    /// Checks the settings that were stored, and closes the bucket as far as one is missing.
    pub async fn secure(&self, gateway: &Store) -> Result<Findings, Error> {
        let mut findings = Findings::default();
        if self.dialect == Dialect::Swift {
            return Ok(findings);
        }
        let block = match self.secure_block(gateway).await {
            Err(error) if error.kind == ApiErrorKind::Rejected => {
                findings.differences.push(format!("{BLOCK} is rejected: {}", error.message));
                PublicAccess::default()
            }
            block => block.map_err(at_gateway)?,
        };
        let stored = self.read(gateway, POLICY).await.map_err(at_gateway)?.unwrap_or_default();
        let stored = String::from_utf8_lossy(&stored);
        let closed = bucket_policy::closed(self.name.as_str());
        let is_block_missing = self.block.restrict_buckets && !block.restrict_buckets;
        let is_private = |text: &str| {
            let policy = Policy::parse_for_bucket(text);
            text != closed && policy.is_ok_and(|it| !it.allows_outsiders(&self.config.account))
        };
        // A policy that is not stored may have had a Deny. At MinIO, that binds only those whom no policy lets in.
        let closes = match &self.policy {
            WantedPolicy::Absent if stored != closed => return Ok(findings),
            WantedPolicy::Text(text) if stored == *text && !is_block_missing => {
                return Ok(findings);
            }
            WantedPolicy::Unreadable if is_private(&stored) => return Ok(findings),
            _ if self.dialect == Dialect::Minio => false,
            WantedPolicy::Absent => false,
            WantedPolicy::Text(text) => text.contains("Deny"),
            WantedPolicy::Unreadable => true,
        };
        if closes {
            let note =
                "only the account's admins can use the bucket, until one replaces its policy";
            findings.notes.push(note.into());
        }
        let content = closes.then(|| Bytes::from(closed));
        self.write(gateway, POLICY, content).await.map_err(at_gateway)?;
        Ok(findings)
    }

    /// Many stores ignore ACLs, and AWS does by a setting of the account, so applications may send public ones.
    async fn secure_block(&self, gateway: &Store) -> ApiResult<PublicAccess> {
        let account = &self.config.account;
        let stored = self.read(gateway, BLOCK).await?.and_then(|xml| parse_block(&xml, account));
        let stored = stored.unwrap_or_default();
        let is_copied = stored == self.block && stored != PublicAccess::default();
        if is_copied || stored.ignore_acls || self.may_be_public {
            return Ok(stored);
        }
        let block = PublicAccess { ignore_acls: true, ..stored };
        self.write(gateway, BLOCK, Some(render_block(block, account))).await?;
        Ok(block)
    }

    fn request(&self, method: Method, subresource: &str) -> ApiRequest {
        ApiRequest::object(method, self.name.as_str(), "").query(subresource, "")
    }

    async fn read(&self, gateway: &Store, subresource: &str) -> ApiResult<Option<Bytes>> {
        match gateway.fetch(&|| self.request(Method::GET, subresource), MAX_XML_BYTES).await {
            Err(error) if error.is_not_found() => Ok(None),
            content => content.map(Some),
        }
    }

    async fn write(
        &self,
        gateway: &Store,
        subresource: &str,
        content: Option<Bytes>,
    ) -> ApiResult<()> {
        let request = || match &content {
            Some(content) => self.request(Method::PUT, subresource).document(content.clone()),
            None => self.request(Method::DELETE, subresource),
        };
        gateway.send(&request).await.map(drop)
    }
}

/// Whether a statement allows something to a named principal outside the account.
fn names_outsider(statement: &Value, account: &AccountName) -> bool {
    let alone = Policy::parse_for_bucket(&json!({"Statement": statement}).to_string());
    !is_public(statement) && alone.is_ok_and(|policy| policy.allows_outsiders(account))
}

fn parse_block(xml: &[u8], account: &AccountName) -> Option<PublicAccess> {
    match S3BucketConfig::parse(DocumentKind::PublicAccess, xml, account) {
        Ok(S3BucketConfig::PublicAccess(block)) => Some(block),
        _ => None,
    }
}

fn render_block(block: PublicAccess, account: &AccountName) -> Bytes {
    let settings = BucketSettings { public_access: Some(block), ..BucketSettings::default() };
    settings.render(DocumentKind::PublicAccess, account).unwrap_or_default().into()
}
