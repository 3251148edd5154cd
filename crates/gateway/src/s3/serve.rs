//! One request from its head to its answer: route, signature, bucket, handler.

use crate::{
    http::{access_log::Details, body::Payload, front::Front, headers, linger::RequestBody},
    objects::gateway::Gateway,
    s3::{
        authenticate::authenticate,
        body::Body,
        bucket,
        buckets::{self, Bucket},
        call::Call,
        cors, dispatch, form, rate_limit,
        refusal::{Outcome, Result},
        reply,
    },
};
use http::{HeaderMap, Request, Response, header};
use s3::{
    Code, access::Caller, operation::Operation, query::Query, route::route, signature::Framing,
};

/// Facts about a request that count for its answer even if it is refused.
#[derive(Default)]
struct Known {
    details: Details,
    caller: Caller,
    bucket: Option<Bucket>,
}

/// Answers a request to S3's API.
pub async fn answer(
    gateway: &Gateway,
    front: &Front,
    request: Request<RequestBody>,
) -> Response<transport::Body> {
    let from_browser = request.headers().contains_key(header::ORIGIN);
    let asked = if from_browser { request.headers().clone() } else { HeaderMap::new() };
    let method = request.method().clone();
    let closes = misses_continue(&request);
    let mut known = Known::default();
    let outcome = match open(gateway, front, request, &mut known.details).await {
        Ok(mut call) => {
            let outcome = run(&mut call, &mut known.bucket).await;
            known.caller = call.caller;
            outcome
        }
        Err(refusal) => Err(refusal),
    };
    let Known { mut details, caller, mut bucket } = known;
    let mut response = outcome.unwrap_or_else(|refusal| {
        details.error = Some(refusal.0.code.name());
        reply::refused(&refusal, &front.transaction)
    });
    // A page may read the refusal of an expired link too.
    if let (true, None, Some(name)) = (from_browser, &bucket, &details.bucket) {
        bucket = Box::pin(buckets::find(gateway, &caller, name)).await.ok().flatten();
    }
    if let Some(bucket) = &bucket {
        cors::decorate(bucket, &method, &asked, response.headers_mut());
    }
    headers::set(response.headers_mut(), "x-amz-request-id", &front.transaction);
    if closes {
        headers::set(response.headers_mut(), "connection", "close");
    }
    details.key = caller.key().cloned();
    details.account = bucket.map(|bucket| bucket.account().clone());
    response.extensions_mut().insert(details);
    response
}

/// Whether the client expects `100 Continue` for an empty body, where hyper sends none. The botocore
/// of `aws` 2.9 then misreads the next upload's answer on that connection, so it must be closed.
fn misses_continue(request: &Request<RequestBody>) -> bool {
    request.headers().contains_key(header::EXPECT) && http_body::Body::is_end_stream(request.body())
}

/// Finds the operation and verifies the signature.
async fn open(
    gateway: &Gateway,
    front: &Front,
    request: Request<RequestBody>,
    details: &mut Details,
) -> Result<Call> {
    gateway.check_s3_level().await?;
    let (mut parts, body) = request.into_parts();
    let query = Query::parse(parts.uri.query().unwrap_or_default())?;
    let host = headers::text(&parts.headers, "host").ok().flatten().unwrap_or_default();
    let domains = &gateway.config.s3.domains;
    let route = route(&parts.method, host, parts.uri.path(), &query, &parts.headers, domains)?;
    (details.operation, details.bucket) = (Some(route.operation.name()), route.bucket.clone());
    let (caller, framing) = match route.operation {
        // Its URL may be a link that is signed for another method.
        Operation::Preflight => (Caller::Anonymous, Framing::default()),
        _ => authenticate(gateway, &mut parts, &query, &route).await?,
    };
    Ok(Call {
        gateway: gateway.clone(),
        front: front.clone(),
        method: parts.method,
        uri: parts.uri,
        headers: parts.headers,
        query,
        route,
        caller,
        body: Body::new(gateway, Payload::new(body, gateway.config.idle_timeout), framing),
    })
}

/// Looks the bucket up, and runs the handler.
async fn run(call: &mut Call, found: &mut Option<Bucket>) -> Outcome {
    let Some(name) = call.route.bucket.clone() else {
        if call.route.operation == Operation::Preflight {
            return Err(Code::AccessForbidden.because("Only buckets have rules for CORS.").into());
        }
        return Box::pin(bucket::list::list(call)).await;
    };
    if call.route.operation == Operation::CreateBucket {
        rate_limit::wait_in_account(call).await?;
        return Box::pin(bucket::create::create(call, &name)).await;
    }
    if call.route.operation == Operation::PostObject {
        return Box::pin(form::post(call)).await;
    }
    let bucket = found.insert(buckets::existing(&call.gateway, &call.caller, &name).await?);
    call.expect_owner(bucket, "x-amz-expected-bucket-owner")?;
    rate_limit::wait(call, bucket).await?;
    if call.caller.account_in(bucket.account()) == Some(bucket.account()) {
        call.body.trust(&call.gateway);
    }
    dispatch::handler(call, bucket).await
}
