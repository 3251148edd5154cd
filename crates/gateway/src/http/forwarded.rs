//! The address of a client behind proxies.

use http::HeaderMap;
use s3::access::CidrRange;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Stands for an entry that is not an address. The proxy's own address would often have more rights.
const UNKNOWN: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The nearest hop that is not a trusted proxy. Each proxy appends its peer to `X-Forwarded-For`, so the entries before
/// that hop are the client's own text.
pub fn client_address(peer: IpAddr, headers: &HeaderMap, trusted: &[CidrRange]) -> IpAddr {
    let is_proxy = |hop: IpAddr| trusted.iter().any(|range| range.contains(hop.to_canonical()));
    if !is_proxy(peer) {
        return peer;
    }
    let lines = headers.get_all("x-forwarded-for").iter().rev();
    let mut client = peer;
    for entry in lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')) {
        match parse(entry) {
            Some(hop) if is_proxy(hop) => client = hop,
            hop => return hop.unwrap_or(UNKNOWN),
        }
    }
    client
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

    fn client(peer: &str, lines: &[&str]) -> String {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append("x-forwarded-for", HeaderValue::from_bytes(line.as_bytes()).unwrap());
        }
        let trusted = [CidrRange::parse("10.0.0.0/8").unwrap()];
        client_address(peer.parse().unwrap(), &headers, &trusted).to_string()
    }

    #[test]
    fn the_client_is_the_nearest_untrusted_hop() {
        assert_eq!(client("192.0.2.1", &["10.0.0.2"]), "192.0.2.1");
        assert_eq!(client("10.0.0.1", &[]), "10.0.0.1");
        assert_eq!(client("::ffff:10.0.0.1", &["192.0.2.1:80"]), "192.0.2.1");
        assert_eq!(client("10.0.0.1", &["192.0.2.9", "192.0.2.1, 10.0.0.2"]), "192.0.2.1");
        assert_eq!(client("10.0.0.1", &["10.0.0.3, 10.0.0.2"]), "10.0.0.3");
        assert_eq!(client("10.0.0.1", &["[2001:db8::1]:443"]), "2001:db8::1");
        assert_eq!(client("10.0.0.1", &["192.0.2.1, unknown"]), "0.0.0.0");
    }

    proptest! {
        #[test]
        fn the_clients_own_entries_are_ignored(text in "\\PC*") {
            let line = format!("{text}, 192.0.2.1");
            prop_assert_eq!(client("10.0.0.1", &[&text, &line]), "192.0.2.1");
        }
    }
}
