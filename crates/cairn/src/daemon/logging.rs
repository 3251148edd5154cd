//! Chooses the filter and the format of the log.

pub use logging::FlushGuard;

use crate::{
    arguments::GlobalArgs,
    config::{LogFormat, SettingsFile},
    failure::usage,
    output::Output,
};
use logging::EnvFilter;
use tracing::level_filters::LevelFilter;

/// Added to filters that do not mention the Raft library, which logs every failed message as an error. The metadata
/// node itself logs the cause of such failures once.
const CONSENSUS_FILTER: &str =
    "openraft=error,openraft::core::raft_core=off,openraft::replication=off,openraft::raft=off";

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
    // A word that is no level selects a module, and would silence the log.
    let has_level = |directive: &str| {
        directive.contains('=') || directive.trim().parse::<LevelFilter>().is_ok()
    };
    if !filter.split(',').any(has_level) {
        Output { json: false }.note(&format!(
            "note: the log filter {filter:?} (--log, CAIRN_LOG) has no level, so it shows only \
             modules of that name; the levels are error, warn, info, debug and trace"
        ));
    }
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
