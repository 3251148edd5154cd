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

/// The Denies of either list, and what both are known to allow.
pub fn narrower(new: &[Value], old: Vec<Value>) -> Vec<Value> {
    let mut kept = Vec::new();
    for statement in new {
        let is_covered = |old: &Value| common_allow(statement, old).as_ref() == Some(statement);
        if is_deny(statement) || old.iter().any(is_covered) {
            kept.push(statement.clone());
            continue;
        }
        for mut part in old.iter().filter_map(|old| common_allow(statement, old)) {
            if let Some(fields) = part.as_object_mut() {
                fields.remove("Sid");
            }
            if !kept.contains(&part) {
                kept.push(part);
            }
        }
    }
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

/// The part of an Allow that another one has too. They may differ only in their actions, resources and principals.
fn common_allow(new: &Value, old: &Value) -> Option<Value> {
    let mut common = new.clone();
    let old_fields = old.as_object()?;
    for name in new.as_object()?.keys().chain(old_fields.keys()) {
        let (ours, theirs) = (&new[name], &old[name]);
        common[name] = match name.as_str() {
            "Sid" => continue,
            _ if ours == theirs => continue,
            "Action" | "Resource" => common_patterns(ours, theirs)?,
            "Principal" => {
                let common_kind = |(kind, names): (&String, &Value)| {
                    Some((kind.clone(), common_patterns(names, &theirs[kind])?))
                };
                let kinds =
                    serde_json::Map::from_iter(ours.as_object()?.iter().filter_map(common_kind));
                (!kinds.is_empty()).then_some(Value::Object(kinds))?
            }
            _ => return None,
        };
    }
    Some(common)
}

/// The patterns of either list that the other list covers; `None` if there is none.
fn common_patterns(new: &Value, old: &Value) -> Option<Value> {
    fn patterns(value: &Value) -> Vec<&str> {
        match value {
            Value::Array(several) => several.iter().filter_map(Value::as_str).collect(),
            one => Vec::from_iter(one.as_str()),
        }
    }
    let is_covered = |pattern: &str, list: &Value| {
        patterns(list).into_iter().any(|wider| {
            wider == pattern
                || wider.strip_suffix('*').is_some_and(|start| pattern.starts_with(start))
        })
    };
    let mut common = patterns(new);
    common.retain(|pattern| is_covered(pattern, old));
    if !common.is_empty() && common.len() == patterns(new).len() {
        return Some(new.clone());
    }
    for pattern in patterns(old) {
        if is_covered(pattern, new) && !common.contains(&pattern) {
            common.push(pattern);
        }
    }
    (!common.is_empty()).then(|| json!(common))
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
