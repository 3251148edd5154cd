//! The effects, output and exit codes of commands. `errors` covers invalid requests.

use crate::harness::{
    CHUNKED_BYTES, CliOutput, Daemon, DaemonId, Scene, Store, TestCluster, eventually,
    seeded_bytes, server_arguments,
};
use std::{
    path::Path,
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(40);

fn start_server(scene: &Scene) -> (Daemon, Store) {
    let mut server = scene.daemon("server", &server_arguments(scene, &scene.path("data")));
    let ready = server.ready();
    (server, Store { credentials: ready["credentials"].as_str().unwrap().into() })
}

#[test]
fn delete_continues_after_one_name_fails() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let file = scene.file("file", b"some bytes");
    let put = |object: &str| {
        store.cli(&["object", "put", "--create-bucket", "c", object, file.to_str().unwrap()]).ok();
    };
    put("a");
    put("b");
    let output = store.cli(&["object", "delete", "c", "a", "missing", "b", "gone"]);
    output.assert_error_with_notes(5, &["missing", "gone"]);
    assert_eq!(String::from_utf8(output.stdout).unwrap().lines().count(), 2);
    assert!(store.cli(&["object", "list", "c"]).ok().stdout.is_empty());
    put("a");
    let output = store.cli(&["object", "delete", "c", "missing", "a", "--json"]);
    let error: serde_json::Value = serde_json::from_str(output.stderr.trim()).unwrap();
    assert_eq!((output.code, &error["error"]["kind"]), (Some(5), &"not_found".into()));
    // An invalid name or a missing container is reported once, not for each object.
    store.cli(&["object", "delete", "c", "", "a"]).assert_error(2, &["empty"]);
    store.cli(&["object", "delete", "nowhere", "a", "b"]).assert_error(5, &["nowhere"]);

    put("a");
    store.cli(&["container", "create", "empty"]).ok();
    let output = store.cli(&["container", "delete", "c", "nowhere", "empty"]);
    output.assert_error_with_notes(1, &["not empty", "nowhere"]);
    store.cli(&["container", "show", "empty"]).assert_error(5, &["empty"]);
    store.cli(&["account", "create", "empty"]).ok();
    let output = store.cli(&["account", "delete", "default", "nobody", "empty"]);
    output.assert_error_with_notes(1, &["default", "nobody"]);
    store.cli(&["account", "show", "empty"]).assert_error(5, &["empty"]);
}

#[test]
fn account_quota_accepts_units() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let run = |line: &str| store.cli(&line.split(' ').collect::<Vec<_>>());
    let quota = || run("account show beta --json").json()["properties"]["quota-bytes"].clone();
    let show_output = || String::from_utf8(run("account show beta").ok().stdout).unwrap();
    run("account set beta --quota 1KiB").assert_error(5, &["beta", "cairn account create"]);
    run("account create beta --quota 1KiB").ok();
    run("account create beta --quota 1KiB").ok();
    run("account create beta --quota 2KiB")
        .assert_error(6, &["cairn account set beta --quota 2048"]);
    assert_eq!(quota(), "1024");
    run("account set beta -p quota-bytes=1.5TiB").assert_error(2, &["--quota"]);
    run("account set beta -p quota-bytes=1 --quota 2").assert_error(2, &["twice"]);
    run("account set beta --quota 1.5TiB").ok();
    assert_eq!(quota(), "1649267441664");
    assert!(show_output().contains("quota       1.5"));
    run("account unset beta --quota").ok();
    assert!(show_output().contains("quota       none"));
}

#[test]
fn messages_identify_the_error_and_report_the_tolerance() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let file = scene.file("file", &seeded_bytes(1, CHUNKED_BYTES));
    let file_path = file.to_str().unwrap();
    store.cli(&["object", "put", "--create-bucket", "c", "o", file_path]).ok();
    for line in
        [&["object", "list", "c"][..], &["container", "show", "c"], &["object", "show", "c", "o"]]
    {
        let line = [line, &["--account", "nobody"]].concat();
        let output = store.cli(&line);
        output.assert_error(5, &["account nobody"]);
        assert!(
            !["container", "bucket"].iter().any(|noun| output.stderr.contains(noun)),
            "{}",
            output.stderr
        );
    }
    for bad in ["text/plain\n", "", "a\tb"] {
        store
            .cli(&["object", "put", "c", "o", file_path, "--mime-type", bad])
            .assert_error(2, &["media type"]);
    }
    let stdout_of = |line: &[&str]| String::from_utf8(store.cli(line).ok().stdout).unwrap();
    assert!(
        stdout_of(&["object", "put", "c", "o", file_path])
            .contains("survives the loss of 2 volumes")
    );
    assert!(
        stdout_of(&["object", "put", "c", "o", file_path, "--policy", "SINGLE"])
            .contains("survives no loss")
    );
    assert!(
        stdout_of(&["object", "put", "c", "o", file_path, "--policy", "TWOCOPIES"])
            .contains("survives the loss of 1 volume\n")
    );
    let empty = scene.file("empty", b"");
    assert!(!stdout_of(&["object", "put", "c", "e", empty.to_str().unwrap()]).contains("survives"));
}

#[test]
fn command_fails_fast_if_no_server_listens() {
    let scene = Scene::new();
    let (mut server, store) = start_server(&scene);
    let text = std::fs::read_to_string(&store.credentials).unwrap();
    assert_eq!(server.stop().code(), Some(0));
    // Only a command that gives up before its timeout says that nothing listens.
    let output = store.cli(&["container", "list"]);
    output.assert_error(3, &["nothing listens"]);
    assert!(!output.slow_notice.is_empty(), "{output:?}");

    // With an explicit `--timeout`, the command waits for the server to start.
    let listing = store.spawn(&["policy", "list", "--timeout", "40s"]);
    let mut server = scene.daemon("server", &{
        let mut arguments = server_arguments(&scene, &scene.path("data"));
        let address: toml::Table = toml::from_str(&text).unwrap();
        let at = arguments.iter().position(|a| a == "127.0.0.1:0").unwrap();
        arguments[at] = address["address"].as_str().unwrap().to_owned();
        arguments
    });
    server.ready();
    CliOutput::finish(listing).ok();
    // The command also waits for a server that accepts connections but never responds.
    let silent = std::net::TcpListener::bind(scene.free_address()).unwrap();
    let silent_address = silent.local_addr().unwrap().to_string();
    let text = text.replace(server.ready()["address"].as_str().unwrap(), &silent_address);
    let credentials = scene.file("silent", text.as_bytes());
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    std::fs::set_permissions(&credentials, private).unwrap();
    let started = Instant::now();
    let output = Store { credentials }.cli(&["container", "list", "--timeout", "4s"]);
    output.assert_error(3, &[]);
    assert!(output.slow_notice.contains(&silent_address), "{output:?}");
    assert!(started.elapsed() > Duration::from_secs(3), "{:?}", started.elapsed());
}

/// The capacity of the file system that contains `path`, without the blocks that are reserved for root.
fn total_space(path: &Path) -> u64 {
    let stat = rustix::fs::statvfs(path).unwrap();
    (stat.f_blocks - stat.f_bfree + stat.f_bavail) * stat.f_frsize
}

#[test]
fn shared_disk_is_counted_once_and_volumes_keep_their_reserve() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[3]);
    let volumes = cluster.all_volumes();
    let capacity = eventually("the space is known", TIMEOUT, || {
        cluster.store.status()["capacity"].as_u64().filter(|capacity| *capacity > 0)
    });
    let total = total_space(&volumes[0]);
    // On some file systems, the capacity changes a little with their contents.
    assert!(capacity.abs_diff(total) < total / 100, "{capacity} of {total}");

    let peers = cluster.address(DaemonId::Meta(0)).to_owned();
    let chunk = |name: &str, secret: &str, more: &[&str]| {
        let [data, volume] = ["data", "v"].map(|suffix| scene.path(format!("{name}-{suffix}")));
        let line = [
            "chunk",
            "--listen",
            "127.0.0.1:0",
            "--data",
            data.to_str().unwrap(),
            "--meta",
            &peers,
            "--secret",
            scene.path(secret).to_str().unwrap(),
            "--volume",
            volume.to_str().unwrap(),
        ]
        .map(str::to_owned);
        let more = more.iter().map(|word| (*word).to_owned());
        scene.daemon(name, &line.into_iter().chain(more).collect::<Vec<_>>())
    };
    let mut full = chunk("full", "secret", &["--reserve", "1PiB"]);
    full.ready();
    let file = scene.file("file", &seeded_bytes(1, CHUNKED_BYTES));
    let put = [
        "object",
        "put",
        "--create-bucket",
        "c",
        "o",
        file.to_str().unwrap(),
        "--policy",
        "THREECOPIES",
    ];
    eventually("the volume is known to be full", TIMEOUT, || {
        let problems = cluster.store.status()["problems"].to_string();
        problems.contains("is full").then_some(())
    });
    for _ in 0..3 {
        cluster.store.cli(&put).ok();
    }
    assert!(crate::harness::chunk_files(&scene.path("full-v")).is_empty());

    // A chunk server with the wrong cluster secret logs that it was rejected, and exits.
    let wrong_secret = scene.path("stranger");
    CliOutput::without_credentials(&["secret", "new", wrong_secret.to_str().unwrap()]).ok();
    let exit = chunk("lost", "stranger", &[]).try_ready().unwrap_err();
    assert_eq!(exit.code, Some(4), "{}", exit.log);
    assert!(exit.log.contains("the cluster rejected all of these volumes"), "{}", exit.log);
    assert!(exit.log.contains("another public key"), "{}", exit.log);
}

/// Runs the `object` commands in a new container with this policy.
fn run_object_commands(store: &Store, scene: &Scene, container: &str, policy: &str) {
    let ok = |line: &str| {
        let words: Vec<_> = line.split_whitespace().map(|w| w.replace('@', container)).collect();
        store.cli(&words).ok()
    };
    let get = |object: &str| store.cli(&["object", "get", container, object, "-"]).ok().stdout;
    let (bytes, more) = (seeded_bytes(1, 700_000), seeded_bytes(2, 300_000));
    let (file_path, more_path) = (scene.file("bytes", &bytes), scene.file("more", &more));
    let (file_path, more_path) = (file_path.to_str().unwrap(), more_path.to_str().unwrap());
    ok(&format!("container create @ --policy {policy} --versioning unlimited"));

    // Appending and truncating do not create a new version.
    let id = "00112233445566778899aabbccddeeff";
    ok(&format!("object put @ o {file_path} --append --content-id {id} -p a=b"));
    let stored = ok(&format!("object put @ o {more_path} --append --json")).json();
    assert_eq!((&stored["size"], &stored["total"]), (&300_000.into(), &1_000_000.into()));
    assert!(stored["etag"].is_null() && stored["content"] == id, "{stored}");
    let all_bytes = [&bytes[..], &more].concat();
    assert!(get("o") == all_bytes);
    let show_output = ok(&format!("object show @ {id} --content --json")).json();
    assert_eq!(
        (&show_output["object"], &show_output["properties"]["a"]),
        (&"o".into(), &"b".into())
    );
    let line = ["object", "put", container, "other", file_path, "--content-id", id];
    store.cli(&line).assert_error(6, &[id]);
    store.cli(&["object", "truncate", container, "o", "1000001"]).assert_error(2, &["1000000"]);
    ok("object truncate @ o 800000");
    assert!(get("o") == all_bytes[..800_000]);

    // A link is independent of its source.
    ok("object link --create-bucket @ o @-linked l");
    ok("object link --create-bucket @ o @ r --replace -p c=d --to-account friends");
    let linked = ok("object show @ r -a friends --json").json();
    assert_eq!(linked["properties"], serde_json::json!({"c": "d"}));
    store.cli(&["object", "link", container, "none", container, "x"]).assert_error(5, &["none"]);
    ok("object truncate @ o 0");
    assert!(get("o").is_empty());
    ok("object delete @ o");
    let linked =
        store.cli(&["object", "get", &format!("{container}-linked"), "l", "-"]).ok().stdout;
    assert!(linked == all_bytes[..800_000]);
    let listing = ok("object list @ --deleted --json").lines();
    assert_eq!((listing.len(), &listing[0]["name"]), (1, &"o".into()));
    assert!(ok("object list @").stdout.is_empty());

    // Existence checks, with and without checking the chunks.
    ok(&format!("object put @ p {file_path} -p k=v"));
    let listing = ok("object list @ --properties --json").lines();
    assert_eq!(listing[0]["properties"]["k"], "v");
    ok("object head @ p --trust-level complete");
    let located = ok("object locate @ p --chunk-info --json").json();
    for chunk in located["chunks"].as_array().unwrap() {
        assert_eq!((&chunk["state"], &chunk["footer"]["object"]), (&"whole".into(), &"p".into()));
    }
    store.cli(&["object", "head", container, "none"]).assert_not_found();
    let cid = ok("container show @ --json").json()["id"].as_str().unwrap().to_owned();
    let line = ["object", "get", &cid, "p", "-", "--cid", "--account", "elsewhere"];
    assert!(store.cli(&line).ok().stdout == bytes);

    // `object drain` is `object discard-data`: it deletes the data and keeps the metadata.
    ok("object drain @ p");
    let drained = store.cli(&["object", "get", container, "p", "-"]);
    assert!(drained.code != Some(0) && drained.stderr.contains("drained"), "{}", drained.stderr);
    assert_eq!(ok("object show @ p --json").json()["drained"], true);
    ok("object head @ p");
    for level in ["readable", "complete"] {
        let head = ["object", "head", container, "p", "--trust-level", level];
        store.cli(&head).assert_error(6, &["drained"]);
    }
    let download_dir = scene.path(format!("{container}-back"));
    let line = ["object", "save", "-r", container, download_dir.to_str().unwrap(), "--json"];
    store.cli(&line[..5]).assert_error_with_notes(1, &["skipped s3://", "/p: it was drained"]);
}

#[test]
fn objects_can_be_appended_truncated_linked_and_drained() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    run_object_commands(&store, &scene, "fragments", "EC42");
    run_object_commands(&store, &scene, "copies", "THREECOPIES");

    // An upload that exceeds its deadline creates no object.
    let line = ["object", "put", "fragments", "slow", "-", "--deadline", "1s"];
    let mut child = store.spawn(&line);
    let open_stdin = child.stdin.take();
    let output = CliOutput::finish(child);
    drop(open_stdin);
    assert!(output.code != Some(0) && output.stderr.contains("deadline"), "{}", output.stderr);
    store.cli(&["object", "show", "fragments", "slow"]).assert_error(5, &["slow"]);
    let file = scene.file("file", b"some bytes");
    let line = ["object", "put", "fragments", "quick", file.to_str().unwrap(), "--json"];
    let measured = store.cli(&[&line[..], &["--perfdata", "--deadline", "30s"]].concat()).json();
    assert!(measured["perfdata"]["commit"].as_f64().unwrap() > 0.0, "{measured}");
}

#[test]
fn containers_can_be_purged_snapshotted_frozen_and_emptied() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let file = scene.file("file", &seeded_bytes(3, 100_000));
    let file_path = file.to_str().unwrap();
    let ok = |line: &str| store.cli(&line.split_whitespace().collect::<Vec<_>>()).ok();
    let json = |line: &str| ok(&format!("{line} --json")).json();
    ok("container create c --versioning unlimited");
    for _ in 0..4 {
        ok(&format!("object put c a {file_path}"));
        ok(&format!("object put c b {file_path}"));
    }
    assert_eq!(json("object purge c a --keep 3")["versions"], 1);
    assert_eq!(json("container purge c --keep 2")["versions"], 3);
    assert_eq!(json("container purge c --keep 2")["versions"], 0);
    store.cli(&["object", "purge", "c", "none"]).assert_error(5, &["none"]);

    // A snapshot is frozen, while its source stays writable.
    let snapshot = json("container snapshot c s");
    assert_eq!((&snapshot["objects"], &snapshot["bytes"]), (&4.into(), &400_000.into()));
    let show_output = json("container show s");
    assert_eq!(
        (&show_output["frozen"], show_output["snapshot_of"].is_string()),
        (&"yes".into(), true)
    );
    store.cli(&["object", "put", "s", "x", file_path]).assert_error(6, &["frozen"]);
    store.cli(&["container", "snapshot", "c", "s"]).assert_error(6, &["exists"]);
    store.cli(&["container", "snapshot", "c", "c"]).assert_error(2, &["must be different"]);
    store.cli(&["container", "snapshot", "none", "t"]).assert_error(5, &["none"]);
    ok(&format!("object put c new {file_path}"));
    assert_eq!(ok("object list s").stdout, {
        ok("object delete c b");
        ok("object list s").stdout
    });
    assert!(store.cli(&["object", "get", "s", "b", "-"]).ok().stdout == seeded_bytes(3, 100_000));

    // A container can also be frozen explicitly.
    ok("container set c --frozen");
    store.cli(&["object", "delete", "c", "a"]).assert_error(6, &["frozen"]);
    ok("container set c --thaw");
    assert!(json("container flush c")["versions"].as_u64().unwrap() > 0);
    store.cli(&["container", "delete", "c"]).assert_error(6, &["not empty"]);
    json("container flush c --fast");
    ok("container delete c");

    // `account refresh` rebuilds the counters that `account flush` cleared.
    assert!(ok("account flush default").stderr.contains("data remains"));
    assert!(ok("container list").stdout.is_empty());
    store.cli(&["account", "delete", "default"]).assert_error(6, &["always exists"]);
    ok("container create kept -a work");
    ok("account flush work");
    assert!(ok("account delete work").stderr.contains("remains"));
    ok("account refresh --all");
    assert_eq!(json("account show work")["containers"], 1);
    assert_eq!(json("account show default")["objects"], 4);
    let refreshed = json("container refresh c");
    assert_eq!(refreshed["exists"], false);
    store.cli(&["container", "touch", "c"]).assert_error(5, &["no such bucket: c"]);
}

#[test]
fn content_and_container_ids_select_their_target() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let file = scene.file("file", b"some bytes");
    let file_path = file.to_str().unwrap();
    let cli = |line: &str| store.cli(&line.split_whitespace().collect::<Vec<_>>());
    let ok = |line: &str| cli(line).ok();
    ok("container create c --versioning unlimited");
    let put = || ok(&format!("object put c o {file_path} --json")).json()["content"].clone();
    let [first, second, third] = [put(), put(), put()].map(|id| id.as_str().unwrap().to_owned());

    // A content ID selects one version, even if newer versions exist.
    ok(&format!("object touch c {first} --content"));
    ok(&format!("object drain c {first} --content"));
    ok(&format!("object delete c {second} --content"));
    let remaining = ok("object list c --versions --json").lines();
    let remaining: Vec<_> =
        remaining.iter().map(|e| (e["content"].clone(), e["drained"].clone())).collect();
    assert_eq!(
        remaining,
        [(third.clone().into(), false.into()), (first.clone().into(), true.into())]
    );
    cli(&format!("object delete c {first} {third} --content"))
        .assert_error(2, &["one object, not"]);
    cli(&format!("object purge c {first} --content")).assert_error(2, &["all versions"]);
    cli(&format!("object touch c {first} --content --version 7")).assert_error(2, &["--version"]);
    cli(&format!("object touch c {second} --content")).assert_error(5, &[]);
    let zeros = "0".repeat(32);
    cli(&format!("object put c x {file_path} --content-id {zeros}")).assert_error(2, &[&zeros]);
    cli(&format!("object link c o c x --content-id {zeros}")).assert_error(2, &[&zeros]);

    // With `--cid`, both the source and the target container are given by ID.
    let id = |container: &str| {
        let show_output = ok(&format!("container show {container} --json")).json();
        show_output["id"].as_str().unwrap().to_owned()
    };
    let stderr = ok("container create to -a friends --json").stderr;
    assert!(stderr.contains("there was no account friends"), "{stderr}");
    let to = {
        let show_output = ok("container show to -a friends --json").json();
        show_output["id"].as_str().unwrap().to_owned()
    };
    ok(&format!("object link {} o {to} l --cid", id("c")));
    assert_eq!(ok("object get to l - -a friends").stdout, b"some bytes");
    cli(&format!("object link {} o to l --cid", id("c"))).assert_error(2, &["bucket ID"]);
    cli(&format!("object link {} o {to} l --cid --to-account x", id("c")))
        .assert_error(2, &["account"]);
    cli("container list --cid").assert_error(2, &["--cid"]);

    // With versioning off, a delete removes the current version permanently, and hides older
    // ones behind a delete marker.
    let stderr = ok("container set c --versioning off").stderr;
    assert!(stderr.contains("the old versions of bucket c stay"), "{stderr}");
    let stdout = ok("object delete c o").stdout;
    let stdout = String::from_utf8(stdout).unwrap();
    assert!(stdout.starts_with("deleted o: delete marker "), "{stdout}");
    let remaining = ok("object list c --versions --json").lines();
    assert!(remaining.iter().all(|entry| entry["content"] != third), "{remaining:?}");
    assert!(ok("container touch c").stdout.starts_with(b"touched bucket c"));
}

#[test]
fn server_warns_at_startup_if_default_policy_needs_more_volumes() {
    let scene = Scene::new();
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    arguments.extend(["--default-policy", "EC63"].map(str::to_owned));
    let mut server = scene.daemon("server", &arguments);
    assert_eq!(server.ready()["default_policy"], "EC63");
    let warning = "the default policy EC63 needs 9 volumes, but the cluster has 6";
    assert!(server.log().contains(warning), "{}", server.log());
}
