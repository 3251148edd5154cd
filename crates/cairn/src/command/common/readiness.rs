//! The readiness checks of daemons, which need no login. They tell why a cluster gives no answers.

use super::session;
use crate::{
    arguments::ConnectionArgs,
    daemon::PATHS_LINE,
    failure::{OutageError, RefusalError, chain, has_cause, is_rejected_login, kind_of},
};
use diagnosis::outage::{self, Readiness, ReportedPaths, ServerPaths};
use futures::future::join_all;
use model::{ErrorCause, ErrorKind, Subject};
use std::{io, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// The rest of a longer response is not read.
const MAX_RESPONSE_BYTES: u64 = 64 * 1024;

/// The timeout of a check after a failure. The command has already waited, and daemons respond from memory.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a daemon's check; `None` if another program listens at the address.
pub async fn fetch(address: &str) -> io::Result<Option<Readiness>> {
    Ok(fetch_with_paths(address).await?.0)
}

async fn fetch_with_paths(address: &str) -> io::Result<(Option<Readiness>, Option<ServerPaths>)> {
    let mut stream = TcpStream::connect(address).await?;
    // With HTTP/1.0, the body has no framing and ends with the connection.
    let request = format!("GET /health/ready HTTP/1.0\r\nhost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    let (reason, paths) = body.split_once(PATHS_LINE).unwrap_or((body, ""));
    let readiness = match head.split(' ').nth(1) {
        Some("200") => Some(Readiness::Ready(body.to_owned())),
        Some("503") => Some(Readiness::NotReady(reason.trim().replace('\n', " "))),
        _ => None,
    };
    Ok((readiness, serde_json::from_str(paths).ok().filter(ServerPaths::is_printable)))
}

/// If an operator's command has failed because metadata nodes are lost, says which, and what to do.
pub async fn explain_outage(error: anyhow::Error, access: &ConnectionArgs) -> anyhow::Error {
    if error.chain().any(is_rejected_login) {
        let Some(advice) = outage::of_new_cluster(&probe_all(access).await.0) else { return error };
        let message = format!("{}, and {advice}", chain(&error));
        return model::Error::new(ErrorKind::Unauthenticated, Subject::User, message).into();
    }
    if error.chain().find_map(kind_of) != Some(ErrorKind::Unavailable) {
        return error;
    }
    // These commands are the ones that an `OutageError` refers to.
    let error = error.downcast().map_or_else(|other| other, |OutageError(cause)| cause.into());
    let has_no_map = error.chain().any(|cause| has_cause(cause, ErrorCause::NoNodeResponded));
    let (nodes, reported) = probe_all(access).await;
    match outage::of_cluster(&nodes, has_no_map, &reported) {
        Some(text) => RefusalError { kind: Some(ErrorKind::Unavailable), text }.into(),
        None => error,
    }
}

/// Checks the addresses in the user's credentials.
async fn probe_all(access: &ConnectionArgs) -> (Vec<(String, Readiness)>, ReportedPaths) {
    let Ok(credentials) = session::credentials(access) else { return Default::default() };
    let addresses = credentials.addresses();
    let results = join_all(addresses.iter().map(|address| probe_with_paths(address))).await;
    let mut nodes = Vec::new();
    let mut reported = ReportedPaths { options: session::options(access), ..Default::default() };
    for (address, (readiness, paths)) in addresses.iter().zip(results) {
        let only_waits = readiness.is_empty_node() || readiness.is_waiting_survivor();
        if let Some(paths) = paths.filter(|_| only_waits) {
            reported.servers.insert(address.clone(), paths);
        }
        nodes.push((address.clone(), readiness));
    }
    (nodes, reported)
}

/// The readiness of one daemon.
pub async fn probe(address: &str) -> Readiness {
    probe_with_paths(address).await.0
}

async fn probe_with_paths(address: &str) -> (Readiness, Option<ServerPaths>) {
    match tokio::time::timeout(PROBE_TIMEOUT, fetch_with_paths(address)).await {
        Ok(Ok((Some(readiness), paths))) => (readiness, paths),
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            (Readiness::Refused, None)
        }
        _ => (Readiness::Silent, None),
    }
}
