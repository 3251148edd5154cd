//! `cairn import`.

use super::common::session;
use crate::{
    arguments::{AccountArgs, ImportArgs},
    config::read_key,
    failure::{Exit, usage},
    output::{
        self, Output, printable,
        words::{format_bytes, format_count, format_number},
    },
};
use anyhow::Context;
use import::{
    BucketReport, BucketState, Config, Event, Mode, Phase, SourceLogin, users::UsersReport,
};
use indicatif::ProgressBar;
use model::AccountName;
use provider::api::EndpointConfig;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    time::{Duration, Instant},
};

/// How often progress is printed without a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum number of a bucket's differences that are printed as text.
const MAX_PRINTED: usize = 100;

pub async fn run(args: ImportArgs, output: Output) -> anyhow::Result<Exit> {
    let access =
        AccountArgs { access: args.access.clone(), account: args.account.clone(), cid: false };
    let (client, account) = session::open_with_account(&access, output).await?;
    let config = config(args, account)?;
    let printer = RefCell::new(Printer {
        output,
        line: None,
        printed_at: Instant::now(),
        buckets: 0,
        differs: false,
        failure: None,
    });
    let result = import::run(&client, &config, &|event| printer.borrow_mut().print(event)).await;
    let mut printer = printer.into_inner();
    printer.clear();
    result?;
    if printer.buckets == 0 {
        output.note("note: the source shows no buckets to these credentials");
    }
    match printer.failure {
        Some(error) => Err(error.into()),
        None if printer.differs && config.mode != Mode::AcceptDifferences => Ok(Exit::Failure),
        None => Ok(Exit::Ok),
    }
}

fn config(args: ImportArgs, account: AccountName) -> anyhow::Result<Config> {
    let login = match args.token_file {
        Some(file) => SourceLogin::Swift(transport::read_private(&file)?.trim().to_owned()),
        None => SourceLogin::S3(
            read_key(&args.key_file.unwrap_or_default()).map_err(|why| usage!("{why}"))?,
        ),
    };
    let mut buckets = Vec::new();
    for bucket in &args.bucket {
        let (old, new) = bucket.split_once('=').unwrap_or((bucket, bucket));
        if old.is_empty() || bucket.contains('/') {
            return Err(usage!("--bucket takes the name of a whole bucket, or OLD=NEW"));
        }
        buckets.push((old.to_owned(), new.parse()?));
    }
    let endpoint = |url, ca_file| EndpointConfig { url, ca_file, allow_http: args.allow_http };
    Ok(Config {
        source: endpoint(args.url, args.ca_file),
        login,
        region: args.region,
        gateway: endpoint(args.gateway, args.gateway_ca_file),
        account,
        buckets,
        hidden: args.also.as_deref().map(read_hidden).transpose()?.unwrap_or_default(),
        users: args.users,
        discard: args.discard,
        mode: match (args.plan, args.finish, args.accept_differences) {
            (true, ..) => Mode::Plan,
            (_, false, _) => Mode::Copy,
            (_, true, false) => Mode::Finish,
            (_, true, true) => Mode::AcceptDifferences,
        },
        concurrency: args.concurrency.into(),
        ignore_etags: args.ignore_etags,
        count_wait: args.count_wait.0,
    })
}

fn read_hidden(file: &Path) -> anyhow::Result<BTreeMap<String, BTreeSet<String>>> {
    let text = std::fs::read(file)
        .and_then(|bytes| model::text::decode(&bytes))
        .with_context(|| format!("cannot read {}", file.display()))?;
    let mut hidden = BTreeMap::<_, BTreeSet<_>>::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let invalid = || usage!("{}: {} is not BUCKET/NAME", file.display(), printable(line));
        let (bucket, name) = line.split_once('/').ok_or_else(invalid)?;
        hidden.entry(bucket.to_owned()).or_default().insert(name.to_owned());
    }
    Ok(hidden)
}

/// Prints the events of an import, and remembers its outcome.
struct Printer {
    output: Output,
    /// The progress line on a terminal.
    line: Option<ProgressBar>,
    printed_at: Instant,
    buckets: usize,
    differs: bool,
    failure: Option<io::Error>,
}

impl Printer {
    fn print(&mut self, event: Event) {
        let result = match event {
            Event::Progress(report) => return self.progress(report),
            Event::Bucket(report) => {
                self.clear();
                self.buckets += 1;
                self.differs |= report.difference_count > 0;
                self.output.show(report, bucket_text)
            }
            Event::Users(report) => {
                self.differs |= !report.differences.is_empty();
                self.output.show(&BTreeMap::from([("users", report)]), |_| users_text(report))
            }
        };
        self.failure = self.failure.take().or(result.err());
    }

    fn progress(&mut self, report: &BucketReport) {
        let text = match report.phase {
            Phase::Counting => format!("counting: {}", totals(report)),
            Phase::Copying => format!("{} listed; {}", totals(report), copied(report)),
            Phase::Waiting => {
                "waiting for MinIO's count of objects to match its listing (see --count-wait)"
                    .to_owned()
            }
            Phase::Comparing => format!("comparing: {}", totals(report)),
        };
        let text = format!("{}  {text}", printable(&report.bucket));
        if output::stderr_is_terminal() && !self.output.json {
            let line = self.line.get_or_insert_with(ProgressBar::new_spinner);
            line.set_message(text);
            line.tick();
        } else if self.printed_at.elapsed() >= PROGRESS_INTERVAL {
            self.printed_at = Instant::now();
            self.output.note(&text);
        }
    }

    fn clear(&mut self) {
        if let Some(line) = self.line.take() {
            line.finish_and_clear();
        }
    }
}

fn totals(report: &BucketReport) -> String {
    format!("{}, {}", format_count(report.versions, "version"), format_bytes(report.bytes))
}

fn copied(report: &BucketReport) -> String {
    let mut text =
        format!("{} copied ({})", format_number(report.copied), format_bytes(report.copied_bytes));
    for (count, verb) in [(report.updated, "updated"), (report.removed, "removed")] {
        if count > 0 {
            text += &format!(", {} {verb}", format_number(count));
        }
    }
    text
}

fn bucket_text(report: &BucketReport) -> String {
    let (totals, copied) = (totals(report), copied(report));
    let differences = format_count(report.difference_count, "difference").to_uppercase();
    let summary = match (report.state, report.reread) {
        (BucketState::Planned, _) => totals,
        (BucketState::Copied, _) => format!("{totals}; {copied}; read-only until --finish"),
        (BucketState::Different, _) => {
            format!("{differences}: {totals}; {copied}; stays read-only")
        }
        (BucketState::Equal, 0) => format!("EQUAL: {totals}; bytes proved by MD5; now writable"),
        (BucketState::Equal, reread) => format!(
            "EQUAL: {totals}; {} read on both sides, the others proved by MD5; now writable",
            format_number(reread)
        ),
        (BucketState::Accepted, _) => format!("{differences} accepted: {totals}; now writable"),
        (BucketState::Finished, _) => "finished by an earlier run; not compared again".to_owned(),
    };
    let mut lines = vec![format!("{}  {summary}", report.bucket)];
    for difference in report.differences.iter().take(MAX_PRINTED) {
        let fields =
            [difference.name.as_deref(), difference.version.as_deref(), Some(&difference.reason)];
        lines.push(fields.into_iter().flatten().collect::<Vec<_>>().join("  "));
    }
    if let Some(more @ 1..) = report.difference_count.checked_sub(MAX_PRINTED as u64) {
        lines.push(format!("and {} more; --json lists up to 10,000", format_number(more)));
    }
    with_notes(lines, &report.notes)
}

fn users_text(report: &UsersReport) -> String {
    let differences = report.differences.iter().map(|text| format!("DIFFERENCE: {text}"));
    with_notes([report.to_string()].into_iter().chain(differences).collect(), &report.notes)
}

/// Indents all lines but the first.
fn with_notes(lines: Vec<String>, notes: &[String]) -> String {
    let lines = lines.into_iter().chain(notes.iter().map(|note| format!("note: {note}")));
    lines.map(|line| printable(&line)).collect::<Vec<_>>().join("\n  ")
}
