//! Logging in, and what lists, quotas and settings then do.

use super::{Front, Reply, Wire, log_in};
use crate::harness::{Scene, eventually};
use serde_json::{Value, json};
use std::time::Duration;

/// Sends a request with this token, if any, and takes the answer.
#[track_caller]
fn ask(front: &Front, token: &str, line: &str, headers: &str, body: &[u8]) -> Reply {
    let token = if token.is_empty() { String::new() } else { format!("x-auth-token: {token}\r\n") };
    let (address, length) = (&front.address, body.len());
    let mut request = format!(
        "{line} HTTP/1.1\r\nhost: {address}\r\n{token}{headers}content-length: {length}\r\n\r\n"
    )
    .into_bytes();
    request.extend_from_slice(body);
    let mut wire = Wire::to(&front.address);
    wire.send(request);
    wire.reply()
}

/// Logs in at version 3 of the identity service: the token, and what is said of it.
#[track_caller]
fn keystone(front: &Front, path: &str, identity: &Value) -> (String, Value) {
    let asked = json!({ "auth": { "identity": identity } }).to_string();
    let reply = ask(front, "", &format!("POST {path}"), "", asked.as_bytes());
    let said: Value = serde_json::from_slice(&reply.body).unwrap();
    assert_eq!(reply.status, 201, "{said}");
    (reply.header("x-subject-token").unwrap().to_owned(), said["token"].clone())
}

fn by_password(user: &str, key: &str) -> Value {
    json!({ "methods": ["password"], "password": { "user": { "id": user, "password": key } } })
}

#[track_caller]
fn create(front: &Front, user: &str, role: &str) {
    front.store.cli(&["user", "create", user, "--role", role, "--key", "testing"]).ok();
}

fn urls_work_as_they_are_typed(front: &Front) {
    let user = "x-auth-user: front:tester\r\nx-auth-key: testing\r\n";
    for path in ["/auth/v1.0", "/auth/v1.0/v1.0", "/auth/v1.0/", "/auth", "/v1.0", "//auth/v1.0"] {
        let reply = ask(front, "", &format!("GET {path}"), user, b"");
        assert_eq!(reply.status, 200, "{path}");
        assert!(reply.header("x-storage-url").unwrap().ends_with("/v1/AUTH_front"), "{path}");
    }
    for path in ["/v3/auth/tokens", "/v3/v3/auth/tokens", "/auth/v3/auth/tokens"] {
        keystone(front, path, &by_password("front:tester", "testing"));
    }
    let versions = ask(front, "", "GET /auth", "", b"");
    assert_eq!(versions.status, 300);
    assert!(String::from_utf8(versions.body).unwrap().contains("/v3/"));
}

fn every_401_has_a_challenge(front: &Front) {
    for path in
        ["/v1/AUTH_front/c/o?temp_url_sig=aa&temp_url_expires=1", "/v1/nobody/c", "/auth/v1"]
    {
        let reply = ask(front, "", &format!("GET {path}"), "", b"");
        let challenge = reply.header("www-authenticate").unwrap_or_default();
        assert!(reply.status == 401 && challenge.starts_with("Swift realm="), "{path}: {reply:?}");
    }
}

fn application_credentials_are_users(front: &Front) {
    let credential = |id: &str, secret: &str| {
        let credential = json!({ "id": id, "secret": secret });
        json!({ "methods": ["application_credential"], "application_credential": credential })
    };
    let (token, said) = keystone(front, "/v3/auth/tokens", &credential("front:tester", "testing"));
    assert_eq!(
        (&said["project"]["id"], &said["user"]["name"]),
        (&"front".into(), &"tester".into())
    );
    for path in ["/v3/projects", "/v3/users/front%3Atester/projects"] {
        let reply = ask(front, &token, &format!("GET {path}"), "", b"");
        let said: Value = serde_json::from_slice(&reply.body).unwrap();
        assert_eq!(said["projects"][0]["name"], "front", "{path}: {said}");
    }
    assert_eq!(ask(front, &token, "GET /v3/users/beta%3Aeve/projects", "", b"").status, 403);
    let wrong = json!({ "auth": { "identity": credential("0123456789abcdef", "x") } }).to_string();
    let reply = ask(front, "", "POST /v3/auth/tokens", "", wrong.as_bytes());
    let said = String::from_utf8(reply.body).unwrap();
    assert!(reply.status == 401 && said.contains("ACCOUNT:USER"), "{said}");
}

fn lists_grant_as_with_keystone_to_those_who_logged_in_there(front: &Front) {
    create(front, "beta:eve", "member");
    front.put("c/listed", b"for some");
    let (token, _) = keystone(front, "/v3/auth/tokens", &by_password("beta:eve", "testing"));
    let login = "x-auth-user: beta:eve\r\nx-auth-key: testing\r\n";
    let plain = ask(front, "", "GET /auth/v1.0", login, b"");
    let plain = plain.header("x-auth-token").unwrap();
    for (list, keystone, tempauth) in [
        ("beta:eve", 200, 200),
        ("beta%3Aeve", 200, 200),
        ("beta:*", 200, 403),
        ("*:eve", 200, 403),
        ("*:*", 200, 403),
        ("beta:beta:eve", 200, 403),
        ("beta:bob", 403, 403),
        ("member", 403, 403),
    ] {
        let set = front.ask("POST", "c", &format!("x-container-read: {list}\r\n"), b"");
        assert_eq!(set.status, 204, "{list}");
        for (token, expected) in [(token.as_str(), keystone), (plain, tempauth)] {
            let got = ask(front, token, "GET /v1/AUTH_front/c/listed", "", b"");
            assert_eq!(got.status, expected, "{list}");
        }
    }
}

fn resellers_limit_accounts(front: &Front) {
    create(front, "seller", "reseller");
    let login = "x-auth-user: seller\r\nx-auth-key: testing\r\n";
    let seller = ask(front, "", "GET /auth/v1.0", login, b"");
    let seller = seller.header("x-auth-token").unwrap();
    let account = "POST /v1/AUTH_front";
    eventually("the account counts its objects", Duration::from_secs(30), || {
        let shown = ask(front, &front.token, "HEAD /v1/AUTH_front", "", b"");
        (shown.header("x-account-object-count") != Some("0")).then_some(())
    });
    for name in ["X-Account-Quota-Bytes", "X-Account-Quota-Count", "X-Account-Meta-Quota-Bytes"] {
        let refused = ask(front, &front.token, account, &format!("{name}: 1\r\n"), b"");
        assert_eq!(refused.status, 403, "{name} by the owner");
        let refused = ask(front, seller, account, &format!("{name}: many\r\n"), b"");
        assert_eq!(refused.status, 400, "{name}");
        assert_eq!(ask(front, seller, account, &format!("{name}: 1\r\n"), b"").status, 204);
        let shown = ask(front, &front.token, "HEAD /v1/AUTH_front", "", b"");
        assert_eq!(shown.header(&name.to_lowercase()), Some("1"), "{name}");
        assert_eq!(front.ask("PUT", "c/too-much", "", b"too much").status, 413, "{name}");
        // Either way of removing it, and under either name.
        let remove = match name {
            "X-Account-Quota-Count" => "X-Remove-Account-Quota-Count: x\r\n",
            _ => "X-Account-Quota-Bytes:\r\n",
        };
        assert_eq!(ask(front, seller, account, remove, b"").status, 204);
        front.put("c/enough", b"not too much");
    }
    let of_policy = "x-account-quota-bytes-policy-SINGLE: 1\r\n";
    assert_eq!(ask(front, seller, account, of_policy, b"").status, 400);
    assert_eq!(ask(front, &front.token, account, of_policy, b"").status, 403);
}

fn what_would_have_no_effect_is_refused(front: &Front) {
    let sync = "x-container-sync-to: //realm/cluster/AUTH_x/c\r\nx-container-sync-key: k\r\n";
    for method in ["PUT", "POST"] {
        let reply = front.ask(method, "c", sync, b"");
        let said = String::from_utf8(reply.body).unwrap();
        assert!(reply.status == 400 && said.contains("not be copied"), "{}: {said}", reply.status);
    }
    // Which is how clients say that there shall be none.
    let none = "x-container-sync-to:\r\nx-container-sync-key:\r\n";
    assert_eq!(front.ask("POST", "c", none, b"").status, 204);
}

#[test]
fn users_get_in_as_far_as_they_may() {
    let scene = Scene::new();
    let front = Front::start(&scene, &["--region", "eu-1"]);
    urls_work_as_they_are_typed(&front);
    every_401_has_a_challenge(&front);
    application_credentials_are_users(&front);
    lists_grant_as_with_keystone_to_those_who_logged_in_there(&front);
    resellers_limit_accounts(&front);
    what_would_have_no_effect_is_refused(&front);
    let (_, said) = keystone(&front, "/v3/auth/tokens", &by_password("front:tester", "testing"));
    assert!(said["catalog"].to_string().contains("eu-1"));
    for (path, status) in [("c/missing", 412), ("nowhere/missing", 412), ("c/listed", 200)] {
        assert_eq!(front.ask("GET", path, "if-match: *\r\n", b"").status, status, "{path}");
    }
    // The key of before is good as long as it is not changed.
    log_in(&mut Wire::to(&front.address));
    let key = front.store.cli(&["user", "set", "front:tester", "--key", "testing "]);
    assert!(key.code != Some(0) && key.error.contains("end with a space"), "{}", key.error);
    log_in(&mut Wire::to(&front.address));
}
