//! How long the stages of a transfer took.

use client::types::{Stages, Timings};
use std::{collections::BTreeMap, time::Duration};

/// The duration of each measured stage in seconds, by the stage's name.
pub type Perfdata = BTreeMap<&'static str, f64>;

/// The measurements, if the user requested them.
pub fn of(timings: Option<&Timings>) -> Option<Perfdata> {
    let Stages { resolve, prepare, upload, commit, ttfb, ttlb, .. } = timings?.stages();
    let stages = [
        ("resolve", resolve),
        ("prepare", prepare),
        ("upload", upload),
        ("commit", commit),
        ("ttfb", ttfb),
        ("ttlb", ttlb),
    ];
    let measured = |(name, duration): (_, Option<Duration>)| Some((name, duration?.as_secs_f64()));
    Some(stages.into_iter().filter_map(measured).collect())
}

/// Formats the timings as text.
pub fn text(perfdata: &Perfdata) -> String {
    let stage = |(name, seconds): (&&str, &f64)| format!("{name} {:.1} ms", seconds * 1000.0);
    format!("  took {}\n", perfdata.iter().map(stage).collect::<Vec<_>>().join(", "))
}
