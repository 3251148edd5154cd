//! Translates bucket policies.

use super::{
    bucket_arns::{statements, texts},
    compare::{Changes, Comparison},
    minio,
    names::BucketNames,
    pattern::{self, S3_ARN},
    policy::{self, Members, NEW_ACTIONS},
    request::AtCairn,
    version_actions::add_version_actions,
};
use model::{AccountName, ContainerName, wildcard};
use s3::{
    access::{Policy, S3Caller},
    settings::BucketSettings,
};
use serde_json::{Value, json};

/// What makes a policy treat signed requests otherwise than anonymous ones, or restrict them.
const NOT_PLAIN: [&str; 8] = [
    "\"deny\"",
    "${",
    "aws:user",
    "aws:principal",
    "aws:groups",
    "s3:authtype",
    "s3:signature",
    "s3:x-amz-content",
];

/// Makes the resources of a policy of the bucket `old` name that bucket in Cairn.
pub fn rename(policy: &mut Members, old: &str, names: &BucketNames) {
    let new = names.new_name(old);
    policy::rename_buckets(policy, &names.renames(), &|pattern| match new == old {
        true => vec![pattern.to_owned()],
        false => pattern::moved(pattern, old, &new),
    });
}

/// The policy that gives anonymous callers what MinIO gives them, and binds nobody else. `None` if nothing is left.
pub fn from_minio(
    original: &Value,
    old: &str,
    names: &BucketNames,
    notes: &mut Vec<String>,
) -> Result<Option<String>, String> {
    let new: ContainerName = names.new_name(old).parse().map_err(|it: model::Error| it.message)?;
    let mut policy = policy::in_cairn_terms(original, notes)?;
    let count = statements(&mut policy).len();
    policy::retain_statements(&mut policy, minio::is_for_all);
    if statements(&mut policy).len() < count {
        notes.push("dropped the statements that name principals, which MinIO ignores".into());
    }
    let allows_new_action = |action: &String| {
        NEW_ACTIONS
            .iter()
            .any(|new| wildcard::matches(&action.to_lowercase(), &new.name().to_lowercase()))
    };
    if public_actions(&mut policy).iter().any(allows_new_action)
        && let Some(Value::Array(all)) = policy.get_mut("Statement")
    {
        all.push(json!({"Effect": "Deny", "Action": NEW_ACTIONS, "Resource": [format!("{S3_ARN}{old}")]}));
    }
    // `mc anonymous set none` removes only statements in the form that mc writes, so a plain policy keeps that form.
    let text = json!(policy).to_string().to_lowercase();
    let is_plain = !NOT_PLAIN.iter().any(|sign| text.contains(sign));
    if !is_plain || text.contains("\"s3:getobjectversion\"") {
        notes.extend(add_version_actions(&mut policy));
    }
    for statement in statements(&mut policy) {
        statement["Principal"] = json!({"AWS": ["*"]});
        if !is_plain {
            confine_to_anonymous(statement)?;
        }
    }
    rename(&mut policy, old, names);
    policy::checked(policy, &|text| Policy::parse_for_bucket(text)?.check_for_bucket(&new))
}

fn confine_to_anonymous(statement: &mut Value) -> Result<(), String> {
    let mut members = statement.as_object_mut();
    for name in ["Condition", "StringEquals"] {
        members = members.and_then(|it| it.entry(name).or_insert(json!({})).as_object_mut());
    }
    let keys = members.ok_or("a Condition is not a JSON object")?;
    keys.insert("aws:PrincipalAccount".into(), "anonymous".into());
    Ok(())
}

/// What anonymous callers gain and lose if `translated` takes the place of MinIO's policy.
pub fn compare(
    original: &Value,
    translated: Option<&str>,
    old: &str,
    names: &BucketNames,
    account: &AccountName,
) -> Result<Changes, String> {
    let policies = vec![minio::parse(original)];
    let minio = minio::Caller { user: String::new(), principal_type: "Anonymous", policies };
    let policy = translated.and_then(|text| Policy::parse_for_bucket(text).ok());
    let settings = BucketSettings { policy, ..BucketSettings::default() };
    let cairn = AtCairn { caller: S3Caller::Anonymous, account: account.clone(), settings };
    let json = translated.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let translated = &minio::parse(&json);
    Comparison { minio: &minio, cairn: &cairn, translated, names }.run(Some(old))
}

/// Whether a statement allows something to the principal `*`.
pub fn is_public(statement: &Value) -> bool {
    let principal = &statement["Principal"];
    let mut names = ["AWS", "CanonicalUser"].into_iter().flat_map(|kind| texts(&principal[kind]));
    statement["Effect"] == "Allow" && (principal == "*" || names.any(|name| name == "*"))
}

/// The actions that a policy allows to the principal `*`, sorted.
pub fn public_actions(policy: &mut Members) -> Vec<String> {
    let mut actions = Vec::new();
    for statement in statements(policy).iter().filter(|statement| is_public(statement)) {
        actions.extend(texts(&statement["Action"]).map(str::to_owned));
        actions.extend(statement.get("NotAction").map(|_| "s3:*".to_owned()));
    }
    actions.sort();
    actions.dedup();
    actions
}

/// The policy that stands in for one with a Deny that cannot be copied. It keeps out all but the account's admins.
pub fn closed(bucket: &str) -> String {
    let statement = json!({
        "Sid": "ClosedByImport",
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": [format!("{S3_ARN}{bucket}"), format!("{S3_ARN}{bucket}/*")],
        "Condition": {"StringNotEquals": {"aws:principaltype": "Account"}},
    });
    let id = s3::access::MINIO_POLICY_ID;
    json!({"Version": policy::VERSION, "Id": id, "Statement": [statement]}).to_string()
}
