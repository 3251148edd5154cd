//! `cairn object get`.

use super::{Place, perfdata, perfdata::Perfdata, sink::Sink};
use crate::{
    arguments::{GetArgs, Range},
    command::given,
    failure::usage,
    output::{self, Progress, printable, size},
};
use anyhow::Context;
use bytes::Bytes;
use client::{ByteRange, OpenObject, Timings};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use gateway::whole::{Kind, Whole};
use model::{ContainerName, ObjectName, Version};
use serde::Serialize;
use std::path::PathBuf;

/// The content that was fetched, for `--json`.
#[derive(Serialize)]
struct Done<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    version: Version,
    /// Null for standard output.
    file: Option<&'a PathBuf>,
    /// Bytes written.
    bytes: u64,
    /// Bytes of the whole content.
    size: u64,
    etag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    perfdata: Option<Perfdata>,
}

pub async fn run(place: &Place, args: GetArgs) -> anyhow::Result<()> {
    let container = given::container(&args.container)?;
    let object = given::object(&args.object)?;
    let file = args.file.unwrap_or_else(|| "-".into());
    if file.as_os_str() == "-" && output::stdout_is_terminal() {
        return Err(usage!("standard output is a terminal: name a file, or pipe it somewhere"));
    }
    let mut get = place.client.get_object(&place.account, &container, &object);
    if let Some(version) = args.version {
        get = get.version(Version(version));
    }
    let timings = args.perfdata.then(Timings::default);
    if let Some(timings) = &timings {
        get = get.timings(timings);
    }
    // Nothing is created for an object that is not there.
    let opened = get.open().await?;
    let stored = opened.object();
    let version = stored.entry.version;
    let ranges = args.ranges.iter().map(|range| ByteRange::from(*range));
    let content = match Kind::of(&stored.entry, &stored.properties) {
        Some(_) if !args.manifest => {
            let whole = (&container, &object, args.version.map(Version));
            Content::elsewhere(place, whole, ranges.collect()).await?
        }
        _ => Content::of(&opened, ranges)?,
    };
    let Content { mut parts, length, size, etag } = content;

    let mut sink = Sink::open(&file).await?;
    let mut progress = Progress::new(place.output, object.as_str(), length);
    let mut bytes = 0u64;
    while let Some(part) = parts.next().await {
        let part = part?;
        let written = sink.write(&part).await;
        written.with_context(|| format!("cannot write {}", file.display()))?;
        bytes += part.len() as u64;
        progress.advance(part.len() as u64);
    }
    let to_stdout = sink.is_stdout();
    sink.finish().await?;
    progress.finish();

    let done = Done {
        account: place.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        version,
        file: (!to_stdout).then_some(&file),
        bytes,
        size: size.unwrap_or(bytes),
        etag,
        perfdata: perfdata::of(timings.as_ref()),
    };
    if !to_stdout {
        place.output.show(&done, Done::text)?;
    } else if place.output.json {
        // The document goes where it does not mix with the content; people see the content.
        place.output.show_aside(&done)?;
    } else if let Some(measured) = &done.perfdata {
        place.output.note(perfdata::text(measured).trim_end());
    }
    Ok(())
}

/// The content that a command reads, or parts of it.
struct Content {
    parts: BoxStream<'static, anyhow::Result<Bytes>>,
    /// Bytes of the parts, if that is known.
    length: Option<u64>,
    /// Bytes of the whole content, if that is known.
    size: Option<u64>,
    etag: Option<String>,
}

impl Content {
    /// The bytes that the object itself has.
    fn of(object: &OpenObject, ranges: impl Iterator<Item = ByteRange>) -> anyhow::Result<Self> {
        let (download, entry) = (object.read(ranges)?, &object.object().entry);
        Ok(Self {
            length: Some(download.length()),
            size: Some(entry.size),
            etag: if entry.parts.is_some() { entry.notes.etag.clone() } else { entry.etag() },
            parts: download.err_into().boxed(),
        })
    }

    /// The content of the objects that a manifest or a link names.
    async fn elsewhere(
        place: &Place,
        (container, object, version): (&ContainerName, &ObjectName, Option<Version>),
        ranges: Vec<ByteRange>,
    ) -> anyhow::Result<Self> {
        let names = (&place.account, container, object);
        let whole = Whole::find(&place.client, names, version, true).await?;
        let (size, etag) = (whole.size, whole.etag.clone());
        let parts = match size {
            Some(size) if ranges.is_empty() => Vec::from_iter(Some(0..size)),
            Some(size) => {
                let parts = ranges.into_iter().map(|range| range.resolve(size));
                parts.collect::<Result<_, _>>()?
            }
            None if ranges.is_empty() => Vec::from_iter(Some(0..u64::MAX)),
            None => return Err(usage!("{object} has too many segments to be read in ranges")),
        };
        let length = size.map(|_| parts.iter().map(|part| part.end - part.start).sum());
        Ok(Self { parts: whole.read(parts).err_into().boxed(), length, size, etag })
    }
}

impl From<Range> for ByteRange {
    fn from(range: Range) -> Self {
        match range {
            Range::From(first, Some(last)) => Self::Span { first, last },
            Range::From(first, None) => Self::From(first),
            Range::Last(count) => Self::Last(count),
        }
    }
}

impl Done<'_> {
    fn text(&self) -> String {
        let file = self.file.map(|f| f.display().to_string()).unwrap_or_default();
        let measured = self.perfdata.as_ref().map(perfdata::text).unwrap_or_default();
        let (object, size) = (printable(self.object), size::human(self.bytes));
        format!("fetched {object} into {file}: {size}\n{measured}")
    }
}
