//! Reads a bucket configuration that a person has written: the JSON of `aws s3api` or of AWS's console, or the XML of
//! the S3 request. All pass through the parsers of the S3 API.

use super::{config::S3BucketConfig, lock};
use crate::{
    Code, Error, Result,
    cors::CorsConfig,
    lifecycle::LifecycleConfig,
    xml::{XmlElement, XmlWriter},
};
use model::{AccountName, ContainerLock, DocumentKind, text::without_bom};
use serde::de::{self, Deserialize, Deserializer};
use serde_json::{Value, json};
use std::{collections::BTreeSet, fmt};

/// A response header that `aws s3api` prints with the lifecycle rules.
const MINIMUM_SIZE: &str = "TransitionDefaultMinimumObjectSize";

/// Longer than any name in a configuration.
const MAX_NAME_BYTES: usize = 40;

/// Parses a configuration for a bucket of `owner`.
pub fn parse(kind: DocumentKind, text: &str, owner: &AccountName) -> Result<S3BucketConfig> {
    let Some(root) = xml_root(kind) else {
        return S3BucketConfig::parse(kind, unwrapped_policy(text).as_bytes(), owner);
    };
    if is_xml(text) {
        return parse_xml(kind, root, text, owner).map_err(without_request);
    }
    let mut json = complete(kind, unwrapped(root, read_json(text)?));
    let minimum_size = json.as_object_mut().and_then(|members| members.remove(MINIMUM_SIZE));
    let mut config = parse_xml(kind, root, &to_xml(root, &json)?, owner).map_err(without_tags)?;
    if let (S3BucketConfig::Lifecycle(rules), Some(value)) = (&mut config, minimum_size) {
        rules.set_minimum_size(value.as_str().unwrap_or_default())?;
    }
    Ok(config)
}

/// Parses an object lock configuration.
pub fn parse_lock(text: &str) -> Result<ContainerLock> {
    let read = |xml: &str| lock::from_xml(&XmlElement::parse(xml.as_bytes())?);
    if is_xml(text) {
        return read(text).map_err(without_request);
    }
    let json = unwrapped(lock::ROOT, read_json(text)?);
    read(&to_xml(lock::ROOT, &json)?).map_err(without_tags)
}

/// The root element of the configurations that have a form in JSON too.
fn xml_root(kind: DocumentKind) -> Option<&'static str> {
    match kind {
        DocumentKind::Lifecycle => Some("LifecycleConfiguration"),
        DocumentKind::Cors => Some("CORSConfiguration"),
        DocumentKind::Website => Some("WebsiteConfiguration"),
        DocumentKind::Notifications => Some("NotificationConfiguration"),
        DocumentKind::Encryption => Some("ServerSideEncryptionConfiguration"),
        _ => None,
    }
}

fn is_xml(text: &str) -> bool {
    without_bom(text).trim_start().starts_with('<')
}

fn invalid(reason: impl fmt::Display) -> Error {
    Code::InvalidArgument.because(reason.to_string())
}

fn parse_xml(
    kind: DocumentKind,
    root: &str,
    xml: &str,
    owner: &AccountName,
) -> Result<S3BucketConfig> {
    if matches!(kind, DocumentKind::Cors | DocumentKind::Lifecycle) {
        let tree = XmlElement::parse(xml.as_bytes())?;
        let rules = tree.children.iter().filter(|child| child.name.ends_with("Rule"));
        for (index, rule) in rules.enumerate() {
            check_rule(kind, root, rule)
                .map_err(|error| invalid(format!("rule {}: {}", index + 1, error.reason())))?;
        }
    }
    S3BucketConfig::parse(kind, xml.as_bytes(), owner)
}

/// `aws s3api get-bucket-policy` prints a policy as the string `Policy` of an object.
fn unwrapped_policy(text: &str) -> String {
    let json: Value = serde_json::from_str(text).unwrap_or_default();
    let is_wrapper = json.as_object().is_some_and(|members| members.len() == 1);
    match json["Policy"].as_str() {
        Some(policy) if is_wrapper => policy.to_owned(),
        _ => text.to_owned(),
    }
}

fn read_json(text: &str) -> Result<Value> {
    let read = serde_json::from_str::<UniqueNames>(text).and_then(|_| serde_json::from_str(text));
    read.map_err(|error| {
        let lines = text.split_inclusive('\n').take(error.line().saturating_sub(1));
        let cause = model::text::lookalike(text, lines.map(str::len).sum());
        invalid(format!("invalid JSON: {}", cause.unwrap_or_else(|| error.to_string())))
    })
}

/// Takes the configuration out of the parameters of an SDK's call, or out of a response.
fn unwrapped(root: &str, json: Value) -> Value {
    let is_wrapper = json.as_object().is_some_and(|members| members.len() == 1);
    match json.get(root) {
        Some(inner) if is_wrapper => inner.clone(),
        _ => json,
    }
}

/// Brings a list of rules, or a single rule, into the form of `aws s3api`.
fn complete(kind: DocumentKind, json: Value) -> Value {
    let (list, required) = match kind {
        DocumentKind::Cors => ("CORSRules", "AllowedOrigins"),
        DocumentKind::Lifecycle => ("Rules", "Status"),
        _ => return json,
    };
    if json.is_array() {
        json!({ list: json })
    } else if json.get(required).is_some() {
        json!({ list: [json] })
    } else {
        json
    }
}

fn check_rule(kind: DocumentKind, root: &str, rule: &XmlElement) -> Result<()> {
    let alone =
        XmlElement { name: root.to_owned(), text: String::new(), children: vec![rule.clone()] };
    match kind {
        DocumentKind::Cors => CorsConfig::from_xml(&alone).and_then(|_| check_origins(rule)),
        _ => LifecycleConfig::from_xml(&alone).map(drop),
    }
}

/// Rejects a `<CORSRule>` with an origin that no browser sends. S3 accepts these, so a request may still set them.
pub fn check_origins(rule: &XmlElement) -> Result<()> {
    for origin in rule.all("AllowedOrigin").map(|origin| origin.text.trim()) {
        if origin.contains("${") {
            return Err(invalid(format!(
                "the origin {origin:?} has a variable, which is not expanded: write its value"
            )));
        }
        let host_start = origin.find("://").map_or(0, |at| at + 3);
        if let Some(slash) = origin[host_start..].find('/') {
            let meant = &origin[..host_start + slash];
            return Err(invalid(format!(
                "the origin {origin:?} never matches, because browsers send no slash or path: write {meant:?}"
            )));
        }
    }
    Ok(())
}

fn without_request(error: Error) -> Error {
    error.code.because(error.reason().to_owned())
}

/// Writes `<Name>` as `"Name"` in an error, for a user who wrote no XML.
pub fn without_tags(error: Error) -> Error {
    error.code.because(error.reason().replace(['<', '>'], "\""))
}

fn to_xml(root: &'static str, json: &Value) -> Result<String> {
    if !json.is_object() {
        return Err(invalid("the JSON must be an object"));
    }
    let mut xml = XmlWriter::new(root);
    write_content(&mut xml, root, json)?;
    Ok(xml.finish())
}

fn write_content(xml: &mut XmlWriter, element: &str, value: &Value) -> Result<()> {
    match value {
        Value::String(text) => xml.content(text),
        Value::Number(_) | Value::Bool(_) => xml.content(value),
        Value::Null | Value::Array(_) => {
            return Err(invalid("the JSON has a null, or a list within a list"));
        }
        Value::Object(members) => {
            for (name, member) in members {
                write_member(xml, xml_name(element, name, member), member)?;
            }
        }
    }
    Ok(())
}

/// Two fields of a notification rule have other names in XML.
fn xml_name<'a>(parent: &str, name: &'a str, member: &Value) -> &'a str {
    match (parent, name) {
        ("QueueConfiguration", "QueueArn") => "Queue",
        ("Filter", "Key") if member.is_object() => "S3Key",
        _ => name,
    }
}

/// Converts JSON to XML as the AWS SDKs do: the list `Rules` becomes repeated `Rule` elements.
fn write_member(xml: &mut XmlWriter, name: &str, member: &Value) -> Result<()> {
    let Some(items) = member.as_array() else { return write_element(xml, name, member) };
    // The only list that has an element around it.
    if name == "RoutingRules" {
        return write_element(xml, name, &json!({ "RoutingRule": member }));
    }
    // An empty list would vanish, and a filter without it would match every object.
    let may_be_empty =
        ["Headers", "Transitions", "Configurations"].into_iter().any(|end| name.ends_with(end));
    if items.is_empty() && !may_be_empty {
        return Err(invalid(format!("the list {name:?} is empty")));
    }
    let singular = name.strip_suffix('s').unwrap_or(name);
    items.iter().try_for_each(|item| write_element(xml, singular, item))
}

fn write_element(xml: &mut XmlWriter, name: &str, value: &Value) -> Result<()> {
    // A list repeats its name for each item, so a long name would multiply the size of the text.
    if name.len() > MAX_NAME_BYTES || !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Err(invalid(format!("unknown field {name:?}")));
    }
    let mut result = Ok(());
    xml.element(name, |xml| result = write_content(xml, name, value));
    result
}

/// Any JSON in which no object has a name twice. `Value` would keep only the last.
struct UniqueNames;

impl<'de> Deserialize<'de> for UniqueNames {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self)
    }
}

macro_rules! accept {
    ($($method:ident($type:ty)),+) => {
        $(fn $method<E>(self, _: $type) -> Result<Self, E> { Ok(self) })+
    };
}

impl<'de> de::Visitor<'de> for UniqueNames {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value other than null")
    }

    accept!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        while items.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut members: A) -> Result<Self, A::Error> {
        let mut names = BTreeSet::new();
        while let Some(name) = members.next_key::<String>()? {
            if !names.insert(name.clone()) {
                return Err(de::Error::custom(format!("{name:?} is repeated")));
            }
            members.next_value::<Self>()?;
        }
        Ok(self)
    }
}
