use super::decide;
use crate::{
    Code,
    access::{Caller, Context, Facts, Policy, Request, acl, action},
    operation::{Operation, Setting},
    query::Query,
    settings::{Ownership, Settings},
};
use http::{HeaderMap, HeaderName};
use model::{AccessKey, AccountName, DocumentKind, Grant, ObjectName, Tags, UserName};
use serde_json::{Value, json};

/// A request to the bucket `b` of the account `main`, on 15 January 2027.
pub(crate) struct Case {
    user: &'static str,
    key_policy: Option<String>,
    action: &'static str,
    operation: Operation,
    key: Option<ObjectName>,
    headers: HeaderMap,
    query: Query,
    settings: Settings,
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
pub(crate) const NOBODY: &str = "";
pub(crate) const GET: &str = "s3:GetObject";
pub(crate) const PUT: &str = "s3:PutObject";
pub(crate) const LIST: &str = "s3:ListBucket";

/// Users are named after their roles.
pub(crate) fn ask(user: &'static str, action: &'static str) -> Case {
    Case {
        user,
        key_policy: None,
        action,
        operation: Operation::GetObject,
        key: (!action.contains("Bucket")).then(|| "k".parse().unwrap()),
        headers: HeaderMap::new(),
        query: Query::default(),
        settings: Settings::default(),
        owner: None,
        grants: Vec::new(),
        initiator: None,
        is_new: false,
    }
}

pub(crate) fn statement(effect: &str, principal: &str) -> Value {
    json!({"Effect": effect, "Principal": {"AWS": principal}, "Action": "*", "Resource": "*"})
}

pub(crate) fn document(statements: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

/// A canned list, or else one permission for the account `other`.
fn grants(name: &str) -> Vec<Grant> {
    let (header, value) = match name.starts_with("grant") {
        true => (format!("x-amz-{name}"), "id=other"),
        false => ("x-amz-acl".to_owned(), name),
    };
    let main = "main".parse().unwrap();
    acl::from_headers(&ask(NOBODY, GET).header(&header, value).headers, &main, &main)
        .unwrap()
        .unwrap()
}

impl Case {
    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    pub(crate) fn policy(self, statements: &Value) -> Self {
        self.with(|it| it.settings.policy = Some(Policy::of_bucket(&document(statements)).unwrap()))
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.append(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        self
    }

    pub(crate) fn by(self, operation: Operation, query: &str) -> Self {
        Self { operation, query: Query::parse(query).unwrap(), ..self }
    }

    pub(crate) fn key(self, key: &str) -> Self {
        Self { key: key.parse().ok(), ..self }
    }

    pub(crate) fn begun_by(self, user: &str) -> Self {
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
        Self { key_policy: Some(document(&statement)), ..self }
    }

    fn bucket_acl(self, name: &str) -> Self {
        self.with(|it| it.settings.acl = Some(grants(name)))
    }

    fn acl(self, name: &str) -> Self {
        Self { grants: grants(name), ..self }
    }

    fn foreign(self) -> Self {
        Self { owner: "other".parse().ok(), ..self }
    }

    fn stores(self) -> Self {
        Self { is_new: true, ..self }
    }

    fn enforced(self) -> Self {
        self.with(|it| it.settings.ownership = Some(Ownership::BucketOwnerEnforced))
    }

    fn ignoring(self) -> Self {
        self.with(|it| it.settings.public_access.get_or_insert_default().ignore_acls = true)
    }

    fn restricted(self) -> Self {
        self.with(|it| it.settings.public_access.get_or_insert_default().restrict_buckets = true)
    }

    fn damaged(self, kind: DocumentKind) -> Self {
        self.with(|it| assert!(!it.settings.load(kind, Some(b"\x02{}"))))
    }

    fn caller(&self) -> Caller {
        let Ok(user) = self.user.parse::<UserName>() else { return Caller::Anonymous };
        let (role, policy) = (user.user().parse().unwrap(), self.key_policy.clone());
        let id = "KEY".parse().unwrap();
        Caller::signed(&AccessKey { id, user, created: 0, enabled: true, policy }, role)
    }

    fn refusal(&self) -> Option<Code> {
        let Self { operation, ref headers, ref query, ref grants, is_new, .. } = *self;
        let (caller, source) = (&self.caller(), "::ffff:192.0.2.7".parse().ok());
        let (secure, now) = (false, 1_800_000_000);
        let context = Context { caller, operation, headers, query, source, secure, now };
        let (account, bucket) = ("main".parse().unwrap(), "b".parse().unwrap());
        let tags = Tags::from([("Color".to_owned(), "red".to_owned())]);
        let (owner, initiator) = (self.owner.as_ref(), self.initiator.as_ref());
        let facts = Facts { owner, grants, tags: Some(&tags), initiator, is_new };
        let request = Request::new(context, self.action, &account, Some(&bucket));
        let request = Request { key: self.key.as_ref(), facts, ..request };
        decide(&request, &self.settings).err().map(|error| error.code)
    }

    pub(crate) fn is_allowed(&self) -> bool {
        self.refusal().is_none()
    }
}

#[test]
#[rustfmt::skip]
fn each_rule_has_a_row() {
    let (yes, no, not_here) = (None, Some(Code::AccessDenied), Some(Code::MethodNotAllowed));
    let (set_policy, set_acl) = ("s3:PutBucketPolicy", "s3:PutObjectAcl");
    let (delete, abort) = ("s3:DeleteObject", "s3:AbortMultipartUpload");
    let (public, open, all) = ("public-read", "public-read-write", "grant-full-control");
    let (member, hold) = ("arn:aws:iam::main:user/member", "s3:PutObjectLegalHold");
    let rows = [
        ("operators are admins", ask("operator", "s3:PutBucketAcl"), yes),
        ("resellers are admins", ask("reseller", set_policy).deny(), yes),
        ("operators are no more", ask("operator", GET).deny(), no),

        ("a key's policy allows", ask(ADMIN, GET).key_allows("s3:Get*"), yes),
        ("a key's policy narrows", ask(ADMIN, PUT).key_allows(GET).allow("*"), no),
        ("it binds admins for good", ask(ADMIN, set_policy).key_allows(GET), no),
        ("it adds nothing to the role", ask(READER, PUT).key_allows("*"), no),
        ("it opens no other account", ask(OTHER, GET).key_allows("*"), no),
        ("it fails closed", ask(ADMIN, GET).key_allows("nonsense"), no),

        ("Deny binds the owner", ask(ADMIN, GET).deny(), no),
        ("Deny beats a grant", ask(OTHER, GET).acl(public).deny(), no),
        ("Deny binds an object's owner", ask(OTHER, GET).foreign().deny(), no),
        ("admins keep the policy", ask(ADMIN, "s3:DeleteBucketPolicy").deny(), yes),
        ("writers do not", ask(WRITER, set_policy).deny(), no),
        ("other accounts never set it", ask(OTHER, set_policy).allow("*"), not_here),
        ("a policy fails closed", ask(ADMIN, GET).damaged(DocumentKind::Policy), no),
        ("it can be replaced then", ask(ADMIN, set_policy).damaged(DocumentKind::Policy), yes),

        ("admins change settings", ask(ADMIN, "s3:PutBucketVersioning"), yes),
        ("writers store", ask(WRITER, PUT), yes),
        ("writers create buckets", ask(WRITER, "s3:CreateBucket"), yes),
        ("writers change no settings", ask(WRITER, "s3:PutBucketVersioning"), no),
        ("writers change no ACLs", ask(WRITER, set_acl), no),
        ("writers bypass no locks", ask(WRITER, "s3:BypassGovernanceRetention"), no),
        ("writers store under a hold", ask(WRITER, hold).by(Operation::PutObject, ""), yes),
        ("writers release none", ask(WRITER, hold).by(Operation::PutObjectLegalHold, ""), no),
        ("readers read", ask(READER, GET), yes),
        ("readers do not delete", ask(READER, delete), no),
        ("readers see no policy", ask(READER, "s3:GetBucketPolicy"), no),
        ("members have nothing", ask(MEMBER, GET), no),
        ("an Allow replaces the role", ask(MEMBER, PUT).allow(member), yes),
        ("not one for the whole account", ask(READER, PUT).allow("main"), no),
        ("not in another account", ask("other:reader", PUT).allow("*"), no),

        ("other accounts have nothing", ask(OTHER, GET), no),
        ("anonymous callers have nothing", ask(NOBODY, LIST), no),
        ("an Allow for an account", ask(OTHER, GET).allow("arn:aws:iam::other:root"), yes),
        ("is for no one else", ask(NOBODY, GET).allow("other"), no),
        ("a namesake is another user", ask(OTHER, GET).allow("arn:aws:iam::main:user/admin"), no),
        ("an Allow for everybody", ask(NOBODY, GET).allow("*"), yes),
        ("not for foreign objects", ask(NOBODY, GET).allow("*").foreign(), no),
        ("RestrictPublicBuckets", ask(OTHER, GET).allow("*").restricted(), no),
        ("it spares private policies", ask(OTHER, GET).allow("other").restricted(), yes),
        ("it spares the own account", ask(MEMBER, GET).allow("*").restricted(), yes),
        ("it fails closed", ask(OTHER, GET).allow("*").damaged(DocumentKind::PublicAccess), no),

        ("READ on a bucket lists", ask(NOBODY, LIST).bucket_acl(public), yes),
        ("it reads no objects", ask(NOBODY, GET).bucket_acl(public), no),
        ("WRITE on a bucket stores", ask(OTHER, PUT).bucket_acl("grant-write"), yes),
        ("it sets the first ACL", ask(NOBODY, set_acl).bucket_acl(open).stores(), yes),
        ("it sets no later one", ask(NOBODY, set_acl).bucket_acl(open), no),
        ("it removes no versions", ask(OTHER, "s3:DeleteObjectVersion").bucket_acl(all), no),
        ("READ on an object", ask(OTHER, GET).acl("grant-read"), yes),
        ("WRITE on an object is nothing", ask(OTHER, PUT).acl(open), no),
        ("READ_ACP", ask(OTHER, "s3:GetObjectAcl").acl("grant-read-acp"), yes),
        ("WRITE_ACP", ask(OTHER, "s3:PutBucketAcl").bucket_acl("grant-write-acp"), yes),
        ("FULL_CONTROL", ask(OTHER, set_acl).acl(all), yes),
        ("it changes no settings", ask(OTHER, "s3:PutBucketCORS").bucket_acl(all), no),
        ("AuthenticatedUsers", ask(OTHER, GET).acl("authenticated-read"), yes),
        ("they sign", ask(NOBODY, GET).acl("authenticated-read"), no),
        ("LogDelivery has no members", ask(OTHER, PUT).bucket_acl("log-delivery-write"), no),
        ("IgnorePublicAcls", ask(OTHER, GET).acl(public).ignoring(), no),
        ("it spares accounts", ask(OTHER, GET).acl(all).ignoring(), yes),

        ("an object's owner reads it", ask(OTHER, GET).foreign(), yes),
        ("the bucket's account does not", ask(ADMIN, GET).foreign(), no),
        ("but deletes it", ask(ADMIN, delete).foreign(), yes),
        ("owning is not deleting", ask(OTHER, delete).foreign(), no),
        ("owning is not locking", ask(OTHER, "s3:PutObjectRetention").foreign().stores(), no),
        ("BucketOwnerEnforced takes over", ask(ADMIN, GET).foreign().enforced(), yes),
        ("it ends owners and grants", ask(OTHER, GET).foreign().acl(all).enforced(), no),
        ("the initiator aborts", ask(OTHER, abort).begun_by(OTHER), yes),
        ("the bucket's account aborts", ask(WRITER, abort).foreign(), yes),
        ("strangers do not", ask(NOBODY, abort), no),
        ("parts need the right still", ask(OTHER, PUT).begun_by(OTHER).foreign(), no),
    ];
    for (rule, case, expected) in rows {
        assert_eq!(case.refusal(), expected, "{rule}");
    }
}

#[test]
fn policies_can_name_the_action_of_each_setting() {
    let known: Vec<_> = action::known().collect();
    for &setting in Setting::ALL {
        let put = setting.has_put().then_some(Operation::PutSetting(setting));
        let delete = setting.has_delete().then_some(Operation::DeleteSetting(setting));
        for operation in [Some(Operation::GetSetting(setting)), put, delete].into_iter().flatten() {
            assert!(known.iter().any(|it| it == operation.action(false)), "{operation:?}");
        }
    }
}
