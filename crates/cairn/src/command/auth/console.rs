//! `cairn console`.

use crate::{
    arguments::ConsoleCommand,
    command::common::session,
    config::{DEFAULT_CONSOLE, TimeSpan, base_url},
    credentials::{LOGIN_URL_LIFETIME, console_login_url},
    output::{Output, printable},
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
    let valid_for = lifetime.map_or(LOGIN_URL_LIFETIME, |span| span.0);
    let link = console_login_url(&client, &url, &user, valid_for).await?;
    output.show(&json!({ "link": link, "user": user, "seconds": valid_for.as_secs() }), |_| {
        link.clone()
    })?;
    let user = printable(&user.to_string());
    output.note(&format!(
        "this URL logs in as {user}; it is valid for one login within {}",
        TimeSpan(valid_for)
    ));
    Ok(())
}
