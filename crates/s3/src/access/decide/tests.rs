use super::decide;
use crate::{
    Code,
    access::{AccessRequest, ConditionContext, ObjectFacts, Policy, S3Caller, acl, action},
    operation::{BucketSetting, Operation},
    query::Query,
    settings::{BucketSettings, ObjectOwnership},
};
use http::{HeaderMap, HeaderName};
use model::{AccessKey, AccountName, DocumentKind, Grant, ObjectName, Protocol, Tags, UserName};
use serde_json::{Value, json};

/// A request to the bucket `b` of the account `main`, on 15 January 2027.
pub(crate) struct AccessCase {
    user: &'static str,
    key_policy: Option<String>,
    action: &'static str,
    operation: Operation,
    key: Option<ObjectName>,
    headers: HeaderMap,
    query: Query,
    settings: BucketSettings,
    owner: Option<AccountName>,
    grants: Vec<Grant>,
    initiator: Option<UserName>,
    is_new: bool,
}

const ADMIN: &str = "main:admin";
const WRITER: &str = "main:writer";
const READER: &str = "main:reader";
const MEMBER: &str = "main:member";
pub(crate) const OTHER: &str = "other:admin";
pub(crate) const ANONYMOUS: &str = "";
pub(crate) const GET: &str = "s3:GetObject";
pub(crate) const PUT: &str = "s3:PutObject";
pub(crate) const LIST: &str = "s3:ListBucket";

/// A request by `user`, whose name is also its role: `main:writer` is a writer.
pub(crate) fn case_for(user: &'static str, action: &'static str) -> AccessCase {
    AccessCase {
        user,
        key_policy: None,
        action,
        operation: Operation::GetObject,
        key: (!action.contains("Bucket")).then(|| "k".parse().unwrap()),
        headers: HeaderMap::new(),
        query: Query::default(),
        settings: BucketSettings::default(),
        owner: None,
        grants: Vec::new(),
        initiator: None,
        is_new: false,
    }
}

pub(super) fn context(caller: &S3Caller, protocol: Protocol) -> ConditionContext<'_> {
    let source = "::ffff:192.0.2.7".parse().ok();
    ConditionContext::new(caller, protocol, source, false, 1_800_000_000)
}

pub(crate) fn statement(effect: &str, principal: &str) -> Value {
    json!({"Effect": effect, "Principal": {"AWS": principal}, "Action": "*", "Resource": "*"})
}

pub(crate) fn policy_json(statements: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

/// The grants of a canned ACL or, for a name like `grant-read`, that one permission for the account `other`.
fn grants(name: &str) -> Vec<Grant> {
    let (header, value) = match name.starts_with("grant") {
        true => (format!("x-amz-{name}"), "id=other"),
        false => ("x-amz-acl".to_owned(), name),
    };
    let main = "main".parse().unwrap();
    acl::from_headers(&case_for(ANONYMOUS, GET).header(&header, value).headers, &main, &main)
        .unwrap()
        .unwrap()
}

impl AccessCase {
    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    pub(crate) fn policy(self, statements: &Value) -> Self {
        self.with(|case| {
            case.settings.policy = Some(Policy::parse_for_bucket(&policy_json(statements)).unwrap())
        })
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.append(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        self
    }

    pub(crate) fn with_operation(self, operation: Operation, query: &str) -> Self {
        Self { operation, query: Query::parse(query).unwrap(), ..self }
    }

    pub(crate) fn key(self, key: &str) -> Self {
        Self { key: key.parse().ok(), ..self }
    }

    pub(crate) fn initiated_by(self, user: &str) -> Self {
        Self { initiator: user.parse().ok(), ..self }
    }

    fn allow(self, principal: &str) -> Self {
        self.policy(&statement("Allow", principal))
    }

    fn deny(self) -> Self {
        self.policy(&json!([statement("Deny", "*"), statement("Allow", "*")]))
    }

    fn key_allows(self, action: &str) -> Self {
        let statement = json!({"Effect": "Allow", "Action": action, "Resource": "*"});
        Self { key_policy: Some(policy_json(&statement)), ..self }
    }

    fn bucket_acl(self, name: &str) -> Self {
        self.with(|case| case.settings.acl = Some(grants(name)))
    }

    fn acl(self, name: &str) -> Self {
        Self { grants: grants(name), ..self }
    }

    fn owned_by_other(self) -> Self {
        Self { owner: "other".parse().ok(), ..self }
    }

    fn storing_new_object(self) -> Self {
        Self { is_new: true, ..self }
    }

    fn owner_enforced(self) -> Self {
        self.with(|case| case.settings.ownership = Some(ObjectOwnership::BucketOwnerEnforced))
    }

    fn ignoring_public_acls(self) -> Self {
        self.with(|case| case.settings.public_access.get_or_insert_default().ignore_acls = true)
    }

    fn restricting_public_buckets(self) -> Self {
        self.with(|case| {
            case.settings.public_access.get_or_insert_default().restrict_buckets = true
        })
    }

    fn with_undecodable(self, kind: DocumentKind) -> Self {
        self.with(|case| assert!(!case.settings.load(kind, Some(b"\x02{}"))))
    }

    fn caller(&self) -> S3Caller {
        let Ok(user) = self.user.parse::<UserName>() else { return S3Caller::Anonymous };
        let (role, policy) = (user.user().parse().unwrap(), self.key_policy.clone());
        let id = "KEY".parse().unwrap();
        S3Caller::signed(&AccessKey::new(id, user, policy), role)
    }

    fn error_code(&self) -> Option<Code> {
        self.decision().err().map(|error| error.code)
    }

    pub(crate) fn decision(&self) -> crate::Result<()> {
        let Self { operation, ref headers, ref query, ref grants, is_new, .. } = *self;
        let caller = self.caller();
        let context =
            ConditionContext { operation, headers, query, ..context(&caller, Protocol::S3) };
        let (account, bucket) = ("main".parse().unwrap(), "b".parse().unwrap());
        let tags = Tags::from([("Color".to_owned(), "red".to_owned())]);
        let (owner, initiator) = (self.owner.as_ref(), self.initiator.as_ref());
        let facts = ObjectFacts { owner, grants, tags: Some(&tags), initiator, is_new };
        let request = AccessRequest::new(
            context,
            crate::access::known_action(self.action).unwrap(),
            &account,
            Some(&bucket),
        );
        let request = AccessRequest { key: self.key.as_ref(), facts, ..request };
        decide(&request, &self.settings)
    }

    pub(crate) fn is_allowed(&self) -> bool {
        self.error_code().is_none()
    }
}

#[test]
#[rustfmt::skip]
fn each_authorization_rule_allows_or_denies() {
    let (allowed, denied, method_not_allowed) = (None, Some(Code::AccessDenied), Some(Code::MethodNotAllowed));
    let (set_policy, set_acl) = ("s3:PutBucketPolicy", "s3:PutObjectAcl");
    let (delete, abort) = ("s3:DeleteObject", "s3:AbortMultipartUpload");
    let (public, public_write, full_control) = ("public-read", "public-read-write", "grant-full-control");
    let (member, hold) = ("arn:aws:iam::main:user/member", "s3:PutObjectLegalHold");
    let cases = [
        ("operators are admins", case_for("operator", "s3:PutBucketAcl"), allowed),
        ("resellers are admins", case_for("reseller", set_policy).deny(), allowed),
        ("Deny binds operators", case_for("operator", GET).deny(), denied),

        ("a key's policy allows", case_for(ADMIN, GET).key_allows("s3:Get*"), allowed),
        ("a key's policy narrows", case_for(ADMIN, PUT).key_allows(GET).allow("*"), denied),
        ("a key's policy binds admins too", case_for(ADMIN, set_policy).key_allows(GET), denied),
        ("a key's policy adds nothing to the role", case_for(READER, PUT).key_allows("*"), denied),
        ("a key's policy opens no other account", case_for(OTHER, GET).key_allows("*"), denied),
        ("a key's policy fails closed", case_for(ADMIN, GET).key_allows("nonsense"), denied),

        ("Deny binds the owner", case_for(ADMIN, GET).deny(), denied),
        ("Deny beats a grant", case_for(OTHER, GET).acl(public).deny(), denied),
        ("Deny binds an object's owner", case_for(OTHER, GET).owned_by_other().deny(), denied),
        ("admins can always change the policy", case_for(ADMIN, "s3:DeleteBucketPolicy").deny(), allowed),
        ("writers cannot change the policy", case_for(WRITER, set_policy).deny(), denied),
        ("other accounts can never set the policy", case_for(OTHER, set_policy).allow("*"), method_not_allowed),
        ("a policy fails closed", case_for(ADMIN, GET).with_undecodable(DocumentKind::Policy), denied),
        ("a damaged policy can be replaced", case_for(ADMIN, set_policy).with_undecodable(DocumentKind::Policy), allowed),

        ("admins change settings", case_for(ADMIN, "s3:PutBucketVersioning"), allowed),
        ("writers store", case_for(WRITER, PUT), allowed),
        ("writers create buckets", case_for(WRITER, "s3:CreateBucket"), allowed),
        ("writers change no settings", case_for(WRITER, "s3:PutBucketVersioning"), denied),
        ("writers change no ACLs", case_for(WRITER, set_acl), denied),
        ("writers bypass no locks", case_for(WRITER, "s3:BypassGovernanceRetention"), denied),
        ("writers store under a hold", case_for(WRITER, hold).with_operation(Operation::PutObject, ""), allowed),
        ("writers release no holds", case_for(WRITER, hold).with_operation(Operation::PutObjectLegalHold, ""), denied),
        ("readers read", case_for(READER, GET), allowed),
        ("readers do not delete", case_for(READER, delete), denied),
        ("readers see no policy", case_for(READER, "s3:GetBucketPolicy"), denied),
        ("members have nothing", case_for(MEMBER, GET), denied),
        ("an Allow replaces the role", case_for(MEMBER, PUT).allow(member), allowed),
        ("an account's Allow keeps the role", case_for(READER, PUT).allow("main"), denied),
        ("a foreign Allow keeps the role", case_for("other:reader", PUT).allow("*"), denied),

        ("other accounts have nothing", case_for(OTHER, GET), denied),
        ("anonymous callers have nothing", case_for(ANONYMOUS, LIST), denied),
        ("an Allow for an account", case_for(OTHER, GET).allow("arn:aws:iam::other:root"), allowed),
        ("an account's Allow excludes others", case_for(ANONYMOUS, GET).allow("other"), denied),
        ("the same user name in another account is another user", case_for(OTHER, GET).allow("arn:aws:iam::main:user/admin"), denied),
        ("an Allow for everybody", case_for(ANONYMOUS, GET).allow("*"), allowed),
        ("an Allow excludes foreign objects", case_for(ANONYMOUS, GET).allow("*").owned_by_other(), denied),
        ("RestrictPublicBuckets", case_for(OTHER, GET).allow("*").restricting_public_buckets(), denied),
        ("restriction spares private policies", case_for(OTHER, GET).allow("other").restricting_public_buckets(), allowed),
        ("restriction spares the own account", case_for(MEMBER, GET).allow("*").restricting_public_buckets(), allowed),
        ("restriction fails closed", case_for(OTHER, GET).allow("*").with_undecodable(DocumentKind::PublicAccess), denied),

        ("READ on a bucket lists", case_for(ANONYMOUS, LIST).bucket_acl(public), allowed),
        ("READ on a bucket reads no objects", case_for(ANONYMOUS, GET).bucket_acl(public), denied),
        ("WRITE on a bucket stores", case_for(OTHER, PUT).bucket_acl("grant-write"), allowed),
        ("WRITE sets the first ACL", case_for(ANONYMOUS, set_acl).bucket_acl(public_write).storing_new_object(), allowed),
        ("WRITE sets no later ACL", case_for(ANONYMOUS, set_acl).bucket_acl(public_write), denied),
        ("WRITE removes no versions", case_for(OTHER, "s3:DeleteObjectVersion").bucket_acl(full_control), denied),
        ("READ on an object", case_for(OTHER, GET).acl("grant-read"), allowed),
        ("WRITE on an object grants nothing", case_for(OTHER, PUT).acl(public_write), denied),
        ("READ_ACP", case_for(OTHER, "s3:GetObjectAcl").acl("grant-read-acp"), allowed),
        ("WRITE_ACP", case_for(OTHER, "s3:PutBucketAcl").bucket_acl("grant-write-acp"), allowed),
        ("FULL_CONTROL", case_for(OTHER, set_acl).acl(full_control), allowed),
        ("FULL_CONTROL changes no settings", case_for(OTHER, "s3:PutBucketCORS").bucket_acl(full_control), denied),
        ("AuthenticatedUsers", case_for(OTHER, GET).acl("authenticated-read"), allowed),
        ("anonymous is not authenticated", case_for(ANONYMOUS, GET).acl("authenticated-read"), denied),
        ("LogDelivery has no members", case_for(OTHER, PUT).bucket_acl("log-delivery-write"), denied),
        ("IgnorePublicAcls", case_for(OTHER, GET).acl(public).ignoring_public_acls(), denied),
        ("IgnorePublicAcls spares accounts", case_for(OTHER, GET).acl(full_control).ignoring_public_acls(), allowed),

        ("an object's owner reads it", case_for(OTHER, GET).owned_by_other(), allowed),
        ("the bucket's account cannot read another account's object", case_for(ADMIN, GET).owned_by_other(), denied),
        ("the bucket's account can delete another account's object", case_for(ADMIN, delete).owned_by_other(), allowed),
        ("an object's owner cannot delete it", case_for(OTHER, delete).owned_by_other(), denied),
        ("an object's owner cannot lock it", case_for(OTHER, "s3:PutObjectRetention").owned_by_other().storing_new_object(), denied),
        ("BucketOwnerEnforced takes over", case_for(ADMIN, GET).owned_by_other().owner_enforced(), allowed),
        ("enforcing ignores owners and grants", case_for(OTHER, GET).owned_by_other().acl(full_control).owner_enforced(), denied),
        ("the initiator aborts", case_for(OTHER, abort).initiated_by(OTHER), allowed),
        ("the bucket's account aborts", case_for(WRITER, abort).owned_by_other(), allowed),
        ("strangers cannot abort", case_for(ANONYMOUS, abort), denied),
        ("initiators still need PutObject", case_for(OTHER, PUT).initiated_by(OTHER).owned_by_other(), denied),
    ];
    for (rule, case, expected) in cases {
        assert_eq!(case.error_code(), expected, "{rule}");
    }
}

#[test]
fn every_setting_action_is_known_to_policies() {
    for &setting in BucketSetting::ALL {
        let put = setting.has_put().then_some(Operation::PutSetting(setting));
        let delete = setting.has_delete().then_some(Operation::DeleteSetting(setting));
        for operation in [Some(Operation::GetSetting(setting)), put, delete].into_iter().flatten() {
            let name = operation.action(false);
            assert_eq!(action::known_action(name.name()), Some(name));
        }
    }
}
