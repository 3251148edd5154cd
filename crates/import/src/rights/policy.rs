//! Translates the text of MinIO's policies.

use super::{
    bucket_arns::{add_bucket_arns, statements, texts},
    minio::VARIABLES,
    pattern::{self, Renames, S3_ARN},
    version_actions::add_version_actions,
};
use model::Action;
use s3::access::{MINIO_POLICY_ID, MINIO_RULES_ID, Policy, known_action};
use serde_json::{Map, Value, json};

pub type Members = Map<String, Value>;

pub const VERSION: &str = "2012-10-17";

/// Takes the place of a policy without statements, because Cairn requires one. Cairn has no action `admin:`.
pub const ALLOWS_NOTHING: &str = r#"{"Statement":{"Effect":"Allow","Action":"admin:ServerInfo"}}"#;

/// What `s3:*` covers in Cairn, and nobody can do at MinIO. Each opens a bucket further.
pub const NEW_ACTIONS: [Action; 4] = [
    Action::PutBucketCORS,
    Action::PutBucketOwnershipControls,
    Action::PutBucketPublicAccessBlock,
    Action::PutBucketWebsite,
];

/// The policy that every imported user gets. The principal type of the account's admins is `Account`.
pub fn minio_rules() -> String {
    let deny = |actions: &[&str], unless: Value| {
        let condition = json!({"StringNotEquals": unless});
        json!({"Effect": "Deny", "Action": actions, "Resource": "*", "Condition": condition})
    };
    let statements = [
        deny(&NEW_ACTIONS.map(Action::name), json!({"aws:principaltype": "Account"})),
        // Only the S3 gateway keeps ACLs private, and checks the principals of a new bucket policy.
        deny(&["s3:PutBucketAcl", "s3:PutObject*Acl"], json!({"cairn:Protocol": "s3"})),
        deny(
            &["s3:GetBucketAcl", "s3:PutBucketPolicy"],
            json!({"aws:principaltype": "Account", "cairn:Protocol": "s3"}),
        ),
    ];
    json!({"Version": VERSION, "Id": MINIO_RULES_ID, "Statement": statements}).to_string()
}

/// The policy of one of root's service accounts, which [`minio_rules`] spares because its user is an admin.
pub fn without_new_actions(policy: &Value) -> Value {
    let mut policy = policy.clone();
    if let Some(statements) = policy.get_mut("Statement").and_then(Value::as_array_mut) {
        statements.push(json!({"Effect": "Deny", "Action": NEW_ACTIONS, "Resource": "*"}));
    }
    policy
}

/// Returns the text of a user's or key's policy, or why Cairn cannot enforce it. Adds a note for each dropped action.
pub fn translate(
    policy: &Value,
    renames: &Renames,
    notes: &mut Vec<String>,
) -> Result<String, String> {
    let mut policy = in_cairn_terms(policy, notes)?;
    add_version_actions(&mut policy);
    add_bucket_arns(&mut policy);
    rename_buckets(&mut policy, renames, &|pattern| pattern::renamed(pattern, renames));
    let check = |text: &str| Policy::parse_for_key(text)?.check_for_key();
    Ok(checked(policy, &check)?.unwrap_or_else(|| ALLOWS_NOTHING.to_owned()))
}

/// Whether a translated policy is the built-in one of this name.
pub fn is_built_in(name: &str, text: &str) -> bool {
    let built_in = model::iam::built_in_policy(name).and_then(|it| serde_json::from_str(it).ok());
    built_in.is_some_and(|policy| {
        translate(&policy, &Renames::new(), &mut Vec::new()).as_deref() == Ok(text)
    })
}

/// The steps that policies of users and of buckets share.
pub fn in_cairn_terms(policy: &Value, notes: &mut Vec<String>) -> Result<Members, String> {
    let mut kept = Vec::new();
    let Value::Object(mut policy) = sorted(policy) else {
        return Err("it is not a JSON object".into());
    };
    for mut statement in items(policy.remove("Statement").unwrap_or_default()) {
        if narrow(&mut statement, notes)? {
            escape_unknown_variables(&mut statement);
            kept.push(statement);
        }
    }
    policy.remove("ID");
    policy.insert("Id".into(), MINIO_POLICY_ID.into());
    policy.insert("Version".into(), VERSION.into());
    policy.insert("Statement".into(), kept.into());
    // At MinIO, `BUCKET/a` also matches the object `a/`.
    replace_resources(&mut policy, &|pattern| {
        let is_one_object = pattern.contains('/') && !pattern.ends_with('/');
        match is_one_object && !pattern.contains(['*', '?']) {
            true => vec![pattern.to_owned(), format!("{pattern}/")],
            false => vec![pattern.to_owned()],
        }
    });
    Ok(policy)
}

/// Drops the actions that Cairn lacks, and keeps an Allow away from the IAM API. Returns whether an action is left.
fn narrow(statement: &mut Value, notes: &mut Vec<String>) -> Result<bool, String> {
    let allows = statement["Effect"] == "Allow";
    let statement = statement.as_object_mut().ok_or("a statement is not a JSON object")?;
    if allows && statement.contains_key("NotAction") && statement.contains_key("NotResource") {
        return Err("an Allow with both NotAction and NotResource would cover the IAM API".into());
    }
    for (element, all_of_s3) in [("Action", "s3:*"), ("Resource", "arn:aws:s3:::*")] {
        if let Some(value) = statement.get_mut(element) {
            let confine = |item| if allows && item == "*" { json!(all_of_s3) } else { item };
            *value = items(value.take()).into_iter().map(confine).collect();
        }
    }
    let Some(Value::Array(actions)) = statement.get_mut("Action") else { return Ok(true) };
    actions.retain(|action| {
        let name = action.as_str().unwrap_or_default();
        let is_unknown =
            name.starts_with("s3:") && !name.contains(['*', '?']) && known_action(name).is_none();
        notes.extend(is_unknown.then(|| format!("dropped {name}, which Cairn does not have")));
        !is_unknown
    });
    Ok(!actions.is_empty())
}

/// MinIO takes a variable that it does not know as plain text.
fn escape_unknown_variables(value: &mut Value) {
    match value {
        Value::Object(members) => members.values_mut().for_each(escape_unknown_variables),
        Value::Array(items) => items.iter_mut().for_each(escape_unknown_variables),
        Value::String(text) => {
            let mut pieces = text.split("${");
            let mut escaped = pieces.next().unwrap_or_default().to_owned();
            for piece in pieces {
                let name = piece.split_once('}').map_or("", |(name, _)| name);
                let is_claim = name.starts_with("jwt:") || name.starts_with("ldap:");
                escaped += if is_claim || VARIABLES.contains(&name) { "${" } else { "${$}{" };
                escaped += piece;
            }
            *text = escaped;
        }
        _ => {}
    }
}

/// Replaces the resources by `resources`, and renames the buckets in the sources of copies.
pub fn rename_buckets(
    policy: &mut Members,
    renames: &Renames,
    resources: &dyn Fn(&str) -> Vec<String>,
) {
    replace_resources(policy, resources);
    let operators = statements(policy)
        .iter_mut()
        .filter_map(|statement| statement.get_mut("Condition")?.as_object_mut())
        .flat_map(Map::values_mut);
    for (key, values) in operators.filter_map(Value::as_object_mut).flatten() {
        if key.eq_ignore_ascii_case("s3:x-amz-copy-source") && !renames.is_empty() {
            let sources = texts(values).map(|source| source.trim_start_matches('/'));
            *values = sources.flat_map(|source| pattern::renamed(source, renames)).collect();
        }
    }
}

/// Replaces each pattern for `BUCKET/KEY`, and drops the statements that are left without a resource.
fn replace_resources(policy: &mut Members, replace: &dyn Fn(&str) -> Vec<String>) {
    let replace_arn = |arn: &str| match arn.strip_prefix(S3_ARN) {
        Some(pattern) => replace(pattern).iter().map(|it| format!("{S3_ARN}{it}")).collect(),
        None => vec![arn.to_owned()],
    };
    for statement in statements(policy).iter_mut().filter_map(Value::as_object_mut) {
        for element in ["Resource", "NotResource"] {
            let Some(arns) = statement.get_mut(element) else { continue };
            let replaced = Vec::from_iter(texts(arns).flat_map(replace_arn));
            if !texts(arns).eq(replaced.iter().map(String::as_str)) {
                *arns = replaced.into();
            }
        }
        if statement.get("NotResource") == Some(&json!([])) {
            statement.remove("NotResource");
            statement.insert("Resource".into(), json!([format!("{S3_ARN}*")]));
        }
    }
    retain_statements(policy, |statement| statement["Resource"] != json!([]));
}

pub fn retain_statements(policy: &mut Members, keep: impl FnMut(&Value) -> bool) {
    let mut all = items(policy.remove("Statement").unwrap_or_default());
    all.retain(keep);
    policy.insert("Statement".into(), all.into());
}

/// The text of a policy that passes the check; `None` if no statement is left. Cairn rejects an action that its
/// statement can never apply to, and MinIO does not, so such actions are dropped.
pub fn checked(
    mut policy: Members,
    check: &dyn Fn(&str) -> s3::Result<()>,
) -> Result<Option<String>, String> {
    let has_no_effect = |policy: Value| {
        check(&policy.to_string())
            .is_err_and(|error| error.cause == Some(s3::ErrorCause::InapplicableAction))
    };
    if has_no_effect(json!(policy)) {
        let frame = json!(policy);
        for statement in statements(&mut policy) {
            let original = statement.clone();
            let Some(Value::Array(actions)) = statement.get_mut("Action") else { continue };
            actions.retain(|action| {
                let mut single = frame.clone();
                single["Statement"] = original.clone();
                single["Statement"]["Action"] = action.clone();
                !has_no_effect(single)
            });
        }
        retain_statements(&mut policy, |statement| statement["Action"] != json!([]));
    }
    if statements(&mut policy).is_empty() {
        return Ok(None);
    }
    let text = Value::Object(policy).to_string();
    check(&text).map_err(|error| error.message.to_string())?;
    Ok(Some(text))
}

fn items(element: Value) -> Vec<Value> {
    match element {
        Value::Array(items) => items,
        Value::Null => Vec::new(),
        item => vec![item],
    }
}

/// MinIO writes its sets in random order. Sorting them lets a later import see that nothing has changed.
pub fn sorted(value: &Value) -> Value {
    match value {
        Value::Object(members) => members.iter().map(|(name, it)| (name, sorted(it))).collect(),
        Value::Array(items) => {
            let mut items = Vec::from_iter(items.iter().map(sorted));
            items.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
            items.into()
        }
        other => other.clone(),
    }
}
