//! The admin API: `POST /_cairn/admin/v1/OPERATION` on the S3 port, with JSON in both directions.
//!
//! The gateway only verifies the signature. It then runs the task with a token of the key's user, so each call gets the
//! decision and the audit line that it gets from the command line.

mod openapi;
mod operations;

use crate::{failure, tasks::TaskContext, usage};
use audit::{Event, Outcome};
use futures::future::BoxFuture;
use gateway::{
    Gateway,
    http::{
        access_log::LogDetails, body::RequestPayload, headers, linger::RequestBody,
        request_info::RequestInfo,
    },
    objects::cluster_access::ClusterAccess,
    s3::{authenticate, error::S3Error, response},
};
use http::{Method, Request, Response, StatusCode};
use model::{ErrorKind, Protocol, Session};
use operations::{OPERATIONS, Operation};
use s3::{
    access::{ConditionContext, S3Caller},
    route::ADMIN_API_PATH,
};
use schemars::JsonSchema;
use serde::Serialize;
use transport::{Body, Claims, Delegation};

const MAX_BODY_BYTES: usize = 1 << 20;

/// The memory of a task, with a listing or the state that declarations concern.
const TASK_BYTES: u64 = 8 << 20;

/// The lifetime of a request's token. A task may take that long.
const TOKEN_SECONDS: u64 = 3600;

/// The body of a failure.
#[derive(Serialize, JsonSchema)]
struct ErrorBody {
    error: ErrorDetails,
}

#[derive(Serialize, JsonSchema)]
struct ErrorDetails {
    /// As in the command line's JSON: `invalid`, `denied`, `not_found` and so on. After `indeterminate`, the change may
    /// have been made.
    kind: &'static str,
    message: String,
}

struct Failure {
    status: StatusCode,
    kind: ErrorKind,
    message: String,
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        let kind = failure::kind(&error);
        let status = match kind {
            ErrorKind::Invalid => StatusCode::BAD_REQUEST,
            ErrorKind::Unauthenticated | ErrorKind::Denied => StatusCode::FORBIDDEN,
            ErrorKind::NotFound => StatusCode::NOT_FOUND,
            ErrorKind::AlreadyExists
            | ErrorKind::Precondition
            | ErrorKind::Conflict
            | ErrorKind::Drained => StatusCode::CONFLICT,
            ErrorKind::Exhausted => StatusCode::TOO_MANY_REQUESTS,
            ErrorKind::Unavailable | ErrorKind::Indeterminate => StatusCode::SERVICE_UNAVAILABLE,
            ErrorKind::Corrupt | ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self { status, kind, message: failure::chain(&error) }
    }
}

impl From<S3Error> for Failure {
    fn from(S3Error(error): S3Error) -> Self {
        let status = error.code.status();
        let kind = match status {
            StatusCode::FORBIDDEN => ErrorKind::Denied,
            StatusCode::SERVICE_UNAVAILABLE => ErrorKind::Unavailable,
            StatusCode::INTERNAL_SERVER_ERROR => ErrorKind::Internal,
            _ => ErrorKind::Invalid,
        };
        Self { status, kind, message: error.message.into_owned() }
    }
}

/// Handles a request, for [`gateway::Handlers`].
pub fn handle<'a>(
    gateway: &'a Gateway,
    info: &'a RequestInfo,
    request: Request<RequestBody>,
) -> BoxFuture<'a, Response<Body>> {
    Box::pin(async move {
        let mut details = LogDetails::default();
        let mut response = match respond(gateway, request, &mut details).await {
            Ok(json) => response::json(StatusCode::OK, json),
            Err(Failure { status, kind, message }) => {
                details.error = Some(kind.as_str());
                let body = ErrorBody { error: ErrorDetails { kind: kind.as_str(), message } };
                response::json(status, serde_json::json!(body).to_string())
            }
        };
        if response.status() == StatusCode::METHOD_NOT_ALLOWED {
            headers::set(response.headers_mut(), "allow", "POST");
        }
        headers::set(response.headers_mut(), "x-amz-request-id", &info.transaction_id);
        response.extensions_mut().insert(details);
        response
    })
}

async fn respond(
    gateway: &Gateway,
    request: Request<RequestBody>,
    details: &mut LogDetails,
) -> Result<String, Failure> {
    let name = request.uri().path().strip_prefix(ADMIN_API_PATH).unwrap_or_default();
    if name == "openapi.json" && request.method() == Method::GET {
        return Ok(format!("{:#}\n", openapi::document()));
    }
    let Some(operation) = OPERATIONS.iter().find(|operation| operation.name == name) else {
        let message = format!("there is no such operation: see {ADMIN_API_PATH}openapi.json");
        return Err(Failure { status: StatusCode::NOT_FOUND, kind: ErrorKind::NotFound, message });
    };
    if request.method() != Method::POST {
        let failure = Failure::from(usage!("call the operations with POST"));
        return Err(Failure { status: StatusCode::METHOD_NOT_ALLOWED, ..failure });
    }
    details.operation = Some(operation.name);
    request.body().progress.set_operation(operation.name);
    let (mut head, body) = request.into_parts();
    let payload = RequestPayload::new(body, gateway.config.idle_timeout);
    let (caller, body) =
        authenticate::read_signed(gateway, &mut head, payload, MAX_BODY_BYTES).await?;
    details.key = caller.key().cloned();
    let context = task_context(gateway, &caller, operation).await?;
    gateway.reserve(None, TASK_BYTES).await.map_err(S3Error::from)?;
    let result = (operation.run)(&context, &body).await;
    Ok(result?)
}

/// Returns a client with the rights of the signer, whose key must be an admin key.
async fn task_context(
    gateway: &Gateway,
    caller: &S3Caller,
    operation: &Operation,
) -> Result<TaskContext, S3Error> {
    let deny = |reason: &str| {
        gateway.audit(Event {
            action: "cairn:UseAdminApi",
            outcome: Outcome::Denied,
            reason: Some(reason),
            ..Event::default()
        });
        S3Error::from(s3::Error::denied(reason))
    };
    let key = match (caller.key(), caller.session()) {
        (Some(id), None) => gateway.access_key(id).await?,
        _ => None,
    };
    let Some(key) = key.filter(|key| key.details.is_admin) else {
        return Err(deny("the admin API needs a key from `cairn key create USER --admin`"));
    };
    // Its holder could lift the policy.
    if key.details.policy.is_some() {
        return Err(deny("the key has a policy: remove it, and restrict the key's user instead"));
    }
    if operation.gives_credentials && key.details.expires.is_some() {
        return Err(deny(
            "an access key that expires cannot give credentials that would outlast it",
        ));
    }
    // A cached user may have an earlier role or password, whose token the metadata nodes would reject.
    let user = gateway.principal_uncached(&key.identity).await?;
    let (Some(user), Some(tokens)) = (user, &gateway.config.user_tokens) else {
        return Err(deny("the key's user no longer exists"));
    };
    let ConditionContext { source, hides_source, secure, tls_version, now, .. } =
        gateway.condition_context();
    // The session ends with the key, and names it in the audit log.
    let valid = now..now + TOKEN_SECONDS;
    let mut session = Session::new(&user.identity, user.cluster_generation, "admin-api", valid);
    session.set_parent(&key.details, &key.fingerprint, &user.identity);
    let (name, role) = (key.details.user.clone(), user.base_role);
    let claims = Claims {
        user: name.clone(),
        role,
        revision: user.credential_generation,
        expires: session.expires,
        access_key: None,
    };
    let delegation = Delegation {
        protocol: Protocol::Native,
        source,
        hides_source,
        secure,
        tls_version,
        session: Some(session),
    };
    let token = tokens.endorse(&tokens.mint_delegated(&claims, &delegation));
    let client = ClusterAccess::of_token(gateway, role, &token).client().clone();
    Ok(TaskContext { client, env: gateway.env.clone(), caller: Some((name, role)) })
}
