//! `cairn replication`, and replication in `cairn apply` and the health check.

use super::{Site, TIMEOUT};
use crate::harness::{Scene, eventually, names};

#[test]
fn a_failover_and_failback_lose_unsent_changes_only_on_request() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    let declarations = "[account.default.bucket]\n\
                        backup.replica.user = 'mirror'\n\
                        main.replication.to = 'mirror/backup'";
    let apply = format!("apply {}", scene.file("store.toml", declarations.as_bytes()).display());
    site.run(&apply).ok();
    assert!(site.run(&format!("{apply} --json")).lines().is_empty());
    site.put("main", "early", b"sent");
    let verdict = site.run("replication verify main --json").json();
    assert!(verdict["equal"] == true && verdict["versions"] == 1, "{verdict}");
    assert_eq!(site.run("replication status --json").lines().len(), 2);
    site.run("replication start main --to mirror/other").assert_error(6, &["only one target"]);
    site.run("replication verify backup").assert_error(6, &["at its source"]);

    site.run("replication promote backup --drill").ok();
    site.put("backup", "new", b"after the failover");
    site.put("main", "late", b"never sent");
    site.run("replication status main --wait 90s").assert_error_with_notes(1, &["promoted"]);
    site.run("replication verify main").assert_error(1, &["cannot verify"]);
    let health = site.run("cluster health --json").json();
    assert!(health["warnings"].to_string().contains("replication_paused"), "{health}");
    site.run(&apply).assert_error(2, &["as after a failover"]);
    site.run("replication stop main").assert_error(6, &["unsent changes of 1 object"]);
    site.run("replication accept main --user mirror").assert_error_with_notes(6, &["  late\n"]);
    assert_eq!(site.run("replication status main --names --json").json()["name"], "late");

    site.run("replication accept main --user mirror --discard").ok();
    site.run("replication start backup --to mirror/main").ok();
    site.run("replication verify backup").ok();
    let present = ["early", "new", "late"].map(|name| site.get("main", name).is_some());
    assert_eq!(present, [true, true, false]);
}

#[test]
fn mistakes_have_remedies_and_can_be_corrected() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    site.put("main", "object", b"kept");
    site.put("used", "other", b"kept");
    let key_file = scene.path("key.toml");
    let new_key = format!("key create default:mirror --out {}", key_file.display());
    for (line, code, expected) in [
        ("status nothing", 5, "nothing"),
        ("verify main", 5, "no replication rule"),
        ("promote main", 6, "not a replica"),
        ("accept backup --user mirorr", 5, "no user default:mirorr"),
        ("accept Not_S3 --user mirror", 2, "S3 name"),
        ("accept used --user mirror", 6, "--discard"),
        ("start main --to https://b.example", 2, "not a URL"),
        ("start main --to mirorr", 1, "[[s3.remote]]"),
        ("start main --to mirror/used", 1, "cairn replication accept"),
    ] {
        site.run(&format!("replication {line}")).assert_error_with_notes(code, &[expected]);
    }
    site.run(&new_key).assert_error(6, &["key.toml"]);
    assert_eq!(site.run("key list default:mirror --json").lines().len(), 1);
    std::fs::remove_file(&key_file).unwrap();
    site.run(&new_key).ok();
    site.run("replication accept backup --user mirror").ok();
    site.run("replication start main --to mirror/backup").ok();
    site.wait_until_complete("main");
    assert_eq!(site.run("replication stop main --json").json()["role"], "none");
    assert!(site.get("backup", "object").is_some() && site.get("used", "other").is_some());
}

#[test]
fn a_bucket_that_a_switch_has_passed_over_is_fenced_later() {
    let scene = Scene::new();
    let (a, b) = Site::pair(&scene);
    let key_file = scene.path("sites.toml").display().to_string();
    a.run("account create acme").ok();
    a.run("bucket create data -a acme").ok();
    let add_remote = |site: &Site, other: &Site| {
        let url = &other.s3_url;
        site.run(&format!("remote add other {url} --key-file {key_file} --new-key -a acme")).ok();
    };
    add_remote(&b, &a);
    b.run("replication accept --all --from other -a acme").ok();
    add_remote(&a, &b);
    a.run("replication start --all --to other -a acme").ok();
    a.run("replication status --all --wait 90s -a acme").ok();
    a.run("replication switch -a acme").ok();
    a.run("worker set replication --pause 1h").ok();

    // With the secret, the property passes the check of a new bucket, as a request does that began before the switch.
    let secret = transport::Secret::read(&scene.path("a/secret")).unwrap();
    let builder = client::Client::builder().seed(&a.address).access_key(secret.access_key());
    let daemon = builder.connector(secret.connector()).build().unwrap();
    let (account, (_, bucket, object)) = ("acme".parse().unwrap(), names("late", "x"));
    let create = daemon.create_container(&account, &bucket);
    scene.run(create.property(s3::settings::mirror::NEW_REPLICA, "true")).unwrap();
    let put = || scene.run(a.client.put_object(&account, &bucket, &object, Vec::new()));
    put().unwrap();
    a.run("worker set replication --resume").ok();
    let refusal = eventually("the bucket is fenced", TIMEOUT, || put().err());
    assert_eq!(refusal.kind(), client::ErrorKind::Conflict, "{refusal}");
}
