//! The handlers of calls.

use crate::swift::{
    access::caller::Caller,
    account,
    bulk::{delete, extract},
    call::Call,
    container, object,
    refusal::Outcome,
};
use http::Method;

/// Does what a call asks.
pub async fn answer_call(call: Call) -> Outcome {
    let bulk = match call.method {
        Method::POST | Method::DELETE => call.query.has("bulk-delete"),
        Method::PUT => call.query.has("extract-archive"),
        _ => false,
    };
    if bulk {
        return match (&call.caller, &call.method) {
            // The signature is for one path, and not for the query that would name many.
            (Caller::Signed(_), _) => Err(call.denied(&call.target.account)),
            (_, &Method::PUT) => Box::pin(extract::extract(call)).await,
            _ => Box::pin(delete::delete(call)).await,
        };
    }
    match (&call.target.container, &call.target.object) {
        (_, Some(_)) => object::answer(call).await,
        (Some(_), None) => Box::pin(container::answer(call)).await,
        (None, None) => Box::pin(account::answer(call)).await,
    }
}
