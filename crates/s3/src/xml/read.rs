//! Reading a document within bounds. It refuses several faults that `quick_xml` lets pass.

use super::element::{Element, malformed};
use crate::Result;
use quick_xml::{
    Reader,
    escape::resolve_xml_entity,
    events::{BytesRef, BytesStart, Event},
};

const MOST_LEVELS: usize = 8;
const MOST_TEXT_BYTES: usize = 64 * 1024;
const MOST_NAME_BYTES: usize = 128;

/// The largest document completes 10,000 parts, with a few elements for each.
const MOST_ELEMENTS: usize = 100_000;

/// A document as far as it was read.
#[derive(Default)]
struct Tree {
    open: Vec<Element>,
    root: Option<Element>,
    elements: usize,
}

impl Element {
    /// The root of a document.
    pub fn parse(bytes: &[u8]) -> Result<Self> {
        let text = std::str::from_utf8(bytes).map_err(|_| malformed("it is not UTF-8"))?;
        if text.contains('\0') {
            return Err(malformed("it has the character 0"));
        }
        let mut reader = Reader::from_str(text.trim_start_matches('\u{feff}'));
        reader.config_mut().expand_empty_elements = true;
        let mut tree = Tree::default();
        loop {
            match reader.read_event().map_err(shortened)? {
                Event::Start(start) | Event::Empty(start) => tree.start(&start)?,
                Event::End(_) => tree.end(),
                Event::Text(text) => tree.text(&text.xml10_content())?,
                Event::CData(text) => tree.text(&text.xml10_content())?,
                Event::GeneralRef(reference) => tree.reference(&reference)?,
                Event::DocType(_) => return Err(malformed("it has a DOCTYPE")),
                Event::Decl(_) | Event::PI(_) | Event::Comment(_) => {}
                Event::Eof => return tree.root.ok_or_else(|| malformed("it ends early")),
            }
        }
    }
}

/// The parser's errors quote the document, at any length.
fn shortened(error: impl ToString) -> crate::Error {
    malformed(format_args!("{:.200}", error.to_string()))
}

impl Tree {
    fn start(&mut self, start: &BytesStart) -> Result<()> {
        self.elements += 1;
        let name = start.local_name().into_inner();
        if self.root.is_some() {
            return Err(malformed("it has a second root"));
        }
        let parent = self.open.last().filter(|parent| parent.children.is_empty());
        if parent.is_some_and(|parent| !parent.text.trim_ascii().is_empty()) {
            return Err(malformed("it has text before an element"));
        }
        if self.open.len() == MOST_LEVELS || self.elements > MOST_ELEMENTS {
            return Err(malformed(format_args!(
                "it has more than {MOST_LEVELS} levels or {MOST_ELEMENTS} elements"
            )));
        }
        if !(1..=MOST_NAME_BYTES).contains(&name.len()) {
            return Err(malformed(format_args!("names have 1 to {MOST_NAME_BYTES} bytes")));
        }
        for attribute in start.attributes().with_checks(false) {
            attribute.map_err(shortened)?;
        }
        self.open.push(Element { name: name.to_owned(), ..Element::default() });
        Ok(())
    }

    /// The parser has compared the names.
    fn end(&mut self) {
        let closed = self.open.pop();
        match self.open.last_mut() {
            Some(parent) => parent.children.extend(closed),
            None => self.root = closed,
        }
    }

    fn text(&mut self, text: &str) -> Result<()> {
        match self.open.last_mut().filter(|element| element.children.is_empty()) {
            Some(element) if element.text.len() + text.len() > MOST_TEXT_BYTES => {
                return Err(malformed(format_args!("the text of <{}> is too long", element.name)));
            }
            Some(element) => element.text.push_str(text),
            None if text.trim_ascii().is_empty() => {}
            None => return Err(malformed("it has text between its elements")),
        }
        Ok(())
    }

    fn reference(&mut self, reference: &BytesRef) -> Result<()> {
        match (reference.resolve_char_ref().map_err(shortened)?, resolve_xml_entity(reference)) {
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
    use crate::{Code, xml::Writer};
    use proptest::prelude::*;

    #[test]
    fn documents_are_read_as_clients_write_them() {
        let text = "\u{feff}<?xml version='1.0'?>\r\n<s:A xmlns:s='x'>\r\n <!-- c --><B xsi:type='T'/>\
                    <C> a&amp;<![CDATA[<]]>&#13;</C> <D> TRUE </D></s:A>\r\n";
        let root = Element::parse(text.as_bytes()).unwrap();
        assert_eq!(root.named("A").unwrap().required_text("B"), Ok(""));
        assert_eq!(root.required_text("C"), Ok(" a&<\r"));
        assert_eq!(root.value_of("D"), Ok(Some(true)));
        assert!(root.only(&["B", "C"]).unwrap_err().message.contains("<D> is not known in <A>"));
    }

    #[test]
    fn text_before_an_element_is_not_ignored() {
        assert!(Element::parse(b"<Filter>logs/<And/></Filter>").is_err());
    }

    #[test]
    fn broken_and_boundless_documents_are_refused() {
        let large = [
            format!("{}{}", "<a>".repeat(9), "</a>".repeat(9)),
            format!("<a>{}</a>", "x".repeat(MOST_TEXT_BYTES + 1)),
            format!("<a>{}</a>", "<b/>".repeat(MOST_ELEMENTS)),
        ];
        let small =
            "|<a>|<a></b>|<a/>x|<a/><a/>|</a>|<a>\0</a>|<a>&#0;</a>|<a>&x;</a>|<!DOCTYPE a><a/>";
        for text in small.split('|').chain(large.iter().map(String::as_str)) {
            let code = Element::parse(text.as_bytes()).err().map(|error| error.code);
            assert_eq!(code, Some(Code::MalformedXML), "{text:.40}");
        }
    }

    proptest! {
        #[test]
        fn written_text_comes_back(text in "([\\x01-\\x7f]|\\PC){0,40}") {
            let mut xml = Writer::new("A");
            xml.text("B", &text);
            let root = Element::parse(xml.finish().as_bytes()).unwrap();
            prop_assert_eq!(root.required_text("B"), Ok(text.as_str()));
        }

        #[test]
        fn any_markup_is_read_or_refused(text in "(</?[ab]/?>|[<>&;#x1 =\"!?]|<!\\[CDATA\\[|]]>){0,16}") {
            match Element::parse(text.as_bytes()) {
                Ok(root) => prop_assert!(text.contains(&root.name)),
                Err(error) => prop_assert_eq!(error.code, Code::MalformedXML),
            }
        }
    }
}
