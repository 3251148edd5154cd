//! A bucket's lifecycle rules. Of several expiry times, the earliest wins. Times are microseconds since 1970.

use super::{
    day::LifecycleDay,
    rule::{Expiration, LifecycleRule},
    transition::{MinimumSize, Transition},
};
use crate::{
    Result, rule_id,
    storage_class::{self, STANDARD},
    time,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::{PolicyName, Tags, Versioning};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Deserialize, Serialize};

const MAX_RULES: usize = 1000;

/// The characters of a rule's id that are escaped in headers.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'"').add(b'%').add(b'\\');

/// The lifecycle rules of a bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LifecycleConfig {
    rules: Vec<LifecycleRule>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    minimum_size: Option<MinimumSize>,
}

impl LifecycleConfig {
    /// Reads the body of PutBucketLifecycleConfiguration.
    pub fn from_xml(root: &XmlElement) -> Result<Self> {
        // Some SDKs name the root after its type in AWS's model.
        let root =
            root.named("BucketLifecycleConfiguration").or(root.named("LifecycleConfiguration"))?;
        let rules = &root.only(&["Rule"])?.children;
        if !(1..=MAX_RULES).contains(&rules.len()) {
            return Err(malformed(format_args!("it must have 1 to {MAX_RULES} <Rule> elements")));
        }
        let mut rules = rules.iter().map(LifecycleRule::read).collect::<Result<Vec<_>>>()?;
        rule_id::validate_and_fill(rules.iter_mut().map(|rule| &mut rule.id))?;
        Ok(Self { rules, minimum_size: None })
    }

    /// Applies the value of `x-amz-transition-default-minimum-object-size`. Without it, objects of any size move.
    pub fn set_minimum_size(&mut self, text: &str) -> Result<()> {
        if self.minimum_size() != Some(text) {
            self.minimum_size = Some(MinimumSize::parse(text)?);
        }
        Ok(())
    }

    /// The value of `x-amz-transition-default-minimum-object-size` in responses. Rules without transitions report
    /// AWS's default: Terraform's provider sends it with every configuration, and compares it with the response.
    pub fn minimum_size(&self) -> Option<&'static str> {
        let default = (!self.has_transitions()).then_some(MinimumSize::AllClasses);
        self.minimum_size.or(default).map(MinimumSize::name)
    }

    /// Takes over the minimum size of the `previous` rules, unless these have their own. XML cannot express it.
    pub fn keep_minimum_size(&mut self, previous: &Self) {
        self.minimum_size = self.minimum_size.or(previous.minimum_size);
    }

    /// Whether a rule has transitions, even a disabled one.
    pub fn has_transitions(&self) -> bool {
        self.rules.iter().any(|rule| !rule.transitions.is_empty())
    }

    /// Rejects transitions that a cluster with these policies cannot apply.
    pub fn check_transitions(&self, policies: &[PolicyName]) -> Result<()> {
        for Transition { class, .. } in self.rules.iter().flat_map(|rule| &rule.transitions) {
            if class.as_str() != STANDARD && !policies.contains(class) {
                return Err(storage_class::undefined(class.as_str(), policies.iter()));
            }
        }
        Ok(())
    }

    /// The storage policies to which enabled rules move versions, apart from the bucket's own.
    pub fn transition_policies(&self) -> impl Iterator<Item = &PolicyName> {
        let classes = self.enabled().flat_map(|rule| &rule.transitions).map(|it| &it.class);
        classes.filter(|class| class.as_str() != STANDARD)
    }

    /// Why the rules for old versions have no effect in a bucket with this versioning, if they have none.
    pub fn lacks_versions(&self, versioning: Versioning) -> Option<&'static str> {
        let expects_versions = self.enabled().any(|rule| rule.noncurrent.is_some());
        (expects_versions && !versioning.has_ids()).then_some(
            "the bucket keeps no versions, so deleted and replaced objects are gone at once, \
             whatever the rules say about old versions",
        )
    }

    /// The highest `NewerNoncurrentVersions` of the enabled rules, or 0.
    pub(super) fn most_newer_versions(&self) -> u32 {
        let expirations = self.enabled().filter_map(|rule| rule.noncurrent?.newer);
        let transitions = self.enabled().flat_map(|rule| &rule.transitions);
        expirations.chain(transitions.filter_map(|it| it.newer)).max().unwrap_or(0)
    }

    /// Whether an enabled rule deletes versions or delete markers.
    pub fn expires_versions(&self) -> bool {
        self.enabled().any(LifecycleRule::expires_versions)
    }

    /// Whether these rules certainly delete no object or version earlier than `current` does.
    pub fn only_relaxes(&self, current: &Self) -> bool {
        let is_relaxed = |new: &LifecycleRule, old: &LifecycleRule| {
            let expires_later = match (new.expiration, old.expiration) {
                (Some(Expiration::Days(new)), Some(Expiration::Days(old))) => new >= old,
                (Some(Expiration::Date(new)), Some(Expiration::Date(old))) => new >= old,
                (new, old) => new.is_none() || new == old,
            };
            let keeps_versions = new.noncurrent.is_none_or(|new| {
                old.noncurrent.is_some_and(|old| new.days >= old.days && new.newer >= old.newer)
            });
            !old.disabled && new.filter == old.filter && expires_later && keeps_versions
        };
        let mut expiring = self.enabled().filter(|rule| rule.expires_versions());
        expiring.all(|new| current.rules.iter().any(|old| is_relaxed(new, old)))
    }

    /// The response to GetBucketLifecycleConfiguration.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("LifecycleConfiguration");
        for rule in &self.rules {
            xml.element("Rule", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// The value of `x-amz-expiration` for a current version.
    pub fn expiration(&self, key: &str, size: u64, tags: &Tags, modified: u64) -> Option<String> {
        let (date, id) = to_header_values(self.current_expiry(
            key,
            Some((Some(size), tags)),
            modified,
            LifecycleDay::REAL,
        )?);
        Some(format!("expiry-date=\"{date}\", rule-id=\"{id}\""))
    }

    /// The values of `x-amz-abort-date` and `x-amz-abort-rule-id` for an open upload.
    pub fn abort_headers(&self, key: &str, created: u64) -> Option<(String, String)> {
        self.upload_expiry(key, created, LifecycleDay::REAL).map(to_header_values)
    }

    /// When an open upload is aborted, and the id of the rule.
    pub fn upload_expiry(&self, key: &str, created: u64, day: LifecycleDay) -> Option<(u64, &str)> {
        self.earliest(key, None, |rule| Some(day.midnight_after(created, rule.abort_days?)))
    }

    /// When a current version expires, and the id of the rule. `size_and_tags` is `None` for a delete marker that is
    /// its object's only entry.
    pub(super) fn current_expiry(
        &self,
        key: &str,
        size_and_tags: Option<(Option<u64>, &Tags)>,
        modified: u64,
        day: LifecycleDay,
    ) -> Option<(u64, &str)> {
        self.earliest(key, size_and_tags, |rule| match rule.expiration? {
            Expiration::Days(days) => Some(day.midnight_after(modified, days)),
            Expiration::Date(date) => Some(date),
            Expiration::Markers(markers) => {
                (markers && size_and_tags.is_none()).then_some(modified)
            }
        })
    }

    /// The earliest `expiry` of the rules that match, and the id of its rule.
    pub(super) fn earliest(
        &self,
        key: &str,
        size_and_tags: Option<(Option<u64>, &Tags)>,
        expiry: impl Fn(&LifecycleRule) -> Option<u64>,
    ) -> Option<(u64, &str)> {
        let matching = self.enabled().filter(|rule| rule.filter.matches(key, size_and_tags));
        matching.filter_map(|rule| Some((expiry(rule)?, rule.id.as_str()))).min()
    }

    /// The transitions of the rules that match a version, whether due or not.
    pub(super) fn transitions(
        &self,
        key: &str,
        size: Option<u64>,
        tags: &Tags,
    ) -> impl Iterator<Item = &Transition> {
        let matching = self.enabled().filter(move |rule| {
            !rule.transitions.is_empty() && rule.filter.matches(key, Some((size, tags)))
        });
        matching.flat_map(move |rule| {
            let minimum = self.minimum_size.filter(|_| !rule.filter.has_sizes());
            rule.transitions.iter().filter(move |transition| {
                minimum.is_none_or(|minimum| minimum.allows(size, &transition.class))
            })
        })
    }

    /// The prefix of each enabled rule.
    pub fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.enabled().map(|rule| rule.filter.prefix())
    }

    /// The prefixes of all keys whose versions can expire or move. They are sorted, and share no key.
    pub fn prefixes_of_versions(&self) -> Vec<&str> {
        disjoint_prefixes(self.enabled().filter(|rule| rule.acts_on_versions()))
    }

    /// The same for the keys whose open uploads can be aborted.
    pub fn prefixes_of_uploads(&self) -> Vec<&str> {
        disjoint_prefixes(self.enabled().filter(|rule| rule.abort_days.is_some()))
    }

    /// The common prefix of [`Self::prefixes_of_versions`]; `None` if there are none.
    pub fn prefix_of_versions(&self) -> Option<&str> {
        common_prefix(self.prefixes_of_versions())
    }

    /// The common prefix of [`Self::prefixes_of_uploads`]; `None` if there are none.
    pub fn prefix_of_uploads(&self) -> Option<&str> {
        common_prefix(self.prefixes_of_uploads())
    }

    /// Whether a rule filters by tags.
    pub fn needs_tags(&self) -> bool {
        self.enabled().any(|rule| rule.filter.has_tags())
    }

    /// Whether a rule filters by size.
    pub fn needs_sizes(&self) -> bool {
        self.enabled().any(|rule| rule.filter.has_sizes())
    }

    /// The enabled rules whose prefix matches a key.
    pub(super) fn for_key(&self, key: &str) -> Self {
        let matching = self.enabled().filter(|rule| key.starts_with(rule.filter.prefix()));
        Self { rules: matching.cloned().collect(), minimum_size: self.minimum_size }
    }

    fn enabled(&self) -> impl Iterator<Item = &LifecycleRule> {
        self.rules.iter().filter(|rule| !rule.disabled)
    }
}

fn to_header_values((expiry, id): (u64, &str)) -> (String, String) {
    (time::http(time::seconds(expiry)).to_string(), utf8_percent_encode(id, ESCAPED).to_string())
}

fn disjoint_prefixes<'a>(rules: impl Iterator<Item = &'a LifecycleRule>) -> Vec<&'a str> {
    let mut prefixes = Vec::from_iter(rules.map(|rule| rule.filter.prefix()));
    prefixes.sort_unstable();
    prefixes.dedup_by(|later, kept| later.starts_with(*kept));
    prefixes
}

fn common_prefix(prefixes: Vec<&str>) -> Option<&str> {
    prefixes.into_iter().reduce(|one, other| {
        let same = one.chars().zip(other.chars()).take_while(|(a, b)| a == b);
        &one[..same.map(|(a, _)| a.len_utf8()).sum()]
    })
}
