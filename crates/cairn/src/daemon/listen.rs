//! A daemon's listening and advertised addresses.

use crate::{config::ListenAddress, failure::usage};
use anyhow::Context;
use std::{io, net::SocketAddr, os::fd::OwnedFd};
use tokio::net::{TcpListener, TcpSocket};

/// The connections that may wait to be accepted. With the default of 128, the kernel drops a part of a burst, and probes
/// among it take the server for unreachable.
const BACKLOG: u32 = 4096;

/// Binds a listener and returns it with its advertised address. `flag` is the flag to mention in errors.
pub async fn bind(address: &ListenAddress, flag: &str) -> anyhow::Result<(TcpListener, String)> {
    let listen = &address.listen;
    let (_, port) = listen.rsplit_once(':').ok_or_else(|| invalid_address(listen))?;
    port.parse::<u16>().map_err(|_| invalid_address(listen))?;
    let listener =
        TcpListener::bind(listen).await.and_then(lengthen_backlog).map_err(|error| match error
            .kind()
        {
            io::ErrorKind::AddrInUse => anyhow::anyhow!(
                "cannot listen on {listen}: the address is in use; stop the other process or \
             choose another port with {flag} (port 0 picks a free port)"
            ),
            _ => anyhow::Error::new(error).context(format!("cannot listen on {listen}")),
        })?;
    let bound = listener.local_addr().context("the listener has no address")?;
    if let Some(problem) = hidden_loopback(listen, bound, flag) {
        tracing::warn!("{problem}");
    }
    let advertised = advertised(address, bound)?;
    Ok((listener, advertised))
}

fn lengthen_backlog(listener: TcpListener) -> io::Result<TcpListener> {
    TcpSocket::from_std_stream(OwnedFd::from(listener.into_std()?).into()).listen(BACKLOG)
}

/// Describes a host name that stands for a loopback address although it does not say so. Debian's installer gives a
/// machine's own name the address 127.0.1.1.
pub fn hidden_loopback(address: &str, resolved: SocketAddr, flag: &str) -> Option<String> {
    let (host, _) = address.rsplit_once(':')?;
    let ip = resolved.ip();
    (ip.is_loopback() && !diagnosis::is_loopback(address)).then(|| {
        format!(
            "{flag} {address} is the loopback address {ip} on this machine, so other machines cannot \
             connect: give {host} its real address in /etc/hosts, or listen on that address"
        )
    })
}

/// The address to advertise.
fn advertised(address: &ListenAddress, bound: SocketAddr) -> anyhow::Result<String> {
    let Some(advertise) = &address.advertise else {
        if bound.ip().is_unspecified() {
            return Err(usage!(
                "other machines cannot connect to the wildcard address {}: set --advertise \
                 HOST:PORT",
                address.listen
            ));
        }
        // Keep a host name unresolved: its IP address may change.
        let host = address.listen.rsplit_once(':').map_or("", |(host, _)| host);
        return Ok(format!("{host}:{}", bound.port()));
    };
    let (host, port) = advertise.rsplit_once(':').ok_or_else(|| invalid_address(advertise))?;
    if host.is_empty() {
        return Err(invalid_address(advertise));
    }
    match port.parse::<u16>().map_err(|_| invalid_address(advertise))? {
        0 => Ok(format!("{host}:{}", bound.port())),
        _ => Ok(advertise.clone()),
    }
}

fn invalid_address(address: &str) -> anyhow::Error {
    usage!("{address:?} is not an address: write HOST:PORT, as in 127.0.0.1:7800")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(listen: &str, advertise: Option<&str>) -> ListenAddress {
        ListenAddress { listen: listen.into(), advertise: advertise.map(Into::into) }
    }

    #[tokio::test]
    async fn port_zero_is_reported_as_the_bound_port() {
        let (listener, reported) = bind(&address("127.0.0.1:0", None), "--listen").await.unwrap();
        assert_eq!(reported, listener.local_addr().unwrap().to_string());
        let error = bind(&address(&reported, None), "--swift-listen").await.unwrap_err();
        assert!(error.to_string().contains("another port with --swift-listen"), "{error}");
    }

    #[test]
    fn only_a_name_can_hide_a_loopback_address() {
        let problem =
            |address, bound: &str| hidden_loopback(address, bound.parse().unwrap(), "--listen");
        let text = problem("node1:7800", "127.0.1.1:7800").unwrap();
        assert!(text.contains("loopback address 127.0.1.1"), "{text}");
        assert_eq!(problem("node1:7800", "192.0.2.1:7800"), None);
        for plain in ["localhost:7800", "127.0.1.1:7800", "[::1]:7800"] {
            assert_eq!(problem(plain, "127.0.1.1:7800"), None, "{plain}");
        }
    }

    #[test]
    fn the_advertised_address_is_reachable() {
        let bound: SocketAddr = "0.0.0.0:7801".parse().unwrap();
        let reported = |listen, advertise| advertised(&address(listen, advertise), bound).ok();
        assert_eq!(reported("0.0.0.0:0", None), None);
        assert_eq!(reported("0.0.0.0:0", Some("host:0")).as_deref(), Some("host:7801"));
        assert_eq!(reported("0.0.0.0:0", Some("host:80")).as_deref(), Some("host:80"));
        for bad in ["host", ":80", "host:x", "host:65536"] {
            assert_eq!(reported("0.0.0.0:0", Some(bad)), None, "{bad}");
        }
        let bound: SocketAddr = "127.0.0.1:7801".parse().unwrap();
        let reported = advertised(&address("localhost:0", None), bound).unwrap();
        assert_eq!(reported, "localhost:7801");
    }
}
