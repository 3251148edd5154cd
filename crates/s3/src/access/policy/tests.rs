use super::Policy;
use crate::{
    Code,
    access::decide::tests::{
        ANONYMOUS, AccessCase, GET, LIST, OTHER, PUT, case_for, policy_json, statement,
    },
    operation::Operation,
};
use proptest::{prelude::*, sample::select};
use serde_json::{Value, json};

/// An Allow of everything for everybody, with one element replaced.
fn allow_with(name: &str, value: Value) -> Value {
    let mut statement = statement("Allow", "*");
    statement.as_object_mut().unwrap().remove(name.trim_start_matches("Not"));
    statement[name] = value;
    statement
}

/// An Allow of everything for everybody, with a condition that is written as `operator key value value …`.
fn allow_if(condition: &str) -> Value {
    let words: Vec<_> = condition.split(' ').collect();
    allow_with("Condition", json!({ (words[0]): { (words[1]): words[2..] } }))
}

/// Adds values that match nothing, so that the texts are packed.
fn with_many_values(condition: &str) -> String {
    (0..40).fold(condition.to_owned(), |text, number| format!("{text} unused{number}"))
}

fn parse(statement: &Value) -> Result<Policy, Code> {
    Policy::parse_for_bucket(&policy_json(statement)).map_err(|error| error.code)
}

#[test]
fn nothing_unknown_is_accepted() {
    for statement in [
        json!([]),
        allow_with("Conditions", json!({})),
        allow_with("Effect", json!("allow")),
        allow_with("NotPrincipal", json!({"AWS": "other"})),
        allow_with("Principal", json!({"Service": "s3.amazonaws.com"})),
        allow_with("Principal", json!({"AWS": "arn:aws:iam::a:group/g"})),
        allow_with("Principal", json!({"Federated": "sso.example"})),
        allow_with("Action", json!("iam:*")),
        allow_if("StringEquals jwt:sub a"),
        allow_with("Principal", json!({"AWS": "arn:aws:iam::a:user/*"})),
        allow_with("Action", json!("s3:GetObjects")),
        allow_with("NotAction", json!([])),
        allow_with("Resource", json!("b/*")),
        allow_with("Resource", json!("arn:aws:s3:::b/${aws:username")),
        allow_with("Condition", json!({"Bool": {}})),
        allow_if("StringEqual aws:username a"),
        allow_if("StringEquals aws:SourcePlanet a"),
        allow_if("IpAddress aws:SourceIp 192.0.2.0/33"),
        allow_if("NumericEquals s3:max-keys NaN"),
        allow_if("DateEquals aws:CurrentTime soon"),
    ] {
        assert_eq!(parse(&statement).err(), Some(Code::MalformedPolicy), "{statement}");
    }
    let valid = policy_json(&statement("Allow", "*"));
    assert!(Policy::parse_for_bucket(&valid).is_ok() && Policy::parse_for_key(&valid).is_err());
    let repeated = valid.replace(r#""Effect""#, r#""Effect":"Deny","Effect""#);
    for text in
        [repeated, valid.replace("2012", "2013"), format!("{valid:21000}"), "[".repeat(9999)]
    {
        assert!(Policy::parse_for_bucket(&text).is_err(), "{text:.200}");
    }
}

#[test]
fn a_byte_order_mark_is_dropped_and_other_pasted_characters_are_named() {
    let valid = policy_json(&statement("Allow", "*"));
    assert_eq!(Policy::parse_for_bucket(&format!("\u{feff}{valid}")).unwrap().text(), valid);
    for (from, to, cause) in [
        ("{", "{\r\n\u{a0}", "line 2 has a no-break space"),
        (":", ":\u{a0}", "line 1 has a no-break space"),
        ("\"", "\u{201c}", "typographic quote"),
    ] {
        let message = Policy::parse_for_bucket(&valid.replacen(from, to, 1)).unwrap_err().message;
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn conditions_hold_as_in_iam() {
    let get = || case_for(OTHER, GET);
    let list = || {
        case_for(OTHER, LIST).with_operation(Operation::ListObjectsV2, "prefix=admin/a&max-keys=10")
    };
    let tagged = |operation| {
        case_for(OTHER, PUT).with_operation(operation, "").header("x-amz-tagging", "a=1&b=2")
    };
    let put = || tagged(Operation::PutObject);
    let copy =
        || tagged(Operation::CopyObject).header("x-amz-copy-source", "/src/%61?versionId=null");
    let presigned = || {
        get().with_operation(Operation::GetObject, "X-Amz-Signature&X-Amz-Date=20270115T075900Z")
    };
    let locked = put().header("x-amz-object-lock-retain-until-date", "2027-01-17T00:00:00Z");
    let cases: Vec<(AccessCase, &str, bool)> = vec![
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
        (presigned(), "NumericEquals s3:signatureAge 60000", true),
        (presigned(), "StringEquals s3:authType REST-HEADER", false),
        (list(), "StringLike s3:prefix ${aws:username}/*", true),
        (list(), "NumericLessThanEquals s3:max-keys 10", true),
        (list(), "NumericLessThan s3:max-keys 9", false),
        (get().with_operation(Operation::GetObject, "prefix=a"), "StringEquals s3:prefix a", false),
        (put(), "StringEquals s3:RequestObjectTag/a 1", true),
        (put(), "ForAnyValue:StringEquals s3:RequestObjectTagKeys a", true),
        (put(), "ForAllValues:StringEquals s3:RequestObjectTagKeys a", false),
        (get(), "ForAllValues:StringEquals s3:RequestObjectTagKeys a", true),
        (copy(), "StringEquals s3:RequestObjectTag/a 1", false),
        (copy(), "StringEquals s3:x-amz-copy-source src/a", true),
        (copy(), "StringLike s3:x-amz-copy-source /src/*", true),
        (copy(), "StringNotLike s3:x-amz-copy-source /src/*", false),
        (copy(), "StringLike s3:x-amz-copy-source /other/*", false),
        (
            put().header("x-amz-server-side-encryption-aws-kms-key-id", "alias/pay"),
            "ArnEquals s3:x-amz-server-side-encryption-aws-kms-key-id arn:aws:kms::main:key/pay",
            true,
        ),
        (locked, "NumericEquals s3:object-lock-remaining-retention-days 2", true),
        (put().initiated_by(OTHER), "StringEquals s3:x-amz-acl private", true),
        (put().initiated_by("other:writer"), "StringEquals s3:x-amz-acl private", false),
        (put().initiated_by(OTHER), "Bool aws:SecureTransport true", false),
    ];
    for (case, condition, holds) in cases {
        let case = case.policy(&allow_if(condition));
        assert_eq!(case.is_allowed(), holds, "{condition}");
        if condition.contains("String") || condition.starts_with("Arn") {
            let long = with_many_values(condition);
            assert_eq!(case.policy(&allow_if(&long)).is_allowed(), holds, "{long}");
        }
    }
}

#[test]
fn a_new_deny_must_spell_kms_keys_as_requests_do() {
    let deny = |name: &str| {
        let resources = ["key/other", name].map(|name| format!("arn:aws:kms:*:*:{name}"));
        policy_json(&json!({"Effect": "Deny", "Action": "kms:Decrypt", "Resource": resources}))
    };
    for name in ["key/k", "key/a/b", "*", "k*", "key/${aws:username}"] {
        Policy::check_identity(&deny(name)).unwrap();
    }
    for name in ["key/acme:k", "key/*:k", "alias/k", "alias/*", "k", "key/"] {
        let error = Policy::check_identity(&deny(name)).unwrap_err();
        assert!(error.message.contains("ACCOUNT:key/NAME"), "{name}");
        Policy::parse_for_identity(&deny(name)).unwrap();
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
            let case = case_for(ANONYMOUS, GET).key(key).header("referer", "*").policy(&statement);
            assert_eq!(case.is_allowed(), allowed, "{name} {resource} {key}");
        }
    }
    for (resource, fits) in
        [("ab", true), ("ab/*", true), ("a*", true), ("a", false), ("abc/*", false)]
    {
        let policy = parse(&allow_with("Resource", json!(format!("arn:aws:s3:::{resource}"))));
        assert_eq!(policy.unwrap().check_for_bucket(&"ab".parse().unwrap()).is_ok(), fits);
    }
}

#[test]
fn inapplicable_statement_parses_but_fails_the_check() {
    let tagged = json!({"StringEquals": {"s3:ExistingObjectTag/keep": "yes"}});
    let (no_condition, prefix) = (json!({}), json!({"StringLike": {"s3:prefix": "a/*"}}));
    let [held, public, version] = ["s3:object-lock-legal-hold", "s3:x-amz-acl", "s3:VersionId"]
        .map(|key| json!({"StringEquals": {(key): "a"}}));
    for (principal, action, resource, condition, expected_error) in [
        ("*", "s3:PutObject", "b/*", &held, None),
        ("*", "s3:PutBucketAcl", "b", &public, None),
        ("*", "s3:DeleteObjectVersion", "b/*", &version, None),
        ("*", "s3:DeleteObjectVersion", "b/*", &held, Some("Condition")),
        ("*", "s3:GetObject", "b/*", &public, Some("Condition")),
        ("*", "s3:DeleteObject", "b/*", &version, Some("Condition")),
        ("*", "s3:ListAllMyBuckets", "b", &no_condition, Some("access key")),
        ("*", "s3:GetObject", "b/*", &tagged, None),
        ("*", "s3:*", "b/*", &tagged, None),
        ("*", "s3:List*", "b", &prefix, None),
        ("*", "s3:AbortMultipartUpload", "b*", &no_condition, None),
        ("*", "s3:PutBucketObjectLockConfiguration", "b", &no_condition, None),
        ("acme:walt", "s3:GetObject", "b/*", &no_condition, Some("arn:aws:iam::acme:user/walt")),
        ("*", "s3:GetObject", "b", &no_condition, Some("BUCKET/*")),
        ("*", "s3:GetObject", "b/", &no_condition, Some("BUCKET/*")),
        ("*", "s3:ListBucket", "b/*", &no_condition, Some("s3:ListBucket")),
        ("*", "s3:GetObject", "b/*", &prefix, Some("Condition")),
        ("*", "s3:DeleteObject", "b/*", &tagged, Some("Condition")),
    ] {
        let mut deny = statement("Deny", principal);
        (deny["Action"], deny["Condition"]) = (json!(action), condition.clone());
        deny["Resource"] = json!(format!("arn:aws:s3:::{resource}"));
        match (parse(&deny).unwrap().check_for_bucket(&"b".parse().unwrap()), expected_error) {
            (Ok(()), None) => {}
            (Err(error), Some(words)) if error.message.contains(words) => {}
            (outcome, _) => panic!("{deny}: {outcome:?}"),
        }
    }
    let passes_key_check = |effect| {
        let statement = json!({"Effect": effect, "Action": GET, "Resource": "arn:aws:s3:::b"});
        Policy::parse_for_key(&policy_json(&statement)).unwrap().check_for_key().is_ok()
    };
    assert_eq!(["Allow", "Deny"].map(passes_key_check), [true, false]);
}

#[test]
fn deny_with_a_value_of_the_wrong_form_parses_but_fails_the_check() {
    for (condition, expected_error) in [
        ("StringEquals aws:username walt acme:walt", Some("aws:userid")),
        ("StringEquals cairn:Protocol S3", Some("swift")),
        ("StringEquals cairn:Protocol cli", Some("swift")),
        ("StringEquals cairn:Protocol s3 native", None),
        ("StringLike aws:username acme:*", Some("aws:userid")),
        ("StringEquals aws:PrincipalArn acme:walt", Some("ACCOUNT:user/NAME")),
        ("StringEquals aws:userid arn:aws:iam::acme:user/walt", Some("ACCOUNT:NAME")),
        ("StringEquals aws:PrincipalAccount arn:aws:iam::acme:root", Some("not an ARN")),
        ("StringEquals aws:SourceIp 127.0.0.0/8", Some("IpAddress")),
        ("StringEquals aws:SourceIp 127.*", Some("IpAddress")),
        ("StringLike aws:SourceIp 127.* ::1", None),
        ("IpAddress aws:SourceIp 127.0.0.0/8", None),
        ("StringEquals aws:username walt ${aws:username}", None),
        ("StringNotEquals aws:username acme:walt", None),
        ("StringEquals aws:userid acme:walt", None),
        ("ArnLike aws:PrincipalArn */walt arn:aws:iam::1:role/r", None),
        ("StringLike s3:x-amz-copy-source /docs/* docs/*", None),
    ] {
        let mut deny = allow_if(condition);
        deny["Effect"] = json!("Deny");
        match (parse(&deny).unwrap().check_for_bucket(&"b".parse().unwrap()), expected_error) {
            (Ok(()), None) => {}
            (Err(error), Some(words)) if error.message.contains(words) => {}
            (outcome, _) => panic!("{condition}: {outcome:?}"),
        }
    }
}

#[test]
fn not_principal_spares_only_those_named() {
    let mut deny = allow_with("NotPrincipal", json!({"CanonicalUser": "other"}));
    deny["Effect"] = json!("Deny");
    let statements = json!([statement("Allow", "*"), deny]);
    assert_eq!(
        [OTHER, ANONYMOUS].map(|user| case_for(user, GET).policy(&statements).is_allowed()),
        [true, false]
    );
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
        if !condition.contains("IpAddress") {
            let long = with_many_values(condition);
            assert_eq!(parse(&allow_if(&long)).unwrap().is_public(), is_public, "{long}");
        }
    }
}

#[test]
fn a_policy_that_takes_too_many_steps_denies() {
    let slow = format!("arn:aws:s3:::b/*?{}b*", "a".repeat(500));
    let statements = json!([statement("Allow", "*"), allow_with("Resource", json!(slow))]);
    assert!(case_for(OTHER, GET).policy(&statements).is_allowed());
    let expected_error =
        case_for("main:admin", GET).key(&"a".repeat(1024)).policy(&statements).decision();
    assert!(expected_error.unwrap_err().message.contains("too many steps"));
}

#[test]
fn long_policy_evaluates_long_keys_and_headers() {
    let numbered = |count, form: &str| -> Vec<_> {
        (0..count).map(|number| form.replace('#', &format!("{number:03}"))).collect()
    };
    let long = "k".repeat(1000);
    for (name, value, denied_text) in [
        ("Resource", json!(numbered(700, "arn:aws:s3:::b/*.x#")), "k.x699"),
        ("Resource", json!(numbered(700, "arn:aws:s3:::b/*k#*")), "k699k"),
        (
            "Condition",
            json!({"StringLike": {"aws:Referer": numbered(900, "*.#.test/*")}}),
            "k.899.test/",
        ),
        (
            "Condition",
            json!({"StringEqualsIgnoreCase": {"aws:Referer": numbered(900, "K#")}}),
            "k899",
        ),
    ] {
        let mut deny = allow_with(name, value);
        deny["Effect"] = json!("Deny");
        let statements = json!([statement("Allow", "*"), deny]);
        let is_allowed = |text| {
            case_for(OTHER, GET).key(text).header("referer", text).policy(&statements).is_allowed()
        };
        assert_eq!([is_allowed(&long), is_allowed(denied_text)], [true, false], "{denied_text}");
    }
}

/// Generates statements, many of them valid.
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
    fn damaged_policy_is_kept_verbatim_or_rejected(
        statement in statements(), at: prop::sample::Index, damage in "[\\[\\]{}\",:\\\\é0]{0,2}",
    ) {
        let mut text = policy_json(&statement);
        let at = text.floor_char_boundary(at.index(text.len()));
        text.replace_range(at..text.ceil_char_boundary(at + 1), &damage);
        match Policy::parse_for_bucket(&text) {
            Ok(policy) => prop_assert_eq!(policy.text(), text),
            Err(error) => prop_assert_eq!(error.code, Code::MalformedPolicy),
        }
    }

    #[test]
    fn deny_mirrors_allow_and_only_public_policies_admit_anybody(allow in statements()) {
        let Ok(policy) = parse(&allow) else { return Ok(()) };
        let is_allowed = case_for(ANONYMOUS, GET).policy(&allow).is_allowed();
        prop_assert!(!is_allowed || policy.is_public());
        let mut deny = allow;
        deny["Effect"] = json!("Deny");
        let deny_and_allow = json!([deny, statement("Allow", "*")]);
        prop_assert_ne!(case_for(ANONYMOUS, GET).policy(&deny_and_allow).is_allowed(), is_allowed);
    }
}
