//! `cairn apply`, and the declarations at a daemon's start.

use crate::harness::{
    CliOutput, Daemon, Scene, Store, eventually, get, names, program, request, server_arguments,
    tested_binary,
};
use operator::ClientExt;
use serde_json::Value;
use std::{
    fs::File,
    path::Path,
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

const TIMEOUT: Duration = Duration::from_secs(60);

const ACCESS_KEY: &str = "CAIRN_S3_ACCESS_KEY";
const SECRET_KEY: &str = "CAIRN_S3_SECRET_KEY";
const BUCKETS: &str = "CAIRN_S3_BUCKETS";

const DECLARATIONS: &str = r#"
[account.acme]
quota = "1GiB"
max_objects = 1000

[account.acme.bucket.logs]
lock = { mode = "governance", days = 1 }
quota = "10MB"
max_objects = 10
storage_policy = "EC22"
expire_days = 90
encryption = true
public = true
tags = { team = "data" }

[account.acme.user.loki]
base_role = "writer"
password = { file = "password" }
keys.LOKI1 = { secret = { file = "secret" } }
keys.LOKI2 = { secret = { file = "secret" }, enabled = false }
"#;

fn cairn(variables: &[(&str, &str)]) -> Command {
    let mut command = program(Path::new(tested_binary()));
    command.envs(variables.iter().copied());
    command
}

fn spawn_server(scene: &Scene, variables: &[(&str, &str)]) -> Daemon {
    scene.daemon_with_command(
        cairn(variables),
        "server",
        &server_arguments(scene, &scene.path("data")),
    )
}

fn start(scene: &Scene, variables: &[(&str, &str)]) -> (Daemon, Store) {
    let mut server = spawn_server(scene, variables);
    let credentials = server.ready()["credentials"].as_str().unwrap().into();
    (server, Store { credentials })
}

/// Writes a file of declarations and the secret beside it, and returns the file's path.
fn declare(scene: &Scene, text: &str) -> String {
    scene.file("secret", b"first-secret\n");
    scene.file("password", b"a password\n");
    scene.file("store.toml", text.as_bytes()).display().to_string()
}

fn plan(store: &Store, file: &str) -> Vec<Value> {
    store.cli(&["apply", file, "--plan", "--json"]).lines()
}

fn address(daemon: &mut Daemon, listener: &str) -> String {
    daemon.ready()[listener].as_str().unwrap().split('/').nth(2).unwrap().to_owned()
}

/// The status of a signed S3 GET.
fn signed_get(daemon: &mut Daemon, id: &str, secret: &str, path: &str) -> u16 {
    let address = address(daemon, "s3");
    let (origin, now) = (format!("http://{address}"), UNIX_EPOCH.elapsed().unwrap().as_secs());
    let (id, secret) = (id.parse().unwrap(), secret.parse().unwrap());
    let url = s3::signature::presign((&origin, path), (&id, &secret), now, 600).unwrap();
    get(&address, &url[origin.len()..]).0
}

fn console_accepts(server: &mut Daemon, user: &str, key: &str) -> bool {
    let (address, form) = (address(server, "console"), format!("user={user}&key={key}"));
    let post = format!(
        "POST /login HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\nsec-fetch-site: same-origin\r\n\
         content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{form}",
        form.len()
    );
    request(&address, post.as_bytes()).starts_with(b"HTTP/1.1 303")
}

fn put_object(scene: &Scene, store: &Store, bucket: &str) {
    store
        .cli(&[
            "object",
            "put",
            "--create-bucket",
            bucket,
            "a",
            scene.file("a", b"hello").to_str().unwrap(),
        ])
        .ok();
}

#[test]
fn variables_hold_at_every_start_and_revoke_what_they_replace() {
    let scene = Scene::new();
    let first = [
        (ACCESS_KEY, "minioadmin"),
        (SECRET_KEY, "minioadmin"),
        (BUCKETS, "uploads,assets:public"),
    ];
    let (mut server, store) = start(&scene, &first);
    assert_eq!(signed_get(&mut server, "minioadmin", "minioadmin", "/uploads"), 200);
    assert!(console_accepts(&mut server, "minioadmin", "minioadmin"));
    put_object(&scene, &store, "assets");
    let s3 = address(&mut server, "s3");
    assert_eq!(
        ["/assets/a", "/assets", "/uploads/a"].map(|path| get(&s3, path).0),
        [200, 403, 403]
    );
    store
        .cli(&[
            "key",
            "create",
            "default:s3-admin",
            "--access-key=EXTRA",
            "--secret-key=extra-secret",
        ])
        .ok();
    assert!(!console_accepts(&mut server, "EXTRA", "extra-secret"));
    server.stop();

    let (mut server, _) = start(&scene, &first);
    assert!(!server.log_since_start().contains("declaration"));
    server.stop();

    let (mut server, _) =
        start(&scene, &[first[0], (SECRET_KEY, "second-secret"), (BUCKETS, "assets")]);
    assert_eq!(signed_get(&mut server, "minioadmin", "minioadmin", "/uploads"), 403);
    assert_eq!(signed_get(&mut server, "minioadmin", "second-secret", "/uploads"), 200);
    assert_eq!(signed_get(&mut server, "EXTRA", "extra-secret", "/uploads"), 200);
    assert!(!console_accepts(&mut server, "minioadmin", "minioadmin"));
    assert_eq!(get(&address(&mut server, "s3"), "/assets/a").0, 403);
    server.stop();

    // The key is replaced although the file cannot be applied.
    let file = declare(&scene, "[account.other.bucket.assets]");
    let (mut server, _) = start(
        &scene,
        &[(ACCESS_KEY, "app"), (SECRET_KEY, "second-secret"), ("CAIRN_APPLY", &file)],
    );
    assert!(server.log().contains("store.toml:1: account default has a bucket named assets"));
    assert_eq!(signed_get(&mut server, "minioadmin", "second-secret", "/assets/a"), 403);
    assert_eq!(signed_get(&mut server, "app", "second-secret", "/assets/a"), 200);
    assert!(!server.log().contains("second-secret"));
}

#[test]
fn second_run_writes_no_log_entry() {
    let scene = Scene::new();
    let file = declare(&scene, DECLARATIONS);
    let (mut server, store) = start(&scene, &[("CAIRN_APPLY", &file)]);
    assert_eq!(
        ["LOKI1", "LOKI2"].map(|id| signed_get(&mut server, id, "first-secret", "/logs")),
        [200, 403]
    );
    let client = store.client(TIMEOUT);
    let applied = || {
        let node = scene.run(client.cluster().status()).unwrap().remove(0).status.unwrap();
        node.replicas.iter().map(|replica| replica.applied).collect::<Vec<_>>()
    };
    // Background workers write too, but not during every run.
    eventually("a run leaves all logs as they are", TIMEOUT, || {
        let before = applied();
        assert_eq!(store.cli(&["apply", &file]).ok().stdout, b"no changes\n");
        (applied() == before).then_some(())
    });
}

#[test]
fn run_that_stops_after_any_step_is_completed_by_the_next() {
    let scene = Scene::new();
    let (_server, store) = start(&scene, &[]);
    // Creating a bucket takes several writes. This one stopped after the first.
    let ((account, reserved, _), client) = (names("reserved", "a"), store.client(TIMEOUT));
    scene.run(client.create_account(&account)).unwrap();
    scene.run(client.buckets().claim(&account, &reserved, None)).unwrap();
    store.cli(&["bucket", "create", "existing"]).ok();
    let partial = "account.default.bucket = { reserved = {}, existing = {} }";
    let removals = "[account.acme]\nquota = false\nuser.loki = { base_role = 'reader', keys.LOKI1.absent = true }\n\
                    bucket.logs = { public = false, expire_days = false, quota = false, storage_policy = false }";
    for (text, count) in [
        (DECLARATIONS, 17),
        (partial, 1),
        (removals, 7),
        ("account.acme.user.loki.absent = true", 1),
    ] {
        let file = declare(&scene, text);
        let steps = plan(&store, &file);
        assert_eq!(steps.len(), count, "{steps:?}");
        for done in 1..=count {
            // The command exits when it fails to print its first step.
            let mut command = cairn(&[]);
            command.args(["apply", &file, "--credentials"]).arg(&store.credentials);
            command.stdout(File::options().write(true).open("/dev/full").unwrap());
            assert_eq!(command.output().unwrap().status.code(), Some(1));
            assert_eq!(plan(&store, &file), steps[done..]);
        }
    }
}

#[test]
fn concurrent_runs_succeed_and_never_recreate_a_key() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &[]);
    let file = declare(&scene, DECLARATIONS);
    let run_concurrently = || {
        for child in [(); 5].map(|()| store.spawn(&["apply", &file, "--timeout", "60s"])) {
            CliOutput::finish(child).ok();
        }
        assert!(plan(&store, &file).is_empty());
        store.cli(&["key", "list", "--json"]).lines()
    };
    let keys = run_concurrently();
    scene.file("secret", b"second-secret");
    assert_eq!(run_concurrently(), keys, "the creation times are the same");
    let statuses = ["first-secret", "second-secret"]
        .map(|secret| signed_get(&mut server, "LOKI1", secret, "/logs"));
    assert_eq!(statuses, [403, 200]);
}

#[test]
fn gateways_that_start_together_all_apply_the_variables() {
    let scene = Scene::new();
    let (mut server, _) = start(&scene, &[(ACCESS_KEY, "old"), (SECRET_KEY, "first-secret")]);
    let arguments = [
        "gateway".to_owned(),
        "--listen=127.0.0.1:0".to_owned(),
        "--admin-listen=127.0.0.1:0".to_owned(),
        format!("--meta={}", server.ready()["address"].as_str().unwrap()),
        format!("--secret={}", scene.path("data/secret").display()),
    ];
    let variables =
        [(ACCESS_KEY, "new"), (SECRET_KEY, "second-secret"), (BUCKETS, "one,two:public")];
    for mut gateway in
        ["a", "b", "c"].map(|name| scene.daemon_with_command(cairn(&variables), name, &arguments))
    {
        assert_eq!(signed_get(&mut gateway, "new", "second-secret", "/two"), 200);
        assert_eq!(signed_get(&mut gateway, "old", "first-secret", "/two"), 403);
        assert!(!gateway.log().contains("cannot apply"));
    }
}

#[test]
fn expiry_of_existing_objects_needs_a_confirmation() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &[(BUCKETS, "logs")]);
    put_object(&scene, &store, "logs");
    let file = declare(&scene, "[account.default.bucket.logs]\nexpire_days = 1\nquota = '1GB'");
    store.cli(&["apply", &file]).assert_error(2, &["store.toml:1", "--confirm logs"]);
    store.cli(&["apply", &file, "--confirm", "log"]).assert_error(2, &["no such bucket"]);
    assert_eq!(plan(&store, &file).len(), 2);
    server.stop();

    let (server, store) = start(&scene, &[("CAIRN_APPLY", &file)]);
    assert!(server.log().contains("--confirm logs"));
    assert!(matches!(&plan(&store, &file)[..], [step] if step["needs_confirmation"] == true));
    store.cli(&["apply", &file, "--confirm", "logs"]).ok();
    assert!(plan(&store, &file).is_empty());
}

#[test]
fn bad_input_is_named_and_changes_nothing() {
    let scene = Scene::new();
    let file = declare(&scene, "[account.acme]\nqouta = 1");
    for (variable, expected) in [
        (("CAIRN_APPLY", file.as_str()), "store.toml:2: unknown field `qouta`"),
        ((SECRET_KEY, ""), "CAIRN_S3_SECRET_KEY: the variable is empty"),
        ((BUCKETS, "good,Not_Good"), "CAIRN_S3_BUCKETS: bucket"),
    ] {
        let exit = spawn_server(&scene, &[variable]).exited();
        assert!(exit.code == Some(2) && exit.log.contains(expected), "{exit:?}");
        assert!(!scene.path("data").exists());
    }
    declare(&scene, "account.acme.bucket.logs.storage_policy = 'NOPE'");
    let exit = spawn_server(&scene, &[("CAIRN_APPLY", &file)]).exited();
    assert!(exit.code == Some(2) && exit.log.contains("no storage policy NOPE"), "{exit:?}");

    let (server, store) = start(&scene, &[("MINIO_ROOT_USER", "minioadmin")]);
    assert!(server.log().contains("MINIO_ROOT_USER is ignored: set CAIRN_S3_ACCESS_KEY"));
    for line in ["qouta = 1", "bucket.Not_Good = {}", "user.u.password = 'literal'", "user.u = {}"]
    {
        declare(&scene, &format!("[account.acme]\n{line}"));
        store.cli(&["apply", &file]).assert_error(2, &["store.toml:2: "]);
    }
    assert_eq!(store.cli(&["account", "show", "acme"]).code, Some(5));
    declare(&scene, "");
    assert!(store.cli(&["apply", &file]).ok().stderr.contains("declares nothing"));
    declare(&scene, "account.acme.bucket.logs.storage_policy = 'EC63'");
    let notes = store.cli(&["apply", &file, "--plan"]).ok().stderr;
    assert!(notes.contains("EC63 cannot be written: it needs 9 volumes"), "{notes}");
}

#[test]
fn only_operators_compare_and_replace_secret_keys() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &[(ACCESS_KEY, "app"), (SECRET_KEY, "first-secret")]);
    store.cli(&["user", "set", "default:s3-admin", "--password", "its-password"]).ok();
    let (user, password) = ("default:s3-admin".parse().unwrap(), "its-password".parse().unwrap());
    let addresses = [server.ready()["address"].as_str().unwrap().to_owned()];
    let credentials = client::Credentials::new(&addresses, &user, &password);
    let keys = client::Client::builder().credentials(&credentials).build().unwrap().access_keys();
    let (id, secret) =
        (scene.run(keys.list(None)).unwrap().remove(0).id, "first-secret".parse().unwrap());
    assert!(matches!(scene.run(keys.has_secret_key(&id, &secret)), Err(client::Error::Denied(_))));
    assert!(matches!(
        scene.run(keys.set_secret_key(&user, &id, &secret)),
        Err(client::Error::Denied(_))
    ));
}

#[test]
fn a_first_start_logs_only_audit_lines_and_a_later_one_each_change() {
    let scene = Scene::new();
    let variables =
        |buckets| [(ACCESS_KEY, "app"), (SECRET_KEY, "change-me-now"), (BUCKETS, buckets)];
    let (mut server, _) = start(&scene, &variables("films"));
    let log = server.log();
    let lines = Vec::from_iter(log.lines().filter(|line| line.contains(" INFO ")));
    assert!(lines.len() <= 4, "{log}");
    assert!(lines.iter().all(|line| line.contains(" audit: ")), "{log}");
    server.stop();

    let (server, _) = start(&scene, &variables("films,songs"));
    let log = server.log_since_start();
    assert!(log.contains("applied a declaration: + bucket default/songs"), "{log}");
}
