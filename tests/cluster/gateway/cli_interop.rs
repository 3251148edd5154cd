//! Objects stored through one door are whole through every other: the command line reads those of
//! Swift's clients, and they read those of the command line.

use super::{Front, Wire};
use crate::harness::{Answer, Scene, Store, content};
use std::{
    fs::{self, File, Metadata, Permissions},
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt},
    path::Path,
    time::{Duration, SystemTime},
};

/// Runs a command in the account of the front's user.
#[track_caller]
fn cli(front: &Front, line: &str) -> Answer {
    let line: Vec<_> = line.split(' ').chain(["--account", "front"]).collect();
    front.store.cli(&line)
}

fn metadata(path: &Path) -> Metadata {
    fs::metadata(path).unwrap()
}

#[track_caller]
fn date(path: &Path, time: SystemTime) {
    File::options().write(true).open(path).unwrap().set_modified(time).unwrap();
}

#[test]
fn directories_come_back_as_they_were() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    every_file_keeps_its_time(&scene, &front);
    holes_stay_holes(&scene, &front);
    markers_are_directories(&scene, &front);
}

fn every_file_keeps_its_time(scene: &Scene, front: &Front) {
    let (tree, back) = (scene.path("tree"), scene.path("back"));
    fs::create_dir(&tree).unwrap();
    let (now, day) = (SystemTime::now(), Duration::from_secs(24 * 3600));
    let times =
        [("old", now - day), ("new", now), ("soon", now + day / 24), ("late", now + 9 * day)];
    for (name, time) in times {
        fs::write(tree.join(name), name).unwrap();
        date(&tree.join(name), time);
    }
    let (up, down) = (
        format!("object put -r times {} --json", tree.display()),
        format!("object save -r times {} --json", back.display()),
    );
    cli(front, &up).ok();
    cli(front, &down).ok();
    for (name, time) in times {
        assert_eq!(metadata(&back.join(name)).modified().unwrap(), time, "{name}");
    }
    for line in [&up, &down] {
        assert_eq!(cli(front, line).json()["unchanged"], times.len(), "{line}");
    }
    // A time that is not behind the object's proves nothing: the file may have been written to since.
    fs::write(tree.join("soon"), "else").unwrap();
    date(&tree.join("soon"), now + day / 24);
    for line in [&up, &down] {
        assert_eq!(cli(front, line).lines()[0]["object"], "soon", "{line}");
    }
    assert_eq!(fs::read(back.join("soon")).unwrap(), b"else");
}

fn holes_stay_holes(scene: &Scene, front: &Front) {
    const SIZE: u64 = 20 << 20;
    let (tree, back) = (scene.path("images"), scene.path("images-back"));
    fs::create_dir(&tree).unwrap();
    let image = File::create_new(tree.join("image")).unwrap();
    image.write_all_at(b"in the middle", SIZE / 2 + 5).unwrap();
    image.set_len(SIZE).unwrap();
    let single = scene.path("single");
    cli(front, &format!("object put -r images {}", tree.display())).ok();
    cli(front, &format!("object save -r images {}", back.display())).ok();
    cli(front, &format!("object get images image {}", single.display())).ok();
    let bytes = fs::read(tree.join("image")).unwrap();
    for path in [back.join("image"), single] {
        assert!(fs::read(&path).unwrap() == bytes, "{}", path.display());
        let on_disk = metadata(&path).blocks() * 512;
        assert!(on_disk < SIZE / 10, "{} takes {on_disk} bytes", path.display());
    }
}

fn markers_are_directories(scene: &Scene, front: &Front) {
    assert_eq!(front.ask("PUT", "marked", "", b"").status, 201);
    let marker = "content-type: application/directory\r\n";
    for directory in ["photos", "photos/2026", "empty", "slash/"] {
        assert_eq!(front.ask("PUT", &format!("marked/{directory}"), marker, b"").status, 201);
    }
    front.put("marked/photos/2026/cat.jpg", b"cat");
    let back = scene.path("marked");
    let down = format!("object save -r marked {} --json", back.display());
    assert_eq!(cli(front, &down).ok().lines().last().unwrap()["failed"], 0);
    assert_eq!(fs::read(back.join("photos/2026/cat.jpg")).unwrap(), b"cat");
    assert!(back.join("empty").is_dir() && back.join("slash").is_dir());
    assert_eq!(cli(front, &down).json()["unchanged"], 5);

    // An empty directory goes up as what such clients know.
    let up = format!("object put -r marked-too {} --json", back.display());
    assert_eq!(cli(front, &up).ok().lines().last().unwrap()["transferred"], 3);
    assert_eq!(cli(front, &up).json()["unchanged"], 3);
    let listed = front.ask("GET", "marked-too?format=json&delimiter=/", "", b"").body;
    let listed: serde_json::Value = serde_json::from_slice(&listed).unwrap();
    let folded: Vec<_> = listed.as_array().unwrap().iter().map(|row| &row["subdir"]).collect();
    assert_eq!(folded, ["empty/", "photos/", "slash/"]);
    let head = front.ask("GET", "marked-too/empty/", "", b"");
    assert_eq!(head.header("content-type"), Some("application/directory"));
    let again = scene.path("marked-again");
    cli(front, &format!("object save -r marked-too {}", again.display())).ok();
    assert!(again.join("empty").is_dir() && again.join("photos/2026/cat.jpg").is_file());
}

#[test]
fn contents_that_are_in_other_objects_are_read_whole() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    for container in ["big", "parts"] {
        assert_eq!(front.ask("PUT", container, "", b"").status, 201);
    }
    let put = |path: &str, headers: &str, body: &str| {
        assert_eq!(front.ask("PUT", path, headers, body.as_bytes()).status, 201, "{path}");
    };
    put("parts/f/1", "", "one ");
    put("parts/f/2", "", "two");
    let manifest = r#"[{"path":"parts/f/1"},{"path":"parts/f/2"}]"#;
    // As rclone and `swift upload` say when a file was changed.
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    let mtime = format!("x-object-meta-mtime: {now}.25\r\n");
    put("big/dynamic", &format!("x-object-manifest: parts/f/\r\n{mtime}"), "");
    put("big/static?multipart-manifest=put", &mtime, manifest);
    put("big/link", "x-symlink-target: parts/f/1\r\n", "");
    put("big/link-static", "x-symlink-target: big/static\r\n", "");
    let names = ["dynamic", "link", "link-static", "static"];

    let back = scene.path("back");
    let down = format!("object save -r big {} --json", back.display());
    cli(&front, &down).ok();
    for name in names {
        let swift = front.ask("GET", &format!("big/{name}"), "", b"").body;
        assert_eq!(swift, if name == "link" { &b"one "[..] } else { b"one two" });
        assert_eq!(cli(&front, &format!("object get big {name} -")).ok().out, swift, "{name}");
        assert_eq!(fs::read(back.join(name)).unwrap(), swift, "{name}");
        let shown = cli(&front, &format!("object show big {name} --json")).json();
        assert_eq!(shown["size"], swift.len(), "{shown}");
    }
    let part = cli(&front, "object get big dynamic - --range 5-6 --range 1-2").ok().out;
    assert_eq!(part, b"wone");
    let listed = cli(&front, "object list big --json").lines();
    assert_eq!((&listed[3]["name"], &listed[3]["size"]), (&"static".into(), &7.into()));
    let raw = cli(&front, "object get big static - --manifest").ok().out;
    assert!(
        raw.starts_with(b"[{") && cli(&front, "object get big link - --manifest").out.is_empty()
    );

    // Objects and files that are there already are not moved again, in either direction.
    let up = format!("object put -r big {} --json", back.display());
    for line in [&down, &up] {
        assert_eq!(cli(&front, line).json()["unchanged"], 4, "{line}");
    }
    its_bytes_stay(&front, &scene);
    let taken = cli(&front, "container snapshot big big-then --json").json();
    assert_eq!(taken["manifests"], 4);

    // A segment of the same size takes the place of another.
    put("parts/f/2", "", "TWO");
    assert_eq!(cli(&front, &down).ok().lines()[0]["object"], "dynamic");
    assert_eq!(fs::read(back.join("dynamic")).unwrap(), b"one TWO");
    // A static large object insists on the one that it names.
    let anew = format!("object save -r big {}", scene.path("anew").display());
    let why = ["the segment parts/f/2 of account front", "it was changed", "2 of 4 files"];
    cli(&front, &anew).refused_with_notes(1, &why);

    // If a user may not read the target of a link, the error names the target.
    let file = scene.file("secret", b"secret");
    let secret = ["object", "put", "vault", "secret", file.to_str().unwrap(), "--account", "other"];
    front.store.cli(&secret).ok();
    let to = "x-symlink-target: vault/secret\r\nx-symlink-target-account: AUTH_other\r\n";
    put("big/beyond", to, "");
    assert_eq!(cli(&front, "object get big beyond -").ok().out, b"secret");
    let tester = as_tester(&front, &scene);
    let get = |name: &str| tester.cli(&["object", "get", "big", name, "-"]);
    get("beyond").refused(4, &["vault/secret of account other"]);
    assert_eq!(get("dynamic").ok().out, b"one TWO");
}

/// An append or a cut would change what stands for the content.
fn its_bytes_stay(front: &Front, scene: &Scene) {
    let more = scene.file("more", b"more");
    for (name, kind) in [("static", "static large object"), ("link", "symbolic link")] {
        let append = format!("object put big {name} {} --append", more.display());
        for line in [append, format!("object truncate big {name} 0")] {
            cli(front, &line).refused(6, &[name, kind]);
        }
    }
}

/// The command line of the user that the front is asked by.
fn as_tester(front: &Front, scene: &Scene) -> Store {
    let operator = fs::read_to_string(&front.store.credentials).unwrap();
    let mut credentials: toml::Table = toml::from_str(&operator).unwrap();
    credentials.insert("user".into(), "front:tester".into());
    credentials.insert("key".into(), "testing".into());
    let file = scene.file("credentials", credentials.to_string().as_bytes());
    fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
    Store { credentials: file }
}

#[test]
fn every_object_has_an_entity_tag() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    let (half, whole) = (content(1, 3_000_000), content(1, 6_000_000));
    let rest = scene.file("rest", &whole[half.len()..]);
    let (half, whole) = (scene.file("half", &half), scene.file("whole", &whole));
    let put = |name: &str, file: &Path, more: &str| {
        cli(&front, &format!("object put c {name} {} --json{more}", file.display())).json()
    };
    let tag = |method: &str, name: &str| {
        let request = front.request(method, &format!("c/{name}"), "", b"");
        let mut wire = Wire::to(&front.address);
        wire.send(request);
        let (status, headers) = wire.reply_head().unwrap();
        assert_eq!(status, 200);
        headers.into_iter().find(|(name, _)| name == "etag").map(|(_, tag)| tag)
    };
    // By default the command line stores it.
    let md5 = put("whole", &whole, "")["md5"].as_str().map(str::to_owned);
    assert!(md5.is_some() && tag("HEAD", "whole") == md5);
    // Where there is none, it is computed for the first who reads the content, and known from then on.
    put("bare", &whole, " --no-md5");
    put("grown", &half, "");
    put("grown", &rest, " --append");
    for name in ["bare", "grown"] {
        assert_eq!(tag("HEAD", name), None, "too long for a HEAD");
        assert_eq!(tag("GET", name), md5);
        assert_eq!(tag("HEAD", name), md5);
    }
    let small = put("small", &scene.file("small", b"small"), "")["md5"].as_str().map(str::to_owned);
    cli(&front, "object truncate c grown 0").ok();
    assert_eq!(tag("HEAD", "grown").as_deref(), Some("d41d8cd98f00b204e9800998ecf8427e"));
    put("grown", &scene.path("small"), " --append --no-md5");
    assert_eq!(tag("HEAD", "grown"), small);
}
