//! Characters that editors and web pages put into XML or JSON, and that look like ASCII spaces or quotes.

/// The name of a confusable character, with the remedy; `None` for any other character.
pub(crate) fn explain(character: char) -> Option<String> {
    let (name, remedy) = match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", "replace it with a plain space"),
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => {
            ("an invisible character", "remove it")
        }
        '\u{2018}'..='\u{201f}' => ("a typographic quote", "replace it with a straight quote"),
        _ if character.is_whitespace() && !character.is_ascii() => {
            ("a typographic space", "replace it with a plain space")
        }
        _ => return None,
    };
    Some(format!("{name} (U+{:04X}): {remedy}", u32::from(character)))
}
