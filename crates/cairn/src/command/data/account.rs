//! `cairn account`.

use super::stale_counts;
use crate::command::common::local_changes::LocalChanges;
use crate::{
    arguments::{AccountAction, AccountCommand, UnsetPropertiesArgs},
    command::common::{
        batch::{BatchResults, merge_output_error},
        input, session, unworkable,
    },
    config::ByteSize,
    failure::{Exit, usage},
    output::{Output, printable, time, words},
};
use client::Client;
use futures::{StreamExt, stream};
use model::{Account, AccountName, Properties, Quota};
use operate::tasks::{
    Task, TaskContext,
    accounts::{AccountListEntry, CreateAccount, ListAccounts, UpdateAccount},
    changes::{PropertyChange, QuotaChange},
};
use serde::Serialize;
use std::ffi::OsString;

/// The property that `--quota` stands for.
const QUOTA_PROPERTY: &str = Quota::ACCOUNT_PROPERTIES[0];

/// A deleted account, for `--json`.
#[derive(Serialize)]
struct DeletedAccountView<'a> {
    account: &'a str,
    deleted: bool,
}

/// An account whose counters are up to date.
#[derive(Serialize)]
struct RefreshedAccountView<'a> {
    account: &'a str,
    refreshed: bool,
}

/// An account whose container list was cleared, for `--json`.
#[derive(Serialize)]
struct FlushedAccountView<'a> {
    account: &'a str,
    flushed: bool,
}

pub async fn run(command: AccountCommand, output: Output) -> anyhow::Result<Exit> {
    let client = session::open(&command.access, output).await?;
    let cx = TaskContext::log_in(client.clone()).await?;
    match command.action {
        AccountAction::Create { accounts, properties, quota } => {
            let properties = with_quota(&properties, quota)?;
            let accounts = input::parse_all(&accounts, input::account)?;
            let mut batch = BatchResults::new(output, accounts.len());
            for account in accounts {
                let task = CreateAccount {
                    account: account.clone(),
                    quota: quota.map(|quota| quota.0),
                    properties: properties.clone(),
                };
                let result = task.run(&cx).await.and_then(|view| {
                    let text = creation_text("account", account.as_str(), view.created);
                    Ok(output.show(&view, |_| text)?)
                });
                if result.is_ok() && has_quota(&properties) {
                    unworkable::warn_of_account_quota(&client, &account, output).await;
                }
                batch.record(result)?;
            }
            return Ok(batch.exit());
        }
        AccountAction::Show { account } => {
            show(&client, &input::account(&account)?, output).await?;
        }
        AccountAction::List => list(&cx, output).await?,
        AccountAction::Delete { accounts } => {
            let accounts = input::parse_all(&accounts, input::account)?;
            let mut batch = BatchResults::new(output, accounts.len());
            for account in accounts {
                let result = client.delete_account(&account).await.map(|()| {
                    let view = DeletedAccountView { account: account.as_str(), deleted: true };
                    output
                        .show(&view, |view| format!("deleted account {}", printable(view.account)))
                });
                if result.is_ok()
                    && !output.json
                    && let Ok(count @ 1..) = client.count_containers(&account).await
                {
                    output.note(&format!(
                        "warning: the data of {} remains; `cairn account refresh --all` restores \
                         the account",
                        words::format_count(count as u64, "bucket")
                    ));
                }
                if result.is_ok()
                    && !output.json
                    && let Ok(users) = client.users().list(Some(&account)).await
                    && let Some(first) = users.first()
                {
                    output.note(&format!(
                        "the account keeps {}, now suspended; delete each, as with `cairn user delete {}`",
                        words::format_count(users.len() as u64, "user"),
                        first.name
                    ));
                }
                batch.record(merge_output_error(result))?;
            }
            return Ok(batch.exit());
        }
        AccountAction::Refresh { accounts, all } => {
            let accounts = input::parse_all(&accounts, input::account)?;
            let mut batch =
                BatchResults::new(output, if all { usize::MAX } else { accounts.len() });
            let refresh = |account: AccountName| {
                let client = &client;
                async move { client.refresh_account(&account).await.map(|()| account) }
            };
            let mut refreshed = match all {
                true => client.refresh_each_account(),
                false => stream::iter(accounts).then(refresh).boxed(),
            };
            while let Some(result) = refreshed.next().await {
                batch.record(merge_output_error(result.map(|account| {
                    let view = RefreshedAccountView { account: account.as_str(), refreshed: true };
                    output.show(&view, |view| {
                        format!("refreshed account {}", printable(view.account))
                    })
                })))?;
            }
            return Ok(batch.exit());
        }
        AccountAction::Flush { account } => {
            let account = input::account(&account)?;
            client.flush_account(&account).await?;
            let view = FlushedAccountView { account: account.as_str(), flushed: true };
            output.show(&view, |view| format!("flushed account {}", printable(view.account)))?;
            output.note(
                "warning: only the list of buckets was cleared. Their data remains, even after \
                 `cairn account delete ACCOUNT`; `cairn account refresh --all` lists them again",
            );
        }
        AccountAction::Set { account, change, quota, suspension, inherit_grants } => {
            let properties = with_quota(&change.properties, quota)?;
            let task = UpdateAccount {
                suspended: suspension.suspended(),
                properties: PropertyChange {
                    set: properties,
                    remove: Vec::new(),
                    remove_others: change.replace,
                },
                inherit_grants,
                ..UpdateAccount::of(input::account(&account)?)
            };
            if task.is_empty() {
                return Err(usage!(
                    "nothing to set: pass --property KEY=VALUE, --quota, --disable, --enable or --inherit-grants"
                ));
            }
            update(&cx, &task, output).await?;
        }
        AccountAction::Unset { account, unset, quota } => {
            let task = UpdateAccount {
                quotas: QuotaChange { no_quota: quota, ..QuotaChange::default() },
                properties: removal(&unset)?,
                ..UpdateAccount::of(input::account(&account)?)
            };
            if task.is_empty() {
                return Err(usage!("nothing to remove: pass --property KEY or --quota"));
            }
            update(&cx, &task, output).await?;
        }
    }
    Ok(Exit::Ok)
}

async fn list(cx: &TaskContext, output: Output) -> anyhow::Result<()> {
    let line = |entry: &AccountListEntry| {
        let state = if entry.suspended { "  (suspended)" } else { "" };
        format!("{}{state}\n", printable(entry.name.as_str()))
    };
    let listed = ListAccounts {}.run(cx).await?.accounts;
    Ok(output.list(&listed, |listed| listed.iter().map(line).collect())?)
}

/// Changes an account; with `--json`, prints the updated account.
async fn update(cx: &TaskContext, task: &UpdateAccount, output: Output) -> anyhow::Result<()> {
    let client = &cx.client;
    let before = match task.suspended {
        Some(_) => LocalChanges::read(client).await,
        None => LocalChanges::default(),
    };
    task.apply(cx).await?;
    before.warn(client, output).await;
    if has_quota(&task.properties.set) {
        unworkable::warn_of_account_quota(client, &task.account, output).await;
    }
    if output.json {
        return show(client, &task.account, output).await;
    }
    Ok(output.show(&(), |()| format!("changed account {}", printable(task.account.as_str())))?)
}

/// The properties that `unset` removes from an account or a bucket.
pub fn removal(args: &UnsetPropertiesArgs) -> anyhow::Result<PropertyChange> {
    Ok(PropertyChange {
        set: Properties::new(),
        remove: input::keys(&args.properties)?,
        remove_others: args.all_properties,
    })
}

fn has_quota(properties: &Properties) -> bool {
    Quota::of(properties, Quota::ACCOUNT_PROPERTIES).is_some()
}

fn quota_of(account: &Account) -> Option<u64> {
    account.properties.get(QUOTA_PROPERTY)?.parse().ok()
}

/// Parses the properties, and adds the quota property if `--quota` is given.
fn with_quota(pairs: &[OsString], quota: Option<ByteSize>) -> anyhow::Result<Properties> {
    let mut properties = input::properties(pairs)?;
    if let Some(value) = properties.get(QUOTA_PROPERTY) {
        if quota.is_some() {
            return Err(usage!(
                "the quota is given twice: leave out the property {QUOTA_PROPERTY}"
            ));
        }
        if value.parse::<u64>().is_err() {
            return Err(usage!(
                "the property {QUOTA_PROPERTY} is a quota: write a whole number, without a unit, or use \
                 --quota, as in `--quota 1.5TiB`"
            ));
        }
    }
    properties.extend(quota.map(|quota| (QUOTA_PROPERTY.to_owned(), quota.0.to_string())));
    Ok(properties)
}

async fn show(client: &Client, account: &AccountName, output: Output) -> anyhow::Result<()> {
    output.show(&client.show_account(account).await?, text)?;
    stale_counts::warn(client, account, output).await;
    Ok(())
}

/// The message that a resource was created, or already existed.
pub fn creation_text(kind: &str, name: &str, created: bool) -> String {
    let name = printable(name);
    if created { format!("created {kind} {name}") } else { format!("{kind} {name} already exists") }
}

/// Formats properties, one per line.
pub fn properties_text(properties: &Properties) -> String {
    let line = |(key, value): (&String, &String)| {
        format!("property    {}={}\n", printable(key), printable(value))
    };
    properties.iter().map(line).collect()
}

fn text(account: &Account) -> String {
    let state = if account.suspended { "suspended" } else { "enabled" };
    let quota = quota_of(account).map_or("none".to_owned(), words::format_bytes);
    format!(
        "account     {}\nbuckets     {}\nobjects     {} in all versions\n\
         bytes       {} ({}) in all versions\nlive        {} ({}) current\n\
         uploads     not counted here: see `cairn usage`\n\
         quota       {quota}\nstate       {state}\ncreated     {}\n{}",
        printable(account.name.as_str()),
        account.containers,
        account.objects,
        account.bytes,
        words::format_bytes(account.bytes),
        words::format_count(account.live_objects, "object"),
        words::format_bytes(account.live_bytes),
        time::rfc3339(account.created),
        properties_text(&account.properties),
    )
}
