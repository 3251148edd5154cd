//! Object lock: no native path removes or changes a locked version.

use crate::harness::{Scene, Shell, eventually, names};
use client::{Error, Version, Which};
use serde_json::json;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

const GOVERNANCE: &str = "--retention-mode governance --retain-until 2100-01-01T00:00:00Z";
const COMPLIANCE: &str = "--retention-mode compliance --retain-until 2100-01-01T00:00:00Z";

#[test]
fn a_locked_version_survives_every_path_of_removal() {
    let scene = Scene::new();
    let (_server, sh) = Shell::start(&scene);
    let client = sh.store.client(PATIENCE);
    let more = scene.file("more", b"more");
    sh.text("container create c --lock");
    // Each object has the name by which refusals tell its lock.
    let locks = [("compliance", COMPLIANCE), ("governance", GOVERNANCE), ("hold", "--legal-hold")];
    let locked = locks.map(|(name, lock)| (name, sh.put(&format!("c {name} {lock}"), "locked")));
    let versions = locked.map(|(_, version)| version);

    for (name, version) in locked {
        let before = sh.json(&format!("object show c {name}"));
        for line in [
            format!("delete c {name} --version {version}"),
            format!("drain c {name}"),
            format!("truncate c {name} 1"),
            format!("put c {name} {} --append", more.display()),
            format!("set c {name} -p a=b"),
            format!("set c {name} --mime-type a/b"),
        ] {
            let answer = sh.run(&format!("object {line}"));
            answer.refused(4, &[]);
            assert!(answer.error.matches(name).count() >= 2, "{line}: {}", answer.error);
            assert!(!answer.error.contains("credentials"), "{line}: {}", answer.error);
        }
        assert_eq!(sh.json(&format!("object show c {name}")), before);
        sh.text(&format!("object set c {name} --delete-at +4s"));
    }
    sh.put("c unlocked --delete-at +4s", "expires after the others are due");
    eventually("only it has expired", PATIENCE, || (sh.versions("c") == versions).then_some(()));
    sh.says("object show c hold", "not before its lock ends");

    let (account, container, _) = names("c", "o");
    let all = locked.into_iter().chain([("unlocked", sh.put("c unlocked", "free"))]);
    let all = all.map(|(name, version)| (names("c", name).2, Which::Number(Version(version))));
    let outcomes = scene.run(client.remove_objects(&account, &container, all)).unwrap();
    assert!(outcomes[..3].iter().all(|o| matches!(o, Err(Error::Denied(_)))), "{outcomes:?}");
    assert_eq!(sh.versions("c"), versions);

    for versioning in ["suspended", "disabled", "paused"] {
        sh.run(&format!("container set c --versioning {versioning}")).refused(6, &["lock"]);
    }
    sh.run("container unset c --versioning").refused(6, &["lock"]);
    sh.text("container set c --keep-newest 1");
    for (name, _) in locked.iter().chain(&locked) {
        sh.put(&format!("c {name}"), "above");
    }
    assert_eq!(sh.versions("c").len(), 6);
    assert_eq!(sh.json("container purge c --keep 1")["versions"], 0);
    assert_eq!(sh.json("object purge c hold --keep 1")["versions"], 0);
    sh.text("object delete c compliance hold");
    assert_eq!(sh.json("container flush c")["locked"], 3);
    sh.text("container purge c --markers-older-than 0s");
    sh.put("c unlocked", "behind the locked ones");
    sh.says("container flush c --fast", "3 locked versions stayed");
    assert_eq!(sh.text("object list c"), "");
    sh.run("container delete c").refused(6, &["not empty"]);
    assert_eq!(sh.versions("c"), versions);
    for (name, version) in locked {
        assert_eq!(sh.text(&format!("object get c {name} - --version {version}")), "locked");
    }

    sh.text(&format!("object unlock c hold --version {} --legal-hold", versions[2]));
    eventually("the released version expires", PATIENCE, || {
        (sh.versions("c") == versions[..2]).then_some(())
    });
}

#[test]
fn writers_lock_and_only_admins_bypass_governance() {
    let scene = Scene::new();
    let (_server, operator) = Shell::start(&scene);
    operator.text("container create c --versioning unlimited");
    let [admin, writer, reader] = ["admin", "writer", "reader"].map(|r| operator.with_role(r));
    writer.run("container set c --lock").refused(4, &[]);
    writer.run("container create d --lock").refused(4, &[]);
    admin.text("container set c --lock");
    let bypass = |version| format!("object delete c o --version {version} --bypass-governance");
    let shorten = "object lock c o --retention-mode governance --retain-until +1h";

    let version = writer.put("c o", "bytes");
    reader.run("object lock c o --legal-hold").refused(4, &[]);
    writer.text(&format!("object lock c o {GOVERNANCE}"));
    writer.run(&bypass(version)).refused(4, &[]);
    for line in [shorten, "object unlock c o --retention"] {
        admin.run(line).refused(4, &["governance"]);
        writer.run(&format!("{line} --bypass-governance")).refused(4, &[]);
        admin.text(&format!("{line} --bypass-governance"));
    }
    assert!(reader.json("object show c o")["lock"].is_null());
    let lock =
        json!({"retention": {"mode": "governance", "until": 4_102_444_800u64}, "hold": true});
    assert_eq!(writer.json(&format!("object lock c o {GOVERNANCE} --legal-hold"))["lock"], lock);
    reader.says("object list c --versions", "governance until 2100-01-01T00:00:00Z, legal hold");
    admin.run(&bypass(version)).refused(4, &["hold"]);
    writer.run("object unlock c o --legal-hold").refused(4, &[]);
    admin.text("object unlock c o --legal-hold");
    admin.run("object delete c o --bypass-governance").refused(2, &["--version"]);
    admin.text(&bypass(version));
    admin.run(&bypass(version)).refused(5, &["no version"]);

    let version = writer.put(&format!("c o {COMPLIANCE}"), "bytes");
    operator.run(&bypass(version)).refused(4, &["compliance"]);
    operator.run(&format!("{shorten} --bypass-governance")).refused(4, &["compliance"]);
    writer.text("object lock c o --retention-mode compliance --retain-until 2101-01-01T00:00:00Z");
    reader.says("object show c o", "lock        compliance until 2101-01-01T00:00:00Z");
}

#[test]
fn new_versions_get_the_default_retention_of_their_container() {
    let scene = Scene::new();
    let (_server, sh) = Shell::start(&scene);
    let default = "--lock --retention-mode governance --retention-days";
    sh.run(&format!("container create c {default} 0")).refused(2, &["1 day"]);
    sh.run("container create c --lock --versioning paused").refused(2, &["keeps versions"]);
    let note = sh.run(&format!("container create c {default} 2")).ok().error;
    assert!(note.contains("ends retentions early"), "{note}");
    let lock = json!({"default": {"mode": "governance", "period": {"days": 2}}});
    assert_eq!(sh.json("container create c --lock")["created"], false);
    assert_eq!(sh.json("container set c --lock")["lock"], lock);
    sh.says("container show c", "by default governance for 2 days");

    sh.put("plain o", "bytes");
    sh.run("container create plain --lock").refused(6, &["container set --lock"]);
    sh.run("container set plain --lock").refused(6, &["versions"]);
    sh.run("object lock plain o --legal-hold").refused(2, &["lock"]);
    sh.run("object link plain o plain l --legal-hold").refused(2, &["lock"]);
    assert!(sh.json("container unset plain --retention")["lock"].is_null());

    // A tree goes up again although the new time of its file cannot be noted.
    let tree = scene.path("tree");
    std::fs::create_dir(&tree).unwrap();
    let file = std::fs::File::create(tree.join("file")).unwrap();
    let put_tree = format!("object put -r c {}", tree.display());
    sh.run(&format!("{put_tree} --legal-hold")).refused(2, &["default retention"]);
    sh.text(&put_tree);
    file.set_modified(std::time::UNIX_EPOCH).unwrap();
    sh.text(&put_tree);
    assert_eq!(sh.versions("c").len(), 1);

    sh.text("object link plain o c link");
    for name in ["file", "link"] {
        let shown = sh.json(&format!("object show c {name}"));
        let until = shown["lock"]["retention"]["until"].as_u64().unwrap();
        let created = shown["created"].as_u64().unwrap() / 1_000_000;
        assert!(until.abs_diff(created + 2 * 86_400) <= 1, "{shown}");
    }
    sh.text(&format!("object link plain o c own {COMPLIANCE}"));
    sh.says("object show c own", "compliance until 2100");
    sh.text("object link c own plain copy");
    assert_eq!(sh.json("container unset c --retention")["lock"], json!({"default": null}));
    sh.put("c later", "bytes");
    for names in ["plain copy", "c later"] {
        assert!(sh.json(&format!("object show {names}"))["lock"].is_null(), "{names}");
    }
    sh.text("container set plain --keep-newest 2 --lock --retention-mode compliance --retention-years 1");
    sh.says("container show plain", "by default compliance for 1 year");
}
