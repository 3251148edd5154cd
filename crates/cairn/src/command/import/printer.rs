//! The output of `cairn import`.

use super::estimate::{Forecast, shortage_lines};
use crate::{
    command::common::unworkable,
    minio::takeover::as_words,
    output::{
        self, Output, printable,
        words::{format_bytes, format_count, format_duration, format_number},
    },
};
use import::{
    BucketReport, BucketState, Config, Estimate, Event, Mode, Phase, user_difference_id,
    users::UsersReport,
};
use indicatif::ProgressBar;
use serde::Serialize;
use std::{
    collections::BTreeSet,
    io,
    path::PathBuf,
    time::{Duration, Instant},
};

/// How often progress is printed without a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum number of a bucket's differences that are printed as text.
const MAX_PRINTED: usize = 100;

/// Prints the events of an import, and remembers its outcome.
pub struct Printer<'a> {
    output: Output,
    /// Whether all goes to the log of a daemon instead.
    is_log: bool,
    config: &'a Config,
    /// MinIO's drives, if they are the source.
    directories: &'a [PathBuf],
    forecast: Option<Forecast>,
    pub estimate: Option<Estimate>,
    /// The ids of the differences that were not accepted.
    pub unaccepted_ids: Vec<String>,
    /// The buckets that failed, or that have objects with a difference.
    pub incomplete: BTreeSet<String>,
    /// The progress line on a terminal.
    line: Option<ProgressBar>,
    printed_at: Instant,
    /// When a wait for the source was last mentioned.
    waited_at: Option<Instant>,
    buckets: usize,
    /// The ids that were passed with `--accept`, and that no difference has had so far.
    unused_ids: BTreeSet<String>,
    compared: Tally,
    not_compared: Tally,
    pub differs: bool,
    pub failure: Option<io::Error>,
}

/// Phrases in the order of their first use, each with its number of buckets.
#[derive(Default)]
struct Tally(Vec<(&'static str, usize)>);

#[derive(Serialize)]
struct UsersLine<'a> {
    users: &'a UsersReport,
    /// In the order of the differences.
    difference_ids: Vec<String>,
}

impl<'a> Printer<'a> {
    pub fn new(output: Output, config: &'a Config, directories: &'a [PathBuf]) -> Self {
        Self {
            output,
            is_log: false,
            directories,
            forecast: None,
            estimate: None,
            unaccepted_ids: Vec::new(),
            incomplete: BTreeSet::new(),
            config,
            line: None,
            printed_at: Instant::now(),
            waited_at: None,
            buckets: 0,
            unused_ids: config.accepted.clone(),
            compared: Tally::default(),
            not_compared: Tally::default(),
            differs: false,
            failure: None,
        }
    }

    pub fn for_log(config: &'a Config, directories: &'a [PathBuf]) -> Self {
        Self { is_log: true, ..Self::new(Output { json: false }, config, directories) }
    }

    fn note(&self, text: &str) {
        if self.is_log { tracing::info!("{text}") } else { self.output.note(text) }
    }

    fn warn(&self, text: &str) {
        if self.is_log {
            text.lines().for_each(|line| tracing::warn!("{line}"));
        } else {
            self.output.warning(text);
        }
    }

    /// Prints a result. A quiet log has only those with a difference.
    fn show(&self, value: &impl Serialize, text: String, differs: bool) -> io::Result<()> {
        if !self.is_log {
            return self.output.show(value, |_| text);
        }
        if differs {
            self.warn(&text)
        } else {
            text.lines().for_each(|line| self.note(line))
        }
        Ok(())
    }

    pub fn print(&mut self, event: Event) {
        let result = match event {
            Event::Progress(report) => return self.progress(report),
            Event::Waiting(reason) => return self.waiting(reason),
            Event::Estimate(estimate) => return self.begin(estimate),
            Event::Bucket(report) => self.bucket(report),
            Event::Users(report) => self.users(report),
        };
        self.failure = self.failure.take().or(result.err());
    }

    /// Prints the last lines.
    pub fn finish(&mut self, has_succeeded: bool) {
        self.clear();
        if has_succeeded && self.buckets == 0 && self.directories.is_empty() {
            self.note("note: the source shows no buckets to these credentials");
        }
        if self.buckets == 0 || !self.config.mode.finishes() || self.output.json {
            return;
        }
        for id in &self.unused_ids {
            self.note(&format!("note: no difference has the id {id}"));
        }
        let compared = self.compared.text(self.buckets);
        let line = format!(
            "Compared: {compared}. Not compared: {}.",
            self.not_compared.text(self.buckets)
        );
        let result = self.show(&line, line.clone(), false);
        self.failure = self.failure.take().or(result.err());
    }

    fn begin(&mut self, estimate: &Estimate) {
        self.clear();
        let drives = (!self.directories.is_empty()).then(|| as_words(self.directories));
        if !estimate.fits() && !self.config.ignores_space {
            self.warn(&shortage_lines(estimate, drives.as_deref()).join("\n"));
        } else if self.config.mode != Mode::Plan {
            let (forecast, text) = Forecast::begin(estimate);
            self.forecast = Some(forecast);
            // The rate over a network cannot be guessed.
            if drives.is_some() {
                self.note(&text);
            }
        }
        self.estimate = Some(estimate.clone());
    }

    fn bucket(&mut self, report: &BucketReport) -> io::Result<()> {
        self.clear();
        self.buckets += 1;
        self.differs |= report.differs();
        for difference in &report.differences {
            self.unused_ids.remove(&difference.id);
            self.unaccepted_ids.extend((!difference.accepted).then(|| difference.id.clone()));
        }
        if report.failed || report.differences.iter().any(|it| it.name.is_some()) {
            self.incomplete.insert(report.bucket.clone());
        }
        self.compared.add(&report.compared);
        self.not_compared.add(&report.not_compared);
        if report.failed {
            self.not_compared.add(&["buckets that failed"]);
        }
        if self.config.mode != Mode::Plan
            && let Ok(name) = report.bucket.parse()
        {
            // Only Swift has such names.
            unworkable::warn_of_name(&name, self.output);
        }
        self.show(report, bucket_text(report, self.config), report.differs())
    }

    fn users(&mut self, users: &UsersReport) -> io::Result<()> {
        let difference_ids: Vec<_> =
            users.differences.iter().map(|text| user_difference_id(text)).collect();
        let mut differences = Vec::new();
        for (text, id) in users.differences.iter().zip(&difference_ids) {
            let is_accepted = self.config.accepted.contains(id);
            self.differs |= !is_accepted;
            self.unused_ids.remove(id);
            self.unaccepted_ids.extend((!is_accepted).then(|| id.clone()));
            differences.push(format!("DIFFERENCE: {text}  {}", acceptance(id, is_accepted)));
        }
        let differs = !differences.is_empty();
        self.show(&UsersLine { users, difference_ids }, users_text(users, differences), differs)
    }

    fn progress(&mut self, report: &BucketReport) {
        let text = match (report.phase, &report.wait) {
            (Phase::Waiting, Some((numbers, left))) => {
                let left = format_duration(left.as_secs());
                format!("waiting for MinIO's count, {left} left (see --count-wait): {numbers}")
            }
            (Phase::Copying, _) => format!("{} listed; {}", totals(report), copied(report)),
            (Phase::Comparing, _) => format!("comparing: {}", totals(report)),
            (Phase::Counting | Phase::Waiting, _) => {
                format!("counting: {}", format_count(report.versions, "version"))
            }
        };
        let overall = self.forecast.as_mut().map(|forecast| forecast.update(report));
        let text = format!("{}  {text}{}", printable(&report.bucket), overall.unwrap_or_default());
        if output::stderr_is_terminal() && !self.output.json {
            let line = self.line.get_or_insert_with(ProgressBar::new_spinner);
            line.set_message(text);
            line.tick();
        } else if self.printed_at.elapsed() >= PROGRESS_INTERVAL {
            self.printed_at = Instant::now();
            self.note(&text);
        }
    }

    fn waiting(&mut self, reason: &str) {
        if self.waited_at.is_none_or(|time| time.elapsed() >= PROGRESS_INTERVAL) {
            self.waited_at = Some(Instant::now());
            self.clear();
            self.note(&format!("note: {reason}"));
        }
    }

    fn clear(&mut self) {
        if let Some(line) = self.line.take() {
            line.finish_and_clear();
        }
    }
}

impl Tally {
    fn add(&mut self, phrases: &[&'static str]) {
        for phrase in phrases {
            match self.0.iter_mut().find(|(known, _)| known == phrase) {
                Some((_, count)) => *count += 1,
                None => self.0.push((phrase, 1)),
            }
        }
    }

    fn text(&self, buckets: usize) -> String {
        let phrases = self.0.iter().map(|(phrase, count)| match *count == buckets {
            true => (*phrase).to_owned(),
            false => format!("{phrase} [{count} of {buckets} buckets]"),
        });
        if self.0.is_empty() {
            "nothing".to_owned()
        } else {
            phrases.collect::<Vec<_>>().join("; ")
        }
    }
}

fn totals(report: &BucketReport) -> String {
    format!("{}, {}", format_count(report.versions, "version"), format_bytes(report.bytes))
}

fn copied(report: &BucketReport) -> String {
    let mut text =
        format!("{} copied ({})", format_number(report.copied), format_bytes(report.copied_bytes));
    for (count, verb) in [
        (report.updated, "updated"),
        (report.removed, "removed"),
        (report.repaired, "repaired"),
        (report.left_out_count, "left out"),
    ] {
        if count > 0 {
            text += &format!(", {} {verb}", format_number(count));
        }
    }
    text
}

fn summary(report: &BucketReport, config: &Config) -> String {
    let totals = totals(report);
    let copied = copied(report);
    let differences = format_count(report.difference_count, "difference").to_uppercase();
    let proof = match report.reread {
        _ if config.read_data => "all data read on both sides".to_owned(),
        0 => "bytes proved by MD5".to_owned(),
        count => format!("{} read on both sides, the others proved by MD5", format_number(count)),
    };
    match report.state {
        _ if report.failed => format!("{differences}: failed after {totals}; {copied}"),
        BucketState::Planned => totals,
        BucketState::Copied if config.mode == Mode::Finish => {
            format!("{totals}; {copied}; matches, but stays read-only while anything else differs")
        }
        BucketState::Copied => format!("{totals}; {copied}; read-only until --finish"),
        BucketState::Different => format!("{differences}: {totals}; {copied}; stays read-only"),
        BucketState::Equal => format!("EQUAL: {totals}; {proof}; now writable"),
        BucketState::Accepted => format!("{differences} accepted: {totals}; now writable"),
        BucketState::Finished if report.difference_count == 0 && config.mode == Mode::Plan => {
            "finished by an earlier run".to_owned()
        }
        BucketState::Finished if report.difference_count == 0 => {
            "finished by an earlier run; the source lists nothing newer".to_owned()
        }
        BucketState::Finished => {
            format!("{differences}: finished by an earlier run; stays writable")
        }
    }
}

fn bucket_text(report: &BucketReport, config: &Config) -> String {
    let mut lines = vec![format!("{}  {}", report.bucket, summary(report, config))];
    for difference in report.differences.iter().take(MAX_PRINTED) {
        let id = acceptance(&difference.id, difference.accepted);
        let fields = [difference.name.as_deref(), difference.version.as_deref()];
        let fields = fields.into_iter().flatten().chain([difference.reason.as_str(), id.as_str()]);
        lines.push(fields.collect::<Vec<_>>().join("  "));
    }
    lines.extend(more(report.difference_count));
    for name in report.left_out.iter().take(MAX_PRINTED) {
        lines.push(format!("{name}  left out: changed after it was listed, or is listed wrongly"));
    }
    lines.extend(more(report.left_out_count));
    with_notes(lines, &report.notes)
}

fn more(count: u64) -> Option<String> {
    let more = count.saturating_sub(MAX_PRINTED as u64);
    (more > 0).then(|| format!("and {} more; --json lists up to 10,000", format_number(more)))
}

fn acceptance(id: &str, is_accepted: bool) -> String {
    if is_accepted { "(accepted)".to_owned() } else { format!("(id {id})") }
}

fn users_text(report: &UsersReport, differences: Vec<String>) -> String {
    with_notes([report.to_string()].into_iter().chain(differences).collect(), &report.notes)
}

/// Indents all lines but the first.
fn with_notes(lines: Vec<String>, notes: &[String]) -> String {
    let lines = lines.into_iter().chain(notes.iter().map(|note| format!("note: {note}")));
    lines.map(|line| printable(&line)).collect::<Vec<_>>().join("\n  ")
}
