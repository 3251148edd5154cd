//! Promises of the earlier releases: scripts find every field that their commands printed, and stores that they
//! wrote open whole.

use crate::harness::{Daemon, Scene, Store, program, server_arguments, tested_binary};
use serde_json::Value;
use std::{path::Path, process::Command};

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released");

/// A new store that is healthy, and the line that its server printed.
fn server(scene: &Scene, flags: &[&str]) -> (Daemon, Value) {
    let mut arguments = server_arguments(scene, &scene.path("data"));
    arguments.extend(flags.iter().map(|&flag| flag.to_owned()));
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    Store { credentials: ready["credentials"].as_str().unwrap().into() }.wait_until_healthy();
    (server, ready)
}

/// Has a script of `tests/released` hold the binary against what a release left in a file there.
fn check(script: &str, file: &str) {
    let _scene = Scene::new();
    let checked = Command::new("python3")
        .args(["-B", &format!("{TESTS}/{script}"), "check", tested_binary()])
        .arg(format!("{TESTS}/{file}"))
        .output()
        .unwrap();
    let [stdout, stderr] =
        [checked.stdout, checked.stderr].map(|out| String::from_utf8_lossy(&out).into_owned());
    // The script's error comes first: its timeouts have the same words as those of the harness.
    assert!(checked.status.success(), "{stderr}{stdout}");
}

#[test]
fn a_store_of_the_first_release_opens_and_answers_as_before() {
    check("store.py", "9e4b56e.tar.xz");
}

#[test]
fn a_store_of_the_second_release_opens_and_answers_as_before() {
    check("store.py", "ba7f173.tar.xz");
}

#[test]
fn a_store_of_the_third_release_opens_and_answers_as_before() {
    check("store.py", "f114170.tar.xz");
}

#[test]
fn a_store_of_the_fourth_release_opens_and_answers_as_before() {
    check("store.py", "2f7a978.tar.xz");
}

#[test]
fn a_store_of_the_fifth_release_opens_and_answers_as_before() {
    check("store.py", "004e2329.tar.xz");
}

#[test]
fn the_fields_and_metrics_of_the_previous_release_are_there() {
    check("fields.py", "fields.txt");
}

#[test]
fn commands_print_every_field_that_those_of_the_first_release_printed() {
    play(&["--small-bytes=0"], &[]);
}

#[test]
fn small_contents_change_only_the_values_that_tell_of_chunks() {
    play(&[], &["tolerance.", "dropped.", "failures.", "chunks.", "healthy.", "problems."]);
}

/// Plays `session.txt`, which was recorded with the first release: the line of the server, then
/// commands (`$`), each with the JSON documents that it printed. There `"string"` and `"number"`
/// stand for any such value, null for any value, and long lists are cut to their first entry.
/// The fields in `other_values` must be there, with any value.
fn play(flags: &[&str], other_values: &[&str]) {
    let scene = Scene::new();
    let (_server, ready) = server(&scene, flags);
    let binaries = Path::new(tested_binary()).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    let run = |command: &str| -> Vec<Value> {
        // The first release created missing buckets unasked.
        let command = command.replace("object put ", "object put --create-bucket ");
        let command = command.replace("object link ", "object link --create-bucket ");
        let mut shell = program(Path::new("sh"));
        shell.args(["-c", &format!("exec 2>&1; {command}")]).current_dir(scene.path(""));
        shell.env("PATH", &path).env("CAIRN_CREDENTIALS", ready["credentials"].as_str().unwrap());
        let printed = String::from_utf8(shell.output().unwrap().stdout).unwrap();
        printed.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    };
    let (mut command, mut printed) = ("cairn server", vec![ready.clone()].into_iter());
    for line in include_str!("../released/session.txt").lines() {
        if let Some(next) = line.strip_prefix("$ ") {
            (command, printed) = (next, run(next).into_iter());
            continue;
        }
        let now = printed.next().unwrap_or_default();
        let mut lost = lost(&serde_json::from_str(line).unwrap(), &now);
        lost.retain(|lost| !other_values.iter().any(|field| lost.starts_with(field)));
        assert!(lost.is_empty(), "{command}: {lost:#?} in {now}");
    }
}

/// Names everything in a document of the first release that today's lacks or contradicts.
fn lost(before: &Value, now: &Value) -> Vec<String> {
    let within = |at: String, before, now| {
        lost(before, now).into_iter().map(move |lost| format!("{at}.{lost}")).collect::<Vec<_>>()
    };
    match before {
        Value::Null => Vec::new(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, before)| match now.get(name) {
                Some(now) => within(name.clone(), before, now),
                None => vec![format!("{name} is gone")],
            })
            .collect(),
        Value::Array(items) if now.is_array() => {
            let items = items.iter().enumerate();
            items.flat_map(|(n, before)| within(n.to_string(), before, &now[n])).collect()
        }
        Value::String(kind) if kind == "string" && now.is_string() => Vec::new(),
        Value::String(kind) if kind == "number" && now.is_number() => Vec::new(),
        _ if before == now => Vec::new(),
        _ => vec![format!("{before} before, {now} now")],
    }
}
