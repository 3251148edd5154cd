//! The chunks of an object, and the losses that it survives.

use crate::{
    console::{
        call::Call,
        names::{Markup, prose},
        words::{count, sentence},
    },
    objects::place::Place,
};
use client::{Explained, Fitness, LocatedChunk, Object, SmallPlace, Topic, advice};
use std::time::Duration;
use tokio::time::Instant;

/// Every chunk is asked for, so a larger object is left to the command line.
const MOST_BYTES: u64 = 16 << 30;

/// The page waits so long for the chunk servers.
const PATIENCE: Duration = Duration::from_secs(5);

/// Chunks in the table, beside those of the first metachunk.
const MOST_TROUBLES: usize = 50;

/// The first metachunk, and all chunks that are not in order.
pub struct Chunks {
    /// The losses that it survives.
    pub verdict: Markup,
    /// The chunks.
    pub rows: Vec<Row>,
    /// Their number and policy.
    pub summary: String,
}

/// A chunk.
pub struct Row {
    /// Its metachunk and position.
    pub position: String,
    /// Its volume.
    pub volume: String,
    /// Its state.
    pub state: &'static str,
    /// Whether it is in order.
    pub is_fit: bool,
}

impl Chunks {
    /// Asks the chunk servers. None for an object without bytes.
    pub async fn of(call: &Call, place: Place<'_>, object: &Object) -> Option<Self> {
        let entry = Some(&object.entry).filter(|entry| entry.size > 0)?;
        let said = |text: &str| Self {
            verdict: prose(&sentence(text)),
            rows: Vec::new(),
            summary: String::new(),
        };
        if entry.size > MOST_BYTES {
            return Some(said(
                "it has too many chunks for this page: `cairn object explain` checks them",
            ));
        }
        let client = call.client().until(Instant::now() + PATIENCE);
        let explain = client.explain_object(
            place.account,
            place.container,
            place.object,
            Some(entry.version),
        );
        let Explained { placed, states, explanation } =
            match tokio::time::timeout(PATIENCE, explain).await {
                Ok(Ok(explained)) => explained,
                Ok(Err(error)) => {
                    return Some(said(&format!("the state of its chunks is not known: {error}")));
                }
                Err(_) => {
                    return Some(said(
                        "the state of its chunks is not known: their servers are slow",
                    ));
                }
            };
        let verdict = match (&explanation, placed.small) {
            (Some(explanation), _) => advice(Topic::Object(explanation)).verdict,
            (None, Some(SmallPlace::Waiting { .. })) => {
                return Some(said(
                    "it is small, and as safe as the metadata until it is packed, within a minute",
                ));
            }
            (None, Some(_)) => return Some(said("it is small, and shares a pack with others")),
            (None, None) => return None,
        };
        let chunks = &placed.located.chunks;
        let row_of = |chunk: &LocatedChunk| (chunk.extent, chunk.name.blob, chunk.name.metachunk);
        let width = chunks.chunk_by(|a, b| row_of(a) == row_of(b)).next().map_or(0, <[_]>::len);
        let all = chunks.iter().zip(states).enumerate();
        let shown = all.filter(|(at, (_, state))| *at < width || *state != Fitness::Present);
        let rows = shown
            .take(width + MOST_TROUBLES)
            .map(|(_, (chunk, state))| Row::of(chunk, state))
            .collect();
        let rest = if chunks.len() > width {
            " The table has the first metachunk, and chunks with trouble."
        } else {
            ""
        };
        let summary =
            format!("{}, policy {}.{rest}", count(chunks.len() as u64, "chunk"), entry.policy);
        Some(Self { verdict: prose(&verdict), rows, summary })
    }
}

impl Row {
    fn of(chunk: &LocatedChunk, fitness: Fitness) -> Self {
        Self {
            position: format!("{}.{}", chunk.name.metachunk, chunk.name.position),
            volume: chunk.volume.as_ref().map_or("none".to_owned(), |volume| volume.id.to_string()),
            is_fit: fitness == Fitness::Present,
            state: match fitness {
                Fitness::Present => "present",
                Fitness::InRepair => "in repair",
                Fitness::Damaged => "damaged",
                Fitness::Missing => "missing",
                Fitness::Off => "silent",
            },
        }
    }
}
