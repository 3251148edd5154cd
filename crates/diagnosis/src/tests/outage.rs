//! The advice when metadata nodes are lost.

use super::{
    report_of,
    sets::{A, B, address, report, survey},
    volume,
};
use crate::{
    Facts, Kind, Records, SafetyLevel, StatusResponse, Survey,
    outage::{
        self, EMPTY_NODE, NO_MAJORITY, NOT_ADMITTED, Readiness, ReportedPaths, ServerPaths,
        SetOutage,
    },
    problem_lines, problems, stall_trouble,
    words::format_silent_node,
};
use model::{Liveness, PartitionId, Volume};
use std::sync::Arc;

/// Two sets, of which the second holds partition 2. Node 6 has a volume, which is down with it.
fn without(silent: &[u64]) -> Survey {
    let mut survey = survey(6, [A, A, B], silent);
    let down = Volume { address: address(6), liveness: Liveness::Down, ..volume(7) };
    Arc::make_mut(&mut survey.map).volumes.push(down);
    find_problems(&mut survey);
    survey
}

fn find_problems(survey: &mut Survey) {
    let response = |node: &model::Node| StatusResponse {
        node: node.id,
        status: (survey.nodes.iter().find(|status| status.id == node.id))
            .ok_or_else(|| format_silent_node(&node.address)),
    };
    survey.problems = problems(&survey.map, &Vec::from_iter(survey.map.nodes.iter().map(response)));
}

#[test]
fn a_set_without_a_majority_is_one_problem_and_the_next_step() {
    for silent in [&[5, 6][..], &[4, 5, 6]] {
        let survey = without(silent);
        let missing = Vec::from_iter(silent.iter().copied().map(address)).join(", ");
        let start = format!("start the missing metadata nodes ({missing})");
        let lines = problem_lines(&survey.map, &survey.problems, "");
        assert!(lines.len() == 1 && lines[0].contains(&start), "{lines:?}");

        let report = report_of(&survey);
        let verdict = &report.advice.verdict;
        assert!(verdict.starts_with("A replica set has no majority"), "{verdict}");
        assert!(verdict.contains(&format!("Next: {start}")), "{verdict}");
        assert_eq!(report.headline().level, SafetyLevel::Danger);
        assert!(!report.health.is_readable());
        let notes = &report.advice.notes;
        assert_eq!(notes[0].text, lines[0]);
        assert!(notes[1..].iter().all(|note| !note.text.contains("10.0.1.")), "{notes:?}");

        let for_programs = survey.problems.iter().filter(|it| it.kind() == Kind::NodeSilent);
        assert_eq!(for_programs.count(), silent.len());
    }
}

#[test]
fn the_problem_names_the_set_its_buckets_and_the_survivors() {
    let mut survey = without(&[5, 6]);
    survey.nodes[3].trouble = stall_trouble(&[PartitionId(2)]);
    find_problems(&mut survey);
    let mut sets = report(&[A, B]);
    sets.sets[1].partitions = vec![PartitionId(2)];
    let buckets = [(1, "acme/healthy"), (2, "acme/photos")];
    let buckets = buckets.map(|(id, name)| (PartitionId(id), vec![name.to_owned()])).into();
    let records = Records { sets, outage_buckets: buckets, ..Records::default() };
    let facts = Facts { survey, records, lacks_majority: false };

    let lines = problem_lines(&facts.survey.map, &facts.problems(), "");
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert!(line.starts_with("replica set 1 has no majority"), "{line}");
    assert!(line.contains("among them acme/photos;"), "{line}");
    let survivors = [4, 1, 2, 3].map(address).join(", ");
    assert!(line.contains(&format!("stop the surviving nodes ({survivors})")), "{line}");
}

#[test]
fn a_set_with_a_majority_needs_no_restore() {
    let survey = without(&[3, 6]);
    assert!(SetOutage::all(&survey.problems).is_empty());
    assert!(survey.problems.iter().all(|problem| !problem.text().contains("restore")));
}

/// One letter for each of the nodes `a:1`, `b:1` and so on.
fn checks(letters: &str) -> Vec<(String, Readiness)> {
    let not_ready = |reason: &str| Readiness::NotReady(reason.to_owned());
    let readiness = letters.chars().map(|letter| match letter {
        '-' => Readiness::Refused,
        '?' => Readiness::Silent,
        'e' => not_ready(EMPTY_NODE),
        'w' => not_ready(NOT_ADMITTED),
        'l' => not_ready(NO_MAJORITY),
        'f' => not_ready("3 partitions have no leader"),
        'h' => not_ready("its disk hangs"),
        'n' => Readiness::Ready("ready\nwarning: there are no volumes\n".to_owned()),
        _ => Readiness::Ready("ready\n".to_owned()),
    });
    ('a'..).map(|name| format!("{name}:1")).zip(readiness).collect()
}

#[test]
fn the_readiness_checks_tell_the_disasters_apart() {
    let none = ReportedPaths::default();
    let table = [
        ("-", "no metadata node responded: nothing listens at a:1. Start the store", false),
        ("???", "no response from a:1, b:1, c:1. Check the network", false),
        ("l-?", "nodes (b:1, c:1) if their data directories still exist", true),
        ("wee", "no majority: the metadata is empty on b:1, c:1", true),
        ("-f-", "stop the surviving nodes (b:1)", true),
        ("eee", "no running metadata node has the cluster's metadata", true),
        ("-ee", "no running metadata node has the cluster's metadata", true),
        ("f--fff", "replica set 0 seems to have no majority", true),
        ("l--rrr", "replica set 0 seems to have no majority", true),
        ("f", "the only metadata node in the credentials file", true),
        ("ff-", "check that they reach each other", false),
        ("fff-ff", "check that they reach each other", false),
        ("h", "a:1 reports: its disk hangs", false),
    ];
    for (letters, words, advises_restore) in table {
        let text = outage::of_cluster(&checks(letters), true, &none).unwrap();
        assert!(text.contains(words), "{letters}: {text}");
        assert_eq!(text.contains("`cairn restore"), advises_restore, "{letters}: {text}");
    }
    assert_eq!(outage::of_cluster(&checks("rr-"), true, &none), None);
    assert_eq!(
        outage::of_cluster(&checks("rrrr--"), false, &none),
        None,
        "only another set is off"
    );
    assert_eq!(outage::of_new_cluster(&checks("rrr")), None);
    assert!(outage::of_new_cluster(&checks("nnn")).unwrap().contains("`cairn restore"));
}

/// The advice if each node that runs is a server with two disks. `dead` names a server for each dead disk.
fn for_servers(letters: &str, dead: &str) -> String {
    let nodes = checks(letters);
    let mut reported = ReportedPaths::default();
    for (name, (address, _)) in ('a'..).zip(&nodes) {
        let mut volumes = vec![format!("/{name}/1"), format!("/{name}/2")];
        let unopened = volumes.split_off(2 - dead.matches(name).count());
        let paths = ServerPaths {
            address: address.clone(),
            meta: format!("/{name}/meta"),
            secret: "/the secret".to_owned(),
            volumes,
            unopened,
        };
        assert!(paths.is_printable());
        reported.servers.insert(address.clone(), paths);
    }
    outage::of_cluster(&nodes, true, &reported).unwrap()
}

#[test]
fn servers_get_a_whole_command_with_an_order_only_for_what_is_missing() {
    let table = [
        ("eee", "", "/a/1 /a/2 b:1 c:1 --data /a/meta --address a:1", None),
        ("eee", "a", "/b/1 /b/2 a:1 c:1 --data /b/meta --address b:1", None),
        ("ewe", "c", "/b/meta /b/1 /b/2 a:1 c:1 --data /b/meta --address b:1", None),
        ("ewe", "cc", "/b/meta /b/1 /b/2 a:1 c:1 --data /b/meta", Some("the disk /c/1 of c:1")),
        ("-le", "", "/b/meta /b/1 /b/2 c:1 --data /b/meta", Some("a:1")),
        ("wweee", "", "/a/meta /a/meta-copy1 /a/1 /a/2 c:1 d:1 e:1", Some("the volumes of b:1")),
    ];
    for (letters, dead, arguments, missing) in table {
        let text = for_servers(letters, dead);
        assert!(text.contains(&format!("\n     cairn restore {arguments} ")), "{text}");
        assert!(text.contains("--secret '/the secret'"), "{text}");
        assert_eq!(text.contains("--accept-loss"), missing.is_some(), "{text}");
        assert!(missing.is_none_or(|it| text.contains(&format!("go on without {it}"))), "{text}");
    }
    assert!(for_servers("e-e", "").contains("Next: start b:1,"));
    let paths = ServerPaths { meta: "--plan".into(), secret: "/s".into(), ..Default::default() };
    assert!(!paths.is_printable());
}
