//! Decodes text files that users edit, such as settings and credentials, and explains typical editor mistakes.

use std::io;

/// The items with commas between them, or `none`.
pub fn listed<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let texts: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    if texts.is_empty() { "none".to_owned() } else { texts.join(", ") }
}

/// Quotes a name, so that a command in a message works when it is pasted into a shell.
pub fn shell_word(name: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-:".contains(c);
    if !name.is_empty() && name.chars().all(is_plain) {
        name.to_owned()
    } else {
        format!("'{}'", name.replace('\'', r"'\''"))
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark as Windows writes it. The mark is dropped.
///
/// # Errors
/// *Invalid data* for any other encoding.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (units, []) => {
            char::decode_utf16(units.iter().copied().map(unit)).map(Result::ok).collect()
        }
        _ => None,
    };
    let text: Option<String> = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    };
    let unknown = || {
        io::Error::new(
            io::ErrorKind::InvalidData,
            "the file has an unsupported encoding: save it as UTF-8",
        )
    };
    let text = text.filter(|text| !text.contains('\0')).ok_or_else(unknown)?;
    Ok(without_bom(&text).to_owned())
}

/// The text without its byte order mark.
pub fn without_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

/// Explains a syntax error at the byte offset `at`, if its line has a character that word processors and web pages
/// substitute for an ASCII one.
pub fn lookalike(text: &str, at: usize) -> Option<String> {
    let number = text.get(..at)?.split('\n').count();
    let name = text.split('\n').nth(number - 1)?.chars().find_map(|c| match c {
        '\u{a0}' | '\u{202f}' => Some("a no-break space"),
        '\u{2018}'..='\u{201e}' => Some("a typographic quotation mark"),
        '\u{200b}' | '\u{feff}' => Some("an invisible character"),
        _ => None,
    })?;
    Some(format!("line {number} has {name}: retype the line in a plain text editor"))
}

/// The Levenshtein distance.
pub fn edit_distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in other.bytes().enumerate() {
            let replaced = diagonal + usize::from(a != b);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(diagonal + 1).min(row[j] + 1);
        }
    }
    row[other.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_select_the_encoding_and_are_dropped() {
        for bytes in [
            &b"k\xc3\xa9"[..],
            b"\xef\xbb\xbfk\xc3\xa9",
            b"\xff\xfek\0\xe9\0",
            b"\xfe\xff\0k\0\xe9",
        ] {
            assert_eq!(decode(bytes).unwrap(), "k\u{e9}");
        }
        for bytes in [&b"k\xe9"[..], b"k\0e\0", b"\xff\xfek", b"\xff\xfe\0\xd8"] {
            assert!(decode(bytes).unwrap_err().to_string().contains("save it as UTF-8"));
        }
    }

    #[test]
    fn lookalikes_are_reported_only_for_the_line_of_the_error() {
        let text = "a = 1\nb\u{a0}= 2\n";
        assert!(lookalike(text, 7).unwrap().starts_with("line 2 has a no-break space"));
        assert_eq!(lookalike(text, 2), None);
    }
}
