//! `cairn replication` for a whole account. `sites::orders` has the procedures.

use super::{account_view::AccountView, bucket::order_error, verify};
use crate::{
    arguments::ReplicationAction,
    failure::{Exit, usage},
    output::{Output, printable},
};
use anyhow::{Result, bail};
use client::Client;
use model::{AccountName, SYSTEM_ACCOUNT};
use sites::orders::{Accept, Account, Failover, Outcome};
use std::time::{Duration, UNIX_EPOCH};

const UNFENCE_TIMEOUT: Duration = Duration::from_secs(600);

pub async fn run(
    client: Client,
    name: AccountName,
    action: ReplicationAction,
    output: Output,
) -> Result<Exit> {
    use ReplicationAction as Action;
    let on_wait = |reason: &str| output.note(&format!("waiting: {}", printable(reason)));
    let account = &Account { client, name, on_wait: &on_wait };
    let outcome = match action {
        Action::Accept { from: Some(remote), discard, plan, wait, .. } => {
            account.accept(Accept { remote: &remote, discard, plan, wait: wait.0 }).await
        }
        Action::Failover { plan, drill, keep_drill_changes, wait } => {
            let clock = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
            let args = Failover {
                plan,
                is_drill: drill,
                keeps_drill_changes: keep_drill_changes,
                wait: wait.0,
                clock,
            };
            account.failover(args).await
        }
        Action::Start(args) if args.to.contains('/') => {
            return Err(usage!("with --all, --to names only the remote: buckets keep their names"));
        }
        Action::Start(args) => account.start(&args.to, args.wait.0).await,
        Action::Resume { discard, wait, .. } => account.resume(discard, wait.0).await,
        Action::Switch { plan: true, max_pause, wait } => {
            account.plan_switch(max_pause.0, wait.0).await
        }
        Action::Switch { max_pause, wait, .. } => account.switch(max_pause.0, wait.0).await,
        Action::Unfence { .. } => match account.unfence(UNFENCE_TIMEOUT).await.transpose() {
            Some(outcome) => outcome,
            None => return show_without_mirror(account, "takes writes", Vec::new(), output),
        },
        Action::Stop { discard, .. } => {
            let notes = account.stop(discard).await.map_err(order_error)?;
            return show_without_mirror(account, "is no longer mirrored", notes, output);
        }
        Action::Status { wait, .. } => {
            return status(account, wait.map(|wait| wait.0), output).await;
        }
        Action::Verify { wait, read_data, .. } => {
            return verify::account(account, wait.0, read_data, output).await;
        }
        Action::Accept { .. } | Action::Promote { .. } => return Err(usage!("name a bucket")),
    };
    show(account, outcome.map_err(order_error)?, output).await?;
    Ok(Exit::Ok)
}

async fn status(account: &Account<'_>, wait: Option<Duration>, output: Output) -> Result<Exit> {
    let mut obstacle = None;
    if let Some(timeout) = wait {
        obstacle = account.wait_until_complete(timeout).await.map_err(order_error)?;
    }
    let mirror = account.mirror().await.map_err(order_error)?;
    show(account, Outcome { mirror, steps: Vec::new() }, output).await?;
    match obstacle {
        Some(why) => bail!("the other site is not known to be complete: {why}"),
        None => Ok(Exit::Ok),
    }
}

/// Prints the state, with the lines that say what a command has done or would do.
async fn show(account: &Account<'_>, outcome: Outcome, output: Output) -> Result<()> {
    let Account { client, name, .. } = account;
    let mut view = AccountView::new(
        &outcome.mirror,
        &account.buckets().await.map_err(order_error)?,
        outcome.steps,
    );
    view.local_changes = account.local_changes(&outcome.mirror).await.map_err(order_error)?;
    view.kept = sites::kept::buckets(client, name).await?;
    view.saved = sites::unsent::saved_buckets(client, name).await?;
    for store in &view.saved {
        if client.show_container(&SYSTEM_ACCOUNT.parse()?, store).await?.lock.is_some() {
            view.saved_with_locks.push(store.clone());
        }
        if sites::unsent::has_deletions(client, store).await? {
            view.saved_with_deletions.push(store.clone());
        }
    }
    Ok(output.show(&view, AccountView::text)?)
}

fn show_without_mirror(
    account: &Account<'_>,
    text: &str,
    notes: Vec<String>,
    output: Output,
) -> Result<Exit> {
    let view = serde_json::json!({ "account": account.name.as_str(), "role": "none" });
    output.show(&view, |_| format!("account {} {text}", account.name))?;
    notes.iter().for_each(|note| output.note(&format!("note: {note}")));
    Ok(Exit::Ok)
}
