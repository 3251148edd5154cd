//! `cairn token` and `cairn join`.

use super::session;
use crate::{
    arguments::{JoinCommand, MachineRole, TokenCommand},
    config::VolumeSpec,
    daemon::{DataDir, quoted},
    failure::usage,
    output::Output,
};
use anyhow::Context;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::ValueEnum;
use client::{OneTimeToken, PublicKey, TokenKind};
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use toml::{Table, Value};

const PREFIX: &str = "cairn1-";

/// How long the cluster may take to answer a token.
const PATIENCE: Duration = Duration::from_secs(15);

/// The content of a token's line: public key, secret, then role and addresses as text with blanks between.
struct Invitation {
    token: OneTimeToken,
    role: MachineRole,
    addresses: Vec<String>,
}

impl Invitation {
    fn reveal(&self) -> String {
        let text = format!("{} {}", self.role.name(), self.addresses.join(" "));
        let bytes = [&self.token.public_key.0[..], &self.token.secret, text.as_bytes()].concat();
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Mail and terminals break long lines.
    fn parse(line: &str) -> Option<Self> {
        let line: String = line.split_whitespace().collect();
        let bytes = URL_SAFE_NO_PAD.decode(line.strip_prefix(PREFIX)?).ok()?;
        let (key, rest) = bytes.split_first_chunk()?;
        let (secret, text) = rest.split_first_chunk()?;
        let (role, addresses) = str::from_utf8(text).ok()?.split_once(' ')?;
        Some(Self {
            token: OneTimeToken { public_key: PublicKey(*key), secret: *secret },
            role: MachineRole::from_str(role, false).ok()?,
            addresses: addresses.split(' ').map(str::to_owned).collect(),
        })
    }
}

pub async fn token(command: TokenCommand, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct Made {
        token: String,
        role: MachineRole,
        seconds: u64,
    }
    let TokenCommand { role, lifetime, access } = command;
    let cluster = session::open(&access, output).await?.cluster();
    let token = cluster.create_token(TokenKind::Machine, lifetime.0).await?;
    let mut addresses: Vec<_> =
        cluster.map().await?.nodes.iter().map(|it| it.address.clone()).collect();
    addresses.sort();
    addresses.dedup();
    if addresses.iter().any(|it| it.starts_with("127.") || it.starts_with("localhost:")) {
        output.note("no other machine reaches this cluster: restart it with another --listen, then make a new token");
    }
    let made = Made {
        token: Invitation { token, role, addresses }.reveal(),
        role,
        seconds: lifetime.0.as_secs(),
    };
    Ok(output.show(&made, |made| made.token.clone())?)
}

pub async fn join(command: JoinCommand, output: Output) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct Joined {
        role: MachineRole,
        config: PathBuf,
        secret: PathBuf,
    }
    let unreadable = || usage!("that is no token: copy the whole line that `cairn token` printed");
    let invitation = Invitation::parse(&command.token).ok_or_else(unreadable)?;
    // The token is good once, so everything that can be wrong here is found first.
    let data = DataDir::open(&command.data)?;
    let (role, config, secret) =
        (invitation.role, data.path().join("cairn.toml"), data.path().join("secret"));
    if let Some(there) =
        [&config, &secret, &data.path().join("meta")].into_iter().find(|it| it.exists())
    {
        return Err(usage!(
            "{} exists: name a new directory with --data. The token is still good",
            there.display()
        ));
    }
    let section = section(&command, &invitation, data.path())?;
    let own = toml::to_string(&Table::from_iter([(role.name().to_owned(), section.into())]))?;
    let welcome = invitation.token.redeem(&invitation.addresses, PATIENCE).await?;
    let written = welcome
        .secret
        .write(&secret)
        .and_then(|()| transport::write_private(&config, &format!("{own}\n{}", welcome.settings)));
    written.context("the token is used up: empty the directory, and make a new one")?;
    Ok(output.show(&Joined { role, config, secret }, |joined| {
        format!("This machine has the cluster's secret and settings. Start it with:\n  cairn {} --config {}", role.name(), quoted(&joined.config))
    })?)
}

/// The daemon's own section of the settings.
fn section(command: &JoinCommand, invitation: &Invitation, dir: &Path) -> anyhow::Result<Table> {
    let (role, path) =
        (invitation.role, |name: &str| Value::from(dir.join(name).to_string_lossy().as_ref()));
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
    let is_everywhere = ["0.0.0.0:", "[::]:"].iter().any(|it| command.listen.starts_with(it));
    if is_everywhere && command.advertise.is_none() && role != MachineRole::Gateway {
        return Err(usage!("say with --advertise HOST:PORT where others reach {}", command.listen));
    }
    let volume = |VolumeSpec { path, location, .. }: &VolumeSpec| {
        let path =
            ("path".to_owned(), std::path::absolute(path)?.to_string_lossy().as_ref().into());
        let location = location.as_ref().map(|it| ("location".to_owned(), it.to_string().into()));
        anyhow::Ok(Value::Table([path].into_iter().chain(location).collect()))
    };
    let volumes = command.volumes.iter().map(volume).collect::<Result<Vec<_>, _>>()?;
    let nodes = Value::from(invitation.addresses.clone());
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
    settings.extend(command.advertise.as_deref().map(|it| ("advertise", it.into())));
    settings.extend((!volumes.is_empty()).then(|| ("volumes", volumes.into())));
    Ok(settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}
