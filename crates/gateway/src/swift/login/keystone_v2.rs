//! Keystone v2.0: tokens and tenants.

use crate::swift::{
    access::caller::keystone_roles,
    error::{SwiftError, SwiftResult},
    login::{
        catalog::{self, json_response},
        identity::{IdentityRequest, KeystoneSession, format_time},
    },
    path::SwiftAccount,
};
use http::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct V2TokenRequest {
    auth: V2Auth,
}

#[derive(Deserialize)]
struct V2Auth {
    #[serde(rename = "tenantName")]
    tenant_name: Option<String>,
    #[serde(rename = "tenantId")]
    tenant_id: Option<String>,
    #[serde(rename = "passwordCredentials")]
    password: Option<V2Password>,
    #[serde(rename = "RAX-KSKEY:apiKeyCredentials", alias = "apiKeyCredentials")]
    api_key: Option<ApiKey>,
    token: Option<V2Token>,
}

#[derive(Deserialize)]
struct V2Password {
    username: String,
    password: String,
}

#[derive(Deserialize)]
struct ApiKey {
    username: String,
    #[serde(rename = "apiKey")]
    key: String,
}

#[derive(Deserialize)]
struct V2Token {
    id: String,
}

/// Handles a request below `/v2.0`.
pub(super) async fn handle(request: IdentityRequest<'_>) -> SwiftResult {
    match (request.path, &request.parts.method) {
        ("", &Method::GET | &Method::HEAD) => catalog::v2_document(request.base),
        ("tokens", &Method::POST) => token(request).await,
        ("tenants", &Method::GET) => tenants(&request).await,
        ("" | "tokens" | "tenants", _) => Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)),
        _ => Err(SwiftError::not_found()),
    }
}

async fn token(mut request: IdentityRequest<'_>) -> SwiftResult {
    let V2TokenRequest { auth } = request.json().await?;
    let requested =
        [auth.tenant_id, auth.tenant_name].into_iter().flatten().find(|t| !t.is_empty());
    let requested = requested.as_deref();
    let session = match auth {
        V2Auth { password: Some(V2Password { username, password }), .. } => {
            request.log_in_with_key(&username, &password, requested).await?
        }
        V2Auth { api_key: Some(ApiKey { username, key }), .. } => {
            request.log_in_with_key(&username, &key, requested).await?
        }
        V2Auth { token: Some(V2Token { id }), .. } => {
            request.log_in_with_token(&id, requested).await?
        }
        _ => {
            let text = "Expecting to find passwordCredentials, apiKeyCredentials or token in auth.";
            return Err(SwiftError::bad_request(text));
        }
    };
    Ok(json_response(StatusCode::OK, &access(&request, &session)))
}

fn access(request: &IdentityRequest<'_>, session: &KeystoneSession) -> Value {
    let KeystoneSession { claims, token, account } = session;
    let account = account.as_ref();
    let issued = claims.expires.saturating_sub(request.gateway.config.token_lifetime.as_secs());
    let mut token_json = json!({
        "id": token, "expires": format_time(claims.expires), "issued_at": format_time(issued),
    });
    if let Some(account) = account {
        token_json["tenant"] = tenant(account);
    }
    let roles = keystone_roles(claims.role);
    let role_objects: Vec<Value> =
        roles.iter().map(|role| json!({ "id": role, "name": role })).collect();
    json!({ "access": {
        "token": token_json,
        "serviceCatalog": catalog::v2(&request.endpoints(), account),
        "user": {
            "id": claims.user.to_string(), "name": claims.user.user(),
            "username": claims.user.user(), "roles": role_objects, "roles_links": [],
        },
        "metadata": { "is_admin": 0, "roles": roles },
    } })
}

fn tenant(account: &SwiftAccount) -> Value {
    json!({ "id": account.owner, "name": account.owner, "enabled": true, "description": null })
}

async fn tenants(request: &IdentityRequest<'_>) -> SwiftResult {
    let session = request.caller().await?;
    let tenants: Vec<Value> = session.account.iter().map(tenant).collect();
    Ok(json_response(StatusCode::OK, &json!({ "tenants": tenants, "tenants_links": [] })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn all_credential_forms_are_parsed() {
        let read = |text: &str| serde_json::from_str::<V2TokenRequest>(text).map(|body| body.auth);
        let auth = read(
            r#"{"auth":{"tenantName":"a","passwordCredentials":{"username":"u","password":"p"}}}"#,
        );
        let auth = auth.unwrap();
        assert_eq!(auth.tenant_name.as_deref(), Some("a"));
        assert_eq!(auth.password.unwrap().password, "p");
        for name in ["RAX-KSKEY:apiKeyCredentials", "apiKeyCredentials"] {
            let text = format!(r#"{{"auth":{{"{name}":{{"username":"a:u","apiKey":"k"}}}}}}"#);
            assert_eq!(read(&text).unwrap().api_key.unwrap().key, "k");
        }
        let auth = read(r#"{"auth":{"tenantId":"a","token":{"id":"t"}}}"#).unwrap();
        assert_eq!(auth.token.unwrap().id, "t");
        for text in ["", "{}", "[]", r#"{"auth":{"passwordCredentials":{"username":1}}}"#] {
            assert!(read(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_requests_do_not_panic(body in crate::swift::login::identity::tests::json(), bytes in any::<Vec<u8>>()) {
            let _ = serde_json::from_slice::<V2TokenRequest>(&bytes);
            let _ = serde_json::from_value::<V2TokenRequest>(body);
        }
    }
}
