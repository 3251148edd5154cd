//! Reads a form from a body: first its fields, then its file as it comes.

use crate::{
    http::form_data::{Event, Form, parameters},
    s3::body::Frames,
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use s3::{
    Code, Error, Result,
    form::{Fields, MAX_FIELD_BYTES, too_long},
};

/// A form that is being read.
pub struct Reader {
    form: Form,
    raw: Frames,
    /// The bytes that may still come beside the file.
    left: usize,
}

enum Part {
    Field {
        name: String,
        value: Vec<u8>,
    },
    /// Its data comes next.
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

impl Reader {
    /// For a body with this `Content-Type`.
    pub fn new(media_type: &str, raw: Frames) -> Result<Self> {
        let (kind, parameters) = parameters(media_type);
        if kind != "multipart/form-data" {
            let message = "A POST to a bucket must have the Content-Type multipart/form-data.";
            return Err(Code::PreconditionFailed.because(message));
        }
        let form = value_of(&parameters, "boundary").and_then(Form::new).ok_or_else(malformed)?;
        Ok(Self { form, raw, left: MAX_FIELD_BYTES })
    }

    /// Reads up to the first byte of the file. The file ends well only if the whole form does.
    pub async fn open(mut self) -> Result<(Fields, Frames)> {
        let mut fields = Fields::default();
        loop {
            match self.part().await?.ok_or_else(not_one_file)? {
                Part::Field { name, value } => fields.add(&name, &value)?,
                Part::File { path } => {
                    fields.name_file(&path)?;
                    return Ok((fields, futures::stream::try_unfold(self, Self::file).boxed()));
                }
            }
        }
    }

    async fn file(mut self) -> Result<Option<(Bytes, Self)>> {
        if let Event::Data(data) = self.event().await? {
            return Ok(Some((data, self)));
        }
        // Fields behind the file, like the button, have no meaning.
        while let Some(part) = self.part().await? {
            if matches!(part, Part::File { .. }) {
                return Err(not_one_file());
            }
        }
        Ok(None)
    }

    async fn part(&mut self) -> Result<Option<Part>> {
        let Event::Part(head) = self.event().await? else { return Ok(None) };
        self.count(head.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        let (_, named) = parameters(value_of(&head, "content-disposition").unwrap_or_default());
        let name = value_of(&named, "name").ok_or_else(malformed)?.to_owned();
        if name.eq_ignore_ascii_case("file") {
            let path = value_of(&named, "filename").unwrap_or_default().to_owned();
            return Ok(Some(Part::File { path }));
        }
        let mut value = Vec::new();
        while let Event::Data(data) = self.event().await? {
            self.count(data.len())?;
            value.extend_from_slice(&data);
        }
        Ok(Some(Part::Field { name, value }))
    }

    fn count(&mut self, bytes: usize) -> Result<()> {
        self.left = self.left.checked_sub(bytes).ok_or_else(too_long)?;
        Ok(())
    }

    async fn event(&mut self) -> Result<Event> {
        loop {
            match self.form.next().map_err(|_| malformed())? {
                Event::More => self.form.push(&self.raw.try_next().await?.ok_or_else(malformed)?),
                event => return Ok(event),
            }
        }
    }
}
