//! Invalid input is rejected with a clear message and the documented exit code, and the server keeps working.

use crate::harness::{
    CliOutput, DaemonExit, Scene, Store, chunk_files, eventually, exchange, seeded_bytes,
    server_arguments, volumes_of,
};
use std::{
    ffi::OsString,
    os::unix::{ffi::OsStringExt, fs::PermissionsExt},
    path::{Path, PathBuf},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(40);

/// Starts `cairn server` and waits until it is ready.
fn start(scene: &Scene, name: &str) -> (crate::harness::Daemon, Store, serde_json::Value) {
    let mut server = scene.daemon(name, &server_arguments(scene, &scene.path(name)));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    (server, store, ready)
}

/// Asserts that an upload and a download still work.
#[track_caller]
fn assert_still_works(store: &Store, file: &Path) {
    let file = file.to_str().unwrap();
    store.cli(&["object", "put", "--create-bucket", "good", "object", file]).ok();
    let downloaded = store.cli(&["object", "get", "good", "object", "-"]).ok().stdout;
    assert!(downloaded == std::fs::read(file).unwrap());
}

/// Starts a daemon that must exit before it is ready.
#[track_caller]
fn expect_startup_failure(scene: &Scene, name: &str, arguments: &[String]) -> DaemonExit {
    match scene.daemon(name, arguments).try_ready() {
        Ok(ready) => panic!("{name} started: {ready}"),
        Err(exit) => {
            assert!(!exit.log.contains("panicked"), "{}", exit.log);
            exit
        }
    }
}

#[track_caller]
fn assert_exit_error(exit: &DaemonExit, code: i32, words: &[&str]) {
    assert_eq!(exit.code, Some(code), "{}", exit.log);
    // The last line is for scripts: the error as JSON.
    let last = exit.log.lines().last().unwrap_or_default();
    let error: serde_json::Value = serde_json::from_str(last).unwrap();
    let message = error["error"]["message"].as_str().unwrap();
    for word in words {
        assert!(message.contains(word), "{word:?} is not in {message}");
    }
}

fn count_chunk_files(volumes: &[PathBuf]) -> usize {
    volumes.iter().map(|v| chunk_files(v).len()).sum()
}

#[test]
fn invalid_requests_are_rejected_and_change_nothing() {
    let scene = Scene::new();
    let (mut server, store, ready) = start(&scene, "data");
    let volumes = volumes_of(&ready);
    let bytes = seeded_bytes(9, 1_000_000);
    let file = scene.file("file", &bytes);
    let file_path = file.to_str().unwrap();
    assert_still_works(&store, &file);
    let stored = count_chunk_files(&volumes);
    assert_eq!(stored, 6);

    // Names.
    let put = |container: &str, object: &str| {
        store.cli(&["object", "put", container, object, file_path, "--timeout", "20s"])
    };
    put("good", "").assert_error(2, &["name", "empty"]);
    put("", "x").assert_error(2, &["name", "empty"]);
    put("good", &"x".repeat(1025)).assert_error(2, &["1025", "1024"]);
    put(&"x".repeat(257), "x").assert_error(2, &["257", "256"]);
    let non_utf8_name = OsString::from_vec(vec![b'x', 0xff]);
    let word = |w: &str| OsString::from(w);
    let non_utf8_arguments =
        [word("object"), word("put"), word("good"), non_utf8_name.clone(), word(file_path)];
    store.cli(&non_utf8_arguments).assert_error(2, &["UTF-8"]);
    store
        .cli(&[word("object"), word("list"), word("good"), word("-a"), non_utf8_name])
        .assert_error(2, &["UTF-8"]);
    // A name of the maximum length is accepted.
    let longest = "é".repeat(512);
    put("good", &longest).ok();
    store.cli(&["object", "show", "good", &longest]).ok();
    store.cli(&["object", "delete", "good", &longest]).ok();

    // Policies.
    let put_with = |option: &str, value: &str| {
        store.cli(&["object", "put", "good", "object", file_path, option, value])
    };
    put_with("--policy", "NOSUCH").assert_error(2, &["NOSUCH", "EC42"]);
    store
        .cli(&["object", "put", "--create-bucket", "new", "x", file_path, "--policy", "NOSUCH"])
        .assert_error(2, &["NOSUCH"]);
    store.cli(&["container", "show", "new"]).assert_error(5, &["new"]);
    put_with("--policy", "EC63").assert_error(2, &["EC63", "9", "6"]);
    put_with("--policy", "a b").assert_error(2, &["policy"]);
    store.cli(&["container", "create", "p", "--policy", "NOSUCH"]).assert_error(2, &["NOSUCH"]);
    store.cli(&["policy", "set", "WIDE", "ec/algo=rs_vand,k=30,m=3"]).assert_error(2, &["32"]);
    store.cli(&["policy", "set", "ODD", "ec/k=x"]).assert_error(2, &["chunk method"]);

    // Properties.
    let large = format!("k={}", "v".repeat(64 * 1024));
    put_with("--property", &large).assert_error(2, &["properties"]);
    put_with("--property", "novalue").assert_error(2, &["KEY=VALUE"]);

    // An upload with the wrong ETag keeps the previous object and leaves no chunks.
    let wrong = "0".repeat(64);
    put_with("--etag", &wrong).assert_error(1, &["BLAKE3", &wrong]);
    put_with("--etag", &"0".repeat(32)).assert_error(1, &["MD5"]);
    put_with("--etag", "xyz").assert_error(2, &["ETag"]);
    let object_info = store.cli(&["object", "show", "good", "object", "--json"]).json();
    assert_eq!(object_info["hash"], blake3::hash(&bytes).to_hex().as_str());
    store
        .cli(&["object", "put", "good", "new", file_path, "--etag", &wrong])
        .assert_error(1, &["BLAKE3"]);
    store.cli(&["object", "show", "good", "new"]).assert_error(5, &["new"]);
    eventually("the chunks of the failed uploads are deleted", TIMEOUT, || {
        (count_chunk_files(&volumes) == stored).then_some(())
    });
    let if_absent = ["object", "put", "good", "object", file_path, "--if-absent"];
    store.cli(&if_absent).assert_error(6, &[]);

    // Ranges.
    let range =
        |range: &str| store.cli(&["object", "get", "good", "object", "-", "--range", range]);
    range("1000000-").assert_error(1, &["1000000"]);
    range("5000000-6000000").assert_error(1, &["5000000", "1000000"]);
    for malformed in ["9-3", "x-y", "", "1", "18446744073709551616-"] {
        assert_eq!(range(malformed).code, Some(2), "{malformed:?}");
    }
    assert_eq!(range("999999-9999999").ok().stdout, bytes[999_999..]);

    // Missing objects, containers, accounts and volumes.
    store.cli(&["object", "get", "good", "nothing", "-"]).assert_error(5, &["nothing"]);
    store.cli(&["object", "locate", "good", "nothing"]).assert_error(5, &["nothing"]);
    store.cli(&["object", "delete", "good", "nothing"]).assert_error(5, &["nothing"]);
    store.cli(&["object", "get", "nowhere", "x", "-"]).assert_error(5, &["nowhere"]);
    store.cli(&["object", "list", "nowhere"]).assert_error(5, &["nowhere"]);
    store.cli(&["container", "show", "nowhere"]).assert_error(5, &["nowhere"]);
    store.cli(&["account", "show", "nobody"]).assert_error(5, &["nobody"]);
    store
        .cli(&["object", "get", "good", "x", "-", "--account", "nobody"])
        .assert_error(5, &["nobody"]);
    store.cli(&["volume", "show", "99"]).assert_error(5, &["99"]);
    store
        .cli(&["object", "put", "nowhere", "x", file_path, "--no-autocreate"])
        .assert_error(5, &["nowhere"]);
    store.cli(&["container", "show", "nowhere"]).assert_error(5, &["nowhere"]);
    // A missing input file is a local error, so the exit code is 1 and not 5.
    store
        .cli(&["object", "put", "good", "x", "/nonexistent/file"])
        .assert_error(1, &["/nonexistent"]);

    // A container or account that is not empty cannot be deleted.
    store.cli(&["container", "delete", "good"]).assert_error(6, &["not empty"]);
    store.cli(&["account", "delete", "default"]).assert_error(6, &["default"]);

    // Usage errors, and errors as JSON.
    for wrong in [&["object", "put"][..], &["nonsense"], &["object", "get", "--nonsense"], &[]] {
        let output = CliOutput::without_credentials(wrong);
        assert_eq!(output.code, Some(2), "{wrong:?}: {}", output.stderr);
        assert!(!output.stderr.is_empty(), "{wrong:?}");
    }
    let json = store.cli(&["object", "get", "good", "nothing", "-", "--json"]);
    let error: serde_json::Value = serde_json::from_str(json.stderr.trim()).unwrap();
    assert_eq!((json.code, &error["error"]["kind"]), (Some(5), &"not_found".into()));

    // Malformed HTTP.
    let address = ready["address"].as_str().unwrap();
    let mut large_header = b"GET / HTTP/1.1\r\nx: ".to_vec();
    large_header.resize(2 << 20, b'x');
    let malformed = [
        &b"nonsense\r\n\r\n"[..],
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nnonsense",
        b"GET /../../etc/passwd HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n",
        b"PUT / HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n",
        &large_header,
    ];
    for bytes in malformed {
        let output = exchange(address, bytes);
        let text = String::from_utf8_lossy(&output);
        assert!(!text.starts_with("HTTP/1.1 2") && !text.contains("root:"), "{text}");
    }

    assert_still_works(&store, &file);
    assert_eq!(server.stop().code(), Some(0));
    assert!(!server.log().contains("panicked"), "{}", server.log());
}

#[test]
fn bad_credentials_and_unreachable_servers_are_reported() {
    let scene = Scene::new();
    let (mut server, store, ready) = start(&scene, "data");
    let file = scene.file("file", b"some bytes");
    assert_still_works(&store, &file);
    let address = ready["address"].as_str().unwrap();
    let valid_credentials = std::fs::read_to_string(&store.credentials).unwrap();
    let with_credentials = |name: &str, text: &str, mode: u32| {
        let path = scene.file(name, text.as_bytes());
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        Store { credentials: path }
    };
    let get = ["object", "get", "good", "object", "-", "--timeout", "3s"];

    let text = format!("address = \"{address}\"\nuser = \"operator\"\nkey = \"guessed\"\n");
    let wrong = with_credentials("wrong", &text, 0o600);
    wrong.cli(&["object", "get", "good", "object", "-"]).assert_error(4, &["password"]);
    wrong.cli(&["object", "put", "good", "object", "/dev/null"]).assert_error(4, &["password"]);
    wrong.cli(&["cluster", "status"]).assert_error(4, &["password"]);
    with_credentials("open", &valid_credentials, 0o644).cli(&get).assert_error(4, &["chmod 600"]);
    with_credentials("empty", "", 0o600).cli(&get).assert_error(2, &["credentials"]);

    let unused_address = scene.free_address();
    let text = valid_credentials.replace(address, &unused_address);
    let unreachable = with_credentials("unreachable", &text, 0o600);
    unreachable.cli(&get).assert_error_with_notes(3, &[&unused_address]);
    unreachable
        .cli(&["cluster", "status", "--timeout", "2s"])
        .assert_error_with_notes(3, &[&unused_address]);
    // The server accepts connections but never responds.
    let silent = std::net::TcpListener::bind(&unused_address).unwrap();
    unreachable.cli(&get).assert_error_with_notes(3, &[]);
    drop(silent);

    assert_still_works(&store, &file);
    assert_eq!(server.stop().code(), Some(0));
    store.cli(&get).assert_error_with_notes(3, &[address]);
}

#[test]
fn misconfigured_daemons_fail_to_start() {
    let scene = Scene::new();
    let (mut server, store, ready) = start(&scene, "data");
    let file = scene.file("file", b"some bytes");
    assert_still_works(&store, &file);
    let volumes = volumes_of(&ready);
    let arguments = server_arguments(&scene, &scene.path("data"));
    let arguments_for = |name: &str, options: &[&str]| {
        let mut arguments = server_arguments(&scene, &scene.path(name));
        arguments.extend(options.iter().map(|o| (*o).to_owned()));
        arguments
    };

    assert_exit_error(
        &expect_startup_failure(&scene, "second", &arguments),
        1,
        &["in use by another process", "data"],
    );
    let mut same_address = arguments_for("clash", &[]);
    let at = same_address.iter().position(|a| a == "127.0.0.1:0").unwrap();
    same_address[at] = ready["address"].as_str().unwrap().to_owned();
    assert_exit_error(
        &expect_startup_failure(&scene, "clash", &same_address),
        1,
        &["the address is in use", &same_address[at]],
    );
    let volume_in_use = volumes[0].to_str().unwrap();
    let reusing_arguments = arguments_for("taken", &["--volume", volume_in_use]);
    assert_exit_error(
        &expect_startup_failure(&scene, "taken", &reusing_arguments),
        1,
        &["in use by another process", volume_in_use],
    );
    let repeated_volume = scene.path("twice-volume");
    let repeated_volume = repeated_volume.to_str().unwrap();
    let options = ["--volume", repeated_volume, "--volume", &format!("{repeated_volume}/")];
    assert_exit_error(
        &expect_startup_failure(&scene, "twice", &arguments_for("twice", &options)),
        2,
        &["given twice"],
    );
    let options =
        ["--volume", repeated_volume, "--volume", &format!("{repeated_volume}/../twice-volume")];
    assert_exit_error(
        &expect_startup_failure(&scene, "roundabout", &arguments_for("roundabout", &options)),
        2,
        &["given twice"],
    );
    let inside = format!("{repeated_volume}/inside");
    let options = ["--volume", repeated_volume, "--volume", &inside];
    assert_exit_error(
        &expect_startup_failure(&scene, "nested", &arguments_for("nested", &options)),
        2,
        &["are nested", repeated_volume],
    );
    let options = ["--partitions", "0"];
    assert_exit_error(
        &expect_startup_failure(&scene, "none", &arguments_for("none", &options)),
        2,
        &["1 to 4096"],
    );
    let options = ["--default-policy", "NOSUCH"];
    assert_exit_error(
        &expect_startup_failure(&scene, "policy", &arguments_for("policy", &options)),
        2,
        &["NOSUCH"],
    );
    let misspelt = scene.file("misspelt.toml", b"[metadata]\npartition = 4\n");
    let misspelt = ["server", "--config", misspelt.to_str().unwrap()].map(str::to_owned);
    assert_exit_error(
        &expect_startup_failure(&scene, "misspelt", &misspelt),
        2,
        &["partition", "misspelt.toml"],
    );
    let non_empty_dir = scene.path("full");
    std::fs::create_dir(&non_empty_dir).unwrap();
    std::fs::write(non_empty_dir.join("somebody's file"), "precious").unwrap();
    let options = ["--volume", non_empty_dir.to_str().unwrap()];
    assert_exit_error(
        &expect_startup_failure(&scene, "foreign", &arguments_for("foreign", &options)),
        1,
        &["not empty"],
    );
    assert_eq!(std::fs::read_dir(&non_empty_dir).unwrap().count(), 1);
    assert_still_works(&store, &file);
    assert_eq!(server.stop().code(), Some(0));

    // A volume of another cluster, which no process has open any more.
    let (mut other, other_store, _) = start(&scene, "other");
    assert_still_works(&other_store, &file);
    assert_eq!(other.stop().code(), Some(0));
    let mut mixed_arguments = server_arguments(&scene, &scene.path("other"));
    mixed_arguments.extend(["--volume".to_owned(), volume_in_use.to_owned()]);
    let exit = expect_startup_failure(&scene, "mixed", &mixed_arguments);
    assert_exit_error(&exit, 6, &["belongs to cluster"]);
    assert!(exit.log.contains(volume_in_use), "{}", exit.log);

    // A secret file that other users can read.
    let secret = scene.path("data").join("secret");
    let mode = |mode| {
        std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(mode)).unwrap();
    };
    mode(0o644);
    assert_exit_error(&expect_startup_failure(&scene, "open", &arguments), 4, &["chmod 600"]);
    mode(0o600);

    // None of the failed starts has damaged the data.
    let mut server = scene.daemon("data", &arguments);
    server.ready();
    store.wait_until_healthy();
    let downloaded = store.cli(&["object", "get", "good", "object", "-"]).ok().stdout;
    assert_eq!(downloaded, b"some bytes");
    assert_still_works(&store, &file);
}
