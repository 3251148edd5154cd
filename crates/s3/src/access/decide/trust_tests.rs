//! Trust policies, their short form, and ARNs.

use super::{
    identity_tests::{in_session, number, principal, user, with_key},
    tests::{context, policy_json},
};
use crate::access::{arn::IdentityArn, *};
use model::{AccountName, Identity, IdentityKind, IdentityName, Protocol, Role};
use proptest::{
    collection::{btree_map, vec},
    prelude::*,
    sample::select,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn main_account() -> Option<AccountName> {
    "main".parse().ok()
}

fn trusts(principal: &str) -> Value {
    json!({"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:*"})
}

fn assumes(policy: &str, caller: &S3Caller, web_identity: Option<WebIdentity<'_>>) -> bool {
    let mut role = Identity::new(IdentityName::new(main_account(), IdentityKind::Role, "r"));
    role.trust_policy = Some(policy.to_owned());
    let (context, external_id) = (context(caller, Protocol::S3), Some("42"));
    explain_assume(&AssumeRequest {
        context,
        role: &role,
        session_name: "job",
        external_id,
        web_identity,
    })
    .is_allowed()
}

fn token_assumes(policy: &str, issuer: &str, claims: &BTreeMap<String, Vec<String>>) -> bool {
    assumes(policy, &S3Caller::Anonymous, Some(WebIdentity { issuer, claims }))
}

fn web_trust() -> WebTrust {
    WebTrust {
        issuer: "https://sso.example/".into(),
        audience: "cairn".into(),
        ..Default::default()
    }
}

#[test]
#[rustfmt::skip]
fn users_assume_the_roles_that_trust_them() {
    let bob = |rules| user("other:bob", Role::Admin, rules);
    let (named, may_assume) = ("arn:aws:iam::other:user/team/bob", "Allow sts:AssumeRole arn:aws:iam::main:role/r");
    let (operator, full) = (user("root", Role::Operator, "Allow * *"), principal("other:bob", Role::Admin, "Allow * *"));
    for (rule, trusted, caller, expected) in [
        ("a named user needs no policy", named, bob(""), true),
        ("the user's Deny holds", named, bob("Deny sts:* *"), false),
        ("a key's policy must allow it", named, with_key(&full, "Allow s3:* *"), false),
        ("sessions do not chain", named, in_session(&full, None), false),
        ("an account delegates to its policies", "other", bob(""), false),
        ("which can allow it", &number("other"), bob(may_assume), true),
        ("a policy alone is not enough", "main", bob(may_assume), false),
        ("* admits the role's account", "*", user("main:bob", Role::Member, ""), true),
        ("* admits other accounts only by policy", "*", bob(""), false),
        ("* admits no anonymous caller", "*", S3Caller::Anonymous, false),
        ("operators are in no account", "main", operator.clone(), false),
        ("operators can be named", &operator.arn().unwrap(), operator.clone(), true),
    ] {
        assert_eq!(assumes(&policy_json(&trusts(trusted)), &caller, None), expected, "{rule}");
    }
    assert!(!token_assumes(&policy_json(&trusts("*")), "sso.example", &BTreeMap::new()));
    for (id, expected) in [("42", true), ("43", false)] {
        let mut statement = trusts(named);
        statement["Condition"] = json!({"StringEquals": {"sts:ExternalId": id, "sts:RoleSessionName": "job"}});
        assert_eq!(assumes(&policy_json(&statement), &bob(""), None), expected);
    }
}

#[test]
fn a_trust_policy_without_effect_is_rejected() {
    let account = main_account();
    let valid = web_trust().policy(account.as_ref()).unwrap();
    for (from, to, cause) in [
        ("WithWebIdentity", "", "Federated"),
        ("sts:AssumeRoleWithWebIdentity", "s3:GetObject", "trust policy"),
        ("sso.example:aud", "https://sso.example:aud", "ISSUER:CLAIM"),
        ("provider/", "provider/https://", "without https://"),
        (&number("main"), "other", "role's account"),
        ("\"Effect\"", "\"Resource\": \"*\", \"Effect\"", "Resource"),
    ] {
        let error = TrustPolicy::check(&valid.replace(from, to), account.as_ref()).unwrap_err();
        assert!(error.message.contains(cause), "{to}: {}", error.message);
    }
    assert!(web_trust().policy(None).unwrap_err().message.contains("claim"));
    let mut everybody = trusts("*");
    everybody["Condition"] = json!({"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}});
    let everybody = policy_json(&everybody);
    assert!(TrustPolicy::check(&everybody, account.as_ref()).is_ok());
    assert!(TrustPolicy::check(&everybody, None).is_err());
    for trust in [
        WebTrust { issuer: "sso.example".into(), ..web_trust() },
        WebTrust { issuer: "https://sso/.well-known/openid-configuration".into(), ..web_trust() },
        WebTrust { audience: String::new(), ..web_trust() },
        WebTrust { claims: [("groups".into(), vec![])].into(), ..web_trust() },
    ] {
        assert!(trust.policy(account.as_ref()).is_err(), "{trust:?}");
    }
}

const GITHUB: &str = "token.actions.githubusercontent.com";

/// An Allow for an issuer's tokens, with conditions that are written as `operator claim value; …`.
fn trusts_tokens(issuer: &str, conditions: &str) -> Value {
    let mut statement =
        json!({"Effect": "Allow", "Principal": {"Federated": issuer}, "Action": "sts:*"});
    for condition in conditions.split_terminator("; ") {
        let words: Vec<_> = condition.split(' ').collect();
        statement["Condition"][words[0]][format!("{issuer}:{}", words[1])] = json!(words[2..]);
    }
    statement
}

#[test]
#[rustfmt::skip]
fn only_a_test_that_selects_holders_is_a_claim() {
    for (issuer, conditions, is_claim) in [
        ("sso", "", false),
        ("sso", "StringEquals aud a; StringEquals iss b; StringEquals azp c", false),
        ("sso", "Bool email_verified true", false),
        ("sso", "StringEquals scp access_as_user", false),
        ("sso", "StringLike sub ann *", false),
        ("sso", "StringLike email ?*@*.*", false),
        ("sso", "StringLike sub system:serviceaccount:*", false),
        ("sso", "StringEquals sub ${sts:RoleSessionName}", false),
        ("sso", "StringNotEquals sub bob", false),
        ("sso", "StringEqualsIfExists groups a", false),
        ("sso", "ForAllValues:StringEquals groups a", false),
        ("sso", "Null sub false", false),
        ("sso", "NumericGreaterThan level 0", false),
        ("sso", "StringEquals sub *", true),
        ("sso", "StringLike email *@acme.example", true),
        ("sso", "Bool is_admin true", true),
        ("sso", "ForAllValues:StringEquals groups a; Null groups false", true),
        (GITHUB, "StringEquals aud a", false),
        (GITHUB, "StringEquals ref refs/heads/main", false),
        (GITHUB, "StringLike sub repo:*:environment:prod", false),
        (GITHUB, "StringLike job_workflow_ref acme/ci/*", false),
        (GITHUB, "StringLike sub repo:acme*", false),
        (GITHUB, "StringLike repository */app", false),
        (GITHUB, "StringLike sub repo:acme/*", true),
        (GITHUB, "NumericEquals repository_owner_id 7", true),
        ("gitlab.com", "StringLike sub project_path:*", false),
        ("gitlab.com", "StringLike project_path acme/*", true),
        ("accounts.google.com", "StringLike email *@gmail.com", false),
        ("accounts.google.com", "StringLike email *acme.example", false),
        ("accounts.google.com", "StringLike email *@acme.example", true),
    ] {
        let text = policy_json(&trusts_tokens(issuer, conditions));
        assert_eq!(TrustPolicy::check(&text, None).is_ok(), is_claim, "{conditions}");
        let suits_an_account = is_claim || issuer == "sso";
        assert_eq!(TrustPolicy::check(&text, main_account().as_ref()).is_ok(), suits_an_account, "{conditions}");
    }
}

#[test]
fn a_stored_open_statement_admits_nobody_and_is_named() {
    for (account, issuer) in [(None, "sso"), (main_account(), GITHUB)] {
        let statements =
            json!([trusts_tokens(issuer, "StringEquals sub ann"), trusts_tokens(issuer, "")]);
        let mut role = Identity::new(IdentityName::new(account, IdentityKind::Role, "r"));
        role.trust_policy = Some(policy_json(&statements));
        let decision_for = |subject: &str| {
            let claims = &[("sub".to_owned(), vec![subject.to_owned()])].into();
            let request = AssumeRequest {
                context: context(&S3Caller::Anonymous, Protocol::S3),
                role: &role,
                session_name: "job",
                external_id: None,
                web_identity: Some(WebIdentity { issuer, claims }),
            };
            explain_assume(&request).to_string()
        };
        assert!(decision_for("ann").starts_with("allowed"));
        assert!(decision_for("bob").starts_with("denied because statement 2 of the trust policy"));
    }
}

#[test]
fn the_short_form_adds_its_audience_to_the_provider() {
    let provider = web_trust().provider(None, None).unwrap();
    assert_eq!(provider.name.name, "sso.example");
    assert_eq!(web_trust().provider(None, Some(&provider)), None);
    let second = WebTrust { audience: "jobs".into(), ..web_trust() };
    assert_eq!(second.provider(None, Some(&provider)).unwrap().audiences, ["cairn", "jobs"]);
}

const VALUE: &str = "a|b|\\*|\\$\\{aws:userid\\}|\\$\\{|\"";

fn claims() -> impl Strategy<Value = BTreeMap<String, Vec<String>>> {
    btree_map("sub|Sub|x:groups|https://x/roles", vec(VALUE, 1..4), 0..3)
}

proptest! {
    #[test]
    fn the_short_form_admits_exactly_its_tokens(
        issuer in "(sso\\.example|sts|jwt)(:8443)?(/realms/A)?", audience in VALUE, required in claims(),
        changed in claims(), audiences in vec(VALUE, 0..4), lacks_first: bool,
    ) {
        let trust = WebTrust { issuer: format!("https://{issuer}"), audience, claims: required };
        let policy = trust.policy(main_account().as_ref()).unwrap();
        let mut token = trust.claims.clone();
        token.insert("aud".into(), vec![trust.audience.clone()]);
        prop_assert!(token_assumes(&policy, &issuer, &token));
        prop_assert!(!token_assumes(&policy, &(issuer.clone() + "/other"), &token));
        prop_assert!(!assumes(&policy, &user("main:bob", Role::Admin, "Allow * *"), None));

        token.retain(|name, _| !lacks_first || trust.claims.keys().next() != Some(name));
        token.extend(changed);
        let expected = audiences.contains(&trust.audience) && trust.claims.iter().all(|(name, values)| {
            token.get(name).is_some_and(|actual| actual.iter().any(|value| values.contains(value)))
        });
        token.insert("aud".into(), audiences);
        prop_assert_eq!(token_assumes(&policy, &issuer, &token), expected);
    }

    #[test]
    fn a_deny_on_a_claim_mirrors_its_allow(
        operator in "(ForAnyValue:|ForAllValues:)?String(Not)?(Like|Equals)(IfExists)?", value in "[ab*?]",
        token in claims(),
    ) {
        let all = json!({"Effect": "Allow", "Principal": {"Federated": "sso"}, "Action": "sts:*"});
        let mut some = all.clone();
        some["Condition"] = json!({operator: {"sso:sub": value}});
        let is_allowed = token_assumes(&policy_json(&some), "sso", &token);
        some["Effect"] = json!("Deny");
        prop_assert_ne!(token_assumes(&policy_json(&json!([all, some])), "sso", &token), is_allowed);
    }

    #[test]
    fn a_damaged_trust_policy_admits_no_other_audience(at: prop::sample::Index, damage in "[\\[\\]{}\",:/$*é]{0,2}") {
        let mut text = web_trust().policy(main_account().as_ref()).unwrap();
        let at = at.index(text.len());
        text.replace_range(at..=at, &damage);
        prop_assert!(TrustPolicy::check(&text, main_account().as_ref()).is_err() || TrustPolicy::parse(&text).is_ok());
        prop_assert!(!token_assumes(&text, "sso.example", &[("aud".into(), vec!["other".into()])].into()));
    }

    #[test]
    fn arns_name_their_identity(
        account in "[a-z]{0,2}", kind in select(IdentityKind::ALL.to_vec()), path in "/([a:]/){0,2}", name in "[a.@]{1,3}",
    ) {
        let mut identity = Identity::new(IdentityName::new(account.parse().ok(), kind, &name));
        match kind {
            IdentityKind::Provider => identity.name.name = format!("sso:1{path}{name}"),
            _ => identity.path = path,
        }
        let text = arn::of(&identity);
        let parsed = IdentityArn::parse(&text).unwrap();
        prop_assert_eq!((parsed.kind, parsed.path, parsed.name), (kind, &*identity.path, &*identity.name.name));
        prop_assert!(parsed.is_in(identity.name.account.as_ref()) && !parsed.is_in(main_account().as_ref()));
    }
}
