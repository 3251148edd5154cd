//! Writing a document into one buffer. All text is escaped.

use std::fmt::{self, Display, Write};

/// The first line of every document.
pub const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

const NAMESPACE: &str = " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"";

/// Whether XML 1.0 has no way to write a character, not even as a reference.
pub(crate) fn is_forbidden(character: char) -> bool {
    matches!(character, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
}

/// Replaces with U+FFFD the characters that would make a parser reject the whole response. Use it to echo a key that
/// the client sent itself. A listing must not change keys, and uses `encoding-type` instead.
pub fn lossy(text: &str) -> String {
    text.replace(is_forbidden, "\u{fffd}")
}

/// A document that is being written.
#[derive(Debug)]
pub struct XmlWriter {
    buffer: String,
    root: &'static str,
}

impl XmlWriter {
    /// A document in S3's namespace.
    pub fn new(root: &'static str) -> Self {
        Self { buffer: [DECLARATION, "<", root, NAMESPACE, ">"].concat(), root }
    }

    /// A document without a namespace, such as an error response.
    pub fn bare(root: &'static str) -> Self {
        Self { buffer: [DECLARATION, "<", root, ">"].concat(), root }
    }

    /// Elements without a root, for insertion into a document.
    pub fn fragment() -> Self {
        Self { buffer: String::new(), root: "" }
    }

    /// Adds an element with a text.
    pub fn text(&mut self, name: &str, text: impl Display) -> &mut Self {
        self.element(name, |xml| xml.content(text))
    }

    /// Adds an element if there is a text for it.
    pub fn optional(&mut self, name: &str, text: Option<impl Display>) -> &mut Self {
        match text {
            Some(text) => self.text(name, text),
            None => self,
        }
    }

    /// Adds an element that `fill` writes into.
    pub fn element(&mut self, name: &str, fill: impl FnOnce(&mut Self)) -> &mut Self {
        self.buffer.extend(["<", name, ">"]);
        fill(self);
        self.close(name)
    }

    /// Like `element`, with an `xsi:type`.
    pub fn typed(
        &mut self,
        name: &str,
        kind: &'static str,
        fill: impl FnOnce(&mut Self),
    ) -> &mut Self {
        let schema = " xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\"";
        self.buffer.extend(["<", name, schema, " xsi:type=\"", kind, "\">"]);
        fill(self);
        self.close(name)
    }

    /// Adds an account: its name is its canonical id and its display name.
    pub fn account(&mut self, name: &str, account: impl Display) -> &mut Self {
        self.element(name, |xml| {
            xml.text("ID", &account).text("DisplayName", &account);
        })
    }

    /// Adds text to the element that is open.
    pub fn content(&mut self, text: impl Display) {
        // Writing to a string does not fail.
        let _ = write!(EscapingWriter(&mut self.buffer), "{text}");
    }

    /// The document.
    pub fn finish(mut self) -> String {
        if !self.root.is_empty() {
            self.close(self.root);
        }
        self.buffer
    }

    fn close(&mut self, name: &str) -> &mut Self {
        self.buffer.extend(["</", name, ">"]);
        self
    }
}

struct EscapingWriter<'a>(&'a mut String);

impl Write for EscapingWriter<'_> {
    fn write_str(&mut self, mut text: &str) -> fmt::Result {
        let special = |byte| matches!(byte, ..b' ' | b'&' | b'<' | b'>' | b'"');
        while let Some(at) = text.bytes().position(special) {
            self.0.push_str(&text[..at]);
            match text.as_bytes()[at] {
                b'&' => self.0.push_str("&amp;"),
                b'<' => self.0.push_str("&lt;"),
                b'>' => self.0.push_str("&gt;"),
                b'"' => self.0.push_str("&quot;"),
                control => write!(self.0, "&#x{control:x};")?,
            }
            text = &text[at + 1..];
        }
        self.0.write_str(text)
    }
}
