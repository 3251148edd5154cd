//! The addresses at which a gateway serves clients.

use super::{Address, File, base_url, volume};
use crate::arguments::GatewaySettings;

/// Stands in place of an address where nothing is to be served.
const NONE: &str = "none";

/// The port of S3 unless the operator names another.
const DEFAULT_S3_PORT: u16 = 9000;

/// The address of a server's console unless the operator names another.
pub const DEFAULT_CONSOLE: &str = "127.0.0.1:9001";

/// An address for each API that is served.
#[derive(Debug, Clone)]
pub struct Listeners {
    pub swift: Option<Address>,
    /// Public containers.
    pub cdn: Option<Address>,
    pub s3: Option<Address>,
    /// Whether the operator named S3's address. If not, the daemon can start without it.
    pub s3_named: bool,
    pub website: Option<Address>,
    pub console: Option<Address>,
    /// Whether the operator named the console's address.
    pub console_named: bool,
    /// The console's URL behind a proxy.
    pub console_url: Option<String>,
}

impl Listeners {
    /// Addresses that nobody named follow Swift's: they have its host, and are off if it is.
    pub fn new(swift: Address, flags: &GatewaySettings, file: &File) -> anyhow::Result<Self> {
        let swift = served(swift);
        let at = |listen| served(Address { listen, advertise: None });
        let cdn = flags.cdn_listen.clone().or_else(|| file.gateway.cdn_listen.clone());
        let s3 = flags.s3.s3_listen.clone().or_else(|| file.s3.listen.clone());
        let website = flags.s3.website_listen.clone().or_else(|| file.s3.website_listen.clone());
        let console = flags.console_listen.clone().or_else(|| file.gateway.console_listen.clone());
        let console_url = flags.console_url.as_ref().or(file.gateway.console_url.as_ref());
        Ok(Self {
            cdn: swift.as_ref().and_then(|swift| cdn.or_else(|| next_port(swift))).and_then(at),
            s3_named: s3.is_some(),
            s3: s3.map_or_else(|| swift.as_ref().and_then(default_s3), at),
            website: website.and_then(at),
            console_named: console.is_some(),
            console: console.and_then(at),
            console_url: console_url.map(|url| base_url(url)).transpose()?,
            swift,
        })
    }

    /// Those of a server, which has a console for its own machine unless it serves no Swift either.
    pub fn with_console(mut self) -> Self {
        if let Some(swift) = self.swift.as_ref().filter(|_| !self.console_named) {
            let listen = if swift.listen.ends_with(":0") { "127.0.0.1:0" } else { DEFAULT_CONSOLE };
            self.console = Some(Address { listen: listen.to_owned(), advertise: None });
        }
        self
    }
}

fn next_port(swift: &Address) -> Option<String> {
    let (host, port) = swift.listen.rsplit_once(':')?;
    match port.parse::<u16>().ok()? {
        0 => Some(format!("{host}:0")),
        port => Some(format!("{host}:{}", port.checked_add(1)?)),
    }
}

fn default_s3(swift: &Address) -> Option<Address> {
    let moved = |address: &str| Some(format!("{}:{DEFAULT_S3_PORT}", address.rsplit_once(':')?.0));
    let advertise = swift.advertise.as_deref().and_then(moved);
    Some(Address { listen: moved(&swift.listen)?, advertise })
}

/// Clients are told the host they came to, so that an operator who listens everywhere need not say
/// how this machine is called.
fn served(mut address: Address) -> Option<Address> {
    let everywhere = ["0.0.0.0:", "[::]:"].iter().any(|any| address.listen.starts_with(any));
    if address.advertise.is_none() && everywhere {
        address.advertise = Some(format!("{}:0", volume::host_name()));
    }
    (address.listen != NONE).then_some(address)
}
