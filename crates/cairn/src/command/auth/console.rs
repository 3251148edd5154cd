//! `cairn console`.

use crate::{
    arguments::ConsoleCommand,
    command::common::session,
    config::{DEFAULT_CONSOLE, TimeSpan, base_url},
    credentials::{LOGIN_URL_LIFETIME, NO_CONSOLE, console_login_url},
    output::{Output, printable},
};
use serde_json::json;

pub async fn run(command: ConsoleCommand, output: Output) -> anyhow::Result<()> {
    let ConsoleCommand { url, user, lifetime, access } = command;
    let url = url.as_deref().map(base_url).transpose()?;
    let client = session::open(&access, output).await?;
    let credentials = session::credentials(&access)?;
    let url = match (url, credentials.console_url()) {
        (Some(url), _) => url,
        (None, Some(NO_CONSOLE)) => anyhow::bail!(
            "the server has started without the console, because its port was busy: start the \
             server with another --console-listen, or name a console with --url"
        ),
        (None, Some(saved)) => base_url(saved)?,
        (None, None) => format!("http://{DEFAULT_CONSOLE}"),
    };
    let user = user.unwrap_or_else(|| credentials.user().clone());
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
