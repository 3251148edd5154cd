//! The part of `CheckAccess` that decides an action on an account, a bucket or an object, as S3, Swift, the console or
//! the native API would.
//!
//! The *asker* calls `CheckAccess`, and the *principal* is the user or IAM role whose request is decided
//! (`context.caller`). The answer must not reveal what the asker may not see. A user's *base role*, such as reader or
//! admin, gives rights without any policy. `Right`s are ordered, and a role's `reach` is its highest right. An
//! `ApiGrant` says whether the API's own rules allow the request, before policies apply.

use super::{
    Asker,
    api_rules::{self, cluster_right},
    denied_because, response,
};
use crate::{
    consensus::partition::RequestError,
    node::foreign::PartitionRead,
    service::{Services, auth::encryption::numbered_key},
};
use cipher::KeyId;
use kvstore::Read;
use model::{
    AccountName, Action, Container, ContainerId, ContainerName, DocumentKind, Error, ErrorKind,
    KmsKeyRef, Lookup, Object, ObjectName, Properties, Protocol, Right, SYSTEM_ACCOUNT, Which,
    action::{NativeRule, Resource, Service},
};
use proto::v1::CheckAccessResponse;
use s3::{
    access::{
        self, AccessRequest, ApiGrant, ConditionContext, Keys, ObjectFacts, ServiceRequest,
        swift::{
            self, AuthenticatedUser, SwiftAccessRequest,
            acl::{AccountAcl, ContainerAcl},
        },
    },
    settings::BucketSettings,
};
use state::{Failure, read};

/// The warning for an asker who may not read the object in question.
const OBJECT_DENIED: &str = "a policy denies you the object, so the decision ignores its tags, owner, ACL \
                             and KMS key: repeat as that user, or with --secret-file";

/// The configurations that a decision reads.
const KINDS: [DocumentKind; 5] = [
    DocumentKind::Acl,
    DocumentKind::Policy,
    DocumentKind::PublicAccess,
    DocumentKind::Ownership,
    DocumentKind::Encryption,
];

/// The records that a decision reads.
#[derive(Default)]
struct Records {
    account_properties: Properties,
    container: Option<Container>,
    settings: BucketSettings,
    object: Option<Object>,
}

impl Services {
    /// Decides for the principal in `context`. `resource` is `BUCKET`, `BUCKET/KEY`, or for a listing `BUCKET/PREFIX`.
    pub(super) async fn check_in_account(
        &self,
        context: ConditionContext<'_>,
        action: Action,
        named_account: Option<AccountName>,
        resource: Option<&str>,
        asker: &Asker,
    ) -> Result<CheckAccessResponse, RequestError> {
        let account = named_account.clone().or(context.caller.account().cloned());
        let mut account =
            account.ok_or_else(|| Error::invalid("name the bucket's account with --account"))?;
        if action.rules().resource == Resource::Account {
            let records = self.read_records(context.protocol, &account, None, None).await?;
            return Ok(decide(AccessRequest::new(context, action, &account, None), &records));
        }
        let resource = resource
            .ok_or_else(|| Error::invalid(format!("{action} needs BUCKET or BUCKET/KEY")))?;
        let resource = resource.trim_start_matches("arn:aws:s3:::").trim_start_matches("s3://");
        let (bucket, key_or_prefix) = resource.split_once('/').unwrap_or((resource, ""));
        let bucket: ContainerName = bucket.parse()?;
        let is_on_object = action.is_on_object();
        let names_object = is_on_object && !key_or_prefix.is_empty();
        let key = if names_object { Some(key_or_prefix.parse::<ObjectName>()?) } else { None };
        let key_to_read = key.as_ref().filter(|_| !action.ignores_existing_object());

        let mut records =
            self.read_records(context.protocol, &account, Some(&bucket), key_to_read).await?;
        // In S3, a bucket's name alone may lead to another account.
        let may_be_foreign = named_account.is_none() && context.protocol == Protocol::S3;
        if records.container.is_none() && may_be_foreign {
            let claim = self.confirmed_owner_of_name(&bucket).await?;
            if let Some(claim) = claim
                && claim.account != account
            {
                if asker.reach() < Right::Accounts {
                    let why = format!(
                        "bucket {bucket} belongs to another account: ask an operator to check it"
                    );
                    return Err(Error::new(ErrorKind::Denied, model::Subject::Request, why).into());
                }
                account = claim.account;
                records = self
                    .read_records(context.protocol, &account, Some(&bucket), key_to_read)
                    .await?;
            }
        }
        let is_stranger = context.caller.account_in(&account) != Some(&account);
        let is_suspended =
            read::is_account_suspended(&*self.node.directory().local_view(), &account);
        if is_stranger && is_suspended? {
            return Ok(denied_because("the bucket's account is suspended"));
        }
        let mut request = AccessRequest::new(context, action, &account, Some(&bucket));
        request.key = key.as_ref();
        let mut notes = Vec::new();
        if !is_on_object {
            request.prefix = action.is_listing().then_some(key_or_prefix);
        } else if key.is_none() {
            notes.push(
                "without a key, the action must be allowed on every key of the bucket".to_owned(),
            );
            request.keys = Keys::All("");
        }
        let hides_object = key_to_read.is_some() && !may_see_object(asker, &request, &records);
        if hides_object {
            records.object = None;
        }
        if key.is_some() {
            request.facts =
                records.object.as_ref().map_or(ObjectFacts::missing(), ObjectFacts::from);
        }
        let mut result = decide(request, &records);
        // The answer says that the bucket is missing only if the request is allowed, or the asker is at least an admin.
        let may_see_bucket = result.allowed || asker.reach() >= Right::Manage;
        if records.container.is_none() && action != Action::CreateBucket && may_see_bucket {
            notes.push(format!("account {account} has no bucket {bucket}"));
        }
        if result.allowed {
            let view = self.node.directory().local_view();
            if let Some(cause) = kms_obstacle(&*view, &request, &records)? {
                result = denied_because(&cause);
            }
        }
        let incomplete = hides_object.then(|| OBJECT_DENIED.to_owned());
        Ok(CheckAccessResponse { notes, incomplete, ..result })
    }

    async fn read_records(
        &self,
        protocol: Protocol,
        account: &AccountName,
        bucket: Option<&ContainerName>,
        key: Option<&ObjectName>,
    ) -> Result<Records, RequestError> {
        let mut records = Records::default();
        // Only Swift has an ACL of the account. The other APIs work even if the account's replica set is down.
        if protocol == Protocol::Swift {
            let reads = [PartitionRead::Account(account.clone())];
            let view = self.read_slot(account.slot(), &reads).await?.view;
            let shown = read::show_account(&*view, account);
            records.account_properties =
                if_found(shown)?.map(|shown| shown.properties).unwrap_or_default();
        }
        let Some(bucket) = bucket else { return Ok(records) };
        let id = ContainerId::of(account, bucket);
        let lookup = Lookup { which: Which::Current, rules: None, markers: false };
        let mut reads = vec![PartitionRead::Bucket(id)];
        reads.extend(key.map(|key| PartitionRead::Object(id, key.clone(), lookup)));
        let view = self.read_slot(id.slot(), &reads).await?.view;
        records.container = if_found(read::show_container(&*view, &id))?;
        let kinds = records.container.iter().flat_map(|container| container.documents.keys());
        for &kind in kinds.filter(|kind| KINDS.contains(kind)) {
            let stored = read::bucket_configuration(&*view, &id, kind)?;
            records.settings.load(kind, stored.as_ref().map(|(_, bytes)| &bytes[..]));
        }
        if let Some(key) = key {
            records.object = if_found(read::show_object(&*view, &id, key, lookup))?;
        }
        Ok(records)
    }
}

fn if_found<T>(result: Result<T, Failure>) -> Result<Option<T>, RequestError> {
    match result {
        Err(Failure::Rejected(error)) if error.kind == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(RequestError::from),
    }
}

/// Whether the asker may learn what a decision reveals about the object, such as its tags. Users who ask about
/// themselves could learn that by making the request. Users who ask about others must be allowed to read the object.
fn may_see_object(asker: &Asker, request: &AccessRequest<'_>, records: &Records) -> bool {
    let Some(user) = &asker.user else { return true };
    let read = AccessRequest {
        context: user.context(),
        action: Action::GetObject,
        facts: records.object.as_ref().map_or(ObjectFacts::missing(), ObjectFacts::from),
        ..*request
    };
    let asks_about_self = user.resolved.caller.user() == request.context.caller.user();
    asks_about_self || access::explain(&read, &records.settings).is_allowed()
}

fn decide(request: AccessRequest<'_>, records: &Records) -> CheckAccessResponse {
    let protocol = request.context.protocol;
    match protocol {
        Protocol::S3 if request.action.is_of(Service::Cairn) => {
            api_rules::no_request(protocol, request.action)
        }
        Protocol::S3 => response(access::explain(&request, &records.settings)),
        Protocol::Swift => decide_swift(request, records),
        Protocol::Console | Protocol::Native => decide_native(request, records),
    }
}

/// Decides for the native API or the console, by the rule that the table of actions has for that API.
fn decide_native(request: AccessRequest<'_>, records: &Records) -> CheckAccessResponse {
    let ConditionContext { caller, protocol, .. } = request.context;
    let reach = caller.signer().map_or(Right::Anyone, |signer| signer.role.reach());
    if caller.account_in(request.account) != Some(request.account) {
        return denied_because("only S3 and Swift reach the buckets of another account");
    }
    if request.account.as_str() == SYSTEM_ACCOUNT && reach < Right::Cluster {
        return api_rules::needs_role(Right::Cluster);
    }
    let rules = request.action.rules();
    let rule = if protocol == Protocol::Console { rules.console } else { rules.native };
    let grant = match rule {
        NativeRule::NoCall => return api_rules::no_request(protocol, request.action),
        NativeRule::RoleOfRpc if reach < cluster_right(request.action) => {
            return api_rules::needs_role(cluster_right(request.action));
        }
        NativeRule::Role(right) if reach < right => return api_rules::needs_role(right),
        NativeRule::Role(_) | NativeRule::RoleOfRpc => ApiGrant::Granted,
        NativeRule::RoleOrAllow(right) => (reach >= right).into(),
        NativeRule::AsInS3 => ApiGrant::BaseRole,
        // The value is a part of the response to `whole_action`, and is shown unless a policy denies it.
        NativeRule::FilteredFrom(whole_action) => {
            let whole = decide_native(AccessRequest { action: whole_action, ..request }, records);
            let unless_denied = AccessRequest { grant: ApiGrant::Granted, ..request };
            let part = access::explain(&unless_denied, &records.settings);
            return if part.is_allowed() { whole } else { response(part) };
        }
    };
    response(access::explain(&AccessRequest { grant, ..request }, &records.settings))
}

/// Decides for a user who logged in with TempAuth, and sends no referrer and no service token.
fn decide_swift(request: AccessRequest<'_>, records: &Records) -> CheckAccessResponse {
    let action = request.action;
    let method = action.rules().swift_method.and_then(|name| name.parse::<http::Method>().ok());
    let (Some(method), Some(signer)) = (method, request.context.caller.signer()) else {
        return api_rules::no_request(Protocol::Swift, action);
    };
    let user = AuthenticatedUser {
        name: signer.user.clone(),
        role: signer.role,
        has_service_token: false,
        by_keystone: false,
    };
    let targets_object = action.is_on_object();
    let property =
        |properties: &Properties, name: &str| properties.get(&format!("swift:{name}")).cloned();
    let container_acl = match (&records.container, swift::acl_property(&method, targets_object)) {
        (Some(container), Some(name)) => property(&container.properties, name),
        _ => None,
    };
    let container_acl = container_acl.map(|text| ContainerAcl::parse(&text));
    let account_acl = property(&records.account_properties, swift::ACCOUNT_ACL)
        .and_then(|text| AccountAcl::parse(&text).ok());
    let swift_request = SwiftAccessRequest {
        method: &method,
        account: request.account,
        within_container: request.bucket.is_some(),
        targets_object,
        container_acl: container_acl.as_ref(),
        account_acl: account_acl.as_ref(),
        referrer: None,
    };
    let (grant, is_owner) = swift::grant(Some(&user), &swift_request);
    let grant = match action {
        Action::CairnSetAccountQuota if !user.is_reseller() => {
            return api_rules::needs_role(Right::Accounts);
        }
        Action::GetBucketAcl | Action::PutBucketAcl | Action::CairnSetQuota if !is_owner => {
            return api_rules::needs_role(Right::Manage);
        }
        _ if swift::needs_owner(action) && !is_owner => ApiGrant::Withheld,
        _ => grant,
    };
    response(access::explain(&AccessRequest { grant, ..request }, &records.settings))
}

/// Why the caller cannot use the KMS key that a download or an upload needs. `None` if the key is usable, or none is
/// needed.
fn kms_obstacle(
    directory: &dyn Read,
    request: &AccessRequest<'_>,
    records: &Records,
) -> Result<Option<String>, Failure> {
    let encryption = records.object.as_ref().and_then(|object| object.encryption.as_ref());
    let (action, key) = match request.action {
        Action::GetObject | Action::GetObjectVersion => {
            let Some(KeyId::Kms { account, number, .. }) = encryption.map(KeyId::of) else {
                return Ok(None);
            };
            (Action::KmsDecrypt, numbered_key(directory, account, number)?)
        }
        Action::PutObject => {
            let Some(name) = records.settings.default_kms_key() else { return Ok(None) };
            let name = KmsKeyRef::Name(name.to_owned());
            (Action::KmsGenerateDataKey, read::find_kms_key(directory, request.account, &name)?)
        }
        _ => return Ok(None),
    };
    let Some(key) = key else { return Ok(Some("the KMS key does not exist".to_owned())) };
    let context = request.context;
    let account = Some(&key.account);
    let resource = &format!("key/{}", key.name);
    let decision = access::explain_service(&ServiceRequest {
        context,
        action,
        account,
        resource,
        granted: true,
    });
    let name = format!("KMS key {}:{}", key.account, key.name);
    Ok(if context.caller.account_in(&key.account) != account {
        Some(format!("{name} belongs to another account"))
    } else if !decision.is_allowed() {
        Some(format!("{action} on {name} is {decision}"))
    } else if !key.enabled {
        Some(format!("{name} is disabled"))
    } else if context.protocol == Protocol::Native && key.vault.is_some() {
        Some(format!("{name} is in Vault, which only gateways reach"))
    } else {
        None
    })
}
