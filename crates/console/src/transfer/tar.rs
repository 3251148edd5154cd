//! Downloading folders and selections as a streamed tar archive.

use crate::{
    bucket::UserBucket, caller::ConsoleUser, links::Folder, reply::HandlerResult,
    request::UserRequest, selection::Selection, transfer::download::attachment,
};
use client::{ObjectName, Which};
use futures::{FutureExt, StreamExt, TryStreamExt, future, stream};
use gateway::{
    Gateway,
    objects::{
        address::VersionAddress, cluster_access::ClusterAccess, error::Error,
        readable_data::streaming_body, reader::ResolveOptions, shared::reservation::PAGE_ENTRIES,
    },
};
use std::io;
use tokio::io::DuplexStream;
use tokio_tar::{Builder, EntryType, Header};
use tokio_util::io::{ReaderStream, StreamReader};

/// The size of the buffer between the tar writer and the connection.
const BUFFER_BYTES: usize = 256 << 10;

/// Streams the selection, with paths relative to its folder. An unreadable object aborts the connection.
pub async fn download(request: &UserRequest) -> HandlerResult {
    let selection = Selection::of(request)?;
    let folder = selection.folder.clone();
    UserBucket::open(request, &folder).await?;
    request.count_transfer(&folder.account, &folder.container, None);
    let root = match &selection.entries[..] {
        [one] => one.name().unwrap_or(&folder.prefix),
        _ => &folder.prefix,
    };
    let leaf =
        root.rsplit('/').find(|segment| !segment.is_empty()).unwrap_or(folder.container.as_str());
    let file = format!("{leaf}.tar");

    let (writer, reader) = tokio::io::duplex(BUFFER_BYTES);
    let tar = TarWriter {
        builder: Builder::new_non_terminated(writer),
        access: request.access.clone(),
        gateway: request.gateway.clone(),
        user: request.user.clone(),
        folder,
    };
    let failure = Box::pin(tar.write(selection))
        .into_stream()
        .filter_map(|done| future::ready(done.err().map(Err)));
    let bytes = ReaderStream::with_capacity(reader, BUFFER_BYTES).map_err(write_error);
    let body = streaming_body(stream::select(failure, bytes).boxed()).await?;
    Ok(attachment(body, &file, "application/x-tar").into())
}

fn write_error(error: io::Error) -> Error {
    client::Error::Destination(error).into()
}

struct TarWriter {
    builder: Builder<DuplexStream>,
    access: ClusterAccess,
    gateway: Gateway,
    user: ConsoleUser,
    folder: Folder,
}

impl TarWriter {
    async fn write(mut self, mut selection: Selection) -> Result<(), Error> {
        while !selection.is_finished() {
            let list = selection.list(self.access.client());
            for object in selection.next_batch(list, PAGE_ENTRIES).await? {
                let is_listed = object.listed.is_some();
                match self.append(&object.name).await {
                    // The object was deleted after it was listed, or is a dangling symlink.
                    Err(error) if is_listed && (error.is_not_found() || error.is_dangling()) => {}
                    appended => appended?,
                }
            }
        }
        self.builder.finish().await.map_err(write_error)
    }

    async fn append(&mut self, object: &ObjectName) -> Result<(), Error> {
        self.user.current(&self.gateway).await?;
        let Folder { account, container, prefix } = &self.folder;
        let address = VersionAddress { account, container, object, which: Which::Current };
        let data =
            Box::pin(self.access.reader.resolve(address, ResolveOptions::default())).await?.data;
        if data.is_open_ended {
            return Err(Error::Unreadable(
                "the size of a large object is unknown: download it separately",
            ));
        }
        let name = object.as_str();
        let is_directory = name.ends_with('/') && data.size == 0;
        let relative = name.strip_prefix(prefix).unwrap_or(name);
        let path = match relative.strip_suffix('/') {
            Some(directory) if is_directory => safe_path(directory),
            None if is_directory => return Ok(()),
            _ => safe_path(relative),
        };
        let mut header = Header::new_gnu();
        header.set_entry_type(if is_directory { EntryType::Directory } else { EntryType::Regular });
        header.set_mode(if is_directory { 0o755 } else { 0o644 });
        header.set_size(data.size);
        header.set_mtime(data.modified / 1_000_000);
        let data_stream = data
            .source
            .filter(|_| data.size > 0)
            .map(|source| source.read(0..data.size))
            .transpose()?;
        let bytes =
            StreamReader::new(stream::iter(data_stream).flatten().map_err(io::Error::other));
        Box::pin(self.builder.append_data(&mut header, path, bytes)).await.map_err(write_error)
    }
}

/// Returns a path that cannot escape the directory in which the tar is unpacked, and that no other name gets. The
/// segments `.`, `..` and the empty one get a leading `%`, and so do those that look like the result.
fn safe_path(name: &str) -> String {
    let escape = |segment: &str| match segment.trim_start_matches('%') {
        "" | "." | ".." => format!("%{segment}"),
        _ => segment.to_owned(),
    };
    name.split('/').map(escape).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leaves_its_directory_or_replaces_another() {
        for (name, path) in [
            ("a/b", "a/b"),
            ("/../a//./b/", "%/%../a/%/%./b/%"),
            ("%..", "%%.."),
            ("..a/%b", "..a/%b"),
        ] {
            assert_eq!(safe_path(name), path);
        }
    }
}
