//! Applies the write rate limits to Swift requests.

use crate::{
    objects::shared::rate_limiter::RateExceeded,
    swift::{access::action::SwiftAction, call::SwiftCall, error::SwiftError},
};
use client::{AccountName, ContainerName};
use http::StatusCode;

/// Throttles a write to one container or object.
///
/// # Errors
/// 498 if the delay would be too long.
pub async fn throttle(call: &SwiftCall) -> Result<(), SwiftError> {
    let (rates, target) = (call.gateway.config.rates, &call.target);
    let (rate, container) = match (&target.container, &target.object, call.method.as_str()) {
        (Some(_), None, "PUT" | "DELETE") => (rates.containers, None),
        (Some(container), Some(_), "PUT" | "POST" | "DELETE") => (rates.objects, Some(container)),
        _ => return Ok(()),
    };
    // Unauthorized requests do not count against the limit.
    let action =
        SwiftAction { if_absent: call.header("if-none-match") == Some("*"), ..call.action() };
    if rate.is_none() || !Box::pin(call.is_allowed(action)).await? {
        return Ok(());
    }
    throttle_in(call, call.account(), container).await
}

/// Throttles an authorized object write in `container`, or a container creation or deletion if it is `None`.
///
/// # Errors
/// As [`throttle`].
pub async fn throttle_in(
    call: &SwiftCall,
    account: &AccountName,
    container: Option<&ContainerName>,
) -> Result<(), SwiftError> {
    let gateway = &call.gateway;
    gateway
        .rate_limiter
        .throttle(gateway.config.rates, account, container, gateway.progress())
        .await
        .map_err(|RateExceeded| {
            let status = StatusCode::from_u16(498).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
            SwiftError::with_message(status, "Slow down")
        })
}
