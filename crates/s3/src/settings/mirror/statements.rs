//! Policies as lists of statements, so that the Denies of two sites can be combined.

use model::sites::StatementId;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const BUCKET_ARN: &str = "arn:aws:s3:::";

/// The statements of a policy. A text that is no policy has none.
pub fn parse(text: Option<&str>) -> Vec<Value> {
    let text = text.unwrap_or_default().trim_start_matches('\u{feff}');
    let mut policy = serde_json::from_str::<Value>(text).unwrap_or_default();
    match policy.get_mut("Statement").map(Value::take) {
        Some(Value::Array(statements)) => statements,
        other => Vec::from_iter(other),
    }
}

/// The policy with these statements; `None` without any.
pub fn join(statements: &[Value]) -> Option<String> {
    let policy = json!({ "Version": "2012-10-17", "Statement": statements });
    (!statements.is_empty()).then(|| policy.to_string())
}

/// Whether a statement denies.
pub fn is_deny(statement: &Value) -> bool {
    statement["Effect"] == "Deny"
}

/// Identifies a statement.
pub fn id(statement: &Value) -> StatementId {
    Sha256::digest(statement.to_string()).into()
}

/// Makes a statement of a bucket policy apply to another bucket.
pub fn rename(statement: &mut Value, bucket: &str) {
    for element in ["Resource", "NotResource"] {
        let Some(value) = statement.get_mut(element) else { continue };
        let resources = match value.take() {
            Value::Array(resources) => resources,
            one => vec![one],
        };
        let mut renamed = Vec::new();
        for resource in resources.iter().filter_map(Value::as_str) {
            let Some(path) = resource.strip_prefix(BUCKET_ARN) else {
                renamed.push(resource.to_owned());
                continue;
            };
            if let Some((_, key)) = path.split_once('/') {
                renamed.push(format!("{BUCKET_ARN}{bucket}/{key}"));
                continue;
            }
            renamed.push(format!("{BUCKET_ARN}{bucket}"));
            // A star also matches the slash.
            renamed.extend(path.contains('*').then(|| format!("{BUCKET_ARN}{bucket}/*")));
        }
        *value = renamed.into();
    }
}

/// The Denies of either list, and the Allows of both.
pub fn narrower(new: &[Value], old: Vec<Value>) -> Vec<Value> {
    let mut kept = new.to_vec();
    kept.retain(|it| is_deny(it) || old.contains(it));
    for mut deny in old.into_iter().filter(|it| is_deny(it) && !new.contains(it)) {
        // Its successor may have the same `Sid`.
        if let Some(fields) = deny.as_object_mut() {
            fields.remove("Sid");
        }
        if !kept.contains(&deny) {
            kept.push(deny);
        }
    }
    kept
}

/// The `source`'s policy, with the Denies that were added `local`ly since the source had the policy `previous`.
pub fn with_own_denies(
    source: Option<&str>,
    local: Option<&str>,
    previous: Option<&str>,
) -> Option<String> {
    let mut statements = parse(source);
    let previous = parse(previous);
    let is_own = |it: &Value| is_deny(it) && !previous.contains(it) && !statements.contains(it);
    let own: Vec<_> = parse(local).into_iter().filter(is_own).collect();
    if own.is_empty() {
        return source.map(str::to_owned);
    }
    statements.extend(own);
    join(&statements)
}

/// The `source`'s policy without the Denies that were added `local`ly. As the next `previous`, it keeps them local.
pub fn without_own_denies(
    source: Option<&str>,
    local: Option<&str>,
    previous: Option<&str>,
) -> Option<String> {
    let local = parse(local);
    let previous = parse(previous);
    let mut statements = parse(source);
    let count = statements.len();
    statements.retain(|it| !is_deny(it) || !local.contains(it) || previous.contains(it));
    if statements.len() == count {
        return source.map(str::to_owned);
    }
    Some(join(&statements).unwrap_or_default())
}
