//! One time-limited request of a change to a selection. Its page sends the progress to the next round, so any gateway
//! can continue, and the change stops when the page is closed.

use crate::{
    failure::{ConsoleError, Result},
    format::{format_count, sentence},
    links::Folder,
    markup::{Markup, name, prose},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::{Cursor, Selection},
};
use askama::Template;
use client::{ErrorKind, ObjectName};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// How long one request starts new batches.
const ROUND_DURATION: Duration = Duration::from_secs(10);

/// With this many failures, the page shows them and waits for the user. Fewer are passed on to the next round.
const MAX_PENDING_FAILURES: usize = 100;

/// How many names of both a file and a folder the rounds pass on, and show.
const MAX_CLASHES: usize = 20;

/// What happened to an object, unless it failed.
#[derive(Clone, Copy)]
pub enum Outcome {
    Done,
    /// Left as it is, and counted.
    Skipped,
    /// There was nothing to do.
    Unchanged,
}

/// The page and the words of a kind of change.
pub struct Action {
    /// The page that the rounds are sent to.
    pub page: &'static str,
    /// The fields that each round repeats.
    pub fields: &'static [&'static str],
    /// As in `Delete`, `Deleting`, `Deleted` and `Still there`.
    pub verb: &'static str,
    pub ongoing: &'static str,
    pub done: &'static str,
    pub failed: &'static str,
    /// Advice below a list of failures.
    pub advice: &'static str,
}

#[derive(Default, Serialize, Deserialize)]
struct Progress {
    /// The end of the last finished batch.
    cursor: Cursor,
    done: u64,
    skipped: u64,
    failed: u64,
    /// The number of changes that may or may not have been made.
    unknown: u64,
    /// The name and the reason of each failure since the page last waited for the user.
    failures: Vec<(String, String)>,
    /// The first names in the target that become both a file and a folder, and the number of all.
    #[serde(default)]
    clashes: (Vec<String>, u64),
}

#[derive(Template)]
#[template(path = "bulk/round.html")]
struct RoundPage<'a> {
    crumbs: Markup,
    action: &'a Action,
    heading: String,
    /// The line with the number of changed objects, unless the heading has it.
    done: Option<String>,
    /// The objects that are handled, and all.
    bar: Option<(u64, u64)>,
    skipped: Option<String>,
    failed: Option<String>,
    unknown: Option<String>,
    interruption: Option<Markup>,
    failures: Vec<(Markup, Markup)>,
    /// The number of clashes, and the first names. Only the last page has them.
    clashes: Option<(String, Vec<Markup>)>,
    next: Option<NextRound<'a>>,
    back: String,
    target: Option<String>,
}

struct NextRound<'a> {
    action: String,
    fields: Vec<(&'a str, String)>,
    /// Whether the script starts it.
    is_automatic: bool,
}

/// The state of a change during one request.
pub struct Round {
    pub selection: Selection,
    progress: Progress,
    deadline: Instant,
    /// The failure of a whole batch, which the next round repeats.
    interruption: Option<ConsoleError>,
}

impl Round {
    /// Continues where the previous round ended, if there was one.
    pub fn begin(request: &UserRequest, mut selection: Selection) -> Result<Self> {
        let progress: Progress = request.json("progress")?.unwrap_or_default();
        selection.cursor = progress.cursor.clone();
        let deadline = Instant::now() + ROUND_DURATION;
        Ok(Self { selection, progress, deadline, interruption: None })
    }

    /// Whether to start another batch.
    pub fn continues(&self) -> bool {
        !self.is_finished() && !self.waits_for_user() && Instant::now() < self.deadline
    }

    /// Notes the outcome for one object.
    pub fn record(&mut self, object: &ObjectName, outcome: Result<Outcome>) {
        let progress = &mut self.progress;
        let counter = match &outcome {
            Ok(Outcome::Done) => &mut progress.done,
            Ok(Outcome::Skipped) => &mut progress.skipped,
            Ok(Outcome::Unchanged) => return,
            Err(error) if error.kind == ErrorKind::Indeterminate => &mut progress.unknown,
            Err(_) => &mut progress.failed,
        };
        *counter = counter.saturating_add(1);
        if let Err(error) = outcome {
            progress.failures.push((object.to_string(), sentence(&error.text)));
        }
    }

    /// Notes the names that the whole change makes both a file and a folder.
    pub fn note_clashes(&mut self, names: BTreeSet<String>) {
        let count = names.len() as u64;
        self.progress.clashes = (names.into_iter().take(MAX_CLASHES).collect(), count);
    }

    /// Ends a batch. The failure of a whole batch fails the request only if there is no progress to report.
    pub fn end_batch(&mut self, result: Result<()>) -> Result<()> {
        match result {
            Ok(()) => self.progress.cursor = self.selection.cursor.clone(),
            Err(error) if self.handled() == 0 => return Err(error),
            Err(error) => self.interruption = Some(error),
        }
        Ok(())
    }

    /// Whether any object has failed, in this round or an earlier one.
    pub fn has_failures(&self) -> bool {
        self.progress.failed > 0 || self.progress.unknown > 0
    }

    /// Whether the whole selection is handled, without a failure.
    pub fn has_succeeded(&self) -> bool {
        self.is_finished() && !self.has_failures()
    }

    /// Whether it has succeeded without skipping an object.
    pub fn has_changed_all(&self) -> bool {
        self.has_succeeded() && self.progress.skipped == 0
    }

    fn is_finished(&self) -> bool {
        self.selection.is_finished() && self.interruption.is_none()
    }

    fn waits_for_user(&self) -> bool {
        self.interruption.is_some() || self.progress.failures.len() >= MAX_PENDING_FAILURES
    }

    fn handled(&self) -> u64 {
        let Progress { done, skipped, failed, unknown, .. } = self.progress;
        [done, skipped, failed, unknown].into_iter().fold(0, u64::saturating_add)
    }

    /// Renders the progress or the result. `target` is the folder that has received objects.
    pub fn page(
        mut self,
        request: &UserRequest,
        action: &Action,
        target: Option<&Folder>,
    ) -> HandlerResult {
        let is_finished = self.is_finished();
        let is_automatic = !is_finished && !self.waits_for_user();
        let objects = format_count(self.progress.done, "object");
        let result = format!("{}: {objects}", action.done);
        let so_far = format!("{} so far: {objects}", action.done);
        let (clashes, clash_count) = &self.progress.clashes;
        let clashes = (is_finished && *clash_count > 0).then(|| {
            (format_count(*clash_count, "name"), clashes.iter().map(|it| name(it)).collect())
        });
        let (heading, done) = match (is_finished, is_automatic) {
            (true, _) if !self.has_failures() && clashes.is_some() => {
                ("A file and a folder have one name".to_owned(), Some(result))
            }
            (true, _) if !self.has_failures() => (result, None),
            (true, _) => {
                (format!("Not everything was {}", action.done.to_lowercase()), Some(result))
            }
            (false, true) => (action.ongoing.to_owned(), Some(so_far)),
            (false, false) => (format!("{} is paused", action.ongoing), Some(so_far)),
        };
        let shown_failures = self.progress.failures.clone();
        if !is_automatic {
            self.progress.failures.clear();
        }

        let folder = &self.selection.folder;
        let failure =
            |(object, reason): &(String, String)| (name(folder.relative(object)), prose(reason));
        let count = |count: u64| (count > 0).then(|| format_count(count, "object"));
        let total = request.optional::<u64>("total")?.filter(|_| !is_finished);
        let page = RoundPage {
            crumbs: crumbs(folder.breadcrumbs()),
            action,
            heading,
            done,
            bar: total.map(|total| (self.handled(), total)),
            skipped: count(self.progress.skipped),
            failed: count(self.progress.failed),
            unknown: count(self.progress.unknown),
            interruption: self.interruption.as_ref().map(|error| prose(&sentence(&error.text))),
            failures: shown_failures.iter().map(failure).collect(),
            clashes,
            next: (!is_finished).then(|| self.next_round(request, action, is_automatic)),
            back: folder.link("folder", &[]),
            target: target.map(|target| target.link("folder", &[])),
        };
        reply::page(Section::Files, action.verb, &page)
    }

    fn next_round(
        &self,
        request: &UserRequest,
        action: &Action,
        is_automatic: bool,
    ) -> NextRound<'static> {
        let chosen = self.selection.form_values().into_iter().map(|value| ("chosen", value));
        let mut fields: Vec<_> = chosen.collect();
        for &field in action.fields.iter().chain(&["total"]) {
            fields.extend(request.query.get(field).map(|value| (field, value.to_owned())));
        }
        fields.push(("progress", serde_json::json!(self.progress).to_string()));
        let action = self.selection.folder.link(action.page, &[("sure", "yes")]);
        NextRound { action, fields, is_automatic }
    }
}
