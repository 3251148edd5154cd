//! A daemon's listening and advertised addresses.

use crate::{
    config::{DEFAULT_LISTEN, ListenAddress, MOVED_PORT_FILE, ServerSettings, moved_address},
    failure::{chain, usage},
};
use anyhow::Context;
use chunk::identity::KnownVolumes;
use client::{Client, Credentials};
use disk::OsDisk;
use operator::ClientExt;
use std::{io, net::SocketAddr, os::fd::OwnedFd, path::Path};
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

/// Makes a busy default port stop a member of a cluster: other machines and load balancers rely on its ports.
pub fn fix_ports_of_member(config: &mut ServerSettings) {
    // The credentials still list the other members if the metadata is lost.
    let credentials = Credentials::read(config.data.join(Credentials::FILE));
    let is_member = !config.peers.is_empty()
        || !config.metadata.join().is_empty()
        || meta::has_peers(&OsDisk, &config.data.join("meta"))
        || credentials.is_ok_and(|credentials| credentials.addresses().len() > 1);
    if is_member {
        config.may_move_port = false;
        config.listeners.may_move_console = false;
        config.listeners.is_swift_optional = false;
        config.listeners.is_cdn_optional = false;
    }
}

/// Binds a server's own port. In place of a busy default it takes its port of the last start, or else a free one.
pub async fn bind_server(
    config: &ServerSettings,
    data: &Path,
) -> anyhow::Result<(TcpListener, String)> {
    let flag = if config.listeners.is_minio { "CAIRN_LISTEN" } else { "--listen" };
    let file = data.join(MOVED_PORT_FILE);
    let busy = match bind(&config.address, flag).await {
        Ok(bound) => {
            if file.exists() {
                std::fs::remove_file(&file)
                    .with_context(|| format!("cannot remove {}", file.display()))?;
            }
            return Ok(bound);
        }
        Err(error) if config.may_move_port => error,
        Err(error) => return Err(error),
    };
    let earlier = moved_address(data).map(|listen| ListenAddress { listen, advertise: None });
    for candidate in earlier.into_iter().chain([config.address.with_free_port()]) {
        let Ok((listener, address)) = bind(&candidate, flag).await else { continue };
        std::fs::write(&file, format!("{}\n", listener.local_addr()?.port()))
            .with_context(|| format!("cannot write {}", file.display()))?;
        tracing::warn!("the command line and the metrics use {address}: {}", chain(&busy));
        return Ok((listener, address));
    }
    Err(busy)
}

/// Fails if the server has moved its port although other daemons depend on it. Only the cluster map shows a chunk
/// server that has joined a single metadata node.
pub async fn check_moved_port(client: &Client, data: &Path) -> anyhow::Result<()> {
    if moved_address(data).is_none() {
        return Ok(());
    }
    let map = client.cluster().map().await?;
    let known = KnownVolumes::read(&OsDisk, data)?.volumes;
    let is_own = |volume: &&model::Volume| known.values().any(|own| *own == volume.identity);
    // A volume that has been replaced is no longer known, but has an address that this server has had.
    let own_addresses = map.volumes.iter().filter(is_own).map(|volume| volume.address.as_str());
    let own_addresses: Vec<_> = own_addresses.chain([DEFAULT_LISTEN]).collect();
    let is_elsewhere = |volume: &model::Volume| {
        volume.exists() && !own_addresses.contains(&volume.address.as_str())
    };
    anyhow::ensure!(
        map.nodes.len() == 1 && !map.volumes.iter().any(is_elsewhere),
        "cannot listen on {DEFAULT_LISTEN}: the address is in use, and the cluster's other daemons \
         expect this server there; stop the other process"
    );
    Ok(())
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
