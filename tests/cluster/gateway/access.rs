//! Swift authentication, ACLs and account quotas.

use super::{RawConnection, RawResponse, TestGateway, log_in};
use crate::harness::{Scene, eventually};
use serde_json::{Value, json};
use std::time::Duration;

/// Sends a request, with this token unless it is empty, and returns the response.
#[track_caller]
fn send_with_token(
    gateway: &TestGateway,
    token: &str,
    line: &str,
    headers: &str,
    body: &[u8],
) -> RawResponse {
    let token = if token.is_empty() { String::new() } else { format!("x-auth-token: {token}\r\n") };
    let (address, length) = (&gateway.address, body.len());
    let mut request = format!(
        "{line} HTTP/1.1\r\nhost: {address}\r\n{token}{headers}content-length: {length}\r\n\r\n"
    )
    .into_bytes();
    request.extend_from_slice(body);
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send(request);
    connection.read_response()
}

/// Logs in through Keystone v3. Returns the token, and the `token` object of the response.
#[track_caller]
fn keystone_login(gateway: &TestGateway, path: &str, identity: &Value) -> (String, Value) {
    let request_body = json!({ "auth": { "identity": identity } }).to_string();
    let response =
        send_with_token(gateway, "", &format!("POST {path}"), "", request_body.as_bytes());
    let response_body: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(response.status, 201, "{response_body}");
    (response.header("x-subject-token").unwrap().to_owned(), response_body["token"].clone())
}

fn password_identity(user: &str, key: &str) -> Value {
    json!({ "methods": ["password"], "password": { "user": { "id": user, "password": key } } })
}

#[track_caller]
fn create_user(gateway: &TestGateway, user: &str, role: &str) {
    gateway
        .store
        .cli(&["user", "create", "--create-account", user, "--role", role, "--key", "testing"])
        .ok();
}

fn common_variants_of_auth_urls_work(gateway: &TestGateway) {
    let user = "x-auth-user: front:tester\r\nx-auth-key: testing\r\n";
    for path in ["/auth/v1.0", "/auth/v1.0/v1.0", "/auth/v1.0/", "/auth", "/v1.0", "//auth/v1.0"] {
        let response = send_with_token(gateway, "", &format!("GET {path}"), user, b"");
        assert_eq!(response.status, 200, "{path}");
        assert!(response.header("x-storage-url").unwrap().ends_with("/v1/AUTH_front"), "{path}");
    }
    for path in ["/v3/auth/tokens", "/v3/v3/auth/tokens", "/auth/v3/auth/tokens"] {
        keystone_login(gateway, path, &password_identity("front:tester", "testing"));
    }
    let versions = send_with_token(gateway, "", "GET /auth", "", b"");
    assert_eq!(versions.status, 300);
    assert!(String::from_utf8(versions.body).unwrap().contains("/v3/"));
}

fn every_401_has_a_challenge(gateway: &TestGateway) {
    for path in
        ["/v1/AUTH_front/c/o?temp_url_sig=aa&temp_url_expires=1", "/v1/nobody/c", "/auth/v1"]
    {
        let response = send_with_token(gateway, "", &format!("GET {path}"), "", b"");
        let challenge = response.header("www-authenticate").unwrap_or_default();
        assert!(
            response.status == 401 && challenge.starts_with("Swift realm="),
            "{path}: {response:?}"
        );
    }
}

fn application_credentials_are_users(gateway: &TestGateway) {
    let credential = |id: &str, secret: &str| {
        let credential = json!({ "id": id, "secret": secret });
        json!({ "methods": ["application_credential"], "application_credential": credential })
    };
    let (token, response_body) =
        keystone_login(gateway, "/v3/auth/tokens", &credential("front:tester", "testing"));
    assert_eq!(
        (&response_body["project"]["id"], &response_body["user"]["name"]),
        (&"front".into(), &"tester".into())
    );
    for path in ["/v3/projects", "/v3/users/front%3Atester/projects"] {
        let response = send_with_token(gateway, &token, &format!("GET {path}"), "", b"");
        let response_body: Value = serde_json::from_slice(&response.body).unwrap();
        assert_eq!(response_body["projects"][0]["name"], "front", "{path}: {response_body}");
    }
    assert_eq!(
        send_with_token(gateway, &token, "GET /v3/users/beta%3Aeve/projects", "", b"").status,
        403
    );
    let wrong = json!({ "auth": { "identity": credential("0123456789abcdef", "x") } }).to_string();
    let response = send_with_token(gateway, "", "POST /v3/auth/tokens", "", wrong.as_bytes());
    let response_body = String::from_utf8(response.body).unwrap();
    assert!(response.status == 401 && response_body.contains("ACCOUNT:USER"), "{response_body}");
}

fn keystone_acl_forms_apply_only_to_keystone_tokens(gateway: &TestGateway) {
    create_user(gateway, "beta:eve", "member");
    gateway.put("c/listed", b"for some");
    let (token, _) =
        keystone_login(gateway, "/v3/auth/tokens", &password_identity("beta:eve", "testing"));
    let login = "x-auth-user: beta:eve\r\nx-auth-key: testing\r\n";
    let tempauth_token = send_with_token(gateway, "", "GET /auth/v1.0", login, b"");
    let tempauth_token = tempauth_token.header("x-auth-token").unwrap();
    for (acl, keystone, tempauth) in [
        ("beta:eve", 200, 200),
        ("beta%3Aeve", 200, 200),
        ("beta:*", 200, 403),
        ("*:eve", 200, 403),
        ("*:*", 200, 403),
        ("beta:beta:eve", 200, 403),
        ("beta:bob", 403, 403),
        ("member", 403, 403),
    ] {
        let set = gateway.send("POST", "c", &format!("x-container-read: {acl}\r\n"), b"");
        assert_eq!(set.status, 204, "{acl}");
        for (token, expected) in [(token.as_str(), keystone), (tempauth_token, tempauth)] {
            let response = send_with_token(gateway, token, "GET /v1/AUTH_front/c/listed", "", b"");
            assert_eq!(response.status, expected, "{acl}");
        }
    }
}

fn only_resellers_set_account_quotas(gateway: &TestGateway) {
    create_user(gateway, "seller", "reseller");
    let login = "x-auth-user: seller\r\nx-auth-key: testing\r\n";
    let reseller = send_with_token(gateway, "", "GET /auth/v1.0", login, b"");
    let reseller = reseller.header("x-auth-token").unwrap();
    let account = "POST /v1/AUTH_front";
    eventually("the account counts its objects", Duration::from_secs(30), || {
        let head = send_with_token(gateway, &gateway.token, "HEAD /v1/AUTH_front", "", b"");
        (head.header("x-account-object-count") != Some("0")).then_some(())
    });
    for name in ["X-Account-Quota-Bytes", "X-Account-Quota-Count", "X-Account-Meta-Quota-Bytes"] {
        let rejected =
            send_with_token(gateway, &gateway.token, account, &format!("{name}: 1\r\n"), b"");
        assert_eq!(rejected.status, 403, "{name} by the owner");
        let rejected =
            send_with_token(gateway, reseller, account, &format!("{name}: many\r\n"), b"");
        assert_eq!(rejected.status, 400, "{name}");
        assert_eq!(
            send_with_token(gateway, reseller, account, &format!("{name}: 1\r\n"), b"").status,
            204
        );
        let head = send_with_token(gateway, &gateway.token, "HEAD /v1/AUTH_front", "", b"");
        assert_eq!(head.header(&name.to_lowercase()), Some("1"), "{name}");
        assert_eq!(gateway.send("PUT", "c/too-much", "", b"too much").status, 413, "{name}");
        // Covers both ways to remove a quota, and both names of the byte quota.
        let remove = match name {
            "X-Account-Quota-Count" => "X-Remove-Account-Quota-Count: x\r\n",
            _ => "X-Account-Quota-Bytes:\r\n",
        };
        assert_eq!(send_with_token(gateway, reseller, account, remove, b"").status, 204);
        gateway.put("c/enough", b"not too much");
    }
    let policy_quota_header = "x-account-quota-bytes-policy-SINGLE: 1\r\n";
    assert_eq!(send_with_token(gateway, reseller, account, policy_quota_header, b"").status, 400);
    assert_eq!(
        send_with_token(gateway, &gateway.token, account, policy_quota_header, b"").status,
        403
    );
}

fn container_sync_is_rejected(gateway: &TestGateway) {
    let sync = "x-container-sync-to: //realm/cluster/AUTH_x/c\r\nx-container-sync-key: k\r\n";
    for method in ["PUT", "POST"] {
        let response = gateway.send(method, "c", sync, b"");
        let response_body = String::from_utf8(response.body).unwrap();
        assert!(
            response.status == 400 && response_body.contains("Container sync is not supported"),
            "{}: {response_body}",
            response.status
        );
    }
    // Clients send empty values to disable container sync, which is accepted.
    let empty_sync_headers = "x-container-sync-to:\r\nx-container-sync-key:\r\n";
    assert_eq!(gateway.send("POST", "c", empty_sync_headers, b"").status, 204);
}

#[test]
fn authentication_acls_and_quotas_are_enforced() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &["--swift-region", "eu-1"]);
    common_variants_of_auth_urls_work(&gateway);
    every_401_has_a_challenge(&gateway);
    application_credentials_are_users(&gateway);
    keystone_acl_forms_apply_only_to_keystone_tokens(&gateway);
    only_resellers_set_account_quotas(&gateway);
    container_sync_is_rejected(&gateway);
    let (_, response_body) =
        keystone_login(&gateway, "/v3/auth/tokens", &password_identity("front:tester", "testing"));
    assert!(response_body["catalog"].to_string().contains("eu-1"));
    for (path, status) in [("c/missing", 412), ("nowhere/missing", 412), ("c/listed", 200)] {
        assert_eq!(gateway.send("GET", path, "if-match: *\r\n", b"").status, status, "{path}");
    }
    // A rejected key change leaves the old key valid.
    log_in(&mut RawConnection::connect(&gateway.address));
    let key = gateway.store.cli(&["user", "set", "front:tester", "--key", "testing "]);
    assert!(key.code != Some(0) && key.stderr.contains("end with a space"), "{}", key.stderr);
    log_in(&mut RawConnection::connect(&gateway.address));
}
