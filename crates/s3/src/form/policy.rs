//! The POST policy of a form: its expiry, and the fields and sizes that it allows.

use super::fields::PostFields;
use crate::{Code, Error, Result, checksum, operation::Operation, time};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde_json::Value;
use std::{fmt::Display, ops::RangeInclusive};

/// The fields that need no condition in the policy. Checksum fields need none either, because they can only cause a
/// file to be rejected.
const EXEMPT_FIELDS: [&str; 4] = ["awsaccesskeyid", "policy", "signature", "x-amz-signature"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostPolicyJson {
    expiration: String,
    conditions: Vec<Value>,
}

struct PostPolicy {
    /// Seconds since 1970.
    expiration: u64,
    conditions: Vec<PostCondition>,
    bytes: RangeInclusive<u64>,
}

struct PostCondition {
    /// The field's name, in lowercase.
    field: String,
    value: String,
    is_prefix: bool,
}

/// Checks the fields of a form that was sent to `bucket` against its policy, at the second `now`, and returns the
/// allowed file sizes. Only an anonymous form can lack a policy: [`PostFields::signature`] requires one in every signed
/// form.
///
/// # Errors
/// `InvalidPolicyDocument`, or `AccessDenied` with the condition that failed.
pub fn check_policy(fields: &PostFields, bucket: &str, now: u64) -> Result<RangeInclusive<u64>> {
    let bytes = 0..=Operation::PostObject.max_body_bytes();
    if fields.get("bucket").is_some_and(|named| named != bucket) {
        return Err(Code::AccessDenied
            .because("The form's bucket field does not match the bucket in the URL."));
    }
    let Some(text) = fields.get("policy") else { return Ok(bytes) };
    let policy = PostPolicy::parse(text, bytes)?;
    if now >= policy.expiration {
        return Err(denied("Policy expired."));
    }
    for condition in &policy.conditions {
        condition.check(match condition.field.as_str() {
            "bucket" => bucket,
            name => fields.get(name).unwrap_or_default(),
        })?;
    }
    let is_covered = |name: &str| {
        EXEMPT_FIELDS.contains(&name)
            || checksum::algorithm_of_header(name).is_some()
            || policy.conditions.iter().any(|condition| condition.field == name)
    };
    match fields.names().chain(["bucket"]).find(|name| !is_covered(name)) {
        Some(name) => Err(denied(format!("Extra input fields: {name}"))),
        None => Ok(policy.bytes),
    }
}

fn denied(reason: impl Display) -> Error {
    Code::AccessDenied.because(format!("Invalid according to Policy: {reason}"))
}

fn invalid(reason: impl Display) -> Error {
    Code::InvalidPolicyDocument.because(format!("Invalid Policy: {reason}."))
}

impl PostPolicy {
    fn parse(base64: &str, bytes: RangeInclusive<u64>) -> Result<Self> {
        let json = STANDARD.decode(base64.replace(['\r', '\n'], "")).ok();
        let json = json.and_then(|json| String::from_utf8(json).ok());
        let json = json.ok_or_else(|| invalid("it must be UTF-8 in base64"))?;
        let document: PostPolicyJson =
            serde_json::from_str(&plain_json(model::text::without_bom(&json))).map_err(invalid)?;
        let expiration = time::parse_iso(&document.expiration)
            .filter(|_| document.expiration.contains('T'))
            .ok_or_else(|| invalid("the expiration must be like 2030-01-31T12:00:00Z"))?;
        let mut policy = Self { expiration, conditions: Vec::new(), bytes };
        for condition in &document.conditions {
            policy
                .add(condition)
                .ok_or_else(|| invalid(format!("{condition} is not a valid condition")))?;
        }
        Ok(policy)
    }

    fn add(&mut self, condition: &Value) -> Option<()> {
        if let Some(pair) = condition.as_object().filter(|pair| pair.len() == 1) {
            return pair.iter().try_for_each(|(field, value)| self.require(field, value, false));
        }
        let [operator, first, second] = condition.as_array()?.as_slice() else { return None };
        let field = || first.as_str()?.strip_prefix('$');
        match operator.as_str()?.to_ascii_lowercase().as_str() {
            "eq" => self.require(field()?, second, false),
            "starts-with" => self.require(field()?, second, true),
            "content-length-range" => {
                let number = |value| text(value)?.parse::<u64>().ok();
                let (min, max) = (number(first)?, number(second)?);
                self.bytes = min.max(*self.bytes.start())..=max.min(*self.bytes.end());
                (min <= max).then_some(())
            }
            _ => None,
        }
    }

    fn require(&mut self, field: &str, value: &Value, is_prefix: bool) -> Option<()> {
        let field = field.to_ascii_lowercase();
        self.conditions.push(PostCondition { field, value: text(value)?, is_prefix });
        Some(())
    }
}

/// Converts AWS's two non-standard escapes, `\$` and `\v`, to standard JSON.
fn plain_json(text: &str) -> String {
    let pieces = text.split(r"\\").map(|piece| piece.replace(r"\$", "$").replace(r"\v", r"\u000b"));
    pieces.collect::<Vec<_>>().join(r"\\")
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned).or_else(|| value.as_number().map(ToString::to_string))
}

impl PostCondition {
    fn check(&self, sent: &str) -> Result<()> {
        let Self { field, value, is_prefix } = self;
        let holds = match is_prefix {
            false => sent == value,
            // Browsers read `image/png, text/html` as the last type, so every type in the list must have the prefix.
            true if field == "content-type" => {
                sent.split(',').all(|item| item.trim().starts_with(value))
            }
            true => sent.starts_with(value),
        };
        let operator = if *is_prefix { "starts-with" } else { "eq" };
        holds.then_some(()).ok_or_else(|| {
            denied(format!(r#"Policy Condition failed: ["{operator}", "${field}", "{value}"]"#))
        })
    }
}
