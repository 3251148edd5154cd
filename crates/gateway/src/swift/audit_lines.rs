//! Closing the audit lines that authorization has opened.

use crate::{
    objects::{
        audit_trail::{OutcomeInBody, outcome_of},
        gateway::Gateway,
    },
    swift::{access::action::SwiftAction, error::SwiftResult, versions::VERSION_ID_HEADER},
};
use audit::{Event, Outcome};
use http::StatusCode;

/// Closes the open lines with a status.
pub fn close_with(gateway: &Gateway, status: StatusCode, version: Option<&str>) {
    let outcome = outcome_of(status);
    gateway.close_audit(
        outcome,
        version,
        status.canonical_reason().filter(|_| outcome != Outcome::Ok),
    );
}

/// Closes the open lines with a handler's result.
pub fn close(gateway: &Gateway, result: &SwiftResult) {
    match result {
        Ok(response) if response.extensions().get::<OutcomeInBody>().is_some() => {}
        Ok(response) => {
            let version = response.headers().get(VERSION_ID_HEADER).and_then(|id| id.to_str().ok());
            close_with(gateway, response.status(), version);
        }
        Err(error) => close_with(gateway, error.status, None),
    }
}

/// Like [`close`], at the end of a request. A rejection that has no line yet, as for a wrong token, gets one.
pub fn finish(gateway: &Gateway, action: SwiftAction<'_>, result: &SwiftResult) {
    match result {
        Err(error) if outcome_of(error.status) == Outcome::Denied => {
            let reason = error.status.canonical_reason();
            gateway.audit_request(Event { outcome: Outcome::Denied, reason, ..action.event() });
        }
        _ => close(gateway, result),
    }
}
