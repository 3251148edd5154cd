//! The objects that a rule is for.

use super::is_default;
use crate::{
    Code, Result,
    xml::{Element, Writer, malformed},
};
use model::Tags;
use serde::{Deserialize, Serialize};

const LARGER: &str = "ObjectSizeGreaterThan";
const SMALLER: &str = "ObjectSizeLessThan";

/// No key is longer.
const MOST_PREFIX_BYTES: usize = 1024;

/// Conditions that must all hold. A stored one with unknown conditions is refused: it would match more.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Filter {
    #[serde(skip_serializing_if = "is_default")]
    form: Form,
    #[serde(skip_serializing_if = "is_default")]
    prefix: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    tags: Vec<(String, String)>,
    #[serde(skip_serializing_if = "is_default")]
    larger: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    smaller: Option<u64>,
}

/// The element that holds the conditions. Tools compare the rules that they read with those they sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Form {
    Rule,
    #[default]
    Filter,
    And,
}

impl Filter {
    /// Reads the filter of a `<Rule>`.
    pub fn read(rule: &Element) -> Result<Self> {
        let (form, holder) = match (rule.child("Filter")?, rule.child("Prefix")?) {
            (Some(_), Some(_)) => return Err(malformed("a <Rule> has both <Filter> and <Prefix>")),
            (None, _) => (Form::Rule, rule),
            (Some(filter), None) if filter.child("And")?.is_none() => (Form::Filter, filter),
            (Some(filter), None) if filter.children.len() == 1 => (Form::And, &filter.children[0]),
            (Some(_), None) => return Err(malformed("a <Filter> has conditions beside its <And>")),
        };
        if form != Form::Rule {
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
        let why = if self.prefix().len() > MOST_PREFIX_BYTES {
            format!("The prefix of a rule has at most {MOST_PREFIX_BYTES} bytes.")
        } else if self.tags.iter().cloned().collect::<Tags>().len() < self.tags.len() {
            "The filter of a rule names a tag twice.".to_owned()
        } else if self.smaller.is_some_and(|smaller| smaller <= self.larger.unwrap_or(0)) {
            format!("{SMALLER} must be more than 0, and more than {LARGER}.")
        } else {
            return Ok(());
        };
        Err(Code::InvalidRequest.because(why))
    }

    pub fn write(&self, xml: &mut Writer) {
        match self.form {
            Form::Rule => xml.text("Prefix", self.prefix()),
            Form::Filter => xml.element("Filter", |xml| self.write_conditions(xml)),
            Form::And => xml.element("Filter", |xml| {
                xml.element("And", |xml| self.write_conditions(xml));
            }),
        };
    }

    fn write_conditions(&self, xml: &mut Writer) {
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

    /// Whether it asks for tags or a size, which delete markers and open uploads lack.
    pub fn needs_content(&self) -> bool {
        self.has_tags() || self.has_sizes()
    }

    /// Whether it holds of a key with the size and tags of its version.
    pub fn matches(&self, key: &str, content: Option<(Option<u64>, &Tags)>) -> bool {
        key.starts_with(self.prefix())
            && content.map_or(!self.needs_content(), |(size, tags)| {
                self.larger.is_none_or(|bound| size.is_some_and(|size| size > bound))
                    && self.smaller.is_none_or(|bound| size.is_some_and(|size| size < bound))
                    && self.tags.iter().all(|(key, value)| tags.get(key) == Some(value))
            })
    }
}

fn tag(element: &Element) -> Result<(String, String)> {
    let key = element.only(&["Key", "Value"])?.required_text("Key")?;
    Ok((key.to_owned(), element.text_of("Value")?.unwrap_or_default().to_owned()))
}
