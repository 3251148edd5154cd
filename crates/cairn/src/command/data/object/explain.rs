//! `cairn object explain`.

use super::{Place, locate::Small, names};
use crate::{
    arguments::ObjectArgs,
    output::{Advised, Table, printable, size, time},
};
use client::{Explained, Explanation, Fitness, LocatedChunk, Topic};
use model::{ClusterMap, Location, ObjectName, PolicyName, Version, VolumeId};
use serde::Serialize;

#[derive(Serialize)]
struct View<'a> {
    object: &'a ObjectName,
    version: Version,
    size: u64,
    policy: &'a PolicyName,
    /// Null if the chunks are the object's own.
    small: Option<Small>,
    chunks: Vec<Chunk<'a>>,
    /// Null if it has no chunks.
    safety: Option<Advised<&'a Explanation>>,
}

#[derive(Serialize)]
struct Chunk<'a> {
    extent: usize,
    metachunk: u32,
    position: u8,
    volume: Option<VolumeId>,
    location: Option<&'a Location>,
    state: Fitness,
    /// The scrub has read it since this time, in microseconds since 1970.
    read_since: Option<u64>,
}

pub async fn run(place: &Place, args: &ObjectArgs) -> anyhow::Result<()> {
    let Place { client, account, output } = place;
    let (container, object) = names(args)?;
    let Explained { placed, states, explanation } =
        client.explain_object(account, &container, &object, args.version.map(Version)).await?;
    let (map, entry) = (client.cluster().cached_map().await?, &placed.located.object.entry);
    let chunks = placed.located.chunks.iter().zip(states);
    let view = View {
        object: &entry.name,
        version: entry.version,
        size: entry.size,
        policy: &entry.policy,
        small: Small::of(placed.small, placed.waited),
        chunks: chunks.map(|(chunk, state)| Chunk::of(chunk, state, &map)).collect(),
        safety: explanation.as_ref().map(|it| Advised::new(it, Topic::Object(it))),
    };
    Ok(output.show(&view, View::text)?)
}

impl<'a> Chunk<'a> {
    fn of(chunk: &LocatedChunk, state: Fitness, map: &'a ClusterMap) -> Self {
        let volume = chunk.volume.as_ref().and_then(|it| map.volume(it.id));
        let read_since = volume.and_then(|it| it.vitals.scrub.as_ref()?.read_since);
        Self {
            extent: chunk.extent,
            metachunk: chunk.name.metachunk,
            position: chunk.name.position,
            volume: chunk.volume.as_ref().map(|it| it.id),
            location: volume.map(|it| &it.location),
            state,
            // A pass that began before the chunk was written may have missed it.
            read_since: read_since.filter(|since| since / 1000 > chunk.name.write.millis()),
        }
    }
}

impl View<'_> {
    fn text(&self) -> String {
        let Self { object, version, policy, .. } = self;
        let (name, size) = (printable(object.as_str()), size::human(self.size));
        let mut text = format!("{name}: {size}, policy {policy}, version {version}\n");
        text.extend(self.small.as_ref().map(Small::text));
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
                Fitness::Off => "volume off",
            };
            table.row([
                chunk.metachunk.to_string(),
                chunk.position.to_string(),
                chunk.volume.map_or("-".to_owned(), |it| it.to_string()),
                chunk.location.map_or("-".to_owned(), ToString::to_string),
                state.to_owned(),
                chunk.read_since.map_or("not yet".to_owned(), |it| {
                    format!("after {}", time::second(it / 1_000_000))
                }),
            ]);
        }
        text + &table.render() + &safety.text()
    }
}
