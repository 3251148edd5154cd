//! Fuzzes trust policies and identity policies. No trust policy may admit an anonymous caller, or a token of an issuer
//! that it does not name. No identity policy may open the bucket of another account.

use crate::{NOW, accepted, constant};
use model::{
    Role, User,
    iam::{EffectivePolicy, Identity, IdentityKind, IdentityName, Principal, Protocol},
};
use s3::{
    access::{
        AccessRequest, AssumeRequest, ConditionContext, Policy, S3Caller, TrustPolicy, WebIdentity,
        decide, explain_assume,
    },
    settings::BucketSettings,
};

pub fn run(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let trust = accepted(TrustPolicy::parse(text)).map(|_| check_trust(text));
    accepted(Policy::parse_for_identity(text)).map(|_| check_identity(text)).or(trust).is_some()
}

fn context(caller: &S3Caller, protocol: Protocol) -> ConditionContext<'_> {
    let source = Some(constant("192.0.2.1"));
    ConditionContext::new(caller, protocol, source, true, NOW)
}

fn check_trust(text: &str) {
    let mut role =
        Identity::new(IdentityName::new(Some(constant("main")), IdentityKind::Role, "r"));
    role.trust_policy = Some(text.to_owned());
    accepted(TrustPolicy::check(text, role.name.account.as_ref()));
    let claims = [("aud", "cairn"), ("sub", "ann"), ("groups", "data")];
    let claims = &claims.map(|(name, value)| (name.to_owned(), vec![value.to_owned()])).into();
    let assumes = |caller: &S3Caller, issuer: Option<&str>| {
        explain_assume(&AssumeRequest {
            context: context(caller, Protocol::S3),
            role: &role,
            session_name: "job",
            external_id: Some("42"),
            web_identity: issuer.map(|issuer| WebIdentity { issuer, claims }),
        })
        .is_allowed()
    };
    assumes(&S3Caller::of_user(&constant("main:bob"), Role::Member), None);
    assumes(&S3Caller::Anonymous, Some("sso.example"));
    assert!(!assumes(&S3Caller::Anonymous, None));
    assert!(!assumes(&S3Caller::Anonymous, Some(&"x".repeat(text.len()))));
}

fn check_identity(text: &str) {
    accepted(Policy::check_identity(text));
    let user = User {
        name: constant("main:bob"),
        role: Role::Member,
        revision: 1,
        created: 1,
        changed: 1,
        suspension: None,
    };
    let mut principal = Principal::of_user(&user);
    principal.policies.push(EffectivePolicy {
        name: "p".into(),
        group: None,
        document: text.into(),
    });
    let caller = S3Caller::new(&principal, None, None);
    let (account, bucket, key) = (constant("other"), constant("bucket"), constant("home/bob/é"));
    for protocol in [Protocol::S3, Protocol::Native] {
        let mut request = AccessRequest::new(
            context(&caller, protocol),
            model::Action::GetObject,
            &account,
            Some(&bucket),
        );
        request.key = Some(&key);
        assert!(accepted(decide(&request, &BucketSettings::default())).is_none());
    }
}
