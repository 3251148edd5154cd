//! `cairn object locate`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::LocateArgs,
    output::{Render, Table, printable, time, words},
};
use client::admin::{ChunkFooter, ChunkState, Located, LocatedChunk, Placed};
use model::{
    AccountName, BlobId, ChunkName, ClusterMap, ContainerName, PolicyName, SmallPlace, Version,
    VolumeId, text::shell_word,
};
use operator::ClientExt;
use serde::Serialize;
use std::time::Duration;

/// An object's chunk locations, for `--json`.
#[derive(Serialize)]
struct LocateView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    version: Version,
    size: u64,
    policy: &'a PolicyName,
    /// Null unless the data is inline or in a pack.
    small: Option<SmallObjectView>,
    chunks: Vec<ChunkView<'a>>,
}

#[derive(Serialize)]
struct ChunkView<'a> {
    extent: usize,
    metachunk: u32,
    position: u8,
    chunk: ChunkName,
    /// Bytes of object data in the chunk's metachunk.
    metachunk_length: u64,
    /// Null if no chunk is stored at this position.
    volume: Option<VolumeId>,
    address: Option<&'a str>,
    location: Option<&'a str>,
    /// Whether the cluster map shows the volume as up.
    up: bool,
    /// With `--check`: `whole`, `damaged`, `missing` or `unknown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<&'static str>,
    /// With `--check`: whether the state rests on a read of the chunk's data. If not, `whole` means that the file
    /// and its footer are there.
    #[serde(skip_serializing_if = "Option::is_none")]
    data_read: Option<bool>,
    /// With `--check`: bytes of the chunk, its footer included.
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    /// With `--chunk-info`: the chunk's footer.
    #[serde(skip_serializing_if = "Option::is_none")]
    footer: Option<&'a ChunkFooter>,
    /// Why the state is `damaged` or `unknown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
}

/// Where a small object's data is: inline in the metadata (`Waiting`), or in a pack.
#[derive(Serialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum SmallObjectView {
    Waiting { seconds: u64 },
    Packed { pack: BlobId, offset: u64 },
}

pub async fn run(context: &ObjectContext, args: &LocateArgs) -> anyhow::Result<()> {
    let ObjectContext { client, account, output } = context;
    let (container, object) = parse_names(&args.object)?;
    let mut version = args.object.version.map(Version);
    if args.unpack {
        let mut unpack = client.locate_object(account, &container, &object);
        if let Some(version) = version {
            unpack = unpack.version(version);
        }
        version = Some(unpack.await?.object.entry.version);
    }
    let mut locate = client.place_of_object(account, &container, &object);
    if let Some(version) = version {
        locate = locate.version(version);
    }
    let Placed { small, waited, located, .. } =
        locate.verify(args.check || args.chunk_info).await?;
    let map = client.cluster().cached_map().await?;
    let mut view = LocateView::of(account, &container, &located, &map);
    view.small = SmallObjectView::of(small, waited);
    if !args.chunk_info {
        view.chunks.iter_mut().for_each(|chunk| chunk.footer = None);
    }
    output.show(&view, LocateView::text)?;
    if !args.check && !args.chunk_info {
        return Ok(());
    }
    let (whole, faulty): (Vec<_>, Vec<_>) =
        view.chunks.iter().partition(|chunk| chunk.state == Some("whole"));
    if whole.iter().any(|chunk| chunk.data_read == Some(false)) {
        output.note(
            "note: the chunks' data may not have been read: that takes the right to repair the object, and \
             metadata nodes of this release",
        );
    }
    anyhow::ensure!(
        faulty.is_empty(),
        "missing, damaged or unreachable: {} of {}; run `cairn object repair {} {} -a {}`",
        faulty.len(),
        words::format_count(view.chunks.len() as u64, "chunk"),
        printable(&shell_word(view.container)),
        printable(&shell_word(view.object)),
        printable(&shell_word(view.account)),
    );
    Ok(())
}

impl SmallObjectView {
    pub fn of(place: Option<SmallPlace>, waited: Option<Duration>) -> Option<Self> {
        Some(match place? {
            SmallPlace::Waiting { .. } => {
                Self::Waiting { seconds: waited.unwrap_or_default().as_secs() }
            }
            SmallPlace::Packed { pack, offset } => Self::Packed { pack, offset },
        })
    }

    pub fn text(&self) -> String {
        match self {
            Self::Waiting { seconds } => {
                format!(
                    "It is stored inline in the metadata, and has been waiting to be packed for \
                 {}.\n",
                    time::format_duration(*seconds)
                )
            }
            Self::Packed { pack, offset } => {
                format!("It is in pack {pack} at offset {offset}, and shares its chunks.\n")
            }
        }
    }
}

impl<'a> LocateView<'a> {
    fn of(
        account: &'a AccountName,
        container: &'a ContainerName,
        located: &'a Located,
        map: &'a ClusterMap,
    ) -> Self {
        let entry = &located.object.entry;
        Self {
            account: account.as_str(),
            container: container.as_str(),
            object: entry.name.as_str(),
            version: entry.version,
            size: entry.size,
            policy: &entry.policy,
            small: None,
            chunks: located.chunks.iter().map(|chunk| ChunkView::of(chunk, map)).collect(),
        }
    }

    fn text(&self) -> String {
        let mut text = format!(
            "{} in {}: {}, policy {}, version {}\n",
            printable(self.object),
            printable(self.container),
            words::format_bytes(self.size),
            self.policy,
            self.version,
        );
        text.extend(self.small.as_ref().map(SmallObjectView::text));
        if self.chunks.is_empty() {
            text.push_str("It has no chunks.\n");
            return text;
        }
        let columns =
            [">METACHUNK", ">POSITION", ">VOLUME", "LOCATION", "ADDRESS", "CHUNK", "STATE"];
        let mut table = Table::new(&columns);
        for chunk in &self.chunks {
            table.row([
                chunk.metachunk.to_string(),
                chunk.position.to_string(),
                chunk.volume.map_or("-".to_owned(), |v| v.to_string()),
                chunk.location.unwrap_or("-").to_owned(),
                chunk.address.unwrap_or("-").to_owned(),
                chunk.chunk.to_string(),
                chunk.state_text(),
            ]);
        }
        text.push_str(&table.render());
        for chunk in &self.chunks {
            let (Some(footer), Some(bytes)) = (chunk.footer, chunk.bytes) else { continue };
            text.push_str(&format!(
                "{}: {bytes} bytes, {}, first written as {} for {}/{}/{}\n",
                chunk.chunk,
                footer.method,
                footer.origin,
                printable(footer.account.as_str()),
                printable(footer.container.as_str()),
                printable(footer.object.as_str()),
            ));
        }
        text
    }
}

impl<'a> ChunkView<'a> {
    fn of(chunk: &'a LocatedChunk, map: &'a ClusterMap) -> Self {
        let volume = chunk.volume.as_ref();
        let map_entry = volume.and_then(|v| map.volume(v.id));
        let (state, reason) = match &chunk.state {
            None => (None, None),
            Some(ChunkState::Present { .. }) => (Some("whole"), None),
            Some(ChunkState::Damaged { reason }) => (Some("damaged"), Some(reason.as_str())),
            Some(ChunkState::Missing) => (Some("missing"), None),
            Some(ChunkState::Unknown { reason }) => (Some("unknown"), Some(reason.as_str())),
        };
        let (bytes, footer) = match &chunk.state {
            Some(ChunkState::Present { bytes, footer }) => (Some(*bytes), footer.as_deref()),
            _ => (None, None),
        };
        Self {
            bytes,
            footer,
            extent: chunk.extent,
            metachunk: chunk.name.metachunk,
            position: chunk.name.position,
            chunk: chunk.name,
            metachunk_length: chunk.metachunk_length,
            volume: volume.map(|v| v.id),
            address: volume.map(|v| v.address.as_str()),
            location: map_entry.map(|v| v.location.as_str()),
            up: volume.is_some_and(|v| v.up),
            state,
            data_read: state.is_some().then_some(chunk.is_verified),
            reason,
        }
    }

    fn state_text(&self) -> String {
        match (self.volume, self.state, self.reason) {
            (None, ..) => "dropped".to_owned(),
            (_, Some(state), Some(reason)) => format!("{state}: {reason}"),
            (_, Some("whole"), None) if self.data_read == Some(true) => "intact".to_owned(),
            (_, Some("whole"), None) => "present".to_owned(),
            (_, Some(state), None) => state.to_owned(),
            (_, None, _) if self.up => "volume up".to_owned(),
            (_, None, _) => "volume down".to_owned(),
        }
    }
}
