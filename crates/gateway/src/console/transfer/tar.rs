//! Folders and selections as a tar, which is written while it is sent.

use crate::{
    console::{
        call::Call, links::Folder, reply::Outcome, selection::Chosen, session,
        transfer::download::attachment,
    },
    objects::{
        authority::Authority, content::flowing, error::Error, gateway::Gateway, place::Place,
        reader::How,
    },
};
use client::{ObjectName, User, Which};
use futures::{FutureExt, StreamExt, TryStreamExt, future, stream};
use std::{io, sync::Arc};
use tokio::io::DuplexStream;
use tokio_tar::{Builder, EntryType, Header};
use tokio_util::io::{ReaderStream, StreamReader};

/// Bytes between the writer of the tar and the connection.
const BUFFER_BYTES: usize = 256 << 10;

/// The chosen names, relative to their folder. An object that cannot be read breaks the connection.
pub async fn download(call: &Call) -> Outcome {
    let (folder, chosen) = (call.folder()?, Chosen::all(call)?);
    call.container(&folder).await?;
    let whole = match &chosen[..] {
        [one] => one.name(),
        _ => &folder.prefix,
    };
    let leaf = whole.rsplit('/').find(|it| !it.is_empty()).unwrap_or(folder.container.as_str());
    let file = format!("{leaf}.tar");

    let (inlet, outlet) = tokio::io::duplex(BUFFER_BYTES);
    let tar = Tar {
        builder: Builder::new_non_terminated(inlet),
        authority: call.authority.clone(),
        gateway: call.gateway.clone(),
        user: call.user.clone(),
        folder,
    };
    let failure = Box::pin(tar.write(chosen))
        .into_stream()
        .filter_map(|done| future::ready(done.err().map(Err)));
    let bytes = ReaderStream::with_capacity(outlet, BUFFER_BYTES).map_err(broken);
    let body = flowing(stream::select(failure, bytes).boxed()).await?;
    Ok(attachment(body, &file, "application/x-tar").into())
}

fn broken(error: io::Error) -> Error {
    client::Error::Destination(error).into()
}

struct Tar {
    builder: Builder<DuplexStream>,
    authority: Authority,
    gateway: Gateway,
    user: Arc<User>,
    folder: Folder,
}

impl Tar {
    async fn write(mut self, chosen: Vec<Chosen>) -> Result<(), Error> {
        for chosen in chosen {
            let prefix = match chosen {
                Chosen::Object(name) => {
                    self.append(&name.parse().map_err(client::Error::from)?).await?;
                    continue;
                }
                Chosen::Folder(prefix) => prefix,
            };
            let list =
                self.authority.client().list_objects(&self.folder.account, &self.folder.container);
            let mut entries = list.prefix(prefix).entries();
            while let Some(entry) = entries.try_next().await? {
                match self.append(&entry.name).await {
                    // It was deleted since it was listed, or never had a content.
                    Err(error) if error.is_absent() || error.is_dangling() => {}
                    appended => appended?,
                }
            }
        }
        self.builder.finish().await.map_err(broken)
    }

    async fn append(&mut self, object: &ObjectName) -> Result<(), Error> {
        session::confirm(&self.gateway, &self.user).await?;
        let Folder { account, container, prefix } = &self.folder;
        let place = Place { account, container, object, which: Which::Current };
        let content = Box::pin(self.authority.reader.find(place, How::default())).await?.content;
        if content.open_ended {
            return Err(Error::Unreadable(
                "the size of a large object is unknown: download it alone",
            ));
        }
        let name = object.as_str();
        let is_directory = name.ends_with('/') && content.size == 0;
        let path = harmless(name.strip_prefix(prefix).unwrap_or(name));
        if is_directory && path.is_none() {
            return Ok(());
        }
        let mut header = Header::new_gnu();
        header.set_entry_type(if is_directory { EntryType::Directory } else { EntryType::Regular });
        header.set_mode(if is_directory { 0o755 } else { 0o644 });
        header.set_size(content.size);
        header.set_mtime(content.modified / 1_000_000);
        let flow = content
            .origin
            .filter(|_| content.size > 0)
            .map(|it| it.read(0..content.size))
            .transpose()?;
        let bytes = StreamReader::new(stream::iter(flow).flatten().map_err(io::Error::other));
        let path = path.unwrap_or_else(|| "_".to_owned());
        Box::pin(self.builder.append_data(&mut header, path, bytes)).await.map_err(broken)
    }
}

/// A path that stays below the directory in which the tar is unpacked; none if nothing is left of the name.
fn harmless(name: &str) -> Option<String> {
    let levels: Vec<_> = name.split('/').filter(|level| !["", ".", ".."].contains(level)).collect();
    (!levels.is_empty()).then(|| levels.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leaves_its_directory() {
        for (name, path) in
            [("a/b", Some("a/b")), ("/../a//./b/", Some("a/b")), ("..", None), ("..a", Some("..a"))]
        {
            assert_eq!(harmless(name).as_deref(), path);
        }
    }
}
