//! The size of an import: how long it takes, and what to do if it does not fit.

use crate::output::words::{format_bytes, format_count, format_duration};
use import::{BucketReport, Estimate};
use model::text::shell_word;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// The time for a version without its data, as that of so many bytes.
const VERSION_BYTES: u64 = 192 << 10;

/// The rate of a modest server, until the import has one of its own.
const GUESSED_BYTES_PER_SECOND: u64 = 80 << 20;

/// After this time the rate counts as known, however little is done.
const SETTLING_TIME: Duration = Duration::from_mins(2);

/// The most buckets that the steps name.
const MAX_NAMED: usize = 20;

fn work(versions: u64, bytes: u64) -> u64 {
    bytes.saturating_add(versions.saturating_mul(VERSION_BYTES))
}

/// The progress of all buckets together.
pub struct Forecast {
    total: u64,
    done: BTreeMap<String, u64>,
    began: Instant,
}

impl Forecast {
    /// Also returns the sentence that announces the work.
    pub fn begin(estimate: &Estimate) -> (Self, String) {
        let (versions, bytes) = (estimate.sum(|it| it.versions), estimate.sum(|it| it.bytes));
        let total = work(versions, bytes);
        let text = format!(
            "{} with {} to copy, in roughly {}",
            format_count(versions, "version"),
            format_bytes(bytes),
            format_duration(total.div_ceil(GUESSED_BYTES_PER_SECOND))
        );
        (Self { total, done: BTreeMap::new(), began: Instant::now() }, text)
    }

    /// The end of a line of progress; empty until the rate is known.
    pub fn update(&mut self, report: &BucketReport) -> String {
        self.done.insert(report.bucket.clone(), work(report.copied, report.copied_bytes));
        let done: u64 = self.done.values().sum();
        let is_early = done < self.total / 100 && self.began.elapsed() < SETTLING_TIME;
        if done == 0 || is_early || done >= self.total {
            return String::new();
        }
        let share = done as f64 / self.total as f64;
        let left = self.began.elapsed().as_secs_f64() * (1.0 - share) / share;
        format!("; {:.0} % of all, about {} left", share * 100.0, format_duration(left as u64))
    }
}

/// The figures of an import that does not fit, and the ways on. `drives` are MinIO's directories, as words of a command.
pub fn shortage_lines(estimate: &Estimate, drives: Option<&str>) -> Vec<String> {
    let room = estimate.room.unwrap_or_default();
    let mut lines = vec![format!(
        "the buckets need {}, but with Cairn's redundancy the disks have room for {}",
        format_bytes(estimate.sum(|it| it.space)),
        format_bytes(room)
    )];
    let mut buckets = Vec::from_iter(estimate.buckets.iter().filter(|it| it.space > 0));
    buckets.sort_by_key(|bucket| bucket.space);
    let Some(drives) = drives else {
        let sizes = buckets.iter().rev().take(MAX_NAMED);
        lines.extend(sizes.map(|it| format!("  {}  {}", it.name, format_bytes(it.space))));
        lines.push(
            "add disks, or select fewer buckets with --bucket; if the data compresses well, \
             --ignore-space begins anyway"
                .to_owned(),
        );
        return lines;
    };
    lines.push(
        "move the buckets one at a time, which gives up the way back to MinIO. After each command has printed EQUAL, \
         remove that bucket's directory from each drive:"
            .to_owned(),
    );
    for (place, bucket) in buckets.iter().enumerate() {
        let (name, space) = (shell_word(&bucket.name), format_bytes(bucket.space));
        // Each bucket that has moved frees about as much as its copy takes.
        if bucket.space > room {
            lines.push(format!("  {name} ({space}) does not fit alone: it needs more free space"));
        } else if place < MAX_NAMED {
            lines.push(format!(
                "  `cairn import {drives} --users --finish --bucket {name}` ({space})"
            ));
        } else if place == MAX_NAMED {
            lines.push("  and so on for the other buckets".to_owned());
        }
    }
    lines.push(format!("at the end, run `cairn import {drives} --users --finish`"));
    lines
}
