//! The command line reads the objects of Swift clients correctly, and Swift clients read those of the command line.

use super::{RawConnection, TestGateway};
use crate::harness::{CliOutput, Scene, Store, seeded_bytes};
use std::{
    fs::{self, File, Metadata, Permissions},
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt},
    path::Path,
    time::{Duration, SystemTime},
};

/// Runs a command in the account of the Swift user.
#[track_caller]
fn cli(gateway: &TestGateway, line: &str) -> CliOutput {
    let line: Vec<_> = line.split(' ').chain(["--account", "front"]).collect();
    gateway.store.cli(&line)
}

fn metadata(path: &Path) -> Metadata {
    fs::metadata(path).unwrap()
}

#[track_caller]
fn set_mtime(path: &Path, time: SystemTime) {
    File::options().write(true).open(path).unwrap().set_modified(time).unwrap();
}

#[test]
fn directories_keep_mtimes_holes_and_empty_folders() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    every_file_keeps_its_mtime(&scene, &gateway);
    sparse_files_stay_sparse(&scene, &gateway);
    directory_markers_become_directories(&scene, &gateway);
}

fn every_file_keeps_its_mtime(scene: &Scene, gateway: &TestGateway) {
    let (tree, download_dir) = (scene.path("tree"), scene.path("back"));
    fs::create_dir(&tree).unwrap();
    let (now, day) = (SystemTime::now(), Duration::from_secs(24 * 3600));
    let times =
        [("old", now - day), ("new", now), ("soon", now + day / 24), ("late", now + 9 * day)];
    for (name, time) in times {
        fs::write(tree.join(name), name).unwrap();
        set_mtime(&tree.join(name), time);
    }
    let (upload, download) = (
        format!("object put --create-bucket -r times {} --json", tree.display()),
        format!("object save -r times {} --json", download_dir.display()),
    );
    cli(gateway, &upload).ok();
    cli(gateway, &download).ok();
    for (name, time) in times {
        assert_eq!(metadata(&download_dir.join(name)).modified().unwrap(), time, "{name}");
    }
    for line in [&upload, &download] {
        assert_eq!(cli(gateway, line).json()["unchanged"], times.len(), "{line}");
    }
    // An mtime that is not older than the object proves nothing: the file may have changed since the upload.
    fs::write(tree.join("soon"), "else").unwrap();
    set_mtime(&tree.join("soon"), now + day / 24);
    for line in [&upload, &download] {
        assert_eq!(cli(gateway, line).lines()[0]["object"], "soon", "{line}");
    }
    assert_eq!(fs::read(download_dir.join("soon")).unwrap(), b"else");
}

fn sparse_files_stay_sparse(scene: &Scene, gateway: &TestGateway) {
    const SIZE: u64 = 20 << 20;
    let (tree, download_dir) = (scene.path("images"), scene.path("images-back"));
    fs::create_dir(&tree).unwrap();
    let image = File::create_new(tree.join("image")).unwrap();
    image.write_all_at(b"in the middle", SIZE / 2 + 5).unwrap();
    image.set_len(SIZE).unwrap();
    let single = scene.path("single");
    cli(gateway, &format!("object put --create-bucket -r images {}", tree.display())).ok();
    cli(gateway, &format!("object save -r images {}", download_dir.display())).ok();
    cli(gateway, &format!("object get images image {}", single.display())).ok();
    let bytes = fs::read(tree.join("image")).unwrap();
    for path in [download_dir.join("image"), single] {
        assert!(fs::read(&path).unwrap() == bytes, "{}", path.display());
        let on_disk = metadata(&path).blocks() * 512;
        assert!(on_disk < SIZE / 10, "{} occupies {on_disk} bytes", path.display());
    }
}

fn directory_markers_become_directories(scene: &Scene, gateway: &TestGateway) {
    assert_eq!(gateway.send("PUT", "marked", "", b"").status, 201);
    let marker = "content-type: application/directory\r\n";
    for directory in ["photos", "photos/2026", "empty", "slash/"] {
        assert_eq!(gateway.send("PUT", &format!("marked/{directory}"), marker, b"").status, 201);
    }
    gateway.put("marked/photos/2026/cat.jpg", b"cat");
    let download_dir = scene.path("marked");
    let download = format!("object save -r marked {} --json", download_dir.display());
    assert_eq!(cli(gateway, &download).ok().lines().last().unwrap()["failed"], 0);
    assert_eq!(fs::read(download_dir.join("photos/2026/cat.jpg")).unwrap(), b"cat");
    assert!(download_dir.join("empty").is_dir() && download_dir.join("slash").is_dir());
    assert_eq!(cli(gateway, &download).json()["unchanged"], 5);

    // An empty directory is uploaded as a directory marker, as Swift clients expect.
    let upload =
        format!("object put --create-bucket -r marked-too {} --json", download_dir.display());
    assert_eq!(cli(gateway, &upload).ok().lines().last().unwrap()["transferred"], 3);
    assert_eq!(cli(gateway, &upload).json()["unchanged"], 3);
    let listed = gateway.send("GET", "marked-too?format=json&delimiter=/", "", b"").body;
    let listed: serde_json::Value = serde_json::from_slice(&listed).unwrap();
    let prefixes: Vec<_> = listed.as_array().unwrap().iter().map(|row| &row["subdir"]).collect();
    assert_eq!(prefixes, ["empty/", "photos/", "slash/"]);
    let head = gateway.send("GET", "marked-too/empty/", "", b"");
    assert_eq!(head.header("content-type"), Some("application/directory"));
    let second_download_dir = scene.path("marked-again");
    cli(gateway, &format!("object save -r marked-too {}", second_download_dir.display())).ok();
    assert!(
        second_download_dir.join("empty").is_dir()
            && second_download_dir.join("photos/2026/cat.jpg").is_file()
    );
}

#[test]
fn command_line_follows_manifests_and_symlinks() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    for container in ["big", "parts"] {
        assert_eq!(gateway.send("PUT", container, "", b"").status, 201);
    }
    let put = |path: &str, headers: &str, body: &str| {
        assert_eq!(gateway.send("PUT", path, headers, body.as_bytes()).status, 201, "{path}");
    };
    put("parts/f/1", "", "one ");
    put("parts/f/2", "", "two");
    let manifest = r#"[{"path":"parts/f/1"},{"path":"parts/f/2"}]"#;
    // rclone and `swift upload` store a file's mtime in this header.
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    let mtime = format!("x-object-meta-mtime: {now}.25\r\n");
    put("big/dynamic", &format!("x-object-manifest: parts/f/\r\n{mtime}"), "");
    put("big/static?multipart-manifest=put", &mtime, manifest);
    put("big/link", "x-symlink-target: parts/f/1\r\n", "");
    put("big/link-static", "x-symlink-target: big/static\r\n", "");
    let names = ["dynamic", "link", "link-static", "static"];

    let download_dir = scene.path("back");
    let download = format!("object save -r big {} --json", download_dir.display());
    cli(&gateway, &download).ok();
    for name in names {
        let swift = gateway.send("GET", &format!("big/{name}"), "", b"").body;
        assert_eq!(swift, if name == "link" { &b"one "[..] } else { b"one two" });
        assert_eq!(cli(&gateway, &format!("object get big {name} -")).ok().stdout, swift, "{name}");
        assert_eq!(fs::read(download_dir.join(name)).unwrap(), swift, "{name}");
        let object_info = cli(&gateway, &format!("object show big {name} --json")).json();
        assert_eq!(object_info["size"], swift.len(), "{object_info}");
    }
    let part = cli(&gateway, "object get big dynamic - --range 5-6 --range 1-2").ok().stdout;
    assert_eq!(part, b"wone");
    let listed = cli(&gateway, "object list big --json").lines();
    assert_eq!((&listed[3]["name"], &listed[3]["size"]), (&"static".into(), &7.into()));
    let raw = cli(&gateway, "object get big static - --manifest").ok().stdout;
    assert!(
        raw.starts_with(b"[{")
            && cli(&gateway, "object get big link - --manifest").stdout.is_empty()
    );

    // Unchanged objects and files are not transferred again, in either direction.
    let upload = format!("object put -r big {} --json", download_dir.display());
    for line in [&download, &upload] {
        assert_eq!(cli(&gateway, line).json()["unchanged"], 4, "{line}");
    }
    append_and_truncate_are_rejected(&gateway, &scene);
    let snapshot = cli(&gateway, "container snapshot big big-then --json").json();
    assert_eq!(snapshot["manifests"], 4);

    // Replace a segment with another of the same size.
    put("parts/f/2", "", "TWO");
    assert_eq!(cli(&gateway, &download).ok().lines()[0]["object"], "dynamic");
    assert_eq!(fs::read(download_dir.join("dynamic")).unwrap(), b"one TWO");
    // A static large object requires exactly the segment in its manifest.
    let save_again = format!("object save -r big {}", scene.path("anew").display());
    let expected =
        ["the segment parts/f/2 of account front", "the object has changed", "2 of 4 files"];
    cli(&gateway, &save_again).assert_error_with_notes(1, &expected);

    // If a user may not read the target of a link, the error names the target.
    let file = scene.file("secret", b"secret");
    let secret = [
        "object",
        "put",
        "--create-bucket",
        "vault",
        "secret",
        file.to_str().unwrap(),
        "--account",
        "other",
    ];
    gateway.store.cli(&secret).ok();
    let symlink_headers =
        "x-symlink-target: vault/secret\r\nx-symlink-target-account: AUTH_other\r\n";
    put("big/beyond", symlink_headers, "");
    assert_eq!(cli(&gateway, "object get big beyond -").ok().stdout, b"secret");
    let tester = as_tester(&gateway, &scene);
    let get = |name: &str| tester.cli(&["object", "get", "big", name, "-"]);
    get("beyond").assert_error(4, &["vault/secret of account other"]);
    assert_eq!(get("dynamic").ok().stdout, b"one TWO");
}

/// Appending and truncating are rejected, because they would corrupt the manifest or the symlink.
fn append_and_truncate_are_rejected(gateway: &TestGateway, scene: &Scene) {
    let more = scene.file("more", b"more");
    for (name, kind) in [("static", "static large object"), ("link", "symbolic link")] {
        let append = format!("object put big {name} {} --append", more.display());
        for line in [append, format!("object truncate big {name} 0")] {
            cli(gateway, &line).assert_error(6, &[name, kind]);
        }
    }
}

/// The command line with the credentials of the Swift user.
fn as_tester(gateway: &TestGateway, scene: &Scene) -> Store {
    let operator = fs::read_to_string(&gateway.store.credentials).unwrap();
    let mut credentials: toml::Table = toml::from_str(&operator).unwrap();
    credentials.insert("user".into(), "front:tester".into());
    credentials.insert("key".into(), "testing".into());
    let file = scene.file("credentials", credentials.to_string().as_bytes());
    fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
    Store { credentials: file }
}

#[test]
fn every_object_has_an_etag() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let (half, full) = (seeded_bytes(1, 3_000_000), seeded_bytes(1, 6_000_000));
    let rest = scene.file("rest", &full[half.len()..]);
    let (half, full) = (scene.file("half", &half), scene.file("whole", &full));
    let put = |name: &str, file: &Path, more: &str| {
        cli(&gateway, &format!("object put c {name} {} --json{more}", file.display())).json()
    };
    let etag_of = |method: &str, name: &str| {
        let request = gateway.request(method, &format!("c/{name}"), "", b"");
        let mut connection = RawConnection::connect(&gateway.address);
        connection.send(request);
        let (status, headers) = connection.read_response_head().unwrap();
        assert_eq!(status, 200);
        headers.into_iter().find(|(name, _)| name == "etag").map(|(_, etag)| etag)
    };
    // By default, the command line stores the MD5.
    let md5 = put("whole", &full, "")["md5"].as_str().map(str::to_owned);
    assert!(md5.is_some() && etag_of("HEAD", "whole") == md5);
    // A missing MD5 is computed by the first GET, and then remembered.
    put("bare", &full, " --no-md5");
    put("grown", &half, "");
    put("grown", &rest, " --append");
    for name in ["bare", "grown"] {
        assert_eq!(etag_of("HEAD", name), None, "too large to hash for a HEAD");
        assert_eq!(etag_of("GET", name), md5);
        assert_eq!(etag_of("HEAD", name), md5);
    }
    let small = put("small", &scene.file("small", b"small"), "")["md5"].as_str().map(str::to_owned);
    cli(&gateway, "object truncate c grown 0").ok();
    assert_eq!(etag_of("HEAD", "grown").as_deref(), Some("d41d8cd98f00b204e9800998ecf8427e"));
    put("grown", &scene.path("small"), " --append --no-md5");
    assert_eq!(etag_of("HEAD", "grown"), small);
}
