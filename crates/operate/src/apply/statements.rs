//! Compares and combines policies statement by statement.

use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The statements of a policy in JSON. No policy has none.
#[derive(Clone, Default)]
pub struct Statements {
    /// The members other than `Statement`.
    head: Map<String, Value>,
    items: Vec<Value>,
}

impl Statements {
    /// Returns `None` for a text that is no policy.
    pub fn parse(text: Option<&str>) -> Option<Self> {
        let Some(text) = text else { return Some(Self::default()) };
        let mut head: Map<String, Value> = serde_json::from_str(text).ok()?;
        let items = match head.remove("Statement")? {
            Value::Array(items) => items,
            single => vec![single],
        };
        Some(Self { head, items })
    }

    /// The policy; `None` without statements.
    pub fn text(&self) -> Option<String> {
        let mut policy = self.head.clone();
        policy.insert("Statement".to_owned(), self.items.clone().into());
        (!self.items.is_empty()).then(|| Value::Object(policy).to_string())
    }

    pub fn has_deny(&self) -> bool {
        self.items.iter().any(is_deny)
    }

    /// Whether these statements have an Allow that `other` lacks.
    pub fn adds_allow_to(&self, other: &Self) -> bool {
        self.items.iter().any(|item| !is_deny(item) && !other.contains(item))
    }

    /// Whether these statements have a Deny that `other` lacks.
    pub fn adds_deny_to(&self, other: &Self) -> bool {
        self.items.iter().any(|item| is_deny(item) && !other.contains(item))
    }

    /// Adds the Denies of `other`. Returns `None` if they would change their meaning: `Version` decides whether `${..}`
    /// is a variable.
    pub fn with_denies_of(mut self, other: &Self) -> Option<Self> {
        if self.items.is_empty() {
            self.head = other.head.clone();
        }
        let has_same_version = self.head.get("Version") == other.head.get("Version");
        for deny in other.items.iter().filter(|item| is_deny(item)) {
            if self.contains(deny) {
                continue;
            }
            if !has_same_version && deny.to_string().contains("${") {
                return None;
            }
            self.push(deny);
        }
        Some(self)
    }

    /// Keeps the Denies, and of the Allows only what `other` allows too.
    pub fn within(&self, other: &Self) -> Self {
        let mut common = Self { head: self.head.clone(), items: Vec::new() };
        for item in &self.items {
            if is_deny(item) || other.contains(item) {
                common.push(item);
                continue;
            }
            for shared in other.items.iter().filter_map(|other| intersection(item, other)) {
                if !common.contains(&shared) {
                    common.push(&shared);
                }
            }
        }
        common
    }

    /// The text for a place that needs a statement. Without any, the first of `former` stands in, made to match nothing.
    pub fn text_or_void(&self, former: &Self) -> Option<String> {
        self.text().or_else(|| {
            let mut void = former.items.first()?.clone();
            let conditions = void.as_object_mut()?.entry("Condition").or_insert(json!({}));
            let never = json!({ "aws:CurrentTime": "2000-01-01T00:00:00Z" });
            conditions.as_object_mut()?.insert("DateLessThan".to_owned(), never);
            Self { head: former.head.clone(), items: vec![void] }.text()
        })
    }

    /// Drops the Allows with this `Sid`, and returns whether there was one.
    pub fn remove_allow(&mut self, sid: &str) -> bool {
        let before = self.items.len();
        self.items.retain(|item| is_deny(item) || item["Sid"] != sid);
        self.items.len() < before
    }

    /// Appends a statement, without its `Sid` if that is taken.
    fn push(&mut self, statement: &Value) {
        let mut statement = statement.clone();
        let is_taken = self.items.iter().any(|item| item["Sid"] == statement["Sid"]);
        if is_taken && let Some(members) = statement.as_object_mut() {
            members.remove("Sid");
        }
        self.items.push(statement);
    }

    fn contains(&self, statement: &Value) -> bool {
        let wanted = meaning(statement);
        self.items.iter().any(|item| meaning(item) == wanted)
    }
}

fn is_deny(statement: &Value) -> bool {
    statement["Effect"] == "Deny"
}

/// The statement with the actions and resources that both plainly have, if the two differ in nothing else.
fn intersection(one: &Value, other: &Value) -> Option<Value> {
    const LISTS: [&str; 2] = ["Action", "Resource"];
    let rest = |statement: &Value| {
        let mut members = statement.as_object().cloned().unwrap_or_default();
        members.retain(|name, _| !LISTS.contains(&name.as_str()));
        meaning(&Value::Object(members))
    };
    if rest(one) != rest(other) {
        return None;
    }
    let mut shared = one.clone();
    for name in LISTS.into_iter().filter(|name| one.get(*name).is_some()) {
        let mut patterns = covered(&one[name], &other[name]);
        patterns.extend(covered(&other[name], &one[name]));
        if patterns.is_empty() {
            return None;
        }
        shared[name] = json!(patterns);
    }
    Some(shared)
}

/// The patterns of `narrow` that equal one of `wide`, or begin with the text before its final `*`.
fn covered<'a>(narrow: &'a Value, wide: &Value) -> BTreeSet<&'a str> {
    let wide = patterns(wide);
    let is_covered = |text: &&str| {
        wide.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => text.starts_with(prefix),
            None => text == pattern,
        })
    };
    patterns(narrow).into_iter().filter(is_covered).collect()
}

fn patterns(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
        single => Vec::from_iter(single.as_str()),
    }
}

/// A value without the differences that tools introduce: a `Sid`, the order of lists, and lists of one.
fn meaning(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            let relevant = members.iter().filter(|(name, _)| *name != "Sid");
            Value::Object(relevant.map(|(name, member)| (name.clone(), meaning(member))).collect())
        }
        Value::Array(items) if items.len() == 1 => meaning(&items[0]),
        Value::Array(items) => {
            let mut items = items.clone();
            items.sort_by_cached_key(Value::to_string);
            Value::Array(items)
        }
        other => other.clone(),
    }
}
