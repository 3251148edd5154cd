//! The rules that send the events of a bucket to webhooks.

use super::name;
use crate::{
    Code, Error, Result, rule_id,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::Event;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// The prefix of a webhook's ARN.
pub const ARN: &str = "arn:cairn:sqs:::";

const OTHER_DESTINATIONS: [&str; 3] =
    ["TopicConfiguration", "CloudFunctionConfiguration", "EventBridgeConfiguration"];

const MAX_RULES: usize = 100;
const MAX_EVENTS: usize = 32;
const MAX_FILTER_BYTES: usize = 1024;

/// The notifications of a bucket. As at AWS, no event matches two rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationConfig {
    rules: Vec<NotificationRule>,
}

/// A `<QueueConfiguration>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationRule {
    /// The rule's id, which event messages carry.
    pub id: String,
    /// The name of the webhook.
    pub webhook: String,
    events: Vec<String>,
    /// `prefix` and `suffix` are URL-encoded like the object keys in event messages: `+` is a space.
    prefix: Option<String>,
    suffix: Option<String>,
}

impl NotificationConfig {
    /// Reads the body of PutBucketNotificationConfiguration.
    pub fn from_xml(root: &XmlElement) -> Result<Self> {
        root.named("NotificationConfiguration")?;
        if let Some(other) = OTHER_DESTINATIONS.iter().find(|name| root.all(name).next().is_some())
        {
            let feature = format!("{other}: use a webhook, as {ARN}NAME in a QueueConfiguration");
            return Err(Error::not_implemented(&feature));
        }
        if root.only(&["QueueConfiguration"])?.children.len() > MAX_RULES {
            return Err(invalid(format!(
                "A bucket can have at most {MAX_RULES} notification rules."
            )));
        }
        let mut rules =
            root.children.iter().map(NotificationRule::read).collect::<Result<Vec<_>>>()?;
        rule_id::validate_and_fill(rules.iter_mut().map(|rule| &mut rule.id))?;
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

    /// The response to GetBucketNotificationConfiguration.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("NotificationConfiguration");
        for rule in &self.rules {
            xml.element("QueueConfiguration", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// Whether the configuration turns notifications off.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    pub fn rules(&self) -> &[NotificationRule] {
        &self.rules
    }

    /// The rule that matches an event.
    pub fn rule_for(&self, event: &Event) -> Option<&NotificationRule> {
        let key = event.object.as_str().as_bytes();
        self.rules.iter().filter(|rule| rule.matches_event(name::of(event))).find(|rule| {
            let [prefix, suffix] = rule.affixes();
            key.starts_with(&prefix) && key.ends_with(&suffix)
        })
    }
}

impl NotificationRule {
    fn read(element: &XmlElement) -> Result<Self> {
        let queue = element.only(&["Id", "Queue", "Event", "Filter"])?.required_text("Queue")?;
        let webhook = queue.trim().strip_prefix(ARN).ok_or_else(|| {
            invalid(format!(
                "Queue must be {ARN}NAME, where NAME is one of the gateway's webhooks."
            ))
        })?;
        let events: Vec<_> =
            element.all("Event").map(|event| event.text.trim().to_owned()).collect();
        if !(1..=MAX_EVENTS).contains(&events.len()) {
            return Err(malformed(format_args!(
                "a notification rule must have 1 to {MAX_EVENTS} <Event> elements"
            )));
        }
        events.iter().try_for_each(|pattern| name::check(pattern))?;
        let [prefix, suffix] =
            element.child("Filter")?.map(filter).transpose()?.unwrap_or_default();
        let id = element.text_of("Id")?.unwrap_or_default().to_owned();
        Ok(Self { id, webhook: webhook.to_owned(), events, prefix, suffix })
    }

    fn write(&self, xml: &mut XmlWriter) {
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

    fn write_filter(&self, xml: &mut XmlWriter) {
        for (name, value) in [("prefix", &self.prefix), ("suffix", &self.suffix)] {
            if let Some(value) = value {
                xml.element("FilterRule", |xml| {
                    xml.text("Name", name).text("Value", value);
                });
            }
        }
    }

    fn matches_event(&self, name: &str) -> bool {
        self.events.iter().any(|pattern| name::includes(pattern, name))
    }

    /// Prefix and suffix, decoded.
    pub fn affixes(&self) -> [Vec<u8>; 2] {
        [&self.prefix, &self.suffix].map(|text| {
            percent_decode_str(&text.as_deref().unwrap_or_default().replace('+', " ")).collect()
        })
    }

    fn overlaps(&self, other: &Self) -> bool {
        let ([prefix, suffix], [other_prefix, other_suffix]) = (self.affixes(), other.affixes());
        (prefix.starts_with(&other_prefix) || other_prefix.starts_with(&prefix))
            && (suffix.ends_with(&other_suffix) || other_suffix.ends_with(&suffix))
            && name::all().any(|name| self.matches_event(name) && other.matches_event(name))
    }
}

/// Prefix and suffix of a `<Filter>`.
fn filter(element: &XmlElement) -> Result<[Option<String>; 2]> {
    let [mut prefix, mut suffix] = [None, None];
    let Some(key) = element.only(&["S3Key"])?.child("S3Key")? else { return Ok([None, None]) };
    for rule in &key.only(&["FilterRule"])?.children {
        let value = rule.only(&["Name", "Value"])?.required_text("Value")?;
        if value.len() > MAX_FILTER_BYTES {
            return Err(invalid(format!(
                "A FilterRule can have at most {MAX_FILTER_BYTES} bytes."
            )));
        }
        match rule.required_text("Name")?.to_ascii_lowercase().as_str() {
            "prefix" if prefix.is_none() => prefix = Some(value.to_owned()),
            "suffix" if suffix.is_none() => suffix = Some(value.to_owned()),
            _ => {
                return Err(invalid(
                    "A FilterRule's Name must be prefix or suffix, and each can occur only \
                     once."
                        .to_owned(),
                ));
            }
        }
    }
    Ok([prefix, suffix])
}

fn invalid(reason: String) -> Error {
    Code::InvalidArgument.because(reason)
}
