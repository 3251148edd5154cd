//! Compares and combines policies statement by statement.

use serde_json::{Map, Value};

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
            let mut deny = deny.clone();
            if self.items.iter().any(|item| item["Sid"] == deny["Sid"]) {
                deny.as_object_mut()?.remove("Sid");
            }
            self.items.push(deny);
        }
        Some(self)
    }

    /// Drops the Allows that `other` lacks.
    pub fn within(mut self, other: &Self) -> Self {
        self.items.retain(|item| is_deny(item) || other.contains(item));
        self
    }

    /// Drops the Allows with this `Sid`, and returns whether there was one.
    pub fn remove_allow(&mut self, sid: &str) -> bool {
        let before = self.items.len();
        self.items.retain(|item| is_deny(item) || item["Sid"] != sid);
        self.items.len() < before
    }

    fn contains(&self, statement: &Value) -> bool {
        let wanted = meaning(statement);
        self.items.iter().any(|item| meaning(item) == wanted)
    }
}

fn is_deny(statement: &Value) -> bool {
    statement["Effect"] == "Deny"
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
