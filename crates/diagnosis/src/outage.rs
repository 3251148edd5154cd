//! What to do when metadata nodes are lost. Every message that advises a restore takes its words from here, so that none
//! advises a step that loses more than necessary.

mod cluster;
mod servers;
mod set;

pub use crate::finding::details::{RestoreAdvice, SetOutage};
pub use crate::status::released::{EMPTY_NODE, NO_MAJORITY, NOT_ADMITTED};
pub use cluster::{Readiness, ReportedPaths, of_cluster, of_new_cluster};
pub use servers::ServerPaths;

use model::text::shell_word;
use std::path::Path;

/// The two ways to this release for a cluster whose feature level is below [`model::level::FLOOR`].
pub const BELOW_FLOOR_ADVICE: &str = "stop all metadata nodes, and then start them with this \
    release. To upgrade without a stop, roll to release 0.5 first, and run its `cairn cluster upgrade`";

/// The most names in a list. The others are counted.
const MAX_NAMES: usize = 6;

impl RestoreAdvice {
    /// Both steps, beginning in lower case and without the last full stop.
    pub fn text(&self) -> String {
        format!("{}, which loses nothing. Otherwise {}", self.start_step(), self.restore_step())
    }

    pub(crate) fn start_step(&self) -> String {
        let missing = in_parentheses(&self.missing);
        format!("start the missing metadata nodes{missing} if their data directories still exist")
    }

    /// The second step alone, for a cluster in which the first cannot help.
    pub fn restore_step(&self) -> String {
        let stop = match self.survivors.is_empty() {
            true => "stop any surviving metadata nodes".to_owned(),
            false => format!("stop the surviving nodes{}", in_parentheses(&self.survivors)),
        };
        let sources = "the data directories of all survivors (copy those of other machines), your \
                       backup files, and the volumes or their servers' addresses";
        let run = match &self.command {
            Some(command) => {
                format!("`{command}` here, with further sources if you have any: {sources}")
            }
            None => format!(
                "`cairn restore SOURCE... --data DIR --address HOST:PORT` on one machine, with its \
                 address and an empty DIR (for a server, `meta` in its data directory: rename the \
                 old one). The sources are {sources}"
            ),
        };
        format!(
            "{stop}, and run {run}. Cairn takes the newest state from them; \
             `cairn backup --offline SOURCE... --out FILE` would save that state as a file"
        )
    }
}

/// The steps for a node that cannot start with its data directory. The directory may be the newest that is left, so it
/// is never to be erased.
pub fn unusable_directory_advice() -> String {
    format!(
        "If the cluster works without this node, move the directory away, let the node join anew, as with \
         `cairn server --join HOST:PORT`, and run `cairn member replace OLD_HOST:PORT`. If it does not, keep the \
         directory, and {}",
        RestoreAdvice::default().text()
    )
}

/// The command that frees the path of a metadata directory. No advice erases one, because it may be the last good copy.
pub fn move_aside_command(directory: &Path) -> String {
    let directory = shell_word(directory.to_string_lossy().trim_end_matches('/'));
    format!("mv {directory} {directory}-old-$(date +%s)")
}

fn in_parentheses(names: &[String]) -> String {
    if names.is_empty() { String::new() } else { format!(" ({})", short_list(names)) }
}

/// Formats names as `a, b, c`, or as `a, b, c and 4 more`.
fn short_list(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMES) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        _ => names.join(", "),
    }
}
