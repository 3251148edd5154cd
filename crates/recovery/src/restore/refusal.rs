//! Decides whether the chosen states may be used, and otherwise tells the operator how to go on.

use super::{
    choice::{self, Selection},
    doubts::{self, Purpose},
    evidence::{Evidence, Trace},
    plan::Plan,
};
use diagnosis::words::format_count;
use model::ErrorKind;

/// Why the sources are not enough.
#[derive(Debug, Clone)]
pub struct Refusal {
    pub reasons: Vec<String>,
    /// The addresses of chunk servers that should be added to the sources.
    pub servers: Vec<String>,
    /// What accepting the loss would restore. `None` if there is no metadata, or a backup would lack a partition.
    pub plan: Option<Plan>,
    /// *Not found* if volumes have no backup, or the kind of a chunk server's error.
    pub kind: Option<ErrorKind>,
    /// Whether the volumes have no trace of a backup. The last reason then offers to recover without one.
    pub never_backed_up: bool,
}

impl Refusal {
    /// The message. `command` returns the refused command with further sources, and with or without `--accept-loss`.
    pub fn text(&self, command: impl Fn(&[String], bool) -> String) -> String {
        if let ([reason], [], None) = (&self.reasons[..], &self.servers[..], &self.plan) {
            return reason.clone();
        }
        let mut lines = vec![match self.plan {
            Some(_) => "nothing was written, because newer metadata may exist:".to_owned(),
            None => "nothing was written, because metadata is missing:".to_owned(),
        }];
        lines.extend(self.reasons.iter().map(|reason| format!("- {reason}")));
        if !self.servers.is_empty() {
            lines.push(format!(
                "Start the servers at {}; a `cairn server` that has lost its metadata serves its \
                 volumes while it waits to join. Then run `{}`",
                self.servers.join(", "),
                command(&self.servers, false)
            ));
        }
        if let Some(plan) = &self.plan {
            lines.push(format!("These sources alone give:\n{}", plan.text()));
            lines.push(format!("If nothing newer has survived, run `{}`", command(&[], true)));
        }
        lines.join("\n")
    }
}

pub(super) fn decide(
    evidence: &Evidence,
    purpose: Purpose,
    accept_loss: bool,
    now: u64,
) -> Result<(Selection, Plan), Box<Refusal>> {
    let Some(selection) = choice::select(&evidence.candidates, now) else {
        return Err(Box::new(without_metadata(evidence)));
    };
    let review = doubts::review(evidence, &selection, purpose);
    let partitions = evidence.candidates[selection.directory].summary.partitions;
    let is_complete = selection.partitions.len() > partitions as usize;
    let mut plan = Plan::new(evidence, &selection, review.warnings);
    // A set without any source must not take the other sets with it.
    let has_plan = is_complete || purpose == Purpose::Restore;
    if has_plan && accept_loss || is_complete && review.doubts.is_empty() {
        plan.accepted = review.doubts;
        return Ok((selection, plan));
    }
    Err(Box::new(Refusal {
        reasons: review.doubts,
        servers: review.servers,
        plan: has_plan.then_some(plan),
        kind: evidence.failures.iter().find_map(|failure| failure.kind),
        never_backed_up: false,
    }))
}

fn without_metadata(evidence: &Evidence) -> Refusal {
    let unreadable = |Trace { name, why, .. }: &Trace| format!("{name} cannot be read: {why}");
    let mut reasons = evidence.skipped.clone();
    reasons.extend(evidence.failures.iter().map(|failure| failure.message.clone()));
    reasons.extend(evidence.traces.iter().map(unreadable));
    let kind = evidence.failures.iter().find_map(|failure| failure.kind);
    let Some(volumes) = evidence.volumes.as_ref().filter(|it| !it.searched.is_empty()) else {
        return Refusal { reasons, servers: Vec::new(), plan: None, kind, never_backed_up: false };
    };
    let never_backed_up = evidence.traces.is_empty() && evidence.failures.is_empty();
    let advice = if never_backed_up {
        "If there is no backup, --without-backup recovers from the footers of the chunks"
    } else {
        "If they are lost for good, `cairn restore --help` shows how to start with empty metadata"
    };
    reasons.push(format!(
        "no complete backup found on {}: pass all volumes. {advice}",
        format_count(volumes.searched.len() as u64, "volume")
    ));
    // Without a cluster map, only the metadata nodes are known. Each `cairn server` among them has volumes.
    let may_be_servers = volumes.nodes.len() > 1 && volumes.servers.is_subset(&volumes.nodes);
    let unasked = volumes.nodes.difference(&volumes.servers).cloned();
    let servers = if may_be_servers { unasked.collect() } else { Vec::new() };
    if may_be_servers && volumes.servers.is_empty() {
        let caveat = "the volumes remember only the addresses of the metadata nodes: if the cluster \
                      has separate chunk servers, use their addresses instead";
        reasons.push(caveat.to_owned());
    }
    let kind = kind.or(Some(ErrorKind::NotFound));
    Refusal { reasons, servers, plan: None, kind, never_backed_up }
}
