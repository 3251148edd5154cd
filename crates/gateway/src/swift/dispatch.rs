//! Selects the handler for a request to an account, a container or an object.

use crate::swift::{
    access::caller::SwiftCaller,
    account, audit_lines,
    bulk::{delete, extract},
    call::SwiftCall,
    container,
    error::SwiftResult,
    object, rate_limit,
};
use http::Method;

/// Dispatches a call to its handler.
pub async fn handle_call(call: SwiftCall) -> SwiftResult {
    let gateway = call.gateway.clone();
    let result = run(call).await;
    audit_lines::close(&gateway, &result);
    result
}

async fn run(call: SwiftCall) -> SwiftResult {
    let bulk = match call.method {
        Method::POST | Method::DELETE => call.query.has("bulk-delete"),
        Method::PUT => call.query.has("extract-archive"),
        _ => false,
    };
    if bulk {
        return match (&call.caller, &call.method) {
            // A signature covers one path, not a query that selects many objects.
            (SwiftCaller::Signed(_), _) => Err(call.denied(&call.target.account)),
            (_, &Method::PUT) => Box::pin(extract::extract(call)).await,
            _ => Box::pin(delete::delete(call)).await,
        };
    }
    rate_limit::throttle(&call).await?;
    match (&call.target.container, &call.target.object) {
        (_, Some(_)) => object::handle(call).await,
        (Some(_), None) => Box::pin(container::handle(call)).await,
        (None, None) => Box::pin(account::handle(call)).await,
    }
}
