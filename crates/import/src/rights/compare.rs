//! Compares what a caller may do at MinIO and in Cairn, over the buckets, objects and conditions that its policies name.

use super::{
    calls::{CALLS, Call, Scope},
    minio::{self, Statement},
    names::BucketNames,
    pattern::{self, examples},
    request::{AtCairn, Request},
    samples::Samples,
};
use jiff::Timestamp;
use model::{ContainerName, wildcard};
use s3::route::check_bucket_name;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of requests that are tried for one caller. Ordinary policies take a few hundred.
const MAX_REQUESTS: usize = 1_000_000;

/// Maximum number of buckets that a text names.
const MAX_NAMED: usize = 3;

/// Stands for the buckets that a pattern matches and that do not exist.
const NEW_BUCKETS: &str = "new buckets";

/// The calls that reveal nothing of a bucket but its name.
const HARMLESS: [&str; 2] = ["s3:CreateBucket", "s3:GetBucketLocation"];

/// The calls that are decided differently, each with the buckets in which they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Changes {
    /// What only Cairn allows.
    pub gains: Calls,
    /// What only MinIO allows.
    pub losses: Calls,
}

pub type Calls = BTreeMap<String, BTreeSet<String>>;

/// Like `s3:GetObject, s3:PutObject in docs; s3:ListBucket in logs`.
pub fn describe(calls: &Calls) -> String {
    let mut by_place = BTreeMap::<_, Vec<&str>>::new();
    for (call, buckets) in calls {
        by_place.entry(buckets).or_default().push(call);
    }
    let texts = by_place.into_iter().map(|(buckets, calls)| match buckets.is_empty() {
        true => calls.join(", "),
        false => format!("{} in {}", calls.join(", "), some_of(buckets)),
    });
    texts.collect::<Vec<_>>().join("; ")
}

/// The first few names, and the number of the others.
fn some_of(names: &BTreeSet<String>) -> String {
    let named = Vec::from_iter(names.iter().take(MAX_NAMED).map(String::as_str)).join(", ");
    match names.len().saturating_sub(MAX_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// One caller at both stores.
pub struct Comparison<'a> {
    pub minio: &'a minio::Caller,
    pub cairn: &'a AtCairn,
    /// The statements of Cairn's policies. Only their resources are used.
    pub translated: &'a [Statement],
    pub names: &'a BucketNames,
}

/// Buckets that no policy tells apart.
struct Place {
    /// The first bucket's name at MinIO; `None` if it exists only in Cairn.
    old: Option<String>,
    new: ContainerName,
    keys: BTreeSet<String>,
    labels: BTreeSet<String>,
}

impl Comparison<'_> {
    /// The changes in all buckets, or in the one with this name at MinIO. Fails if there are too many cases.
    pub fn run(&self, only: Option<&str>) -> Result<Changes, String> {
        let mut changes = Changes::default();
        let mut requests = 0;
        if only.is_none() {
            self.try_resource(None, "", &mut changes);
        }
        let places = self.places(only);
        for place in &places {
            for key in &place.keys {
                requests += self.try_resource(Some(place), key, &mut changes);
                if requests > MAX_REQUESTS {
                    return Err("its policies have too many cases to compare".into());
                }
            }
        }
        let all = BTreeSet::from_iter(places.into_iter().flat_map(|place| place.labels));
        for buckets in changes.gains.values_mut().chain(changes.losses.values_mut()) {
            if all.len() > 1 && *buckets == all {
                *buckets = BTreeSet::from(["all buckets".to_owned()]);
            }
        }
        Ok(changes)
    }

    fn variables(&self, key: &str) -> Vec<String> {
        Vec::from_iter(match key {
            "aws:username" | "aws:userid" => Some(self.minio.user.clone()),
            "aws:principaltype" => Some(self.minio.principal_type.to_owned()),
            _ => None,
        })
    }

    fn patterns<'s>(&self, statements: impl Iterator<Item = &'s Statement>) -> BTreeSet<String> {
        let patterns = statements.flat_map(Statement::patterns);
        patterns.map(|pattern| minio::substituted(pattern, &|key| self.variables(key))).collect()
    }

    fn places(&self, only: Option<&str>) -> Vec<Place> {
        let at_minio = self.patterns(self.minio.statements());
        let at_cairn = self.patterns(self.translated.iter());
        let mut buckets = Vec::new();
        if let Some(old) = only {
            let new = self.names.new_name(old);
            buckets.push((Some(old.to_owned()), new.clone(), new));
        } else {
            for (old, new) in &self.names.imported {
                buckets.push((Some(old.clone()), new.clone(), new.clone()));
            }
            for name in &self.names.foreign {
                buckets.push((None, name.clone(), name.clone()));
            }
            for name in &self.names.newer {
                buckets.push((Some(name.clone()), name.clone(), name.clone()));
            }
            let starts = at_minio.iter().filter_map(|pattern| pattern.split('/').next());
            for name in starts.chain(["*"]).flat_map(examples) {
                if check_bucket_name(&name).is_ok() && !self.names.is_taken(&name) {
                    buckets.push((Some(name.clone()), name, NEW_BUCKETS.to_owned()));
                }
            }
        }
        let mut places = BTreeMap::new();
        for (old, new, label) in buckets {
            let Ok(name) = new.parse() else { continue };
            let before = old.as_deref().map(|old| matched_in(&at_minio, old));
            let after = matched_in(&at_cairn, &new);
            let patterns = before.iter().flatten().chain(&after).flat_map(|(_, keys)| keys);
            // The empty key stands for the bucket.
            let keys = patterns.copied().chain(["*"]).flat_map(examples).collect();
            let place = Place { old, new: name, keys, labels: BTreeSet::new() };
            places.entry((before, after)).or_insert(place).labels.insert(label);
        }
        places.into_values().collect()
    }

    /// Tries each call on the account, a bucket or an object, and returns the number of requests.
    fn try_resource(&self, place: Option<&Place>, key: &str, changes: &mut Changes) -> usize {
        let old = place.map_or(Some(""), |place| place.old.as_deref());
        let name = old.or(place.map(|place| place.new.as_str())).unwrap_or_default();
        let path = format!("{name}/{key}");
        let variables = |key: &str| self.variables(key);
        // After a rename, a statement may cover other resources than at MinIO.
        let is_renamed = place.is_some_and(|place| place.new.as_str() != name);
        let is_relevant = |statement: &&Statement| {
            let covers = |path: &str| statement.covers(path, &variables);
            is_renamed || covers(&path) || covers(name) || covers(&format!("{name}/"))
        };
        let relevant = Vec::from_iter(self.minio.statements().filter(is_relevant));
        let samples =
            Samples::new(&relevant, &variables, Timestamp::now().as_second().unsigned_abs());
        let fits = |call: &&Call| match call.scope {
            Scope::Account => place.is_none(),
            _ if old.is_none() && HARMLESS.contains(&call.name.as_str()) => false,
            Scope::Bucket => place.is_some() && key.is_empty(),
            Scope::Object | Scope::Version => !key.is_empty(),
        };
        let rename = |old: &str| self.names.new_name(old);
        let mut requests = 0;
        for call in CALLS.iter().filter(fits) {
            for facts in samples.for_call(call, &path) {
                requests += 1;
                let request = Request { call, key, facts: &facts };
                let before = old.is_some_and(|old| request.is_allowed_at_minio(self.minio, old));
                let bucket = place.map(|place| &place.new);
                let changed = match request.is_allowed_at_cairn(self.cairn, bucket, &rename) {
                    true if !before => &mut changes.gains,
                    false if before => &mut changes.losses,
                    _ => continue,
                };
                let name = if old.is_some() { &call.name } else { "access to other data" };
                let labels = place.into_iter().flat_map(|place| &place.labels);
                changed.entry(name.to_owned()).or_default().extend(labels.cloned());
            }
        }
        requests
    }
}

/// For each pattern, whether it matches the bucket, and which objects it matches there.
fn matched_in<'a>(patterns: &'a BTreeSet<String>, bucket: &str) -> Vec<(bool, BTreeSet<&'a str>)> {
    let matched = |pattern: &'a String| {
        (wildcard::matches(pattern, bucket), pattern::keys_in(pattern, bucket))
    };
    patterns.iter().map(matched).collect()
}
