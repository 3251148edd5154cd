//! `cairn object explain`.

use super::{ObjectContext, locate::SmallObjectView, parse_names};
use crate::{
    arguments::ObjectArgs,
    output::{Advised, Render, Table, printable, time, words},
};
use client::admin::LocatedChunk;
use model::{ClusterMap, Location, ObjectName, PolicyName, Version, VolumeId};
use operator::{ClientExt, Explained, Explanation, Fitness, Topic};
use serde::Serialize;

#[derive(Serialize)]
struct ExplainView<'a> {
    object: &'a ObjectName,
    version: Version,
    size: u64,
    policy: &'a PolicyName,
    /// Null unless the data is inline or in a pack.
    small: Option<SmallObjectView>,
    chunks: Vec<ChunkHealthView<'a>>,
    /// Null if the object has no chunks.
    safety: Option<Advised<&'a Explanation>>,
}

#[derive(Serialize)]
struct ChunkHealthView<'a> {
    extent: usize,
    metachunk: u32,
    position: u8,
    volume: Option<VolumeId>,
    location: Option<&'a Location>,
    state: Fitness,
    /// The scrub has verified the chunk since this time, in microseconds since 1970.
    read_since: Option<u64>,
}

pub async fn run(context: &ObjectContext, args: &ObjectArgs) -> anyhow::Result<()> {
    let ObjectContext { client, account, output } = context;
    let (container, object) = parse_names(args)?;
    let Explained { placed, states, explanation } =
        operator::explain_object(client, account, &container, &object, args.version.map(Version))
            .await?;
    let (map, entry) = (client.cluster().cached_map().await?, &placed.located.object.entry);
    let chunks = placed.located.chunks.iter().zip(states);
    let view = ExplainView {
        object: &entry.name,
        version: entry.version,
        size: entry.size,
        policy: &entry.policy,
        small: SmallObjectView::of(placed.small, placed.waited),
        chunks: chunks.map(|(chunk, state)| ChunkHealthView::of(chunk, state, &map)).collect(),
        safety: explanation
            .as_ref()
            .map(|explanation| Advised::new(explanation, Topic::Object(explanation))),
    };
    Ok(output.show(&view, ExplainView::text)?)
}

impl<'a> ChunkHealthView<'a> {
    fn of(chunk: &LocatedChunk, state: Fitness, map: &'a ClusterMap) -> Self {
        let volume = chunk.volume.as_ref().and_then(|volume| map.volume(volume.id));
        let read_since = volume.and_then(|volume| volume.vitals.scrub.as_ref()?.read_since);
        Self {
            extent: chunk.extent,
            metachunk: chunk.name.metachunk,
            position: chunk.name.position,
            volume: chunk.volume.as_ref().map(|volume| volume.id),
            location: volume.map(|volume| &volume.location),
            state,
            // A scrub pass that began before the chunk was written may have missed the chunk.
            read_since: read_since.filter(|since| since / 1000 > chunk.name.write.millis()),
        }
    }
}

impl ExplainView<'_> {
    fn text(&self) -> String {
        let Self { object, version, policy, .. } = self;
        let (name, size) = (printable(object.as_str()), words::format_bytes(self.size));
        let mut text = format!("{name}: {size}, policy {policy}, version {version}\n");
        text.extend(self.small.as_ref().map(SmallObjectView::text));
        let Some(safety) = &self.safety else {
            return text + "It has no chunks, and is as safe as the metadata.";
        };
        let mut table =
            Table::new(&[">METACHUNK", ">POSITION", ">VOLUME", "LOCATION", "STATE", "LAST READ"]);
        for chunk in &self.chunks {
            let state = match chunk.state {
                Fitness::Present => "present",
                Fitness::InRepair => "in repair",
                Fitness::Damaged => "damaged",
                Fitness::Missing => "missing",
                Fitness::Off => "volume offline",
            };
            table.row([
                chunk.metachunk.to_string(),
                chunk.position.to_string(),
                chunk.volume.map_or("-".to_owned(), |id| id.to_string()),
                chunk.location.map_or("-".to_owned(), ToString::to_string),
                state.to_owned(),
                chunk.read_since.map_or("not yet".to_owned(), |since| {
                    format!("after {}", time::rfc3339_from_seconds(since / 1_000_000))
                }),
            ]);
        }
        text + &table.render() + &safety.text()
    }
}
