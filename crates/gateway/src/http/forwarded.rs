//! The address of a client behind proxies.

use http::HeaderMap;
use s3::access::CidrRange;
use std::net::{IpAddr, SocketAddr};

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientAddress {
    /// The peer of the connection is the client.
    Peer,
    /// Trusted proxies have named the client.
    Forwarded(IpAddr),
    /// The peer is a trusted proxy, but `X-Forwarded-For` has no address for its client.
    Missing,
    /// The peer names another client, but is not a trusted proxy.
    Untrusted,
}

impl ClientAddress {
    /// The client is the nearest hop that is not a trusted proxy. Each proxy appends its peer to `X-Forwarded-For`, so
    /// the entries before that hop are the client's own text.
    pub fn of(peer: IpAddr, headers: &HeaderMap, trusted: &[CidrRange]) -> Self {
        if !transport::is_forwarded(headers) {
            return Self::Peer;
        }
        let is_proxy = |hop: IpAddr| trusted.iter().any(|range| range.contains(hop.to_canonical()));
        if !is_proxy(peer) {
            return Self::Untrusted;
        }
        let lines = headers.get_all("x-forwarded-for").iter().rev();
        let mut client = Self::Missing;
        for entry in lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')) {
            match parse(entry) {
                Some(hop) if is_proxy(hop) => client = Self::Forwarded(hop),
                Some(hop) => return Self::Forwarded(hop),
                None => return Self::Missing,
            }
        }
        client
    }

    /// The address for logs and limits.
    pub fn or_peer(self, peer: IpAddr) -> IpAddr {
        match self {
            Self::Forwarded(address) => address,
            Self::Peer | Self::Missing | Self::Untrusted => peer,
        }
    }

    /// Whether no right may depend on the address. A proxy's own address would often have more rights than its client.
    pub fn is_hidden(self) -> bool {
        matches!(self, Self::Missing | Self::Untrusted)
    }
}

/// Parses an address, with or without a port.
fn parse(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim();
    let address = text.parse().or_else(|_| text.parse().map(|socket: SocketAddr| socket.ip()));
    address.ok().map(|address| address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;
    use proptest::prelude::*;

    fn client_by(header: &'static str, peer: &str, lines: &[&str]) -> ClientAddress {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(header, HeaderValue::from_bytes(line.as_bytes()).unwrap());
        }
        let trusted = [CidrRange::parse("10.0.0.0/8").unwrap()];
        ClientAddress::of(peer.parse().unwrap(), &headers, &trusted)
    }

    fn client(peer: &str, lines: &[&str]) -> ClientAddress {
        client_by("x-forwarded-for", peer, lines)
    }

    fn forwarded(address: &str) -> ClientAddress {
        ClientAddress::Forwarded(address.parse().unwrap())
    }

    #[test]
    fn the_client_is_the_nearest_untrusted_hop() {
        assert_eq!(client("192.0.2.1", &[]), ClientAddress::Peer);
        assert_eq!(client("10.0.0.1", &[]), ClientAddress::Peer);
        assert_eq!(client("::ffff:10.0.0.1", &["192.0.2.1:80"]), forwarded("192.0.2.1"));
        assert_eq!(
            client("10.0.0.1", &["192.0.2.9", "192.0.2.1, 10.0.0.2"]),
            forwarded("192.0.2.1")
        );
        assert_eq!(client("10.0.0.1", &["10.0.0.3, 10.0.0.2"]), forwarded("10.0.0.3"));
        assert_eq!(client("10.0.0.1", &["[2001:db8::1]:443"]), forwarded("2001:db8::1"));
    }

    #[test]
    fn only_a_trusted_proxy_can_name_the_client() {
        for header in ["x-forwarded-for", "x-real-ip", "forwarded"] {
            assert_eq!(client_by(header, "192.0.2.1", &["10.0.0.2"]), ClientAddress::Untrusted);
        }
        assert_eq!(client_by("x-real-ip", "10.0.0.1", &["192.0.2.1"]), ClientAddress::Missing);
        assert_eq!(client("10.0.0.1", &["192.0.2.1, unknown"]), ClientAddress::Missing);
    }

    proptest! {
        #[test]
        fn the_clients_own_entries_are_ignored(text in "\\PC*") {
            let line = format!("{text}, 192.0.2.1");
            prop_assert_eq!(client("10.0.0.1", &[&text, &line]), forwarded("192.0.2.1"));
        }
    }
}
