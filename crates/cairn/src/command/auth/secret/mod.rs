//! `cairn secret`.

mod rolling;

use crate::{
    arguments::{SecretAction, SecretCommand},
    command::common::session,
    failure::usage,
    output::Output,
};
use client::AccessKeys;
use serde::Serialize;
use std::path::Path;
use transport::Secret;

/// A new secret file, for `--json`.
#[derive(Serialize)]
struct SecretFileView<'a> {
    file: &'a Path,
}

/// The master key after a command, for `--json`.
#[derive(Serialize)]
struct MasterKeyView {
    /// The number of secrets that can decrypt the master key.
    secrets: u8,
}

pub async fn run(command: SecretCommand, output: Output) -> anyhow::Result<()> {
    let (secrets, text) = match command.action {
        SecretAction::New { file, if_missing: true } if file.exists() => {
            Secret::read(&file)?;
            let text = format!("kept the existing secret {}", file.display());
            return Ok(output.show(&SecretFileView { file: &file }, |_| text)?);
        }
        SecretAction::New { file, .. } => {
            Secret::new(rand::random()).write(&file)?;
            return Ok(output.show(&SecretFileView { file: &file }, |w| {
                format!("wrote the secret {}; copy it to every daemon's machine", w.file.display())
            })?);
        }
        SecretAction::Status(file) => return rolling::status(&file, output).await,
        SecretAction::Next { file, now } => return rolling::next(&file, now, output).await,
        SecretAction::Change { connection, old, new, done: _ } => {
            let keys = session::open_for_users(&connection)?.client.access_keys();
            match old.zip(new) {
                Some((old, new)) => (2, change(&keys, &old, &new).await?),
                None => (1, finish(&keys).await?),
            }
        }
        SecretAction::Reset { file, .. } if !file.try_exists().unwrap_or(true) => {
            crate::daemon::replace_lost_secret(&file)?;
            (1, "wrote a new secret: a `cairn server` that starts with it replaces the master key")
        }
        SecretAction::Reset { connection, file, lose_keys: _ } => {
            let keys = session::open_for_users(&connection)?.client.access_keys();
            keys.reset_master_key(&Secret::read(&file)?.sealing_key()).await?;
            (1, "created a new master key: replace every access key with `cairn key create USER`")
        }
    };
    Ok(output.show(&MasterKeyView { secrets }, |_| text.to_owned())?)
}

async fn change(keys: &AccessKeys, old: &Path, new: &Path) -> anyhow::Result<&'static str> {
    let (old, new) = (Secret::read(old)?, Secret::read(new)?);
    if old == new {
        return Err(usage!(
            "both files hold the same secret: create another with `cairn secret new FILE`"
        ));
    }
    keys.change_secret(&old.sealing_key(), &new.sealing_key()).await?;
    Ok("both secrets now decrypt the master key; once every daemon runs with the new one, run \
     `cairn secret change --done`")
}

async fn finish(keys: &AccessKeys) -> anyhow::Result<&'static str> {
    Ok(match keys.drop_old_secret().await? {
        true => "the old secret no longer decrypts the master key",
        false => "no secret change is in progress",
    })
}
