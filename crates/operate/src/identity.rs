//! The changes to identities that `cairn iam` and `cairn apply` share.

use client::{Client, Error};
use diagnosis::words;
use model::{AccountName, Limits};
use operator::ClientExt;
use s3::access::WebTrust;

/// The maximum attempts to write a provider's record that others change at the same time.
const MAX_ATTEMPTS: usize = 8;

/// The cluster's time, in microseconds since 1970.
pub fn now_micros(client: &Client) -> u64 {
    client.cluster().time(std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64)
}

/// Makes an account accept the issuer and the audience that one of its roles trusts.
pub async fn register_provider(
    client: &Client,
    trust: &WebTrust,
    account: Option<&AccountName>,
) -> Result<(), Error> {
    let (iam, mut attempts) = (client.iam(), 1..MAX_ATTEMPTS);
    loop {
        let stored = iam.get(&trust.provider_name(account)).await?;
        let Some(provider) = trust.provider(account, stored.as_ref()) else { return Ok(()) };
        match iam.put(&provider).await {
            Err(Error::AlreadyExists(_) | Error::Precondition(_)) if attempts.next().is_some() => {}
            result => return result.map(drop),
        }
    }
}

/// Limits as text, like `500 requests/s, 64 transfers`.
pub fn limits_text(limits: &Limits) -> String {
    let parts = [
        limits.requests.map(|count| words::format_count(count.into(), "request") + "/s"),
        limits.bytes.map(|bytes| words::format_bytes(bytes) + "/s"),
        limits.transfers.map(|count| words::format_count(count.into(), "transfer")),
    ];
    match limits.is_empty() {
        true => "none".to_owned(),
        false => Vec::from_iter(parts.into_iter().flatten()).join(", "),
    }
}
