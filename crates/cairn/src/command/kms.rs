//! `cairn kms`.

use crate::{
    arguments::{KmsAction, KmsCommand, KmsKeySelector},
    command::common::{missing, session},
    failure::usage,
    output::{Output, Render, Table, printable, time},
};
use client::{
    AccountName, ErrorKind,
    admin::{Iam, KmsKey},
    types::{KmsKeyRef, Subject},
};
use model::Sealed;
use serde::Serialize;

/// The maximum number of retries if a gateway or another operator changes the key at the same time.
const MAX_RETRIES: u32 = 8;

const VAULT_NOTE: &str = "note: --vault is checked at the first upload through a gateway. If it is \
                          misspelt, remove the key with `cairn kms delete ACCOUNT:NAME` and create it again";

/// A KMS key, for `--json`.
#[derive(Serialize)]
struct KmsKeyView<'a> {
    account: &'a AccountName,
    name: &'a str,
    created: u64,
    enabled: bool,
    version: usize,
    /// Whether Vault has yet to generate that version.
    pending: bool,
    vault: Option<&'a str>,
    /// The oldest version of the transit key that is still needed.
    oldest_vault_version: Option<u32>,
}

impl<'a> KmsKeyView<'a> {
    fn of(key: &'a KmsKey) -> Self {
        Self {
            account: &key.account,
            name: &key.name,
            created: key.created,
            enabled: key.enabled,
            version: key.versions.len(),
            pending: is_pending(key),
            vault: key.vault.as_deref(),
            oldest_vault_version: key.versions.iter().filter_map(vault_version).min(),
        }
    }

    fn full_name(&self) -> String {
        printable(&format!("{}:{}", self.account, self.name))
    }
}

fn is_pending(key: &KmsKey) -> bool {
    key.vault.is_some() && key.versions.last().is_some_and(|version| version.0.is_empty())
}

/// The number in a ciphertext such as `vault:v2:…`.
fn vault_version(wrapped: &Sealed) -> Option<u32> {
    str::from_utf8(&wrapped.0).ok()?.strip_prefix("vault:v")?.split(':').next()?.parse().ok()
}

/// Adds an empty version: a built-in key's is derived, and a gateway fills a Vault key's.
fn add_version(key: &mut KmsKey) {
    if !is_pending(key) {
        key.versions.push(Sealed(Vec::new()));
    }
}

pub async fn run(command: KmsCommand, output: Output) -> anyhow::Result<()> {
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = &session::open_for_users(&command.connection)?.client;
    let iam = client.iam();
    let (verb, key) = match command.action {
        KmsAction::List { owner } => {
            let keys = iam.kms_keys(owner.as_ref()).await?;
            missing::check_account(client, owner.as_ref().filter(|_| keys.is_empty())).await?;
            return Ok(output.list(&Vec::from_iter(keys.iter().map(KmsKeyView::of)), table)?);
        }
        KmsAction::Create { key, vault } => {
            let (account, name) = parse_name(&key)?;
            let mut key = KmsKey::new(account, name);
            key.vault = vault;
            add_version(&mut key);
            let stored = iam.put_kms_key(&key).await?;
            if key.vault.is_some() {
                output.note(VAULT_NOTE);
            }
            ("created", stored)
        }
        KmsAction::Delete(selector) => {
            let (account, name) = parse_name(&selector)?;
            iam.delete_kms_key(&account, name).await?;
            let deleted = serde_json::json!({"account": account, "name": name, "deleted": true});
            let text = format!("deleted KMS key {}", printable(&selector.name));
            return Ok(output.show(&deleted, |_| text)?);
        }
        KmsAction::Rotate(key) => ("rotated", update(&iam, &key, add_version).await?),
        KmsAction::Disable(key) => {
            ("disabled", update(&iam, &key, |key| key.enabled = false).await?)
        }
        KmsAction::Enable(key) => ("enabled", update(&iam, &key, |key| key.enabled = true).await?),
    };
    Ok(output.show(&KmsKeyView::of(&key), |view| {
        let note = if view.pending { ", pending until the next upload" } else { "" };
        format!("{verb} KMS key {} (version {}{note})", view.full_name(), view.version)
    })?)
}

fn parse_name(selector: &KmsKeySelector) -> anyhow::Result<(AccountName, &str)> {
    let no_account = || {
        let (account, name) = (model::DEFAULT_ACCOUNT, printable(&selector.name));
        usage!(
            "name the KMS key as ACCOUNT:NAME: in the account {account}, that is {account}:{name}"
        )
    };
    let (account, name) = selector.name.rsplit_once(':').ok_or_else(no_account)?;
    Ok((account.parse()?, name))
}

async fn update(
    iam: &Iam,
    selector: &KmsKeySelector,
    change: fn(&mut KmsKey),
) -> anyhow::Result<KmsKey> {
    let (account, name) = parse_name(selector)?;
    let (reference, mut retries) = (KmsKeyRef::Name(name.to_owned()), 0..MAX_RETRIES);
    loop {
        let mut key = iam.kms_key(&account, &reference).await?.ok_or_else(|| {
            let text = format!("KMS key {} does not exist", printable(&selector.name));
            model::Error::not_found(Subject::Request, text)
        })?;
        change(&mut key);
        match iam.put_kms_key(&key).await {
            Err(error) if error.kind() == ErrorKind::Precondition && retries.next().is_some() => {}
            stored => return Ok(stored?),
        }
    }
}

fn table(views: &[KmsKeyView<'_>]) -> String {
    let mut table = Table::new(&["KEY", "STATE", "VERSION", "VAULT", "CREATED"]);
    for view in views {
        let needed = view.oldest_vault_version.map(|version| format!(" (needs v{version})"));
        table.row([
            view.full_name(),
            if view.enabled { "enabled" } else { "disabled" }.to_owned(),
            format!("{}{}", view.version, if view.pending { " (pending)" } else { "" }),
            format!("{}{}", view.vault.unwrap_or("-"), needed.unwrap_or_default()),
            time::rfc3339(view.created),
        ]);
    }
    table.render()
}
