//! What a line of the audit log says.

use model::UserName;
use std::{fmt::Write, net::IpAddr};

/// Longer values are cut. No valid name is that long.
const MAX_VALUE_BYTES: usize = 2048;

/// The part of an unknown key ID that may be logged: it could be a secret key in the wrong field.
pub fn without_secret(id: &str) -> Option<String> {
    const MIN_SECRET_BYTES: usize = 8;
    const GENERATED_ID_BYTES: usize = 20;
    const GENERATED_SECRET_BYTES: usize = 40;
    const SHOWN_BYTES: usize = 4;
    let is_in_capitals = id.starts_with(|first: char| first.is_ascii_uppercase())
        && !id.contains(|letter: char| letter.is_ascii_lowercase());
    match id.len() {
        ..MIN_SECRET_BYTES => Some(id.to_owned()),
        MIN_SECRET_BYTES..=GENERATED_ID_BYTES if is_in_capitals => Some(id.to_owned()),
        MIN_SECRET_BYTES..GENERATED_SECRET_BYTES => Some(format!("{id:.SHOWN_BYTES$}...")),
        _ => None,
    }
}

/// The class of an action, which decides whether it is logged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    /// Changes nothing.
    #[default]
    Read,
    /// Any change that is not of another kind.
    Change,
    /// Deletes data.
    Deletion,
    /// Changes who may do what.
    Rights,
    /// Exchanges one credential for another.
    Login,
}

impl Kind {
    /// The kind of an action such as `s3:DeleteObject`. An unknown action is a change.
    pub fn of(action: &str) -> Self {
        const READS: &[&str] = &["Get", "List", "Head", "Show", "Locate", "Resolve", "Check"];
        const RIGHTS: &[&str] =
            &["Acl", "BucketPolicy", "PublicAccess", "Ownership", "User", "Key", "Identity"];
        const DELETIONS: &[&str] = &["Delete", "Remove", "Purge", "Flush", "Truncate", "Drain"];
        let (service, name) = action.split_once(':').unwrap_or(("", action));
        let begins = |verbs: &[&str]| verbs.iter().any(|verb| name.starts_with(verb));
        match (service, name) {
            (_, "GetObject" | "GetCallerIdentity" | "Decrypt" | "GenerateDataKey") => Self::Read,
            (_, "PutObject") => Self::Change,
            ("sts", _) | (_, "Login" | "Logout") => Self::Login,
            _ if begins(READS) => Self::Read,
            ("iam" | "kms", _) => Self::Rights,
            _ if RIGHTS.iter().any(|noun| name.contains(noun)) => Self::Rights,
            _ if begins(DELETIONS) => Self::Deletion,
            _ => Self::Change,
        }
    }
}

/// How a request ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Outcome {
    /// Done.
    #[default]
    Ok,
    /// Rejected by authentication, authorization or a limit.
    Denied,
    /// Allowed, but certainly not done.
    Failed,
    /// Allowed, and perhaps done.
    Unknown,
}

impl Outcome {
    fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Denied => "denied",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }
}

/// An action and its outcome. No field may hold a secret.
#[derive(Debug, Clone, Copy, Default)]
pub struct Event<'a> {
    /// The class of the action.
    pub kind: Kind,
    /// How the action ended.
    pub outcome: Outcome,
    /// The API, or the background work that acted.
    pub api: &'a str,
    /// The action, such as `s3:DeleteObject`.
    pub action: &'a str,
    /// The id of the request, as in the access log.
    pub request: Option<&'a str>,
    /// The caller.
    pub user: Option<&'a UserName>,
    /// The caller's access key ID.
    pub key: Option<&'a str>,
    /// Who obtained the caller's session, or `cluster secret`.
    pub subject: Option<&'a str>,
    /// The caller's address.
    pub source: Option<IpAddr>,
    /// The account acted on.
    pub account: Option<&'a str>,
    /// The bucket acted on.
    pub bucket: Option<&'a str>,
    /// The object acted on.
    pub object: Option<&'a str>,
    /// The version that was written or deleted.
    pub version: Option<&'a str>,
    /// What else was acted on, such as a user, a policy or a volume, and the values that were set.
    pub target: Option<&'a str>,
    /// The cause of a rejection or failure.
    pub reason: Option<&'a str>,
}

impl Event<'_> {
    /// Appends the fields in JSON, each after a comma. `count` is the number of events that the line stands for.
    pub(crate) fn write_fields(&self, count: Option<u64>, line: &mut String) {
        let user = self.user.map(UserName::to_string);
        let source = self.source.map(|address| address.to_string());
        for (name, value) in [
            ("request", self.request),
            ("api", Some(self.api)),
            ("user", user.as_deref()),
            ("key", self.key),
            ("subject", self.subject),
            ("source", source.as_deref()),
            ("action", Some(self.action)),
            ("account", self.account),
            ("bucket", self.bucket),
            ("object", self.object),
            ("version", self.version),
            ("target", self.target),
            ("result", Some(self.outcome.name())),
            ("reason", self.reason),
        ] {
            if let Some(value) = bounded(value) {
                write_field(name, value, line);
            }
        }
        if let Some(count) = count {
            let _ = write!(line, ",\"count\":{count}");
        }
    }

    /// Writes the event to the ordinary log.
    pub(crate) fn trace(&self, count: Option<u64>) {
        tracing::info!(
            target: "audit",
            request = bounded(self.request),
            api = bounded(Some(self.api)),
            user = self.user.map(UserName::to_string),
            key = bounded(self.key),
            subject = bounded(self.subject),
            source = self.source.map(display),
            action = bounded(Some(self.action)),
            account = bounded(self.account),
            bucket = bounded(self.bucket),
            object = bounded(self.object),
            version = bounded(self.version),
            "target" = bounded(self.target),
            result = self.outcome.name(),
            reason = bounded(self.reason),
            count,
        );
    }
}

fn bounded(value: Option<&str>) -> Option<&str> {
    let value = value.filter(|value| !value.is_empty())?;
    Some(&value[..value.floor_char_boundary(MAX_VALUE_BYTES)])
}

/// Appends `,"name":"value"`.
pub(crate) fn write_field(name: &str, value: &str, line: &mut String) {
    if value.bytes().all(|byte| matches!(byte, b' ' | b'!' | b'#'..=b'[' | b']'..=b'~')) {
        line.extend([",\"", name, "\":\"", value, "\""]);
    } else {
        let quoted = serde_json::Value::from(value).to_string();
        line.extend([",\"", name, "\":", &logging::printable_json(&quoted)]);
    }
}
