//! The health page: the state in a few words, the disks and what to do. The report of `cairn cluster health` is folded.

use crate::{
    format::{capitalize, format_bytes, format_count, format_duration, sentence, used_percent},
    health_cache::ClusterSnapshot,
    links::volume_link,
    markup::{Markup, prose},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
    sign::sign,
    topology::{FailureImpact, TopologyDiagram},
    view::ToMarkup,
};
use askama::Template;
use client::admin::{Administrative, Liveness, Worker};
use diagnosis::{Report, note_heading};
use model::{Capacity, clock::is_future};
use operate::{
    tasks::{policies, replication},
    view::{Facts, View},
};
use operator::{Note, Survey};

#[derive(Template)]
#[template(path = "health.html")]
struct HealthPage {
    sign: Markup,
    meaning: &'static str,
    next_step: Option<Markup>,
    /// The full verdict.
    verdict: Markup,
    /// How many disks there are, and how many of them work.
    disks: String,
    used_percent: u64,
    free: String,
    /// The age of the last metadata backup.
    backup: String,
    topology: TopologyDiagram,
    /// The notes that need an operator's attention.
    tasks: Vec<NoteItem>,
    /// The notes that only describe how the cluster is set up.
    setup: Vec<NoteItem>,
    policies: Markup,
    sources: Option<Markup>,
    workers: Vec<WorkerItem>,
    facts: Markup,
}

struct NoteItem {
    fact: Markup,
    step: Option<Markup>,
    /// The label and the URL of each button.
    buttons: Vec<(String, String)>,
}

struct WorkerItem {
    name: &'static str,
    state: String,
    permille: Option<u32>,
    detail: String,
    /// Whether the first screen shows its progress.
    is_urgent: bool,
}

#[derive(Template)]
#[template(ext = "html", source = "")]
struct EmptyPage;

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let snapshot = request.cluster_snapshot().await?;
    let ClusterSnapshot { survey, safety, sources, .. } = &*snapshot;
    let notes = safety.advice.notes.iter();
    let setup = notes.clone().filter(|note| !note.is_routine() && note.is_setup());

    let Capacity { total: capacity, free } = Capacity::of(&survey.map.volumes);
    let mut facts = Facts::default();
    facts.add_text(
        "metadata",
        &match survey.map.nodes.len() {
            1 => "one node".to_owned(),
            nodes => format!("{} of {nodes} nodes respond", survey.nodes.len()),
        },
    );
    for note in notes.clone().filter(|note| note.is_routine()) {
        facts.add_text(note_heading(note.label), &note.text);
    }
    let mut redundancy = View::default();
    redundancy
        .section("Redundancy by storage policy")
        .add(policies::redundancy_table(safety.rows()));
    let headline = safety.headline();
    let page = HealthPage {
        sign: sign(&headline),
        meaning: headline.meaning,
        next_step: safety.next.as_deref().map(prose),
        verdict: prose(&safety.advice.verdict),
        disks: disks_text(survey, safety),
        used_percent: used_percent(capacity, free),
        free: format_bytes(free),
        backup: backup_text(survey),
        topology: TopologyDiagram::new(&survey.map.volumes, &survey.damaged_volumes(), &|domain| {
            FailureImpact::of(survey, safety, domain)
        }),
        tasks: safety.tasks().map(|note| note_item(survey, note)).collect(),
        setup: setup.map(|note| note_item(survey, note)).collect(),
        policies: redundancy.markup(),
        sources: (!sources.is_empty()).then(|| replication::table(sources, &[]).markup()),
        workers: workers(survey),
        facts: facts.markup(),
    };
    reply::page(Section::Health, "Health", &page)
}

/// An empty page, which the script polls for the verdict in the top bar.
pub async fn state(request: &UserRequest) -> HandlerResult {
    request.cluster_snapshot().await?;
    reply::page(Section::None, "Health", &EmptyPage)
}

fn disks_text(survey: &Survey, safety: &Report) -> String {
    let volumes = survey.map.volumes.iter().filter(|volume| volume.exists());
    let (out, in_service): (Vec<_>, Vec<_>) =
        volumes.partition(|volume| volume.administrative == Administrative::Out);
    let all = in_service.len();
    let up = in_service.iter().filter(|volume| volume.liveness == Liveness::Up).count();
    let text = match safety.shared_disk() {
        Some(true) => format!("{up} of {all} directories working, all on one disk"),
        Some(false) => format!("{up} of {all} directories working, some on the same disk"),
        None => format!("{up} of {} working", format_count(all as u64, "disk")),
    };
    if out.is_empty() { text } else { format!("{text}; {} out of service", out.len()) }
}

fn backup_text(survey: &Survey) -> String {
    match survey.worker(Worker::Backup).proof {
        None => "None yet".to_owned(),
        Some(time) if is_future(time, survey.time) => "Dated in the future".to_owned(),
        Some(time) => {
            format!("{} ago", format_duration(survey.time.saturating_sub(time) / 1_000_000))
        }
    }
}

fn note_item(survey: &Survey, note: &Note) -> NoteItem {
    let page = |label: &str, link: &str| (label.to_owned(), link.to_owned());
    let mut buttons = Vec::new();
    if let Some(volume) = note.volume.and_then(|id| survey.map.volume(id)) {
        buttons.push(page(&format!("Volume {}", volume.id), &volume_link("volume", volume.id)));
        if volume.liveness == Liveness::Down && volume.administrative != Administrative::Out {
            buttons.push(page("The disk is dead: rebuild…", &volume_link("rebuild", volume.id)));
        }
    }
    buttons.extend(match note.label {
        "worker" | "reencode" | "garbage" | "trash" => Some(page("Work", "work")),
        "down" if note.volume.is_none() => Some(page("Volumes", "volumes")),
        "goal" => Some(page("Redundancy", "redundancy")),
        "places" => Some(page("Plan the rebalance…", "volumes#rebalance")),
        "disks" | "room" => Some(page("Add a disk…", "volumes#add")),
        _ => None,
    });
    NoteItem {
        fact: prose(&capitalize(&note.text)),
        step: note.step.as_deref().map(|step| prose(&sentence(step))),
        buttons,
    }
}

fn workers(survey: &Survey) -> Vec<WorkerItem> {
    let labels = [
        (Worker::Repair, "Repair"),
        (Worker::Moves, "Drains and rebalance"),
        (Worker::Scrub, "Scrub (reads every chunk)"),
        (Worker::Comparison, "Comparison of disks and metadata"),
    ];
    let item = |(worker, name)| {
        let health = survey.worker(worker);
        let last = health.last_pass(survey.time).map(|last| format!("Last pass {last}."));
        let detail = format!("{} {}", health.speed(health.per_second), last.unwrap_or_default())
            .trim()
            .to_owned();
        let is_urgent = matches!(worker, Worker::Repair | Worker::Moves) && health.busy;
        WorkerItem {
            name,
            state: health.state(survey.time),
            permille: health.permille,
            detail,
            is_urgent,
        }
    };
    labels.map(item).into()
}
