//! The daemons: each role is assembled from the other crates, served, and shut down gracefully.

mod alerts;
mod audit_bucket;
mod audit_log;
mod auto_upgrade;
mod backups;
mod certificate;
mod chunk;
mod copies;
mod data_dir;
mod declared;
mod exporter;
mod gateway;
mod gateway_tasks;
mod health;
mod listen;
mod logging;
mod lost_metadata;
mod meta;
mod operator;
mod operator_password;
mod packing;
mod peers;
mod process;
mod reload;
mod replacement;
mod server;
mod server_files;
mod stop;
mod volumes;
mod welcome;

pub use auto_upgrade::shell_quote;
pub use copies::restore_server_files;
pub use data_dir::DataDir;
pub use listen::hidden_loopback;
pub use logging::start as start_logging;
pub use lost_metadata::{PATHS_LINE, advise_on_damage};
pub use meta::seams;
pub use process::SECRET_GAUGE;
pub use server_files::{external_secret, replace_lost_secret};
pub use stop::unless_interrupted;

use crate::{
    apply::{VariableSource, minio_warnings},
    arguments::{ChunkArgs, CommonArgs, GatewayArgs, GlobalArgs, MetaArgs, ServerArgs},
    config::{self, MinioStore, SettingsFile, VariableUse},
    minio::{MinioArgs, MinioStart, MinioVariables, takeover::Takeover},
    output::Output,
};
use anyhow::Context;
use declared::Declared;
use reload::VolumeReloader;
use std::{cell::RefCell, collections::BTreeSet, path::Path};
use tokio::signal::unix::{SignalKind, signal};

/// The daemons' default log filter. Without it libraries log too much: an index rebuild reports every step.
const DEFAULT_LOG_FILTER: &str =
    "info,fjall=warn,lsm_tree=warn,sled=warn,chunk::engine::files::inventory=warn";

/// The default log filter of `cairn server` in a terminal, where the startup banner replaces the info messages.
const QUIET_LOG_FILTER: &str = "warn,chunk::engine::files::inventory=error";

fn load_settings(
    global: &GlobalArgs,
    common: &CommonArgs,
    log: &str,
) -> anyhow::Result<(SettingsFile, logging::FlushGuard)> {
    stop::deadline::watch()?;
    // Install a handler in every daemon, so that SIGUSR1 (reload) does not kill one that has nothing to reload.
    drop(signal(SignalKind::user_defined1()).context("cannot install a signal handler")?);
    let file = SettingsFile::load(common.config.as_deref())?;
    let log = logging::start(global, &file, log)?;
    for warning in &file.warnings {
        tracing::warn!("{warning}");
    }
    Ok((file, log))
}

/// `referenced` are the variables that the declarations have read.
fn warn_of_variables(variables: &VariableUse, referenced: &BTreeSet<String>) {
    for warning in variables.daemon_warnings(referenced) {
        tracing::warn!("{warning}");
    }
}

/// Also warns of variables, which may explain an error in the settings. A file of declarations may take its secrets
/// from any variable.
fn load_declarations(
    role: &'static str,
    file: Option<&Path>,
    variables: &VariableUse,
    minio: Option<&MinioStart>,
) -> anyhow::Result<Declared> {
    let referenced = RefCell::new(BTreeSet::new());
    let environment = |name: &str| {
        referenced.borrow_mut().insert(name.to_owned());
        minio.map_or_else(|| std::env::var_os(name), |minio| minio.variables.lookup(name))
    };
    let default = VariableSource::default();
    let source = minio.map_or(&default, |minio| &minio.source);
    let declared = Declared::load(role, file, &environment, source);
    let warnings = match minio {
        Some(minio) => Vec::from_iter(minio.variables.ignored_warning(&referenced.borrow())),
        None => minio_warnings(&environment),
    };
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    warn_of_variables(variables, &referenced.borrow());
    declared
}

fn load_server(
    args: &ServerArgs,
    file: SettingsFile,
    variables: &VariableUse,
) -> anyhow::Result<(config::ServerSettings, Declared)> {
    let config = config::ServerSettings::new(args.clone(), file);
    let apply = config.as_ref().ok().and_then(|config| config.apply.as_deref());
    let declared = load_declarations("server", apply, variables, None);
    Ok((config?, declared?))
}

/// Leaves the translated settings in `args`, for a reload.
fn load_minio_server(
    minio: &MinioArgs,
    args: &mut ServerArgs,
    file: SettingsFile,
    variables: &VariableUse,
) -> anyhow::Result<(config::ServerSettings, Declared, Option<Takeover>)> {
    let environment = MinioVariables::new(std::env::vars_os());
    let mut start = MinioStart::translate(minio, environment, &file, args)?;
    let config = config::ServerSettings::new(args.clone(), file);
    let mut config = config.map_err(|error| start.variables.name_in(error))?;
    start.add_directories(&config)?;
    let link_url = start.variables.link_url();
    let declared = load_declarations("server", config.apply.as_deref(), variables, Some(&start))?;
    if args.minio_store == Some(MinioStore::OneVolume) && declared.has_storage_policy {
        args.minio_store = Some(MinioStore::SixVolumes);
        let file = SettingsFile::load(args.common.config.as_deref())?;
        config = config::ServerSettings::new(args.clone(), file)?;
    }
    config.gateway.s3.link_url = link_url;
    config.listeners.is_minio = true;
    config.listeners.may_move_console = true;
    config.listeners.is_console_explicit = start.is_console_explicit;
    start.write_runtime_files(&config);
    Ok((config, declared, start.takeover))
}

/// `cairn server`, or `minio server`.
pub async fn server(
    global: &GlobalArgs,
    mut args: ServerArgs,
    minio: Option<&MinioArgs>,
    variables: &VariableUse,
    output: Output,
) -> anyhow::Result<()> {
    let is_quiet = crate::output::stderr_is_terminal() || minio.is_some_and(|minio| minio.quiet);
    let log = if is_quiet { QUIET_LOG_FILTER } else { DEFAULT_LOG_FILTER };
    let (file, _log) = load_settings(global, &args.common, log)?;
    let given = args.clone();
    let mut open = |file| {
        args = given.clone();
        let (mut config, declared, takeover) = match minio {
            Some(minio) => load_minio_server(minio, &mut args, file, variables)?,
            None => {
                let (config, declared) = load_server(&args, file, variables)?;
                (config, declared, None)
            }
        };
        listen::fix_ports_of_member(&mut config);
        if declared.has_s3_key {
            config.listeners.require_s3();
        }
        let data = server::open_store(&mut config, &declared, takeover.as_ref())?;
        anyhow::Ok((config, declared, data, takeover))
    };
    let (mut config, mut declared, mut data, mut takeover) = open(file)?;
    if Box::pin(copies::take_over_if_needed(&mut config, &data)).await? {
        // The files that have come back decide some of the settings.
        drop(data);
        (config, declared, data, takeover) =
            open(SettingsFile::load(given.common.config.as_deref())?)?;
    }
    let reload = VolumeReloader::new(move || {
        config::ServerSettings::volumes(
            args.clone(),
            SettingsFile::load(args.common.config.as_deref())?,
        )
    })?;
    Box::pin(server::run(config, declared, data, takeover, reload, output)).await
}

/// `cairn meta`.
pub async fn meta(
    global: &GlobalArgs,
    args: MetaArgs,
    variables: &VariableUse,
    output: Output,
) -> anyhow::Result<()> {
    let (file, _log) = load_settings(global, &args.common, DEFAULT_LOG_FILTER)?;
    warn_of_variables(variables, &BTreeSet::new());
    meta::run(config::MetaSettings::new(args, file)?, output).await
}

/// `cairn chunk`.
pub async fn chunk(
    global: &GlobalArgs,
    args: ChunkArgs,
    variables: &VariableUse,
    output: Output,
) -> anyhow::Result<()> {
    let (file, _log) = load_settings(global, &args.common, DEFAULT_LOG_FILTER)?;
    warn_of_variables(variables, &BTreeSet::new());
    let config = config::ChunkSettings::new(args.clone(), file)?;
    let reload = VolumeReloader::new(move || {
        Ok(config::ChunkSettings::new(
            args.clone(),
            SettingsFile::load(args.common.config.as_deref())?,
        )?
        .chunk
        .volumes)
    })?;
    Box::pin(chunk::run(config, reload, output)).await
}

/// `cairn gateway`.
pub async fn gateway(
    global: &GlobalArgs,
    args: GatewayArgs,
    variables: &VariableUse,
    output: Output,
) -> anyhow::Result<()> {
    let (file, _log) = load_settings(global, &args.common, DEFAULT_LOG_FILTER)?;
    let config = config::GatewaySettings::new(args, file);
    let apply = config.as_ref().ok().and_then(|config| config.apply.as_deref());
    let declared = load_declarations("gateway", apply, variables, None);
    let mut config = config?;
    let declared = declared?;
    if declared.has_s3_key {
        config.listeners.require_s3();
    }
    Box::pin(gateway::run(config, declared, output)).await
}
