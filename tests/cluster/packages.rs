//! The Debian package and the archive, each unpacked and run.

use crate::harness::{Answer, Scene, program, server_arguments};
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs a program that must succeed.
#[track_caller]
fn run(command: &mut Command) -> String {
    let done = command.output().unwrap();
    let said = [done.stdout, done.stderr].map(|out| String::from_utf8_lossy(&out).into_owned());
    assert!(done.status.success(), "{command:?}: {}", said.concat());
    said.concat()
}

/// The only file of a directory whose name ends so.
#[track_caller]
fn ending(directory: &Path, end: &str) -> PathBuf {
    let files = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut found = files.filter(|path| path.to_string_lossy().ends_with(end));
    found.next().unwrap_or_else(|| panic!("nothing in {} ends with {end}", directory.display()))
}

/// Starts a server by an installed binary, and stores and fetches an object with it.
#[track_caller]
fn works(scene: &Scene, name: &str, binary: &Path) {
    let arguments = server_arguments(scene, &scene.path(name));
    let mut server = scene.daemon_by(program(binary), name, &arguments);
    let ready = server.ready();
    let cli = |arguments: &[&str]| {
        let mut command = program(binary);
        command.args(arguments).env("CAIRN_CREDENTIALS", ready["credentials"].as_str().unwrap());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Answer::finish(command.spawn().unwrap()).ok()
    };
    cli(&["cluster", "status", "--wait", "60s"]);
    let file = scene.file("text", b"some text");
    cli(&["object", "put", "box", "text", file.to_str().unwrap()]);
    assert_eq!(cli(&["object", "get", "box", "text", "-"]).out, b"some text");
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn the_debian_package_and_the_archive_install_a_store_that_works() {
    let scene = Scene::new();
    let (out, root, unpacked) = (scene.path("out"), scene.path("root"), scene.path("unpacked"));
    let mut pack = Command::new(format!("{ROOT}/deploy/package"));
    run(pack.args(["--binary", env!("CARGO_BIN_EXE_cairn"), "--out"]).arg(&out));

    // A machine of its own for dpkg, with nothing installed but this.
    for directory in ["var/lib/dpkg/updates", "var/lib/dpkg/info", "etc"] {
        std::fs::create_dir_all(root.join(directory)).unwrap();
    }
    std::fs::write(root.join("var/lib/dpkg/status"), "").unwrap();
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap());
    let mut install = Command::new("dpkg");
    install.env("PATH", path).arg("--root").arg(&root).arg("--force-script-chrootless");
    run(install
        .args(["--force-depends", "--force-not-root", "--install"])
        .arg(ending(&out, ".deb")));
    let status = std::fs::read_to_string(root.join("var/lib/dpkg/status")).unwrap();
    assert!(status.contains("Status: install ok installed"), "{status}");
    for file in [
        "etc/cairn/cairn.toml",
        "usr/share/man/man1/cairn-object-put.1.gz",
        "usr/share/bash-completion/completions/cairn",
        "usr/share/doc/cairn/copyright",
        "usr/share/doc/cairn/grafana/safety.json",
    ] {
        assert!(root.join(file).is_file(), "{file}");
    }
    for role in ["server", "meta", "chunk", "gateway"] {
        let unit = root.join(format!("usr/lib/systemd/system/cairn-{role}.service"));
        let unit = std::fs::read_to_string(unit).unwrap();
        let start = format!("ExecStart=/usr/bin/cairn {role} --config /etc/cairn/cairn.toml");
        assert!(unit.contains(&start), "{unit}");
    }
    works(&scene, "installed", &root.join("usr/bin/cairn"));

    std::fs::create_dir(&unpacked).unwrap();
    run(Command::new("tar").arg("-xzf").arg(ending(&out, ".tar.gz")).arg("-C").arg(&unpacked));
    let binary = ending(&unpacked, "").join("bin/cairn");
    works(&scene, "unpacked-store", &binary);

    // The debug information is beside them, not in them.
    let sections = run(Command::new("objdump").arg("-h").arg(&binary));
    assert!(sections.contains(".gnu_debuglink") && !sections.contains(".debug_info"), "{sections}");
    let sections = run(Command::new("objdump").arg("-h").arg(ending(&out, ".debug")));
    assert!(sections.contains(".debug_info"), "{sections}");
}

/// systemd gives a service up that starts five times within ten seconds, unless told otherwise.
#[test]
fn units_restart_slowly_enough_to_be_restarted_for_ever() {
    for role in ["server", "meta", "chunk", "gateway"] {
        let unit = std::fs::read_to_string(format!("{ROOT}/deploy/cairn-{role}.service")).unwrap();
        let setting = |name: &str| unit.lines().find_map(|line| line.strip_prefix(name));
        assert_eq!(setting("Restart="), Some("on-failure"), "{role}");
        let pause: u32 = setting("RestartSec=").unwrap().parse().unwrap();
        assert!(pause * 5 > 10, "{role}");
    }
}
