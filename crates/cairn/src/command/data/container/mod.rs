//! `cairn container`.

mod settings;
mod upkeep;

use super::{account::properties_text, each::Each, given, jobs::Jobs, listing, locks, session};
use crate::{
    arguments::{ContainerAction, ContainerCommand, ListArgs},
    failure::{Exit, usage},
    output::{Output, printable, size, time},
};
use client::Client;
use model::{
    AccountName, Container, ContainerLock, ContainerName, Frozen, PolicyName, Properties,
    Versioning,
};
use serde::Serialize;

/// A container that is gone.
#[derive(Serialize)]
struct Deleted<'a> {
    account: &'a str,
    container: &'a str,
    deleted: bool,
}

/// A container as machines see it.
#[derive(Serialize)]
struct View<'a> {
    id: String,
    account: &'a str,
    container: &'a str,
    /// Null: the cluster's default.
    policy: Option<&'a PolicyName>,
    /// `disabled`, `suspended`, `unlimited` or a number of versions, as text.
    versioning: String,
    /// Whether no more versions are added to those that are kept; `versioning` is `unlimited` then.
    paused: bool,
    /// The number of `versioning`, if each write removes the versions beyond it.
    keep_newest: Option<u32>,
    /// Null: object lock is off.
    lock: Option<ContainerLock>,
    quota: Option<u64>,
    /// Bytes in the parts of open uploads. The quota counts them.
    uploading: u64,
    objects: u64,
    bytes: u64,
    live_objects: u64,
    live_bytes: u64,
    /// `no`, `snapshot` (until one that is being taken is done) or `yes`: it takes no writes.
    frozen: &'static str,
    /// The id of the container that it is the snapshot of.
    snapshot_of: Option<String>,
    created: u64,
    modified: u64,
    properties: &'a Properties,
    /// Null: it has neither lifecycle rules nor notifications.
    jobs: Option<Jobs>,
}

pub async fn run(command: ContainerCommand, output: Output) -> anyhow::Result<Exit> {
    let ContainerCommand { place, mut action } = command;
    let (client, mut account) = session::open_in(&place, output).await?;
    if place.cid {
        match action {
            ContainerAction::Create { .. } => {
                return Err(usage!("a container is created by its name, not by an id"));
            }
            ContainerAction::List(_) => {
                return Err(usage!("--cid goes with commands about containers: list names none"));
            }
            _ => {}
        }
        account = session::names_of(&client, &account, action.containers_mut()).await?;
    }
    match action {
        ContainerAction::Create { containers, settings, properties } => {
            return settings::create(&client, &account, &containers, settings, &properties, output)
                .await;
        }
        ContainerAction::Show { container } => {
            let name = given::container(&container)?;
            if let Err(error) = show(&client, &account, &name, output).await {
                return Err(session::naming(error, &client, &account, &container).await);
            }
        }
        ContainerAction::List(args) => list(&client, &account, &args, output).await?,
        ContainerAction::Delete { containers } => {
            let names = given::all(&containers, given::container)?;
            let mut each = Each::of(output, names.len());
            for (container, given) in names.iter().zip(&containers) {
                each.take(match client.delete_container(&account, container).await {
                    Err(error) => {
                        Err(session::naming(error.into(), &client, &account, given).await)
                    }
                    Ok(()) => {
                        let (account, container) = (account.as_str(), container.as_str());
                        let done = Deleted { account, container, deleted: true };
                        let text =
                            |d: &Deleted| format!("deleted container {}", printable(d.container));
                        output.show(&done, text).map_err(Into::into)
                    }
                })?;
            }
            return Ok(each.exit());
        }
        ContainerAction::Flush { .. }
        | ContainerAction::Purge { .. }
        | ContainerAction::Refresh { .. }
        | ContainerAction::Touch { .. }
        | ContainerAction::Snapshot(_) => {
            return upkeep::run(&client, &account, action, output).await;
        }
        ContainerAction::Set(args) => {
            let container = args.container.clone();
            if let Err(error) = settings::set(&client, &account, args, output).await {
                return Err(session::naming(error, &client, &account, &container).await);
            }
        }
        ContainerAction::Unset(args) => {
            let container = args.container.clone();
            if let Err(error) = settings::unset(&client, &account, args, output).await {
                return Err(session::naming(error, &client, &account, &container).await);
            }
        }
    }
    Ok(Exit::Ok)
}

async fn show(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) -> anyhow::Result<()> {
    let found = client.show_container(account, container).await?;
    let jobs = Jobs::of_container(client, &found).await?;
    Ok(output.show(&View::of(&found, jobs), View::text)?)
}

async fn list(
    client: &Client,
    account: &AccountName,
    args: &ListArgs,
    output: Output,
) -> anyhow::Result<()> {
    let mut wanted = listing::Wanted::new(args)?;
    let mut first = true;
    while let Some((limit, next)) = wanted.next_page() {
        let mut page = client
            .list_containers(account)
            .prefix(&wanted.prefix)
            .delimiter(&wanted.delimiter)
            .marker(&wanted.marker)
            .end_marker(&wanted.end_marker)
            .reverse(wanted.reverse)
            .limit(limit);
        if let Some(next) = next {
            page = page.resume(next);
        }
        let page = wanted.take(page.await?);
        listing::show(
            output,
            &page,
            &[">OBJECTS", ">BYTES", "MODIFIED", "NAME"],
            first,
            |entry| {
                vec![
                    entry.objects.to_string(),
                    size::human(entry.bytes),
                    time::rfc3339(entry.modified),
                    entry.name.to_string(),
                ]
            },
            |entry| serde_json::json!(entry),
        )?;
        first = false;
    }
    Ok(())
}

impl<'a> View<'a> {
    fn of(container: &'a Container, jobs: Option<Jobs>) -> Self {
        Self {
            id: container.id.to_string(),
            account: container.account.as_str(),
            container: container.name.as_str(),
            policy: container.policy.as_ref(),
            versioning: given::versioning_text(container.versioning),
            paused: container.versioning == Versioning::Paused,
            keep_newest: match container.versioning {
                Versioning::Newest(versions) => Some(versions),
                _ => None,
            },
            lock: container.lock,
            quota: container.quota,
            uploading: container.uploading,
            objects: container.objects,
            bytes: container.bytes,
            live_objects: container.live_objects,
            live_bytes: container.live_bytes,
            frozen: match container.frozen {
                Frozen::No => "no",
                Frozen::Lease { .. } => "snapshot",
                Frozen::Forever => "yes",
            },
            snapshot_of: container.snapshot_of.map(|id| id.to_string()),
            created: container.created,
            modified: container.modified,
            properties: &container.properties,
            jobs,
        }
    }

    fn text(&self) -> String {
        let policy = self.policy.map_or("(the cluster's default)", PolicyName::as_str);
        let quota = self.quota.map_or("none".to_owned(), size::human);
        let versioning = match self.keep_newest {
            Some(versions) => format!("the newest {versions}"),
            None if self.paused => "paused".to_owned(),
            None => self.versioning.clone(),
        };
        let uploading = match self.uploading {
            0 => String::new(),
            bytes => format!("uploading   {} in open uploads\n", size::human(bytes)),
        };
        let lock = self.lock.map_or("off".to_owned(), locks::container_text);
        format!(
            "container   {}\naccount     {}\nid          {}\npolicy      {policy}\n\
             versioning  {versioning}\nlock        {lock}\nquota       {quota}\n\
             frozen      {}\nobjects     {}\n\
             bytes       {} ({})\nlive        {} ({})\n{uploading}\
             created     {}\nmodified    {}\n{}{}",
            printable(self.container),
            printable(self.account),
            self.id,
            self.frozen,
            self.objects,
            self.bytes,
            size::human(self.bytes),
            size::count(self.live_objects, "object"),
            size::human(self.live_bytes),
            time::rfc3339(self.created),
            time::rfc3339(self.modified),
            self.jobs.as_ref().map(Jobs::text).unwrap_or_default(),
            properties_text(self.properties),
        )
    }
}
