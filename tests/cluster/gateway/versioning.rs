//! Swift clients and native clients see the same versions.

use super::{TIMEOUT, TestGateway};
use crate::harness::Scene;
use client::Versioning;

impl TestGateway {
    /// Enables or disables versioning. Creates the container if it is missing.
    #[track_caller]
    pub(super) fn set_versioning(&self, container: &str, enabled: bool) {
        let response =
            self.send("PUT", container, &format!("x-versions-enabled: {enabled}\r\n"), b"");
        assert!(matches!(response.status, 201 | 202), "{}", response.status);
    }

    /// Stores an object, and returns the path of that version.
    #[track_caller]
    pub(super) fn put_version(&self, path: &str, headers: &str, body: &[u8]) -> String {
        let stored = self.send("PUT", path, headers, body);
        let id = stored.header("x-object-version-id").unwrap();
        format!("{}?version-id={id}", path.split('?').next().unwrap())
    }
}

#[test]
fn the_library_reads_the_version_that_is_current_for_swift() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    gateway.set_versioning("v", true);
    let older = gateway.put_version("v/restored", "", b"current");
    gateway.put("v/restored", b"newer");
    gateway.put(&older, b"");
    gateway.put_version("v/ends", "x-delete-after: 1000\r\n", b"current");

    let container =
        gateway.store.client(TIMEOUT).container(&"front".parse().unwrap(), &"v".parse().unwrap());
    for object in ["restored", "ends"] {
        let download = scene.run(container.get_object(&object.parse().unwrap())).unwrap();
        assert_eq!(scene.run(download.bytes()).unwrap(), "current", "{object}");
    }
    assert_eq!(scene.run(container.list_objects().versions(true)).unwrap().items.len(), 3);
}

#[test]
fn versions_enabled_header_changes_the_setting_only_if_it_contradicts_it() {
    use Versioning::{Disabled, Keep, Newest, Paused, Suspended, Unlimited};
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let client = gateway.store.client(TIMEOUT);
    let (account, container) = ("front".parse().unwrap(), "c".parse().unwrap());
    let header = || {
        gateway.send("GET", "c", "", b"").header("x-versions-enabled").map(|text| text == "True")
    };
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
        gateway.set_versioning("c", enabled);
        let container_info = scene.run(client.show_container(&account, &container)).unwrap();
        assert_eq!((container_info.versioning, header()), (after, Some(enabled)), "{before:?}");
    }
    let versions = [b"1", b"2", b"3"].map(|data| gateway.put_version("c/o", "", data));
    assert_eq!(versions.map(|version| gateway.head_status(&version)), [404, 200, 200]);
}

/// An operator or another gateway has turned versioning off, and this gateway still has the old setting in its cache.
/// An object with an expiry must then not be treated as a version, or it would be hidden before it expires.
#[test]
fn expiring_objects_stay_readable_after_versioning_is_turned_off() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let expiry = "x-delete-after: 1000\r\n";
    assert_eq!(gateway.send("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    gateway.put("v/before", b"0");
    let set = ["container", "set", "v", "--account", "front", "--versioning", "off"];
    gateway.store.cli(&set).ok();

    assert_eq!(gateway.send("PUT", "v/put", expiry, b"1").status, 201);
    gateway.put("v/posted", b"2");
    for object in ["v/before", "v/posted"] {
        assert_eq!(gateway.send("POST", object, expiry, b"").status, 202);
    }
    let copy = format!("{expiry}x-copy-from: v/posted\r\n");
    assert_eq!(gateway.send("PUT", "v/copied", &copy, b"").status, 201);
    for (object, data) in [("before", b"0"), ("put", b"1"), ("posted", b"2"), ("copied", b"2")] {
        let response = gateway.send("GET", &format!("v/{object}"), "", b"");
        assert_eq!((response.status, &response.body[..]), (200, &data[..]), "{object}");
        assert!(response.header("x-delete-at").is_some(), "{object}");
        assert!(response.header("x-object-version-id").is_some(), "{object}");
    }

    // A native link has the properties of its source, but is not a version either.
    let link = ["object", "link", "--account", "front", "v", "put", "c", "linked"];
    gateway.store.cli(&link).ok();
    assert_eq!(gateway.send("POST", "c/linked", expiry, b"").status, 202);
    let response = gateway.send("GET", "c/linked", "", b"");
    assert_eq!((response.status, &response.body[..]), (200, &b"1"[..]));
}
