//! Removes the passwords that are also declared secret keys. Earlier releases stored the secret key of the variables as
//! a password, and accepted one secret for both in a file. Such a password would outlast the revocation of its key.

use super::history::History;
use crate::apply::{Declarations, observed::if_found};
use client::{Client, Error};
use gateway::{CONSOLE_KEY_PROPERTY, DECLARED_USER};
use model::{AccountName, Properties, SYSTEM_ACCOUNT, UserKey, UserName, level};
use operator::ClientExt;

/// The declared users who have keys, or whose password is ignored. A declared password replaces the stored one anyway.
pub fn suspects(declarations: &Declarations) -> Vec<UserName> {
    let with_keys = declarations
        .users
        .iter()
        .filter(|user| !user.is_absent && user.password.is_none() && !user.keys.is_empty());
    let ignored = declarations.ignored_passwords.iter().map(|ignored| &ignored.user);
    let mut names: Vec<_> = with_keys.map(|user| &user.name).chain(ignored).cloned().collect();
    names.sort();
    names.dedup();
    names
}

/// Runs before a start changes any key. The user of the variables is checked even if they are no longer set.
pub async fn remove_at_start(client: &Client, declarations: &Declarations) -> Result<(), Error> {
    let mut users = suspects(declarations);
    let of_variables: UserName = DECLARED_USER.parse()?;
    let has_own_password =
        declarations.users.iter().any(|user| user.name == of_variables && user.password.is_some());
    if !has_own_password {
        users.retain(|user| *user != of_variables);
        users.insert(0, of_variables);
    }
    for user in users {
        if remove(client, declarations, &user).await? {
            tracing::info!("{}", notice(&user));
        }
    }
    Ok(())
}

/// What to tell the operator after a removal.
pub fn notice(user: &UserName) -> String {
    format!(
        "removed the password of {user}, which was also a secret key; if the user needs one, run \
         `cairn user set {user} --new-password`"
    )
}

/// Replaces the user's password with one that nobody knows, if it is a secret key. Returns whether it was.
pub async fn remove(
    client: &Client,
    declarations: &Declarations,
    user: &UserName,
) -> Result<bool, Error> {
    let check = client.access_keys().check_password(user, secrets_of(declarations, user)).await?;
    let mut is_shared = check.is_secret_key;
    if user.to_string() == DECLARED_USER && (is_shared || check.is_first_and_chosen) {
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        let account = if_found(client.show_account(&system).await)?;
        let properties: Properties = account.map(|account| account.properties).unwrap_or_default();
        let has_console_key = properties.contains_key(CONSOLE_KEY_PROPERTY);
        let is_upgraded =
            has_console_key && client.cluster().features().await?.level >= level::ENDED_LOGINS;
        // In a store of an earlier release, the first password came from the variables, even if they and their key
        // are gone.
        is_shared |= !is_upgraded && History::was_declared(&properties, &format!("user {user}"));
        if let Some(id) = check.access_key
            && !has_console_key
        {
            client.create_account(&system).await?;
            client.update_account(&system).set(CONSOLE_KEY_PROPERTY, id).await?;
        }
    }
    if is_shared {
        let unknown = UserKey::generate(rand::random());
        client.users().change(user, None, Some(&unknown)).await?;
    }
    Ok(is_shared)
}

fn secrets_of(declarations: &Declarations, name: &UserName) -> Vec<String> {
    let mut secrets = Vec::new();
    for user in declarations.users.iter().filter(|user| user.name == *name) {
        let declared = user.keys.iter().filter_map(|key| key.secret.as_ref());
        secrets.extend(declared.map(|secret| secret.reveal().to_owned()));
    }
    for ignored in declarations.ignored_passwords.iter().filter(|ignored| ignored.user == *name) {
        secrets.push(ignored.password.reveal().to_owned());
    }
    secrets
}
