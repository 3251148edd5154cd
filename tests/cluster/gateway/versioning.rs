//! Versions as clients of Swift and of the native API share them.

use super::{Front, PATIENCE};
use crate::harness::Scene;
use client::Versioning;

impl Front {
    /// Enables or disables the versions of a container, which is made if need be.
    #[track_caller]
    pub(super) fn enable(&self, container: &str, enabled: bool) {
        let reply = self.ask("PUT", container, &format!("x-versions-enabled: {enabled}\r\n"), b"");
        assert!(matches!(reply.status, 201 | 202), "{}", reply.status);
    }

    /// Stores an object, and returns the path of that version.
    #[track_caller]
    pub(super) fn put_version(&self, path: &str, headers: &str, body: &[u8]) -> String {
        let stored = self.ask("PUT", path, headers, body);
        let id = stored.header("x-object-version-id").unwrap();
        format!("{}?version-id={id}", path.split('?').next().unwrap())
    }
}

#[test]
fn the_library_reads_the_version_that_is_current_for_swift() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    front.enable("v", true);
    let older = front.put_version("v/restored", "", b"current");
    front.put("v/restored", b"newer");
    front.put(&older, b"");
    front.put_version("v/ends", "x-delete-after: 1000\r\n", b"current");

    let container =
        front.store.client(PATIENCE).container(&"front".parse().unwrap(), &"v".parse().unwrap());
    for object in ["restored", "ends"] {
        let download = scene.run(container.get_object(&object.parse().unwrap())).unwrap();
        assert_eq!(scene.run(download.bytes()).unwrap(), "current", "{object}");
    }
    assert_eq!(scene.run(container.list_objects().versions(true)).unwrap().items.len(), 3);
}

#[test]
fn the_header_changes_only_a_versioning_that_contradicts_it() {
    use Versioning::{Disabled, Keep, Newest, Paused, Suspended, Unlimited};
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    let client = front.store.client(PATIENCE);
    let (account, container) = ("front".parse().unwrap(), "c".parse().unwrap());
    let header =
        || front.ask("GET", "c", "", b"").header("x-versions-enabled").map(|text| text == "True");
    assert_eq!(header(), None);
    for (before, enabled, after) in [
        (Keep(3), true, Keep(3)),
        (Keep(3), false, Paused),
        (Suspended, true, Unlimited),
        (Suspended, false, Paused),
        (Paused, true, Unlimited),
        (Disabled, false, Disabled),
        (Newest(2), true, Newest(2)),
    ] {
        scene.run(client.update_container(&account, &container).versioning(before)).unwrap();
        assert_eq!(header(), Some(before.keeps_versions()), "{before:?}");
        front.enable("c", enabled);
        let found = scene.run(client.show_container(&account, &container)).unwrap();
        assert_eq!((found.versioning, header()), (after, Some(enabled)), "{before:?}");
    }
    let versions = [b"1", b"2", b"3"].map(|content| front.put_version("c/o", "", content));
    assert_eq!(versions.map(|version| front.look(&version)), [404, 200, 200]);
}

/// Another gateway, or an operator, changed the container behind this gateway's back: an object
/// that is to end by itself must not be taken for a version, which something else would be put over.
#[test]
fn what_is_to_end_where_no_versions_are_kept_any_more_stays_until_then() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    let ends = "x-delete-after: 1000\r\n";
    assert_eq!(front.ask("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    front.put("v/before", b"0");
    let set = ["container", "set", "v", "--account", "front", "--versioning", "suspended"];
    front.store.cli(&set).ok();

    assert_eq!(front.ask("PUT", "v/put", ends, b"1").status, 201);
    front.put("v/posted", b"2");
    for object in ["v/before", "v/posted"] {
        assert_eq!(front.ask("POST", object, ends, b"").status, 202);
    }
    let copy = format!("{ends}x-copy-from: v/posted\r\n");
    assert_eq!(front.ask("PUT", "v/copied", &copy, b"").status, 201);
    for (object, content) in [("before", b"0"), ("put", b"1"), ("posted", b"2"), ("copied", b"2")] {
        let reply = front.ask("GET", &format!("v/{object}"), "", b"");
        assert_eq!((reply.status, &reply.body[..]), (200, &content[..]), "{object}");
        assert!(reply.header("x-delete-at").is_some(), "{object}");
        assert!(reply.header("x-object-version-id").is_some(), "{object}");
    }

    // A link that the store makes has the properties of its source, and is no version all the same.
    let link = ["object", "link", "--account", "front", "v", "put", "c", "linked"];
    front.store.cli(&link).ok();
    assert_eq!(front.ask("POST", "c/linked", ends, b"").status, 202);
    let reply = front.ask("GET", "c/linked", "", b"");
    assert_eq!((reply.status, &reply.body[..]), (200, &b"1"[..]));
}
