//! Reads a multipart form: buffers its fields, then streams its file.

use crate::{
    http::form_data::{FormEvent, FormParser, parameters},
    s3::body::Frames,
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use s3::{
    Code, Error, Result,
    form::{MAX_FIELD_BYTES, PostFields, fields_too_long},
};

/// A form that is being read.
pub struct PostFormReader {
    form: FormParser,
    raw: Frames,
    /// The remaining byte budget for everything but the file.
    remaining: usize,
}

enum FormPart {
    Field {
        name: String,
        value: Vec<u8>,
    },
    /// The file, whose data follows.
    File {
        path: String,
    },
}

fn malformed() -> Error {
    let message = "The body of your POST request is not well-formed multipart/form-data.";
    Code::MalformedPOSTRequest.because(message)
}

fn not_one_file() -> Error {
    let message = "POST requires exactly one file upload per request, in the field 'file'.";
    Code::IncorrectNumberOfFilesInPostRequest.because(message)
}

fn value_of<'a>(pairs: &'a [(String, String)], name: &str) -> Option<&'a str> {
    pairs.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
}

impl PostFormReader {
    /// Creates a reader for a body with this `Content-Type`.
    pub fn new(media_type: &str, raw: Frames) -> Result<Self> {
        let (kind, parameters) = parameters(media_type);
        if kind != "multipart/form-data" {
            let message = "A POST to a bucket must have the Content-Type multipart/form-data.";
            return Err(Code::PreconditionFailed.because(message));
        }
        let form =
            value_of(&parameters, "boundary").and_then(FormParser::new).ok_or_else(malformed)?;
        Ok(Self { form, raw, remaining: MAX_FIELD_BYTES })
    }

    /// Reads up to the first byte of the file. The file's stream fails if the rest of the form is invalid.
    pub async fn open(mut self) -> Result<(PostFields, Frames)> {
        let mut fields = PostFields::default();
        loop {
            match self.next_part().await?.ok_or_else(not_one_file)? {
                FormPart::Field { name, value } => fields.add(&name, &value)?,
                FormPart::File { path } => {
                    fields.substitute_filename(&path)?;
                    return Ok((
                        fields,
                        futures::stream::try_unfold(self, Self::next_file_data).boxed(),
                    ));
                }
            }
        }
    }

    async fn next_file_data(mut self) -> Result<Option<(Bytes, Self)>> {
        if let FormEvent::Data(data) = self.next_event().await? {
            return Ok(Some((data, self)));
        }
        // Fields after the file, such as the submit button, are ignored.
        while let Some(part) = self.next_part().await? {
            if matches!(part, FormPart::File { .. }) {
                return Err(not_one_file());
            }
        }
        Ok(None)
    }

    async fn next_part(&mut self) -> Result<Option<FormPart>> {
        let FormEvent::Part(part_headers) = self.next_event().await? else { return Ok(None) };
        self.charge_bytes(part_headers.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        let (_, disposition) =
            parameters(value_of(&part_headers, "content-disposition").unwrap_or_default());
        let name = value_of(&disposition, "name").ok_or_else(malformed)?.to_owned();
        if name.eq_ignore_ascii_case("file") {
            let path = value_of(&disposition, "filename").unwrap_or_default().to_owned();
            return Ok(Some(FormPart::File { path }));
        }
        let mut value = Vec::new();
        while let FormEvent::Data(data) = self.next_event().await? {
            self.charge_bytes(data.len())?;
            value.extend_from_slice(&data);
        }
        Ok(Some(FormPart::Field { name, value }))
    }

    fn charge_bytes(&mut self, bytes: usize) -> Result<()> {
        self.remaining = self.remaining.checked_sub(bytes).ok_or_else(fields_too_long)?;
        Ok(())
    }

    async fn next_event(&mut self) -> Result<FormEvent> {
        loop {
            match self.form.next_event().map_err(|_| malformed())? {
                FormEvent::NeedInput => {
                    self.form.push(&self.raw.try_next().await?.ok_or_else(malformed)?)
                }
                event => return Ok(event),
            }
        }
    }
}
