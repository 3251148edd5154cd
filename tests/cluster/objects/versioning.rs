//! Versions on the command line: how many are kept, and which one is current.

use crate::harness::{Scene, Shell, eventually, names};
use client::DescriptionChanges;
use serde_json::json;
use std::time::Duration;

#[test]
fn a_container_keeps_the_versions_that_its_setting_says() {
    let scene = Scene::new();
    let (_server, sh) = Shell::start(&scene);
    let setting = |container: &str| {
        let shown = sh.json(&format!("container show {container}"));
        json!([shown["versioning"], shown["keep_newest"], shown["paused"]])
    };
    let five = |names| (0..5).map(|_| sh.put(names, "bytes")).collect::<Vec<_>>();

    sh.text("container create newest --keep-newest 3");
    assert_eq!(setting("newest"), json!(["3", 3, false]));
    let v = five("newest o");
    assert_eq!(sh.versions("newest"), [v[4], v[3], v[2]]);
    sh.text("container set newest --keep-newest 1");
    sh.says("container show newest", "versioning  the newest 1");
    assert_eq!(vec![sh.put("newest o", "bytes")], sh.versions("newest"));

    sh.text("container create c --versioning 3");
    assert_eq!(setting("c"), json!(["3", null, false]));
    let v = five("c o");
    assert_eq!(sh.versions("c").len(), 5);
    sh.text("container purge c");
    assert_eq!(sh.versions("c"), [v[4], v[3], v[2]]);

    sh.text("container set c --versioning paused");
    assert_eq!(setting("c"), json!(["unlimited", null, true]));
    sh.says("container show c", "versioning  paused");
    assert_eq!(sh.json("object show c o")["null_version"], false);
    sh.put("c o", "replaced");
    let null = sh.put("c o", "null");
    sh.text("container purge c");
    assert_eq!(sh.versions("c"), [null, v[4], v[3], v[2]]);
    assert_eq!(sh.json("object show c o")["null_version"], true);
    sh.says("object show c o", "the null version");
    sh.says("object list c --versions", "latest, null");
}

#[test]
fn commands_go_by_the_current_version_where_it_is_not_the_newest() {
    let scene = Scene::new();
    let (_server, sh) = Shell::start(&scene);
    sh.text("container create c --versioning unlimited");
    let (older, newer) = (sh.put("c o", "older"), sh.put("c o", "the newer"));
    sh.run("object make-current c o").refused(2, &["--version"]);
    sh.run("object make-current c o --version 7").refused(5, &[]);
    let make_current = format!("object make-current c o --version {older}");
    assert_eq!(sh.json(&make_current)["latest"], true);
    assert_eq!(sh.json("object list c")["version"], older);
    assert_eq!(sh.json("container show c")["live_bytes"], 5);

    sh.text("object link c o other link");
    sh.text("container snapshot c snapshot");
    for names in ["c o", "other link", "snapshot o"] {
        assert_eq!(sh.text(&format!("object get {names} -")), "older", "{names}");
    }
    sh.text("object truncate c o 3");
    assert_eq!(sh.put("c o --append", "est"), older);
    assert_eq!(sh.json("object set c o -p a=b")["version"], older);
    sh.text(&format!("object save -r c {}", scene.path("saved").display()));
    assert_eq!(std::fs::read(scene.path("saved/o")).unwrap(), b"oldest");
    assert_eq!(sh.text(&format!("object get c o - --version {newer}")), "the newer");
    sh.text("object purge c o --keep 1");
    assert_eq!(sh.text("object get c o -"), "oldest");

    let (account, container, object) = names("c", "o");
    let tags = Some([("kind".to_owned(), "cat".to_owned())].into());
    let changes = DescriptionChanges { tags, ..DescriptionChanges::default() };
    let client = sh.store.client(Duration::from_secs(60));
    scene.run(client.describe_object(&account, &container, &object, changes)).unwrap();
    for line in ["object show c o", "object list c --tags"] {
        assert_eq!(sh.json(line)["tags"], json!({"kind": "cat"}));
        sh.says(line, "kind=cat");
    }

    // The object ends, and its version stays.
    sh.text("object delete c o");
    sh.text(&format!("{make_current} --until 2100-01-01T00:00:00Z"));
    assert_eq!(sh.json("object show c o")["current_until"], 4_102_444_800u64);
    for line in ["object show c o", "object list c --versions"] {
        sh.says(line, "until 2100-01-01T00:00:00Z");
    }
    assert!(sh.json("object unset c o --delete-at")["current_until"].is_null());
    sh.text("object set c o --delete-at +4s");
    eventually("no version is current", Duration::from_secs(60), || {
        (sh.run("object head c o").code == Some(5)).then_some(())
    });
    assert_eq!(sh.text(&format!("object get c o - --version {older}")), "oldest");
}
