//! `cairn token` and `cairn join`.

use crate::{
    arguments::{JoinCommand, MachineRole, TokenCommand},
    command::common::session,
    config::VolumeSpec,
    daemon::{DataDir, hidden_loopback, shell_quote},
    failure::usage,
    output::Output,
};
use anyhow::Context;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::ValueEnum;
use client::{admin::TokenKind, types::PublicKey};
use operator::{ClientExt, OneTimeToken};
use serde::Serialize;
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::net::{TcpStream, lookup_host};
use toml::{Table, Value};

const PREFIX: &str = "cairn1-";

/// The timeout for redeeming a token.
const REDEEM_TIMEOUT: Duration = Duration::from_secs(15);

/// A decoded join token: public key, secret, then role and addresses as space-separated text.
struct JoinToken {
    token: OneTimeToken,
    role: MachineRole,
    /// A replica set other than set 0. The text then has `ROLE:SET`.
    set: Option<u32>,
    addresses: Vec<String>,
}

impl JoinToken {
    fn encode(&self) -> String {
        let set = self.set.map(|set| format!(":{set}")).unwrap_or_default();
        let text = format!("{}{set} {}", self.role.name(), self.addresses.join(" "));
        let bytes = [&self.token.public_key.0[..], &self.token.secret, text.as_bytes()].concat();
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Ignores whitespace, because mail and terminals break long lines.
    fn parse(line: &str) -> Option<Self> {
        let line: String = model::text::without_bom(line).split_whitespace().collect();
        let bytes = URL_SAFE_NO_PAD.decode(line.strip_prefix(PREFIX)?).ok()?;
        let (key, rest) = bytes.split_first_chunk()?;
        let (secret, text) = rest.split_first_chunk()?;
        let (role, addresses) = str::from_utf8(text).ok()?.split_once(' ')?;
        let (role, set) = match role.split_once(':') {
            Some((role, set)) => (role, Some(set.parse().ok()?)),
            None => (role, None),
        };
        Some(Self {
            token: OneTimeToken { public_key: PublicKey(*key), secret: *secret },
            role: MachineRole::from_str(role, false).ok()?,
            set,
            addresses: addresses.split(' ').map(str::to_owned).collect(),
        })
    }
}

pub async fn token(command: TokenCommand, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct JoinTokenView {
        token: String,
        role: MachineRole,
        #[serde(skip_serializing_if = "Option::is_none")]
        set: Option<u32>,
        seconds: u64,
    }
    let TokenCommand { role, set, lifetime, access } = command;
    if set.is_some() && !matches!(role, MachineRole::Server | MachineRole::Meta) {
        return Err(usage!("--set needs --role server or --role meta, which hold the metadata"));
    }
    let set = set.filter(|set| *set != 0);
    let cluster = session::open(&access, output).await?.cluster();
    let token = cluster.create_token(TokenKind::Machine, lifetime.0).await?;
    let mut addresses: Vec<_> =
        cluster.map().await?.nodes.iter().map(|node| node.address.clone()).collect();
    addresses.sort();
    addresses.dedup();
    for address in &addresses {
        let Some(loopback) = resolve_loopback(address).await else { continue };
        let problem = match hidden_loopback(address, loopback, "--listen") {
            Some(_) if listens_on_all_addresses(loopback.port()).await => continue,
            Some(problem) => format!("{problem}. Restart the node"),
            None => "other machines cannot reach this cluster on a loopback address: restart it \
                     with another --listen"
                .to_owned(),
        };
        output.note(&format!("{problem}, then create a new token"));
        break;
    }
    let view = JoinTokenView {
        token: JoinToken { token, role, set, addresses }.encode(),
        role,
        set,
        seconds: lifetime.0.as_secs(),
    };
    Ok(output.show(&view, |view| view.token.clone())?)
}

/// The address that a daemon on this machine would listen on, if that is a loopback address.
async fn resolve_loopback(address: &str) -> Option<SocketAddr> {
    lookup_host(address).await.ok()?.next().filter(|resolved| resolved.ip().is_loopback())
}

/// Only a wildcard listener accepts a connection at a loopback address that nobody has configured.
async fn listens_on_all_addresses(port: u16) -> bool {
    TcpStream::connect(SocketAddr::from(([127, 255, 255, 254], port))).await.is_ok()
}

/// Rejects a listening address that the cluster's other machines could not reach.
async fn check_listen_address(listen: &str, cluster: &[String]) -> anyhow::Result<()> {
    let loopback = resolve_loopback(listen).await;
    let Some(problem) = loopback.and_then(|it| hidden_loopback(listen, it, "--listen")) else {
        return Ok(());
    };
    for address in cluster {
        if resolve_loopback(address).await.is_none() {
            return Err(usage!("{problem}. The token is still valid"));
        }
    }
    Ok(())
}

pub async fn join(command: JoinCommand, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct JoinView {
        role: MachineRole,
        config: PathBuf,
        secret: PathBuf,
    }
    let invalid_token =
        || usage!("invalid join token: copy the whole line that `cairn token --role ROLE` printed");
    let join_token = JoinToken::parse(&command.token).ok_or_else(invalid_token)?;
    // The token is single-use, so run all local checks first.
    if join_token.role != MachineRole::Gateway {
        check_listen_address(&command.listen, &join_token.addresses).await?;
    }
    let data = DataDir::open(&crate::config::store_directory(&command.data)?)?;
    let (role, config, secret) =
        (join_token.role, data.path().join("cairn.toml"), data.path().join("secret"));
    if let Some(existing) =
        [&config, &secret, &data.path().join("meta")].into_iter().find(|path| path.exists())
    {
        return Err(usage!(
            "{} already exists: choose a new directory with --data. The token is still \
             valid",
            existing.display()
        ));
    }
    let section = role_section(&command, &join_token, data.path())?;
    let role_settings =
        toml::to_string(&Table::from_iter([(role.name().to_owned(), section.into())]))?;
    let welcome = join_token.token.redeem(&join_token.addresses, REDEEM_TIMEOUT).await?;
    let write_files = || {
        let shared_settings = with_set(&welcome.settings, join_token.set)?;
        welcome.secret.write(&secret)?;
        transport::write_private(&config, &format!("{role_settings}\n{shared_settings}"))?;
        anyhow::Ok(())
    };
    write_files()
        .context("the token has been used: choose another directory, and create a new token")?;
    output.show(&JoinView { role, config, secret }, |joined| {
        format!("This machine has the cluster's secret and settings. Start it with:\n  cairn {} --config {}", role.name(), shell_quote(&joined.config))
    })?;
    if matches!(role, MachineRole::Server | MachineRole::Meta) {
        output.note(
            "If this machine replaces another, start it, and then run as an operator:\n  cairn member replace OLD_HOST:PORT",
        );
    }
    if role != MachineRole::Gateway {
        output.note(
            "If this machine enlarges the cluster, start all new machines, and then run as an operator:\n  cairn redundancy set",
        );
    }
    Ok(())
}

/// Adds the replica set to the `[metadata]` section of the cluster's shared settings.
fn with_set(settings: &str, set: Option<u32>) -> anyhow::Result<String> {
    let Some(set) = set else { return Ok(settings.to_owned()) };
    let mut sections: Table = settings.parse()?;
    let metadata = sections.get_mut("metadata").and_then(Value::as_table_mut);
    let metadata = metadata.context("the cluster sent no [metadata] settings")?;
    metadata.insert("set".to_owned(), Value::Integer(set.into()));
    Ok(toml::to_string(&sections)?)
}

/// Builds the section of `cairn.toml` for the joining daemon's role, such as `[chunk]`.
fn role_section(
    command: &JoinCommand,
    join_token: &JoinToken,
    dir: &Path,
) -> anyhow::Result<Table> {
    let (role, path) =
        (join_token.role, |name: &str| Value::from(dir.join(name).to_string_lossy().as_ref()));
    let has_volumes = matches!(role, MachineRole::Server | MachineRole::Chunk);
    match (role, command.volumes.is_empty()) {
        (MachineRole::Chunk, true) => {
            return Err(usage!("a chunk server needs at least one --volume PATH"));
        }
        (_, false) if !has_volumes => {
            return Err(usage!("the token is for a {}, which has no volumes", role.name()));
        }
        _ => {}
    }
    let is_wildcard_address =
        ["0.0.0.0:", "[::]:"].iter().any(|prefix| command.listen.starts_with(prefix));
    if is_wildcard_address && command.advertise.is_none() && role != MachineRole::Gateway {
        return Err(usage!(
            "other machines cannot connect to the wildcard address {}: set --advertise \
         HOST:PORT",
            command.listen
        ));
    }
    let volume = |VolumeSpec { path, location, .. }: &VolumeSpec| {
        let path =
            ("path".to_owned(), std::path::absolute(path)?.to_string_lossy().as_ref().into());
        let location =
            location.as_ref().map(|location| ("location".to_owned(), location.to_string().into()));
        anyhow::Ok(Value::Table([path].into_iter().chain(location).collect()))
    };
    let specs = crate::config::expand_volumes(&command.volumes)?;
    let volumes = specs.iter().map(volume).collect::<Result<Vec<_>, _>>()?;
    let nodes = Value::from(join_token.addresses.clone());
    let mut settings = match role {
        MachineRole::Server => {
            vec![("data", dir.to_string_lossy().as_ref().into()), ("join", nodes)]
        }
        MachineRole::Meta => {
            vec![("data", path("meta")), ("join", nodes), ("secret", path("secret"))]
        }
        MachineRole::Chunk => {
            vec![("data", path("chunk")), ("meta", nodes), ("secret", path("secret"))]
        }
        MachineRole::Gateway => vec![("meta", nodes), ("secret", path("secret"))],
    };
    settings.push(("listen", command.listen.as_str().into()));
    settings.extend(command.advertise.as_deref().map(|address| ("advertise", address.into())));
    settings.extend((!volumes.is_empty()).then(|| ("volumes", volumes.into())));
    Ok(settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_carries_its_set_into_the_settings() {
        for (set, text) in [(None, "meta a:1"), (Some(7), "meta:7 a:1")] {
            let token = OneTimeToken { public_key: PublicKey([1; 32]), secret: [2; 16] };
            let addresses = vec!["a:1".to_owned()];
            let line = JoinToken { token, role: MachineRole::Meta, set, addresses }.encode();
            let bytes = URL_SAFE_NO_PAD.decode(&line[PREFIX.len()..]).unwrap();
            assert!(bytes.ends_with(text.as_bytes()));

            let parsed = JoinToken::parse(&line).unwrap();
            let settings = with_set("[metadata]\npartitions = 2\n[cluster]\n", parsed.set).unwrap();
            let sections: Table = settings.parse().unwrap();
            let number = |key: &str| sections["metadata"].get(key).and_then(Value::as_integer);
            assert_eq!(number("set"), set.map(i64::from));
            assert_eq!(number("partitions"), Some(2));
        }
    }
}
