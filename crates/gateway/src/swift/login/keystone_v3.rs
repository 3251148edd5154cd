//! Keystone v3: tokens, projects and the catalog.

use crate::{
    http::{headers, path::unescape},
    swift::{
        access::caller::keystone_roles,
        error::{SwiftError, SwiftResult},
        login::{
            catalog::{self, json_response},
            identity::{IdentityRequest, KeystoneSession, format_time, header, unauthorized},
        },
        path::SwiftAccount,
    },
};
use client::admin::Role;
use http::{Method, Response, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

/// The id of the only domain.
const DOMAIN_ID: &str = "default";
/// The name of the only domain.
const DOMAIN_NAME: &str = "Default";

#[derive(Deserialize)]
struct V3TokenRequest {
    auth: V3Auth,
}

#[derive(Deserialize)]
struct V3Auth {
    identity: V3Identity,
    scope: Option<V3Scope>,
}

#[derive(Deserialize)]
struct V3Identity {
    methods: Vec<String>,
    password: Option<V3Password>,
    token: Option<V3Token>,
    application_credential: Option<ApplicationCredential>,
}

#[derive(Deserialize)]
struct V3Password {
    user: V3User,
}

#[derive(Deserialize)]
struct V3User {
    id: Option<String>,
    name: Option<String>,
    domain: Option<V3Domain>,
    password: String,
}

/// The credential's ID is a user's full name, and its secret is that user's password.
#[derive(Deserialize)]
struct ApplicationCredential {
    id: Option<String>,
    secret: String,
}

#[derive(Deserialize)]
struct V3Token {
    id: String,
}

#[derive(Deserialize)]
struct V3Domain {
    id: Option<String>,
    name: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum V3Scope {
    /// The string `"unscoped"`.
    Word(String),
    /// A JSON object with a project or a domain.
    Of(V3ScopeObject),
}

#[derive(Deserialize)]
struct V3ScopeObject {
    project: Option<V3Project>,
    domain: Option<V3Domain>,
    unscoped: Option<Value>,
}

#[derive(Deserialize)]
struct V3Project {
    id: Option<String>,
    name: Option<String>,
    domain: Option<V3Domain>,
}

/// The requested scope of a token.
#[derive(Debug, PartialEq, Eq)]
enum TokenScope {
    /// The user's own account, if it has one.
    Own,
    /// This account.
    Project(String),
    /// The domain as a whole.
    Domain,
    Unscoped,
}

impl V3Domain {
    /// Rejects any domain but the default.
    fn check(&self) -> Result<(), SwiftError> {
        let known = match self {
            Self { id: Some(id), .. } => id == DOMAIN_ID,
            Self { name: Some(name), .. } => name.eq_ignore_ascii_case(DOMAIN_NAME),
            _ => false,
        };
        known.then_some(()).ok_or_else(unauthorized)
    }
}

impl TokenScope {
    fn of(scope: Option<V3Scope>) -> Result<Self, SwiftError> {
        let unknown =
            || SwiftError::bad_request("The scope must be a project, a domain or unscoped.");
        match scope {
            None => Ok(Self::Own),
            Some(V3Scope::Word(word)) if word == "unscoped" => Ok(Self::Unscoped),
            Some(V3Scope::Of(V3ScopeObject { project: Some(project), .. })) => {
                // An id is unique by itself; a name is relative to a domain.
                if let Some(id) = project.id {
                    return Ok(Self::Project(id));
                }
                project.domain.iter().try_for_each(V3Domain::check)?;
                project.name.map(Self::Project).ok_or_else(unknown)
            }
            Some(V3Scope::Of(V3ScopeObject { domain: Some(domain), .. })) => {
                domain.check()?;
                Ok(Self::Domain)
            }
            Some(V3Scope::Of(V3ScopeObject { unscoped: Some(_), .. })) => Ok(Self::Unscoped),
            Some(_) => Err(unknown()),
        }
    }

    fn project(&self) -> Option<&str> {
        match self {
            Self::Project(name) => Some(name),
            _ => None,
        }
    }
}

/// Handles a request below `/v3`.
pub(super) async fn handle(request: IdentityRequest<'_>) -> SwiftResult {
    let reads = matches!(request.parts.method, Method::GET | Method::HEAD);
    match (request.path, &request.parts.method) {
        ("", _) if reads => catalog::v3_document(request.base),
        ("auth/tokens", &Method::POST) => create(request).await,
        ("auth/tokens", _) if reads => validate(&request).await,
        ("auth/projects" | "projects", _) if reads => projects(&request, None).await,
        (path, _) if reads && user_of_projects(path).is_some() => {
            projects(&request, user_of_projects(path)).await
        }
        ("auth/domains", _) if reads => {
            request.caller().await?;
            Ok(list_response(&request, "domains", json!([domain()])))
        }
        ("auth/catalog", _) if reads => {
            let session = request.caller().await?;
            let services = catalog::v3(&request.endpoints(), session.account.as_ref());
            Ok(list_response(&request, "catalog", services))
        }
        ("" | "auth/tokens" | "auth/projects" | "auth/domains" | "auth/catalog", _) => {
            Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED))
        }
        _ => Err(SwiftError::not_found()),
    }
}

/// The user ID in `users/ID/projects`, still percent-encoded.
fn user_of_projects(path: &str) -> Option<&str> {
    path.strip_prefix("users/")?.strip_suffix("/projects").filter(|id| !id.contains('/'))
}

/// Lists the caller's projects. Requests for another user's are forbidden.
async fn projects(request: &IdentityRequest<'_>, user: Option<&str>) -> SwiftResult {
    let session = request.caller().await?;
    let user = user.map(unescape).transpose()?;
    if user.is_some_and(|user| user != session.claims.user.to_string()) {
        return Err(SwiftError::new(StatusCode::FORBIDDEN));
    }
    let projects: Vec<Value> = session.account.iter().map(project).collect();
    Ok(list_response(request, "projects", json!(projects)))
}

fn list_response(
    request: &IdentityRequest<'_>,
    name: &str,
    items: Value,
) -> Response<transport::Body> {
    let self_url = format!("{}/v3/{}", request.base, request.path);
    let body =
        json!({ name: items, "links": { "self": self_url, "previous": null, "next": null } });
    json_response(StatusCode::OK, &body)
}

async fn create(mut request: IdentityRequest<'_>) -> SwiftResult {
    let V3TokenRequest { auth: V3Auth { identity, scope } } = request.json().await?;
    let requested = TokenScope::of(scope)?;
    let method = match identity.methods.as_slice() {
        [method] => method.as_str(),
        _ => return Err(SwiftError::bad_request("Exactly one authentication method is required.")),
    };
    if method == "application_credential" {
        let credential = identity.application_credential;
        let session = log_in_with_credential(&request, credential).await?;
        return Ok(token_response(&request, &session, method, false));
    }
    let mut session = match (method, identity.password, identity.token) {
        ("password", Some(V3Password { user }), _) => {
            user.domain.iter().try_for_each(V3Domain::check)?;
            let named = user
                .id
                .or(user.name)
                .ok_or_else(|| SwiftError::bad_request("Expecting to find id or name in user."))?;
            request.log_in_with_key(&named, &user.password, requested.project()).await?
        }
        ("token", _, Some(V3Token { id })) => {
            request.log_in_with_token(&id, requested.project()).await?
        }
        ("password" | "token", ..) => {
            return Err(SwiftError::bad_request(format!(
                "Expecting to find {method} in identity."
            )));
        }
        _ => return Err(unauthorized()),
    };
    if matches!(requested, TokenScope::Unscoped | TokenScope::Domain) {
        session.account = None;
    }
    Ok(token_response(&request, &session, method, requested == TokenScope::Domain))
}

/// The response with a new token.
fn token_response(
    request: &IdentityRequest<'_>,
    session: &KeystoneSession,
    method: &str,
    is_domain_scoped: bool,
) -> Response<transport::Body> {
    let body = token(request, session, method, is_domain_scoped);
    let mut response = json_response(StatusCode::CREATED, &body);
    headers::set(response.headers_mut(), "x-subject-token", &session.token);
    response
}

async fn log_in_with_credential(
    request: &IdentityRequest<'_>,
    credential: Option<ApplicationCredential>,
) -> Result<KeystoneSession, SwiftError> {
    let invalid = || {
        let text = "Unknown application credential. Its id must be a user, ACCOUNT:USER, and its secret \
         must be that user's password.";
        SwiftError::with_message(StatusCode::UNAUTHORIZED, text)
    };
    let Some(ApplicationCredential { id: Some(id), secret }) = credential else {
        return Err(invalid());
    };
    let session = request.log_in_with_key(&id, &secret, None).await;
    session.map_err(|error| match error.status {
        StatusCode::UNAUTHORIZED => invalid(),
        _ => error,
    })
}

async fn validate(request: &IdentityRequest<'_>) -> SwiftResult {
    let caller = request.caller().await?;
    let subject = header(&request.parts.headers, "x-subject-token");
    let subject = subject.ok_or_else(|| SwiftError::bad_request("X-Subject-Token is missing."))?;
    // Unauthorized callers get the same error whether or not the token is valid.
    let known = request.gateway.verify_token(subject).await?;
    let is_own_token = known.as_ref().is_some_and(|claims| claims.user == caller.claims.user);
    let trusted = matches!(caller.claims.role, Role::Operator | Role::Reseller | Role::Service);
    if !is_own_token && !trusted {
        return Err(SwiftError::new(StatusCode::FORBIDDEN));
    }
    known.ok_or_else(SwiftError::not_found)?;
    let session = request.log_in_with_token(subject, None).await?;
    let mut response = json_response(StatusCode::OK, &token(request, &session, "password", false));
    headers::set(response.headers_mut(), "x-subject-token", subject);
    Ok(response)
}

fn token(
    request: &IdentityRequest<'_>,
    session: &KeystoneSession,
    method: &str,
    is_domain_scoped: bool,
) -> Value {
    let KeystoneSession { claims, account, .. } = session;
    let issued = claims.expires.saturating_sub(request.gateway.config.token_lifetime.as_secs());
    let mut body = json!({
        "methods": [method],
        "user": {
            "id": claims.user.to_string(), "name": claims.user.user(), "domain": domain(),
            "password_expires_at": null,
        },
        "issued_at": format_time(issued),
        "expires_at": format_time(claims.expires),
    });
    if is_domain_scoped {
        body["domain"] = domain();
    }
    if let Some(account) = account {
        body["project"] = json!({ "id": account.owner, "name": account.owner, "domain": domain() });
        body["is_domain"] = json!(false);
    }
    if is_domain_scoped || account.is_some() {
        let named = |role: &&str| json!({ "id": role, "name": role });
        body["roles"] = keystone_roles(claims.role).iter().map(named).collect();
        body["catalog"] = catalog::v3(&request.endpoints(), account.as_ref());
    }
    json!({ "token": body })
}

fn domain() -> Value {
    json!({ "id": DOMAIN_ID, "name": DOMAIN_NAME })
}

fn project(account: &SwiftAccount) -> Value {
    json!({
        "id": account.owner, "name": account.owner, "domain_id": DOMAIN_ID, "enabled": true,
        "is_domain": false, "parent_id": DOMAIN_ID, "description": "",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn scopes_are_read_as_keystone_reads_them() {
        let requested = |text: &str| {
            let scope = match text {
                "" => None,
                text => Some(serde_json::from_str(text).unwrap()),
            };
            TokenScope::of(scope).map_err(|error| error.status.as_u16())
        };
        let project = || Ok(TokenScope::Project("a".into()));
        let cases = [
            ("", Ok(TokenScope::Own)),
            (r#"{"project":{"id":"a"}}"#, project()),
            (r#"{"project":{"name":"a","domain":{"name":"default"}}}"#, project()),
            (r#"{"project":{"name":"a","domain":{"id":"default"}}}"#, project()),
            (r#"{"project":{"name":"a","domain":{"id":"other"}}}"#, Err(401)),
            (r#"{"project":{"name":"a","domain":{}}}"#, Err(401)),
            (r#"{"project":{}}"#, Err(400)),
            (r#"{"domain":{"name":"Default"}}"#, Ok(TokenScope::Domain)),
            (r#""unscoped""#, Ok(TokenScope::Unscoped)),
            (r#"{"unscoped":{}}"#, Ok(TokenScope::Unscoped)),
            (r#""what""#, Err(400)),
            (r#"{"OS-TRUST:trust":{}}"#, Err(400)),
        ];
        for (text, expected) in cases {
            assert_eq!(requested(text), expected, "{text}");
        }
    }

    #[test]
    fn user_id_is_parsed_from_the_projects_path() {
        for (path, user) in [
            ("users/acme%3Aalice/projects", Some("acme%3Aalice")),
            ("users/a/b/projects", None),
            ("users", None),
            ("auth/projects", None),
        ] {
            assert_eq!(user_of_projects(path), user, "{path}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_requests_do_not_panic(body in crate::swift::login::identity::tests::json(), bytes in any::<Vec<u8>>()) {
            let _ = serde_json::from_slice::<V3TokenRequest>(&bytes);
            if let Ok(body) = serde_json::from_value::<V3TokenRequest>(body) {
                let _ = TokenScope::of(body.auth.scope);
            }
        }
    }
}
