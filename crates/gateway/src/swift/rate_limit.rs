//! Which requests are limited in how fast they write, and how.

use crate::{
    config::Rates,
    objects::pace::{Key, TooFast},
    swift::{access::caller::Caller, call::Call, refusal::Refusal},
};
use http::StatusCode;
use std::num::NonZeroU32;

/// The counter and the rate that limit a request.
fn limit(call: &Call, rates: Rates) -> Option<(Key, NonZeroU32)> {
    let account = call.account().clone();
    let container = call.target.container.clone()?;
    match (&call.target.object, call.method.as_str()) {
        (None, "PUT" | "DELETE") => Some(((account, None), rates.containers?)),
        (Some(_), "PUT" | "POST" | "DELETE" | "COPY") => {
            Some(((account, Some(container)), rates.objects?))
        }
        _ => None,
    }
}

/// Waits until it is a request's turn.
///
/// # Errors
/// 498 if that would take too long.
pub async fn wait(call: &Call) -> Result<(), Refusal> {
    // Callers without rights to write take nobody's turn.
    if matches!(call.caller, Caller::Anonymous) {
        return Ok(());
    }
    let Some((key, rate)) = limit(call, call.gateway.config.rates) else { return Ok(()) };
    call.gateway.pace.wait(key, rate).await.map_err(|TooFast| {
        let status = StatusCode::from_u16(498).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
        Refusal::says(status, "Slow down")
    })
}
