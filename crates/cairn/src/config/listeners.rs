//! The addresses at which a gateway serves clients.

use super::{
    base_url,
    gateway::{DEFAULT_CONSOLE, GatewaySection},
    s3::{DEFAULT_S3_PORT, S3Section},
    volume,
};

/// The address value that disables a listener.
const DISABLED: &str = "none";

/// Where a process listens, and under which address others reach it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenAddress {
    /// `host:port`; port 0 picks a free port.
    pub listen: String,
    /// `host:port`, if it differs from `listen`.
    pub advertise: Option<String>,
}

impl ListenAddress {
    pub(super) fn new(listen: Option<String>, advertise: Option<String>, default: &str) -> Self {
        let listen = listen.unwrap_or_else(|| default.to_owned());
        // As in Go's programs, a port without a host means all interfaces.
        let is_port = listen.strip_prefix(':').is_some_and(|port| port.parse::<u16>().is_ok());
        Self { listen: if is_port { format!("0.0.0.0{listen}") } else { listen }, advertise }
    }

    /// The same host with port 0.
    pub fn with_free_port(&self) -> Self {
        let free = |address: &str| {
            format!("{}:0", address.rsplit_once(':').map_or(address, |(host, _)| host))
        };
        Self { listen: free(&self.listen), advertise: self.advertise.as_deref().map(free) }
    }
}

/// An address for each API that is served.
#[derive(Debug, Clone)]
pub struct ListenAddresses {
    pub swift: Option<ListenAddress>,
    /// Whether the daemon can start without Swift.
    pub is_swift_optional: bool,
    /// The listener that serves public Swift containers.
    pub cdn: Option<ListenAddress>,
    pub is_cdn_optional: bool,
    pub s3: Option<ListenAddress>,
    /// Whether an address or a key asks for S3. If not, the daemon can start without it.
    pub is_s3_explicit: bool,
    pub website: Option<ListenAddress>,
    pub console: Option<ListenAddress>,
    /// Whether the console address was set explicitly.
    pub is_console_explicit: bool,
    /// The console's URL behind a proxy.
    pub console_url: Option<String>,
    /// Whether the key pair of the variables logs in to the console as the operator.
    pub console_key_is_operator: bool,
    /// Whether the daemon runs under the name `minio`, whose flags and habits differ.
    pub is_minio: bool,
    /// Whether the console takes a free port in place of a busy default.
    pub may_move_console: bool,
}

impl ListenAddresses {
    /// Unset S3 and CDN addresses derive from the Swift address: they use its host, and are disabled if Swift is
    /// disabled.
    pub fn new(
        swift: ListenAddress,
        gateway: &GatewaySection,
        s3: &S3Section,
    ) -> anyhow::Result<Self> {
        let swift = if_enabled(swift);
        let enabled_address = |listen| if_enabled(ListenAddress::new(Some(listen), None, DISABLED));
        let cdn = gateway.cdn_listen.clone();
        Ok(Self {
            cdn: swift
                .as_ref()
                .and_then(|swift| cdn.or_else(|| next_port(swift)))
                .and_then(enabled_address),
            is_s3_explicit: s3.listen.is_some(),
            s3: s3
                .listen
                .clone()
                .map_or_else(|| swift.as_ref().and_then(default_s3), enabled_address),
            website: s3.website_listen.clone().and_then(enabled_address),
            is_console_explicit: gateway.console_listen.is_some(),
            console: gateway.console_listen.clone().and_then(enabled_address),
            console_url: gateway.console_url.as_deref().map(base_url).transpose()?,
            console_key_is_operator: gateway.console_key_is_operator.unwrap_or(false),
            swift,
            is_swift_optional: false,
            is_cdn_optional: false,
            is_minio: false,
            may_move_console: false,
        })
    }

    /// Adds the default localhost console of `cairn server`, unless Swift is disabled.
    pub fn with_console(mut self) -> Self {
        if let Some(swift) = self.swift.as_ref().filter(|_| !self.is_console_explicit) {
            let listen = if swift.listen.ends_with(":0") { "127.0.0.1:0" } else { DEFAULT_CONSOLE };
            self.console = Some(ListenAddress { listen: listen.to_owned(), advertise: None });
        }
        self
    }

    /// Makes the daemon serve S3 or fail, unless S3's own address turns it off.
    pub fn require_s3(&mut self) {
        if !self.is_s3_explicit {
            let listen = format!("127.0.0.1:{DEFAULT_S3_PORT}");
            self.s3.get_or_insert(ListenAddress { listen, advertise: None });
            self.is_s3_explicit = true;
        }
    }
}

fn next_port(swift: &ListenAddress) -> Option<String> {
    let (host, port) = swift.listen.rsplit_once(':')?;
    match port.parse::<u16>().ok()? {
        0 => Some(format!("{host}:0")),
        port => Some(format!("{host}:{}", port.checked_add(1)?)),
    }
}

fn default_s3(swift: &ListenAddress) -> Option<ListenAddress> {
    let with_s3_port =
        |address: &str| Some(format!("{}:{DEFAULT_S3_PORT}", address.rsplit_once(':')?.0));
    let advertise = swift.advertise.as_deref().and_then(with_s3_port);
    Some(ListenAddress { listen: with_s3_port(&swift.listen)?, advertise })
}

/// Returns `None` for a disabled listener. A wildcard listener needs no `--advertise`, because clients are
/// given the host that they connected to.
fn if_enabled(mut address: ListenAddress) -> Option<ListenAddress> {
    let is_wildcard = ["0.0.0.0:", "[::]:"].iter().any(|prefix| address.listen.starts_with(prefix));
    if address.advertise.is_none() && is_wildcard {
        address.advertise = Some(format!("{}:0", volume::host_name()));
    }
    (address.listen != DISABLED).then_some(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_without_a_host_means_all_interfaces() {
        let listen = |text: &str| ListenAddress::new(Some(text.to_owned()), None, DISABLED).listen;
        assert_eq!([":9000", "::1", "a:1"].map(listen), ["0.0.0.0:9000", "::1", "a:1"]);
    }
}
