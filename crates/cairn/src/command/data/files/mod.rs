//! The daily verbs: `cairn ls`, `cp`, `mv`, `rm`, `find` and `share`. Listings, uploads, downloads and single deletions are
//! those of `cairn object`.

mod between;
mod clashes;
mod cp;
mod find;
mod folder;
mod local;
mod location;
mod ls;
mod mv;
mod rm;
mod share;

use super::{object::ObjectContext, report};
use crate::{
    arguments::FileCommand,
    command::common::session,
    failure::{Exit, usage},
    output::Output,
};

pub async fn run(command: FileCommand, output: Output) -> anyhow::Result<Exit> {
    let scope = command.scope();
    if scope.cid {
        return Err(usage!("--cid does not apply to URLs: write s3://BUCKET/KEY"));
    }
    let (client, account) = session::open_with_account(scope, output).await?;
    let context = &ObjectContext { client, account, output };
    match command {
        FileCommand::Ls(args) => ls::run(context, &args).await.map(|()| Exit::Ok),
        FileCommand::Cp(args) => Box::pin(cp::run(context, &args)).await,
        FileCommand::Mv(args) => Box::pin(mv::run(context, &args)).await,
        FileCommand::Share(args) => share::run(context, &args).await.map(|()| Exit::Ok),
        FileCommand::Rm(args) => rm::run(context, &args).await,
        FileCommand::Find(args) => find::run(context, &args).await.map(|()| Exit::Ok),
    }
}
