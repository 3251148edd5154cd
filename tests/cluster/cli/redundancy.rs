//! `cairn redundancy` and `cairn object change-policy` on a single server.

use crate::harness::{CHUNKED_BYTES, Scene, TestShell};

#[test]
fn goal_is_planned_set_and_reached_across_a_restart() {
    let scene = Scene::new();
    let start = || TestShell::start_with(&scene, &["--default-policy", "SINGLE"]);
    let (mut server, shell) = start();
    let declarations =
        scene.file("store.toml", b"[account.default.bucket.films]\nstorage_policy = 'SINGLE'");
    let apply = format!("apply {}", declarations.display());
    shell.text(&apply);
    let nothing_to_apply = shell.text(&apply);
    let data = "x".repeat(CHUNKED_BYTES);
    let version = shell.put("films old", &data);

    for (flags, code, words) in [
        ("--host-failures 1", 6, "Possible now: --host-failures 0 --disk-failures 2"),
        ("--disk-failures 2", 6, "--force"),
        ("--include NOTHING", 2, "no policy NOTHING"),
        ("--volume-class slow", 2, "has no volumes"),
        ("--without nowhere", 5, "cairn volume list"),
    ] {
        shell.run(&format!("redundancy set {flags}")).assert_error(code, &[words]);
    }
    shell.with_role("admin").run("redundancy set --yes --force").assert_error(4, &[]);
    for flags in ["--force", "--force --disk-failures 2 --plan", "--disk-failures 2 --plan"] {
        let plan = shell.json(&format!("redundancy set {flags}"));
        assert!(plan["applied"] == false && plan["bytes_to_rewrite"] == CHUNKED_BYTES, "{plan}");
    }
    assert!(shell.run("redundancy set --plan").stderr.contains("only --force sets this goal"));
    shell.run("redundancy show --wait 1m").assert_error(5, &["cairn redundancy set"]);

    assert_eq!(shell.json("worker set reencode --pause 1h")["worker"], "reencode");
    shell.assert_prints("redundancy set --disk-failures 2 --force", "3 data + 2 parity");
    shell.run("redundancy show --wait 1s").assert_error_with_notes(1, &["timed out"]);
    shell.assert_prints("cluster health --wait 1m", "do not survive the loss of 2 disks");
    shell.assert_prints("cluster health", "cairn worker set reencode --resume");

    // Neither the settings nor the declarations bring the old policy back.
    server.stop();
    let (mut server, shell) = start();
    assert_eq!(server.ready()["default_policy"], "STANDARD");
    assert_eq!(shell.text(&apply), nothing_to_apply);
    shell.put("films new", &data);
    assert_eq!(shell.json("object show films new")["policy"], "STANDARD");
    shell.assert_prints("policy list", "replaced by STANDARD");
    shell.run("redundancy set --policy SINGLE").assert_error(2, &["name STANDARD"]);

    let below_goal = shell.store.follow("below_goal");
    shell.store.follow("reencode_stuck").run("worker set reencode").until_healthy();
    below_goal.by_hand("wait while Cairn re-encodes", || ()).until_healthy();
    shell.assert_prints("redundancy show --wait 2m", "But some volumes share a disk");
    shell.run("redundancy set --host-failures 0").assert_error(2, &["reduces redundancy", "--yes"]);
    shell.assert_prints("object explain films old", "any 2 volumes");
    assert!(shell.text(&format!("object get films old - --version {version}")) == data);
}

#[test]
fn one_version_changes_its_policy() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    shell.text("bucket create films --versioning unlimited");
    let [old, _] = ["a", "b"].map(|letter| shell.put("films o", &letter.repeat(CHUNKED_BYTES)));
    shell.run("object change-policy films o NOTHING").assert_error(2, &["no policy NOTHING"]);
    shell.run("object change-policy films missing SINGLE").assert_error(5, &["missing"]);

    let change = format!("object change-policy films o THREECOPIES --version {old}");
    shell.text("worker set reencode --pause 1h");
    shell.assert_prints(&change, "is queued for policy THREECOPIES");
    shell.run(&format!("{change} --wait 1s")).assert_error(1, &["queued"]);
    shell.text("worker set reencode --resume");
    let changed = shell.json(&format!("{change} --wait 2m"));
    assert!(changed["policy"] == "THREECOPIES" && changed["version"] == old, "{changed}");
    shell.assert_prints(&change, "has policy THREECOPIES");
    assert_eq!(shell.json("object show films o")["policy"], "EC42");
}
