//! Uploads without the script: the files of a plain form, one after the other.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        reply::{self, Outcome},
        session,
        transfer::upload,
        words::count,
    },
    http::{
        body::Frames,
        form_data::{Event, Form, parameters},
    },
};
use client::{Container, ErrorKind, Source};
use futures::{SinkExt, TryStreamExt, channel::mpsc};
use http::header;
use std::io;

struct Reader {
    form: Form,
    frames: Frames,
}

impl Reader {
    async fn next(&mut self) -> Result<Event> {
        loop {
            match self.form.next().map_err(Failure::invalid)? {
                Event::More => {
                    let bytes = self.frames.try_next().await?;
                    self.form.push(&bytes.ok_or_else(|| Failure::invalid("the form breaks off"))?);
                }
                event => return Ok(event),
            }
        }
    }
}

fn value(header: &str, name: &str) -> Option<String> {
    parameters(header).1.into_iter().find_map(|(given, value)| (given == name).then_some(value))
}

/// Stores the files of a form. Its field `replace` counts for the files behind it.
pub async fn upload(call: &mut Call) -> Outcome {
    let media_type = call.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let form = value(media_type.unwrap_or_default(), "boundary").and_then(|it| Form::new(&it));
    let form = form.ok_or_else(|| Failure::invalid("the request is no form with files"))?;
    let (mut reader, folder) = (Reader { form, frames: call.body.frames() }, call.folder()?);
    let container = upload::destination(call, &folder).await?;
    let (mut replaces, mut stored) = (false, 0);
    loop {
        let head = match reader.next().await? {
            Event::Part(head) => head,
            Event::End => return reply::see(&folder.link("folder", &[])),
            _ => continue,
        };
        let disposition = head.iter().find(|(name, _)| name == "content-disposition");
        let disposition = disposition.map_or("", |(_, value)| value);
        replaces |= value(disposition, "name").is_some_and(|name| name == "replace");
        let Some(file) = value(disposition, "filename").filter(|file| !file.is_empty()) else {
            continue;
        };
        // Browsers escape these three, and nothing else.
        let file = file.replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n");
        let name = format!("{}{file}", folder.prefix);
        store(call, &container, &name, &mut reader, replaces).await.map_err(
            |Failure { kind, text }| {
                let why = match kind {
                    ErrorKind::AlreadyExists => "the name is taken; tick \"replace\"",
                    _ => &text,
                };
                let before = count(stored, "file");
                Failure::new(kind, &format!("the upload stopped at {file}, after {before}: {why}"))
            },
        )?;
        stored += 1;
    }
}

async fn store(
    call: &Call,
    container: &Container,
    name: &str,
    reader: &mut Reader,
    replaces: bool,
) -> Result<()> {
    session::confirm(&call.gateway, &call.user).await?;
    let (mut sender, receiver) = mpsc::channel(1);
    let name = name.parse()?;
    let pump = async move {
        loop {
            let item = match reader.next().await {
                Ok(Event::Data(bytes)) => Ok(bytes),
                Ok(_) => return,
                // The error keeps a part of the file from being stored as the whole.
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
        upload::store(call, container, &name, (Source::stream(receiver), None), replaces)
    )
    .1
}
