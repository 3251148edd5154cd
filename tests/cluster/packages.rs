//! The Debian package and the archive, each unpacked and run.

use crate::harness::{CliOutput, Scene, needs, program, server_arguments, tested_binary};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs a program that must succeed.
#[track_caller]
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let printed =
        [output.stdout, output.stderr].map(|out| String::from_utf8_lossy(&out).into_owned());
    assert!(output.status.success(), "{command:?}: {}", printed.concat());
    printed.concat()
}

/// The only file in a directory whose name ends with `suffix`.
#[track_caller]
fn file_with_suffix(directory: &Path, suffix: &str) -> PathBuf {
    let files = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut matching = files.filter(|path| path.to_string_lossy().ends_with(suffix));
    matching
        .next()
        .unwrap_or_else(|| panic!("nothing in {} ends with {suffix}", directory.display()))
}

/// Starts a server with an installed binary, and uploads and downloads an object.
#[track_caller]
fn assert_binary_works(scene: &Scene, name: &str, binary: &Path) {
    let arguments = server_arguments(scene, &scene.path(name));
    let mut server = scene.daemon_with_command(program(binary), name, &arguments);
    let ready = server.ready();
    let cli = |arguments: &[&str]| {
        let mut command = program(binary);
        command.args(arguments).env("CAIRN_CREDENTIALS", ready["credentials"].as_str().unwrap());
        CliOutput::of(&mut command).ok()
    };
    cli(&["cluster", "status", "--wait", "60s"]);
    let file = scene.file("text", b"some text");
    cli(&["object", "put", "--create-bucket", "box", "text", file.to_str().unwrap()]);
    assert_eq!(cli(&["object", "get", "box", "text", "-"]).stdout, b"some text");
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn the_debian_package_and_the_archive_install_a_store_that_works() {
    needs!("binutils", "dpkg");
    let scene = Scene::new();
    let (out, root, unpacked) = (scene.path("out"), scene.path("root"), scene.path("unpacked"));
    let mut pack = Command::new(format!("{ROOT}/deploy/package"));
    // The best compression of an unoptimised binary would take a minute.
    pack.env("DPKG_DEB_COMPRESSOR_LEVEL", "1").env("GZIP", "-1");
    run(pack.args(["--binary", tested_binary(), "--out"]).arg(&out));

    // An empty root directory for dpkg, with no other package installed.
    for directory in ["var/lib/dpkg/updates", "var/lib/dpkg/info", "etc"] {
        std::fs::create_dir_all(root.join(directory)).unwrap();
    }
    std::fs::write(root.join("var/lib/dpkg/status"), "").unwrap();
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap());
    let mut install = Command::new("dpkg");
    install.env("PATH", path).arg("--root").arg(&root).arg("--force-script-chrootless");
    run(install
        .args(["--force-depends", "--force-not-root", "--install"])
        .arg(file_with_suffix(&out, ".deb")));
    let status = std::fs::read_to_string(root.join("var/lib/dpkg/status")).unwrap();
    assert!(status.contains("Status: install ok installed"), "{status}");
    for file in [
        "etc/cairn/cairn.toml",
        "usr/share/man/man1/cairn-object-put.1.gz",
        "usr/share/bash-completion/completions/cairn",
        "usr/share/doc/cairn/copyright",
        "usr/share/doc/cairn/docs/operate/disks.md",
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
    assert_binary_works(&scene, "installed", &root.join("usr/bin/cairn"));

    std::fs::create_dir(&unpacked).unwrap();
    run(Command::new("tar")
        .arg("-xzf")
        .arg(file_with_suffix(&out, ".tar.gz"))
        .arg("-C")
        .arg(&unpacked));
    let binary = file_with_suffix(&unpacked, "").join("bin/cairn");
    assert!(
        file_with_suffix(&unpacked, "").join("share/doc/cairn/docs/operate/disks.md").is_file()
    );
    assert_binary_works(&scene, "unpacked-store", &binary);

    // The debug information is in a separate file, not in the packages.
    let sections = |file: &Path| run(Command::new("objdump").arg("-h").arg(file));
    let packaged_sections = sections(&binary);
    assert!(
        packaged_sections.contains(".gnu_debuglink") && !packaged_sections.contains(".debug_info"),
        "{packaged_sections}"
    );
    // A binary that was built for CI has no debug information at all.
    let has_debug_info = sections(Path::new(tested_binary())).contains(".debug_info");
    let debug_file = sections(&file_with_suffix(&out, ".debug"));
    assert_eq!(debug_file.contains(".debug_info"), has_debug_info, "{debug_file}");
}

/// By default, systemd stops restarting a service that starts five times within ten seconds.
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
