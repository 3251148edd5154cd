//! Daemons: each file builds one role out of the other crates, serves it, and ends it in order.

mod backups;
mod chunk;
mod data_dir;
mod front;
mod gateway;
mod listen;
mod logging;
mod meta;
mod operator;
mod packing;
mod process;
mod raise;
mod reload;
mod server;
mod stop;
mod volumes;
mod welcome;

pub use backups::place as backups_place;
pub use data_dir::DataDir;
pub use logging::start as start_logging;
pub use meta::seams;
pub use process::SECRET_GAUGE;
pub use raise::quoted;
pub use stop::unless_interrupted;

use crate::{
    arguments::{ChunkArgs, Common, GatewayArgs, Global, MetaArgs, ServerArgs},
    config::{self, File},
    output::Output,
};
use reload::Reload;

/// The log filter of daemons unless they are told another. Without it libraries log too much: an
/// index that is rebuilt reports every step.
const LOG: &str = "info,openraft=error,openraft::core::raft_core=off,fjall=warn,lsm_tree=warn,sled=warn,chunk::files::inventory=warn";

/// The log filter of a server that somebody tries in a terminal. The welcome tells the rest.
const QUIET_LOG: &str =
    "warn,openraft=error,openraft::core::raft_core=off,chunk::files::inventory=error";

fn settings(global: &Global, common: &Common, log: &str) -> anyhow::Result<(File, logging::Flush)> {
    let file = File::load(common)?;
    let log = logging::start(global, &file, log)?;
    Ok((file, log))
}

/// `cairn server`.
pub async fn server(global: &Global, args: ServerArgs, output: Output) -> anyhow::Result<()> {
    let log = if crate::output::stderr_is_terminal() { QUIET_LOG } else { LOG };
    let (file, _log) = settings(global, &args.common, log)?;
    let config = config::Server::new(args.clone(), file)?;
    let reload = Reload::new(move || {
        Ok(config::Server::new(args.clone(), File::load(&args.common)?)?.volumes)
    })?;
    Box::pin(server::run(config, reload, output)).await
}

/// `cairn meta`.
pub async fn meta(global: &Global, args: MetaArgs, output: Output) -> anyhow::Result<()> {
    let (file, _log) = settings(global, &args.common, LOG)?;
    meta::run(config::Meta::new(args, file)?, output).await
}

/// `cairn chunk`.
pub async fn chunk(global: &Global, args: ChunkArgs, output: Output) -> anyhow::Result<()> {
    let (file, _log) = settings(global, &args.common, LOG)?;
    let config = config::Chunk::new(args.clone(), file)?;
    let reload = Reload::new(move || {
        Ok(config::Chunk::new(args.clone(), File::load(&args.common)?)?.volumes)
    })?;
    Box::pin(chunk::run(config, reload, output)).await
}

/// `cairn gateway`.
pub async fn gateway(global: &Global, args: GatewayArgs, output: Output) -> anyhow::Result<()> {
    let (file, _log) = settings(global, &args.common, LOG)?;
    Box::pin(gateway::run(config::Gateway::new(args, file)?, output)).await
}
