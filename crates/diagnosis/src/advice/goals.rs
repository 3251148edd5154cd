//! Renders the plan and the state of a redundancy goal as text.

use super::{Advice, Context, Note, note, volume_list};
use crate::{
    Finding, GoalPlan, GoalStatus,
    goal::{goal_flags, implies},
    words::{format_bytes, format_count, format_duration, format_method, method_in_name},
};
use model::{Class, Failures, Method, PolicyName};
use std::collections::{BTreeMap, BTreeSet};

impl GoalPlan {
    /// The plan as text.
    pub fn advice(&self) -> Advice {
        let Self { policy, failures, .. } = self;
        let writes = match self.keeps_quorum {
            _ if *failures == Failures::default() => "",
            true => "; writes continue after that loss",
            false => "; after that loss, reads continue but writes stop",
        };
        let code = code_text(*failures, self.method, self.class.as_ref());
        let mut notes =
            vec![note("now", self.present_text(), None), note("then", code + writes, None)];
        if let Some(present) = self.code_without_quorum {
            let text = format!(
                "the present code, {}, needs {} for a write, so writes would stop after that loss",
                format_method(present),
                format_count(present.quorum() as u64, "volume")
            );
            notes.push(note("why", text, None));
        }
        if let Some(named) = method_in_name(policy, self.method) {
            let text =
                format!("{policy} keeps its name, but no longer means {}", format_method(named));
            notes.push(note("name", text, None));
        }
        notes.push(note("space", self.space_text(), None));
        notes.push(note("work", self.work_text(), None));
        notes.extend(locked_note(self.locked_objects, self.locked_bytes));
        notes.extend(replaces_note(policy, &self.replaces));
        let flags = self.flags();
        notes.extend(omits_note(&self.omits, &flags));
        notes.extend(metadata_note(self.voters));
        if let Some(previous) = self.previous.filter(|previous| !implies(*failures, *previous)) {
            let text = format!("this gives up the present goal, to {}", goal_text(previous));
            notes.push(note("warning", text, None));
        }
        if self.weakened_bytes > 0 {
            let size = format_bytes(self.weakened_bytes);
            let names = Vec::from_iter(self.weakened_policies.iter().map(PolicyName::as_str));
            let text = format!(
                "{size} under {} have more redundancy than this goal needs: they will meet the \
                 goal, but survive the loss of fewer hosts or disks than now",
                names.join(", ")
            );
            notes.push(note("warning", text, None));
        }
        if self.locks_block_drain {
            let text = "locked versions need the volumes that leave, and will block their drain";
            let step = "choose a goal with as much parity as they have, or keep the volumes until the locks end";
            notes.push(note("warning", text.to_owned(), step.to_owned()));
        }
        for name in &self.blocking {
            let text = format!("{name} needs the volumes that leave, and will block their drain");
            let step = format!(
                "cover it with `cairn redundancy set {flags} --include {name}`, or give it a goal of its own"
            );
            notes.push(note("warning", text, step));
        }
        if self.shared_disks {
            let text = "some volumes share a disk, but the plan counts each as a disk";
            notes.push(note(
                "warning",
                text.to_owned(),
                "give each volume its own disk".to_owned(),
            ));
        }
        if !self.unavailable.is_empty() {
            let volumes = volume_list(&self.unavailable);
            let text = format!("the plan counts on {volumes}, now down or locked");
            let step = format!(
                "leave out each volume that will not return: `cairn redundancy set {flags} --without ID`"
            );
            notes.push(note("warning", text, step));
        }
        Advice { verdict: format!("Goal: {policy} objects {}.", goal_text(*failures)), notes }
    }

    fn present_text(&self) -> String {
        let size = format_bytes(self.bytes);
        let Some(margins) = self.margins else { return "no data is on the volumes yet".to_owned() };
        let weakest = match margins.map(|margin| u8::try_from(margin).ok()) {
            [None, ..] => "cannot be read".to_owned(),
            [Some(0), ..] => "survive no failure".to_owned(),
            [Some(disks), None, _] => {
                format!(
                    "survive the loss of {}, but of no host",
                    format_count(disks.into(), "disk")
                )
            }
            [_, Some(disks), None] => goal_text(Failures { hosts: 1, disks }),
            [_, _, Some(disks)] => goal_text(Failures { hosts: 2, disks }),
        };
        format!("{size}; the weakest objects {weakest}")
    }

    fn space_text(&self) -> String {
        let [before, after, capacity, usable] =
            [self.stored_before, self.stored_after, self.capacity, self.usable].map(format_bytes);
        let text = format!(
            "{before} on disk now, {after} afterwards; with this code, the {capacity} of disks \
             can hold {usable} of objects"
        );
        let extras = sizes(&[
            (self.linked_bytes, "of hard links and snapshots get their own copies"),
            (self.old_pack_bytes, "of replaced packs are freed only once `pack_grace` has passed"),
        ]);
        [vec![text], extras].concat().join("; ")
    }

    fn work_text(&self) -> String {
        let mut steps = Vec::new();
        if self.bytes_to_rewrite > 0 {
            let (size, rate) = (format_bytes(self.bytes_to_rewrite), format_bytes(self.rate));
            let time = self.seconds.map(|seconds| {
                format!(
                    ": takes at least {} at the rate limit of {rate}/s per metadata node",
                    format_duration(seconds.max(1))
                )
            });
            steps.push(format!("rewrites {size}, weakest first{}", time.unwrap_or_default()));
        }
        if self.bytes_to_move > 0 {
            steps.push(format!("moves some chunks of {}", format_bytes(self.bytes_to_move)));
        }
        if steps.is_empty() { "none".to_owned() } else { steps.join("; ") }
    }
}

impl GoalStatus {
    /// The state as text.
    pub fn advice(&self) -> Advice {
        let code = code_text(self.failures, self.method, self.class.as_ref());
        let mut notes = vec![note("code", code, None)];
        notes.extend(self.work_text().map(|text| note("work", text, None)));
        // The verdict has the numbers of `BelowGoal`, and its remedy matters only if re-encoding does not suffice.
        let adds_news =
            |warning: &&Finding| !matches!(warning, Finding::BelowGoal { bytes_to_move: 0, .. });
        let shared =
            self.shared_disks.then(|| Finding::SharedDisk { volumes: Vec::new(), all: false });
        let context = Context { now: 0, all: shared.as_slice() };
        notes.extend(self.warnings.iter().filter(adds_news).map(|it| it.note_in(&context, "")));
        notes.extend(locked_note(self.locked_objects, self.locked_bytes));
        notes.extend(replaces_note(&self.policy, &self.replaces));
        let flags = goal_flags(&self.policy, self.failures, self.shared_disks);
        notes.extend(omits_note(&self.omits, &flags));
        let uncounted = sizes(&[
            (self.inline_bytes, "of small objects that are in the metadata until they are packed"),
            (self.upload_bytes, "of open multipart uploads"),
        ]);
        notes.extend((!uncounted.is_empty()).then(|| note("except", uncounted.join("; "), None)));
        notes.extend(metadata_note(self.voters));
        Advice { verdict: self.verdict(), notes }
    }

    /// One line about the work that remains; `None` once the goal is [done](Self::done).
    pub fn progress(&self) -> Option<String> {
        let obstacle = self.warnings.iter().find(|warning| {
            matches!(warning, Finding::ReencodeStuck { .. } | Finding::GoalUnreachable { .. })
        });
        let text = obstacle.map(|warning| warning.text()).or_else(|| self.work_text());
        (!self.done).then(|| text.unwrap_or_else(|| self.verdict()))
    }

    /// The share of the data that has the goal's code, in thousandths; `None` if all of it has.
    pub fn permille(&self) -> Option<u32> {
        let rewritten = u128::from(self.bytes.saturating_sub(self.bytes_to_rewrite));
        (self.bytes_to_rewrite > 0)
            .then(|| (rewritten * 1000 / u128::from(self.bytes.max(1))) as u32)
    }

    fn verdict(&self) -> String {
        let (policy, goal) = (&self.policy, goal_text(self.failures));
        let [all, below] = [self.bytes, self.bytes_below].map(format_bytes);
        if self.met {
            let caveat = match self.shared_disks {
                true => ", if each volume counts as a disk. But some volumes share a disk",
                false => "",
            };
            format!("Goal met: all {policy} objects ({all}) {goal}{caveat}.")
        } else if self.bytes_below > 0 {
            format!("Goal not met: {below} of the {all} of {policy} objects do not {goal}.")
        } else if !self.keeps_majority {
            let hosts = format_count(self.failures.hosts.into(), "host");
            format!(
                "Goal not met: too few metadata nodes would remain after the loss of {hosts}. See \
                 `cairn member list`."
            )
        } else {
            format!(
                "Goal not confirmed: it is not known yet whether all {policy} objects {goal}. See \
                 `cairn cluster health`."
            )
        }
    }

    fn work_text(&self) -> Option<String> {
        let (percent, left) = (self.permille()? / 10, format_bytes(self.bytes_to_rewrite));
        let time =
            self.seconds.map(|seconds| format!(", at least {}", format_duration(seconds.max(1))));
        Some(format!("{percent} % done; {left} left to rewrite{}", time.unwrap_or_default()))
    }
}

/// Completes a sentence that begins with "objects".
pub(super) fn goal_text(failures: Failures) -> String {
    match failures == Failures::default() {
        true => "stay readable while nothing fails".to_owned(),
        false => format!("survive the loss of {failures}"),
    }
}

fn code_text(failures: Failures, method: Method, class: Option<&Class>) -> String {
    let mut text = format_method(method);
    text.extend(class.map(|class| format!(" on volumes of class {class}")));
    let limit = failures.chunks_per_host(method).filter(|_| failures.hosts > 0);
    text.extend(limit.map(|limit| format!(", at most {limit} on a host")));
    text
}

/// Each nonzero size, followed by its description.
fn sizes(entries: &[(u64, &str)]) -> Vec<String> {
    let nonzero = entries.iter().filter(|(bytes, _)| *bytes > 0);
    nonzero.map(|(bytes, text)| format!("{} {text}", format_bytes(*bytes))).collect()
}

fn locked_note(objects: u64, bytes: u64) -> Option<Note> {
    let versions = format_count(objects, "locked version");
    let size = format_bytes(bytes);
    let text =
        format!("the goal's code is weaker, so it skips {versions} ({size}) while the locks last");
    (bytes > 0).then(|| note("locked", text, None))
}

fn replaces_note(policy: &PolicyName, replaces: &BTreeSet<PolicyName>) -> Option<Note> {
    let names = Vec::from_iter(replaces.iter().map(PolicyName::as_str)).join(", ");
    let text = format!("{names}, permanently: stored and new objects follow the goal of {policy}");
    (!replaces.is_empty()).then(|| note("replaces", text, None))
}

/// `flags` select the goal.
fn omits_note(omits: &BTreeMap<PolicyName, u64>, flags: &str) -> Option<Note> {
    let describe = |(name, bytes): (_, &u64)| format!("{} under {name}", format_bytes(*bytes));
    let text = Vec::from_iter(omits.iter().map(describe)).join(", ");
    let includes = String::from_iter(omits.keys().map(|name| format!(" --include {name}")));
    let step = format!("to cover them, run `cairn redundancy set {flags}{includes}`");
    (!omits.is_empty()).then(|| note("omits", text, step))
}

fn metadata_note(voters: usize) -> Option<Note> {
    let text =
        "one node holds it; `cairn cluster health` says what the loss of that disk would cost";
    (voters < 2).then(|| note("metadata", text.to_owned(), None))
}
