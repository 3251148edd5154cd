//! Reports of hosts that are down.

use super::{links::servers, nodes, report_of, reports};
use crate::{Kind, NodeStatus, Survey, problem_lines, problems, words::format_silent_node};
use model::{Administrative, Liveness, Volume};
use std::sync::Arc;

/// Three servers, of which node3 has its volumes down. `change` is applied to each of them.
fn survey(nodes: &[NodeStatus], is_node_silent: bool, change: fn(&mut Volume)) -> Survey {
    let mut map = servers();
    for volume in &mut map.volumes[4..] {
        volume.liveness = Liveness::Down;
        change(volume);
    }
    let mut reports = reports(nodes);
    if is_node_silent {
        reports[2].status = Err(format_silent_node(&map.nodes[2].address));
    }
    let problems = problems(&map, &reports);
    Survey { problems, ..Survey::new(Arc::new(map), Vec::new()) }
}

/// The lines of `cairn cluster status` about node3.
fn status_lines(survey: &Survey) -> Vec<String> {
    let mut lines = problem_lines(&survey.map, &survey.problems, "");
    lines.retain(|line| line.contains("node3") || line.contains("10.0.1.3"));
    lines
}

#[test]
fn a_dead_host_is_reported_once() {
    let survey = survey(&nodes(), true, |_| {});
    let text = "host node3 is down (volumes 5, 6 and metadata node 10.0.1.3:6000)";
    let next = "bring back host node3; if it is lost, run `cairn host rebuild node3`";
    let step =
        format!("{next}; once a new machine has joined, run `cairn member replace 10.0.1.3:6000`");
    assert_eq!(status_lines(&survey), [format!("{text}; {step}")]);

    let report = report_of(&survey);
    assert!(report.advice.verdict.ends_with(&format!("Next: {next}.")), "{report:?}");
    let mut notes = report.advice.notes;
    notes.retain(|note| note.label == "down" || note.text.contains("10.0.1.3"));
    assert_eq!(notes.len(), 1, "{notes:?}");
    assert_eq!(notes[0].text, text);
    assert_eq!(notes[0].step, Some(step));

    let problems = survey.problems.iter().filter(|problem| problem.kind() == Kind::VolumeDown);
    assert_eq!(problems.count(), 2, "programs still get each volume");
    let findings = report.health.findings.iter().filter(|it| it.kind() == Kind::DiskDown);
    assert_eq!(findings.count(), 2);
}

#[test]
fn the_step_follows_the_state_of_the_host() {
    let stopped =
        survey(&nodes(), true, |volume| volume.trouble = Some("its server was stopped".into()));
    assert!(status_lines(&stopped)[0].ends_with("was stopped; start the server on node3"));

    let given_up = survey(&nodes(), true, |volume| volume.administrative = Administrative::Out);
    let line = &status_lines(&given_up)[0];
    assert!(line.contains("; replace host node3;") && !line.contains("host rebuild"), "{line}");

    let lines = status_lines(&survey(&nodes(), false, |_| {}));
    assert!(lines.len() == 1 && lines[0].starts_with("all volumes of host node3"), "{lines:?}");
}

#[test]
fn volumes_of_a_working_server_are_reported_singly() {
    let assert_singly = |survey: Survey| {
        let lines = status_lines(&survey);
        assert_eq!(lines.iter().filter(|line| line.starts_with("volume ")).count(), 2, "{lines:?}");
    };
    assert_singly(survey(&nodes(), false, |volume| volume.trouble = Some("its disk hangs".into())));

    assert_singly(survey(&nodes(), false, |volume| {
        volume.vitals.absence = Some(model::Absence { empty_path: None, unopened_paths: 1 });
    }));

    let mut restored = nodes();
    restored[0].recovering = true;
    assert_singly(survey(&restored, true, |_| {}));
}
