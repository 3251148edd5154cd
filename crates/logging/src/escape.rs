//! Escapes stored names, so that they cannot inject terminal control sequences.

use std::{borrow::Cow, fmt::Write};

/// Control characters, and those that break a line or change the direction of the text.
fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escaped(text: &str, is_kept: fn(char) -> bool, escape: fn(&mut String, char)) -> Cow<'_, str> {
    let needs_escape = |c| is_unsafe(c) && !is_kept(c);
    if !text.contains(needs_escape) {
        return text.into();
    }
    let mut escaped_text = String::with_capacity(text.len());
    text.chars().for_each(|c| {
        if needs_escape(c) { escape(&mut escaped_text, c) } else { escaped_text.push(c) }
    });
    escaped_text.into()
}

fn push_rust_escape(escaped_text: &mut String, c: char) {
    escaped_text.extend(c.escape_default());
}

/// Escapes a name or a message so that it stays on one line.
pub fn printable(text: &str) -> String {
    escaped(text, |_| false, push_rust_escape).into_owned()
}

/// Escapes a text but keeps its line breaks. Pass names in it through [`printable`] first, or they can still break a
/// line.
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| c == '\n', push_rust_escape)
}

/// Escapes a line of JSON without changing its value. JSON serializers leave unsafe characters above U+001F
/// unescaped.
pub fn printable_json(json: &str) -> Cow<'_, str> {
    escaped(json, |_| false, |escaped_text, c| _ = write!(escaped_text, "\\u{:04x}", u32::from(c)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_sequences_in_names_are_escaped() {
        let name = "a\u{1b}[2J\u{9b}\u{202e}\u{e9}\n";
        assert_eq!(printable(name), "a\\u{1b}[2J\\u{9b}\\u{202e}\u{e9}\\n");
        assert_eq!(printable_lines(name), "a\\u{1b}[2J\\u{9b}\\u{202e}\u{e9}\n");
        let json = printable_json(&serde_json::to_string(name).unwrap()).into_owned();
        assert!(!json.contains(is_unsafe));
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), name);
    }
}
