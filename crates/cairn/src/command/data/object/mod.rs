//! `cairn object`.

mod change_policy;
mod delete;
mod exclude;
mod explain;
pub(super) mod get;
mod head;
mod link;
pub(super) mod list;
mod locate;
mod lock;
mod maintenance;
mod make_current;
mod perfdata;
pub(super) mod put;
mod repair;
mod s3_ids;
mod set;
mod sink;
mod source;
pub(super) mod tree;
mod truncate;
mod version_id;
pub(super) mod view;

pub use exclude::Exclusions;
pub use tree::markers::is_directory as is_directory_marker;

use crate::{
    arguments::{DeleteArgs, ObjectAction, ObjectArgs, ObjectBatchArgs, ObjectCommand},
    command::common::{encryption, input, missing, session, unworkable::NewBucket},
    failure::{Exit, usage},
    output::{Output, printable},
};
use client::Client;
use gateway::resolve::{self, IndirectKind, LogicalObject, ResolveError};
use model::{AccountName, ContainerName, ErrorKind, Object, ObjectName, Subject, Version};
use s3_ids::S3Ids;
use std::{ffi::OsStr, time::Duration};
use view::ObjectView;

/// The client, account and output that the object commands share.
pub(super) struct ObjectContext {
    pub(super) client: Client,
    pub(super) account: AccountName,
    pub(super) output: Output,
}

pub async fn run(command: ObjectCommand, output: Output) -> anyhow::Result<Exit> {
    let ObjectCommand { scope, content, mut action } = command;
    if let Some(option) = action.option_requiring_recursive() {
        return Err(usage!("{option} requires -r, which transfers a whole directory"));
    }
    let by_id = scope.cid;
    let (mut client, mut account) = session::open_with_account(&scope, output).await?;
    let has_to_account = matches!(&action, ObjectAction::Link(args) if args.to_account.is_some());
    if scope.account.is_none() && !has_to_account {
        client = client.with_unique_bucket_names();
    }
    if by_id {
        if let ObjectAction::Link(args) = &mut action {
            if args.to_account.is_some() {
                return Err(usage!(
                    "with --cid, the ID of TO_CONTAINER already determines its account"
                ));
            }
            let to = std::slice::from_mut(&mut args.to_container);
            let to_account = session::resolve_container_ids(&client, &account, to).await?;
            args.to_account = Some(to_account.as_str().into());
        }
        let ids = std::slice::from_mut(action.container_mut());
        account = session::resolve_container_ids(&client, &account, ids).await?;
    }
    let context = ObjectContext { client, account, output };
    if content && action.typed_version().is_some() {
        return Err(usage!("a content ID already identifies a version: leave out --version"));
    }
    version_id::resolve(&context, &mut action).await?;
    let container = action.container_mut().clone();
    if content && let Err(error) = context.resolve_content_id(&mut action).await {
        return Err(context.name_missing_container(error, &container).await);
    }
    let new_bucket = context.new_bucket(&action, scope.account.is_some()).await?;
    let result = match action {
        ObjectAction::Put(args) if args.tree.recursive => tree::up(&context, args).await,
        ObjectAction::Get(args) if args.tree.recursive => tree::down(&context, args).await,
        ObjectAction::Put(args) => put::run(&context, args).await,
        ObjectAction::Get(args) => get::run(&context, args).await,
        ObjectAction::Show(args) => context.show(&args).await,
        ObjectAction::Head { object, trust_level } => {
            return head::run(&context, &object, trust_level).await;
        }
        ObjectAction::List(args) => list::run(&context, &args).await,
        ObjectAction::MakeCurrent { object, until } => {
            make_current::run(&context, &object, until.as_deref()).await
        }
        ObjectAction::ChangePolicy { object, policy, wait } => {
            change_policy::run(&context, &object, policy, wait).await
        }
        ObjectAction::Lock(args) => lock::lock(&context, args).await,
        ObjectAction::Unlock(args) => lock::unlock(&context, args).await,
        ObjectAction::Truncate { object, size } => truncate::run(&context, &object, size.0).await,
        ObjectAction::Link(args) => link::run(&context, args).await,
        ObjectAction::Drain { args, yes } => {
            return maintenance::discard_data(&context, &args, yes).await;
        }
        ObjectAction::Touch(args) => return maintenance::touch(&context, &args).await,
        ObjectAction::Purge { container, object, keep } => {
            maintenance::purge(&context, &container, &object, keep).await
        }
        ObjectAction::Locate(args) => locate::run(&context, &args).await,
        ObjectAction::Explain(args) => explain::run(&context, &args).await,
        ObjectAction::Repair { object, wait, no_wait } => {
            let wait = if no_wait { Duration::ZERO } else { wait.0 };
            repair::run(&context, &object, wait).await
        }
        ObjectAction::Delete(args) => match delete::run(&context, &args).await {
            Ok(exit) => return Ok(exit),
            Err(error) => Err(error),
        },
        ObjectAction::Set { object, mime_type, delete_at, change } => {
            set::set(&context, &object, mime_type.as_deref(), delete_at.as_deref(), &change).await
        }
        ObjectAction::Unset { object, delete_at, unset } => {
            set::unset(&context, &object, delete_at, &unset).await
        }
    };
    if let Some(bucket) = new_bucket {
        bucket.note_if_created(&context.client, output).await;
    }
    match result {
        Ok(()) => Ok(Exit::Ok),
        Err(error) => Err(context.name_missing_container(error, &container).await),
    }
}

/// Validates the names of a container and an object.
fn parse_names(args: &ObjectArgs) -> anyhow::Result<(ContainerName, ObjectName)> {
    Ok((input::container(&args.container)?, input::object(&args.object)?))
}

impl ObjectContext {
    async fn name_missing_container(
        &self,
        error: anyhow::Error,
        container: &OsStr,
    ) -> anyhow::Error {
        missing::name_container(error, &self.client, &self.account, container).await
    }

    /// The bucket that `--create-bucket` would create. Unless its account was named, no other account may have its name.
    async fn new_bucket(
        &self,
        action: &ObjectAction,
        is_account_named: bool,
    ) -> anyhow::Result<Option<NewBucket>> {
        let (to_account, name) = match action {
            ObjectAction::Put(args) if args.create_bucket => (None, &args.container),
            ObjectAction::Link(args) if args.create_bucket => {
                (args.to_account.as_deref(), &args.to_container)
            }
            _ => return Ok(None),
        };
        let account = to_account.map_or(Ok(self.account.clone()), input::account)?;
        let name = input::container(name)?;
        let bucket = NewBucket::if_missing(&self.client, account.clone(), name.clone()).await;
        if bucket.is_some() && !is_account_named && to_account.is_none() {
            missing::check_name_is_free(&self.client, &account, &name).await?;
        }
        Ok(bucket)
    }

    /// Fails if a bucket is known to be missing. A key may lack the right to ask, and still upload.
    async fn require_container(&self, container: &ContainerName) -> anyhow::Result<()> {
        match self.client.show_container(&self.account, container).await {
            Err(error @ client::Error::NoSuchContainer(_)) => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Fetches the metadata of the given version of an object, or of its current version.
    async fn fetch_metadata(
        &self,
        container: &ContainerName,
        object: &ObjectName,
        version: Option<Version>,
    ) -> Result<Object, client::Error> {
        let show = self.client.show_object(&self.account, container, object);
        match version {
            Some(version) => show.version(version).await,
            None => show.await,
        }
    }

    /// For a manifest or a symlink, returns its kind and whether the objects that hold its data are readable, by
    /// reading one byte of each. Returns `None` for any other object.
    async fn probe(
        &self,
        args: &ObjectArgs,
    ) -> anyhow::Result<Option<(IndirectKind, Result<(), ResolveError>)>> {
        let (container, object) = parse_names(args)?;
        let version = args.version.map(Version);
        let current = self.fetch_metadata(&container, &object, version).await?;
        let Some(kind) = IndirectKind::of(&current.entry, &current.properties) else {
            return Ok(None);
        };
        let names = (&self.account, &container, &object);
        let probe_result = match LogicalObject::find(&self.client, names, version, true).await {
            Ok(logical_object) => logical_object.probe().await,
            Err(error) => Err(error),
        };
        Ok(Some((kind, probe_result)))
    }

    async fn show(&self, args: &ObjectArgs) -> anyhow::Result<()> {
        let (container, object) = parse_names(args)?;
        let mut current =
            self.fetch_metadata(&container, &object, args.version.map(Version)).await?;
        let kind = IndirectKind::of(&current.entry, &current.properties);
        let (entry, mut etag) = resolve::logical_entry(&current.entry);
        current.entry = entry;
        current.entry.tags = Some(current.description.tags.clone());
        if kind.is_some() {
            let names = (&self.account, &container, &object);
            match LogicalObject::find(&self.client, names, args.version.map(Version), false).await {
                Ok(logical_object) => {
                    current.entry.size = logical_object.size.unwrap_or(current.entry.size);
                    etag = logical_object.etag;
                }
                Err(error) => {
                    self.output.note(&format!("note: the object cannot be read: {error}"))
                }
            }
        }
        let kms_key = encryption::kms_key_of(&self.client, &current).await.ok().flatten();
        let ids = S3Ids::fetch(self, &container, std::iter::once(&current.entry)).await;
        let view = ObjectView::of(&self.account, &container, &current, ids.of(&current.entry))
            .with_resolved_etag(kind, etag)
            .with_kms_key(kms_key);
        Ok(self.output.show(&view, ObjectView::text)?)
    }

    /// Rejects changing the bytes of an object whose data is in other objects.
    async fn require_own_data(
        &self,
        container: &ContainerName,
        object: &ObjectName,
        version: Option<Version>,
    ) -> anyhow::Result<()> {
        // Ignore errors: the caller's own operation creates a missing object, or reports the error.
        let Ok(current) = self.fetch_metadata(container, object, version).await else {
            return Ok(());
        };
        let name = printable(object.as_str());
        let message = match IndirectKind::of(&current.entry, &current.properties) {
            None => return Ok(()),
            Some(IndirectKind::SymbolicLink) => {
                format!("{name} is a symbolic link: pass the object that it points to")
            }
            Some(kind) => format!(
                "{name} is a {kind}: its data is in other objects. Download it with `cairn \
                 object get BUCKET OBJECT`, upload it again with `cairn object put BUCKET OBJECT FILE`, and change that"
            ),
        };
        Err(model::Error::new(ErrorKind::Conflict, Subject::Object, message).into())
    }

    /// Reports how an object was changed; with `--json`, prints the updated object.
    async fn report_change(&self, args: &ObjectArgs, text: String) -> anyhow::Result<()> {
        if self.output.json {
            return self.show(args).await;
        }
        Ok(self.output.show(&(), |()| text)?)
    }

    /// Resolves a content id to an object and version.
    async fn resolve_content_id(&self, action: &mut ObjectAction) -> anyhow::Result<()> {
        let container = input::container(action.container_mut())?;
        let Some((object, version)) = action.object_mut() else {
            return Err(match action {
                ObjectAction::Delete(DeleteArgs { objects, .. })
                | ObjectAction::Drain { args: ObjectBatchArgs { objects, .. }, .. }
                | ObjectAction::Touch(ObjectBatchArgs { objects, .. }) => {
                    usage!("--content applies to one object, not to {}", objects.len())
                }
                ObjectAction::Purge { .. } => usage!(
                    "a content ID identifies one version, but a purge applies to all \
                     versions of an object: pass the object's name"
                ),
                _ => usage!("--content applies only to commands on one existing object"),
            });
        };
        let id = input::content_id(input::text(object, "the content ID")?)?;
        let (name, resolved_version) =
            self.client.resolve_content(&self.account, &container, &id).await?;
        *object = name.as_str().into();
        // Pin the version, because the object may have a newer one.
        *version = Some(resolved_version.0);
        Ok(())
    }
}
