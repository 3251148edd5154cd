//! Sizes, dates and durations as people type them, and names that contain terminal escape sequences.

use crate::harness::{CHUNKED_BYTES, Scene, TestShell, empty_volume, volumes_of};

#[test]
fn units_and_dates_are_parsed_and_control_characters_are_escaped() {
    let scene = Scene::new();
    let (mut server, shell) = TestShell::start(&scene);
    let file = scene.file("file", &[7; CHUNKED_BYTES]).display().to_string();

    shell.text("container create books --lock --quota 1.5TiB");
    assert_eq!(shell.json("container show books")["quota"], 3_u64 << 39);
    let put = |flags: &str| shell.run(&format!("object put books o {file} {flags}"));
    put("--retention-mode compliance --retain-until 209901311200")
        .assert_error_with_notes(2, &["seconds since 1970", "100 years"]);
    assert!(put("--delete-at +3000").ok().stderr.contains("counts as seconds"));
    shell.assert_prints(
        &format!("object put books o {file} --delete-at 2099-01-31"),
        "2099-01-31T00:00:00Z",
    );
    shell.assert_prints("object set books o --delete-at +36500d", "expires at 2");
    let retain = "--retention-mode governance --retain-until 2098-01-31";
    let expected_lock = "governance until 2098-01-31T00:00:00Z";
    shell.assert_prints(&format!("object link books o books l {retain}"), expected_lock);
    shell.assert_prints(&format!("object lock books l {retain}"), expected_lock);

    shell.text("worker set repair --pause 1h");
    empty_volume(&volumes_of(&server.ready())[0]);
    let head = shell.run("object head books o --trust-level complete");
    head.assert_not_found();
    assert!(String::from_utf8(head.stdout).unwrap().contains("can be read, but lacks chunks"));

    shell.text("policy set EC63S --default");
    let policies = shell.run("policy list --json").lines();
    let default = policies.iter().find(|policy| policy["default"] == true).unwrap();
    assert_eq!((&default["name"], &default["chunk_blocks"]), (&"EC63S".into(), &4.into()));
    shell.run("policy set NEW --default").assert_error(2, &["needs a method"]);
    shell.text("policy set EC42 --default");

    let (name, controls) = ("a\u{1b}[2J\u{9b}\u{202e}", ['\u{1b}', '\u{9b}', '\u{202e}']);
    shell.put(&format!("docs {name}"), "x");
    shell.put(&format!("docs {name}/child"), "x");
    for line in [
        format!("object save -r docs {}", scene.path("copy").display()),
        format!("object show docs no{name}"),
        format!("object put docs {name} {file} --if-absent"),
        format!("object list docs --limit {name}"),
        "object list docs".to_owned(),
        "object list docs --json".to_owned(),
    ] {
        let output = shell.run(&line);
        let printed = String::from_utf8(output.stdout).unwrap() + &output.stderr;
        assert!(printed.contains("202e") && !printed.contains(controls), "{line:?}: {printed:?}");
    }
}
