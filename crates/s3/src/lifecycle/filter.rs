//! The filter of a lifecycle rule.

use super::is_default;
use crate::{
    Code, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::Tags;
use serde::{Deserialize, Serialize};

const LARGER: &str = "ObjectSizeGreaterThan";
const SMALLER: &str = "ObjectSizeLessThan";

/// The maximum key length.
const MAX_PREFIX_BYTES: usize = 1024;

/// Conditions that must all hold. A stored filter with unknown conditions is rejected: ignoring them would match more
/// objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LifecycleFilter {
    #[serde(skip_serializing_if = "is_default")]
    form: FilterElement,
    #[serde(skip_serializing_if = "is_default")]
    prefix: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    tags: Vec<(String, String)>,
    #[serde(skip_serializing_if = "is_default")]
    larger: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    smaller: Option<u64>,
}

/// The XML element that holds the conditions. It is preserved, because tools compare the rules that they read with
/// those they sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum FilterElement {
    Rule,
    #[default]
    Filter,
    And,
}

impl LifecycleFilter {
    /// Reads the filter of a `<Rule>`.
    pub fn read(rule: &XmlElement) -> Result<Self> {
        let (form, holder) = match (rule.child("Filter")?, rule.child("Prefix")?) {
            (Some(_), Some(_)) => return Err(malformed("a <Rule> has both <Filter> and <Prefix>")),
            (None, _) => (FilterElement::Rule, rule),
            (Some(filter), None) if filter.child("And")?.is_none() => {
                (FilterElement::Filter, filter)
            }
            (Some(filter), None) if filter.children.len() == 1 => {
                (FilterElement::And, &filter.children[0])
            }
            (Some(_), None) => {
                return Err(malformed("a <Filter> has conditions outside its <And>"));
            }
        };
        if form != FilterElement::Rule {
            holder.only(&["Prefix", "Tag", LARGER, SMALLER])?;
        }
        // `<Filter>logs/</Filter>` must not pass for the empty filter, which matches every object.
        if !holder.text.trim().is_empty() {
            return Err(malformed(format_args!("<{}> has text outside <Prefix>", holder.name)));
        }
        let filter = Self {
            form,
            prefix: holder.text_of("Prefix")?.map(str::to_owned),
            tags: holder.all("Tag").map(tag).collect::<Result<_>>()?,
            larger: holder.value_of(LARGER)?,
            smaller: holder.value_of(SMALLER)?,
        };
        filter.check().map(|()| filter)
    }

    fn check(&self) -> Result<()> {
        let reason = if self.prefix().len() > MAX_PREFIX_BYTES {
            format!("The prefix of a rule can have at most {MAX_PREFIX_BYTES} bytes.")
        } else if self.tags.iter().cloned().collect::<Tags>().len() < self.tags.len() {
            "The filter of a rule has the same tag key twice.".to_owned()
        } else if self.smaller.is_some_and(|smaller| smaller <= self.larger.unwrap_or(0)) {
            format!("{SMALLER} must be more than 0, and more than {LARGER}.")
        } else {
            return Ok(());
        };
        Err(Code::InvalidRequest.because(reason))
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        match self.form {
            FilterElement::Rule => xml.text("Prefix", self.prefix()),
            FilterElement::Filter => xml.element("Filter", |xml| self.write_conditions(xml)),
            FilterElement::And => xml.element("Filter", |xml| {
                xml.element("And", |xml| self.write_conditions(xml));
            }),
        };
    }

    fn write_conditions(&self, xml: &mut XmlWriter) {
        xml.optional("Prefix", self.prefix.as_ref());
        for (key, value) in &self.tags {
            xml.element("Tag", |xml| {
                xml.text("Key", key).text("Value", value);
            });
        }
        xml.optional(LARGER, self.larger).optional(SMALLER, self.smaller);
    }

    pub fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or_default()
    }

    pub fn has_tags(&self) -> bool {
        !self.tags.is_empty()
    }

    pub fn has_sizes(&self) -> bool {
        self.larger.is_some() || self.smaller.is_some()
    }

    /// Whether the filter has tags or a size, which delete markers and open uploads lack.
    pub fn needs_size_or_tags(&self) -> bool {
        self.has_tags() || self.has_sizes()
    }

    /// Whether the filter matches a key. `size_and_tags` is `None` for a delete marker or an open upload.
    pub fn matches(&self, key: &str, size_and_tags: Option<(Option<u64>, &Tags)>) -> bool {
        key.starts_with(self.prefix())
            && size_and_tags.map_or(!self.needs_size_or_tags(), |(size, tags)| {
                self.larger.is_none_or(|bound| size.is_some_and(|size| size > bound))
                    && self.smaller.is_none_or(|bound| size.is_some_and(|size| size < bound))
                    && self.tags.iter().all(|(key, value)| tags.get(key) == Some(value))
            })
    }
}

fn tag(element: &XmlElement) -> Result<(String, String)> {
    let key = element.only(&["Key", "Value"])?.required_text("Key")?;
    Ok((key.to_owned(), element.text_of("Value")?.unwrap_or_default().to_owned()))
}
