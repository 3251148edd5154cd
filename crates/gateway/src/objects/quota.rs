//! Quotas of accounts and containers.

use crate::objects::{authority::Authority, error::Error};
use client::{AccountName, Container, Properties};

/// The property with the most bytes of a container or an account.
pub const BYTES: &str = "quota-bytes";
/// The property with the most objects of a container.
pub const COUNT: &str = "quota-count";
/// The property with the most objects of an account.
pub const ACCOUNT_COUNT: &str = "swift:x-account-quota-count";

fn limit(properties: &Properties, name: &str) -> Option<u64> {
    properties.get(name).and_then(|text| text.parse().ok())
}

/// Refuses what does not fit any more into a container or its account: an upload of `bytes`, as
/// far as they are known.
pub async fn check(
    authority: &Authority,
    account: &AccountName,
    container: &Container,
    bytes: Option<u64>,
) -> Result<(), Error> {
    let (gateway, bytes) = (&authority.gateway, bytes.unwrap_or(0));
    let limited = |name| limit(&container.properties, name);
    if limited(BYTES).or(limited(COUNT)).is_some() {
        // Sums of some seconds ago would let too much in.
        let now = gateway.container_now(account, &container.name).await?.ok_or(Error::Absent)?;
        let too_large = limited(BYTES).is_some_and(|most| now.bytes.saturating_add(bytes) > most);
        let too_many = limited(COUNT).is_some_and(|most| now.live_objects >= most);
        if too_large || too_many {
            return Err(Error::QuotaExceeded);
        }
    }
    let found = gateway.account(account).await?;
    let [most_bytes, most_objects] = [BYTES, ACCOUNT_COUNT]
        .map(|key| found.as_ref().and_then(|found| limit(&found.properties, key)));
    if !authority.privileges.exceeds_quotas && most_bytes.or(most_objects).is_some() {
        let now = gateway.account_now(account).await?;
        let exceeds = now.is_some_and(|now| {
            most_bytes.is_some_and(|most| now.bytes.saturating_add(bytes) > most)
                || most_objects.is_some_and(|most| now.live_objects >= most)
        });
        if exceeds {
            return Err(Error::QuotaExceeded);
        }
    }
    Ok(())
}
