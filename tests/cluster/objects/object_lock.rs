//! Object lock: no native path removes or changes a locked version.

use crate::harness::{Scene, TestShell, eventually, names};
use client::{Error, Version, Which};
use serde_json::json;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

const GOVERNANCE: &str = "--retention-mode governance --retain-until 2100-01-01T00:00:00Z";
const COMPLIANCE: &str = "--retention-mode compliance --retain-until 2100-01-01T00:00:00Z";

#[test]
fn a_locked_version_survives_every_path_of_removal() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let client = shell.store.client(TIMEOUT);
    let more = scene.file("more", b"more");
    shell.text("container create c --lock");
    // Each object is named after the word that error messages use for its lock.
    let locks = [("compliance", COMPLIANCE), ("governance", GOVERNANCE), ("hold", "--legal-hold")];
    let locked = locks.map(|(name, lock)| (name, shell.put(&format!("c {name} {lock}"), "locked")));
    let versions = locked.map(|(_, version)| version);

    for (name, version) in locked {
        let before = shell.json(&format!("object show c {name}"));
        for line in [
            format!("delete c {name} --version {version}"),
            format!("drain c {name}"),
            format!("truncate c {name} 1"),
            format!("put c {name} {} --append", more.display()),
            format!("set c {name} -p a=b"),
            format!("set c {name} --mime-type a/b"),
        ] {
            let output = shell.run(&format!("object {line}"));
            output.assert_error(4, &[]);
            assert!(output.stderr.matches(name).count() >= 2, "{line}: {}", output.stderr);
            assert!(!output.stderr.contains("credentials"), "{line}: {}", output.stderr);
        }
        assert_eq!(shell.json(&format!("object show c {name}")), before);
        shell.text(&format!("object set c {name} --delete-at +4s"));
    }
    shell.put("c unlocked --delete-at +4s", "expires after the others are due");
    eventually("the unlocked object has expired", TIMEOUT, || {
        let left = shell.versions("c");
        (left.len() <= versions.len()).then(|| assert_eq!(left, versions))
    });
    shell.assert_prints("object show c hold", "not before its lock expires");

    let (account, container, _) = names("c", "o");
    let targets = locked.into_iter().chain([("unlocked", shell.put("c unlocked", "free"))]);
    let targets =
        targets.map(|(name, version)| (names("c", name).2, Which::Number(Version(version))));
    let outcomes = scene.run(client.remove_objects(&account, &container, targets)).unwrap();
    assert!(outcomes[..3].iter().all(|o| matches!(o, Err(Error::Denied(_)))), "{outcomes:?}");
    assert_eq!(shell.versions("c"), versions);

    for versioning in ["off", "disabled", "paused"] {
        shell.run(&format!("container set c --versioning {versioning}")).assert_error(6, &["lock"]);
    }
    shell.run("container unset c --versioning").assert_error(6, &["lock"]);
    shell.text("container set c --keep-newest 1");
    for (name, _) in locked.iter().chain(&locked) {
        shell.put(&format!("c {name}"), "above");
    }
    assert_eq!(shell.versions("c").len(), 6);
    assert_eq!(shell.json("container purge c --keep 1")["versions"], 0);
    assert_eq!(shell.json("object purge c hold --keep 1")["versions"], 0);
    shell.text("object delete c compliance hold");
    assert_eq!(shell.json("container flush c")["locked"], 3);
    shell.text("container purge c --markers-older-than 0s");
    shell.put("c unlocked", "behind the locked ones");
    shell.assert_prints("container flush c", "added 1 delete marker and removed 0 versions");
    shell.assert_prints("container flush c --all-versions", "kept 3 locked versions");
    assert_eq!(shell.text("object list c"), "");
    shell.run("container delete c").assert_error(6, &["not empty"]);
    assert_eq!(shell.versions("c"), versions);
    for (name, version) in locked {
        assert_eq!(shell.text(&format!("object get c {name} - --version {version}")), "locked");
    }

    shell.text(&format!("object unlock c hold --version {} --legal-hold", versions[2]));
    eventually("the released version expires", TIMEOUT, || {
        let left = shell.versions("c");
        (left != versions).then(|| assert_eq!(left, versions[..2]))
    });
}

#[test]
fn writers_lock_and_only_admins_bypass_governance() {
    let scene = Scene::new();
    let (_server, operator) = TestShell::start(&scene);
    operator.text("container create c --versioning unlimited");
    let [admin, writer, reader] = ["admin", "writer", "reader"].map(|r| operator.with_role(r));
    writer.run("container set c --lock").assert_error(4, &[]);
    writer.run("container create d --lock").assert_error(4, &[]);
    admin.text("container set c --lock");
    let bypass = |version| format!("object delete c o --version {version} --bypass-governance");
    let shorten = "object lock c o --retention-mode governance --retain-until +1h";

    let version = writer.put("c o", "bytes");
    reader.run("object lock c o --legal-hold").assert_error(4, &[]);
    writer.text(&format!("object lock c o {GOVERNANCE}"));
    writer.run(&bypass(version)).assert_error(4, &[]);
    for line in [shorten, "object unlock c o --retention"] {
        admin.run(line).assert_error(4, &["governance"]);
        writer.run(&format!("{line} --bypass-governance")).assert_error(4, &[]);
        admin.text(&format!("{line} --bypass-governance"));
    }
    assert!(reader.json("object show c o")["lock"].is_null());
    let lock =
        json!({"retention": {"mode": "governance", "until": 4_102_444_800u64}, "hold": true});
    assert_eq!(writer.json(&format!("object lock c o {GOVERNANCE} --legal-hold"))["lock"], lock);
    reader.assert_prints(
        "object list c --versions",
        "governance until 2100-01-01T00:00:00Z, legal hold",
    );
    admin.run(&bypass(version)).assert_error(4, &["hold"]);
    writer.run("object unlock c o --legal-hold").assert_error(4, &[]);
    admin.text("object unlock c o --legal-hold");
    admin.run("object delete c o --bypass-governance").assert_error(2, &["--version"]);
    admin.text(&bypass(version));
    admin.run(&bypass(version)).assert_error(5, &["no version"]);

    let version = writer.put(&format!("c o {COMPLIANCE}"), "bytes");
    operator.run(&bypass(version)).assert_error(4, &["compliance"]);
    operator.run(&format!("{shorten} --bypass-governance")).assert_error(4, &["compliance"]);
    writer.text("object lock c o --retention-mode compliance --retain-until 2101-01-01T00:00:00Z");
    reader.assert_prints("object show c o", "lock        compliance until 2101-01-01T00:00:00Z");
}

#[test]
fn new_versions_get_the_default_retention_of_their_container() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let default = "--lock --retention-mode governance --retention-days";
    shell.run(&format!("container create c {default} 0")).assert_error(2, &["1 day"]);
    shell
        .run("container create c --lock --versioning paused")
        .assert_error(2, &["must keep versions"]);
    let note = shell.run(&format!("container create c {default} 2")).ok().stderr;
    assert!(note.contains("--confirm-clock"), "{note}");
    let lock = json!({"default": {"mode": "governance", "period": {"days": 2}}});
    assert_eq!(shell.json("container create c --lock")["created"], false);
    assert_eq!(shell.json("container set c --lock")["lock"], lock);
    shell.assert_prints("container show c", "by default governance for 2 days");

    shell.put("plain o", "bytes");
    shell
        .run("container create plain --lock")
        .assert_error(6, &["bucket set plain -a default --lock"]);
    shell.run("container set plain --lock").assert_error(6, &["versions"]);
    shell.run("object lock plain o --legal-hold").assert_error(2, &["lock"]);
    shell.run("object link plain o plain l --legal-hold").assert_error(2, &["lock"]);
    assert!(shell.json("container unset plain --retention")["lock"].is_null());

    // A second recursive upload succeeds, although the file's new mtime cannot be stored on the locked version.
    let tree = scene.path("tree");
    std::fs::create_dir(&tree).unwrap();
    let file = std::fs::File::create(tree.join("file")).unwrap();
    let put_tree = format!("object put -r c {}", tree.display());
    shell.run(&format!("{put_tree} --legal-hold")).assert_error(2, &["default retention"]);
    shell.text(&put_tree);
    file.set_modified(std::time::UNIX_EPOCH).unwrap();
    shell.text(&put_tree);
    assert_eq!(shell.versions("c").len(), 1);

    shell.text("object link plain o c link");
    for name in ["file", "link"] {
        let object_info = shell.json(&format!("object show c {name}"));
        let until = object_info["lock"]["retention"]["until"].as_u64().unwrap();
        let created = object_info["created"].as_u64().unwrap() / 1_000_000;
        assert!(until.abs_diff(created + 2 * 86_400) <= 1, "{object_info}");
    }
    shell.text(&format!("object link plain o c own {COMPLIANCE}"));
    shell.assert_prints("object show c own", "compliance until 2100");
    shell.text("object link c own plain copy");
    assert_eq!(shell.json("container unset c --retention")["lock"], json!({"default": null}));
    shell.put("c later", "bytes");
    for names in ["plain copy", "c later"] {
        assert!(shell.json(&format!("object show {names}"))["lock"].is_null(), "{names}");
    }
    shell.text("container set plain --keep-newest 2 --lock --retention-mode compliance --retention-years 1");
    shell.assert_prints("container show plain", "by default compliance for 1 year");
}
