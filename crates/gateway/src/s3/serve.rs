//! Serves one request: routing, authentication, bucket lookup, handler.

use crate::{
    http::{
        access_log::LogDetails, body::RequestPayload, headers, linger::RequestBody,
        request_info::RequestInfo,
    },
    objects::{
        audit_trail::{OutcomeInBody, event_on},
        gateway::Gateway,
    },
    s3::{
        aliases,
        authenticate::authenticate,
        body::S3RequestBody,
        bucket,
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        cors, dispatch,
        error::{Result, S3Error, S3Result},
        form, health, memory, rate_limit, response,
        site::{self, ReplicaApi},
    },
};
use audit::{Event, Outcome};
use client::ObjectName;
use http::{HeaderMap, Method, Request, Response, StatusCode, header};
use model::Action;
use s3::{
    Code,
    access::S3Caller,
    operation::Operation,
    query::Query,
    replication::LOOP_HEADER,
    route::{OtherApi, bucket_of_localhost, route, without_port},
    signature::BodyFraming,
};

/// Facts about a request that its response needs even on an error.
#[derive(Default)]
struct RequestState {
    details: LogDetails,
    caller: S3Caller,
    bucket: Option<S3Bucket>,
    /// The policy action, once the request is routed.
    action: Option<Action>,
    key: Option<ObjectName>,
    version: Option<String>,
}

impl RequestState {
    fn audit(&self, gateway: &Gateway, outcome: &S3Result) {
        let Some(action) = self.action else { return };
        let account = self.bucket.as_ref().map(S3Bucket::account).or(self.caller.account());
        let event = event_on(action, account, self.details.bucket.as_ref(), self.key.as_ref());
        let version = self.version.as_deref();
        gateway.audit_request(match outcome {
            Ok(_) if !gateway.config.audit.wants(event.kind, Outcome::Ok) => return,
            // Each name has its own line.
            Ok(_) if self.details.operation == Some(Operation::DeleteObjects.name()) => return,
            Ok(response) if response.extensions().get::<OutcomeInBody>().is_some() => return,
            Ok(response) => {
                Event { version: response::version(response.headers()).or(version), ..event }
            }
            Err(error) => Event {
                outcome: error.outcome(),
                version,
                reason: Some(error.0.code.name()),
                ..event
            },
        });
    }
}

/// Handles an S3 request, or one for `other_api` unless that is IAM or STS.
pub async fn handle(
    gateway: &Gateway,
    info: &RequestInfo,
    other_api: Option<OtherApi>,
    replica_api: ReplicaApi,
    request: Request<RequestBody>,
) -> Response<transport::Body> {
    let from_browser = request.headers().contains_key(header::ORIGIN);
    let request_headers = if from_browser { request.headers().clone() } else { HeaderMap::new() };
    let method = request.method().clone();
    let must_close = expects_unsent_continue(&request);
    let mut state = RequestState::default();
    let outcome = match other_api {
        Some(OtherApi::Health(probe)) => {
            state.details.operation = Some("Health");
            request.body().progress.set_counted(false);
            Box::pin(health::handle(gateway, probe)).await
        }
        Some(OtherApi::Unsupported(api)) => Err(s3::Error::not_implemented(api).into()),
        _ => match route_and_authenticate(gateway, info, request, &mut state).await {
            Ok(mut call) => {
                let outcome = run(&mut call, &mut state.bucket, replica_api).await;
                if call.selected.is_some() {
                    state.version = call.query.get("versionId").map(str::to_owned);
                    state.action = state.action.and(Some(call.action()));
                }
                (state.caller, state.key) = (call.caller, call.route.key);
                outcome.map_err(|error| error.with_failed_condition(&call.headers))
            }
            Err(error) => Err(error),
        },
    };
    let outcome = outcome.map_err(|error| match other_api {
        Some(OtherApi::UnsupportedOrObject(api))
            if state.bucket.is_none() && error.0.code.status().is_client_error() =>
        {
            s3::Error::not_implemented(api).into()
        }
        _ => error,
    });
    state.audit(gateway, &outcome);
    let RequestState { mut details, caller, mut bucket, .. } = state;
    let mut response = outcome.unwrap_or_else(|error| {
        details.error = Some(error.0.code.name());
        let mut response = response::from_error(&error, &info.transaction_id);
        if method == Method::HEAD {
            response::set_error(response.headers_mut(), &error);
        }
        response
    });
    // CORS applies to early errors too, such as an expired presigned URL.
    if let (true, None, Some(name)) = (from_browser, &bucket, &details.bucket) {
        bucket = Box::pin(bucket_lookup::find(gateway, &caller, name)).await.ok().flatten();
    }
    if let Some(bucket) = &bucket {
        cors::add_headers(bucket, &method, &request_headers, response.headers_mut());
    }
    headers::set(response.headers_mut(), "x-amz-request-id", &info.transaction_id);
    if let Some(default) = &gateway.config.s3.default_cors
        && bucket.as_ref().is_none_or(|bucket| bucket.settings.cors.is_none())
    {
        default.apply(request_headers.get(header::ORIGIN), response.headers_mut());
    }
    if must_close {
        headers::set(response.headers_mut(), "connection", "close");
    }
    details.key = caller.key().cloned();
    details.account = bucket.map(|bucket| bucket.account().clone());
    response.extensions_mut().insert(details);
    response
}

/// Whether the client expects `100 Continue` for an empty body, where hyper sends none. The botocore
/// of `aws` 2.9 then misreads the next upload's response on that connection, so it must be closed.
fn expects_unsent_continue(request: &Request<RequestBody>) -> bool {
    request.headers().contains_key(header::EXPECT) && http_body::Body::is_end_stream(request.body())
}

/// Finds the operation and verifies the signature.
async fn route_and_authenticate(
    gateway: &Gateway,
    info: &RequestInfo,
    request: Request<RequestBody>,
    state: &mut RequestState,
) -> Result<S3Call> {
    gateway.check_level().await?;
    let (mut parts, body) = request.into_parts();
    let query = Query::parse(parts.uri.query().unwrap_or_default())?;
    let host = headers::text(&parts.headers, "host").ok().flatten().unwrap_or_default();
    let domains = &gateway.config.s3.domains;
    let route = route(&parts.method, host, parts.uri.path(), &query, &parts.headers, domains)?;
    body.progress.set_operation(route.operation.name());
    body.progress.set_names(route.bucket.as_ref(), route.key.as_ref());
    (state.details.operation, state.details.bucket) =
        (Some(route.operation.name()), route.bucket.clone());
    state.version =
        query.get("versionId").filter(|id| s3::version::parse(Some(id)).is_ok()).map(str::to_owned);
    if route.operation != Operation::Preflight {
        state.action = Some(route.operation.action(state.version.is_some()));
    }
    let (caller, framing) = match route.operation {
        // A preflight's URL may be presigned for another method. A form has its signature in the body.
        Operation::Preflight | Operation::PostObject => {
            (S3Caller::Anonymous, BodyFraming::default())
        }
        _ => authenticate(gateway, &mut parts, &query, &route)
            .await
            .inspect_err(|_| state.key.clone_from(&route.key))?,
    };
    s3::route::check_headers(route.operation, &parts.headers)?;
    Ok(S3Call {
        gateway: gateway.clone(),
        info: info.clone(),
        method: parts.method,
        uri: parts.uri,
        headers: parts.headers,
        query,
        route,
        selected: None,
        caller,
        body: S3RequestBody::new(
            gateway,
            RequestPayload::new(body, gateway.config.idle_timeout),
            framing,
        ),
    })
}

/// Looks the bucket up, and runs the handler.
async fn run(
    call: &mut S3Call,
    resolved_bucket: &mut Option<S3Bucket>,
    replica_api: ReplicaApi,
) -> S3Result {
    if call.route.operation == Operation::PostObject {
        return Box::pin(form::post(call, resolved_bucket)).await;
    }
    call.gateway.admit()?;
    if call.route.operation == Operation::Preflight
        && let Some(headers) = Box::pin(cors::default_preflight(call)).await?
    {
        let mut response = response::empty(StatusCode::OK);
        *response.headers_mut() = headers;
        return Ok(response);
    }
    let Some(name) = call.route.bucket.clone() else {
        if call.route.operation == Operation::Preflight {
            return Err(Code::AccessForbidden
                .because("CORS is only supported for buckets.")
                .into());
        }
        return Box::pin(bucket::list::list(call)).await;
    };
    if call.route.operation == Operation::CreateBucket {
        rate_limit::throttle_in_account(call).await?;
        return Box::pin(bucket::create::create(call, &name)).await;
    }
    let bucket = match site::account_of(call).cloned() {
        Some(account) if call.query.get("cairn-replica") == Some(replication::account::LABEL) => {
            return (replica_api.account)(call, &account).await;
        }
        Some(account) => Box::pin(site::find_bucket(&call.gateway, &account, &name)).await,
        None => bucket_lookup::require(&call.gateway, &call.caller, &name).await,
    };
    let bucket = resolved_bucket.insert(bucket.map_err(|error| with_host_advice(call, error))?);
    if let Some(progress) = call.gateway.progress() {
        progress.set_owner(bucket.account());
    }
    call.expect_owner(bucket, "x-amz-expected-bucket-owner")?;
    if call.gateway.config.s3.strip_leading_slashes {
        call.strip_leading_slashes(bucket).await?;
    }
    rate_limit::throttle(call, bucket).await?;
    call.gateway.reserve(Some(bucket.account()), memory::response_bytes(call)).await?;
    if call.headers.contains_key(LOOP_HEADER) {
        Box::pin(bucket::replication::check_loop(call, bucket)).await?;
    }
    if bucket.may_have_aliases() && call.route.key.is_some() {
        return Box::pin(run_with_aliases(call, bucket)).await;
    }
    if call.route.operation != Operation::Replica {
        return dispatch::handler(call, bucket).await;
    }
    let outcome = (replica_api.bucket)(call, bucket).await;
    if outcome.is_ok() && !bucket.role.replica {
        // The cached role is out of date, and would hide the aliases that the session writes.
        call.gateway.invalidate_container(bucket.account(), bucket.name());
    }
    outcome
}

async fn run_with_aliases(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    if let id @ Some(_) = call.query.get("versionId") {
        call.selected = Some(aliases::select(&call.gateway, bucket, call.key()?, id).await?);
    }
    let outcome = dispatch::handler(call, bucket).await;
    aliases::show(call, bucket, outcome).await
}

/// Adds advice to a NoSuchBucket error: a host below `localhost` may be meant as the gateway's own name, not as that of
/// a bucket.
fn with_host_advice(call: &S3Call, S3Error(mut error): S3Error) -> S3Error {
    let host = without_port(call.header("host").ok().flatten().unwrap_or_default());
    if error.code == Code::NoSuchBucket
        && let Some(bucket) = bucket_of_localhost(host, &call.gateway.config.s3.domains)
    {
        error.message = format!(
            "The bucket {bucket}, taken from the Host header, does not exist. If that host \
             is the gateway's own name, start the gateway with --s3-domain {host}."
        )
        .into();
    }
    S3Error(error)
}
