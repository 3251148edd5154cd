//! Cairn, an erasure-coded distributed object store: one binary.
//!
//! `arguments` defines the command line, `config` resolves the daemons' settings, `daemon` runs the server
//! roles, `command` implements the client and operator commands, `output` does all printing, and `failure`
//! maps errors to exit codes. `apply` brings a store to a declared state, for a command and for daemons. `minio`
//! translates MinIO's way of starting.
#![forbid(unsafe_code)]

mod arguments;
mod command;
mod config;
mod credentials;
mod daemon;
mod failure;
#[cfg(test)]
mod manual;
mod minio;
mod output;
mod secret;

use arguments::{Cli, Command, NoBuckets, UrlLine};
use clap::{CommandFactory, FromArgMatches, error::ErrorKind};
use config::{VariableUse, Variables};
use failure::{ErrorReport, Exit};
use minio::MinioArgs;
use operate::{apply, identity};
use output::Output;
use std::{ffi::OsString, process::ExitCode};

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    let minio = match MinioArgs::if_called(&words) {
        Ok(minio) => minio,
        Err(error) => return handle_parse_error(&error).into(),
    };
    let words = minio.as_ref().map_or(words, MinioArgs::server_command);
    let rewritten = match UrlLine::of(&words) {
        None => None,
        Some(line) => {
            let output = Output { json: line.has_option("json") };
            match block_on(rewrite_urls(line, output)) {
                Ok(rewritten) => rewritten,
                Err(error) => return report(error, output),
            }
        }
    };
    let (cli, variables, notes) = match parse(rewritten.as_ref().unwrap_or(&words)) {
        Ok(parsed) => parsed,
        Err(error) => return handle_parse_error(&error).into(),
    };
    let output = Output { json: cli.global.json };
    notes.iter().for_each(|note| output.note(note));
    if rewritten.is_none()
        && let Err(error) = arguments::refuse_two_files(&cli.command)
    {
        return report(error, output);
    }
    let is_daemon = matches!(
        cli.command,
        Command::Server(_) | Command::Meta(_) | Command::Chunk(_) | Command::Gateway(_)
    );
    if is_daemon || matches!(cli.command, Command::Join(_) | Command::Restore(_)) {
        // The key-value engines create their files with the umask's modes.
        rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    }
    if is_daemon && let Err(error) = allocator::start(config::usable_memory()) {
        return report(anyhow::Error::new(error).context("cannot start a thread"), output);
    }
    match block_on(run(cli, minio.as_ref(), variables, output)) {
        Ok(exit) => exit.into(),
        Err(error) => report(error, output),
    }
}

fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .max_blocking_threads(disk::blocking_threads())
        .build()?;
    let result = runtime.block_on(work);
    // Background work, such as a read of standard input, must not keep the process from exiting.
    runtime.shutdown_background();
    result
}

fn report(error: anyhow::Error, output: Output) -> ExitCode {
    let failure = ErrorReport::from(error);
    output.failure(&failure);
    failure.exit().into()
}

/// Rewrites the `s3://` URLs of a command line, except those that are the names of buckets.
async fn rewrite_urls(line: UrlLine, output: Output) -> anyhow::Result<Option<Vec<OsString>>> {
    // The command's own line cannot be parsed yet, so its connection options go to one that needs no arguments.
    let mut words = Vec::from(["cairn", "container", "list"].map(OsString::from));
    words.extend(line.options(&["credentials", "timeout", "trace_id", "account"]));
    let grammar = Variables::of_process().clean(Cli::command());
    let listing = grammar.try_get_matches_from(words).and_then(|it| Cli::from_arg_matches(&it));
    // With the cluster's secret there may be no credentials, and no such command reads or changes objects.
    let uses_secret = line.has_option("secret_file") || line.has_variable("secret_file");
    match listing.map(|cli| cli.command) {
        Ok(Command::Container(listing)) if !uses_secret => {
            line.rewrite(&mut command::StoredBuckets::new(listing.scope, output)).await
        }
        // An invalid option is reported when the whole line is parsed.
        _ => line.rewrite(&mut NoBuckets).await,
    }
}

/// Parses the command line, and returns notes about ambiguous values with it.
fn parse(words: &[OsString]) -> Result<(Cli, VariableUse, Vec<String>), clap::Error> {
    let variables = Variables::of_process();
    let command = arguments::with_help_layout(Cli::command());
    let command = arguments::with_server_summary(command, words.iter().cloned());
    let matches =
        variables.clean(command.clone()).try_get_matches_from(words).map_err(|error| {
            let Some(name) = variables.rejected(&command, &error) else { return error };
            let text = error.render().to_string();
            let text = output::printable_lines(text.trim_start_matches("error: "));
            clap::Error::raw(error.kind(), format!("{name}: {text}"))
        })?;
    arguments::refuse_urls_as_paths(&matches)?;
    let notes = arguments::bare_number_notes(&matches);
    Ok((Cli::from_arg_matches(&matches)?, variables.used_by(&command, &matches), notes))
}

async fn run(
    cli: Cli,
    minio: Option<&MinioArgs>,
    variables: VariableUse,
    output: Output,
) -> anyhow::Result<Exit> {
    let Cli { global, command, .. } = cli;
    let ended = match command {
        Command::Server(args) => {
            Box::pin(daemon::server(&global, *args, minio, &variables, output)).await
        }
        Command::Meta(args) => daemon::meta(&global, args, &variables, output).await,
        Command::Chunk(args) => daemon::chunk(&global, args, &variables, output).await,
        Command::Gateway(args) => {
            Box::pin(daemon::gateway(&global, *args, &variables, output)).await
        }
        command => {
            variables.command_notes().iter().for_each(|note| output.note(note));
            // The command itself reports its errors; the log is for users who ask for it.
            daemon::start_logging(&global, &config::SettingsFile::default(), "off")?;
            return daemon::unless_interrupted(Box::pin(command::run(command, output))).await;
        }
    };
    ended.map(|()| Exit::Ok).map_err(|error| variables.name_in(daemon::advise_on_damage(error)))
}

/// Handles the cases in which clap stops parsing: help, the version, and usage errors.
fn handle_parse_error(error: &clap::Error) -> Exit {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            // If printing fails, nobody is reading the output.
            let _ = error.print();
            Exit::Ok
        }
        _ if std::env::args_os().any(|arg| arg == "--json") => {
            // The text after the first paragraph is help for people.
            let text = error.render().to_string();
            let first = text.split("\n\n").next().unwrap_or_default();
            let failure = ErrorReport::usage(first.trim_start_matches("error: ").trim().to_owned());
            Output { json: true }.failure(&failure);
            Exit::Usage
        }
        _ => {
            // The message may quote an argument, so escape it if an argument has control characters.
            let is_plain = |arg: &str| output::printable(arg) == arg;
            if std::env::args_os().all(|arg| is_plain(&arg.to_string_lossy())) {
                let _ = error.print();
            } else {
                let text = error.render().to_string();
                let failure =
                    ErrorReport::usage(text.trim_start_matches("error: ").trim().to_owned());
                Output { json: false }.failure(&failure);
            }
            Exit::Usage
        }
    }
}
