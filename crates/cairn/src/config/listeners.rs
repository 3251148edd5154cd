//! The addresses at which a gateway serves clients.

use super::{Address, File, volume};
use crate::arguments::GatewaySettings;

/// Stands in place of an address where nothing is to be served.
const NONE: &str = "none";

/// The port of S3 unless the operator names another.
const DEFAULT_S3_PORT: u16 = 9000;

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
}

impl Listeners {
    /// Addresses that nobody named follow Swift's: they have its host, and are off if it is.
    pub fn new(swift: Address, flags: &GatewaySettings, file: &File) -> Self {
        let swift = served(swift);
        let at = |listen| served(Address { listen, advertise: None });
        let cdn = flags.cdn_listen.clone().or_else(|| file.gateway.cdn_listen.clone());
        let s3 = flags.s3.s3_listen.clone().or_else(|| file.s3.listen.clone());
        let website = flags.s3.website_listen.clone().or_else(|| file.s3.website_listen.clone());
        Self {
            cdn: swift.as_ref().and_then(|swift| cdn.or_else(|| next_port(swift))).and_then(at),
            s3_named: s3.is_some(),
            s3: s3.map_or_else(|| swift.as_ref().and_then(default_s3), at),
            website: website.and_then(at),
            swift,
        }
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
