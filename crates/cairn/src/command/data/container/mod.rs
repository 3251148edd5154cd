//! `cairn bucket`.

mod du;
mod maintenance;
mod public;
mod rewind;
mod settings;

use super::account::properties_text;
use crate::{
    arguments::{ContainerAction, ContainerCommand, ListArgs},
    command::common::{
        batch::BatchResults,
        delete_markers::{MarkerCount, MarkerCounter},
        encryption::DefaultEncryption,
        input,
        jobs::JobTotals,
        listing, locks, missing, session,
    },
    failure::{Exit, usage},
    output::{Output, printable, time, words},
};
use client::Client;
use model::{
    AccountName, Container, ContainerLock, ContainerName, Frozen, PolicyName, Properties,
    Versioning,
};
use operate::tasks::{Task, TaskContext, buckets::DeleteBucket};
use public::Publicity;
use serde::Serialize;

/// A deleted container, for `--json`.
#[derive(Serialize)]
struct DeletedContainerView<'a> {
    account: &'a str,
    container: &'a str,
    deleted: bool,
}

/// A container, for `--json`.
#[derive(Serialize)]
struct ContainerView<'a> {
    id: String,
    account: &'a str,
    container: &'a str,
    /// Null: the cluster's default.
    policy: Option<&'a PolicyName>,
    /// `disabled`, `off`, `unlimited` or a number of versions, as text.
    versioning: String,
    /// Whether versioning is paused: existing versions stay, and no new ones are added. `versioning` is then
    /// `unlimited`.
    paused: bool,
    /// The limit in `versioning`, if each write deletes the versions beyond it.
    keep_newest: Option<u32>,
    /// Null: object lock is off.
    lock: Option<ContainerLock>,
    #[serde(skip_serializing_if = "Option::is_none")]
    encryption: Option<DefaultEncryption>,
    /// Null if the caller cannot read the settings.
    public: Option<Publicity>,
    quota: Option<u64>,
    /// Bytes in the parts of incomplete multipart uploads. The quota counts them.
    uploading: u64,
    objects: u64,
    bytes: u64,
    live_objects: u64,
    live_bytes: u64,
    /// Null if they were not counted.
    delete_markers: Option<MarkerCount>,
    /// Whether writes are rejected: `no`, `snapshot` (until a running snapshot finishes) or `yes`.
    frozen: &'static str,
    /// For a snapshot, the ID of its source container.
    snapshot_of: Option<String>,
    created: u64,
    modified: u64,
    properties: &'a Properties,
    /// Null if the container has neither lifecycle rules nor notifications.
    jobs: Option<JobTotals>,
}

pub async fn run(command: ContainerCommand, output: Output) -> anyhow::Result<Exit> {
    let ContainerCommand { scope, mut action } = command;
    let (mut client, mut account) = session::open_with_account(&scope, output).await?;
    if scope.cid {
        match action {
            ContainerAction::Create { .. } => {
                return Err(usage!("--cid does not apply to `create`: pass the bucket's name"));
            }
            ContainerAction::List(_) => {
                return Err(usage!("--cid does not apply to `list`"));
            }
            _ => {}
        }
        account =
            session::resolve_container_ids(&client, &account, action.containers_mut()).await?;
    }
    if scope.account.is_none() && !scope.cid {
        if !matches!(&action, ContainerAction::Snapshot(args) if args.to_account.is_some()) {
            client = client.with_unique_bucket_names();
        }
        let new_buckets = match &action {
            ContainerAction::Create { containers, .. } => containers.as_slice(),
            ContainerAction::Snapshot(args) if args.to_account.is_none() && !args.discard => {
                std::slice::from_ref(&args.to_container)
            }
            _ => &[],
        };
        for name in input::parse_all(new_buckets, input::container)? {
            missing::check_name_is_free(&client, &account, &name).await?;
        }
    }
    let only_bucket = match action.containers_mut() {
        [name] => Some(name.clone()),
        _ => None,
    };
    match (Box::pin(run_action(&client, &account, action, output)).await, only_bucket) {
        (Err(error), Some(name)) => {
            Err(missing::name_container(error, &client, &account, &name).await)
        }
        (result, _) => result,
    }
}

async fn run_action(
    client: &Client,
    account: &AccountName,
    action: ContainerAction,
    output: Output,
) -> anyhow::Result<Exit> {
    let cx = &TaskContext::log_in(client.clone()).await?;
    match action {
        ContainerAction::Create { containers, settings, properties } => {
            return settings::create(cx, account, &containers, settings, &properties, output).await;
        }
        ContainerAction::Show { container } => {
            let name = input::container(&container)?;
            show(client, account, &name, output).await?;
        }
        ContainerAction::List(args) => list(client, account, &args, output).await?,
        ContainerAction::Du { container, prefix } => {
            du::run(client, account, &container, &prefix.unwrap_or_default(), output).await?;
        }
        ContainerAction::Delete { containers } => {
            let names = input::parse_all(&containers, input::container)?;
            let mut batch = BatchResults::new(output, names.len());
            for (container, argument) in names.iter().zip(&containers) {
                let task =
                    DeleteBucket { account: Some(account.clone()), bucket: container.clone() };
                batch.record(match task.run(cx).await {
                    Err(error) => {
                        Err(missing::name_container(error, client, account, argument).await)
                    }
                    Ok(_) => {
                        let (account, container) = (account.as_str(), container.as_str());
                        let view = DeletedContainerView { account, container, deleted: true };
                        let text = |d: &DeletedContainerView| {
                            format!("deleted bucket {}", printable(d.container))
                        };
                        output.show(&view, text).map_err(Into::into)
                    }
                })?;
            }
            return Ok(batch.exit());
        }
        ContainerAction::Flush { .. }
        | ContainerAction::Purge { .. }
        | ContainerAction::Refresh { .. }
        | ContainerAction::Touch { .. }
        | ContainerAction::Snapshot(_) => {
            return maintenance::run(cx, account, action, output).await;
        }
        ContainerAction::Rewind(args) => return rewind::run(client, account, args, output).await,
        ContainerAction::Set(args) => settings::set(cx, account, args, output).await?,
        ContainerAction::Unset(args) => settings::unset(cx, account, args, output).await?,
    }
    Ok(Exit::Ok)
}

async fn show(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) -> anyhow::Result<()> {
    let details = client.show_container(account, container).await?;
    let jobs = JobTotals::fetch_for_container(client, &details).await?;
    let encryption = DefaultEncryption::fetch(client, &details).await;
    let mut view = ContainerView::of(&details, jobs, encryption);
    view.public = Publicity::fetch(client, &details).await;
    view.delete_markers = MarkerCounter::default().count(client, &details).await;
    Ok(output.show(&view, ContainerView::text)?)
}

pub(super) async fn list(
    client: &Client,
    account: &AccountName,
    args: &ListArgs,
    output: Output,
) -> anyhow::Result<()> {
    let mut pager = listing::ListingPager::new(args)?;
    let mut is_first_page = true;
    while let Some((limit, next)) = pager.next_page() {
        let mut page = client
            .list_containers(account)
            .prefix(&pager.prefix)
            .delimiter(&pager.delimiter)
            .marker(&pager.marker)
            .end_marker(&pager.end_marker)
            .reverse(pager.reverse)
            .limit(limit);
        if let Some(next) = next {
            page = page.resume(next);
        }
        let page = page.await?;
        let page = pager.advance(page);
        listing::show(
            output,
            &page,
            &[">VERSIONS", ">ALL VERSIONS' SIZE", "MODIFIED", "NAME"],
            is_first_page,
            |entry| {
                vec![
                    entry.objects.to_string(),
                    words::format_bytes(entry.bytes),
                    time::rfc3339(entry.modified),
                    entry.name.to_string(),
                ]
            },
            |entry| serde_json::json!(entry),
        )?;
        is_first_page = false;
    }
    super::stale_counts::warn(client, account, output).await;
    Ok(())
}

impl<'a> ContainerView<'a> {
    fn of(
        container: &'a Container,
        jobs: Option<JobTotals>,
        encryption: Option<DefaultEncryption>,
    ) -> Self {
        Self {
            id: container.id.to_string(),
            account: container.account.as_str(),
            container: container.name.as_str(),
            policy: container.policy.as_ref(),
            versioning: input::versioning_text(container.versioning),
            paused: container.versioning == Versioning::Paused,
            keep_newest: match container.versioning {
                Versioning::Newest(versions) => Some(versions),
                _ => None,
            },
            lock: container.lock,
            encryption,
            public: None,
            quota: container.byte_limit(),
            uploading: container.uploading,
            objects: container.objects,
            bytes: container.bytes,
            live_objects: container.live_objects,
            live_bytes: container.live_bytes,
            delete_markers: None,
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
        let quota = self.quota.map_or("none".to_owned(), words::format_bytes);
        let versioning = match self.keep_newest {
            Some(versions) => format!("the newest {versions}"),
            None if self.paused => "paused".to_owned(),
            None => self.versioning.clone(),
        };
        let uploading = match self.uploading {
            0 => String::new(),
            bytes => {
                format!(
                    "uploading   {} in incomplete multipart uploads\n",
                    words::format_bytes(bytes)
                )
            }
        };
        let markers = self.delete_markers.and_then(MarkerCount::text);
        let markers = markers.map(|text| format!("deleted     {text}\n")).unwrap_or_default();
        let lock = self.lock.map_or("off".to_owned(), locks::container_text);
        let encryption = self.encryption.as_ref().map(DefaultEncryption::text).unwrap_or_default();
        let unknown =
            || "public      unknown: see the bucket's settings in the console\n".to_owned();
        let public = self.public.as_ref().map_or_else(unknown, Publicity::text);
        format!(
            "bucket      {}\naccount     {}\nid          {}\npolicy      {policy}\n\
             versioning  {versioning}\nlock        {lock}\n{encryption}{public}quota       {quota}\n\
             frozen      {}\nobjects     {} in all versions\n\
             bytes       {} ({}) in all versions\nlive        {} ({}) current\n{markers}{uploading}\
             created     {}\nmodified    {}\n{}{}",
            printable(self.container),
            printable(self.account),
            self.id,
            self.frozen,
            self.objects,
            self.bytes,
            words::format_bytes(self.bytes),
            words::format_count(self.live_objects, "object"),
            words::format_bytes(self.live_bytes),
            time::rfc3339(self.created),
            time::rfc3339(self.modified),
            self.jobs.as_ref().map(JobTotals::text).unwrap_or_default(),
            properties_text(self.properties),
        )
    }
}
