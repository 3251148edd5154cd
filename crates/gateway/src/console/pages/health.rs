//! The health page: the verdict of `cairn cluster health`, the topology diagram, and recommended actions.

use crate::console::{
    format::{capitalize, format_bytes, format_count, sentence, used_percent},
    health_cache::ClusterSnapshot,
    links::volume_link,
    markup::{Markup, prose},
    pages::{components::FactList, replication::SourceRow},
    reply::{self, HandlerResult, Section},
    request::UserRequest,
    topology::{FailureImpact, TopologyDiagram},
};
use askama::Template;
use client::{Administrative, Liveness, Note, Survey, Worker};
use diagnosis::{PolicyRow, note_heading};

#[derive(Template)]
#[template(path = "health.html")]
struct HealthPage {
    /// The first sentence of the verdict.
    headline: Markup,
    /// The remaining sentences of the verdict.
    summary: Markup,
    is_critical: bool,
    size: String,
    topology: TopologyDiagram,
    /// The notes that need an operator's attention.
    tasks: Vec<NoteItem>,
    /// The notes that only describe how the cluster is set up.
    setup: Vec<NoteItem>,
    policies: Vec<PolicyRow>,
    sources: Vec<SourceRow>,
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
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let snapshot = request.cluster_snapshot().await?;
    let ClusterSnapshot { survey, safety, sources, .. } = &*snapshot;
    let is_fact = |note: &&Note| {
        ["room", "proof", "backup", "small", "count", "sites"].contains(&note.label)
            && note.step.is_none()
    };
    let (fact_notes, notes): (Vec<&Note>, Vec<&Note>) =
        safety.advice.notes.iter().partition(is_fact);
    let (setup, tasks): (Vec<&Note>, Vec<&Note>) =
        notes.into_iter().partition(|note| safety.is_setup_note(note));

    let volumes = survey.map.volumes.iter().filter(|volume| volume.exists());
    let in_service = volumes.clone().filter(|volume| volume.administrative != Administrative::Out);
    let (capacity, free) = in_service.fold((0u64, 0u64), |sum, volume| {
        (sum.0.saturating_add(volume.capacity), sum.1.saturating_add(volume.free))
    });
    let mut facts = FactList::default();
    facts.add_text(
        "metadata",
        &match survey.map.nodes.len() {
            1 => "one node".to_owned(),
            nodes => format!("{} of {nodes} nodes respond", survey.nodes.len()),
        },
    );
    facts.add_text("free space", &format!("{} on the volumes", format_bytes(free)));
    for note in &fact_notes {
        facts.add_text(note_heading(note.label), &note.text);
    }
    let verdict = &safety.advice.verdict;
    let (headline, summary) =
        verdict.split_at(verdict.find(". ").map_or(verdict.len(), |dot| dot + 1));
    let page = HealthPage {
        headline: prose(headline),
        summary: prose(summary),
        is_critical: safety.is_critical(),
        size: format!(
            "{}, disks {} % full",
            format_count(volumes.count() as u64, "volume"),
            used_percent(capacity, free)
        ),
        topology: TopologyDiagram::new(&survey.map.volumes, &survey.damaged_volumes(), &|domain| {
            FailureImpact::of(survey, safety, domain)
        }),
        tasks: tasks.into_iter().map(|note| note_item(survey, note)).collect(),
        setup: setup.into_iter().map(|note| note_item(survey, note)).collect(),
        policies: safety.rows(),
        sources: sources.iter().map(SourceRow::new).collect(),
        workers: workers(survey),
        facts: facts.markup(),
    };
    reply::page(Section::Health, "Health", &page)
}

/// An empty page, which the script polls for the verdict in the top bar.
pub async fn state(request: &UserRequest) -> HandlerResult {
    request.cluster_snapshot().await?;
    reply::page(Section::None, "Health", &FactList::default())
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
        WorkerItem { name, state: health.state(survey.time), permille: health.permille, detail }
    };
    labels.map(item).into()
}
