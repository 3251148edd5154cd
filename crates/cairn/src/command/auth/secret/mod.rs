//! `cairn secret`.

mod rolling;

use crate::{
    arguments::{SecretAction, SecretCommand, UserAccess},
    command::common::session,
    failure::usage,
    output::Output,
    secret,
};
use anyhow::Context;
use client::admin::AccessKeys;
use serde::Serialize;
use std::path::{Path, PathBuf};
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
        SecretAction::New { file, if_missing: true } if secret::exists(&file) => {
            secret::read(&file)?;
            let text = format!("kept the existing secret {}", file.display());
            return Ok(output.show(&SecretFileView { file: &file }, |_| text)?);
        }
        SecretAction::New { file, .. } => {
            if !file.exists() && secret::read(&file).is_ok() {
                return Err(usage!(
                    "{} stands for a secret that the data disks hold",
                    file.display()
                ));
            }
            Secret::new(rand::random()).write(&file)?;
            return Ok(output.show(&SecretFileView { file: &file }, |w| {
                format!("wrote the secret {}; copy it to every daemon's machine", w.file.display())
            })?);
        }
        SecretAction::Export { sources, out } => {
            export(&sources)?.write(&out)?;
            let text = format!("wrote the secret {}; keep it off the data disks", out.display());
            return Ok(output.show(&SecretFileView { file: &out }, |_| text)?);
        }
        SecretAction::Status(file) => return rolling::status(&file, output).await,
        SecretAction::Next { file, now } => return rolling::next(&file, now, output).await,
        SecretAction::Change { connection, old, new, done: _ } => match old.zip(new) {
            Some((old, new)) => (2, change(&connection, &old, &new).await?),
            None => (1, finish(&session::open_for_users(&connection)?.client.access_keys()).await?),
        },
        SecretAction::Reset { file, .. }
            if !file.try_exists().unwrap_or(true) && secret::read(&file).is_err() =>
        {
            crate::daemon::replace_lost_secret(&file)?;
            (1, "wrote a new secret: a `cairn server` that starts with it replaces the master key")
        }
        SecretAction::Reset { connection, file, lose_keys: _ } => {
            let reset = async {
                let new = secret::read(&file)?;
                let keys = session::open_for_new_secret(&connection, &[&new])?.access_keys();
                anyhow::Ok(keys.reset_master_key(&new.sealing_key()).await?)
            };
            match Box::pin(reset).await {
                reset if file.exists() => reset?,
                reset => reset.context("the secret is not lost: the server starts with the one that its data disks hold")?,
            };
            (1, "created a new master key: replace every access key with `cairn key create USER`")
        }
    };
    Ok(output.show(&MasterKeyView { secrets }, |_| text.to_owned())?)
}

fn export(sources: &[PathBuf]) -> anyhow::Result<Secret> {
    match sources {
        [file] if !file.is_dir() => secret::read(file),
        _ => secret::from_disks(sources).context(
            "these disks do not hold a secret together: name the directories of more of the store's volumes",
        ),
    }
}

async fn change(connection: &UserAccess, old: &Path, new: &Path) -> anyhow::Result<&'static str> {
    let (old, new) = (secret::read(old)?, secret::read(new)?);
    if old == new {
        return Err(usage!(
            "both files hold the same secret: create another with `cairn secret new FILE`"
        ));
    }
    let keys = session::open_for_new_secret(connection, &[&old, &new])?.access_keys();
    keys.change_secret(&old.sealing_key(), &new.sealing_key()).await?;
    Ok("both secrets now decrypt the master key; once every daemon runs with the new one, put its \
     `public_key` from `cairn secret status FILE` into the credentials files, and run \
     `cairn secret change --done`")
}

async fn finish(keys: &AccessKeys) -> anyhow::Result<&'static str> {
    Ok(match keys.drop_old_secret().await? {
        true => "the old secret no longer decrypts the master key",
        false => "no secret change is in progress",
    })
}
