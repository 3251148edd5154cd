use super::{
    Policy,
    pattern::{Steps, matches, wild},
};
use crate::{
    Code,
    access::decide::tests::{Case, GET, LIST, NOBODY, OTHER, PUT, ask, document, statement},
    operation::Operation,
};
use proptest::{prelude::*, sample::select};
use serde_json::{Value, json};

/// An Allow of everything for everybody, but for one element.
fn allow_with(name: &str, value: Value) -> Value {
    let mut statement = statement("Allow", "*");
    statement.as_object_mut().unwrap().remove(name.trim_start_matches("Not"));
    statement[name] = value;
    statement
}

/// From `operator key value value …`.
fn allow_if(condition: &str) -> Value {
    let words: Vec<_> = condition.split(' ').collect();
    allow_with("Condition", json!({ (words[0]): { (words[1]): words[2..] } }))
}

fn parse(statement: &Value) -> Result<Policy, Code> {
    Policy::of_bucket(&document(statement)).map_err(|error| error.code)
}

#[test]
fn nothing_unknown_is_accepted() {
    for statement in [
        json!([]),
        allow_with("Conditions", json!({})),
        allow_with("Effect", json!("allow")),
        allow_with("NotPrincipal", json!({"AWS": "other"})),
        allow_with("Principal", json!({"Service": "s3.amazonaws.com"})),
        allow_with("Principal", json!({"AWS": "arn:aws:iam::a:role/r"})),
        allow_with("Principal", json!({"AWS": "arn:aws:iam::a:user/*"})),
        allow_with("Action", json!("s3:GetObjects")),
        allow_with("NotAction", json!([])),
        allow_with("Resource", json!("b/*")),
        allow_with("Resource", json!("arn:aws:s3:::b/${aws:username")),
        allow_with("Condition", json!({"Bool": {}})),
        allow_if("StringEqual aws:username a"),
        allow_if("StringEquals aws:SourceVpc a"),
        allow_if("IpAddress aws:SourceIp 192.0.2.0/33"),
        allow_if("NumericEquals s3:max-keys NaN"),
        allow_if("DateEquals aws:CurrentTime soon"),
    ] {
        assert_eq!(parse(&statement).err(), Some(Code::MalformedPolicy), "{statement}");
    }
    let good = document(&statement("Allow", "*"));
    assert!(Policy::of_bucket(&good).is_ok() && Policy::of_key(&good).is_err());
    let repeated = good.replace(r#""Effect""#, r#""Effect":"Deny","Effect""#);
    for text in [repeated, good.replace("2012", "2013"), format!("{good:21000}"), "[".repeat(9999)]
    {
        assert!(Policy::of_bucket(&text).is_err(), "{text:.200}");
    }
}

#[test]
fn conditions_hold_as_in_iam() {
    let get = || ask(OTHER, GET);
    let list = || ask(OTHER, LIST).by(Operation::ListObjectsV2, "prefix=admin/a&max-keys=10");
    let tagged = |operation| ask(OTHER, PUT).by(operation, "").header("x-amz-tagging", "a=1&b=2");
    let put = || tagged(Operation::PutObject);
    let copy =
        || tagged(Operation::CopyObject).header("x-amz-copy-source", "/src/%61?versionId=null");
    let link = || get().by(Operation::GetObject, "X-Amz-Signature&X-Amz-Date=20270115T075900Z");
    let locked = put().header("x-amz-object-lock-retain-until-date", "2027-01-17T00:00:00Z");
    let rows: Vec<(Case, &str, bool)> = vec![
        (get(), "StringEquals AWS:UserName x admin", true),
        (get(), "StringEquals aws:username adm*", false),
        (get(), "StringNotEquals aws:username x admin", false),
        (get(), "StringEqualsIgnoreCase aws:username ADMIN", true),
        (get(), "ArnLike aws:PrincipalArn arn:aws:iam::other:*", true),
        (get(), "StringLike aws:Referer *", false),
        (get(), "StringNotLike aws:Referer *", true),
        (get(), "StringLikeIfExists aws:Referer a", true),
        (get().header("referer", "b"), "StringLikeIfExists aws:Referer a", false),
        (get(), "Null aws:Referer true", true),
        (get(), "Null aws:username true", false),
        (get(), "Bool aws:SecureTransport true", false),
        (get(), "IpAddress aws:SourceIp 192.0.2.0/29", true),
        (get(), "IpAddress aws:SourceIp 192.0.2.0/30 ::/0", false),
        (get(), "NotIpAddress aws:SourceIp 0.0.0.0/0", false),
        (get(), "DateLessThan aws:CurrentTime 2027-01-16", true),
        (get(), "DateEquals aws:EpochTime 2027-01-15T09:00:00+01:00", true),
        (get(), "StringEquals s3:ExistingObjectTag/Color red", true),
        (get(), "StringEquals s3:ExistingObjectTag/color red", false),
        (link(), "NumericEquals s3:signatureAge 60000", true),
        (link(), "StringEquals s3:authType REST-HEADER", false),
        (list(), "StringLike s3:prefix ${aws:username}/*", true),
        (list(), "NumericLessThanEquals s3:max-keys 10", true),
        (list(), "NumericLessThan s3:max-keys 9", false),
        (get().by(Operation::GetObject, "prefix=a"), "StringEquals s3:prefix a", false),
        (put(), "StringEquals s3:RequestObjectTag/a 1", true),
        (put(), "ForAnyValue:StringEquals s3:RequestObjectTagKeys a", true),
        (put(), "ForAllValues:StringEquals s3:RequestObjectTagKeys a", false),
        (get(), "ForAllValues:StringEquals s3:RequestObjectTagKeys a", true),
        (copy(), "StringEquals s3:RequestObjectTag/a 1", false),
        (copy(), "StringEquals s3:x-amz-copy-source src/a", true),
        (locked, "NumericEquals s3:object-lock-remaining-retention-days 2", true),
        (put().begun_by(OTHER), "StringEquals s3:x-amz-acl private", true),
        (put().begun_by("other:writer"), "StringEquals s3:x-amz-acl private", false),
        (put().begun_by(OTHER), "Bool aws:SecureTransport true", false),
    ];
    for (case, condition, holds) in rows {
        assert_eq!(case.policy(&allow_if(condition)).is_allowed(), holds, "{condition}");
    }
}

#[test]
fn resources_have_wildcards_and_variables() {
    for (resource, key, applies) in [
        ("b", "k", false),
        ("b/*.txt", "a/b.txt", true),
        ("b/${*}", "k", false),
        ("b/${*}", "*", true),
        ("b/${aws:Referer}", "k", false),
        ("b/${aws:username}*", "k", false),
        ("b/${aws:username, 'guest'}/*", "guest/k", true),
    ] {
        for (name, allowed) in [("Resource", applies), ("NotResource", !applies)] {
            let statement = allow_with(name, json!(format!("arn:aws:s3:::{resource}")));
            let case = ask(NOBODY, GET).key(key).header("referer", "*").policy(&statement);
            assert_eq!(case.is_allowed(), allowed, "{name} {resource} {key}");
        }
    }
    for (resource, fits) in
        [("ab", true), ("ab/*", true), ("a*", true), ("a", false), ("abc/*", false)]
    {
        let policy = parse(&allow_with("Resource", json!(format!("arn:aws:s3:::{resource}"))));
        assert_eq!(policy.unwrap().check_resources(&"ab".parse().unwrap()).is_ok(), fits);
    }
}

#[test]
fn not_principal_spares_only_those_named() {
    let mut deny = allow_with("NotPrincipal", json!({"CanonicalUser": "other"}));
    deny["Effect"] = json!("Deny");
    let both = json!([statement("Allow", "*"), deny]);
    assert_eq!([OTHER, NOBODY].map(|it| ask(it, GET).policy(&both).is_allowed()), [true, false]);
}

#[test]
fn only_fixed_callers_make_a_policy_private() {
    for (condition, is_public) in [
        ("IpAddress aws:SourceIp 192.0.2.0/8 2001:db8::/32", false),
        ("StringEquals aws:PrincipalAccount other", false),
        ("IpAddress aws:SourceIp 192.0.2.0/24 0.0.0.0/1", true),
        ("NotIpAddress aws:SourceIp 192.0.2.0/24", true),
        ("StringLike aws:PrincipalAccount o*", true),
        ("StringEquals aws:PrincipalAccount anonymous", true),
        ("StringEquals aws:userid ${aws:userid}", true),
        ("ArnEqualsIfExists aws:PrincipalArn a", true),
        ("ForAllValues:ArnEquals aws:PrincipalArn a", true),
        ("StringEquals aws:Referer a", true),
    ] {
        assert_eq!(parse(&allow_if(condition)).unwrap().is_public(), is_public, "{condition}");
    }
}

#[test]
fn a_policy_that_takes_too_many_steps_denies() {
    let slow = format!("arn:aws:s3:::b/*{}b", "a".repeat(500));
    let both = json!([statement("Allow", "*"), allow_with("Resource", json!(slow))]);
    assert!(ask(OTHER, GET).policy(&both).is_allowed());
    assert!(!ask(OTHER, GET).key(&"a".repeat(1024)).policy(&both).is_allowed());
}

fn matches_naively(pattern: &[char], text: &[char]) -> bool {
    match (pattern, text) {
        (['*', rest @ ..], _) => (0..=text.len()).any(|at| matches_naively(rest, &text[at..])),
        ([p, pattern @ ..], [t, text @ ..]) => {
            (*p == '?' || p == t) && matches_naively(pattern, text)
        }
        _ => pattern.is_empty() && text.is_empty(),
    }
}

/// Statements of which many are valid.
fn statements() -> impl Strategy<Value = Value> {
    let condition = "(ForAnyValue:|ForAllValues:)?(String(Not)?(Like|Equals)|Null|NumericLessThan|\
        DateEquals|IpAddress)(IfExists)? (aws:(userid|SourceIp|PrincipalArn)|s3:RequestObjectTagKeys) \
        (true|anonymous|-?[0-9]{1,20}|0\\.0\\.0\\.0/[0-9]|\\$\\{aws:userid\\}|[*?é${}]{0,4})";
    let resource = (select(&["Resource", "NotResource"][..]), "arn:aws:s3:::[bk/*?é${}]{0,5}");
    prop_oneof![
        3 => condition.prop_map(|condition| allow_if(&condition)),
        1 => resource.prop_map(|(name, resource)| allow_with(name, json!(resource))),
    ]
}

proptest! {
    #[test]
    fn wildcards_match_as_defined(pattern in "[aéè*?]{0,6}", text in "[aéè]{0,6}") {
        let [p, t] = [&pattern, &text].map(|it| it.chars().collect::<Vec<_>>());
        let found = matches(&wild(&pattern), &text, &Steps::default());
        prop_assert_eq!(found, matches_naively(&p, &t));
    }

    #[test]
    fn a_damaged_policy_is_kept_as_it_is_or_refused(
        statement in statements(), at: prop::sample::Index, odd in "[\\[\\]{}\",:\\\\é0]{0,2}",
    ) {
        let mut text = document(&statement);
        let at = text.floor_char_boundary(at.index(text.len()));
        text.replace_range(at..text.ceil_char_boundary(at + 1), &odd);
        match Policy::of_bucket(&text) {
            Ok(policy) => prop_assert_eq!(policy.text(), text),
            Err(error) => prop_assert_eq!(error.code, Code::MalformedPolicy),
        }
    }

    #[test]
    fn deny_mirrors_allow_and_only_public_policies_admit_anybody(allow in statements()) {
        let Ok(policy) = parse(&allow) else { return Ok(()) };
        let is_allowed = ask(NOBODY, GET).policy(&allow).is_allowed();
        prop_assert!(!is_allowed || policy.is_public());
        let mut deny = allow;
        deny["Effect"] = json!("Deny");
        let both = json!([deny, statement("Allow", "*")]);
        prop_assert_ne!(ask(NOBODY, GET).policy(&both).is_allowed(), is_allowed);
    }
}
