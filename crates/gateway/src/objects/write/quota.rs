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

/// The most bytes and objects of a container or an account.
struct Limits {
    bytes: u64,
    objects: u64,
}

impl Limits {
    /// None without a quota. `count` names the property with the most objects.
    fn of(properties: &Properties, count: &str) -> Option<Self> {
        let (bytes, objects) = (limit(properties, BYTES), limit(properties, count));
        bytes.or(objects)?;
        Some(Self { bytes: bytes.unwrap_or(u64::MAX), objects: objects.unwrap_or(u64::MAX) })
    }

    /// The bytes that a further object can have.
    fn room(&self, bytes: u64, objects: u64) -> Result<u64, Error> {
        self.bytes.checked_sub(bytes).filter(|_| objects < self.objects).ok_or(Error::QuotaExceeded)
    }
}

/// Refuses an upload of `bytes`, as far as they are known, that does not fit into a container or its
/// account; tells how many bytes fit. The parts of the container's open uploads count.
pub async fn check(
    authority: &Authority,
    account: &AccountName,
    container: &Container,
    bytes: Option<u64>,
) -> Result<u64, Error> {
    let gateway = &authority.gateway;
    let found = gateway.account(account).await?.filter(|_| !authority.privileges.exceeds_quotas);
    let of_account = found.and_then(|found| Limits::of(&found.properties, ACCOUNT_COUNT));
    let of_container = Limits::of(&container.properties, COUNT);
    let mut room = u64::MAX;
    if of_container.is_none() && of_account.is_none() {
        return Ok(room);
    }
    // Sums of some seconds ago would let too much in.
    let now =
        Box::pin(gateway.container_now(account, &container.name)).await?.ok_or(Error::Absent)?;
    if let Some(limits) = of_container {
        room = limits.room(now.bytes.saturating_add(now.uploading), now.live_objects)?;
    }
    if let Some(limits) = of_account
        && let Some(all) = Box::pin(gateway.account_now(account)).await?
    {
        room = room.min(limits.room(all.bytes.saturating_add(now.uploading), all.live_objects)?);
    }
    if bytes.unwrap_or(0) > room { Err(Error::QuotaExceeded) } else { Ok(room) }
}
