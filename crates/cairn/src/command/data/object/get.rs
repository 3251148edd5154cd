//! `cairn object get`.

use super::{
    ObjectContext,
    perfdata::{self, Perfdata},
    sink::DownloadSink,
    tree::{
        mode::{self, FileMode},
        mtime::ChangeTime,
        spelling,
    },
};
use crate::{
    arguments::{GetArgs, RangeArg},
    command::{
        common::input,
        data::report::{self, Change, Verb},
    },
    failure::usage,
    output::{self, TransferProgress, printable, words},
};
use anyhow::Context;
use bytes::Bytes;
use client::{ByteRange, OpenObject, types::Timings};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use gateway::resolve::{IndirectKind, LogicalObject};
use model::{ContainerName, ObjectName, Version};
use serde::Serialize;
use std::path::{Path, PathBuf};

/// A completed download, for `--json`.
#[derive(Serialize)]
struct DownloadView<'a> {
    #[serde(flatten)]
    change: Change,
    account: &'a str,
    container: &'a str,
    object: &'a str,
    version: Version,
    /// Null for standard output.
    file: Option<&'a PathBuf>,
    /// Bytes written. `change` prints them.
    #[serde(skip)]
    bytes: u64,
    /// The size of the whole object.
    size: u64,
    etag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    perfdata: Option<Perfdata>,
}

pub async fn run(context: &ObjectContext, args: GetArgs) -> anyhow::Result<()> {
    let container = input::container(&args.container)?;
    let object = input::object(&args.object)?;
    let file = args.file.unwrap_or_else(|| "-".into());
    if file.as_os_str() == "-" && output::stdout_is_terminal() && !args.tree.dry_run {
        return Err(usage!(
            "standard output is a terminal: pass a file name, or redirect the output"
        ));
    }
    refuse_other_file(&object, &file)?;
    let mut get = context.client.get_object(&context.account, &container, &object);
    if let Some(version) = args.version {
        get = get.version(Version(version));
    }
    let timings = args.perfdata.then(Timings::default);
    if let Some(timings) = &timings {
        get = get.timings(timings);
    }
    let ranges = args.ranges.iter().map(|range| ByteRange::from(*range));
    // Open the object first, so that no file is created for a missing object.
    let opened = get.ranges(ranges.clone()).open().await?;
    let stored = opened.object();
    let change = Change::new(Verb::Save, &report::url(&container, &object), args.tree.dry_run);
    let change = change.with_target(&file.display());
    if args.tree.dry_run {
        return Ok(change.show(context.output)?);
    }
    let version = stored.entry.version;
    let stored_mode = FileMode::recorded(&stored.entry, &stored.properties);
    let changed = ChangeTime::of(&stored.entry, Some(&stored.properties));
    let data = match IndirectKind::of(&stored.entry, &stored.properties) {
        Some(_) if !args.manifest => {
            let names = (&container, &object, args.version.map(Version));
            ObjectData::referenced(context, names, ranges.collect()).await?
        }
        _ => ObjectData::of(&opened, ranges)?,
    };
    let ObjectData { mut blocks, length, size, etag } = data;

    let file_mode = stored_mode.filter(|it| it.is_file());
    let mut sink = DownloadSink::open(&file, file_mode.map(FileMode::permissions)).await?;
    if let DownloadSink::File(unfinished, _) = &mut sink {
        if changed.is_recorded && args.ranges.is_empty() {
            unfinished.set_modified(changed.at.to_system_time());
        }
        let warn =
            |caveat: &str| context.output.warning(&printable(&format!("{object}: {caveat}")));
        if stored_mode.is_some_and(FileMode::is_link) {
            warn("the file holds the target of a symbolic link; only -r restores links");
        } else if file_mode.is_some_and(FileMode::has_set_id) {
            warn(mode::SET_ID_DROPPED);
        }
    }
    let mut progress = TransferProgress::new(context.output, object.as_str(), length);
    let mut bytes = 0u64;
    while let Some(block) = blocks.next().await {
        if block.is_err() {
            sink.flush_in_place().await;
        }
        let block = block?;
        let written = sink.write(block.clone()).await;
        written.with_context(|| format!("cannot write {}", file.display()))?;
        bytes += block.len() as u64;
        progress.advance(block.len() as u64);
    }
    let to_stdout = sink.is_stdout();
    sink.finish().await?;
    progress.finish();

    let view = DownloadView {
        change: change.with_bytes(bytes),
        account: context.account.as_str(),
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
        context.output.show(&view, DownloadView::text)?;
    } else if context.output.json {
        // Standard output carries the object's data, so the JSON goes to standard error.
        context.output.show_on_stderr(&view)?;
    } else if let Some(perf) = &view.perfdata {
        context.output.note(perfdata::text(perf).trim_end());
    }
    Ok(())
}

/// A file that has the object's own name must not stand for another one, because the bucket's writers chose that name.
/// If it is a link, it may come from a recursive download, and they chose its target too.
fn refuse_other_file(object: &ObjectName, file: &Path) -> anyhow::Result<()> {
    let has_same_name = file.file_name() == Path::new(object.as_str()).file_name();
    let is_stream = file.as_os_str() == "-"
        || ["/dev/stdout", "/dev/stderr", "/dev/fd"].iter().any(|it| file.starts_with(it));
    if !has_same_name || is_stream {
        return Ok(());
    }
    if file.is_symlink() {
        return Err(usage!(
            "{} is a symbolic link; remove it, or pass the file that it points to",
            printable(&file.to_string_lossy())
        ));
    }
    Ok(spelling::check_file(file)?)
}

/// The data to download: the whole object, or ranges of it.
struct ObjectData {
    blocks: BoxStream<'static, anyhow::Result<Bytes>>,
    /// The total length of the ranges, if known.
    length: Option<u64>,
    /// The size of the whole object, if known.
    size: Option<u64>,
    etag: Option<String>,
}

impl ObjectData {
    /// The object's own data.
    fn of(object: &OpenObject, ranges: impl Iterator<Item = ByteRange>) -> anyhow::Result<Self> {
        let (download, entry) = (object.read(ranges)?, &object.object().entry);
        Ok(Self {
            length: Some(download.length()),
            size: Some(entry.size),
            etag: if entry.parts.is_some() { entry.notes.etag.clone() } else { entry.etag() },
            blocks: download.err_into().boxed(),
        })
    }

    /// The data of the objects that a manifest or a symlink references.
    async fn referenced(
        context: &ObjectContext,
        (container, object, version): (&ContainerName, &ObjectName, Option<Version>),
        ranges: Vec<ByteRange>,
    ) -> anyhow::Result<Self> {
        let names = (&context.account, container, object);
        let logical_object = LogicalObject::find(&context.client, names, version, true).await?;
        let (size, etag) = (logical_object.size, logical_object.etag.clone());
        let resolved_ranges = match size {
            Some(size) if ranges.is_empty() => Vec::from_iter(Some(0..size)),
            Some(size) => {
                let resolved = ranges.into_iter().map(|range| range.resolve(size));
                resolved.collect::<Result<_, _>>()?
            }
            None if ranges.is_empty() => Vec::from_iter(Some(0..u64::MAX)),
            None => return Err(usage!("{object} has too many segments to be read in ranges")),
        };
        let length =
            size.map(|_| resolved_ranges.iter().map(|range| range.end - range.start).sum());
        Ok(Self {
            blocks: logical_object.read(resolved_ranges).err_into().boxed(),
            length,
            size,
            etag,
        })
    }
}

impl From<RangeArg> for ByteRange {
    fn from(range: RangeArg) -> Self {
        match range {
            RangeArg::From(first, Some(last)) => Self::Span { first, last },
            RangeArg::From(first, None) => Self::From(first),
            RangeArg::Last(count) => Self::Last(count),
        }
    }
}

impl DownloadView<'_> {
    fn text(&self) -> String {
        let file = self.file.map(|f| f.display().to_string()).unwrap_or_default();
        let perf = self.perfdata.as_ref().map(perfdata::text).unwrap_or_default();
        let (object, size) = (printable(self.object), words::format_bytes(self.bytes));
        format!("downloaded {object} to {file}: {size}\n{perf}")
    }
}
