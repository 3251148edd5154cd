//! `cairn replication`.
//!
//! Only gateways reach remotes. So these commands change a bucket's record, and watch it for the outcome.

mod bucket;
mod replica;
mod source;
mod status;
mod verify;
mod view;

use super::common::{input, session};
use crate::{
    arguments::{ReplicationAction, ReplicationCommand},
    failure::Exit,
    output::Output,
};
use bucket::Bucket;

pub async fn run(command: ReplicationCommand, output: Output) -> anyhow::Result<Exit> {
    let ReplicationCommand { scope, action } = command;
    let (client, mut account) = session::open_with_account(&scope, output).await?;
    let Some(mut argument) = action.bucket().cloned() else {
        return status::list(&client, &scope, &account, output).await.map(|()| Exit::Ok);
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

async fn dispatch(bucket: &Bucket, action: ReplicationAction) -> anyhow::Result<Exit> {
    use ReplicationAction::*;
    match action {
        Accept { user, discard, .. } => replica::accept(bucket, &user, discard).await?,
        Promote { .. } => replica::promote(bucket).await?,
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
