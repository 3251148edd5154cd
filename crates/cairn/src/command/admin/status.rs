//! `cairn status`: the reports of `cairn cluster status` and `cairn cluster health` in a few lines.

use crate::{
    arguments::{AccountArgs, ConnectionArgs, StatusCommand},
    command::common::{readiness, session},
    daemon::external_secret,
    failure::Exit,
    output::{
        Output, Render,
        words::{format_bytes, format_count},
    },
};
use client::{Client, Credentials};
use diagnosis::{Note, State};
use model::AccountName;
use operate::tasks::{
    Task, TaskContext,
    status::{GetStatus, StoreStatus, Stored},
};
use serde::Serialize;
use std::path::PathBuf;

/// The status for an operator or a viewer.
#[derive(Serialize)]
struct StatusView {
    #[serde(flatten)]
    store: StoreStatus,
    /// Null unless a server has noted the address in the credentials file.
    s3: Option<String>,
    /// Null unless the credentials are those in a server's data directory.
    secret_file: Option<PathBuf>,
}

/// The status for a user who may not check the disks.
#[derive(Serialize)]
struct AccountStatus {
    /// Always `unknown`.
    state: &'static str,
    account: AccountName,
    /// Null if the user may not see the account.
    stored: Option<Stored>,
}

pub async fn run(command: StatusCommand, output: Output) -> anyhow::Result<Exit> {
    match Box::pin(show(&command.access, output)).await {
        Err(error) => Err(readiness::explain_outage(error, &command.access).await),
        exit => exit,
    }
}

async fn show(access: &ConnectionArgs, output: Output) -> anyhow::Result<Exit> {
    let scope = AccountArgs { access: access.clone(), account: None, cid: false };
    let (client, account) = session::open_with_account(&scope, output).await?;
    if !session::sees_cluster(&client) {
        output.show(&AccountStatus::fetch(&client, account).await, AccountStatus::text)?;
        return Ok(Exit::Denied);
    }
    let command_options = if output.json { String::new() } else { session::options(access) };
    let status = StatusView {
        store: GetStatus { command_options }.run(&TaskContext::log_in(client).await?).await?,
        s3: session::credentials(access)?.s3_url().map(str::to_owned),
        secret_file: secret_file(access),
    };
    output.show(&status, StatusView::text)?;
    Ok(match status.store.state {
        State::Healthy | State::Attention => Exit::Ok,
        State::Degraded | State::Critical => Exit::Failure,
    })
}

impl StatusView {
    fn text(&self) -> String {
        let store = &self.store;
        let mut text = line("status", store.state.text());
        let is_working = matches!(store.state, State::Healthy | State::Attention);
        match store.brief.safety.as_ref().filter(|_| is_working) {
            Some(safety) if store.is_from_last_scan => {
                let checked = format!("as of the last check, {}", safety.text);
                text += &note_lines(&Note { text: checked, ..safety.clone() });
            }
            Some(safety) => text += &note_lines(safety),
            None => text += &line("safety", &store.verdict),
        }
        text.extend(store.brief.notices.iter().chain(&store.problems).map(note_lines));
        text.extend(store.brief.repairs.as_ref().map(note_lines));
        text.extend(store.stored.as_ref().map(stored_line));
        if store.saved_by_compression > 0 || store.compression_off {
            let saved = format_bytes(store.saved_by_compression);
            let setting = if store.compression_off { ", which is off for new data" } else { "" };
            text += &line("saved", &format!("{saved} by compression{setting}"));
        }
        let (free, capacity) = (format_bytes(store.free), format_bytes(store.capacity));
        let disks = format_count(store.disks as u64, "disk");
        text += &line("free", &format!("{free} of {capacity} on {disks}"));
        text.extend(self.s3.as_ref().map(|url| line("s3", url)));
        if !store.problems.contains(&store.brief.backup) {
            text += &note_lines(&store.brief.backup);
        }
        text.extend(store.brief.system_disk.as_ref().map(note_lines));
        if let Some(shares) = &store.brief.secret {
            text += &note_lines(shares);
        } else if let Some(file) = &self.secret_file {
            let advice = format!("keep a copy of {} on another machine", file.display());
            text += &line("secret", &advice);
        }
        if store.state != State::Healthy {
            text += &line("details", "`cairn cluster health` and `cairn cluster status`");
        }
        text
    }
}

impl AccountStatus {
    async fn fetch(client: &Client, name: AccountName) -> Self {
        let stored = client.show_account(&name).await.ok().map(|account| Stored {
            buckets: account.containers,
            objects: account.live_objects,
            bytes: account.bytes,
        });
        Self { state: "unknown", account: name, stored }
    }

    fn text(&self) -> String {
        let mut text =
            line("status", "the store responds; only an operator or a viewer can check its disks");
        text += &line("account", self.account.as_str());
        text.extend(self.stored.as_ref().map(stored_line));
        text
    }
}

fn stored_line(stored: &Stored) -> String {
    let objects = format_count(stored.objects, "object");
    let buckets = format_count(stored.buckets, "bucket");
    line("stored", &format!("{}: {objects} in {buckets}", format_bytes(stored.bytes)))
}

/// The secret of the server in whose data directory the credentials are. Cairn cannot know whether a copy exists.
fn secret_file(access: &ConnectionArgs) -> Option<PathBuf> {
    let credentials = access.credentials.clone().or_else(Credentials::default_file)?;
    let data = credentials.parent()?;
    external_secret(data)
        .or_else(|| Some(data.join("secret")).filter(|file| crate::secret::exists(file)))
}

fn line(heading: &'static str, text: &str) -> String {
    note_lines(&Note::new(heading, text.to_owned(), None))
}

fn note_lines(note: &Note) -> String {
    std::slice::from_ref(note).render()
}
