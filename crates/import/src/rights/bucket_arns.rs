//! Keeps the meaning of MinIO's policies, in which `BUCKET/*` also covers actions on the bucket.

use model::Action;
use s3::access::known_action;
use serde_json::{Map, Value};

/// Adds `BUCKET` beside `BUCKET/*` in statements with actions on buckets, and returns a note for each case.
pub fn add_bucket_arns(policy: &mut Map<String, Value>) -> Vec<String> {
    let mut notes = Vec::new();
    for (number, statement) in (1..).zip(statements(policy)) {
        if statement["NotAction"].is_null() && !texts(&statement["Action"]).any(can_be_on_bucket) {
            continue;
        }
        let is_inverted = statement["Resource"].is_null();
        let element = if is_inverted { "NotResource" } else { "Resource" };
        let restricts = (statement["Effect"] == "Deny") != is_inverted;
        let original = statement[element].clone();
        for bucket in texts(&original).filter_map(covered_bucket) {
            if texts(&statement[element]).any(|arn| arn == bucket) {
                continue;
            }
            // Unlike `*-logs/*`, `*-logs` matches the object `other/a-logs`. That must not grant access.
            if !restricts && bucket.trim_end_matches('*').contains(['*', '?']) {
                notes.push(format!("did not add {bucket} to statement {number}, because it also matches objects of \
                     other buckets: add the buckets by name"));
                continue;
            }
            let mut arns = values(&statement[element]).to_vec();
            arns.push(bucket.into());
            statement[element] = Value::Array(arns);
            notes.push(format!(
                "added {bucket} to statement {number}, because in MinIO /* also covers the bucket"
            ));
        }
    }
    notes
}

pub fn statements(policy: &mut Map<String, Value>) -> &mut [Value] {
    match policy.get_mut("Statement") {
        Some(Value::Array(statements)) => statements,
        Some(statement) => std::slice::from_mut(statement),
        None => &mut [],
    }
}

fn covered_bucket(arn: &str) -> Option<&str> {
    let bucket = arn.trim_end_matches('*').strip_suffix('/')?;
    let name = bucket.strip_prefix("arn:aws:s3:::")?;
    (!name.is_empty() && !name.contains('/')).then_some(bucket)
}

fn can_be_on_bucket(action: &str) -> bool {
    action == "*"
        || (action.starts_with("s3:") && !known_action(action).is_some_and(Action::is_on_object))
}

/// An element is one value or a list.
pub fn values(element: &Value) -> &[Value] {
    element.as_array().map_or(std::slice::from_ref(element), Vec::as_slice)
}

pub fn texts(element: &Value) -> impl Iterator<Item = &str> {
    values(element).iter().filter_map(Value::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_bucket_is_added_unless_that_grants_other_objects() {
        for (effect, action, element, before, after) in [
            ("Deny", "s3:ListBucket", "Resource", "a/*", "a/* a"),
            ("Allow", "s3:*", "Resource", "a*/* b/c/* d/* d", "a*/* b/c/* d/* d a*"),
            ("Allow", "s3:GetObject", "Resource", "a/*", "a/*"),
            ("Allow", "s3:*", "Resource", "*a/*", "*a/*"),
            ("Deny", "s3:*", "Resource", "*a/*", "*a/* *a"),
            ("Allow", "s3:*", "NotResource", "*a/*", "*a/* *a"),
            ("Deny", "s3:*", "NotResource", "*a/* b/*", "*a/* b/* b"),
        ] {
            let [mut policy, expected] = [before, after].map(|names| {
                let arns =
                    Vec::from_iter(names.split(' ').map(|name| format!("arn:aws:s3:::{name}")));
                json!({"Statement": [{"Effect": effect, "Action": action, element: arns}]})
            });
            add_bucket_arns(policy.as_object_mut().unwrap());
            assert_eq!(policy, expected);
        }
    }
}
