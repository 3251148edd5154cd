//! Translates a policy of MinIO.

use super::{bucket_arns::add_bucket_arns, version_actions::add_version_actions};
use s3::access::{Policy, known_action};
use serde_json::{Value, json};

/// Takes the place of a policy without statements, because Cairn requires one. Cairn has no action `admin:`.
pub const ALLOWS_NOTHING: &str = r#"{"Statement":{"Effect":"Allow","Action":"admin:ServerInfo"}}"#;

/// Returns the policy's text, or why Cairn cannot enforce the policy. Adds a note for each right that is lost.
pub fn translate(policy: &Value, notes: &mut Vec<String>) -> Result<String, String> {
    let mut policy = sorted(policy);
    let members = policy.as_object_mut().ok_or("it is not a JSON object")?;
    let mut statements = Vec::new();
    for mut statement in items(members.remove("Statement").unwrap_or_default()) {
        if narrow(&mut statement, notes)? {
            statements.push(statement);
        }
    }
    if statements.is_empty() {
        return Ok(ALLOWS_NOTHING.to_owned());
    }
    members.insert("Statement".to_owned(), statements.into());
    add_version_actions(members);
    notes.extend(add_bucket_arns(members).into_iter().filter(|note| !note.starts_with("added")));
    let text = policy.to_string();
    let checked = Policy::parse_for_key(&text).and_then(|policy| policy.check_for_key());
    checked.map(|()| text).map_err(|error| error.message.to_string())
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

/// Whether a translated policy is the built-in one of this name.
pub fn is_built_in(name: &str, text: &str) -> bool {
    let built_in = model::iam::built_in_policy(name).and_then(|it| serde_json::from_str(it).ok());
    built_in.is_some_and(|policy| translate(&policy, &mut Vec::new()).as_deref() == Ok(text))
}

fn items(element: Value) -> Vec<Value> {
    match element {
        Value::Array(items) => items,
        Value::Null => Vec::new(),
        item => vec![item],
    }
}

/// MinIO writes its sets in random order. Sorting them lets a later import see that nothing has changed.
fn sorted(value: &Value) -> Value {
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
