//! The calls of MinIO's admin API that set-up scripts make with `mc admin`. Each is a call of IAM in the signer's account,
//! and needs the rights of that call.
//!
//! A user of MinIO is a member with an access key of its own name. Its service accounts are its other keys. Scripts run
//! at every start, so each change can be repeated.

mod call;
mod policies;
mod sealed;
mod service_accounts;
mod users;

use crate::access::{IamAccess, denied};
use audit::{Event, Outcome};
use call::{AdminCall, AdminError, AdminResult, Answer};
use futures::future::BoxFuture;
use gateway::{
    Gateway,
    http::{
        access_log::LogDetails, body::RequestPayload, headers, linger::RequestBody,
        request_info::RequestInfo,
    },
    objects::audit_trail::outcome_of,
    s3::{authenticate, response},
};
use http::{Request, Response, StatusCode, header};
use model::Action;
use s3::{query::Query, route::MinioCall};
use serde_json::json;
use transport::Body;

/// A policy, with room for its formatting.
const MAX_BODY_BYTES: usize = 128 << 10;

/// The memory of a call without its key: an identity in all its forms, or a listing.
const CALL_BYTES: u64 = 8 << 20;

/// Handles a call, for [`gateway::Handlers`].
pub fn handle<'a>(
    gateway: &'a Gateway,
    info: &'a RequestInfo,
    kind: MinioCall,
    request: Request<RequestBody>,
) -> BoxFuture<'a, Response<Body>> {
    Box::pin(async move {
        let action = action(kind);
        request.body().progress.set_operation(action.short_name());
        let mut details =
            LogDetails { operation: Some(action.short_name()), ..LogDetails::default() };
        let mut target = None;
        let result = Box::pin(respond(gateway, kind, request, &mut details, &mut target)).await;
        let error = result.as_ref().err();
        gateway.audit(Event {
            api: "iam",
            action: action.name(),
            outcome: match error {
                None => Outcome::Ok,
                // Only denials are capped in the log, so strangers must cause no other lines.
                Some(_) if details.key.is_none() => Outcome::Denied,
                Some(error) => outcome_of(error.status),
            },
            target: target.as_deref(),
            reason: error.map(|error| error.message.as_str()),
            ..Event::default()
        });
        let mut response = result.unwrap_or_else(|AdminError { status, code, message }| {
            details.error = Some(code);
            let body =
                json!({ "Code": code, "Message": message, "RequestId": info.transaction_id });
            response::json(status, body.to_string())
        });
        headers::set(response.headers_mut(), "x-amz-request-id", &info.transaction_id);
        response.extensions_mut().insert(details);
        response
    })
}

/// The main action of a call, for the audit log.
fn action(kind: MinioCall) -> Action {
    match kind {
        MinioCall::AddUser => Action::IamCreateUser,
        MinioCall::UserInfo => Action::IamGetUser,
        MinioCall::ListUsers | MinioCall::Info => Action::IamListUsers,
        MinioCall::SetUserStatus => Action::IamPutUserPolicy,
        MinioCall::RemoveUser => Action::IamDeleteUser,
        MinioCall::AddPolicy => Action::IamCreatePolicy,
        MinioCall::PolicyInfo => Action::IamGetPolicyVersion,
        MinioCall::ListPolicies => Action::IamListPolicies,
        MinioCall::RemovePolicy => Action::IamDeletePolicy,
        MinioCall::AttachPolicy | MinioCall::SetPolicy => Action::IamAttachUserPolicy,
        MinioCall::DetachPolicy => Action::IamDetachUserPolicy,
        MinioCall::AddServiceAccount => Action::IamCreateAccessKey,
        MinioCall::ServiceAccountInfo | MinioCall::ListServiceAccounts => Action::IamListAccessKeys,
        MinioCall::DeleteServiceAccount => Action::IamDeleteAccessKey,
    }
}

async fn respond(
    gateway: &Gateway,
    kind: MinioCall,
    request: Request<RequestBody>,
    details: &mut LogDetails,
    target: &mut Option<String>,
) -> AdminResult<Response<Body>> {
    let (mut head, body) = request.into_parts();
    let payload = RequestPayload::new(body, gateway.config.idle_timeout);
    let (caller, body) =
        authenticate::read_signed(gateway, &mut head, payload, MAX_BODY_BYTES).await?;
    let key = match (caller.key(), caller.session()) {
        (Some(id), None) => gateway.access_key(id).await?,
        _ => None,
    };
    let key = key.ok_or_else(|| denied("`mc admin` needs a permanent access key"))?;
    details.key = Some(key.details.id.clone());
    let account = match key.details.user.account() {
        Some(account) => account.clone(),
        None if key.details.is_admin => model::DEFAULT_ACCOUNT.parse()?,
        None => {
            return Err(
                denied("an operator needs a key from `cairn key create USER --admin`").into()
            );
        }
    };
    let mut iam = IamAccess::new(gateway, gateway.condition_context(), &account);
    iam.is_root = gateway.operator_of(&key).is_some();
    // A node of 0.5 would take a tenant's key for an operator's.
    if !iam.is_root && !gateway.records_logouts().await? {
        return Err(AdminError::invalid("`mc admin` needs feature level 15: finish the upgrade"));
    }
    if !iam.is_root && !iam.is_operator() && key.details.user.account().is_none() {
        return Err(
            denied("`mc admin` is not for viewers: use `cairn status` or the admin API").into()
        );
    }
    if !iam.is_root && !iam.is_operator() && !caller.has_policies() {
        let reason = format!(
            "no policy gives the caller rights in IAM: an operator can run `cairn iam user set {} \
             --attach IAMFullAccess`",
            key.details.user
        );
        return Err(denied(&reason).into());
    }
    gateway.reserve(None, CALL_BYTES + sealed::KEY_MEMORY_BYTES).await?;
    let mut call = AdminCall {
        iam,
        secret: key.verifier.secret(),
        query: Query::parse(head.uri.query().unwrap_or_default())?,
        body,
        is_plain: head.headers.get(header::ACCEPT).is_some_and(|value| value == "application/json"),
        body_key: None,
        target: None,
    };
    let answer = Box::pin(run(&mut call, kind)).await;
    *target = call.target.take();
    Ok(match answer? {
        Answer::Done => response::empty(StatusCode::OK),
        Answer::NoContent => response::empty(StatusCode::NO_CONTENT),
        Answer::Plain(value) => response::json(StatusCode::OK, value.to_string()),
        Answer::Sealed(value) => response::json(StatusCode::OK, call.seal(&value).await?),
    })
}

async fn run(call: &mut AdminCall<'_>, kind: MinioCall) -> AdminResult<Answer> {
    match kind {
        MinioCall::AddUser => Box::pin(users::add(call)).await,
        MinioCall::UserInfo => Box::pin(users::info(call)).await,
        MinioCall::ListUsers => Box::pin(users::list(call)).await,
        MinioCall::SetUserStatus => Box::pin(users::set_status(call)).await,
        MinioCall::RemoveUser => Box::pin(users::remove(call)).await,
        MinioCall::AddPolicy => Box::pin(policies::add(call)).await,
        MinioCall::PolicyInfo => Box::pin(policies::info(call)).await,
        MinioCall::ListPolicies => Box::pin(policies::list(call)).await,
        MinioCall::RemovePolicy => Box::pin(policies::remove(call)).await,
        MinioCall::AttachPolicy => Box::pin(policies::attach(call)).await,
        MinioCall::DetachPolicy => Box::pin(policies::detach(call)).await,
        MinioCall::SetPolicy => Box::pin(policies::set(call)).await,
        MinioCall::AddServiceAccount => Box::pin(service_accounts::add(call)).await,
        MinioCall::ServiceAccountInfo => Box::pin(service_accounts::info(call)).await,
        MinioCall::ListServiceAccounts => Box::pin(service_accounts::list(call)).await,
        MinioCall::DeleteServiceAccount => Box::pin(service_accounts::delete(call)).await,
        MinioCall::Info => Box::pin(server_info(call)).await,
    }
}

/// Scripts use `mc admin info` to wait for the server. It says only that this gateway reaches the metadata.
async fn server_info(call: &AdminCall<'_>) -> AdminResult<Answer> {
    call.iam.authorize(Action::IamListUsers, None)?;
    call.iam.client.show_account(call.iam.account).await?;
    Ok(Answer::Plain(json!({
        "mode": "online",
        "servers": [{ "endpoint": "cairn", "state": "online", "version": env!("CARGO_PKG_VERSION") }],
    })))
}
