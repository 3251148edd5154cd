//! Renders user-supplied text as HTML: markup is escaped, and invisible characters are spelled out.

use askama::filters::HtmlSafe;
use std::fmt;

/// HTML that templates insert unescaped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Markup(String);

impl HtmlSafe for Markup {}

impl fmt::Display for Markup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Markup {
    /// The output of a template, which has escaped its values.
    pub fn of(template: &impl askama::Template) -> Self {
        Self(template.render().expect("values of templates are written to a string without errors"))
    }

    /// HTML that was put together from other markup and escaped text.
    pub(super) fn from_html(html: String) -> Self {
        Self(html)
    }

    /// Escapes the value of an attribute.
    pub fn attribute(text: &str) -> Self {
        let mut markup = Self::default();
        text.chars().for_each(|c| markup.push(c, None));
        markup
    }

    fn push(&mut self, c: char, replacement: Option<String>) {
        match (replacement, c) {
            (Some(word), _) => self.0.extend([r#"<span class="odd">"#, &word, "</span>"]),
            (_, '<') => self.0 += "&lt;",
            (_, '>') => self.0 += "&gt;",
            (_, '&') => self.0 += "&amp;",
            (_, '"') => self.0 += "&quot;",
            (_, '\'') => self.0 += "&#39;",
            _ => self.0.push(c),
        }
    }
}

/// The code point of a character that is invisible, breaks the line, or changes the text direction.
/// `console.js` has the same list.
fn code_point(c: char) -> Option<String> {
    let is_hidden = c.is_control()
        || matches!(c, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200a}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}'
            | '\u{fff0}'..='\u{fffb}' | '\u{e0000}'..='\u{e0fff}');
    is_hidden.then(|| number(c))
}

fn number(c: char) -> String {
    format!("U+{:04X}", u32::from(c))
}

/// The characters of a name, each with a visible replacement if a browser would hide it.
fn characters(name: &str) -> impl Iterator<Item = (char, Option<String>)> {
    name.char_indices().map(|(at, c)| {
        let is_at_edge = at == 0 || at + c.len_utf8() == name.len();
        let replacement = match c {
            ' ' if is_at_edge || name[..at].ends_with(' ') => Some("blank".to_owned()),
            _ if c.is_whitespace() && is_at_edge => Some(number(c)),
            _ => code_point(c),
        };
        (c, replacement)
    })
}

/// Renders a name, with bidirectional isolation.
pub fn name(text: &str) -> Markup {
    let mut markup = Markup("<bdi>".to_owned());
    if text.is_empty() {
        markup.push(' ', Some("no name".to_owned()));
    }
    characters(text).for_each(|(c, replacement)| markup.push(c, replacement));
    markup.0 += "</bdi>";
    markup
}

/// Renders a name as plain text, for titles and labels.
pub fn plain_name(text: &str) -> String {
    characters(text)
        .map(|(c, word)| word.map_or(c.to_string(), |word| format!("[{word}]")))
        .collect()
}

/// Renders a sentence that may contain names. Text between backticks becomes code.
pub fn prose(text: &str) -> Markup {
    let (mut markup, mut backticks_left) = (Markup::default(), text.matches('`').count() / 2 * 2);
    for c in text.chars() {
        if c == '`' && backticks_left > 0 {
            markup.0 += if backticks_left % 2 == 0 { "<code>" } else { "</code>" };
            backticks_left -= 1;
        } else {
            markup.push(c, code_point(c));
        }
    }
    markup
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn names_are_escaped() {
        let odd = |word: &str| format!(r#"<span class="odd">{word}</span>"#);
        let cases = [
            ("снег 2.jpg", "снег 2.jpg".to_owned()),
            ("<b a='1'>\"&", "&lt;b a=&#39;1&#39;&gt;&quot;&amp;".to_owned()),
            ("a\u{202e}gpj.exe", format!("a{}gpj.exe", odd("U+202E"))),
            ("a\nb", format!("a{}b", odd("U+000A"))),
            (" a  b ", format!("{0}a {0}b{0}", odd("blank"))),
            ("9.41\u{202f}AM\u{3000}a", "9.41\u{202f}AM\u{3000}a".to_owned()),
            ("a\u{a0}", format!("a{}", odd("U+00A0"))),
            ("", odd("no name")),
        ];
        for (text, inside) in cases {
            assert_eq!(name(text).0, format!("<bdi>{inside}</bdi>"));
        }
        assert_eq!(plain_name("a\u{200b}<b> "), "a[U+200B]<b>[blank]");
    }

    #[test]
    fn commands_in_sentences_are_code() {
        assert_eq!(prose("run `a <b>`, not `c").0, "run <code>a &lt;b&gt;</code>, not `c");
    }

    proptest! {
        #[test]
        fn no_input_creates_an_html_element(text in "[<>\"'&` a\u{202e}\n]{0,40}|\\PC{0,1024}") {
            for Markup(mut html) in [name(&text), prose(&text)] {
                for own_tag in ["<bdi>", "</bdi>", "<code>", "</code>", r#"<span class="odd">"#, "</span>"] {
                    html = html.replace(own_tag, "");
                }
                prop_assert!(!html.contains(['<', '>', '"', '\'', '\u{202e}', '\n']), "{}", html);
            }
        }
    }
}
