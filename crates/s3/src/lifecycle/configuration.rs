//! The rules of a bucket together. Where several apply, the earliest time wins. Times are
//! microseconds since 1970.

use super::{
    day::Day,
    rule::{Expiration, Rule},
};
use crate::{
    Result, rule_id, time,
    xml::{Element, Writer, malformed},
};
use model::Tags;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Deserialize, Serialize};

const MOST_RULES: usize = 1000;

/// The characters of a rule's id that are escaped in headers.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'"').add(b'%').add(b'\\');

/// The lifecycle rules of a bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    rules: Vec<Rule>,
}

impl Configuration {
    /// Reads the body of PutBucketLifecycleConfiguration.
    pub fn from_xml(root: &Element) -> Result<Self> {
        // Some SDKs name the root after its type in AWS's model.
        let root =
            root.named("BucketLifecycleConfiguration").or(root.named("LifecycleConfiguration"))?;
        let rules = &root.only(&["Rule"])?.children;
        if !(1..=MOST_RULES).contains(&rules.len()) {
            return Err(malformed(format_args!("it must have 1 to {MOST_RULES} <Rule>")));
        }
        let mut rules = rules.iter().map(Rule::read).collect::<Result<Vec<_>>>()?;
        rule_id::settle(rules.iter_mut().map(|rule| &mut rule.id))?;
        Ok(Self { rules })
    }

    /// The answer of GetBucketLifecycleConfiguration.
    pub fn to_xml(&self) -> String {
        let mut xml = Writer::new("LifecycleConfiguration");
        for rule in &self.rules {
            xml.element("Rule", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// The value of `x-amz-expiration` for a current version.
    pub fn expiration(&self, key: &str, size: u64, tags: &Tags, modified: u64) -> Option<String> {
        let (date, id) =
            in_headers(self.current_end(key, Some((Some(size), tags)), modified, Day::REAL)?);
        Some(format!("expiry-date=\"{date}\", rule-id=\"{id}\""))
    }

    /// The values of `x-amz-abort-date` and `x-amz-abort-rule-id` for an open upload.
    pub fn abort(&self, key: &str, created: u64) -> Option<(String, String)> {
        self.upload_end(key, created, Day::REAL).map(in_headers)
    }

    /// When an open upload is aborted, and the id of the rule.
    pub fn upload_end(&self, key: &str, created: u64, day: Day) -> Option<(u64, &str)> {
        self.earliest(key, None, |rule| Some(day.midnight_after(created, rule.abort_days?)))
    }

    /// When a current version expires; without content, a delete marker that covers no version.
    pub(super) fn current_end(
        &self,
        key: &str,
        content: Option<(Option<u64>, &Tags)>,
        modified: u64,
        day: Day,
    ) -> Option<(u64, &str)> {
        self.earliest(key, content, |rule| match rule.expiration? {
            Expiration::Days(days) => Some(day.midnight_after(modified, days)),
            Expiration::Date(date) => Some(date),
            Expiration::Markers(markers) => (markers && content.is_none()).then_some(modified),
        })
    }

    /// The earliest `end` of the rules that match, and the id of its rule.
    pub(super) fn earliest(
        &self,
        key: &str,
        content: Option<(Option<u64>, &Tags)>,
        end: impl Fn(&Rule) -> Option<u64>,
    ) -> Option<(u64, &str)> {
        let matching = self.enabled().filter(|rule| rule.filter.matches(key, content));
        matching.filter_map(|rule| Some((end(rule)?, rule.id.as_str()))).min()
    }

    /// The prefix of all keys whose revisions can expire; `None` if there are no such keys.
    pub fn prefix_of_revisions(&self) -> Option<&str> {
        common_prefix(self.enabled().filter(|rule| rule.expires_revisions()))
    }

    /// The same for open uploads.
    pub fn prefix_of_uploads(&self) -> Option<&str> {
        common_prefix(self.enabled().filter(|rule| rule.abort_days.is_some()))
    }

    /// Whether a rule asks for the tags of versions.
    pub fn needs_tags(&self) -> bool {
        self.enabled().any(|rule| rule.filter.has_tags())
    }

    /// Whether a rule asks for the sizes of versions.
    pub fn needs_sizes(&self) -> bool {
        self.enabled().any(|rule| rule.filter.has_sizes())
    }

    fn enabled(&self) -> impl Iterator<Item = &Rule> {
        self.rules.iter().filter(|rule| !rule.disabled)
    }
}

fn in_headers((end, id): (u64, &str)) -> (String, String) {
    (time::http(time::seconds(end)).to_string(), utf8_percent_encode(id, ESCAPED).to_string())
}

fn common_prefix<'a>(rules: impl Iterator<Item = &'a Rule>) -> Option<&'a str> {
    rules.map(|rule| rule.filter.prefix()).reduce(|one, other| {
        let same = one.chars().zip(other.chars()).take_while(|(a, b)| a == b);
        &one[..same.map(|(a, _)| a.len_utf8()).sum()]
    })
}
