//! `cairn iam check`: the servers' decision, made from the same records.

use super::lookup;
use crate::{
    arguments::CheckArgs,
    command::common::encryption::kms_key_of,
    failure::{Exit, usage},
    identity::now_micros,
    output::Output,
};
use anyhow::Result;
use cipher::KeyId;
use client::{Client, Error};
use model::{
    AccountName, Container, ContainerName, ErrorKind, IdentityKind, IdentityName, KmsKey,
    KmsKeyRef, Object, ObjectName, Principal, Protocol, Session,
};
use s3::{
    access::{
        self, AccessRequest, AssumeRequest, ConditionContext, Decision, Keys, ObjectFacts,
        S3Caller, ServiceRequest, arn,
    },
    settings::BucketSettings,
};
use serde::Serialize;

/// The `RoleSessionName` that conditions see.
const SESSION_NAME: &str = "check";

const OBJECT_DENIED: &str = "a policy denies you the object, so the decision ignores its tags, owner, ACL \
                             and KMS key: repeat with --secret-file";

#[derive(Serialize)]
struct CheckResult {
    allowed: bool,
    reason: String,
    /// What could not be looked up, and may change the decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    incomplete: Option<&'static str>,
}

impl CheckResult {
    fn denied(cause: &str) -> Self {
        Self { allowed: false, reason: format!("denied because {cause}"), incomplete: None }
    }
}

impl From<Decision<'_>> for CheckResult {
    fn from(decision: Decision<'_>) -> Self {
        Self { allowed: decision.is_allowed(), reason: decision.to_string(), incomplete: None }
    }
}

pub async fn run(client: &Client, args: CheckArgs, output: Output) -> Result<Exit> {
    let action = access::known_action(&args.action)
        .ok_or_else(|| usage!("unknown action {:?}; write one like s3:GetObject", args.action))?;
    let name = lookup::principal_name(client, &args.principal).await?;
    let principal = client.iam().resolve(&name).await?.ok_or_else(|| lookup::not_found(&name))?;
    let key = match &args.key {
        Some(id) => Some(lookup::access_key(client, &name, id).await?),
        None => None,
    };
    let session = args.principal.role.then(|| session(&principal, &args.claim)).transpose()?;
    let caller = S3Caller::new(&principal, key.as_ref(), session.as_ref());
    let protocol: Protocol = serde_json::from_value(args.protocol.as_str().into())?;
    let bind = client.cluster().features().await?.policies_bind;
    let now = now_micros(client) / 1_000_000;
    let mut context =
        ConditionContext::new(&caller, protocol, bind, args.source_ip, !args.plain_http, now);
    context.tls_version = context.secure.then_some(model::iam::TlsVersion::V1_3);
    let result = if key.is_some_and(|key| !key.enabled) {
        CheckResult::denied("the access key is disabled")
    } else if action.starts_with("s3:") {
        check_s3(client, context, action, &args, output).await?
    } else {
        let account = args.account.as_ref().or(name.account.as_ref());
        check_service(client, context, action, account, args.resource.as_deref()).await?
    };
    output.show(&result, |result| result.reason.clone())?;
    if let Some(text) = result.incomplete {
        output.note(&format!("note: {text}"));
    }
    Ok(if result.allowed { Exit::Ok } else { Exit::Failure })
}

fn session(role: &Principal, claims: &[String]) -> Result<Session> {
    Ok(Session {
        principal: role.identity.name.clone(),
        identity_id: role.identity.id,
        session_generation: role.identity.session_generation,
        cluster_generation: role.cluster_generation,
        parent_key: None,
        parent_generation: 0,
        name: SESSION_NAME.to_owned(),
        subject: SESSION_NAME.to_owned(),
        issuer: None,
        claims: lookup::claims(claims)?,
        policy: None,
        issued: 0,
        expires: u64::MAX,
    })
}

async fn check_s3(
    client: &Client,
    context: ConditionContext<'_>,
    action: &'static str,
    args: &CheckArgs,
    output: Output,
) -> Result<CheckResult> {
    let account = args.account.as_ref().or(context.caller.account());
    let account = account.ok_or_else(|| usage!("name the bucket's account with --account"))?;
    let mut settings = BucketSettings::default();
    if action == "s3:ListAllMyBuckets" {
        return Ok(
            access::explain(&AccessRequest::new(context, action, account, None), &settings).into()
        );
    }
    let resource =
        args.resource.as_deref().ok_or_else(|| usage!("{action} needs BUCKET or BUCKET/KEY"))?;
    let resource = resource.trim_start_matches("arn:aws:s3:::").trim_start_matches("s3://");
    let (bucket, rest) = resource.split_once('/').unwrap_or((resource, ""));
    let bucket: ContainerName = bucket.parse()?;
    let container = find_bucket(client, account, &bucket, args.account.is_none()).await?;
    let account = container.as_ref().map_or(account, |container| &container.account);
    if container.is_none() && action != "s3:CreateBucket" {
        output.note(&format!("note: account {account} has no bucket {bucket}"));
    }
    for &kind in container.iter().flat_map(|container| container.documents.keys()) {
        let stored = client.document(account, &bucket, kind).await?;
        settings.load(kind, stored.as_ref().map(|(_, bytes)| &bytes[..]));
    }
    let mut request = AccessRequest::new(context, action, account, Some(&bucket));
    let key;
    let (mut object, mut incomplete) = (None, None);
    if !access::is_on_object(action) {
        request.prefix = action.starts_with("s3:ListBucket").then_some(rest);
    } else if rest.is_empty() {
        output.note("note: without a key, the action must be allowed on every key of the bucket");
        request.keys = Keys::All("");
    } else {
        key = rest.parse::<ObjectName>()?;
        // As in the gateway, these actions are decided without the existing object.
        if !matches!(action, "s3:PutObject" | "s3:DeleteObject" | "s3:DeleteObjectVersion") {
            match client.show_object(account, &bucket, &key).await {
                // A bucket's Deny binds operators too.
                Err(Error::Denied(_)) => incomplete = Some(OBJECT_DENIED),
                shown => object = if_found(shown)?,
            }
        }
        request.key = Some(&key);
        request.facts = object.as_ref().map_or(ObjectFacts::missing(), ObjectFacts::from);
    }
    let result = CheckResult::from(access::explain(&request, &settings));
    let key_use = match (action, &object, settings.default_kms_key()) {
        _ if !result.allowed => None,
        ("s3:GetObject" | "s3:GetObjectVersion", Some(object), _) if has_kms_key(object) => {
            Some(("kms:Decrypt", kms_key_of(client, object).await?))
        }
        ("s3:PutObject", _, Some(name)) => {
            let name = KmsKeyRef::Name(name.to_owned());
            Some(("kms:GenerateDataKey", client.iam().kms_key(account, &name).await?))
        }
        _ => None,
    };
    let is_native = args.protocol == "native";
    let obstacle = key_use.and_then(|(action, key)| kms_obstacle(context, action, key, is_native));
    Ok(obstacle.map_or(CheckResult { incomplete, ..result }, |cause| CheckResult::denied(&cause)))
}

fn has_kms_key(object: &Object) -> bool {
    matches!(object.encryption.as_ref().map(KeyId::of), Some(KeyId::Kms { .. }))
}

/// Why the caller cannot use a KMS key.
fn kms_obstacle(
    context: ConditionContext<'_>,
    action: &str,
    key: Option<KmsKey>,
    is_native: bool,
) -> Option<String> {
    let Some(key) = key else { return Some("the KMS key does not exist".to_owned()) };
    let (account, resource) = (Some(&key.account), format!("key/{}", key.name));
    let request = ServiceRequest { context, action, account, resource: &resource, granted: true };
    let decision = access::explain_service(&request);
    let name = format!("KMS key {}:{}", key.account, key.name);
    Some(if context.caller.account_in(&key.account) != account {
        format!("{name} belongs to another account")
    } else if !decision.is_allowed() {
        format!("{action} on {name} is {decision}")
    } else if !key.enabled {
        format!("{name} is disabled")
    } else if is_native && key.vault.is_some() {
        format!("{name} is in Vault, which only gateways reach")
    } else {
        return None;
    })
}

/// The account's own bucket or else, if `anywhere`, the bucket that holds the name.
async fn find_bucket(
    client: &Client,
    account: &AccountName,
    name: &ContainerName,
    anywhere: bool,
) -> Result<Option<Container>> {
    let own = if_found(client.show_container(account, name).await)?;
    if own.is_none()
        && anywhere
        && let Some(claim) = client.buckets().show(name).await?
    {
        return if_found(client.show_container(&claim.account, name).await);
    }
    Ok(own)
}

async fn check_service(
    client: &Client,
    context: ConditionContext<'_>,
    action: &str,
    account: Option<&AccountName>,
    resource: Option<&str>,
) -> Result<CheckResult> {
    if action == "sts:AssumeRoleWithWebIdentity" {
        return Err(usage!("{action} depends on a token, not on a user or role"));
    }
    let mut resource = resource.unwrap_or("*").to_owned();
    if resource != "*" && (resource.starts_with("arn:") || !resource.contains('/')) {
        return Err(usage!("expected a resource like user/NAME, role/NAME or key/NAME"));
    }
    if let Some(parts) = arn::IdentityArn::parse(&format!("arn:aws:iam:::{resource}")) {
        let name = IdentityName::new(account.cloned(), parts.kind, parts.name);
        if action == "sts:AssumeRole" && name.kind == IdentityKind::Role {
            let role = &lookup::identity(client, &name).await?;
            let (session_name, external_id, web_identity) = (SESSION_NAME, None, None);
            let request = AssumeRequest { context, role, session_name, external_id, web_identity };
            return Ok(access::explain_assume(&request).into());
        }
        if let Some(stored) = client.iam().get(&name).await? {
            resource = arn::resource(&name, &stored.path);
        }
    }
    let is_own = account.is_none_or(|owner| context.caller.account_in(owner) == account);
    let granted = is_own && !action.starts_with("iam:");
    let request = ServiceRequest { context, action, account, resource: &resource, granted };
    Ok(access::explain_service(&request).into())
}

fn if_found<T>(result: Result<T, Error>) -> Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => Ok(Some(other?)),
    }
}
