//! The rules that send the events of a bucket to webhooks.

use super::name;
use crate::{
    Code, Error, Result, rule_id,
    xml::{Element, Writer, malformed},
};
use model::Event;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// The name of a webhook follows it.
const ARN: &str = "arn:cairn:sqs:::";

const OTHER_DESTINATIONS: [&str; 3] =
    ["TopicConfiguration", "CloudFunctionConfiguration", "EventBridgeConfiguration"];

const MOST_RULES: usize = 100;
const MOST_EVENTS: usize = 32;
const MOST_FILTER_BYTES: usize = 1024;

/// The notifications of a bucket. As at AWS, no event matches two rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    rules: Vec<Rule>,
}

/// A `<QueueConfiguration>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// Its id, which messages carry.
    pub id: String,
    /// The name of the webhook.
    pub webhook: String,
    events: Vec<String>,
    /// Both are encoded like the keys in messages: `+` is a blank.
    prefix: Option<String>,
    suffix: Option<String>,
}

impl Configuration {
    /// Reads the body of PutBucketNotificationConfiguration.
    pub fn from_xml(root: &Element) -> Result<Self> {
        root.named("NotificationConfiguration")?;
        if let Some(other) = OTHER_DESTINATIONS.iter().find(|it| root.all(it).next().is_some()) {
            let feature = format!("{other}: name a webhook as {ARN}NAME in a QueueConfiguration");
            return Err(Error::not_implemented(&feature));
        }
        if root.only(&["QueueConfiguration"])?.children.len() > MOST_RULES {
            return Err(invalid(format!("A bucket has at most {MOST_RULES} notifications.")));
        }
        let mut rules = root.children.iter().map(Rule::read).collect::<Result<Vec<_>>>()?;
        rule_id::settle(rules.iter_mut().map(|rule| &mut rule.id))?;
        for (n, rule) in rules.iter().enumerate() {
            if let Some(other) = rules[..n].iter().find(|other| other.overlaps(rule)) {
                return Err(invalid(format!(
                    "\"{}\" and \"{}\" overlap. Give them different events, prefixes or suffixes.",
                    other.id, rule.id
                )));
            }
        }
        Ok(Self { rules })
    }

    /// The answer of GetBucketNotificationConfiguration.
    pub fn to_xml(&self) -> String {
        let mut xml = Writer::new("NotificationConfiguration");
        for rule in &self.rules {
            xml.element("QueueConfiguration", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// Whether it turns notifications off.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Its rules.
    pub fn rules(&self) -> &[Rule] {
        &self.rules
    }

    /// The rule that asks for an event.
    pub fn rule_for(&self, event: &Event) -> Option<&Rule> {
        let key = event.object.as_str().as_bytes();
        self.rules.iter().filter(|rule| rule.wants(name::of(event))).find(|rule| {
            let [prefix, suffix] = rule.ends();
            key.starts_with(&prefix) && key.ends_with(&suffix)
        })
    }
}

impl Rule {
    fn read(element: &Element) -> Result<Self> {
        let queue = element.only(&["Id", "Queue", "Event", "Filter"])?.required_text("Queue")?;
        let webhook = queue.trim().strip_prefix(ARN).ok_or_else(|| {
            invalid(format!("Queue must be {ARN}NAME, with the name of a webhook of the gateway."))
        })?;
        let events: Vec<_> = element.all("Event").map(|it| it.text.trim().to_owned()).collect();
        if !(1..=MOST_EVENTS).contains(&events.len()) {
            return Err(malformed(format_args!("a notification has 1 to {MOST_EVENTS} <Event>")));
        }
        events.iter().try_for_each(|pattern| name::check(pattern))?;
        let [prefix, suffix] =
            element.child("Filter")?.map(filter).transpose()?.unwrap_or_default();
        let id = element.text_of("Id")?.unwrap_or_default().to_owned();
        Ok(Self { id, webhook: webhook.to_owned(), events, prefix, suffix })
    }

    fn write(&self, xml: &mut Writer) {
        xml.text("Id", &self.id).text("Queue", format_args!("{ARN}{}", self.webhook));
        for event in &self.events {
            xml.text("Event", event);
        }
        if self.prefix.is_some() || self.suffix.is_some() {
            xml.element("Filter", |xml| {
                xml.element("S3Key", |xml| self.write_filter(xml));
            });
        }
    }

    fn write_filter(&self, xml: &mut Writer) {
        for (name, value) in [("prefix", &self.prefix), ("suffix", &self.suffix)] {
            if let Some(value) = value {
                xml.element("FilterRule", |xml| {
                    xml.text("Name", name).text("Value", value);
                });
            }
        }
    }

    fn wants(&self, name: &str) -> bool {
        self.events.iter().any(|pattern| name::includes(pattern, name))
    }

    /// Prefix and suffix, decoded.
    fn ends(&self) -> [Vec<u8>; 2] {
        [&self.prefix, &self.suffix].map(|text| {
            percent_decode_str(&text.as_deref().unwrap_or_default().replace('+', " ")).collect()
        })
    }

    fn overlaps(&self, other: &Self) -> bool {
        let ([prefix, suffix], [other_prefix, other_suffix]) = (self.ends(), other.ends());
        (prefix.starts_with(&other_prefix) || other_prefix.starts_with(&prefix))
            && (suffix.ends_with(&other_suffix) || other_suffix.ends_with(&suffix))
            && name::all().any(|name| self.wants(name) && other.wants(name))
    }
}

/// Prefix and suffix of a `<Filter>`.
fn filter(element: &Element) -> Result<[Option<String>; 2]> {
    let [mut prefix, mut suffix] = [None, None];
    let Some(key) = element.only(&["S3Key"])?.child("S3Key")? else { return Ok([None, None]) };
    for rule in &key.only(&["FilterRule"])?.children {
        let value = rule.only(&["Name", "Value"])?.required_text("Value")?;
        if value.len() > MOST_FILTER_BYTES {
            return Err(invalid(format!("A FilterRule has at most {MOST_FILTER_BYTES} bytes.")));
        }
        match rule.required_text("Name")?.to_ascii_lowercase().as_str() {
            "prefix" if prefix.is_none() => prefix = Some(value.to_owned()),
            "suffix" if suffix.is_none() => suffix = Some(value.to_owned()),
            _ => return Err(invalid("A Filter takes one prefix and one suffix.".to_owned())),
        }
    }
    Ok([prefix, suffix])
}

fn invalid(why: String) -> Error {
    Code::InvalidArgument.because(why)
}
