//! Uploads without JavaScript: stores the files of a plain form, one after the other.

use crate::{
    failure::{ConsoleError, Result},
    format::format_count,
    links::Folder,
    reply::{self, HandlerResult},
    request::UserRequest,
    transfer::upload,
};
use client::{ErrorKind, Source};
use futures::{SinkExt, TryStreamExt, channel::mpsc};
use gateway::http::{
    body::BodyFrames,
    form_data::{FormEvent, FormParser, parameters},
};
use http::header;
use std::io;

struct FormReader {
    form: FormParser,
    frames: BodyFrames,
}

impl FormReader {
    async fn next(&mut self) -> Result<FormEvent> {
        loop {
            match self.form.next_event().map_err(ConsoleError::invalid)? {
                FormEvent::NeedInput => {
                    let bytes = self.frames.try_next().await?;
                    self.form.push(
                        &bytes
                            .ok_or_else(|| ConsoleError::invalid("the form data is truncated"))?,
                    );
                }
                event => return Ok(event),
            }
        }
    }
}

fn header_parameter(header: &str, name: &str) -> Option<String> {
    parameters(header).1.into_iter().find_map(|(given, value)| (given == name).then_some(value))
}

/// Stores the files of a form. The field `replace` applies to the files after it.
pub async fn upload(request: &mut UserRequest) -> HandlerResult {
    let media_type =
        request.headers.get(header::CONTENT_TYPE).and_then(|header| header.to_str().ok());
    let form = header_parameter(media_type.unwrap_or_default(), "boundary")
        .and_then(|boundary| FormParser::new(&boundary));
    let form = form.ok_or_else(|| ConsoleError::invalid("the request is not a multipart form"))?;
    let (mut reader, folder) =
        (FormReader { form, frames: request.body.frames() }, request.folder()?);
    upload::destination(request, &folder).await?;
    let (mut replaces, mut stored_count) = (false, 0);
    loop {
        let part_headers = match reader.next().await? {
            FormEvent::Part(part_headers) => part_headers,
            FormEvent::End => return reply::redirect(&folder.link("folder", &[])),
            _ => continue,
        };
        let disposition = part_headers.iter().find(|(name, _)| name == "content-disposition");
        let disposition = disposition.map_or("", |(_, value)| value);
        if !replaces && header_parameter(disposition, "name").is_some_and(|name| name == "replace")
        {
            replaces = true;
            // A refused form is filled in from these parameters.
            request.request.query.push("replace", "on");
        }
        let Some(file) = header_parameter(disposition, "filename").filter(|file| !file.is_empty())
        else {
            continue;
        };
        // Browsers escape these three, and nothing else.
        let file = file.replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n");
        let name = format!("{}{file}", folder.prefix);
        store(request, &folder, &name, &mut reader, replaces).await.map_err(
            |ConsoleError { kind, text, .. }| {
                let reason = match kind {
                    ErrorKind::AlreadyExists => {
                        "the name already exists; select \"Replace existing files\""
                    }
                    _ => &text,
                };
                let before = format_count(stored_count, "file");
                ConsoleError::new(
                    kind,
                    &format!("the upload stopped at {file}, after {before}: {reason}"),
                )
                .at("file")
            },
        )?;
        stored_count += 1;
    }
}

async fn store(
    request: &UserRequest,
    folder: &Folder,
    name: &str,
    reader: &mut FormReader,
    replaces: bool,
) -> Result<()> {
    // A form can take hours, so each file is decided anew.
    let bucket = upload::destination(request, folder).await?;
    let (mut sender, receiver) = mpsc::channel(1);
    let name = name.parse()?;
    let pump = async move {
        loop {
            let item = match reader.next().await {
                Ok(FormEvent::Data(bytes)) => Ok(bytes),
                Ok(_) => return,
                // The error prevents a truncated file from being stored as complete.
                Err(failure) => Err(io::Error::other(failure.text)),
            };
            let is_last = item.is_err();
            if sender.send(item).await.is_err() || is_last {
                return;
            }
        }
    };
    tokio::join!(
        pump,
        upload::store(request, &bucket, &name, (Source::stream(receiver), None), replaces)
    )
    .1
}
