//! `cairn account`.

use super::stale_counts;
use crate::command::common::local_changes::LocalChanges;
use crate::{
    arguments::{AccountAction, AccountCommand},
    command::common::{
        batch::{BatchResults, merge_output_error},
        input, missing, session, swift_properties, unworkable,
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
    accounts::{AccountListEntry, CreateAccount, ListAccounts},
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
            let has_properties = !properties.is_empty() || change.replace;
            let suspended = suspension.suspended();
            if !has_properties && suspended.is_none() && !inherit_grants {
                return Err(usage!(
                    "nothing to set: pass --property KEY=VALUE, --quota, --disable, --enable or --inherit-grants"
                ));
            }
            let account = input::account(&account)?;
            missing::check_account(&client, Some(&account))
                .await
                .map_err(|error| advise_creation(error, &account))?;
            if let Some(suspended) = suspended {
                let before = LocalChanges::read(&client).await;
                client.set_account_suspended(&account, suspended).await?;
                before.warn(&client, output).await;
            }
            if inherit_grants {
                client.inherit_grants(&account).await?;
            }
            let sets_quota = has_quota(&properties);
            if has_properties {
                set_properties(&client, &account, properties, change.replace).await?;
            }
            if sets_quota {
                unworkable::warn_of_account_quota(&client, &account, output).await;
            }
            report_change(&client, &account, output).await?;
        }
        AccountAction::Unset { account, unset, quota } => {
            let mut keys = input::keys(&unset.properties)?;
            keys.extend(quota.then(|| QUOTA_PROPERTY.to_owned()));
            if keys.is_empty() && !unset.all_properties {
                return Err(usage!("nothing to remove: pass --property KEY or --quota"));
            }
            let account = input::account(&account)?;
            let mut update = client.update_account(&account);
            if unset.all_properties {
                let current = client.show_account(&account).await?;
                let keys = swift_properties::keys_without_quotas(
                    &current.properties,
                    Quota::ACCOUNT_PROPERTIES,
                );
                update = keys.into_iter().fold(update, |update, key| update.remove(key));
            }
            keys.into_iter().fold(update, |update, key| update.remove(key)).await?;
            report_change(&client, &account, output).await?;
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

/// Sets properties. With `replace`, removes the user's other properties.
async fn set_properties(
    client: &Client,
    account: &AccountName,
    properties: Properties,
    replace: bool,
) -> Result<(), client::Error> {
    let mut update = client.update_account(account);
    if replace {
        let current = client.show_account(account).await?;
        let keys =
            swift_properties::keys_without_quotas(&current.properties, Quota::ACCOUNT_PROPERTIES);
        update = keys.into_iter().fold(update, |update, key| update.remove(key));
    }
    update.set_all(properties).await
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

/// Adds the remedy to the error for a missing account.
fn advise_creation(error: client::Error, account: &AccountName) -> client::Error {
    match error {
        client::Error::NoSuchAccount(mut error) => {
            error.message.push_str(&format!(
                "; create it with `cairn account create {}`",
                model::text::shell_word(account.as_str())
            ));
            client::Error::NoSuchAccount(error)
        }
        other => other,
    }
}

async fn show(client: &Client, account: &AccountName, output: Output) -> anyhow::Result<()> {
    output.show(&client.show_account(account).await?, text)?;
    stale_counts::warn(client, account, output).await;
    Ok(())
}

/// Reports that an account was changed; with `--json`, prints the updated account.
async fn report_change(
    client: &Client,
    account: &AccountName,
    output: Output,
) -> anyhow::Result<()> {
    if output.json {
        return show(client, account, output).await;
    }
    Ok(output.show(&(), |()| format!("changed account {}", printable(account.as_str())))?)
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
