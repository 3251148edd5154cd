//! The metadata calls that one request makes.

use super::Front;
use crate::harness::{Scene, get};
use std::collections::BTreeMap;

const ENDS: &str = "x-delete-at: 9000000000\r\n";

impl Front {
    /// The counters of metadata calls, by their labels.
    fn counters(&self) -> BTreeMap<String, usize> {
        let metrics = get(&self.admin, "/metrics").1;
        let lines = metrics
            .lines()
            .filter_map(|line| line.strip_prefix("cairn_metadata_calls_total{call=\""));
        // The gateway asks for jobs by itself, at any time.
        let lines = lines.filter(|line| !line.starts_with("due_jobs"));
        let counters = lines.map(|line| line.rsplit_once(' ').unwrap());
        counters.map(|(labels, count)| (labels.to_owned(), count.parse().unwrap())).collect()
    }

    /// The calls of a request, by name, while the gateway remembers its account and container.
    #[track_caller]
    fn calls(
        &self,
        (method, path, headers, body): (&str, &str, &str, &[u8]),
        status: u16,
    ) -> Vec<String> {
        // The gateway looks both up for a HEAD, and remembers them for five seconds.
        let container = path.split(['/', '?']).next().unwrap();
        assert_eq!([self.look(""), self.look(container)], [204; 2]);
        let before = self.counters();
        let answered = match method {
            "HEAD" => self.look(path),
            _ => self.ask(method, path, headers, body).status,
        };
        assert_eq!(answered, status, "{method} {path}");
        let made = self.counters().into_iter().flat_map(|(labels, count)| {
            let call = labels.split('"').next().unwrap().to_owned();
            vec![call; count - before.get(&labels).unwrap_or(&0)]
        });
        made.collect()
    }
}

/// With one command for a change, no other request and no end of the gateway can come in between.
#[test]
fn requests_make_the_same_calls_with_versions_as_without() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    for container in ["enabled", "paused"] {
        front.enable(container, true);
        front.put(&format!("{container}/o"), b"kept");
    }
    front.enable("paused", false);
    for container in ["c", "enabled", "paused"] {
        let path = format!("{container}/o");
        let large = ("PUT", &*path, "", &[7; 20_000][..]);
        assert_eq!(front.calls(large, 201), ["prepare", "store_object"]);
        for (method, headers, status, expected) in [
            ("PUT", "", 201, &["store_small"][..]),
            ("DELETE", "", 204, &["remove_object"]),
            ("DELETE", "", 404, &["remove_object"]),
            ("PUT", "", 201, &["store_small"]),
            ("POST", ENDS, 202, &["describe_object", "show_object"]),
            ("PUT", ENDS, 201, &["store_small"]),
            ("GET", "", 200, &["locate"]),
            ("HEAD", "", 200, &["show_object"]),
            ("DELETE", "x-if-delete-at: 9000000001\r\n", 412, &["remove_object"]),
            ("DELETE", "x-if-delete-at: 9000000000\r\n", 204, &["remove_object"]),
        ] {
            let body = if method == "PUT" { &b"content"[..] } else { b"" };
            assert_eq!(
                front.calls((method, &path, headers, body), status),
                expected,
                "{method} {path} {headers}"
            );
        }
        let bulk = format!("{container}?bulk-delete");
        let names = format!("{path}\n{path}2\n{path}3");
        assert_eq!(front.calls(("POST", &bulk, "", names.as_bytes()), 200), ["remove_objects"]);
    }
    assert_eq!(
        front.versions("paused"),
        1,
        "each null version went with its successor or its DELETE"
    );

    let older = front.put_version("enabled/o", "", b"older");
    front.put("enabled/o", b"newer");
    for (method, path, status, expected) in [
        ("PUT", &*older, 201, "make_current"),
        ("GET", "enabled/o", 200, "locate"),
        ("GET", &older, 200, "locate"),
        ("DELETE", &older, 204, "remove_object"),
        ("DELETE", "c", 204, "delete_empty_container"),
    ] {
        assert_eq!(front.calls((method, path, "", b""), status), [expected], "{method} {path}");
    }
}
