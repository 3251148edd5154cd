//! Health: the sentence of `cairn cluster health`, the picture, and the next steps.

use crate::console::{
    call::Call,
    links::of_volume,
    names::{Markup, prose},
    pages::pieces::Facts,
    picture::{Picture, Spare, is_one_disk},
    reply::{self, Outcome, Section},
    watch::Look,
    words::{capital, count, fill, grouped, human, sentence},
};
use askama::Template;
use client::{Administrative, Advice, Liveness, Note, Survey, Topic, Verdict, Worker, advice};

#[derive(Template)]
#[template(path = "health.html")]
struct Shown {
    verdict: Markup,
    is_risk: bool,
    is_one_disk: bool,
    size: String,
    picture: Picture,
    steps: Vec<Step>,
    policies: Vec<Policy>,
    work: Vec<Job>,
    facts: Markup,
}

struct Step {
    fact: Markup,
    step: Option<Markup>,
    /// Labels and links.
    buttons: Vec<(String, String)>,
}

struct Policy {
    name: String,
    metachunks: String,
    at_best: i32,
    now: i32,
    without_host: i32,
}

struct Job {
    name: &'static str,
    state: String,
    permille: Option<u32>,
    detail: String,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let look = call.look().await?;
    let Look { survey, health, .. } = &*look;
    let Advice { verdict, notes } = advice(Topic::Health(health));
    let is_plain = |note: &Note| {
        ["room", "proof", "small", "count"].contains(&note.label) && note.step.is_none()
    };
    let (plain, steps): (Vec<_>, Vec<_>) = notes.into_iter().partition(is_plain);

    let volumes = survey.map.volumes.iter().filter(|volume| volume.exists());
    let (capacity, free) = volumes.clone().fold((0u64, 0u64), |sum, it| {
        (sum.0.saturating_add(it.capacity), sum.1.saturating_add(it.free))
    });
    let mut facts = Facts::default();
    facts.say(
        "metadata",
        &match survey.map.nodes.len() {
            1 => "one node".to_owned(),
            nodes => format!("{} of {nodes} nodes answer", survey.nodes.len()),
        },
    );
    facts.say("free", &format!("{} on the volumes", human(free)));
    for note in &plain {
        facts.say(note.label, &note.text);
    }
    let policies = health.proved().map(|it| Policy {
        name: it.policy.to_string(),
        metachunks: grouped(it.metachunks),
        at_best: it.at_best,
        now: it.now.losses,
        without_host: it.without_host.losses,
    });
    let shown = Shown {
        verdict: prose(&verdict),
        is_risk: matches!(health.verdict, Verdict::Lost { .. } | Verdict::Reduced { survives: 0 }),
        is_one_disk: is_one_disk(&survey.map.volumes),
        size: format!(
            "{}, {} % full",
            count(volumes.count() as u64, "volume"),
            fill(capacity, free)
        ),
        picture: Picture::new(&survey.map.volumes, &|domain| Spare::of(survey, health, domain)),
        steps: steps.iter().map(|note| step(survey, note)).collect(),
        policies: policies.collect(),
        work: work(survey),
        facts: facts.markup(),
    };
    reply::page(Section::Health, "Health", &shown)
}

/// A page of nothing but its frame, from which the script takes the sentence in the bar.
pub async fn state(call: &Call) -> Outcome {
    call.look().await?;
    reply::page(Section::None, "Health", &Facts::default())
}

fn step(survey: &Survey, note: &Note) -> Step {
    let page = |label: &str, link: &str| (label.to_owned(), link.to_owned());
    let mut buttons = Vec::new();
    if let Some(volume) = note.volume.and_then(|id| survey.map.volume(id)) {
        buttons.push(page(&format!("Volume {}", volume.id), &of_volume("volume", volume.id)));
        if volume.liveness == Liveness::Down && volume.administrative != Administrative::Out {
            buttons.push(page("It is dead: rebuild now…", &of_volume("rebuild", volume.id)));
        }
    }
    buttons.extend(match note.label {
        "worker" | "garbage" | "trash" => Some(page("Work", "work")),
        "places" => Some(page("Plan the rebalance…", "volumes#rebalance")),
        "disks" | "room" => Some(page("Add a disk…", "volumes#add")),
        _ => None,
    });
    Step {
        fact: prose(&capital(&note.text)),
        step: note.step.as_deref().map(|it| prose(&sentence(it))),
        buttons,
    }
}

fn work(survey: &Survey) -> Vec<Job> {
    let all = [
        (Worker::Repair, "Repair"),
        (Worker::Moves, "Drains and rebalance"),
        (Worker::Scrub, "Scrub reads every chunk"),
        (Worker::Comparison, "Comparison of disks and metadata"),
    ];
    let job = |(worker, name)| {
        let it = survey.worker(worker);
        let last = it.last_pass(survey.time).map(|last| format!("Last pass {last}."));
        let detail =
            format!("{} {}", it.speed(it.per_second), last.unwrap_or_default()).trim().to_owned();
        Job { name, state: it.state(survey.time), permille: it.permille, detail }
    };
    all.map(job).into()
}
