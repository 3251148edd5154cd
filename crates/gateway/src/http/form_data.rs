//! A streaming parser for `multipart/form-data` (RFC 7578, RFC 2046). No I/O.

use bytes::{Buf, Bytes, BytesMut};

/// The maximum boundary length, from RFC 2046.
const MAX_BOUNDARY_BYTES: usize = 70;

/// The maximum size of one part's headers.
const MAX_HEADER_BYTES: usize = 16 * 1024;

/// A parser event.
#[derive(Debug, PartialEq, Eq)]
pub enum FormEvent {
    /// The start of a part, with its headers. Their names are lowercase.
    Part(Vec<(String, String)>),
    /// Data of the current part.
    Data(Bytes),
    /// The end of the current part.
    PartEnd,
    /// The end of the form. Later bytes are ignored.
    End,
    /// The parser needs more input.
    NeedInput,
}

/// A parse error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FormError {
    /// The form does not start with its boundary.
    #[error("invalid starting boundary")]
    InvalidStart,
    /// The form's syntax is invalid.
    #[error("the form is malformed")]
    Malformed,
}

enum FormState {
    /// Before the first boundary.
    Start,
    /// After a boundary.
    Boundary,
    Headers,
    Data,
    End,
}

/// The parser state.
pub struct FormParser {
    /// CRLF, two dashes and the boundary.
    delimiter: Vec<u8>,
    pending: BytesMut,
    state: FormState,
}

impl FormParser {
    /// Creates a parser; `None` if the boundary is empty or too long.
    pub fn new(boundary: &str) -> Option<Self> {
        let is_valid = (1..=MAX_BOUNDARY_BYTES).contains(&boundary.len());
        let delimiter = format!("\r\n--{boundary}").into_bytes();
        is_valid.then(|| Self { delimiter, pending: BytesMut::new(), state: FormState::Start })
    }

    /// Adds bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        if !matches!(self.state, FormState::End) {
            self.pending.extend_from_slice(bytes);
        }
    }

    /// Returns the next event.
    ///
    /// # Errors
    /// The form is malformed.
    pub fn next_event(&mut self) -> Result<FormEvent, FormError> {
        loop {
            match self.state {
                FormState::Start => {
                    let first = &self.delimiter[2..];
                    let available = self.pending.len().min(first.len());
                    if self.pending[..available] != first[..available] {
                        return Err(FormError::InvalidStart);
                    }
                    if available < first.len() {
                        return Ok(FormEvent::NeedInput);
                    }
                    self.pending.advance(available);
                    self.state = FormState::Boundary;
                }
                FormState::Boundary => match self.pending.get(..2) {
                    None => return Ok(FormEvent::NeedInput),
                    Some(b"\r\n") => {
                        // Keep the CRLF: in a part without headers, it is half of the terminating empty line.
                        self.state = FormState::Headers;
                    }
                    Some(b"--") => self.state = FormState::End,
                    Some(_) => return Err(FormError::Malformed),
                },
                FormState::Headers => {
                    let allowed = &self.pending[..self.pending.len().min(MAX_HEADER_BYTES)];
                    let Some(end) = find(allowed, b"\r\n\r\n") else {
                        return match self.pending.len() > MAX_HEADER_BYTES {
                            true => Err(FormError::Malformed),
                            false => Ok(FormEvent::NeedInput),
                        };
                    };
                    let headers = parse_headers(&self.pending[..end])?;
                    // The last CRLF may start the delimiter of an empty part.
                    self.pending.advance(end + 2);
                    self.state = FormState::Data;
                    self.skip_line()?;
                    return Ok(FormEvent::Part(headers));
                }
                FormState::Data => {
                    if let Some(at) = find(&self.pending, &self.delimiter) {
                        if at > 0 {
                            return Ok(FormEvent::Data(self.pending.split_to(at).freeze()));
                        }
                        self.pending.advance(self.delimiter.len());
                        self.state = FormState::Boundary;
                        return Ok(FormEvent::PartEnd);
                    }
                    // Hold back a suffix that may be the start of the delimiter.
                    let keep = (0..self.delimiter.len().min(self.pending.len() + 1))
                        .rev()
                        .find(|n| self.pending.ends_with(&self.delimiter[..*n]))
                        .unwrap_or(0);
                    return Ok(match self.pending.len() - keep {
                        0 => FormEvent::NeedInput,
                        length => FormEvent::Data(self.pending.split_to(length).freeze()),
                    });
                }
                FormState::End => {
                    self.pending.clear();
                    return Ok(FormEvent::End);
                }
            }
        }
    }

    /// Consumes the CRLF that ends the headers.
    fn skip_line(&mut self) -> Result<(), FormError> {
        match self.pending.get(..2) {
            Some(b"\r\n") => {
                self.pending.advance(2);
                Ok(())
            }
            _ => Err(FormError::Malformed),
        }
    }
}

fn find(haystack: &[u8], needle: &[u8]) -> Option<usize> {
    let first = *needle.first()?;
    let mut from = 0;
    while let Some(at) = haystack[from..].iter().position(|byte| *byte == first) {
        let at = from + at;
        if haystack[at..].starts_with(needle) {
            return Some(at);
        }
        from = at + 1;
    }
    None
}

fn parse_headers(bytes: &[u8]) -> Result<Vec<(String, String)>, FormError> {
    let text = std::str::from_utf8(bytes).map_err(|_| FormError::Malformed)?;
    let mut headers = Vec::new();
    for line in text.split("\r\n").filter(|line| !line.is_empty()) {
        let (name, value) = line.split_once(':').ok_or(FormError::Malformed)?;
        headers.push((name.trim().to_ascii_lowercase(), value.trim().to_owned()));
    }
    Ok(headers)
}

/// Parses a header value with parameters, such as `form-data; name="a"`. Names are lowercased.
pub fn parameters(value: &str) -> (String, Vec<(String, String)>) {
    let (main, mut rest) = value.split_once(';').unwrap_or((value, ""));
    let mut parameters = Vec::new();
    while let Some((name, after)) = rest.split_once('=') {
        let name = name.trim().trim_start_matches(';').trim().to_ascii_lowercase();
        let after = after.trim_start();
        let (value, remainder) = match after.strip_prefix('"') {
            Some(quoted) => {
                // Browsers escape quotation marks as %22; older clients use a backslash.
                let mut end = quoted.len();
                let mut escaped = false;
                for (at, c) in quoted.char_indices() {
                    if c == '"' && !escaped {
                        end = at;
                        break;
                    }
                    escaped = c == '\\' && !escaped;
                }
                (quoted[..end].replace("\\\"", "\""), quoted.get(end + 1..).unwrap_or(""))
            }
            None => {
                let (value, remainder) = after.split_once(';').unwrap_or((after, ""));
                (value.trim().to_owned(), remainder)
            }
        };
        parameters.push((name, value));
        rest = remainder;
    }
    (main.trim().to_ascii_lowercase(), parameters)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Parses a form that arrives in pieces, cycling through these lengths.
    fn read(form: &[u8], pieces: &[usize]) -> Result<Vec<(String, Vec<u8>)>, FormError> {
        let mut reader = FormParser::new("bound").unwrap();
        let (mut parts, mut rest, mut pieces) = (Vec::new(), form, pieces.iter().cycle());
        loop {
            match reader.next_event()? {
                FormEvent::Part(headers) => parts.push((format!("{headers:?}"), Vec::new())),
                FormEvent::Data(bytes) => {
                    assert!(!bytes.is_empty());
                    parts.last_mut().unwrap().1.extend_from_slice(&bytes);
                }
                FormEvent::PartEnd => {}
                FormEvent::End => return Ok(parts),
                FormEvent::NeedInput if rest.is_empty() => return Err(FormError::Malformed),
                FormEvent::NeedInput => {
                    let (piece, remainder) =
                        rest.split_at((*pieces.next().unwrap()).min(rest.len()));
                    reader.push(piece);
                    rest = remainder;
                }
            }
        }
    }

    #[test]
    fn long_headers_are_rejected_even_in_one_piece() {
        let form = format!("--bound\r\na: {}\r\n\r\n\r\n--bound--", "b".repeat(MAX_HEADER_BYTES));
        assert_eq!(read(form.as_bytes(), &[form.len()]), Err(FormError::Malformed));
    }

    proptest! {
        #[test]
        fn parsing_is_independent_of_piece_boundaries(
            contents in prop::collection::vec(
                prop::collection::vec(prop::sample::select(b"\r\n-bound \0x".to_vec()), 0..40),
                0..4,
            ),
            pieces in prop::collection::vec(1usize..20, 1..6),
        ) {
            let contains_boundary = |data: &Vec<u8>| find(data, b"\r\n--bound").is_some()
                || data.starts_with(b"--bound");
            prop_assume!(!contents.iter().any(contains_boundary));
            let mut form = b"--bound".to_vec();
            for data in &contents {
                form.extend_from_slice(b"\r\nA: b\r\n\r\n");
                form.extend_from_slice(data);
                form.extend_from_slice(b"\r\n--bound");
            }
            form.extend_from_slice(b"--\r\n");
            let parts = read(&form, &pieces).unwrap();
            let read: Vec<_> = parts.into_iter().map(|(_, data)| data).collect();
            prop_assert_eq!(read, contents);
        }

        #[test]
        fn arbitrary_input_does_not_panic(
            form in prop::collection::vec(prop::sample::select(b"\r\n-bound:\0x".to_vec()), 0..200),
            pieces in prop::collection::vec(1usize..20, 1..6),
        ) {
            let _ = read(&form, &pieces);
            let _ = read(&[b"--bound\r\n".as_slice(), &form].concat(), &pieces);
        }
    }

    #[test]
    fn malformed_forms_are_rejected() {
        assert_eq!(read(b"x", &[1]), Err(FormError::InvalidStart));
        assert_eq!(read(b"--bounx", &[100]), Err(FormError::InvalidStart));
        assert_eq!(read(b"--boundx", &[100]), Err(FormError::Malformed));
        assert_eq!(read(b"--bound\r\nno colon\r\n\r\n", &[100]), Err(FormError::Malformed));
        let endless = [b"--bound\r\n".as_slice(), &vec![b'x'; MAX_HEADER_BYTES + 1]].concat();
        assert_eq!(read(&endless, &[1000]), Err(FormError::Malformed));
        assert_eq!(read(b"--bound--", &[3]), Ok(vec![]));
        assert!(FormParser::new("").is_none() && FormParser::new(&"x".repeat(71)).is_none());
    }

    #[test]
    fn parameters_are_parsed() {
        let pairs = |value: &str| {
            let (main, pairs) = parameters(value);
            format!("{main} {pairs:?}")
        };
        assert_eq!(
            pairs(r#"Form-Data; name="file1"; FileName="a;b \"c\".txt""#),
            r#"form-data [("name", "file1"), ("filename", "a;b \"c\".txt")]"#
        );
        assert_eq!(
            pairs("multipart/form-data;boundary=a"),
            r#"multipart/form-data [("boundary", "a")]"#
        );
        assert_eq!(pairs("text/plain"), "text/plain []");
        assert_eq!(pairs("x; a=\"b"), r#"x [("a", "b")]"#);
        assert_eq!(pairs("x; ; a = b ;c"), r#"x [("a", "b")]"#);
    }

    proptest! {
        #[test]
        fn parameters_round_trip(pairs in prop::collection::vec(("[a-z]{1,5}", "[^\\\\]{0,12}"), 0..4)) {
            let mut header = "form-data".to_owned();
            for (name, value) in &pairs {
                header.push_str(&format!("; {name}=\"{}\"", value.replace('"', "\\\"")));
            }
            prop_assert_eq!(parameters(&header), ("form-data".to_owned(), pairs));
        }

        #[test]
        fn arbitrary_headers_do_not_panic(header in "\\PC{0,30}|[a;=\"\\\\ ]{0,20}") {
            let _ = parameters(&header);
        }
    }
}
