//! Commands of the command line, applied to objects that Swift clients have stored.

use super::TestGateway;
use crate::harness::{CliOutput, Scene};

impl TestGateway {
    /// Runs a command in the account of the Swift user.
    pub(super) fn command(&self, line: &str) -> CliOutput {
        let words: Vec<_> = line.split(' ').chain(["--account", "front"]).collect();
        self.store.cli(&words)
    }

    /// Asserts that Swift and the command line both read this data.
    #[track_caller]
    pub(super) fn assert_data(&self, path: &str, data: &str) {
        let response = self.send("GET", path, "", b"");
        assert_eq!((response.status, &*response.body), (200, data.as_bytes()), "{path}");
        let output = self.command(&format!("object get {} -", path.replacen('/', " ", 1))).ok();
        assert_eq!(output.stdout, data.as_bytes(), "{path}");
    }

    /// The number of versions in Swift's listing.
    #[track_caller]
    pub(super) fn version_count(&self, container: &str) -> usize {
        let listing = self.send("GET", &format!("{container}?versions"), "", b"");
        serde_json::from_slice::<Vec<serde_json::Value>>(&listing.body).unwrap().len()
    }
}

#[test]
fn purge_keeps_the_current_version() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    assert_eq!(gateway.send("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    let mut first = None;
    for data in ["one", "two", "three"] {
        gateway.put("v/plain", data.as_bytes());
        let stored = gateway.send("PUT", "v/restored", "", data.as_bytes());
        first.get_or_insert(stored.header("x-object-version-id").unwrap().to_owned());
        for object in ["v/ends", "v/one-by-one"] {
            let stored = gateway.send("PUT", object, "x-delete-after: 5000\r\n", data.as_bytes());
            assert_eq!(stored.status, 201);
        }
        gateway.put("v/deleted", data.as_bytes());
    }
    let restore = format!("v/restored?version-id={}", first.unwrap());
    assert_eq!(gateway.send("PUT", &restore, "", b"").status, 201);
    assert_eq!(gateway.send("DELETE", "v/deleted", "", b"").status, 204);
    let assert_current_versions = || {
        gateway.assert_data("v/plain", "three");
        gateway.assert_data("v/restored", "one");
        gateway.assert_data("v/ends", "three");
        gateway.assert_data("v/one-by-one", "three");
    };
    assert_current_versions();
    assert_eq!(gateway.version_count("v"), 5 * 3 + 1);

    gateway.command("object purge v one-by-one --keep 2").ok();
    assert_eq!(gateway.version_count("v"), 5 * 3);
    gateway.command("object purge v none --keep 2").assert_error(5, &["none"]);
    // One version of each object stays, and the delete marker. A restored version counts as the newest.
    gateway.command("container purge v --keep 1").ok();
    assert_current_versions();
    assert_eq!(gateway.version_count("v"), 5 + 1);
    gateway.command("container purge v --keep 1 --markers-older-than 0s").ok();
    assert_current_versions();
    assert_eq!(gateway.version_count("v"), 4);
    let second_purge = gateway.command("container purge v --keep 1 --json").ok().json();
    assert_eq!((&second_purge["versions"], &second_purge["markers"]), (&0.into(), &0.into()));
    assert!(gateway.send("GET", "v/ends", "", b"").header("x-delete-at").is_some());
}

#[test]
fn metadata_changes_and_links_keep_the_data() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    gateway.put("c/parts/1", b"one ");
    gateway.put("c/parts/2", b"two");
    let manifest = "x-object-manifest: c/parts/\r\nx-object-meta-color: red\r\n";
    assert_eq!(gateway.send("PUT", "c/dynamic", manifest, b"").status, 201);
    let parts = br#"[{"path": "c/parts/1"}, {"path": "c/parts/2"}]"#;
    assert_eq!(gateway.send("PUT", "c/static?multipart-manifest=put", "", parts).status, 201);
    let link = "x-symlink-target: c/dynamic\r\n";
    assert_eq!(gateway.send("PUT", "c/link", link, b"").status, 201);
    let versions = "x-versions-enabled: true\r\nx-container-meta-color: red\r\n";
    assert_eq!(gateway.send("PUT", "v", versions, b"").status, 201);
    let expiry = "x-delete-after: 5000\r\nx-object-meta-color: red\r\n";
    assert_eq!(gateway.send("PUT", "v/ends", expiry, b"one two").status, 201);

    let objects = ["c/dynamic", "c/static", "c/link", "v/ends"];
    for path in objects {
        let object = path.replacen('/', " ", 1);
        for change in ["set OBJECT --mime-type a/b", "unset OBJECT --all-properties"] {
            gateway.command(&format!("object {}", change.replace("OBJECT", &object))).ok();
            gateway.assert_data(path, "one two");
        }
        gateway.command(&format!("object set {object} --replace -p size=small")).ok();
        gateway.assert_data(path, "one two");
        gateway.command(&format!("object link {object} c copy")).ok();
        gateway.assert_data("c/copy", "one two");
        gateway.command(&format!("object link {object} c copy --replace -p size=large")).ok();
        gateway.assert_data("c/copy", "one two");
        let swift_response = gateway.send("GET", path, "", b"");
        if path != "c/link" {
            assert_eq!(swift_response.header("content-type"), Some("a/b"), "{path}");
            assert_eq!(swift_response.header("x-object-meta-size"), Some("small"), "{path}");
            assert_eq!(swift_response.header("x-object-meta-color"), None, "{path}");
        }
    }
    assert!(gateway.send("GET", "v/ends", "", b"").header("x-delete-at").is_some());

    // Manifests and symlinks cannot be linked into another account: only objects with their own data can.
    for object in ["dynamic", "static", "link"] {
        let copied = gateway.command(&format!("object link c {object} c copy --to-account other"));
        copied.assert_error(6, &[object, "account front", "account other"]);
    }
    gateway
        .command("container snapshot c copy --to-account other")
        .assert_error(6, &["account other"]);
    gateway.store.cli(&["account", "show", "other"]).assert_error(5, &["other"]);
    gateway.command("object link --create-bucket v ends c copy --to-account other").ok();
    gateway.command("container snapshot v copied --to-account other").ok();
    for (container, object) in [("c", "copy"), ("copied", "ends")] {
        let get = ["object", "get", container, object, "-", "--account", "other"];
        assert_eq!(gateway.store.cli(&get).ok().stdout, b"one two");
    }

    // The container properties that the gateway uses internally stay too.
    gateway.command("container unset v --all-properties").ok();
    let container = gateway.send("GET", "v", "", b"");
    assert_eq!(container.header("x-versions-enabled"), Some("True"));
    assert_eq!(container.header("x-container-meta-color"), None);
}

#[test]
fn large_object_with_a_missing_segment_is_reported_incomplete() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    gateway.put("c/parts/1", b"one ");
    gateway.put("c/parts/2", b"two");
    let parts = br#"[{"path": "c/parts/1"}, {"path": "c/parts/2"}]"#;
    assert_eq!(gateway.send("PUT", "c/large?multipart-manifest=put", "", parts).status, 201);
    let link = "x-symlink-target: c/parts/2\r\n";
    assert_eq!(gateway.send("PUT", "c/link", link, b"").status, 201);
    for object in ["large", "link"] {
        let output =
            gateway.command(&format!("object head c {object} --trust-level complete")).ok();
        assert!(output.stderr.contains("only one byte"), "{}", output.stderr);
        gateway.command(&format!("object repair c {object}")).ok();
    }
    gateway.command("object delete c parts/2").ok();
    for object in ["large", "link"] {
        let output = gateway.command(&format!("object head c {object} --trust-level complete"));
        assert_eq!(output.code, Some(5), "{}", output.stderr);
        assert!(output.stderr.contains("parts/2"), "{}", output.stderr);
        let repaired = gateway.command(&format!("object repair c {object} --json"));
        assert!(repaired.code != Some(0) && repaired.stderr.contains("parts/2"));
        assert!(String::from_utf8(repaired.stdout).unwrap().contains(r#""whole":false"#));
    }
}
