//! Policies as lists of statements, so that the Denies of two sites can be combined.

use serde_json::{Value, json};

/// A policy that denies every request.
pub const DENY_ALL: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}"#;

/// A policy that neither allows nor denies any request.
pub const NO_EFFECT: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::-"}]}"#;

/// A trust policy that admits nobody.
pub const TRUSTS_NOBODY: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}"#;

/// Maximum number of grants into which one statement is split.
const MAX_GRANTS: usize = 64;

/// The statements of a policy. A text that is no policy has none.
pub fn parse(text: Option<&str>) -> Vec<Value> {
    let text = crate::text::without_bom(text.unwrap_or_default());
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

/// A statement without its `Sid`, which has no effect, and must be unique in a policy.
pub fn without_sid(mut statement: Value) -> Value {
    if let Some(fields) = statement.as_object_mut() {
        fields.remove("Sid");
    }
    statement
}

/// The policy with the Denies of either text, and the Allows of both. `None` if it has no statement.
pub fn narrower_policy(new_text: Option<&str>, old_text: Option<&str>) -> Option<String> {
    let new = parse(new_text);
    let kept = narrower(&new, parse(old_text));
    if kept == new { new_text.map(str::to_owned) } else { join(&kept) }
}

/// Whether the policy `new_text` may refuse a request that `old_text` allows.
pub fn takes_rights(old_text: Option<&str>, new_text: Option<&str>) -> bool {
    let old = parse(old_text);
    narrower(&old, parse(new_text)) != old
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
        for part in old.iter().filter_map(|old| common_allow(statement, old)).map(without_sid) {
            if !kept.contains(&part) {
                kept.push(part);
            }
        }
    }
    for deny in old.into_iter().filter(|it| is_deny(it) && !new.contains(it)).map(without_sid) {
        if !kept.contains(&deny) {
            kept.push(deny);
        }
    }
    kept
}

/// Splits the Allows by action, resource and principal, so that each grant is recognized after an edit of its statement.
pub fn grants(statements: &[Value]) -> Vec<Value> {
    let mut all = Vec::new();
    for statement in statements.iter().filter(|it| !is_deny(it)) {
        let mut parts = vec![without_sid(statement.clone())];
        for field in ["/Resource", "/Principal/AWS", "/Action"] {
            let Some(Value::Array(values)) = statement.pointer(field) else { continue };
            if parts.len() * values.len() > MAX_GRANTS {
                continue;
            }
            for part in std::mem::take(&mut parts) {
                for value in values {
                    let mut part = part.clone();
                    if let Some(place) = part.pointer_mut(field) {
                        place.clone_from(value);
                    }
                    parts.push(part);
                }
            }
        }
        all.extend(parts);
    }
    all
}

/// The `source`'s statements, in which each Allow with a revoked grant is reduced to what the `local` ones allow.
pub fn without_revoked(
    source: &[Value],
    local: &[Value],
    is_revoked: impl Fn(&Value) -> bool,
) -> Vec<Value> {
    let allows = Vec::from_iter(local.iter().filter(|it| !is_deny(it)).cloned());
    let mut kept = Vec::new();
    for statement in source.chunks(1) {
        if grants(statement).iter().any(&is_revoked) {
            kept.extend(narrower(statement, allows.clone()));
        } else {
            kept.extend_from_slice(statement);
        }
    }
    kept
}

/// The part of an Allow that another one has too. They may differ only in their actions, resources and principals, and
/// in a condition that only one has.
fn common_allow(new: &Value, old: &Value) -> Option<Value> {
    let mut common = new.clone();
    let old_fields = old.as_object()?;
    for name in new.as_object()?.keys().chain(old_fields.keys()) {
        let (ours, theirs) = (&new[name], &old[name]);
        common[name] = match name.as_str() {
            "Sid" => continue,
            _ if ours == theirs => continue,
            "Action" | "Resource" => common_patterns(ours, theirs)?,
            "Condition" if theirs.is_null() => continue,
            "Condition" if ours.is_null() => theirs.clone(),
            "Principal" if *theirs == "*" && ours.is_object() => continue,
            "Principal" if *ours == "*" && theirs.is_object() => theirs.clone(),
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
