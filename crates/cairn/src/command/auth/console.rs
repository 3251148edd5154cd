//! `cairn console`.

use super::session;
use crate::{
    arguments::ConsoleCommand,
    config::{DEFAULT_CONSOLE, base_url},
    credentials::{LINK_LIFE, console_link},
    output::{Output, printable, time},
};
use serde_json::json;

pub async fn run(command: ConsoleCommand, output: Output) -> anyhow::Result<()> {
    let ConsoleCommand { url, user, lifetime, access } = command;
    let url = base_url(&url.unwrap_or_else(|| format!("http://{DEFAULT_CONSOLE}")))?;
    let client = session::open(&access, output).await?;
    let user = match user {
        Some(user) => user,
        None => session::credentials(&access)?.user().clone(),
    };
    let life = lifetime.map_or(LINK_LIFE, |span| span.0);
    let link = console_link(&client, &url, &user, life).await?;
    output.show(&json!({ "link": link, "user": user, "seconds": life.as_secs() }), |_| {
        link.clone()
    })?;
    let user = printable(&user.to_string());
    output.note(&format!("it logs in {user}, once, within {}", time::span(life.as_secs())));
    Ok(())
}
