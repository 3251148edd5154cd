//! `cairn replication`.
//!
//! Only gateways reach remotes. So these commands change a bucket's record, and watch it for the outcome.

mod account;
mod bucket;
mod replica;
mod source;
mod status;
mod verify;
mod view;

use super::common::{input, session};
use crate::{
    arguments::{ReplicationAction, ReplicationCommand},
    failure::{Exit, usage},
    output::Output,
};
use account::Account;
use bucket::Bucket;
use std::time::Duration;

const UNFENCE_TIMEOUT: Duration = Duration::from_secs(600);

pub async fn run(command: ReplicationCommand, output: Output) -> anyhow::Result<Exit> {
    let ReplicationCommand { scope, action } = command;
    let (client, mut account) = session::open_with_account(&scope, output).await?;
    let Some(mut argument) = action.bucket().cloned() else {
        match action {
            ReplicationAction::Status { all: false, .. } => {
                status::list(&client, &scope, &account, output).await?;
            }
            action => for_account(&Account { client, name: account, output }, action).await?,
        }
        return Ok(Exit::Ok);
    };
    if scope.cid {
        let ids = std::slice::from_mut(&mut argument);
        account = session::resolve_container_ids(&client, &account, ids).await?;
    }
    let name = input::container(&argument)?;
    let bucket =
        Bucket { replication: client.replication(&account, &name), client, account, name, output };
    match dispatch(&bucket, action).await {
        Err(error) => {
            Err(session::name_missing_container(error, &bucket.client, &bucket.account, &argument)
                .await)
        }
        exit => exit,
    }
}

async fn for_account(whole: &Account, action: ReplicationAction) -> anyhow::Result<()> {
    use ReplicationAction::*;
    use account::{replica, source};
    match action {
        Accept { from: Some(remote), discard, plan, wait, .. } => {
            let args = replica::Accept { remote: &remote, discard, plan, wait: wait.0 };
            replica::accept(whole, args).await
        }
        Failover { plan, drill, keep_drill_changes, wait } => {
            replica::failover(whole, plan, drill, keep_drill_changes, wait.0).await
        }
        Start(args) => source::start(whole, &args.to, args.wait.0).await,
        Resume { discard, wait, .. } => source::resume(whole, discard, wait.0).await,
        Stop { discard, .. } => source::stop(whole, discard).await,
        Status { wait, .. } => source::status(whole, wait.map(|wait| wait.0)).await,
        Switch { plan, max_pause, wait } => source::switch(whole, plan, max_pause.0, wait.0).await,
        Unfence { .. } => source::unfence(whole, UNFENCE_TIMEOUT).await,
        Accept { .. } | Verify { .. } | Promote { .. } => Err(usage!("name a bucket")),
    }
}

async fn dispatch(bucket: &Bucket, action: ReplicationAction) -> anyhow::Result<Exit> {
    use ReplicationAction::*;
    match action {
        Accept { user, discard, save, .. } => {
            replica::accept(bucket, &user.unwrap_or_default(), discard, save).await?;
        }
        Promote { drill, .. } => replica::promote(bucket, drill).await?,
        Unfence { .. } => source::unfence(bucket).await?,
        Failover { .. } | Switch { .. } => return Err(usage!("name no bucket")),
        Start(args) => source::start(bucket, &args).await?,
        Resume { discard, wait, .. } => source::resume(bucket, discard, wait.0).await?,
        Stop { discard, .. } => source::stop(bucket, discard).await?,
        Status { names: true, .. } => status::names(bucket).await?,
        Status { wait: Some(wait), .. } => status::wait(bucket, wait.0).await?,
        Status { .. } => status::show(bucket).await?,
        Verify { wait, read_data, .. } => return verify::run(bucket, wait.0, read_data).await,
    }
    Ok(Exit::Ok)
}
