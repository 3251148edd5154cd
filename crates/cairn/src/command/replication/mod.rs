//! `cairn replication`.
//!
//! Only gateways reach remotes. So these commands change a bucket's record, and watch it for the outcome.

mod account;
mod account_view;
mod bucket;
mod replica;
mod source;
mod status;
mod verify;
mod view;

use super::common::{input, missing, session};
use crate::{
    arguments::{ReplicationAction, ReplicationCommand},
    failure::{Exit, usage},
    output::{Output, printable},
};
use bucket::Bucket;

pub async fn run(command: ReplicationCommand, output: Output) -> anyhow::Result<Exit> {
    let ReplicationCommand { scope, action } = command;
    let (client, mut account) = session::open_with_account(&scope, output).await?;
    let Some(mut argument) = action.bucket().cloned() else {
        return match action {
            ReplicationAction::Status { all: false, .. } => {
                status::list(&client, &scope, &account, output).await.map(|()| Exit::Ok)
            }
            action => Box::pin(account::run(client, account, action, output)).await,
        };
    };
    if scope.cid {
        let ids = std::slice::from_mut(&mut argument);
        account = session::resolve_container_ids(&client, &account, ids).await?;
    }
    let name = input::container(&argument)?;
    let on_wait =
        Box::new(move |reason: &str| output.note(&format!("waiting: {}", printable(reason))));
    let bucket = Bucket {
        replication: client.replication(&account, &name),
        client,
        account,
        name,
        output,
        on_wait,
    };
    match dispatch(&bucket, action).await {
        Err(error) => {
            Err(missing::name_container(error, &bucket.client, &bucket.account, &argument).await)
        }
        exit => exit,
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
        Verify { wait, read_data, .. } => return verify::bucket(bucket, wait.0, read_data).await,
    }
    Ok(Exit::Ok)
}
