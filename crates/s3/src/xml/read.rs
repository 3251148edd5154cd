//! Parses XML within size limits. Rejects several faults that `quick_xml` accepts.

use super::element::{XmlElement, malformed};
use crate::{Result, confusables};
use quick_xml::{
    Reader,
    escape::resolve_xml_entity,
    events::{BytesRef, BytesStart, Event},
};

const MAX_DEPTH: usize = 8;
const MAX_TEXT_BYTES: usize = 64 * 1024;
const MAX_NAME_BYTES: usize = 128;

/// The largest valid request body lists 10,000 parts, with a few elements for each.
const MAX_ELEMENTS: usize = 100_000;

/// The memory of an element without its text: its name, and its place in a list that grows by doubling.
const ELEMENT_BYTES: u64 = 192;

/// The length of `<a/>`.
const MIN_ELEMENT_BYTES: u64 = 4;

/// The document parsed so far.
#[derive(Default)]
struct TreeBuilder {
    open: Vec<XmlElement>,
    root: Option<XmlElement>,
    elements: usize,
    max_elements: usize,
    max_name_bytes: usize,
}

impl XmlElement {
    /// Parses a document and returns its root.
    pub fn parse(bytes: &[u8]) -> Result<Self> {
        Self::parse_within(bytes, MAX_ELEMENTS, MAX_NAME_BYTES)
    }

    /// Like [`Self::parse`], for a document that cannot be valid with more than `max_elements` elements.
    pub fn parse_up_to(bytes: &[u8], max_elements: usize) -> Result<Self> {
        Self::parse_within(bytes, max_elements, MAX_NAME_BYTES)
    }

    /// The most memory that a document of `length` bytes and its tree take together.
    pub fn memory_bytes(length: u64, max_elements: usize) -> u64 {
        let elements = (length / MIN_ELEMENT_BYTES).min(max_elements as u64);
        2 * length + elements * ELEMENT_BYTES
    }

    /// Parses another server's response. A listing with metadata has an element for each header of a thousand objects.
    pub fn parse_response(bytes: &[u8]) -> Result<Self> {
        Self::parse_within(bytes, 4 * MAX_ELEMENTS, 4096)
    }

    fn parse_within(bytes: &[u8], max_elements: usize, max_name_bytes: usize) -> Result<Self> {
        let text = std::str::from_utf8(bytes).map_err(|_| malformed("it is not UTF-8"))?;
        if text.contains('\0') {
            return Err(malformed("it contains NUL"));
        }
        let text = model::text::without_bom(text);
        if text.trim_start().starts_with(['{', '[']) {
            return Err(malformed(
                "it is JSON, which the aws command accepts, but the S3 API requires XML",
            ));
        }
        let mut reader = Reader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        let mut tree = TreeBuilder { max_elements, max_name_bytes, ..TreeBuilder::default() };
        loop {
            match reader.read_event().map_err(parser_error)? {
                Event::Start(start) | Event::Empty(start) => tree.start(&start)?,
                Event::End(_) => tree.end(),
                Event::Text(text) => tree.text(&text.xml10_content())?,
                Event::CData(text) => tree.text(&text.xml10_content())?,
                Event::GeneralRef(reference) => tree.reference(&reference)?,
                Event::DocType(_) => return Err(malformed("it has a DOCTYPE")),
                Event::Decl(_) | Event::PI(_) | Event::Comment(_) => {}
                Event::Eof => return tree.root.ok_or_else(|| malformed("it ends unexpectedly")),
            }
        }
    }
}

/// Converts an error of the parser, and truncates it: it can quote any amount of the document.
fn parser_error(error: impl ToString) -> crate::Error {
    malformed(format_args!("{:.200}", error.to_string()))
}

/// The error for `text` where only markup is allowed.
fn stray_text_error(text: &str, place: &str) -> crate::Error {
    match text.trim_ascii_start().chars().next().and_then(confusables::explain) {
        Some(character) => malformed(format_args!("{place} it has {character}")),
        None => malformed(format_args!("it has text {place}")),
    }
}

impl TreeBuilder {
    fn start(&mut self, start: &BytesStart) -> Result<()> {
        let Self { max_elements, max_name_bytes, .. } = *self;
        self.elements += 1;
        let name = start.local_name().into_inner();
        if self.root.is_some() {
            return Err(malformed("it has a second root"));
        }
        let parent = self.open.last().filter(|parent| parent.children.is_empty());
        if let Some(parent) = parent.filter(|parent| !parent.text.trim_ascii().is_empty()) {
            return Err(stray_text_error(&parent.text, "before an element"));
        }
        if self.open.len() == MAX_DEPTH || self.elements > max_elements {
            return Err(malformed(format_args!(
                "it has more than {MAX_DEPTH} levels or {max_elements} elements"
            )));
        }
        let in_tag = |character| malformed(format_args!("a tag has {character}"));
        if let Some(character) = name.chars().find_map(confusables::explain) {
            return Err(in_tag(character));
        }
        if !(1..=max_name_bytes).contains(&name.len()) {
            return Err(malformed(format_args!("names must have 1 to {max_name_bytes} bytes")));
        }
        for attribute in start.attributes().with_checks(false) {
            let cause = || start.chars().find_map(confusables::explain);
            attribute.map_err(|error| cause().map_or_else(|| parser_error(error), in_tag))?;
        }
        self.open.push(XmlElement { name: name.to_owned(), ..XmlElement::default() });
        Ok(())
    }

    /// Closes the innermost open element. The parser has already checked that the tag names match.
    fn end(&mut self) {
        let closed = self.open.pop();
        match self.open.last_mut() {
            Some(parent) => parent.children.extend(closed),
            None => self.root = closed,
        }
    }

    fn text(&mut self, text: &str) -> Result<()> {
        match self.open.last_mut().filter(|element| element.children.is_empty()) {
            Some(element) if element.text.len() + text.len() > MAX_TEXT_BYTES => {
                return Err(malformed(format_args!("the text of <{}> is too long", element.name)));
            }
            Some(element) => element.text.push_str(text),
            None if text.trim_ascii().is_empty() => {}
            None => return Err(stray_text_error(text, "between its elements")),
        }
        Ok(())
    }

    fn reference(&mut self, reference: &BytesRef) -> Result<()> {
        match (reference.resolve_char_ref().map_err(parser_error)?, resolve_xml_entity(reference)) {
            (Some(character), _) if character != '\0' => {
                self.text(character.encode_utf8(&mut [0; 4]))
            }
            (_, Some(text)) => self.text(text),
            _ => Err(malformed("it has an entity that XML does not define")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Code, xml::XmlWriter};
    use proptest::prelude::*;

    #[test]
    fn documents_are_read_as_clients_write_them() {
        let text = "\u{feff}<?xml version='1.0'?>\r\n<s:A xmlns:s='x'>\r\n <!-- c --><B xsi:type='T'/>\
                    <C> a&amp;<![CDATA[<]]>&#13;</C> <D> TRUE </D></s:A>\r\n";
        let root = XmlElement::parse(text.as_bytes()).unwrap();
        assert_eq!(root.named("A").unwrap().required_text("B"), Ok(""));
        assert_eq!(root.required_text("C"), Ok(" a&<\r"));
        assert_eq!(root.value_of("D"), Ok(Some(true)));
        assert!(root.only(&["B", "C"]).unwrap_err().message.contains("<D> is not known in <A>"));
    }

    #[test]
    fn text_before_an_element_is_not_ignored() {
        assert!(XmlElement::parse(b"<Filter>logs/<And/></Filter>").is_err());
    }

    #[test]
    fn errors_name_lookalike_characters() {
        for (text, cause) in [
            ("<A>\n\u{a0}<B/></A>", "no-break space"),
            ("<A><B/>\u{a0}</A>", "no-break space"),
            ("<A\u{a0}xmlns='x'></A>", "no-break space"),
            ("<A xmlns=\u{201c}x\u{201d}></A>", "typographic quote"),
            (" {\"Rules\": []}", "JSON"),
        ] {
            let message = XmlElement::parse(text.as_bytes()).unwrap_err().message;
            assert!(message.contains(cause), "{text}: {message}");
        }
    }

    #[test]
    fn malformed_and_oversized_documents_are_rejected() {
        let large = [
            format!("{}{}", "<a>".repeat(9), "</a>".repeat(9)),
            format!("<a>{}</a>", "x".repeat(MAX_TEXT_BYTES + 1)),
            format!("<a>{}</a>", "<b/>".repeat(MAX_ELEMENTS)),
        ];
        let small =
            "|<a>|<a></b>|<a/>x|<a/><a/>|</a>|<a>\0</a>|<a>&#0;</a>|<a>&x;</a>|<!DOCTYPE a><a/>";
        for text in small.split('|').chain(large.iter().map(String::as_str)) {
            let code = XmlElement::parse(text.as_bytes()).err().map(|error| error.code);
            assert_eq!(code, Some(Code::MalformedXML), "{text:.40}");
        }
    }

    proptest! {
        #[test]
        fn text_round_trips(text in "([\\x01-\\x7f]|\\PC){0,40}") {
            let mut xml = XmlWriter::new("A");
            xml.text("B", &text);
            let root = XmlElement::parse(xml.finish().as_bytes()).unwrap();
            prop_assert_eq!(root.required_text("B"), Ok(text.as_str()));
        }

        #[test]
        fn any_markup_is_read_or_rejected(text in "(</?[ab]/?>|[<>&;#x1 =\"!?]|<!\\[CDATA\\[|]]>){0,16}") {
            match XmlElement::parse(text.as_bytes()) {
                Ok(root) => prop_assert!(text.contains(&root.name)),
                Err(error) => prop_assert_eq!(error.code, Code::MalformedXML),
            }
        }
    }
}
