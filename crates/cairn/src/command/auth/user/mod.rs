//! `cairn user`.

pub mod key;

use crate::command::common::local_changes::LocalChanges;
use crate::{
    arguments::{ConnectionArgs, UserAction, UserCommand, UserSelector},
    command::common::{input, session},
    credentials,
    failure::{chain, usage},
    output::{Output, Render, printable},
};
use anyhow::Context;
use client::{Client, Credentials, UserKey, UserName, admin::Role};
use operate::tasks::{
    Task, TaskContext,
    users::{CreateUser, DeleteUser, GetUser, ListUsers, UpdateUser, UserView},
};
use operator::ClientExt;
use serde::Serialize;
use std::path::{Path, PathBuf};

/// A user that was created or changed, for `--json`.
#[derive(Serialize)]
struct UserChangeView<'a> {
    user: &'a UserName,
    account: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<Role>,
    /// The user's password. Present only if it was generated and not written to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<&'a Path>,
}

/// A deleted user, for `--json`.
#[derive(Serialize)]
struct DeletedUserView<'a> {
    user: &'a UserName,
    deleted: bool,
}

pub async fn run(command: UserCommand, output: Output) -> anyhow::Result<()> {
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let session::AdminSession { client, addresses } = session::open_for_users(&command.connection)?;
    let own = own_credentials(&command.connection.access, &addresses);
    let is_change = matches!(command.action, UserAction::Set { .. } | UserAction::Delete { .. });
    let before =
        if is_change { LocalChanges::read(&client).await } else { LocalChanges::default() };
    match command.action {
        UserAction::Create { selector, role, key, out, if_missing, create_account } => {
            let name = parse_user_name(&selector)?;
            name.check_role(role)?;
            let has_user = |file| Credentials::read(file).is_ok_and(|read| *read.user() == name);
            if if_missing && out.as_deref().is_some_and(has_user) {
                return report("kept", &name, None, None, out, output);
            }
            if let Some(file) = &out {
                check_is_new(file)?;
            }
            let supplied = key::read(key, &name, output).await?;
            let key = supplied.clone().unwrap_or_else(|| UserKey::generate(rand::random()));
            let password = Some(key.reveal().to_owned());
            let task = CreateUser { user: name.clone(), role, password, create_account };
            let cx = TaskContext::log_in(client.clone()).await?;
            if let Some(file) = &out {
                let addresses = with_members(&client, addresses).await?;
                let credentials = Credentials::new(&addresses, &name, &key)
                    .with_public_key(Some(client.public_key().await?))
                    .with_console_url(
                        own.as_ref().and_then(|own| own.console_url()).map(Into::into),
                    )
                    .with_s3_url(own.as_ref().and_then(|own| own.s3_url()).map(Into::into));
                let credentials = credentials::in_current_format(credentials, &client, file);
                create_with_file(&cx, task, &credentials, file).await?;
                if role == Role::Operator
                    && command.connection.secret_file.is_some()
                    && let Err(error) = credentials::add_s3_key(&client, &name, file).await
                {
                    output.note(&chain(&error));
                }
            } else {
                task.run(&cx).await?;
            }
            let printed_key = (supplied.is_none() && out.is_none()).then_some(&key);
            report("created", &name, Some(role), printed_key, out, output)?;
        }
        UserAction::List { account } => {
            let account = account.as_deref().map(input::account).transpose()?;
            let cx = TaskContext::log_in(client.clone()).await?;
            let users = ListUsers { account }.run(&cx).await?.users;
            output.list(&users, |users| UserView::table(users).render())?;
        }
        UserAction::Show { selector } => {
            let task = GetUser { user: parse_user_name(&selector)? };
            let user = task.run(&TaskContext::log_in(client.clone()).await?).await?;
            output.show(&user, |user| user.facts().render())?;
        }
        UserAction::Set { selector, role, key, new_key, suspension } => {
            let name = parse_user_name(&selector)?;
            let generated = new_key.then(|| UserKey::generate(rand::random()));
            let supplied = key::read(key, &name, output).await?;
            let key = supplied.as_ref().or(generated.as_ref());
            let has_change = role.is_some() || key.is_some();
            let suspended = suspension.suspended();
            if !has_change && suspended.is_none() {
                return Err(usage!(
                    "nothing to set: pass --role, --new-password, --ask-password, --disable or --enable"
                ));
            }
            let password = key.map(|key| key.reveal().to_owned());
            let task = UpdateUser { role, password, suspended, ..UpdateUser::of(name.clone()) };
            if task.run(&TaskContext::log_in(client.clone()).await?).await?.account_is_suspended {
                output.note("warning: the user stays locked out, because its account is suspended");
            }
            let verb = match suspended {
                None => "changed",
                Some(true) => "suspended",
                Some(false) => "enabled",
            };
            report(verb, &name, role, generated.as_ref(), None, output)?;
            if let (Some(own), Some(key)) = (&own, key)
                && *own.user() == name
                && own.key().reveal() != key.reveal()
            {
                warn_of_old_password(&command.connection.access, output);
            }
        }
        UserAction::Delete { selector } => {
            let name = parse_user_name(&selector)?;
            DeleteUser { user: name.clone() }
                .run(&TaskContext::log_in(client.clone()).await?)
                .await?;
            let view = DeletedUserView { user: &name, deleted: true };
            output.show(&view, |d| format!("deleted user {}", printable(&d.user.to_string())))?;
        }
    }
    before.warn(&client, output).await;
    Ok(())
}

/// The caller's credentials, if they are for the cluster at `addresses`. With the secret, they may be for another.
fn own_credentials(access: &ConnectionArgs, addresses: &[String]) -> Option<Credentials> {
    let own = session::credentials(access).ok()?;
    own.addresses().iter().any(|address| addresses.contains(address)).then_some(own)
}

fn warn_of_old_password(access: &ConnectionArgs, output: Output) {
    let Some(file) = access.credentials.clone().or_else(Credentials::default_file) else { return };
    output.note(&format!(
        "warning: your credentials file {} has the old password, and no longer works: write the new \
         password into its line key = \"...\"",
        printable(&file.to_string_lossy())
    ));
}

/// Refuses an existing `--out` file before the user is asked for a password.
fn check_is_new(file: &Path) -> Result<(), model::Error> {
    if file.symlink_metadata().is_err() {
        return Ok(());
    }
    let message = format!(
        "{} already exists, so no user was created: move that file away, or pass another to --out",
        file.display()
    );
    Err(model::Error::new(model::ErrorKind::AlreadyExists, model::Subject::Request, message))
}

/// Adds the addresses of the other metadata nodes, so that the credentials file still works while the given nodes are
/// down.
async fn with_members(client: &Client, mut addresses: Vec<String>) -> anyhow::Result<Vec<String>> {
    let map = client.cluster().cached_map().await?;
    for node in map.nodes.iter().filter(|_| map.nodes.len() > 1) {
        if !addresses.contains(&node.address) {
            addresses.push(node.address.clone());
        }
    }
    Ok(addresses)
}

/// Writes the credentials file before it creates the user, so that no user exists whose password is lost.
async fn create_with_file(
    cx: &TaskContext,
    task: CreateUser,
    new_credentials: &Credentials,
    file: &Path,
) -> anyhow::Result<()> {
    credentials::write(new_credentials, file)?;
    let Err(error) = task.run(cx).await else { return Ok(()) };
    let is_indeterminate = operate::failure::kind(&error) == model::ErrorKind::Indeterminate;
    if !is_indeterminate {
        std::fs::remove_file(file).with_context(|| format!("cannot remove {}", file.display()))?;
    }
    Err(if is_indeterminate {
        error
            .context(format!("{} was kept, because the user may have been created", file.display()))
    } else {
        error
    })
}

/// Parses a user's name, given either as `ACCOUNT:USER` or as separate arguments.
pub fn parse_user_name(selector: &UserSelector) -> anyhow::Result<UserName> {
    let account = selector.account.as_deref().map(input::account).transpose()?;
    let supplied = selector.name.as_deref().or(selector.user.as_deref());
    let supplied = supplied.ok_or_else(|| usage!("no user given: write ACCOUNT:USER, or USER"))?;
    let text = input::text(supplied, "the name of a user")?;
    match account {
        Some(account) => Ok(UserName::new(Some(account), text)?),
        None => Ok(text.parse()?),
    }
}

fn report(
    verb: &str,
    name: &UserName,
    role: Option<Role>,
    key: Option<&UserKey>,
    file: Option<PathBuf>,
    output: Output,
) -> anyhow::Result<()> {
    let view = UserChangeView {
        user: name,
        account: name.account().map(|account| account.as_str()),
        role,
        key: key.map(UserKey::reveal),
        file: file.as_deref(),
    };
    output.show(&view, |view| {
        let mut text = format!("{verb} user {}", printable(&name.to_string()));
        if let Some(role) = role {
            text.push_str(&format!(", {role}"));
        }
        if let Some(key) = view.key {
            text.push_str(&format!(
                "\npassword  {key}\nThe password is shown only once: keep it where only the user \
                 can read it."
            ));
        }
        if let Some(file) = view.file {
            text.push_str(&format!("; its credentials are in {}", file.display()));
        }
        text
    })?;
    Ok(())
}
