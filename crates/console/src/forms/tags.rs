//! The HTML of a page as a list of tags that can be edited.
//!
//! This is no parser for HTML in general. It relies on how the templates are written: attributes have double quotes,
//! and `<`, `>` and `"` in users' text are escaped.

use crate::markup::Markup;
use std::ops::Range;

/// A start tag or an end tag, with the text up to the next tag.
pub struct Tag {
    /// The name and the attributes, without the angle brackets.
    source: String,
    text: String,
}

/// A page's content. Tags that nobody edits come out unchanged.
pub struct Document {
    /// The text before the first tag.
    start: String,
    pub tags: Vec<Tag>,
}

impl Tag {
    /// The element's name; that of an end tag begins with a slash.
    pub fn name(&self) -> &str {
        self.source.split_ascii_whitespace().next().unwrap_or_default()
    }

    /// The range of an attribute in the source, with the space before it, and its escaped value.
    fn find(&self, wanted: &str) -> Option<(Range<usize>, &str)> {
        let mut rest = self.source.strip_prefix(self.name())?;
        while !rest.trim_start().is_empty() {
            let start = self.source.len() - rest.len();
            let attribute = rest.trim_start();
            let name_end = attribute.find(|c: char| c == '=' || c.is_ascii_whitespace());
            let (name, after_name) = attribute.split_at(name_end.unwrap_or(attribute.len()));
            let (value, after_value) = match after_name.strip_prefix('=') {
                Some(quoted) => quoted.strip_prefix('"')?.split_once('"')?,
                None => ("", after_name),
            };
            rest = after_value;
            if name == wanted {
                return Some((start..self.source.len() - rest.len(), value));
            }
        }
        None
    }

    pub fn has(&self, attribute: &str) -> bool {
        self.find(attribute).is_some()
    }

    /// The value of an attribute.
    pub fn get(&self, attribute: &str) -> Option<String> {
        self.find(attribute).map(|(_, value)| unescape(value))
    }

    /// Whether an attribute has a value.
    pub fn is(&self, attribute: &str, value: &str) -> bool {
        self.get(attribute).is_some_and(|own| own == value)
    }

    pub fn remove(&mut self, attribute: &str) {
        if let Some((range, _)) = self.find(attribute) {
            self.source.replace_range(range, "");
        }
    }

    pub fn set(&mut self, attribute: &str, value: &str) {
        self.remove(attribute);
        self.source.extend([" ", attribute, "=\"", &escape(value), "\""]);
    }

    /// Adds or removes an attribute without a value.
    pub fn set_flag(&mut self, attribute: &str, is_on: bool) {
        self.remove(attribute);
        if is_on {
            self.source.extend([" ", attribute]);
        }
    }

    /// The text after the tag.
    pub fn text(&self) -> String {
        unescape(&self.text)
    }

    pub fn set_text(&mut self, text: &str) {
        self.text = escape(text);
    }
}

impl Document {
    pub fn parse(content: &Markup) -> Self {
        let html = content.to_string();
        let mut pieces = html.split('<');
        let start = pieces.next().unwrap_or_default().to_owned();
        let tag = |piece: &str| {
            let (source, text) = piece.split_once('>').unwrap_or((piece, ""));
            Tag { source: source.to_owned(), text: text.to_owned() }
        };
        Self { start, tags: pieces.map(tag).collect() }
    }

    pub fn into_markup(self) -> Markup {
        let mut html = self.start;
        for tag in self.tags {
            html.extend(["<", &tag.source, ">", &tag.text]);
        }
        Markup::from_html(html)
    }

    /// Inserts HTML. Its tags do not become a part of the list, so all indices stay valid.
    pub fn insert_after(&mut self, index: usize, html: &str) {
        self.tags[index].text.insert_str(0, html);
    }

    /// Like [`Self::insert_after`].
    pub fn insert_before(&mut self, index: usize, html: &str) {
        match index.checked_sub(1) {
            Some(previous) => self.tags[previous].text += html,
            None => self.start += html,
        }
    }

    /// The end tag of an element that cannot contain its own kind; the start tag itself if there is none.
    pub fn end_of(&self, start: usize) -> usize {
        let name = self.tags[start].name();
        let is_end = |tag: &Tag| tag.name().strip_prefix('/') == Some(name);
        self.tags[start..].iter().position(is_end).map_or(start, |offset| start + offset)
    }

    /// The start tags of the elements of a name that contain a tag, from the innermost outwards.
    pub fn around(&self, index: usize, name: &str) -> impl Iterator<Item = usize> + use<> {
        let mut open = Vec::new();
        for (at, tag) in self.tags[..index].iter().enumerate() {
            if tag.name() == name {
                open.push(at);
            } else if tag.name().strip_prefix('/') == Some(name) {
                open.pop();
            }
        }
        open.into_iter().rev()
    }

    /// Unfolds whatever hides a tag.
    pub fn open_details_around(&mut self, index: usize) {
        for details in self.around(index, "details") {
            self.tags[details].set_flag("open", true);
        }
    }

    /// The end tag of the heading that begins at `index`, perhaps after hidden fields.
    pub fn heading_at(&self, index: usize) -> Option<usize> {
        let first = (index..self.tags.len()).find(|at| !self.tags[*at].is("type", "hidden"))?;
        ["h1", "h2", "h3"].contains(&self.tags[first].name()).then(|| self.end_of(first))
    }
}

/// Escapes text for an attribute or the content of an element.
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Decodes the references that templates and [`escape`] write.
fn unescape(html: &str) -> String {
    let decode = |reference: &str| match reference {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        _ => char::from_u32(reference.strip_prefix('#')?.parse().ok()?),
    };
    let mut pieces = html.split('&');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let decoded = piece.split_once(';').and_then(|(name, rest)| Some((decode(name)?, rest)));
        let (character, rest) = decoded.unwrap_or(('&', piece));
        text.push(character);
        text += rest;
    }
    text
}
