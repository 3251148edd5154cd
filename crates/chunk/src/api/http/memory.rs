//! The memory of requests, shared among accounts and addresses.

use super::ChunkHttpError;
use http::{Method, request::Parts};
use transport::{AccountTag, Budget, Caller, PeerAddress, Permit, Tenant};

/// The memory of a read or write in flight: two buffers of its own, and two of its connection.
const REQUEST_BYTES: u64 = 256 * 1024;

/// The default budget of a handler.
pub(super) const DEFAULT_BYTES: u64 = 1 << 30;

/// Reserves the memory of a read or write that came over the network. For an in-process request, the gateway has
/// already reserved it.
///
/// No request waits here. A client needs all chunks of a stripe concurrently, so two clients that each held permits for
/// some of their chunks would deadlock. Clients ask again instead.
pub(super) fn reserve(budget: &Budget, parts: &Parts) -> Result<Option<Permit>, ChunkHttpError> {
    let moves_bytes = parts.method == Method::GET || parts.method == Method::PUT;
    let Some(&PeerAddress(address)) = parts.extensions.get().filter(|_| moves_bytes) else {
        return Ok(None);
    };
    let account = AccountTag::of_request(&parts.headers);
    let tenant = match parts.extensions.get() {
        Some(Caller::Daemon) => Tenant::forwarded(address, account),
        _ => Tenant::unverified(address, account),
    };
    let permit = budget.try_acquire(tenant, REQUEST_BYTES).ok_or_else(|| {
        metrics::counter!("cairn_transfers_refused_total").increment(1);
        model::rejection::too_many_transfers()
    })?;
    Ok(Some(permit))
}
