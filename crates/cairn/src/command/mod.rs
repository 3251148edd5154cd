//! The commands of users and operators. Each turns its arguments into calls of the client library, and
//! their results into output.
//!
//! `data`, `auth`, `admin` and `recovery` hold the commands, and `common` the helpers that they share.

mod activity;
mod admin;
mod apply;
mod auth;
mod common;
mod data;
pub mod import;
mod kms;
mod manual;
mod ready;
mod recovery;
mod remote;
mod replication;

pub use common::literal_names::StoredBuckets;

use crate::{
    arguments::{Cli, Command},
    failure::{Exit, usage},
    output::{self, Output},
};
use admin::{cluster, garbage, host, join, member, moves, policy, redundancy, volume, worker};
use auth::{console, iam, key, secret, user};
use clap::CommandFactory;
use data::{account, container, files, object};
use recovery::{backup, restore};

/// Runs any command other than a daemon.
pub async fn run(command: Command, output: Output) -> anyhow::Result<Exit> {
    match command {
        Command::Files(command) => return Box::pin(files::run(command, output)).await,
        Command::Status(command) => return admin::status::run(command, output).await,
        Command::Alert(command) => return admin::alert::run(command, output).await,
        Command::Account(command) => return account::run(command, output).await,
        Command::Container(command) => return container::run(command, output).await,
        Command::Object(command) => return object::run(command, output).await,
        Command::Import(args) => return Box::pin(import::run(*args, output)).await,
        Command::Replication(command) => return Box::pin(replication::run(command, output)).await,
        Command::Remote(command) => return Box::pin(remote::run(command, output)).await,
        Command::Cluster(command) => return cluster::run(command, output).await,
        Command::Redundancy(command) => return redundancy::run(command, output).await,
        Command::Volume(command) => return volume::run(command, output).await,
        Command::Host(command) => return host::run(command, output).await,
        Command::Rebalance(command) => return moves::rebalance(command, output).await,
        Command::Worker(command) => return worker::run(command, output).await,
        Command::Iam(command) => return Box::pin(iam::run(command, output)).await,
        Command::Top(command) => Box::pin(activity::top::run(command, output)).await?,
        Command::Trace(command) => Box::pin(activity::trace::run(*command, output)).await?,
        Command::Kms(command) => kms::run(command, output).await?,
        Command::Ready(command) => ready::run(command, output).await?,
        Command::Apply(command) => Box::pin(apply::run(command, output)).await?,
        Command::Console(command) => console::run(command, output).await?,
        Command::Usage(command) => admin::usage::run(command, output).await?,
        Command::Garbage(command) => garbage::run(command, output).await?,
        Command::Member(command) => member::run(command, output).await?,
        Command::Token(command) => join::token(command, output).await?,
        Command::Join(command) => join::join(command, output).await?,
        Command::Backup(command) => backup::backup(command, output).await?,
        Command::Restore(command) => restore::run(command.sources, command.options, output).await?,
        Command::Recovery(command) => recovery::run(command, output).await?,
        Command::Policy(command) => policy::run(command, output).await?,
        Command::User(command) => user::run(command, output).await?,
        Command::Key(command) => key::run(command, output).await?,
        Command::Secret(command) => secret::run(command, output).await?,
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "cairn", &mut script);
            output::raw(&script)?;
        }
        Command::Manual { directory } => manual::run(&directory, output)?,
        Command::Server(_) | Command::Meta(_) | Command::Chunk(_) | Command::Gateway(_) => {
            return Err(usage!("a daemon cannot be run as a client command"));
        }
    }
    Ok(Exit::Ok)
}
