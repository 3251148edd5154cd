//! Chooses the filter and the format of the log.

pub use logging::FlushGuard;

use crate::{
    arguments::GlobalArgs,
    config::{LogFormat, SettingsFile},
    failure::usage,
};
use logging::EnvFilter;

/// Added to filters that do not mention the Raft library, which logs every failed message as an error. The metadata
/// node itself logs the cause of such failures once.
const CONSENSUS_FILTER: &str =
    "openraft=error,openraft::core::raft_core=off,openraft::replication=off";

/// Starts logging. The filter comes from flags and environment, else the settings file, else `RUST_LOG`, else
/// `default`. A daemon must hold the returned guard until it exits.
pub fn start(
    global: &GlobalArgs,
    file: &SettingsFile,
    default: &str,
) -> anyhow::Result<FlushGuard> {
    let section = global.log.clone().over(file.log.clone());
    let filter =
        section.filter.or_else(|| std::env::var("RUST_LOG").ok().filter(|f| !f.is_empty()));
    let filter = filter.unwrap_or_else(|| default.to_owned());
    let directives = match filter == "off" || filter.contains("openraft") {
        true => filter.clone(),
        false => format!("{CONSENSUS_FILTER},{filter}"),
    };
    let filter = EnvFilter::try_new(directives)
        .map_err(|error| usage!("{filter:?} is not a log filter ({error}); write info or debug"))?;
    let format = match section.format {
        Some(LogFormat::Json) => logging::LogFormat::Json,
        Some(LogFormat::Text) | None => logging::LogFormat::Text,
    };
    logging::start(filter, format).map_err(|error| anyhow::anyhow!("cannot start logging: {error}"))
}
