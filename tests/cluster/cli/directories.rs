//! Recursive uploads and downloads of directories, with special files and with interruptions.

use crate::harness::{
    CliOutput, Daemon, Scene, Store, TestCluster, TestShell, as_soon_as, chunk_files, eventually,
    names, program, seeded_bytes, server_arguments, tested_binary, volumes_of,
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::{self, File},
    os::unix::{
        ffi::OsStringExt,
        fs::{FileExt, symlink},
    },
    path::{Path, PathBuf},
    process::{Child, Stdio},
    sync::mpsc::{self, RecvTimeoutError},
    time::{Duration, SystemTime},
};

const TIMEOUT: Duration = Duration::from_secs(60);

fn start_server(scene: &Scene) -> (Daemon, Store) {
    let mut server = scene.daemon("server", &server_arguments(scene, &scene.path("data")));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    (server, store)
}

/// Writes a file with an mtime in the past, old enough that the command trusts it to detect changes.
fn write(path: &Path, bytes: &[u8], seconds_ago: u64) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
    set_age(path, seconds_ago);
}

fn set_age(path: &Path, seconds_ago: u64) {
    let time = SystemTime::now() - Duration::from_secs(seconds_ago);
    File::options().write(true).open(path).unwrap().set_modified(time).unwrap();
}

/// The data and mtime of every file below a directory.
fn read_files(root: &Path) -> BTreeMap<PathBuf, (Vec<u8>, SystemTime)> {
    let mut files_by_path = BTreeMap::new();
    let mut directories = vec![root.to_path_buf()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            let metadata = fs::symlink_metadata(&path).unwrap();
            if metadata.is_dir() {
                directories.push(path);
            } else if metadata.is_file() {
                let name = path.strip_prefix(root).unwrap().to_path_buf();
                let bytes = fs::read(&path).unwrap();
                files_by_path.insert(name, (bytes, metadata.modified().unwrap()));
            }
        }
    }
    files_by_path
}

#[track_caller]
fn assert_same_files(expected: &Path, actual: &Path) {
    let (expected, actual) = (read_files(expected), read_files(actual));
    assert_eq!(expected.keys().collect::<Vec<_>>(), actual.keys().collect::<Vec<_>>());
    for (name, file) in &expected {
        assert!(*file == actual[name], "{} differs", name.display());
    }
}

/// Parses the JSON lines of a command, whatever its exit code. Returns the last line, which is the summary, and the
/// lines before it.
fn summary_and_lines(output: &CliOutput) -> (Value, Vec<Value>) {
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    let mut lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    (lines.pop().unwrap(), lines)
}

/// The sorted names of the objects that are reported with this outcome.
fn objects_with_outcome(lines: &[Value], outcome: &str) -> Vec<String> {
    let matching = lines.iter().filter(|line| line["outcome"] == outcome);
    let mut names: Vec<_> =
        matching.map(|line| line["object"].as_str().unwrap().to_owned()).collect();
    names.sort();
    names
}

/// Uploads a directory, changes some files and uploads it again. Then does the same with downloads.
fn round_trip(scene: &Scene, store: &Store, container: &str, policy: &str) {
    let (tree, download_dir) = (scene.path(container), scene.path(format!("{container}-back")));
    let (tree_path, download_path) = (tree.to_str().unwrap(), download_dir.to_str().unwrap());
    for n in 0..40u64 {
        let name = format!("dir{}/sub-{}/file {n}", n % 3, n % 2);
        write(&tree.join(name), &seeded_bytes(n, 1000 * n as usize), 100 + n);
    }
    for name in ["a", "a-", "a0", "ü/ñ", "new\nline", ".hidden/x", "-p", "c/d/e/f/g/h"] {
        write(&tree.join(if name == "a" { "a/b" } else { name }), name.as_bytes(), 1000);
    }
    write(&tree.join("large"), &seeded_bytes(77, 3_000_000), 5000);
    let file_count = read_files(&tree).len() as u64;

    let upload = |more: &[&str]| {
        let line = [
            &[
                "object",
                "put",
                "--create-bucket",
                "-r",
                container,
                tree_path,
                "--json",
                "--policy",
                policy,
            ],
            more,
        ];
        summary_and_lines(&store.cli(&line.concat()).ok())
    };
    let (summary, lines) = upload(&["-p", "colour=blue"]);
    assert_eq!(
        (summary["transferred"].as_u64(), summary["failed"].as_u64()),
        (Some(file_count), Some(0))
    );
    assert_eq!(objects_with_outcome(&lines, "transferred").len() as u64, file_count);
    let bytes: u64 = read_files(&tree).values().map(|(bytes, _)| bytes.len() as u64).sum();
    assert_eq!(summary["transferred_bytes"], bytes);
    let object_info = store.cli(&["object", "show", container, "large", "--json"]).json();
    assert_eq!(
        (&object_info["policy"], &object_info["properties"]["colour"]),
        (&policy.into(), &"blue".into())
    );

    let (summary, lines) = upload(&[]);
    assert_eq!((summary["unchanged"].as_u64(), lines.len()), (Some(file_count), 0), "{lines:?}");
    assert_eq!(summary["unchanged_bytes"], bytes);

    // Changed files, also of the same size, and new files are uploaded. A file with only a new mtime is not.
    write(&tree.join("a0"), b"longer than before", 50);
    write(&tree.join("c/d/e/f/g/h"), b"c/d/e/f/g/H", 50);
    write(&tree.join("new/file"), b"new", 50);
    set_age(&tree.join("large"), 60);
    let changed = ["a0", "c/d/e/f/g/h", "new/file"];
    let (summary, lines) = upload(&[]);
    assert_eq!(objects_with_outcome(&lines, "transferred"), changed);
    assert_eq!(summary["unchanged"], file_count - 2);
    // Only `--checksum` detects a change that keeps both the size and the mtime.
    let before = fs::metadata(tree.join("ü/ñ")).unwrap().modified().unwrap();
    fs::write(tree.join("ü/ñ"), "ü/n~").unwrap();
    fs::write(tree.join("ü/ñ"), "Ü/ñ").unwrap();
    File::options().write(true).open(tree.join("ü/ñ")).unwrap().set_modified(before).unwrap();
    assert_eq!(upload(&[]).1.len(), 0);
    assert_eq!(objects_with_outcome(&upload(&["--checksum"]).1, "transferred"), ["ü/ñ"]);

    let download = |more: &[&str]| {
        let line = [&["object", "save", "-r", container, download_path, "--json"], more];
        summary_and_lines(&store.cli(&line.concat()).ok())
    };
    let (summary, lines) = download(&["--jobs", "3"]);
    assert_eq!(summary["transferred"], file_count + 1);
    assert_eq!(lines.len() as u64, file_count + 1);
    assert_same_files(&tree, &download_dir);
    let (summary, lines) = download(&[]);
    assert_eq!(
        (summary["unchanged"].as_u64(), lines.len()),
        (Some(file_count + 1), 0),
        "{lines:?}"
    );
    // Locally changed files are downloaded again. A file with only a new mtime gets its old mtime back.
    fs::write(download_dir.join("a0"), "longer than befora").unwrap();
    fs::write(download_dir.join("a-"), "much longer than before").unwrap();
    set_age(&download_dir.join("large"), 10);
    fs::remove_file(download_dir.join("new/file")).unwrap();
    assert_eq!(objects_with_outcome(&download(&[]).1, "transferred"), ["a-", "a0", "new/file"]);
    assert_same_files(&tree, &download_dir);
}

#[test]
fn directories_round_trip_with_erasure_coding_and_replication() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[3, 3, 3]);
    round_trip(&scene, &cluster.store, "fragments", "EC63S");
    round_trip(&scene, &cluster.store, "copies", "THREECOPIES");

    // Upload to a prefix, and download from it.
    let (store, tree) = (&cluster.store, scene.path("small"));
    let tree_path = tree.to_str().unwrap();
    write(&tree.join("x/y"), b"y", 100);
    for prefix in ["deep/er", "deep/er/"] {
        let line = ["object", "put", "-r", "fragments", tree_path, "--prefix", prefix, "--json"];
        let (summary, _) = summary_and_lines(&store.cli(&line).ok());
        assert_eq!(summary["transferred"], u64::from(prefix == "deep/er"));
    }
    let download_dir = scene.path("small-back");
    let download_path = download_dir.to_str().unwrap();
    store.cli(&["object", "save", "-r", "fragments", download_path, "--prefix", "deep/er"]).ok();
    assert_same_files(&tree, &download_dir);
}

/// Creates a directory whose transfer takes long enough to interrupt.
fn large_directory(scene: &Scene) -> PathBuf {
    let tree = scene.path("many");
    for n in 0..400u64 {
        let path = tree.join(format!("{}/{n:04}", n % 7));
        write(&path, &seeded_bytes(n, 20_000 + 100 * n as usize), 100);
    }
    tree
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

/// Starts a command that SIGHUP reaches. Under `nohup`, it would inherit that the signal is ignored.
fn spawn_with_default_sighup(store: &Store, arguments: &[&str]) -> Child {
    let script = "import os, signal, sys; signal.signal(signal.SIGHUP, signal.SIG_DFL); \
                  os.execv(sys.argv[1], sys.argv[1:])";
    let mut command = program(Path::new("python3"));
    command.args(["-c", script, tested_binary()]).args(arguments);
    command.arg("--credentials").arg(&store.credentials);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

#[test]
fn interrupted_transfers_resume() {
    let scene = Scene::new();
    let (mut server, shell) = TestShell::start_with(&scene, &["--small-bytes=0"]);
    let (store, volumes) = (shell.store, volumes_of(&server.ready()));
    let (tree, download_dir) = (large_directory(&scene), scene.path("back"));
    let (tree_path, download_path) = (tree.to_str().unwrap(), download_dir.to_str().unwrap());
    let (client, (account, container, _)) = (store.client(TIMEOUT), names("c", "any"));
    let count_listed = || match scene.run(client.list_objects(&account, &container).limit(1000)) {
        Ok(page) => page.items.len(),
        Err(error) if error.kind() == client::ErrorKind::NotFound => 0,
        Err(error) => panic!("{error}"),
    };

    let upload =
        ["object", "put", "--create-bucket", "-r", "c", tree_path, "--jobs", "2", "--json"];
    for (stop_signal, at_least) in [(Signal::KILL, 20), (Signal::INT, 60), (Signal::HUP, 90)] {
        let child = spawn_with_default_sighup(&store, &upload);
        // A file that this run has stored proves that the command has installed its signal handlers.
        let at_least = at_least.max(count_listed() + 2);
        eventually("some files are stored", TIMEOUT, || (count_listed() > at_least).then_some(()));
        signal(&child, stop_signal);
        let output = CliOutput::finish(child);
        assert_eq!(output.code, (stop_signal != Signal::KILL).then_some(130), "{}", output.stderr);
        assert!(count_listed() < 400, "the upload finished before the signal");
    }
    let (summary, _) = summary_and_lines(&store.cli(&upload).ok());
    assert_eq!(
        summary["transferred"].as_u64().unwrap() + summary["unchanged"].as_u64().unwrap(),
        400
    );
    assert!(summary["unchanged"].as_u64().unwrap() >= 60, "{summary}");
    assert_eq!(count_listed(), 400);

    // A file is always complete once it has its final name.
    let download = ["object", "save", "-r", "c", download_path, "--jobs", "2", "--json"];
    // Check only the final names: listing the directory would race with the renaming of unfinished files.
    let originals = read_files(&tree);
    let saved_files = || originals.keys().filter(|name| download_dir.join(name).exists()).count();
    for (stop_signal, at_least) in [(Signal::KILL, 20), (Signal::INT, 60)] {
        let child = store.spawn(&download);
        as_soon_as("some files are saved", TIMEOUT, || (saved_files() > at_least).then_some(()));
        signal(&child, stop_signal);
        let output = CliOutput::finish(child);
        assert_eq!(output.code, (stop_signal == Signal::INT).then_some(130), "{}", output.stderr);
        assert!(saved_files() < 400, "the download finished before the signal");
        for (name, file) in read_files(&download_dir) {
            let partial = name.extension().is_some_and(|extension| extension == "part");
            assert!(partial || originals[&name] == file, "{}", name.display());
            assert!(
                !partial || stop_signal == Signal::KILL,
                "an interrupted download leaves no partial file"
            );
        }
    }
    let (summary, _) = summary_and_lines(&store.cli(&download).ok());
    assert!(summary["unchanged"].as_u64().unwrap() >= 60, "{summary}");
    assert_same_files(&tree, &download_dir);
    assert!(!download_dir.join(".cairn-partial").exists());

    // The chunks of an interrupted upload are deleted, unless its commit was in flight. In that case, as after a kill,
    // only garbage collection can find them. Each interruption affects at most two transfers, and an object has six
    // chunks.
    let max_chunks = (400 + 2 + 2) * 6;
    eventually("the chunks of interrupted uploads are deleted", TIMEOUT, || {
        (volumes.iter().map(|v| chunk_files(v).len()).sum::<usize>() <= max_chunks).then_some(())
    });
}

#[test]
fn files_that_cannot_be_uploaded_are_reported() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let tree = scene.path("tree");
    let tree_path = tree.to_str().unwrap();
    write(&tree.join("good"), b"good", 100);
    write(&tree.join("d/x".repeat(150)), b"a long name", 100);
    write(&tree.join(["y".repeat(250).as_str(); 5].join("/")), b"too long a name", 100);
    write(&tree.join(OsString::from_vec(b"bad\xff".to_vec())), b"no text", 100);
    fs::create_dir_all(tree.join("empty/too")).unwrap();
    symlink("good", tree.join("link")).unwrap();
    symlink("..", tree.join("d/round")).unwrap();
    symlink("nowhere", tree.join("broken")).unwrap();
    let pipe = rustix::fs::FileType::Fifo;
    let mode = rustix::fs::Mode::RWXU;
    rustix::fs::mknodat(rustix::fs::CWD, tree.join("pipe"), pipe, mode, 0).unwrap();

    let output = store.cli(&["object", "put", "--create-bucket", "-r", "c", tree_path]);
    output.assert_error_with_notes(1, &["3 of 9 files not stored"]);
    for reason in ["pipe: neither", "UTF-8", "1254", "1024"] {
        assert!(output.stderr.contains(reason), "{}", output.stderr);
    }
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("stored 6 files") && text.contains("1 skipped; 2 failed"), "{text}");

    let output = store.cli(&["object", "put", "-r", "c", tree_path, "--json", "--follow-links"]);
    assert_eq!(output.code, Some(1));
    let (summary, lines) = summary_and_lines(&output);
    assert_eq!(objects_with_outcome(&lines, "transferred"), ["link"]);
    assert_eq!((&summary["skipped"], &summary["failed"]), (&2.into(), &3.into()));
    let error: Value = serde_json::from_str(output.stderr.trim()).unwrap();
    assert_eq!(error["error"]["kind"], "failure");
    assert!(lines.iter().any(|line| line["source"].as_str().unwrap().ends_with("broken")));

    let put = |more: &[&str]| store.cli(&[&["object", "put", "-r", "c"], more].concat());
    put(&[scene.file("file", b"x").to_str().unwrap()]).assert_error(2, &["leave out -r"]);
    put(&["/nonexistent"]).assert_error(1, &["/nonexistent"]);
    put(&[tree_path, "-p", "mtime=0"]).assert_error(2, &["mtime"]);
    let nowhere = ["object", "put", "-r", "nowhere", tree_path, "--no-autocreate"];
    store.cli(&nowhere).assert_error_with_notes(5, &["nowhere"]);
    store
        .cli(&["object", "put", "c", "o", "-", "--checksum"])
        .assert_error(2, &["--checksum", "-r"]);
    store.cli(&["object", "get", "c", "o", "-", "--jobs", "2"]).assert_error(2, &["--jobs", "-r"]);
}

/// Calls `write` on the file repeatedly while `work` runs.
fn while_file_changes<T>(
    path: &Path,
    write: impl Fn(&File, u64) + Sync,
    work: impl FnOnce() -> T,
) -> T {
    let (file, write) = (File::options().write(true).open(path).unwrap(), &write);
    std::thread::scope(|scope| {
        // The sender is dropped when `work` returns or panics.
        let (_working, done) = mpsc::channel::<()>();
        scope.spawn(move || {
            for number in 0.. {
                write(&file, number);
                if done.recv_timeout(Duration::from_millis(1)) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
            }
        });
        work()
    })
}

#[test]
fn changing_file_is_stored_consistently_or_rejected() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let (tree, bytes) = (scene.path("tree"), seeded_bytes(5, 8_000_000));
    let log = tree.join("log");
    let (tree_path, log_path) = (tree.to_str().unwrap(), log.to_str().unwrap());
    for line in [
        &["object", "put", "--create-bucket", "-r", "c", tree_path][..],
        &["object", "put", "--create-bucket", "c", "log", log_path],
    ] {
        write(&log, &bytes, 0);
        let append_line = |file: &File, number| {
            file.write_all_at(b"a line\n", bytes.len() as u64 + 7 * number).unwrap();
        };
        while_file_changes(&log, append_line, || store.cli(line)).ok();
        let stored = store.cli(&["object", "get", "c", "log", "-"]).ok().stdout;
        assert!(stored.starts_with(&bytes), "{line:?}");
        assert!(stored[bytes.len()..].chunks(7).all(|line| line == b"a line\n"));
        store.cli(&["object", "delete", "c", "log"]).ok();

        // If the start of the file changes, the bytes that were read never existed together, so the upload fails.
        let overwrite_start = |file: &File, number: u64| {
            file.write_all_at(&number.to_be_bytes(), 0).unwrap();
        };
        let output = while_file_changes(&log, overwrite_start, || store.cli(line));
        output.assert_error_with_notes(
            1,
            &["log", "changed while it was read", "a copy or a snapshot"],
        );
        store.cli(&["object", "show", "c", "log"]).assert_error(5, &["log"]);
    }
}

#[test]
fn download_never_writes_outside_the_target_directory() {
    let scene = Scene::new();
    let (_server, store) = start_server(&scene);
    let file = scene.file("file", b"hostile");
    let unsafe_names = [
        "../up",
        "..",
        "a/../../up",
        "/absolute",
        "x//y",
        "./here",
        ".cairn-partial/x",
        "clash/below",
        "link/x",
        "in-the-way",
        "full",
    ];
    let safe_names = ["good", "deep/er/good", "clash", "clash-", "...", "a/..b"];
    for name in unsafe_names.iter().chain(&safe_names) {
        store.cli(&["object", "put", "--create-bucket", "c", name, file.to_str().unwrap()]).ok();
    }
    let root = scene.path("root");
    let download_dir = root.join("a/b");
    for directory in ["outside", "full/of/things"] {
        fs::create_dir_all(download_dir.join(directory)).unwrap();
    }
    fs::create_dir_all(scene.path("outside")).unwrap();
    symlink(scene.path("outside"), download_dir.join("link")).unwrap();
    symlink(scene.file("precious", b"precious"), download_dir.join("in-the-way")).unwrap();

    let output =
        store.cli(&["object", "save", "-r", "c", download_dir.to_str().unwrap(), "--json"]);
    assert_eq!(output.code, Some(1), "{}", output.stderr);
    let (summary, lines) = summary_and_lines(&output);
    let mut expected: Vec<_> = unsafe_names.iter().map(|n| (*n).to_owned()).collect();
    expected.sort();
    assert_eq!(objects_with_outcome(&lines, "failed"), expected);
    assert_eq!(summary["transferred"], safe_names.len());
    let mut saved_files: Vec<_> =
        read_files(&root).into_keys().map(|n| n.to_str().unwrap().to_owned()).collect();
    saved_files.sort();
    let mut expected: Vec<_> = safe_names.iter().map(|n| format!("a/b/{n}")).collect();
    expected.sort();
    assert_eq!(saved_files, expected);
    assert_eq!(fs::read(scene.path("precious")).unwrap(), b"precious");
    assert_eq!(fs::read_dir(scene.path("outside")).unwrap().count(), 0);
    assert!(!scene.path("up").exists() && !Path::new("/absolute").exists());

    let save = |container: &str, to: &Path| {
        store.cli(&["object", "save", "-r", container, to.to_str().unwrap()])
    };
    let new = scene.path("new");
    save("nowhere", &new).assert_error(5, &["nowhere"]);
    assert!(!new.exists(), "no directory is created for a missing container");
    save("c", &file).assert_error(2, &["is a file"]);
}
