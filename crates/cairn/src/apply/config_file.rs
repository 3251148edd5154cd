//! Reads a bucket configuration from a file, in the forms in which such files are published.

use super::{
    bucket_config,
    declarations::{DeclaredBucket, DeclaredConfig},
};
use anyhow::{Result, anyhow, bail};
use model::DocumentKind;
use s3::{cors::CorsConfig, lifecycle::LifecycleConfig, xml::XmlElement};
use serde::de::{self, Deserialize, Deserializer};
use serde_json::{Value, json};
use std::{collections::BTreeSet, fmt};

/// The start of the S3 API's errors about XML.
const REQUEST_ERROR: &str = "The XML of the request is not valid: ";

/// Parses the JSON of `aws s3api` or of AWS's console, or the XML of the S3 request.
pub fn parse(bucket: &DeclaredBucket, kind: DocumentKind, text: &str) -> Result<DeclaredConfig> {
    if text.trim().is_empty() {
        bail!("the file is empty");
    }
    let Some(root) = bucket_config::xml_root(kind) else {
        return bucket_config::parse(bucket, kind, &unwrapped_policy(text));
    };
    let is_xml = text.trim_start().starts_with('<');
    let text =
        if is_xml { text.to_owned() } else { complete(kind, root, read_json(text)?).to_string() };
    let in_file = |error: anyhow::Error| {
        let message = format!("{error:#}").replace(REQUEST_ERROR, "");
        if is_xml { anyhow!(message) } else { anyhow!(without_tags(&message)) }
    };
    if matches!(kind, DocumentKind::Cors | DocumentKind::Lifecycle) {
        let (xml, _) = bucket_config::to_xml(root, &text).map_err(in_file)?;
        let tree =
            XmlElement::parse(xml.as_bytes()).map_err(|error| in_file(anyhow!(error.message)))?;
        let rules = tree.children.iter().filter(|child| child.name.ends_with("Rule"));
        for (index, rule) in rules.enumerate() {
            let place = format!("rule {}", index + 1);
            check_rule(kind, root, rule).map_err(|error| in_file(error).context(place))?;
        }
    }
    bucket_config::parse(bucket, kind, &text).map_err(in_file)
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
        anyhow!("invalid JSON: {}", cause.unwrap_or_else(|| error.to_string()))
    })
}

/// Brings a list of rules, a single rule, or the parameters of an SDK's call into the form of `aws s3api`.
fn complete(kind: DocumentKind, root: &str, json: Value) -> Value {
    let is_wrapper = json.as_object().is_some_and(|members| members.len() == 1);
    let json = match json.get(root) {
        Some(inner) if is_wrapper => inner.clone(),
        _ => json,
    };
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
    let parsed = match kind {
        DocumentKind::Cors => CorsConfig::from_xml(&alone).map(drop),
        _ => LifecycleConfig::from_xml(&alone).map(drop),
    };
    parsed.map_err(|error| anyhow!(error.message))?;
    // S3 accepts these origins, so a request may still set them.
    for origin in rule.all("AllowedOrigin").map(|origin| origin.text.trim()) {
        if origin.contains("${") {
            bail!("the origin {origin:?} has a variable, which is not expanded: write its value");
        }
        let host_start = origin.find("://").map_or(0, |at| at + 3);
        if let Some(slash) = origin[host_start..].find('/') {
            let meant = &origin[..host_start + slash];
            bail!(
                "the origin {origin:?} never matches, because browsers send no slash or path: write {meant:?}"
            );
        }
    }
    Ok(())
}

/// Writes `<Name>` as `"Name"`, for an error in a JSON file.
fn without_tags(message: &str) -> String {
    message.replace(['<', '>'], "\"")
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
