//! Locked versions under every request of Swift that removes or changes something.

use super::Front;
use crate::harness::Scene;

impl Front {
    /// Sends a request whose answer must have a status and say some words.
    #[track_caller]
    fn answers(
        &self,
        (method, path, headers, body): (&str, &str, &str, &str),
        status: u16,
        words: &str,
    ) {
        let reply = self.ask(method, path, headers, body.as_bytes());
        let said = String::from_utf8_lossy(&reply.body);
        assert!(
            reply.status == status && said.contains(words),
            "{method} {path}: {} {said}",
            reply.status
        );
    }
}

#[test]
fn no_request_removes_or_changes_a_locked_version() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    assert_eq!(front.ask("PUT", "v", "", b"").status, 201);
    front.put("v/held", b"kept");
    front.command("container set v --versioning unlimited --lock --retention-mode governance --retention-days 1").ok();
    front.command("object lock v held --legal-hold").ok();
    let retained = front.put_version("v/retained", "", b"kept");

    for (version, reason) in [("v/held?version-id=null", "legal hold"), (&retained, "governance")] {
        let object = version.split('?').next().unwrap();
        front.answers(("DELETE", version, "", ""), 403, reason);
        for change in ["x-object-meta-color: red\r\n", "content-type: a/b\r\n"] {
            front.answers(("POST", object, change, ""), 403, reason);
        }
        front.holds(object, "kept");
    }
    for method in ["POST", "PUT"] {
        front.answers((method, "v", "x-versions-enabled: false\r\n", ""), 409, "object lock");
    }

    // These requests cover the version, and it stays.
    front.answers(("POST", "?bulk-delete", "", "v/retained\nv"), 200, "v, 409 Conflict");
    assert_eq!(front.look("v/retained"), 404);
    front.put("v/retained", b"newer");
    front.answers(("DELETE", "v/retained", "", ""), 204, "");
    front.answers(("DELETE", "v", "", ""), 409, "Delete all versions");
    front.put(&retained, b"");
    front.answers(("POST", "v", "x-history-location: c\r\n", ""), 204, "");
    front.answers(("DELETE", "v/retained", "", ""), 204, "");
    front.answers(("GET", &retained, "", ""), 200, "kept");

    // A locked manifest keeps its segments, which have no lock.
    front.put("c/segment", b"whole");
    let large =
        front.put_version("v/large?multipart-manifest=put", "", br#"[{"path": "c/segment"}]"#);
    front.put("c/outer?multipart-manifest=put", br#"[{"path": "v/large"}]"#);
    for path in ["v/large?".to_owned(), format!("{large}&")] {
        front.answers(
            ("DELETE", &format!("{path}multipart-manifest=delete"), "", ""),
            403,
            "locked",
        );
    }
    front.answers(
        ("DELETE", "c/outer?multipart-manifest=delete", "", ""),
        200,
        "/v/large, 403 Forbidden",
    );
    front.holds("v/large", "whole");

    front.command("object unlock v held --legal-hold").ok();
    front.answers(("DELETE", "v/held?version-id=null", "", ""), 204, "");
}
