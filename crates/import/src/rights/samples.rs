//! Derives from the conditions of policies the requests on which they can decide differently.

use super::{
    calls::Call,
    minio::{self, Condition, KeyValues, Statement},
    pattern::examples,
};
use std::collections::{BTreeMap, BTreeSet};

/// The properties of a request, by the condition key that tests each. Times are seconds since 1970.
pub type Facts = BTreeMap<String, String>;

pub const AUTH_TYPE: &str = "s3:authtype";
pub const COPY_SOURCE: &str = "s3:x-amz-copy-source";
pub const EXISTING_TAG: &str = "s3:existingobjecttag/";
pub const HOLD: &str = "s3:object-lock-legal-hold";
pub const MODE: &str = "s3:object-lock-mode";
pub const NEW_TAG: &str = "s3:requestobjecttag/";
pub const RETAIN_UNTIL: &str = "s3:object-lock-retain-until-date";
pub const SECURE: &str = "aws:securetransport";
pub const SOURCE_IP: &str = "aws:sourceip";
pub const TIME: &str = "aws:currenttime";
pub const VERSION_ID: &str = "s3:versionid";

pub const DAY_SECONDS: u64 = 24 * 3600;

/// A value that no policy is likely to name.
const OTHER: &str = "zqz";

/// Above this number of combinations, the conditions of each statement are varied by themselves.
const MAX_COMBINATIONS: usize = 256;

/// The values to try for each key, besides its default.
type Choices = BTreeMap<String, BTreeSet<String>>;

/// The values that the conditions of some statements tell apart.
pub struct Samples {
    by_statement: Vec<Choices>,
    now: u64,
}

impl Samples {
    pub fn new(statements: &[&Statement], variables: KeyValues<'_>, now: u64) -> Self {
        let choices_of = |statement: &&Statement| {
            let mut choices = Choices::new();
            for condition in &statement.conditions {
                for (key, value) in values_for(condition, variables, now) {
                    choices.entry(key).or_default().insert(value);
                }
            }
            choices
        };
        Self { by_statement: statements.iter().map(choices_of).collect(), now }
    }

    /// The requests to try for a call. A copy's source is `path` by default.
    pub fn for_call(&self, call: &Call, path: &str) -> BTreeSet<Facts> {
        let defaults = [
            (TIME, self.now.to_string()),
            (SOURCE_IP, "203.0.113.77".into()),
            (SECURE, "false".into()),
            ("s3:x-amz-content-sha256", "UNSIGNED-PAYLOAD".into()),
            (VERSION_ID, OTHER.into()),
            (COPY_SOURCE, path.into()),
            (MODE, "GOVERNANCE".into()),
            (RETAIN_UNTIL, (self.now + 30 * DAY_SECONDS).to_string()),
            (HOLD, "ON".into()),
        ];
        let defaults = defaults.into_iter().filter(|(key, _)| call.has_key(key));
        let base = Facts::from_iter(defaults.map(|(key, value)| (key.to_owned(), value)));
        let mut merged = Choices::new();
        for (key, values) in self.by_statement.iter().flatten() {
            if call.has_key(key) {
                merged.entry(key.clone()).or_default().extend(values.iter().cloned());
            }
        }
        let count = merged.values().fold(1usize, |count, it| count.saturating_mul(it.len() + 1));
        if count <= MAX_COMBINATIONS {
            return combinations(&base, &merged, call);
        }
        self.by_statement.iter().flat_map(|choices| combinations(&base, choices, call)).collect()
    }
}

/// Each value occurs at least once, also where the number of combinations is cut.
fn combinations(base: &Facts, choices: &Choices, call: &Call) -> BTreeSet<Facts> {
    let mut all = vec![base.clone()];
    for (key, values) in choices.iter().filter(|(key, _)| call.has_key(key)) {
        let varied = all.len().min((MAX_COMBINATIONS / values.len().max(1)).max(1));
        let latest = all[all.len() - varied..].to_vec();
        for value in values {
            for mut facts in latest.iter().cloned() {
                facts.insert(key.clone(), value.clone());
                all.push(facts);
            }
        }
    }
    all.into_iter().collect()
}

/// The keys and values that meet a condition, and that miss it.
fn values_for(condition: &Condition, variables: KeyValues<'_>, now: u64) -> Vec<(String, String)> {
    let listed = condition.values.iter().map(|value| minio::substituted(value, variables));
    let listed = Vec::from_iter(listed);
    let numbers = || {
        let exact = listed.iter().filter_map(|value| u64::try_from(minio::number(value)?).ok());
        exact.flat_map(|number| [number.saturating_sub(1), number, number + 1])
    };
    let future = || numbers().filter(|time| *time > now).map(|time| time.to_string()).collect();
    let texts = || listed.iter().flat_map(|value| examples(value)).chain([OTHER.to_owned()]);
    let present = || texts().filter(|text| !text.is_empty());
    let (key, values): (&str, Vec<String>) = match condition.key.as_str() {
        "aws:username" | "aws:userid" | "aws:principaltype" | "aws:groups" => return Vec::new(),
        key if !key.starts_with("aws:") && !key.starts_with("s3:") => return Vec::new(),
        "s3:requestobjecttagkeys" => {
            return present().map(|tag| (format!("{NEW_TAG}{tag}"), OTHER.to_owned())).collect();
        }
        // MinIO takes the tags of a request for those of the object, and the reverse.
        key if key.starts_with(EXISTING_TAG) || key.starts_with(NEW_TAG) => {
            let tag = key.split_once('/').map_or("", |(_, tag)| tag);
            let both = |value: String| {
                [EXISTING_TAG, NEW_TAG].map(|prefix| (format!("{prefix}{tag}"), value.clone()))
            };
            return present().flat_map(both).collect();
        }
        SOURCE_IP => {
            let starts = listed.iter().filter_map(|range| range.split('/').next());
            (SOURCE_IP, starts.map(str::to_owned).collect())
        }
        SECURE => (SECURE, vec!["true".into()]),
        MODE => (MODE, vec!["COMPLIANCE".into()]),
        HOLD => (HOLD, vec!["OFF".into()]),
        AUTH_TYPE | "s3:signatureage" => (AUTH_TYPE, vec!["REST-QUERY-STRING".into()]),
        TIME | "aws:epochtime" => (TIME, future()),
        RETAIN_UNTIL => (RETAIN_UNTIL, future()),
        "s3:object-lock-remaining-retention-days" => {
            let days = numbers().filter(|days| (1..100_000).contains(days));
            (RETAIN_UNTIL, days.map(|days| (now + days * DAY_SECONDS).to_string()).collect())
        }
        key @ "s3:max-keys" => (key, numbers().chain([1000]).map(|it| it.to_string()).collect()),
        key @ ("s3:prefix" | "s3:delimiter") => (key, texts().chain([String::new()]).collect()),
        COPY_SOURCE => {
            let paths = present().map(|source| source.trim_start_matches('/').to_owned());
            let is_object = |path: &String| s3::object::copy::source(path).is_ok();
            (COPY_SOURCE, paths.filter(is_object).collect())
        }
        key => (key, present().collect()),
    };
    values.into_iter().map(|value| (key.to_owned(), value)).collect()
}
