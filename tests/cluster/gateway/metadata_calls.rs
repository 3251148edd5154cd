//! The metadata calls that one request makes.

use super::TestGateway;
use crate::harness::{CHUNKED_BYTES, Scene, get};
use std::collections::BTreeMap;

const EXPIRY_HEADER: &str = "x-delete-at: 9000000000\r\n";

/// The calls that daemons make in the background, or whenever a cached record expires.
const PERIODIC_CALLS: &[&str] = &[
    "due_jobs",
    "get_map",
    "get_members",
    "get_recovery",
    "get_status",
    "get_upkeep",
    "heartbeat",
    "is_account_suspended",
    "list_replications",
    "list_sites",
    "report_activity",
    "report_gateway",
    "report_key_uses",
    "report_links",
    "report_remotes",
    "report_vault",
    "report_workers",
    "resolve_principal",
    "show_user",
];

impl TestGateway {
    /// The counters of metadata calls, by their labels.
    fn metadata_call_counters(&self) -> BTreeMap<String, usize> {
        let metrics = get(&self.admin, "/metrics").1;
        let lines = metrics
            .lines()
            .filter_map(|line| line.strip_prefix("cairn_metadata_calls_total{call=\""));
        let lines = lines.filter(|line| !PERIODIC_CALLS.iter().any(|call| line.starts_with(call)));
        let counters = lines.map(|line| line.rsplit_once(' ').unwrap());
        counters.map(|(labels, count)| (labels.to_owned(), count.parse().unwrap())).collect()
    }

    /// Sends a request while the gateway has its account and container in the cache. Returns the names of the metadata
    /// calls that the request made.
    #[track_caller]
    fn metadata_calls(
        &self,
        (method, path, headers, body): (&str, &str, &str, &[u8]),
        status: u16,
    ) -> Vec<String> {
        // These HEADs make the gateway look up the account and the container, and cache them for five seconds.
        let container = path.split(['/', '?']).next().unwrap();
        assert_eq!([self.head_status(""), self.head_status(container)], [204; 2]);
        let before = self.metadata_call_counters();
        let actual_status = match method {
            "HEAD" => self.head_status(path),
            _ => self.send(method, path, headers, body).status,
        };
        assert_eq!(actual_status, status, "{method} {path}");
        let calls = self.metadata_call_counters().into_iter().flat_map(|(labels, count)| {
            let call = labels.split('"').next().unwrap().to_owned();
            vec![call; count - before.get(&labels).unwrap_or(&0)]
        });
        calls.collect()
    }
}

/// Each change is a single command, so neither another request nor a crash of the gateway can interrupt it.
#[test]
fn requests_make_the_same_calls_with_versions_as_without() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    for container in ["enabled", "paused"] {
        gateway.set_versioning(container, true);
        gateway.put(&format!("{container}/o"), b"kept");
    }
    gateway.set_versioning("paused", false);
    for container in ["c", "enabled", "paused"] {
        let path = format!("{container}/o");
        let large = ("PUT", &*path, "", &[7; CHUNKED_BYTES][..]);
        assert_eq!(gateway.metadata_calls(large, 201), ["prepare", "store_object"]);
        for (method, headers, status, expected) in [
            ("PUT", "", 201, &["store_small"][..]),
            ("DELETE", "", 204, &["remove_object"]),
            ("DELETE", "", 404, &["remove_object"]),
            ("PUT", "", 201, &["store_small"]),
            ("POST", EXPIRY_HEADER, 202, &["describe_object", "show_object"]),
            ("PUT", EXPIRY_HEADER, 201, &["store_small"]),
            ("GET", "", 200, &["locate"]),
            ("HEAD", "", 200, &["show_object"]),
            ("DELETE", "x-if-delete-at: 9000000001\r\n", 412, &["remove_object"]),
            ("DELETE", "x-if-delete-at: 9000000000\r\n", 204, &["remove_object"]),
        ] {
            let body = if method == "PUT" { &b"content"[..] } else { b"" };
            assert_eq!(
                gateway.metadata_calls((method, &path, headers, body), status),
                expected,
                "{method} {path} {headers}"
            );
        }
        let bulk = format!("{container}?bulk-delete");
        let names = format!("{path}\n{path}2\n{path}3");
        assert_eq!(
            gateway.metadata_calls(("POST", &bulk, "", names.as_bytes()), 200),
            ["remove_objects"]
        );
    }
    assert_eq!(
        gateway.version_count("paused"),
        1,
        "each null version was removed by its successor or its DELETE"
    );

    let older = gateway.put_version("enabled/o", "", b"older");
    gateway.put("enabled/o", b"newer");
    for (method, path, status, expected) in [
        ("PUT", &*older, 201, "make_current"),
        ("GET", "enabled/o", 200, "locate"),
        ("GET", &older, 200, "locate"),
        ("DELETE", &older, 204, "remove_object"),
        ("DELETE", "c", 204, "delete_empty_container"),
    ] {
        assert_eq!(
            gateway.metadata_calls((method, path, "", b""), status),
            [expected],
            "{method} {path}"
        );
    }
}
