//! Notes about durations without a unit. They are read as seconds, but users often mean days or minutes.

use super::maintenance::OrDefault;
use crate::config::TimeSpan;
use clap::ArgMatches;

/// Flags that get no note: seconds are usual there, and a mistake only shortens a wait.
const EXEMPT_FLAGS: [&str; 3] = ["timeout", "wait", "deadline"];

/// Returns a note for each duration without a unit in the flags and their environment variables.
pub fn notes(matches: &ArgMatches) -> Vec<String> {
    let is_span = |id: &&str| {
        matches.try_get_one::<TimeSpan>(id).is_ok()
            || matches.try_get_one::<OrDefault<TimeSpan>>(id).is_ok()
    };
    let note = |id: &str| {
        let text = matches.try_get_raw(id).ok()??.next()?.to_str()?.trim();
        text.parse::<f64>().ok().filter(|number| *number != 0.0)?;
        // The time of `host pause` is a positional argument.
        let name = if id == "time" { id.to_owned() } else { format!("--{}", id.replace('_', "-")) };
        Some(format!(
            "note: {name} {text} counts as {text} seconds; add a unit, as in {text}s or {text}d"
        ))
    };
    let ids = matches.ids().map(clap::Id::as_str).filter(|id| !EXEMPT_FLAGS.contains(id));
    let subcommand_notes = matches.subcommand().map(|(_, matches)| notes(matches));
    ids.filter(is_span).filter_map(note).chain(subcommand_notes.into_iter().flatten()).collect()
}
