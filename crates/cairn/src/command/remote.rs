//! `cairn remote`.

use super::common::session;
use crate::{
    arguments::{AddRemoteArgs, RemoteAction, RemoteCommand},
    config::read_key,
    failure::{Exit, usage},
    output::{Output, Render, Table, printable},
};
use anyhow::{Context, Result};
use gateway::RemoteConfig;
use model::{
    AccessKeyId, AccountName, ErrorKind, ReplicationMode, Sealed, SecretKey, Subject, sites::Remote,
};
use operator::{ClientExt, Sites};
use provider::ProviderKey;
use serde::Serialize;
use std::path::Path;

/// The key of a mirror can also be that of a whole account, and strangers can try to guess it.
const MIN_MIRROR_KEY_CHARS: usize = 20;

/// A remote without its secret.
#[derive(Serialize)]
struct RemoteView {
    name: String,
    url: String,
    mode: ReplicationMode,
    region: String,
    key_id: String,
    accounts: Vec<String>,
}

impl RemoteView {
    fn of(remote: Remote) -> Self {
        let Remote { name, url, mode, region, key_id, accounts, .. } = remote;
        let accounts = accounts.iter().map(ToString::to_string).collect();
        Self { name, url, mode, region, key_id, accounts }
    }

    fn table(views: &[Self]) -> String {
        if views.is_empty() {
            return "the cluster stores no remote\n".to_owned();
        }
        let mut table = Table::new(&["NAME", "URL", "MODE", "ACCOUNTS"]);
        for Self { name, url, mode, accounts, .. } in views {
            let mode = if *mode == ReplicationMode::Mirror { "mirror" } else { "copy" };
            table.row([name.clone(), url.clone(), mode.to_owned(), accounts.join(", ")]);
        }
        table.render()
    }
}

pub async fn run(command: RemoteCommand, output: Output) -> Result<Exit> {
    let (client, account) = session::open_with_account(&command.scope, output).await?;
    let sites = client.sites();
    let mut remotes = sites.list(None).await?.remotes;
    match command.action {
        RemoteAction::Add(args) => {
            let before = remotes.into_iter().find(|remote| remote.name == args.name);
            let accounts = before.map(|remote| remote.accounts).unwrap_or_default();
            let view = RemoteView::of(add(&sites, args, accounts, account).await?);
            output.show(&view, |RemoteView { name, url, accounts, .. }| {
                printable(&format!("remote {name} is {url}, for {}", accounts.join(", ")))
            })?;
        }
        RemoteAction::List => {
            let views: Vec<_> = remotes.into_iter().map(RemoteView::of).collect();
            output.list(&views, RemoteView::table)?;
        }
        RemoteAction::Remove { name } => {
            let Some(index) = remotes.iter().position(|remote| remote.name == name) else {
                let message = format!("there is no remote {name}: see `cairn remote list`");
                return Err(
                    model::Error::new(ErrorKind::NotFound, Subject::Request, message).into()
                );
            };
            sites.delete_remote(&name).await?;
            let view = RemoteView::of(remotes.swap_remove(index));
            output.show(&view, |_| printable(&format!("removed remote {name}")))?;
        }
    }
    Ok(Exit::Ok)
}

async fn add(
    sites: &Sites,
    args: AddRemoteArgs,
    mut accounts: Vec<AccountName>,
    account: AccountName,
) -> Result<Remote> {
    let is_label = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if args.region.is_empty() || !args.region.bytes().all(is_label) {
        return Err(usage!("--region must consist of letters, digits, - and _"));
    }
    if !accounts.contains(&account) {
        accounts.push(account);
    }
    let mode = if args.mode == "copy" { ReplicationMode::Copy } else { ReplicationMode::Mirror };
    let key = key_of(&args.key_file, args.new_key)?;
    if mode == ReplicationMode::Mirror && key.key.chars().count() < MIN_MIRROR_KEY_CHARS {
        return Err(usage!("the key of a mirror needs {MIN_MIRROR_KEY_CHARS} characters or more"));
    }
    let remote = Remote {
        name: args.name,
        url: args.url,
        region: args.region,
        mode,
        accounts,
        certificates: args.ca_file.as_deref().map(read_certificates).transpose()?,
        tags: !args.no_tags,
        encrypt: !args.no_encrypt,
        key_id: key.key_id.clone(),
        secret: Sealed(Vec::new()),
    };
    let config =
        RemoteConfig { ca_file: args.ca_file, ..RemoteConfig::of_stored(&remote, key.clone()) };
    config.check().map_err(|fault| usage!("remote {}: {fault}", remote.name))?;
    sites.put_remote(&remote, &key.key).await?;
    Ok(remote)
}

fn key_of(file: &Path, may_generate: bool) -> Result<ProviderKey> {
    if may_generate && !file.try_exists()? {
        let id = AccessKeyId::generate(rand::random());
        let secret = SecretKey::generate(std::array::from_fn(|_| rand::random()));
        let text = format!("key_id = \"{id}\"\nkey = \"{}\"\n", secret.reveal());
        transport::write_private(file, &text)?;
    }
    let key = read_key(file).map_err(|why| usage!("{why}"))?;
    if key.token.is_some() {
        return Err(usage!("a stored remote needs a permanent key, without a token"));
    }
    Ok(key)
}

/// Only the certificates of the file, which may also hold a private key.
fn read_certificates(file: &Path) -> Result<String> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    provider::api::check_ca_file(file).map_err(|error| usage!("--ca-file: {error}"))?;
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let text =
        model::text::decode(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into());
    let bodies = text.split(BEGIN).skip(1).filter_map(|rest| rest.split_once(END));
    Ok(bodies.map(|(body, _)| format!("{BEGIN}{body}{END}\n")).collect())
}
