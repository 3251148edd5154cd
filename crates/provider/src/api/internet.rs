//! The real network outside the cluster, and the choice of a proxy.

use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use http::Uri;
use s3::access::CidrRange;
use std::{io, net::IpAddr, time::Duration};
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};
use transport::{BoxIo, Connect};

/// How long one address of a host is tried alone, before the next is tried too (RFC 8305).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Connects over TCP. The default uses no proxy. There is no `Debug`, because a proxy's URL may contain a password.
#[derive(Clone, Default)]
pub struct Internet {
    https_proxy: Option<String>,
    http_proxy: Option<String>,
    no_proxy: String,
}

impl Internet {
    /// Uses the proxies in `https_proxy`, `http_proxy` and `no_proxy`, or else in their capital forms.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let read = |name: &str| {
            let values = [variable(name), variable(&name.to_ascii_uppercase())];
            values.into_iter().flatten().find(|value| !value.trim().is_empty())
        };
        Self {
            https_proxy: read("https_proxy"),
            http_proxy: read("http_proxy"),
            no_proxy: read("no_proxy").unwrap_or_default().to_ascii_lowercase(),
        }
    }
}

impl Connect for Internet {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let address = address.to_owned();
        async move {
            let stream = connect_to_any(&address).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as BoxIo)
        }
        .boxed()
    }

    fn proxy(&self, url: &Uri) -> Option<&str> {
        let (proxy, default_port) = match url.scheme_str() {
            Some("http") => (&self.http_proxy, 80),
            _ => (&self.https_proxy, 443),
        };
        let host = url.host()?.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
        let port = url.port_u16().unwrap_or(default_port);
        let is_excluded = self.no_proxy.split([',', ' ']).any(|entry| covers(entry, &host, port));
        if is_excluded || is_this_machine(&host) { None } else { proxy.as_deref() }
    }
}

/// Connects to the first address of a host that responds.
async fn connect_to_any(host_and_port: &str) -> io::Result<TcpStream> {
    let mut addresses = lookup_host(host_and_port).await?;
    let mut attempts = FuturesUnordered::new();
    let mut failure = io::Error::other("the host has no address");
    loop {
        attempts.extend(addresses.next().map(TcpStream::connect));
        match timeout(ATTEMPT_DELAY, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => failure = error,
            Ok(None) => return Err(failure),
            Err(_) => {}
        }
    }
}

fn is_this_machine(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}

/// Whether an entry of `no_proxy` covers a server. An entry is `*`, a CIDR range, or an address or a domain with an
/// optional port. Names are not resolved.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    if entry == "*" {
        return true;
    }
    let is_range = CidrRange::parse(entry).is_some();
    let name = match entry.rsplit_once(':') {
        Some((name, only_port)) if !is_range && !entry.ends_with(']') => {
            if only_port.parse() != Ok(port) {
                return false;
            }
            name
        }
        _ => entry,
    };
    let name = name.trim_matches(['[', ']', '*', '.']);
    match host.parse::<IpAddr>() {
        Ok(address) => CidrRange::parse(name).is_some_and(|range| range.contains(address)),
        Err(_) => {
            host.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy_for(url: &str, variables: &[(&str, &str)]) -> Option<String> {
        let find = |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
        Internet::from_variables(find).proxy(&url.parse().unwrap()).map(str::to_owned)
    }

    #[test]
    fn each_scheme_has_its_proxy_and_this_machine_has_none() {
        let variables =
            [("HTTPS_PROXY", "a"), ("https_proxy", "b"), ("http_proxy", ""), ("HTTP_PROXY", "c")];
        assert_eq!(proxy_for("https://store.test", &variables).unwrap(), "b");
        assert_eq!(proxy_for("http://store.test", &variables).unwrap(), "c");
        assert_eq!(proxy_for("http://store.test", &variables[..2]), None);
        for host in ["LocalHost", "a.localhost.", "127.0.0.2", "[::1]", "[::ffff:127.0.0.1]"] {
            assert_eq!(proxy_for(&format!("https://{host}:9"), &variables), None, "{host}");
        }
    }

    #[test]
    fn no_proxy_covers_domains_addresses_ranges_and_ports() {
        for (entries, host, is_direct) in [
            ("*", "store.test", true),
            ("", "store.test", false),
            ("a.test, Store.test", "store.test", true),
            ("store.test", "eu.store.test", true),
            (".store.test", "store.test", true),
            ("*.store.test", "eu.store.test", true),
            ("store.test", "mystore.test", false),
            ("store.test:443", "store.test", true),
            ("store.test:443", "store.test:9000", false),
            ("192.0.2.0/24", "192.0.2.7", true),
            ("2.7", "192.0.2.7", false),
            ("192.0.2.7:9000", "192.0.2.7:9000", true),
            ("2001:db8::1", "[2001:db8::1]", true),
            ("[2001:db8::1]:9", "[2001:db8::1]:9", true),
            ("2001:db8::/32", "[2001:db9::1]", false),
        ] {
            let variables = [("HTTPS_PROXY", "proxy.test"), ("NO_PROXY", entries)];
            let proxy = proxy_for(&format!("https://{host}"), &variables);
            assert_eq!(proxy.is_none(), is_direct, "{entries} {host}");
        }
    }
}
