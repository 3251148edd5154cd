//! Converts between the XML of a rule and the fields of a form.

use super::tree;
use crate::failure::ConsoleError;
use client::ErrorKind;
use gateway::http::query::Query;
use s3::xml::XmlElement;

/// The value and the label of each choice.
type Choices = &'static [(&'static str, &'static str)];

/// The words by which errors refer to a field without naming its element, and that element.
const MENTIONS: [(&str, &str); 7] = [
    ("prefix \"", "Filter/Prefix"),
    ("prefix \"", "Key/prefix"),
    ("suffix \"", "Key/suffix"),
    ("origin \"", "AllowedOrigin"),
    ("request header \"", "AllowedHeader"),
    ("KMS key", "KMSMasterKeyID"),
    ("webhook", "Webhook"),
];

/// How a field is entered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// One line, in which spaces count.
    Text,
    Number,
    /// Several values, with spaces or commas between them.
    Words,
    Checkboxes(Choices),
    Select(Choices),
    /// One of the webhooks that the account may use.
    Webhook,
}

/// A field of a form. An empty field leaves its element out.
pub struct Field {
    /// The path of the element within the rule, and the name of the field in a request.
    pub path: &'static str,
    pub label: &'static str,
    pub placeholder: &'static str,
    pub input: Input,
}

fn is_separator(character: char) -> bool {
    character == ',' || character.is_whitespace()
}

impl Field {
    /// The value and the label of each choice; empty for a field in which the user types.
    pub fn choices<'a>(&self, webhooks: &[&'a str]) -> Vec<(&'a str, &'a str)> {
        match self.input {
            Input::Checkboxes(choices) | Input::Select(choices) => choices.to_vec(),
            Input::Webhook => webhooks.iter().map(|name| (*name, *name)).collect(),
            Input::Text | Input::Number | Input::Words => Vec::new(),
        }
    }

    /// Whether a browser would send a value back unchanged.
    fn can_show(&self, value: &str, webhooks: &[&str]) -> bool {
        match self.input {
            Input::Text | Input::Number => !value.contains(char::is_control),
            Input::Words => !value.is_empty() && !value.contains(is_separator),
            _ => self.choices(webhooks).iter().any(|(choice, _)| *choice == value),
        }
    }
}

/// The form for one rule of a configuration.
pub struct RuleForm {
    /// The name of the document's root element.
    pub root: &'static str,
    /// The name of a rule's element.
    pub rule: &'static str,
    /// Whether a document can have more than one rule.
    pub is_list: bool,
    pub fields: &'static [Field],
    /// Rearranges a rule of S3 so that the paths of the fields apply.
    pub to_fields: fn(&mut XmlElement),
    /// The reverse of `to_fields`.
    pub to_rule: fn(&mut XmlElement),
}

impl RuleForm {
    /// The values of the fields for a stored rule; `None` if the form would lose a part of the rule.
    pub fn values_of(&self, rule: &XmlElement, webhooks: &[&str]) -> Option<XmlElement> {
        let mut values = rule.clone();
        (self.to_fields)(&mut values);
        let mut shown = 0;
        for field in self.fields {
            let texts = tree::texts(&values, field.path);
            shown += texts.into_iter().filter(|text| field.can_show(text, webhooks)).count();
        }
        (shown == tree::count_leaves(&values)).then_some(values)
    }

    /// Makes an error of the S3 parsers speak of the form, and assigns it to the first field that it mentions.
    pub fn in_own_terms(&self, error: ConsoleError, sent: &Query) -> ConsoleError {
        if error.kind != ErrorKind::Invalid {
            return error;
        }
        let text = self.with_labels(&error.text).replace(" an \"", " \"").replace(" a \"", " \"");
        let first_mention = |field: &Field| {
            let others = MENTIONS.iter().filter(|(_, element)| field.path.ends_with(element));
            let label = text.find(&format!("\"{}\"", field.label));
            others.filter_map(|(words, _)| text.find(words)).chain(label).min()
        };
        // Of several fields that a rule needs, the message is about the empty one.
        let is_satisfied =
            |field: &Field| text.contains(" needs ") && sent.non_empty(field.path).is_some();
        let rank = |field: &Field| Some((is_satisfied(field), first_mention(field)?, field.path));
        let field = self.fields.iter().filter_map(rank).min();
        let error = ConsoleError { text, ..error };
        match field {
            Some((.., path)) => error.at(path),
            None => error,
        }
    }

    /// Puts the form's labels in place of the XML elements that a message names.
    fn with_labels(&self, message: &str) -> String {
        let elements = self.fields.iter().flat_map(|field| field.path.split('/'));
        let mut unquoted = message.to_owned();
        for name in elements.chain([self.rule]) {
            unquoted = unquoted.replace(&format!("\"{name}\""), name);
        }
        let mut text = String::new();
        for piece in unquoted.split_inclusive([' ', ',', '.']) {
            let word = piece.trim_end_matches([' ', ',', '.']);
            text += &self.label_of(word, text.is_empty()).unwrap_or_else(|| word.to_owned());
            text += &piece[word.len()..];
        }
        text
    }

    /// An element that has others in it stands for the rule if it begins the message, and else for its first field.
    fn label_of(&self, element: &str, is_first: bool) -> Option<String> {
        if element == self.rule {
            return Some(if is_first { "the rule" } else { "rule" }.to_owned());
        }
        let has_element = |field: &&Field| field.path.split('/').any(|name| name == element);
        let field = self.fields.iter().find(has_element)?;
        let is_parent = field.path.rsplit('/').next() != Some(element);
        let is_plain_word = element.starts_with(char::is_lowercase) || element == "ID";
        if is_plain_word {
            None
        } else if is_parent && is_first {
            Some("the rule".to_owned())
        } else {
            Some(format!("\"{}\"", field.label))
        }
    }

    /// The values of the fields in a request.
    pub fn sent_values(&self, query: &Query) -> XmlElement {
        let mut values = tree::element(self.rule);
        for field in self.fields {
            let sent = query.all(field.path);
            let texts: Vec<&str> = match field.input {
                Input::Words => sent.flat_map(|text| text.split(is_separator)).collect(),
                _ => sent.collect(),
            };
            for text in texts.into_iter().filter(|text| !text.is_empty()) {
                tree::insert(&mut values, field.path, text);
            }
        }
        values
    }
}
