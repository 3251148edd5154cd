//! Which requests `cairn top` counts. `tests/operating/test_activity_totals.py` compares the bytes at each API.

use crate::harness::{Scene, Store, eventually, get, server_arguments};
use std::time::Duration;

#[test]
fn refused_requests_count_without_their_buckets_and_health_probes_do_not_count() {
    let scene = Scene::new();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let swift = ready["swift"].as_str().unwrap().strip_prefix("http://").unwrap();
    for number in 0..10 {
        assert_eq!(get(swift, "/healthcheck").0, 200);
        assert_eq!(get(swift, &format!("/v1/AUTH_acme/bucket-{number}")).0, 401);
    }
    let tables = eventually("the requests are reported", Duration::from_secs(30), || {
        let top = store.cli(&["top", "--window", "60s", "--json"]).json();
        let tables = top["activity"]["tables"].clone();
        (tables["total"]["refused"] == 10).then_some(tables)
    });
    let callers = tables["callers"].as_array().unwrap();
    let anonymous = callers.iter().find(|row| row["name"] == "").unwrap();
    assert_eq!(anonymous["counts"]["requests"], 10);
    assert_eq!(anonymous["account"], "");
    assert!(tables["buckets"].as_array().unwrap().is_empty(), "{tables}");
}
