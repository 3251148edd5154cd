//! The readiness checks of daemons, which need no login. They tell why a cluster gives no answers.

use super::session;
use crate::{
    arguments::ConnectionArgs,
    failure::{chain, is_rejected_login, kind_of},
};
use diagnosis::outage::{self, Readiness};
use futures::future::join_all;
use model::{ErrorKind, Subject};
use std::{io, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// The rest of a longer response is not read.
const MAX_RESPONSE_BYTES: u64 = 4096;

/// The timeout of a check after a failure. The command has already waited, and daemons respond from memory.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a daemon's check; `None` if another program listens at the address.
pub async fn fetch(address: &str) -> io::Result<Option<Readiness>> {
    let mut stream = TcpStream::connect(address).await?;
    // With HTTP/1.0, the body has no framing and ends with the connection.
    let request = format!("GET /health/ready HTTP/1.0\r\nhost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    Ok(match head.split(' ').nth(1) {
        Some("200") => Some(Readiness::Ready(body.to_owned())),
        Some("503") => Some(Readiness::NotReady(body.trim().to_owned())),
        _ => None,
    })
}

/// If an operator's command has failed because metadata nodes are lost, says which, and what to do.
pub async fn explain_outage(error: anyhow::Error, access: &ConnectionArgs) -> anyhow::Error {
    if error.chain().any(is_rejected_login) {
        let Some(advice) = outage::of_new_cluster(&probe_all(access).await) else { return error };
        let message = format!("{}, and {advice}", chain(&error));
        return model::Error::new(ErrorKind::Unauthenticated, Subject::User, message).into();
    }
    if error.chain().find_map(kind_of) != Some(ErrorKind::Unavailable) {
        return error;
    }
    let has_no_map = chain(&error).contains("no metadata node responded");
    match outage::of_cluster(&probe_all(access).await, has_no_map) {
        Some(message) => model::Error::unavailable(message).into(),
        None if chain(&error).contains(session::SEE_STATUS) => {
            model::Error::unavailable(chain(&error).replace(session::SEE_STATUS, "")).into()
        }
        None => error,
    }
}

/// Checks the addresses in the user's credentials.
async fn probe_all(access: &ConnectionArgs) -> Vec<(String, Readiness)> {
    let Ok(credentials) = session::credentials(access) else { return Vec::new() };
    let addresses = credentials.addresses();
    let results = join_all(addresses.iter().map(|address| probe(address))).await;
    addresses.iter().cloned().zip(results).collect()
}

/// The readiness of one daemon.
pub async fn probe(address: &str) -> Readiness {
    match tokio::time::timeout(PROBE_TIMEOUT, fetch(address)).await {
        Ok(Ok(Some(readiness))) => readiness,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Readiness::Refused,
        _ => Readiness::Silent,
    }
}
