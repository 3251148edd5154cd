//! The URL of the CDN listener.

use crate::objects::gateway::Gateway;

/// The scheme and host of the listener, for a client that reached the gateway at `base`.
pub fn base_url(gateway: &Gateway, base: &str) -> Option<String> {
    let cdn = gateway.config.cdn.as_ref()?;
    if let Some(url) = &cdn.public_url {
        return Some(url.clone());
    }
    let (scheme, authority) = base.split_once("://")?;
    // An IPv6 address has colons inside its brackets.
    let host = match authority.rfind(':') {
        Some(at) if !authority[at..].contains(']') => &authority[..at],
        _ => authority,
    };
    Some(format!("{scheme}://{host}:{}", cdn.port))
}
