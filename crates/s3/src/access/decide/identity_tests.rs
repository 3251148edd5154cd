//! Identity policies, at every API.

use super::tests::{GET, LIST, PUT, context, policy_json, statement};
use crate::{
    Code,
    access::*,
    settings::{BucketSettings, PublicAccess},
};
use model::{
    AccessKey, EffectivePolicy, Identity, IdentityKind, IdentityName, Protocol, Role, Session,
};
use proptest::{collection::vec, prelude::*, sample::select};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const PROTOCOLS: [Protocol; 4] =
    [Protocol::S3, Protocol::Swift, Protocol::Console, Protocol::Native];

/// A statement from `EFFECT ACTION RESOURCE [OPERATOR KEY VALUE]`. A leading `!` inverts the action or the resource.
fn rule(text: &str) -> Value {
    let words: Vec<_> = text.split(' ').collect();
    let mut statement = json!({"Effect": words[0]});
    for (name, word) in [("Action", words[1]), ("Resource", words[2])] {
        let (not, value) = word.strip_prefix('!').map_or(("", word), |value| ("Not", value));
        let is_whole = name == "Action" || value == "*" || value.starts_with("arn:");
        let arn = if is_whole { "" } else { "arn:aws:s3:::" };
        statement[format!("{not}{name}")] = json!(format!("{arn}{value}"));
    }
    if let [operator, key, value] = words[3..] {
        statement["Condition"] = json!({operator: {key: value}});
    }
    statement
}

/// A user with the path `/team/` and one policy for each rule. Semicolons separate the rules.
pub(super) fn principal(name: &str, base_role: Role, rules: &str) -> model::Principal {
    let mut identity = Identity::new(IdentityName::parse(IdentityKind::User, name).unwrap());
    identity.path = "/team/".into();
    let policies = Vec::from_iter(rules.split_terminator("; ").map(|text| EffectivePolicy {
        name: "p".into(),
        group: None,
        document: policy_json(&rule(text)),
    }));
    model::Principal {
        identity,
        base_role,
        credential_generation: 0,
        cluster_generation: 0,
        policies,
    }
}

pub(super) fn user(name: &str, role: Role, rules: &str) -> S3Caller {
    S3Caller::new(&principal(name, role, rules), None, None)
}

fn member(rules: &str) -> S3Caller {
    user("main:bob", Role::Member, rules)
}

fn iam_role(name: &str, rules: &str) -> model::Principal {
    let mut role = principal(name, Role::Member, rules);
    role.identity.name.kind = IdentityKind::Role;
    role
}

fn session(principal: &model::Principal, policy: Option<&str>) -> Session {
    Session {
        principal: principal.identity.name.clone(),
        identity_id: 0,
        session_generation: 0,
        cluster_generation: 0,
        parent_key: None,
        parent_generation: 0,
        name: "job".into(),
        subject: "someone".into(),
        issuer: None,
        claims: BTreeMap::new(),
        policy: policy.map(|text| policy_json(&rule(text))),
        issued: 0,
        expires: u64::MAX,
    }
}

pub(super) fn in_session(principal: &model::Principal, policy: Option<&str>) -> S3Caller {
    S3Caller::new(principal, None, Some(&session(principal, policy)))
}

pub(super) fn with_key(principal: &model::Principal, policy: &str) -> S3Caller {
    let (id, user) = ("KEY".parse().unwrap(), principal.user_name().unwrap());
    let policy = Some(policy_json(&rule(policy)));
    S3Caller::new(principal, Some(&AccessKey::new(id, user, policy)), None)
}

pub(super) fn number(account: &str) -> String {
    arn::account_id(Some(&account.parse().unwrap()))
}

fn bucket_with(statement: &Value) -> BucketSettings {
    let policy = Some(Policy::parse_for_bucket(&policy_json(statement)).unwrap());
    BucketSettings { policy, ..Default::default() }
}

/// A request to a bucket of the account `main`.
#[derive(Clone, Copy)]
struct Call<'a> {
    action: &'static str,
    bucket: &'a str,
    key: &'a str,
    keys: Keys<'a>,
    protocol: Protocol,
    grant: ApiGrant,
    facts: Option<ObjectFacts<'a>>,
}

const READ: Call<'_> = Call {
    action: GET,
    bucket: "b",
    key: "k",
    keys: Keys::Named,
    protocol: Protocol::S3,
    grant: ApiGrant::BaseRole,
    facts: None,
};
const NATIVE: Call<'_> = Call { protocol: Protocol::Native, ..READ };

impl Call<'_> {
    fn reason(self, caller: &S3Caller, settings: &BucketSettings) -> String {
        let Self { keys, grant, .. } = self;
        let context = context(caller, self.protocol);
        let (account, bucket, key) =
            ("main".parse().unwrap(), self.bucket.parse().ok(), self.key.parse().ok());
        let request = AccessRequest::new(
            context,
            crate::access::known_action(self.action).unwrap(),
            &account,
            bucket.as_ref(),
        );
        let facts = self.facts.unwrap_or_default();
        explain(&AccessRequest { key: key.as_ref(), keys, grant, facts, ..request }, settings)
            .to_string()
    }

    fn passes_in(self, caller: &S3Caller, settings: &BucketSettings) -> bool {
        self.reason(caller, settings).starts_with("allowed")
    }

    fn passes(self, caller: &S3Caller) -> bool {
        self.passes_in(caller, &BucketSettings::default())
    }
}

#[test]
fn a_key_for_one_bucket_reaches_no_other_and_destroys_no_version() {
    let admin = principal("main:ann", Role::Admin, "");
    for access in [BucketAccess::Read, BucketAccess::ReadWrite] {
        let policy = bucket_key_policy(&"b".parse().unwrap(), access).unwrap();
        Policy::check_identity(&policy).unwrap();
        let key = AccessKey::new("KEY".parse().unwrap(), admin.user_name().unwrap(), Some(policy));
        let caller = S3Caller::new(&admin, Some(&key), None);
        let may = |action, bucket, key| Call { action, bucket, key, ..READ }.passes(&caller);
        assert!(may(GET, "b", "k") && may(LIST, "b", ""));
        assert_eq!(may(PUT, "b", "k"), access == BucketAccess::ReadWrite);
        assert!(!may(GET, "b2", "k"));
        assert!(!may("s3:DeleteObjectVersion", "b", "k"));
        assert!(!may("s3:PutBucketVersioning", "b", ""));
    }
    for name in ["b*", "b?", "${aws:username}"] {
        assert!(bucket_key_policy(&name.parse().unwrap(), BucketAccess::Read).is_err());
    }
}

#[test]
fn the_reason_names_the_statement_the_policy_and_the_group() {
    let mut bob = principal("main:bob", Role::Admin, "Allow * *");
    let statements = policy_json(&json!([rule("Allow admin:* *"), rule("Deny s3:Get* b/*")]));
    for (document, reason) in [
        (statements, "denied by statement 2 of policy logs (group staff)"),
        (
            "{".into(),
            "denied because policy logs (group staff) cannot be read; replace that policy",
        ),
    ] {
        bob.policies[0] =
            EffectivePolicy { name: "logs".into(), group: Some("staff".into()), document };
        assert_eq!(READ.reason(&S3Caller::new(&bob, None, None), &Default::default()), reason);
    }
}

#[test]
#[rustfmt::skip]
fn other_apis_keep_their_grants_and_obey_denies() {
    let [open, closed] = ["Allow", "Deny"].map(|effect| bucket_with(&statement(effect, "*")));
    let blocked = BucketSettings { public_access: Some(PublicAccess::BLOCKED), ..Default::default() };
    let (plain, nobody) = (BucketSettings::default(), S3Caller::Anonymous);
    let (admin, stranger) = (user("main:a", Role::Admin, ""), user("other:a", Role::Member, "Allow * *"));
    let [granted, public, withheld] = [ApiGrant::Granted, ApiGrant::Public, ApiGrant::Withheld].map(|grant| Call { grant, ..NATIVE });
    for (rule, call, caller, settings, expected) in [
        ("a Deny beats the API's grant", granted, &admin, &closed, false),
        ("and the base role", READ, &admin, &closed, false),
        ("identity policies bind too", granted, &member("Deny * *"), &plain, false),
        ("a bucket's Allow counts in its account", withheld, &member(""), &open, true),
        ("the API can withhold the base role", withheld, &admin, &plain, false),
        ("an Allow publishes nothing", NATIVE, &nobody, &open, false),
        ("an Allow admits no other account", NATIVE, &stranger, &open, false),
        ("in S3 both accounts agree", READ, &stranger, &open, true),
        ("an identity policy opens no other account", READ, &stranger, &plain, false),
        ("a signed URL is not public", granted, &nobody, &blocked, true),
        ("public access is blocked", public, &nobody, &blocked, false),
        ("a bucket cannot pose as a prefix", Call { bucket: "b/x", ..NATIVE }, &member("Allow * b/*"), &plain, false),
        ("a role needs a session", READ, &S3Caller::new(&iam_role("main:r", "Allow * *"), None, None), &plain, false),
        ("a member needs an account", READ, &in_session(&iam_role("r", "Allow * *"), None), &plain, false),
    ] {
        assert_eq!(call.passes_in(caller, settings), expected, "{rule}");
    }
    let outside_s3 = member("Allow * *; Deny * * StringEquals cairn:Protocol s3");
    assert_eq!(PROTOCOLS.map(|protocol| Call { protocol, ..READ }.passes(&outside_s3)), [false, true, true, true]);
}

#[test]
fn a_deny_of_one_version_binds_the_parts_of_a_version_without_a_number() {
    let denied =
        user("main:u", Role::Reader, "Deny s3:GetObjectVersion * StringEquals s3:VersionId 7");
    assert!(NATIVE.passes(&denied));
    assert!(!Call { action: "s3:GetObjectVersion", ..NATIVE }.passes(&denied));
}

#[test]
fn unknown_keys_and_values_grant_nothing() {
    let tagged = "Allow * *; Deny * b/* StringEquals s3:ExistingObjectTag/secret yes";
    let encrypted = "Allow * b/a/*; Deny * b/* Null s3:x-amz-server-side-encryption true";
    let all = |prefix| Call { keys: Keys::All(prefix), ..NATIVE };
    let prepare = Call { action: PUT, keys: Keys::Any, ..NATIVE };
    for (call, rules, expected) in [
        (NATIVE, tagged, false),
        (Call { facts: Some(ObjectFacts::missing()), ..NATIVE }, tagged, true),
        (all(""), tagged, false),
        (all(""), "Allow * b/*; Deny * c/*; Deny * b", true),
        (all(""), "Allow * b/a*", false),
        (all("a/"), "Allow * b/a*; Deny * b/c*", true),
        (all(""), "Allow * b/*; Deny * b/*.key", false),
        (Call { bucket: "", ..all("") }, "Allow * *; Deny * c", false),
        (prepare, encrypted, true),
        (Call { action: PUT, key: "a/k", ..NATIVE }, encrypted, false),
        (prepare, "Allow * c/*", false),
        (prepare, "Allow * *; Deny * b/*", false),
    ] {
        assert_eq!(call.passes(&member(rules)), expected, "{:?}: {rules}", call.keys);
    }
    assert!(needs_object_tags(&context(&member(tagged), Protocol::Swift), &Default::default()));
}

#[test]
fn principals_match_by_name_number_and_path() {
    let callers = [member(""), in_session(&iam_role("main:bob", ""), None)];
    for account in ["main".to_owned(), number("main"), number("other")] {
        for (resource, expected) in [
            ("user/bob", [true, false]),
            ("user/team/bob", [true, false]),
            ("user/staff/bob", [false, false]),
            ("user/assumed-role/bob/job", [false, false]),
            ("role/bob", [false, true]),
            ("role/team/bob", [false, true]),
        ] {
            let arn = format!("arn:aws:iam::{account}:{resource}");
            let with_condition = |operator: &str| {
                let mut allow = statement("Allow", "*");
                allow["Condition"] = json!({operator: {"aws:PrincipalArn": arn}});
                allow
            };
            for (caller, expected) in callers.iter().zip(expected) {
                let expected = expected && account != number("other");
                let statements = [
                    statement("Allow", &arn),
                    with_condition("ArnEquals"),
                    with_condition("ArnNotEquals"),
                ];
                let actual = statements.map(|allow| READ.passes_in(caller, &bucket_with(&allow)));
                assert_eq!(actual, [expected, expected, !expected], "{arn}");
            }
        }
    }
    let of_session = callers[1].arn().unwrap();
    for (arn, expected) in [(format!("{of_session}2"), false), (of_session, true)] {
        let settings = bucket_with(&statement("Allow", &arn));
        assert_eq!(READ.passes_in(&callers[1], &settings), expected);
    }
    let is_like = |text: &str| {
        READ.passes(&member(&format!("Allow * * StringLike aws:PrincipalAccount {text}*")))
    };
    assert!(is_like(&number("main")) && !is_like(&number("main")[..11]));
}

#[test]
fn a_session_carries_the_claims_that_policies_name() {
    let home = "Allow * b/${jwt:name}*";
    let no_guests = "Allow * *; Deny * b/* StringEquals jwt:group guests";
    for (at_login, now, names, expected) in [
        (home, home, "k", true),
        (home, home, "x", false),
        (home, home, "", false),
        (home, home, "k,x", false),
        (no_guests, no_guests, "k", true),
        (home, no_guests, "k", false),
    ] {
        let token = BTreeMap::from([("name".into(), names.split(',').map(Into::into).collect())]);
        let role_at_login = crate::access::ParsedPrincipal::unshared(&iam_role("main:r", at_login));
        let claims = session_claims(&role_at_login, None, &token);
        assert_eq!(claims.len(), 1);
        let role = iam_role("main:r", now);
        let session = Session { issuer: Some("sso".into()), claims, ..session(&role, None) };
        assert_eq!(
            READ.passes(&S3Caller::new(&role, None, Some(&session))),
            expected,
            "{now} {names}"
        );
    }
}

#[test]
#[rustfmt::skip]
fn other_services_need_a_policy_or_a_grant() {
    let full = principal("main:bob", Role::Member, "Allow * *");
    let (create, decrypt) = ("iam:CreateAccessKey", "kms:Decrypt");
    for (rule, caller, action, granted, expected) in [
        ("no base role includes IAM", user("main:bob", Role::Admin, ""), create, false, false),
        ("operators are not in the account", user("root", Role::Operator, "Allow * *"), create, false, false),
        ("nor are other accounts", user("other:bob", Role::Admin, "Allow * *"), create, false, false),
        ("buckets are not users", member("Allow * arn:aws:s3:::*"), create, false, false),
        ("without the path", member("Allow iam:* arn:aws:iam::*:user/${aws:username}"), create, false, true),
        ("with the path", member("Allow iam:* arn:aws:iam:::user/team/*"), create, false, true),
        ("another account's ARN", member("Allow iam:* arn:aws:iam::other:user/*"), create, false, false),
        ("a narrowed key reads", with_key(&full, "Allow * *"), "iam:GetUser", false, true),
        ("a narrowed key changes nothing", with_key(&full, "Allow * *"), create, true, false),
        ("nor does a user's session", in_session(&full, None), create, true, false),
        ("a role's session does", in_session(&iam_role("main:r", "Allow * *"), None), create, false, true),
        ("sessions do not chain", in_session(&full, None), "sts:AssumeRole", true, false),
        ("KMS needs no Allow", with_key(&full, "Allow s3:* *"), decrypt, true, true),
        ("KMS obeys a Deny", member("Deny kms:* arn:aws:kms:eu-1:main:key/pay*"), decrypt, true, false),
        ("anonymous callers decrypt", S3Caller::Anonymous, decrypt, true, true),
        ("and do nothing else", S3Caller::Anonymous, create, true, false),
    ] {
        let (context, account) = (context(&caller, Protocol::S3), "main".parse().ok());
        let resource = if action == decrypt { "key/payroll" } else { "user/team/bob" };
        let action = crate::access::known_action(action).unwrap();
    let request = ServiceRequest { context, action, account: account.as_ref(), resource, granted };
        assert_eq!(decide_service(&request).is_ok(), expected, "{rule}");
    }
}

#[test]
fn a_new_policy_loses_no_statement() {
    for (text, is_accepted) in [
        ("Allow iam:ListSAMLProviders *", true),
        ("Deny ec2:* arn:aws:ec2:*:*:instance/* Bool ec2:Encrypted true", true),
        ("Deny s3:ListAllMyBuckets arn:aws:s3:::*", true),
        ("Allow s3:GetObjects *", false),
        ("Allow s3:GetObject b", false),
        ("Allow !iam:DeleteUsers *", false),
        ("Deny s4:GetObject *", false),
        ("Deny iam:DeleteUsers *", false),
        ("Deny kms:Decrypt b/*", false),
        ("Deny * arn:aws:s3::b/*", false),
        ("Deny iam:* * StringEquals s3:prefix a", false),
        ("Deny s3:* * StringEquals ldap:user a", false),
    ] {
        assert_eq!(
            Policy::check_identity(&policy_json(&rule(text))).is_ok(),
            is_accepted,
            "{text}"
        );
    }
    let mut for_everybody = rule("Allow * *");
    for_everybody["Principal"] = json!("*");
    let text = policy_json(&for_everybody);
    assert!(Policy::check_identity(&text).is_ok() && Policy::parse_for_key(&text).is_err());
    assert!(Policy::check_identity(&policy_json(&statement("Allow", "main"))).is_err());
    for (_, document) in model::iam::BUILT_IN_POLICIES {
        Policy::check_identity(document).unwrap();
    }
}

/// The file is the unchanged export of MinIO 2025-01-20, written by `tests/identity/test_minio_policies.py`.
#[test]
fn policies_that_minio_exported_load() {
    let export: BTreeMap<String, Value> =
        serde_json::from_str(include_str!("minio-policies.json")).unwrap();
    let mut readers = Vec::new();
    for (name, document) in export {
        let mut bob = principal("main:bob", Role::Member, "Allow * *");
        bob.policies[0].document = document.to_string();
        Policy::parse_for_identity(&document.to_string())
            .expect(&name)
            .check_for_key()
            .expect(&name);
        let call = Call { bucket: "docs", key: "bob/a", ..READ };
        readers.extend(call.passes(&S3Caller::new(&bob, None, None)).then_some(name));
    }
    assert_eq!(
        readers,
        ["consoleAdmin", "home", "no-delete", "objects-only", "readonly", "readwrite"]
    );
}

#[test]
fn only_the_id_of_a_policy_brings_the_rules_of_minio() {
    let bob = |id: &str| {
        let mut bob = principal("main:bob", Role::Member, "Allow * *");
        let rules = [rule("Allow s3:GetObject b/${aws:userid}"), rule("Allow s3:*Version b/*")];
        bob.policies[0].document =
            json!({"Version": "2012-10-17", "Id": id, "Statement": rules}).to_string();
        S3Caller::new(&bob, None, None)
    };
    for (id, expected) in [
        ("minio", [false, true, false]),
        (MINIO_POLICY_ID, [true, false, false]),
        (MINIO_RULES_ID, [true, false, true]),
    ] {
        let bob = bob(id);
        let reads_home = Call { bucket: "b", key: "bob", ..READ }.passes(&bob);
        let deletes = Call { action: "s3:DeleteObjectVersion", bucket: "b", ..READ }.passes(&bob);
        assert_eq!([reads_home, deletes, bob.follows_minio()], expected, "{id}");
    }
}

const RULE: &str =
    "(Allow|Allow|Deny) !?(\\*|s3:Get\\*|s3:PutObject|iam:\\*) !?(\\*|[b*?]/?[aé*?]{0,3})";

fn glob(pattern: &str, text: &str) -> bool {
    let (mut rest, mut unread) = (pattern.chars(), text.chars());
    match (rest.next(), unread.next()) {
        (Some('!'), _) => !glob(rest.as_str(), text),
        (Some('*'), next) => {
            glob(rest.as_str(), text) || next.is_some() && glob(pattern, unread.as_str())
        }
        (Some(a), Some(b)) => (a == '?' || a == b) && glob(rest.as_str(), unread.as_str()),
        (a, b) => a == b,
    }
}

proptest! {
    #[test]
    fn every_api_decides_as_the_naive_model(
        rules in vec(RULE, 0..4), narrowing in RULE, is_admin: bool, key in "[aé]{1,3}",
        action in select(&[GET, PUT, LIST][..]), protocol in select(&PROTOCOLS[..]),
    ) {
        let applies = |effect: &str, rule: &str| {
            rule.split(' ').zip([effect, action, &format!("b/{key}")]).all(|(pattern, text)| glob(pattern, text))
        };
        let any = |effect| rules.iter().any(|rule| applies(effect, rule));
        let expected = !any("Deny") && (is_admin || any("Allow"));
        let bob = principal("main:bob", if is_admin { Role::Admin } else { Role::Member }, &rules.join("; "));
        let call = Call { action, key: &key, protocol, ..READ };
        prop_assert_eq!(call.passes(&S3Caller::new(&bob, None, None)), expected);
        for narrowed in [with_key(&bob, &narrowing), in_session(&bob, Some(&narrowing))] {
            prop_assert_eq!(call.passes(&narrowed), expected && applies("Allow", &narrowing));
        }
    }

    #[test]
    fn all_keys_imply_each_key_and_each_key_implies_any(rules in vec(RULE, 1..4), prefix in "[aé]{0,2}") {
        let caller = member(&rules.join("; "));
        let [all, any] = [Keys::All(&prefix), Keys::Any].map(|keys| Call { keys, ..NATIVE }.passes(&caller));
        for end in ["a", "é", "x", "aa", "aé", "éa", "éé", "aéax"] {
            let one = Call { key: &format!("{prefix}{end}"), ..NATIVE }.passes(&caller);
            prop_assert!(if one { any } else { !all }, "{}", end);
        }
    }

    #[test]
    fn a_damaged_identity_policy_is_read_or_denies_everything(
        text in RULE, at: prop::sample::Index, damage in "[\\[\\]{}\",:$*é]{0,2}",
    ) {
        let mut bob = principal("main:bob", Role::Admin, &text);
        let text = &mut bob.policies[0].document;
        let at = text.floor_char_boundary(at.index(text.len()));
        text.replace_range(at..text.ceil_char_boundary(at + 1), &damage);
        let (parsed, checked) = (Policy::parse_for_identity(text), Policy::check_identity(text));
        let passes = READ.passes(&S3Caller::new(&bob, None, None));
        if let Err(error) = parsed {
            prop_assert!(error.code == Code::MalformedPolicy && checked.is_err() && !passes);
        }
    }
}
