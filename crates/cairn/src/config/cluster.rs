//! The `[cluster]` section: traffic between machines.

use super::section::{ArgExt, section};
use serde::Deserialize;
use std::sync::Arc;
use transport::{Connect, PublicKey, Secret, TcpConnector, TlsConnector};

section! {
    /// `[cluster]`
    pub struct ClusterSection {}

    /// The flags of `[cluster]`.
    pub struct ClusterFlags {
        /// TLS between machines: `offered` accepts TLS, `used` also connects with TLS, `required`
        /// also rejects plaintext
        #[arg(id = "cluster_tls", long = "cluster-tls", value_name = "MODE",
              variable = "CAIRN_CLUSTER_TLS", hide_possible_values = true,
              help_default = ClusterTls::default().as_str())]
        tls: Option<ClusterTls>,
    }
}

/// TLS between machines. Daemons that are one mode apart work together.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClusterTls {
    #[default]
    Offered,
    Used,
    Required,
}

impl ClusterTls {
    /// The mode as it is written in flags and in the file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Offered => "offered",
            Self::Used => "used",
            Self::Required => "required",
        }
    }

    /// The option that a printed command needs for this mode.
    pub fn option(self) -> Option<String> {
        (self != Self::Offered).then(|| format!("--cluster-tls {}", self.as_str()))
    }

    /// The public key for a credentials file, if clients must connect with TLS.
    pub fn public_key(self, secret: &Secret) -> Option<PublicKey> {
        (self != Self::Offered).then(|| secret.public_key())
    }

    /// The connector for a process that has the cluster secret.
    pub fn connector(self, secret: &Secret) -> Arc<dyn Connect> {
        match self {
            Self::Offered => Arc::new(TcpConnector),
            Self::Used | Self::Required => {
                Arc::new(TlsConnector::new(Arc::new(TcpConnector), secret.trusted_keys()))
            }
        }
    }
}
