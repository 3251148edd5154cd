//! The `[cluster]` section: traffic between machines.

use super::section::{ArgExt, section};
use serde::Deserialize;

section! {
    /// `[cluster]`
    pub struct ClusterSection {}

    /// The flags of `[cluster]`.
    pub struct ClusterFlags {
        /// Not needed: daemons always use TLS. `required` rejects callers without TLS even before
        /// `cairn cluster upgrade`
        #[arg(id = "cluster_tls", long = "cluster-tls", value_name = "MODE",
              variable = "CAIRN_CLUSTER_TLS", hide_possible_values = true)]
        tls: Option<TlsMode>,
    }
}

/// The values of the setting with which releases up to 0.5 turned TLS on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TlsMode {
    Offered,
    Used,
    Required,
}

impl ClusterSection {
    pub(super) fn requires_tls(&self) -> bool {
        self.tls == Some(TlsMode::Required)
    }

    /// The section for a joining machine, which must not be more open than the others while an upgrade is under way.
    pub(super) fn shared_settings(&self) -> &'static str {
        match self.tls {
            None | Some(TlsMode::Offered) => "",
            Some(TlsMode::Used) => "[cluster]\ntls = \"used\"\n\n",
            Some(TlsMode::Required) => "[cluster]\ntls = \"required\"\n\n",
        }
    }
}
