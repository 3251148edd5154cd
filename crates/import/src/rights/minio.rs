//! A model of MinIO's decision, as observed with its release of January 2025.

use super::{bucket_arns::values, pattern::S3_ARN};
use jiff::Timestamp;
use model::wildcard;
use s3::access::CidrRange;
use serde_json::Value;

/// The keys that MinIO substitutes in `${KEY}`, besides the claims of tokens.
pub const VARIABLES: [&str; 15] = [
    "aws:CurrentTime",
    "aws:EpochTime",
    "aws:Referer",
    "aws:SecureTransport",
    "aws:SourceIp",
    "aws:UserAgent",
    "aws:groups",
    "aws:principaltype",
    "aws:userid",
    "aws:username",
    "s3:LocationConstraint",
    "s3:authType",
    "s3:signatureAge",
    "s3:signatureversion",
    "s3:x-amz-content-sha256",
];

/// Gives the values of a condition key, whose name is lowercase up to a slash.
pub type KeyValues<'a> = &'a dyn Fn(&str) -> Vec<String>;

pub struct Statement {
    allows: bool,
    actions: Element,
    resources: Element,
    pub conditions: Vec<Condition>,
}

/// The values of an element like `Action` or, if `is_inverted`, like `NotAction`.
struct Element {
    listed: Vec<String>,
    is_inverted: bool,
}

pub struct Condition {
    pub operator: String,
    /// Lowercase, except for the name of a tag.
    pub key: String,
    pub values: Vec<String>,
}

/// A sender of requests.
pub struct Caller {
    /// The user's name, also for a service account. Empty for an anonymous caller, whose policy is the bucket's.
    pub user: String,
    pub principal_type: &'static str,
    /// Each must allow a request: the merged policies of the user, which root lacks, and that of the service account.
    pub policies: Vec<Vec<Statement>>,
}

/// The statements of a policy. Of a bucket policy, MinIO applies only those that match an anonymous caller.
pub fn parse(policy: &Value) -> Vec<Statement> {
    let all = values(&policy["Statement"]).iter().filter(|statement| statement.is_object());
    let applies = |statement: &&Value| statement["Principal"].is_null() || is_for_all(statement);
    all.filter(applies).map(Statement::parse).collect()
}

/// Whether a statement of a bucket policy has the principal `*`.
pub fn is_for_all(statement: &Value) -> bool {
    let principal = &statement["Principal"];
    strings(principal.get("AWS").unwrap_or(principal)).any(|name| wildcard::matches(&name, ""))
}

fn strings(element: &Value) -> impl Iterator<Item = String> {
    let present = values(element).iter().filter(|value| !value.is_null());
    present.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

/// Seconds since 1970, from a number or a date.
pub fn number(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| Some(text.parse::<Timestamp>().ok()?.as_second()))
}

/// Replaces the variables that have a value. The others stay as text.
pub fn substituted(text: &str, values: KeyValues<'_>) -> String {
    let mut text = text.to_owned();
    for name in VARIABLES {
        if text.contains("${")
            && let Some(value) = values(&name.to_ascii_lowercase()).first()
            && !value.is_empty()
        {
            text = text.replace(&format!("${{{name}}}"), value);
        }
    }
    text
}

impl Caller {
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.policies.iter().flatten()
    }

    /// `resource` is `BUCKET/KEY`, with an empty key for the bucket.
    pub fn is_allowed(&self, action: &str, resource: &str, values: KeyValues<'_>) -> bool {
        // Bucket policies see the bucket without the slash.
        let resource = if self.user.is_empty() && resource.matches('/').count() == 1 {
            resource.trim_end_matches('/')
        } else {
            resource
        };
        let allows = |it: &Statement| it.allows && it.applies(action, resource, values);
        !self.is_denied(action, resource, values)
            && self.policies.iter().all(|policy| policy.iter().any(allows))
    }

    pub fn is_denied(&self, action: &str, resource: &str, values: KeyValues<'_>) -> bool {
        self.statements().any(|it| !it.allows && it.applies(action, resource, values))
    }

    /// Whether a policy of a user other than root allows a call of the admin API.
    pub fn administers(&self) -> bool {
        let allows_admin = |statement: &Statement| {
            statement.allows && statement.actions.listed.iter().any(|it| it.starts_with("admin:"))
        };
        !self.policies.is_empty()
            && self.policies.iter().all(|policy| policy.iter().any(allows_admin))
    }
}

impl Element {
    fn parse(statement: &Value, name: &str) -> Self {
        let inverse = Vec::from_iter(strings(&statement[format!("Not{name}")]));
        match inverse.is_empty() {
            true => Self { listed: strings(&statement[name]).collect(), is_inverted: false },
            false => Self { listed: inverse, is_inverted: true },
        }
    }

    fn has(&self, matches: impl Fn(&str) -> bool) -> bool {
        self.listed.iter().any(|listed| matches(listed)) != self.is_inverted
    }
}

impl Statement {
    fn parse(json: &Value) -> Self {
        let mut resources = Element::parse(json, "Resource");
        for arn in &mut resources.listed {
            *arn = arn.trim_start_matches(S3_ARN).to_owned();
        }
        let mut conditions = Vec::new();
        for (operator, keys) in json["Condition"].as_object().into_iter().flatten() {
            for (key, values) in keys.as_object().into_iter().flatten() {
                let (name, tag) = key.split_at(key.find('/').unwrap_or(key.len()));
                conditions.push(Condition {
                    operator: operator.clone(),
                    key: name.to_ascii_lowercase() + tag,
                    values: strings(values).collect(),
                });
            }
        }
        let actions = Element::parse(json, "Action");
        Self { allows: json["Effect"] == "Allow", actions, resources, conditions }
    }

    /// The listed patterns for `BUCKET/KEY`.
    pub fn patterns(&self) -> &[String] {
        &self.resources.listed
    }

    pub fn covers(&self, resource: &str, values: KeyValues<'_>) -> bool {
        self.resources.has(|listed| {
            let listed = substituted(listed, values);
            listed == resource.trim_end_matches('/') || wildcard::matches(&listed, resource)
        })
    }

    fn applies(&self, action: &str, resource: &str, values: KeyValues<'_>) -> bool {
        let names_action = |listed: &str| {
            wildcard::matches(listed, action)
                || (listed == "s3:GetObjectVersion" && action == "s3:GetObject")
        };
        self.actions.has(names_action)
            && self.covers(resource, values)
            && self.conditions.iter().all(|condition| condition.holds(values))
    }
}

impl Condition {
    fn holds(&self, values: KeyValues<'_>) -> bool {
        let found = values(&self.key);
        let (qualifier, operator) = self.operator.split_once(':').unwrap_or(("", &self.operator));
        let any_listed = |test: &dyn Fn(&str) -> bool| {
            self.values.iter().any(|listed| test(&substituted(listed, values)))
        };
        if operator == "Null" {
            return any_listed(&|listed| (listed == "true") == found.is_empty());
        }
        if let Some(order) = operator.strip_prefix("Numeric").or(operator.strip_prefix("Date")) {
            let Some(value) = found.first() else { return order.ends_with("IfExists") };
            return any_listed(&|listed| is_in_order(order, value, listed));
        }
        let positive = operator.replace("Not", "");
        let passes = |value: &String| any_listed(&|listed| is_match(&positive, listed, value));
        let is_matched = match qualifier {
            "ForAllValues" => found.iter().all(passes),
            _ => found.iter().any(passes),
        };
        // The negation applies to the whole test, and not to each value as at AWS.
        is_matched != operator.contains("Not")
    }
}

fn is_in_order(order: &str, value: &str, listed: &str) -> bool {
    let Some((value, listed)) = number(value).zip(number(listed)) else { return false };
    match order.trim_end_matches("IfExists") {
        "Equals" => value == listed,
        "NotEquals" => value != listed,
        "LessThan" => value < listed,
        "LessThanEquals" => value <= listed,
        "GreaterThan" => value > listed,
        _ => value >= listed,
    }
}

fn is_match(operator: &str, listed: &str, value: &str) -> bool {
    match operator {
        "StringLike" => wildcard::matches(listed, value),
        "StringEqualsIgnoreCase" | "Bool" => listed.to_lowercase() == value.to_lowercase(),
        "IpAddress" => {
            let pair = CidrRange::parse(listed).zip(value.parse().ok());
            pair.is_some_and(|(range, address)| range.contains(address))
        }
        _ => listed == value,
    }
}
