//! Rewords messages that were written for the command line.
//!
//! The cluster and `diagnosis` advise their reader to add a flag to the command that has just run. A browser has no such
//! command, so the console names its own field, a setting, or a complete command. `tests/console/test_wording.py`
//! compares this table with the messages.

use std::borrow::Cow;

/// Each phrase, and what replaces it, in this order. `{}` matches any text, which `{1}` and `{2}` then stand for.
const PHRASES: &[(&str, &str)] = &[
    (" (--wait waits for it)", ""),
    (", --wait waits for it", ", wait for it"),
    ("; --wait waits for it", "; wait that long"),
    ("--wait waits for the repairs", "wait for the repairs"),
    (
        "`cairn worker set {} --rate RATE`, or lengthen its period with --period",
        "`cairn worker set {1} --rate RATE`, or lengthen its period with `cairn worker set {1} --period TIME`",
    ),
    ("pass --force to count volumes as disks", "tick \"Count volumes as disks\""),
    ("only --force sets this goal", "this goal needs \"Count volumes as disks\""),
    ("raise --disk-failures", "raise \"Further lost disks\""),
    ("Possible now: {} --policy {}", "Possible now: {1}"),
    ("Possible now: {} --force", "Possible now: {1}, with \"Count volumes as disks\""),
    (
        "Possible now: --host-failures {} --disk-failures {}",
        "Possible now: \"Lost hosts\" {1} and \"Further lost disks\" {2}",
    ),
    (
        "add --include {}, or repeat this command with --policy {}",
        "give {1} a goal too, with `cairn redundancy set --policy {1}`",
    ),
    ("to cover them, add {}", "to cover them, run `cairn redundancy set {1}`"),
    ("to cover them, run cairn {}", "to cover them, run `cairn {1}`"),
    ("with --without ID", "with `cairn redundancy set --without ID`"),
    ("with --volume-class", "with `cairn redundancy set --volume-class CLASS`"),
    ("or use --force; its chunks", "or choose \"Rebuild elsewhere…\"; its chunks"),
    ("or add --unknown-completion", "or run `cairn recovery put-back --unknown-completion`"),
    ("start the server with --trust-clock", "set `trust_clock = true` in the server's settings"),
    ("for --takeover-after", "for the time in the setting `takeover_after`"),
    ("with --advertise", "in the setting `advertise`"),
    (" (--volume)", ""),
    ("; --require-full-redundancy checks only that no chunk is missing", ""),
    ("; a change of --volume needs a restart", ""),
    ("see --set of `cairn token --role meta`", "see `cairn token --role meta --set NUMBER`"),
];

/// A message in the words for a browser.
pub fn for_browser(message: &str) -> Cow<'_, str> {
    let mut message = Cow::Borrowed(message);
    if message.contains("--") {
        for (phrase, replacement) in PHRASES {
            if let Some(reworded) = replace(&message, phrase, replacement) {
                message = reworded.into();
            }
        }
    }
    message
}

/// Replaces the first occurrence of a phrase; `None` if there is none.
fn replace(message: &str, phrase: &str, replacement: &str) -> Option<String> {
    let mut literals = phrase.split("{}");
    let (before, mut rest) = message.split_once(literals.next()?)?;
    let mut replacement = replacement.to_owned();
    for (literal, number) in literals.zip(1..) {
        let (matched, after) =
            if literal.is_empty() { (rest, "") } else { rest.split_once(literal)? };
        replacement = replacement.replace(&format!("{{{number}}}"), matched);
        rest = after;
    }
    Some([before, &replacement, rest].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_become_fields_or_complete_commands() {
        let cases = [
            (
                "no. Possible now: --host-failures 0 --disk-failures 2 --force --policy COLD",
                "no. Possible now: \"Lost hosts\" 0 and \"Further lost disks\" 2, with \"Count volumes as disks\"",
            ),
            (
                "to cover them, add --include A --include B",
                "to cover them, run `cairn redundancy set --include A --include B`",
            ),
            ("run `cairn recovery finish --force`", "run `cairn recovery finish --force`"),
        ];
        for (message, reworded) in cases {
            assert_eq!(for_browser(message), reworded);
            assert_eq!(for_browser(reworded), reworded);
        }
    }
}
