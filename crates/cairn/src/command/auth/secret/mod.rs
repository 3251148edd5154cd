//! `cairn secret`.

mod rolling;

use super::session;
use crate::{
    arguments::{SecretAction, SecretCommand},
    failure::usage,
    output::Output,
};
use client::AccessKeys;
use serde::Serialize;
use std::path::Path;
use transport::Secret;

/// A file that was written.
#[derive(Serialize)]
struct Written<'a> {
    file: &'a Path,
}

/// The master key after a command.
#[derive(Serialize)]
struct MasterKey {
    /// The number of secrets that open it.
    secrets: u8,
}

pub async fn run(command: SecretCommand, output: Output) -> anyhow::Result<()> {
    let (secrets, text) = match command.action {
        SecretAction::New { file } => {
            Secret::new(rand::random()).write(&file)?;
            return Ok(output.show(&Written { file: &file }, |w| {
                format!("wrote the secret {}; copy it to every daemon's machine", w.file.display())
            })?);
        }
        SecretAction::Status(file) => return rolling::status(&file, output).await,
        SecretAction::Next { file, now } => return rolling::next(&file, now, output).await,
        SecretAction::Change { store, old, new, done: _ } => {
            let keys = session::open_for_users(&store)?.client.access_keys();
            match old.zip(new) {
                Some((old, new)) => (2, change(&keys, &old, &new).await?),
                None => (1, finish(&keys).await?),
            }
        }
        SecretAction::Reset { store, file, lose_keys: _ } => {
            let keys = session::open_for_users(&store)?.client.access_keys();
            keys.reset_master_key(&Secret::read(&file)?.sealing_key()).await?;
            (1, "made a new master key: replace every access key with `cairn key`")
        }
    };
    Ok(output.show(&MasterKey { secrets }, |_| text.to_owned())?)
}

async fn change(keys: &AccessKeys, old: &Path, new: &Path) -> anyhow::Result<&'static str> {
    let (old, new) = (Secret::read(old)?, Secret::read(new)?);
    if old == new {
        return Err(usage!(
            "both files hold the same secret: `cairn secret new FILE` makes another"
        ));
    }
    keys.change_secret(&old.sealing_key(), &new.sealing_key()).await?;
    Ok("both secrets open the master key; once every daemon runs with the new one, run \
        `cairn secret change --done`")
}

async fn finish(keys: &AccessKeys) -> anyhow::Result<&'static str> {
    Ok(match keys.drop_old_secret().await? {
        true => "the old secret no longer opens the master key",
        false => "no change of the secret is under way",
    })
}
