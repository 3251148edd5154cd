//! One statement of a policy.

use super::{
    condition::Condition,
    json::{Json, Members, malformed},
    pattern::{self, Pattern, Steps, Trial},
    principal::{Principal, Verdict},
};
use crate::{
    Result,
    access::{action, request::Request},
};
use model::AccountName;
use std::sync::LazyLock;

const ELEMENTS: [&str; 9] = [
    "Sid",
    "Effect",
    "Principal",
    "NotPrincipal",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Condition",
];

/// The known actions, in small letters.
static ACTIONS: LazyLock<Vec<String>> =
    LazyLock::new(|| action::known().map(|name| name.to_ascii_lowercase()).collect());

/// The parts of the language that a policy uses.
#[derive(Clone, Copy)]
pub struct Dialect {
    pub principals: bool,
    pub variables: bool,
}

/// The values of an element like `Action`, or of `NotAction`.
#[derive(Debug, Clone)]
struct Selection<T> {
    listed: Vec<T>,
    inverted: bool,
}

impl<T> Selection<T> {
    fn parse(
        members: &Members,
        name: &str,
        read: impl Fn(&Json) -> Result<Vec<T>>,
    ) -> Result<Self> {
        match (members.get(name), members.get(&format!("Not{name}"))) {
            (Some(json), None) => Ok(Self { listed: read(json)?, inverted: false }),
            (None, Some(json)) => Ok(Self { listed: read(json)?, inverted: true }),
            _ => Err(malformed(format!("a statement needs either {name} or Not{name}"))),
        }
    }

    fn has(&self, matches: impl Fn(&T) -> bool) -> bool {
        self.listed.iter().any(matches) != self.inverted
    }
}

#[derive(Debug, Clone)]
pub struct Statement {
    allows: bool,
    principals: Selection<Principal>,
    actions: Selection<Vec<u8>>,
    resources: Selection<Pattern>,
    conditions: Vec<Condition>,
}

impl Statement {
    pub fn parse(json: &Json, dialect: Dialect) -> Result<Self> {
        let members = json.only("a statement", &ELEMENTS)?;
        let allows = match members.get("Effect").map(|it| it.text("Effect")).transpose()? {
            Some("Allow") => true,
            Some("Deny") => false,
            _ => return Err(malformed("Effect must be Allow or Deny")),
        };
        let principals = principals(members, dialect)?;
        if allows && principals.inverted {
            return Err(malformed("NotPrincipal goes only with Deny"));
        }
        let resource = |text: &str| resource(text, dialect);
        let conditions = |json| Condition::parse_all(json, dialect.variables);
        Ok(Self {
            allows,
            principals,
            actions: Selection::parse(members, "Action", |it| it.each("Action", action))?,
            resources: Selection::parse(members, "Resource", |it| it.each("Resource", resource))?,
            conditions: members.get("Condition").map(conditions).transpose()?.unwrap_or_default(),
        })
    }

    /// Whether each of its resources can be the bucket or an object in it.
    pub fn is_about(&self, bucket: &str) -> bool {
        let bucket = bucket.as_bytes();
        self.resources.listed.iter().map(Pattern::fixed).all(|(fixed, is_all)| {
            match fixed.strip_prefix(bucket) {
                Some(rest) => matches!(rest, [] | [b'/', ..]),
                None => !is_all && bucket.starts_with(fixed),
            }
        })
    }

    pub fn is_public(&self) -> bool {
        self.allows
            && self.principals.listed.contains(&Principal::Everybody)
            && !self.conditions.iter().any(Condition::fixes_callers)
    }

    pub fn allows_outsiders(&self, owner: &AccountName) -> bool {
        self.allows && !self.principals.listed.iter().all(|it| it.is_within(owner))
    }

    /// Its verdict on an `action`, given in small letters.
    pub fn judge(&self, trial: &Trial<'_>, action: &str, resource: &str) -> Verdict {
        let verdict = self.verdict_on_caller(trial.request);
        let applies = verdict != Verdict::Silent
            && self.actions.has(|it| pattern::matches(it, action, &trial.steps))
            && self.resources.has(|it| it.matches(trial, resource))
            // A condition that the start of the upload has met counts in the caller's favour.
            && self.conditions.iter().all(|it| it.holds(trial).unwrap_or(self.allows));
        if applies { verdict } else { Verdict::Silent }
    }

    fn verdict_on_caller(&self, request: &Request<'_>) -> Verdict {
        let verdict = match self.allows {
            true => self.principals.listed.iter().map(|it| it.admits(request)).max(),
            false => {
                self.principals.has(|it| it.admits(request).allows()).then_some(Verdict::Denies)
            }
        };
        verdict.unwrap_or(Verdict::Silent)
    }
}

fn principals(members: &Members, dialect: Dialect) -> Result<Selection<Principal>> {
    if dialect.principals {
        return Selection::parse(members, "Principal", Principal::parse_all);
    }
    if members.keys().any(|name| name.ends_with("Principal")) {
        return Err(malformed("the policy of an access key names no Principal"));
    }
    Ok(Selection { listed: vec![Principal::Everybody], inverted: false })
}

fn action(text: &str) -> Result<Vec<u8>> {
    let wild = pattern::wild(&text.to_ascii_lowercase());
    match ACTIONS.iter().any(|known| pattern::matches(&wild, known, &Steps::default())) {
        true => Ok(wild),
        false => Err(malformed(format!("{text:?} is no action of S3"))),
    }
}

fn resource(text: &str, dialect: Dialect) -> Result<Pattern> {
    let name = ["arn:aws:s3:::", "arn:aws:s3:*:*:"].iter().find_map(|arn| text.strip_prefix(arn));
    match name.or((text == "*").then_some(text)).filter(|name| !name.is_empty()) {
        Some(name) => Pattern::parse(name, true, dialect.variables),
        None => Err(malformed(format!("{text:?} is no resource; use arn:aws:s3:::BUCKET/KEY"))),
    }
}
