//! No Swift request removes or changes a locked version.

use super::TestGateway;
use crate::harness::Scene;

impl TestGateway {
    /// Sends a request, and asserts that the response has this status and contains `words`.
    #[track_caller]
    fn assert_response(
        &self,
        (method, path, headers, body): (&str, &str, &str, &str),
        status: u16,
        words: &str,
    ) {
        let response = self.send(method, path, headers, body.as_bytes());
        let response_body = String::from_utf8_lossy(&response.body);
        assert!(
            response.status == status && response_body.contains(words),
            "{method} {path}: {} {response_body}",
            response.status
        );
    }
}

#[test]
fn no_request_removes_or_changes_a_locked_version() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    assert_eq!(gateway.send("PUT", "v", "", b"").status, 201);
    gateway.put("v/held", b"kept");
    gateway.command("container set v --versioning unlimited --lock --retention-mode governance --retention-days 1").ok();
    gateway.command("object lock v held --legal-hold").ok();
    let retained = gateway.put_version("v/retained", "", b"kept");

    for (version, reason) in [("v/held?version-id=null", "legal hold"), (&retained, "governance")] {
        let object = version.split('?').next().unwrap();
        gateway.assert_response(("DELETE", version, "", ""), 403, reason);
        for change in ["x-object-meta-color: red\r\n", "content-type: a/b\r\n"] {
            gateway.assert_response(("POST", object, change, ""), 403, reason);
        }
        gateway.assert_data(object, "kept");
    }
    for method in ["POST", "PUT"] {
        gateway.assert_response(
            (method, "v", "x-versions-enabled: false\r\n", ""),
            409,
            "object lock",
        );
    }

    // These requests only hide the locked version; it still exists.
    gateway.assert_response(("POST", "?bulk-delete", "", "v/retained\nv"), 200, "v, 409 Conflict");
    assert_eq!(gateway.head_status("v/retained"), 404);
    gateway.put("v/retained", b"newer");
    gateway.assert_response(("DELETE", "v/retained", "", ""), 204, "");
    gateway.assert_response(("DELETE", "v", "", ""), 409, "Delete all versions");
    gateway.put(&retained, b"");
    gateway.assert_response(("POST", "v", "x-history-location: c\r\n", ""), 204, "");
    gateway.assert_response(("DELETE", "v/retained", "", ""), 204, "");
    gateway.assert_response(("GET", &retained, "", ""), 200, "kept");

    // A manifest is locked only if its segments are.
    gateway.put("c/segment", b"whole");
    let unprotected = r#"[{"path": "c/segment"}]"#;
    gateway.assert_response(
        ("PUT", "v/large?multipart-manifest=put", "", unprotected),
        409,
        "c/segment",
    );
    gateway.assert_response(("PUT", "v/large", "x-object-manifest: v/seg\r\n", ""), 409, "static");
    gateway.put("v/segment", b"whole");
    let large =
        gateway.put_version("v/large?multipart-manifest=put", "", br#"[{"path": "v/segment"}]"#);
    let refused = gateway.command("object lock v large --legal-hold");
    assert!(refused.stderr.contains("lock the copy"), "{}", refused.stderr);
    gateway.put("c/outer?multipart-manifest=put", br#"[{"path": "v/large"}]"#);
    let refused = gateway.command("object link c outer v linked");
    assert!(refused.stderr.contains("would not protect"), "{}", refused.stderr);
    gateway.command("object link c outer c linked").ok();
    for path in ["v/large?".to_owned(), format!("{large}&")] {
        gateway.assert_response(
            ("DELETE", &format!("{path}multipart-manifest=delete"), "", ""),
            403,
            "protected by a retention",
        );
    }
    gateway.assert_response(
        ("DELETE", "c/outer?multipart-manifest=delete", "", ""),
        200,
        "/v/large, 403 Forbidden",
    );
    gateway.assert_data("v/large", "whole");

    gateway.command("object unlock v held --legal-hold").ok();
    gateway.assert_response(("DELETE", "v/held?version-id=null", "", ""), 204, "");
}
