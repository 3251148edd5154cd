//! The settings that all daemons of a cluster share.

use super::{Bytes, Span};
use crate::arguments::Founding;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use transport::{Connect, PublicKey, Secret, TcpConnector, TlsConnector};

/// TLS between machines. Daemons that are one mode apart work together.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClusterTls {
    #[default]
    Offered,
    Used,
    Required,
}

impl ClusterTls {
    /// The key for credentials, if they are to speak TLS.
    pub fn public_key(self, secret: &Secret) -> Option<PublicKey> {
        (self != Self::Offered).then(|| secret.public_key())
    }

    /// The connector of whoever has the secret.
    pub fn connector(self, secret: &Secret) -> Arc<dyn Connect> {
        match self {
            Self::Offered => Arc::new(TcpConnector),
            Self::Used | Self::Required => {
                Arc::new(TlsConnector::new(Arc::new(TcpConnector), secret.trusted_keys()))
            }
        }
    }
}

/// `[cluster]`
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClusterSection {
    pub tls: ClusterTls,
}

/// The sections for a machine that joins. Defaults are left out, and so is everything about one machine.
pub fn shared(tls: ClusterTls, partitions: u32, given: &Founding) -> String {
    let span = |name: &str, span: Option<Span>| match span?.0.as_millis() {
        millis if millis % 1000 == 0 => Some(format!("{name} = \"{}s\"\n", millis / 1000)),
        millis => Some(format!("{name} = \"{millis}ms\"\n")),
    };
    let lines = [
        span("delete_grace", given.delete_grace),
        span("volume_silence", given.volume_silence),
        span("volume_grace", given.volume_grace),
        span("upload_limit", given.upload_limit),
        span("pack_after", given.pack_after),
        span("pack_grace", given.pack_grace),
        span("token_lifetime", given.token_lifetime),
        span("capability_lifetime", given.capability_lifetime),
        given.repair_room.map(|room| format!("repair_room = {room}\n")),
        given.small_bytes.map(|Bytes(bytes)| format!("small_bytes = {bytes}\n")),
    ];
    let cluster = toml::to_string(&ClusterSection { tls }).unwrap_or_default();
    format!(
        "[cluster]\n{cluster}\n[metadata]\npartitions = {partitions}\n{}",
        lines.into_iter().flatten().collect::<String>()
    )
}
