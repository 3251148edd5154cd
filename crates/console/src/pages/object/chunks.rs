//! The chunks of an object, and the losses that it survives.

use crate::{
    format::{format_count, sentence},
    markup::{Markup, prose},
    request::UserRequest,
};
use client::{
    Object,
    admin::{LocatedChunk, SmallPlace},
};
use gateway::objects::address::VersionAddress;
use operator::{Explained, Fitness, Topic, advice};
use std::time::Duration;
use tokio::time::Instant;

/// The page queries every chunk, so larger objects are left to the command line.
const MAX_OBJECT_BYTES: u64 = 16 << 30;

/// The timeout for querying the chunk servers.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of unhealthy chunks listed, besides the first metachunk.
const MAX_UNHEALTHY_CHUNKS: usize = 50;

/// The chunks of the first metachunk, and the unhealthy ones of the others.
pub struct ChunkTable {
    /// How many losses the object survives.
    pub verdict: Markup,
    pub rows: Vec<ChunkRow>,
    /// The number of chunks and the storage policy.
    pub summary: String,
}

/// A chunk.
pub struct ChunkRow {
    /// Its metachunk and position.
    pub position: String,
    pub volume: String,
    pub state: &'static str,
    /// Whether it is healthy.
    pub is_healthy: bool,
}

impl ChunkTable {
    /// Queries the chunk servers. Returns `None` for an empty object.
    pub async fn of(
        request: &UserRequest,
        address: VersionAddress<'_>,
        object: &Object,
    ) -> Option<Self> {
        let entry = Some(&object.entry).filter(|entry| entry.size > 0)?;
        let message = |text: &str| Self {
            verdict: prose(&sentence(text)),
            rows: Vec::new(),
            summary: String::new(),
        };
        if entry.size > MAX_OBJECT_BYTES {
            return Some(message(
                "the object has too many chunks for this page: check them with `cairn object \
                 explain BUCKET OBJECT -a ACCOUNT`",
            ));
        }
        let client = request.client().until(Instant::now() + EXPLAIN_TIMEOUT);
        let explain = operator::explain_object(
            &client,
            address.account,
            address.container,
            address.object,
            Some(entry.version),
        );
        let Explained { placed, states, explanation } =
            match tokio::time::timeout(EXPLAIN_TIMEOUT, explain).await {
                Ok(Ok(explained)) => explained,
                Ok(Err(error)) => {
                    return Some(message(&format!("the state of the chunks is unknown: {error}")));
                }
                Err(_) => {
                    return Some(message(
                        "the state of the chunks is unknown: the chunk servers did not \
                         respond in time",
                    ));
                }
            };
        let verdict = match (&explanation, placed.small) {
            (Some(explanation), _) => advice(Topic::Object(explanation)).verdict,
            (None, Some(SmallPlace::Waiting { .. })) => {
                return Some(message(
                    "this small object is stored in the metadata, and is as safe as the \
                     metadata until it is packed, normally within a minute",
                ));
            }
            (None, Some(_)) => {
                return Some(message(
                    "this small object is stored in a pack, together with other small objects",
                ));
            }
            (None, None) => return None,
        };
        let chunks = &placed.located.chunks;
        let metachunk_of =
            |chunk: &LocatedChunk| (chunk.extent, chunk.name.blob, chunk.name.metachunk);
        let width =
            chunks.chunk_by(|a, b| metachunk_of(a) == metachunk_of(b)).next().map_or(0, <[_]>::len);
        let indexed = chunks.iter().zip(states).enumerate();
        let listed =
            indexed.filter(|(index, (_, state))| *index < width || *state != Fitness::Present);
        let rows = listed
            .take(width + MAX_UNHEALTHY_CHUNKS)
            .map(|(_, (chunk, state))| ChunkRow::of(chunk, state))
            .collect();
        let note = if chunks.len() > width {
            " Large objects are stored in several pieces. The table shows the first piece, \
             and any unhealthy chunks of the others."
        } else {
            ""
        };
        let summary = format!(
            "{}, policy {}.{note}",
            format_count(chunks.len() as u64, "chunk"),
            entry.policy
        );
        Some(Self { verdict: prose(&verdict), rows, summary })
    }
}

impl ChunkRow {
    fn of(chunk: &LocatedChunk, fitness: Fitness) -> Self {
        Self {
            position: match chunk.name.metachunk {
                0 => chunk.name.position.to_string(),
                metachunk => format!("{} of piece {metachunk}", chunk.name.position),
            },
            volume: chunk.volume.as_ref().map_or("none".to_owned(), |volume| volume.id.to_string()),
            is_healthy: fitness == Fitness::Present,
            state: match fitness {
                Fitness::Present => "present",
                Fitness::InRepair => "being repaired",
                Fitness::Damaged => "damaged",
                Fitness::Missing => "missing",
                Fitness::Off => "unavailable",
            },
        }
    }
}
