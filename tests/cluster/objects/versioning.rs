//! Versions on the command line: how many are kept, and which one is current.

use crate::harness::{Scene, TestShell, eventually, names};
use client::DescriptionChanges;
use serde_json::json;
use std::time::Duration;

#[test]
fn versioning_setting_decides_which_versions_are_kept() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let setting = |container: &str| {
        let container_info = shell.json(&format!("container show {container}"));
        json!([
            container_info["versioning"],
            container_info["keep_newest"],
            container_info["paused"]
        ])
    };
    let put_five = |names| (0..5).map(|_| shell.put(names, "bytes")).collect::<Vec<_>>();

    shell.text("container create newest --keep-newest 3");
    assert_eq!(setting("newest"), json!(["3", 3, false]));
    let versions = put_five("newest o");
    assert_eq!(shell.versions("newest"), [versions[4], versions[3], versions[2]]);
    shell.text("container set newest --keep-newest 1");
    shell.assert_prints("container show newest", "versioning  the newest 1");
    assert_eq!(vec![shell.put("newest o", "bytes")], shell.versions("newest"));

    shell.text("container create c --versioning 3");
    assert_eq!(setting("c"), json!(["3", null, false]));
    let versions = put_five("c o");
    assert_eq!(shell.versions("c").len(), 5);
    shell.text("container purge c");
    assert_eq!(shell.versions("c"), [versions[4], versions[3], versions[2]]);

    shell.text("container create plain");
    assert_eq!(setting("plain"), json!(["off", null, false]));
    shell.text("container set c --versioning suspended");
    assert_eq!(setting("c"), json!(["unlimited", null, true]));
    shell.assert_prints("container show c", "versioning  paused");
    assert_eq!(shell.json("object show c o")["null_version"], false);
    shell.put("c o", "replaced");
    let null = shell.put("c o", "null");
    shell.text("container purge c");
    assert_eq!(shell.versions("c"), [null, versions[4], versions[3], versions[2]]);
    assert_eq!(shell.json("object show c o")["null_version"], true);
    shell.assert_prints("object show c o", "the null version");
    shell.assert_prints("object list c --versions", "latest, null");
}

#[test]
fn commands_use_the_current_version_even_if_it_is_not_the_newest() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    shell.text("container create c --versioning unlimited");
    let (older, newer) = (shell.put("c o", "older"), shell.put("c o", "the newer"));
    shell.run("object make-current c o").assert_error(2, &["--version"]);
    shell.run("object make-current c o --version 7").assert_error(5, &[]);
    let make_current = format!("object make-current c o --version {older}");
    assert_eq!(shell.json(&make_current)["latest"], true);
    assert_eq!(shell.json("object list c")["version"], older);
    assert_eq!(shell.json("container show c")["live_bytes"], 5);

    shell.text("object link --create-bucket c o other link");
    shell.text("container snapshot c snapshot");
    for names in ["c o", "other link", "snapshot o"] {
        assert_eq!(shell.text(&format!("object get {names} -")), "older", "{names}");
    }
    shell.text("object truncate c o 3");
    assert_eq!(shell.put("c o --append", "est"), older);
    assert_eq!(shell.json("object set c o -p a=b")["version"], older);
    shell.text(&format!("object save -r c {}", scene.path("saved").display()));
    assert_eq!(std::fs::read(scene.path("saved/o")).unwrap(), b"oldest");
    assert_eq!(shell.text(&format!("object get c o - --version {newer}")), "the newer");
    shell.text("object purge c o --keep 1");
    assert_eq!(shell.text("object get c o -"), "oldest");

    let (account, container, object) = names("c", "o");
    let tags = Some([("kind".to_owned(), "cat".to_owned())].into());
    let changes = DescriptionChanges { tags, ..DescriptionChanges::default() };
    let client = shell.store.client(Duration::from_secs(60));
    scene.run(client.set_object_metadata(&account, &container, &object, changes)).unwrap();
    for line in ["object show c o", "object list c --tags"] {
        assert_eq!(shell.json(line)["tags"], json!({"kind": "cat"}));
        shell.assert_prints(line, "kind=cat");
    }

    // The object expires, but its version stays.
    shell.text("object delete c o");
    shell.text(&format!("{make_current} --until 2100-01-01T00:00:00Z"));
    assert_eq!(shell.json("object show c o")["current_until"], 4_102_444_800u64);
    for line in ["object show c o", "object list c --versions"] {
        shell.assert_prints(line, "until 2100-01-01T00:00:00Z");
    }
    assert!(shell.json("object unset c o --delete-at")["current_until"].is_null());
    shell.text("object set c o --delete-at +4s");
    eventually("no version is current", Duration::from_secs(60), || {
        (shell.run("object head c o").code == Some(5)).then_some(())
    });
    assert_eq!(shell.text(&format!("object get c o - --version {older}")), "oldest");
}
