//! The calls with which gateways report their requests, and users see or trace the requests in the cluster. Their
//! payloads are JSON.

use crate::{
    consensus::partition::RequestError,
    service::{Services, auth::object_names},
};
use boxed::boxed;
use model::{
    AccountName, Error,
    activity::{TraceBatch, TraceFilter, Watch},
};
use proto::v1;
use serde::Serialize;
use tonic::Extensions;

const MAX_FILTER_BYTES: usize = 8 << 10;

#[boxed]
pub async fn report_activity(
    services: &Services,
    message: v1::ReportActivityRequest,
) -> Result<v1::ActivityResponse, RequestError> {
    let report = serde_json::from_slice(&message.json)
        .map_err(|error| Error::invalid(format!("the activity report is malformed: {error}")))?;
    respond(&services.node.record_activity(report))
}

#[boxed]
pub async fn get_activity(
    services: &Services,
    message: v1::GetActivityRequest,
    extensions: Extensions,
) -> Result<v1::ActivityResponse, RequestError> {
    check_account_name(&message.account)?;
    let mut activity =
        services.node.recent_activity(&message.account, message.seconds, message.history);
    let records = activity.in_flight.iter_mut().chain(&mut activity.tables.slowest).collect();
    object_names::hide_denied(&services.node, &extensions, records).await;
    respond(&activity)
}

#[boxed]
pub async fn get_trace(
    services: &Services,
    message: v1::GetTraceRequest,
    extensions: Extensions,
) -> Result<v1::ActivityResponse, RequestError> {
    check_account_name(&message.account)?;
    if message.json.len() > MAX_FILTER_BYTES {
        let text = format!("the filter of a trace can have at most {MAX_FILTER_BYTES} bytes");
        return Err(Error::invalid(text).into());
    }
    let mut filter: TraceFilter = serde_json::from_slice(&message.json)
        .map_err(|error| Error::invalid(format!("the trace's filter is malformed: {error}")))?;
    // Only the request's account has been authorized.
    filter.account = message.account;
    let prefix = filter.prefix.clone();
    let mut batch = match services.node.poll_watch(Watch { id: message.id, filter })? {
        Some(batch) => batch,
        // The client continues a trace that this node does not know, so this node's requests are missing from it.
        None if message.continues => TraceBatch {
            missing_nodes: vec![services.node.config.address.clone()],
            ..Default::default()
        },
        None => TraceBatch::default(),
    };
    let records = batch.requests.iter_mut().collect();
    object_names::hide_denied(&services.node, &extensions, records).await;
    // Drop the records whose name was just hidden. That they matched the filter would reveal how the name begins.
    batch.requests.retain(|record| record.object.starts_with(&prefix));
    respond(&batch)
}

fn check_account_name(account: &str) -> Result<(), Error> {
    if !account.is_empty() {
        account.parse::<AccountName>()?;
    }
    Ok(())
}

fn respond(value: &impl Serialize) -> Result<v1::ActivityResponse, RequestError> {
    let json = serde_json::to_vec(value)
        .map_err(|error| Error::internal(format!("cannot encode the activity: {error}")))?;
    Ok(v1::ActivityResponse { json })
}
