//! Objects of Swift's clients under commands of the command line.

use super::Front;
use crate::harness::{Answer, Scene};

impl Front {
    /// A command in the account of Swift's clients.
    pub(super) fn command(&self, line: &str) -> Answer {
        let words: Vec<_> = line.split(' ').chain(["--account", "front"]).collect();
        self.store.cli(&words)
    }

    /// The content of an object, as both kinds of clients read it.
    #[track_caller]
    pub(super) fn holds(&self, path: &str, content: &str) {
        let got = self.ask("GET", path, "", b"");
        assert_eq!((got.status, &*got.body), (200, content.as_bytes()), "{path}");
        let got = self.command(&format!("object get {} -", path.replacen('/', " ", 1))).ok();
        assert_eq!(got.out, content.as_bytes(), "{path}");
    }

    /// How many versions a listing of Swift shows.
    #[track_caller]
    pub(super) fn versions(&self, container: &str) -> usize {
        let listed = self.ask("GET", &format!("{container}?versions"), "", b"");
        serde_json::from_slice::<Vec<serde_json::Value>>(&listed.body).unwrap().len()
    }
}

#[test]
fn a_purge_leaves_the_version_that_is_current() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    assert_eq!(front.ask("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    let mut first = None;
    for content in ["one", "two", "three"] {
        front.put("v/plain", content.as_bytes());
        let stored = front.ask("PUT", "v/restored", "", content.as_bytes());
        first.get_or_insert(stored.header("x-object-version-id").unwrap().to_owned());
        for object in ["v/ends", "v/one-by-one"] {
            let stored = front.ask("PUT", object, "x-delete-after: 5000\r\n", content.as_bytes());
            assert_eq!(stored.status, 201);
        }
        front.put("v/deleted", content.as_bytes());
    }
    let restore = format!("v/restored?version-id={}", first.unwrap());
    assert_eq!(front.ask("PUT", &restore, "", b"").status, 201);
    assert_eq!(front.ask("DELETE", "v/deleted", "", b"").status, 204);
    let all = || {
        front.holds("v/plain", "three");
        front.holds("v/restored", "one");
        front.holds("v/ends", "three");
        front.holds("v/one-by-one", "three");
    };
    all();
    assert_eq!(front.versions("v"), 5 * 3 + 1);

    front.command("object purge v one-by-one --keep 2").ok();
    assert_eq!(front.versions("v"), 5 * 3);
    front.command("object purge v none --keep 2").refused(5, &["none"]);
    // The newest one of each stays, and of what was restored the current one too.
    front.command("container purge v --keep 1").ok();
    all();
    assert_eq!(front.versions("v"), 5 + 1 + 1);
    front.command("container purge v --keep 1 --markers-older-than 0s").ok();
    all();
    assert_eq!(front.versions("v"), 5);
    let again = front.command("container purge v --keep 1 --json").ok().json();
    assert_eq!((&again["versions"], &again["markers"]), (&0.into(), &0.into()));
    assert!(front.ask("GET", "v/ends", "", b"").header("x-delete-at").is_some());
}

#[test]
fn changes_and_copies_keep_the_content() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    front.put("c/parts/1", b"one ");
    front.put("c/parts/2", b"two");
    let manifest = "x-object-manifest: c/parts/\r\nx-object-meta-color: red\r\n";
    assert_eq!(front.ask("PUT", "c/dynamic", manifest, b"").status, 201);
    let parts = br#"[{"path": "c/parts/1"}, {"path": "c/parts/2"}]"#;
    assert_eq!(front.ask("PUT", "c/static?multipart-manifest=put", "", parts).status, 201);
    let link = "x-symlink-target: c/dynamic\r\n";
    assert_eq!(front.ask("PUT", "c/link", link, b"").status, 201);
    let versions = "x-versions-enabled: true\r\nx-container-meta-color: red\r\n";
    assert_eq!(front.ask("PUT", "v", versions, b"").status, 201);
    let ends = "x-delete-after: 5000\r\nx-object-meta-color: red\r\n";
    assert_eq!(front.ask("PUT", "v/ends", ends, b"one two").status, 201);

    let objects = ["c/dynamic", "c/static", "c/link", "v/ends"];
    for path in objects {
        let object = path.replacen('/', " ", 1);
        for change in ["set OBJECT --mime-type a/b", "unset OBJECT --all-properties"] {
            front.command(&format!("object {}", change.replace("OBJECT", &object))).ok();
            front.holds(path, "one two");
        }
        front.command(&format!("object set {object} --replace -p size=small")).ok();
        front.holds(path, "one two");
        front.command(&format!("object link {object} c copy")).ok();
        front.holds("c/copy", "one two");
        front.command(&format!("object link {object} c copy --replace -p size=large")).ok();
        front.holds("c/copy", "one two");
        let seen = front.ask("GET", path, "", b"");
        if path != "c/link" {
            assert_eq!(seen.header("content-type"), Some("a/b"), "{path}");
            assert_eq!(seen.header("x-object-meta-size"), Some("small"), "{path}");
            assert_eq!(seen.header("x-object-meta-color"), None, "{path}");
        }
    }
    assert!(front.ask("GET", "v/ends", "", b"").header("x-delete-at").is_some());

    // Only that which has its content itself goes into another account.
    for object in ["dynamic", "static", "link"] {
        let copied = front.command(&format!("object link c {object} c copy --to-account other"));
        copied.refused(6, &[object, "account front", "account other"]);
    }
    front.command("container snapshot c copy --to-account other").refused(6, &["account other"]);
    front.store.cli(&["account", "show", "other"]).refused(5, &["other"]);
    front.command("object link v ends c copy --to-account other").ok();
    front.command("container snapshot v copied --to-account other").ok();
    for (container, object) in [("c", "copy"), ("copied", "ends")] {
        let got = ["object", "get", container, object, "-", "--account", "other"];
        assert_eq!(front.store.cli(&got).ok().out, b"one two");
    }

    // The properties that a gateway keeps with a container stay, too.
    front.command("container unset v --all-properties").ok();
    let container = front.ask("GET", "v", "", b"");
    assert_eq!(container.header("x-versions-enabled"), Some("True"));
    assert_eq!(container.header("x-container-meta-color"), None);
}

#[test]
fn a_large_object_without_its_segments_is_not_whole() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    front.put("c/parts/1", b"one ");
    front.put("c/parts/2", b"two");
    let parts = br#"[{"path": "c/parts/1"}, {"path": "c/parts/2"}]"#;
    assert_eq!(front.ask("PUT", "c/large?multipart-manifest=put", "", parts).status, 201);
    let link = "x-symlink-target: c/parts/2\r\n";
    assert_eq!(front.ask("PUT", "c/link", link, b"").status, 201);
    for object in ["large", "link"] {
        let seen = front.command(&format!("object head c {object} --trust-level complete")).ok();
        assert!(seen.error.contains("only a byte"), "{}", seen.error);
        front.command(&format!("object repair c {object}")).ok();
    }
    front.command("object delete c parts/2").ok();
    for object in ["large", "link"] {
        let seen = front.command(&format!("object head c {object} --trust-level complete"));
        assert_eq!(seen.code, Some(5), "{}", seen.error);
        assert!(seen.error.contains("parts/2"), "{}", seen.error);
        let repaired = front.command(&format!("object repair c {object} --json"));
        assert!(repaired.code != Some(0) && repaired.error.contains("parts/2"));
        assert!(String::from_utf8(repaired.out).unwrap().contains(r#""whole":false"#));
    }
}
