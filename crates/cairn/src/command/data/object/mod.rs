//! `cairn object`.

mod change;
mod current;
mod delete;
mod explain;
mod get;
mod head;
mod link;
mod list;
mod locate;
mod lock;
mod perfdata;
mod put;
mod repair;
mod sink;
mod source;
mod tree;
mod truncate;
mod upkeep;
mod view;

use super::{given, session};
use crate::{
    arguments::{DeleteArgs, ObjectAction, ObjectArgs, ObjectCommand, SeveralArgs},
    failure::{Exit, usage},
    output::{Output, printable},
};
use client::Client;
use gateway::whole::{self, Kind, Unreadable, Whole};
use model::{AccountName, ContainerName, ErrorKind, Object, ObjectName, Subject, Version};
use std::{ffi::OsStr, time::Duration};
use view::View;

/// The store, and the account to work in.
struct Place {
    client: Client,
    account: AccountName,
    output: Output,
}

pub async fn run(command: ObjectCommand, output: Output) -> anyhow::Result<Exit> {
    let ObjectCommand { place, content, mut action } = command;
    if let Some(option) = action.misplaced() {
        return Err(usage!("{option} goes with -r, which stores or saves a whole directory"));
    }
    let by_id = place.cid;
    let (client, mut account) = session::open_in(&place, output).await?;
    if by_id {
        if let ObjectAction::Link(args) = &mut action {
            if args.to_account.is_some() {
                return Err(usage!("with --cid the id of TO_CONTAINER says its account"));
            }
            let to = std::slice::from_mut(&mut args.to_container);
            let to_account = session::names_of(&client, &account, to).await?;
            args.to_account = Some(to_account.as_str().into());
        }
        let ids = std::slice::from_mut(action.container_mut());
        account = session::names_of(&client, &account, ids).await?;
    }
    let place = Place { client, account, output };
    if content {
        place.name_by_content(&mut action).await?;
    }
    let container = action.container_mut().clone();
    let done = match action {
        ObjectAction::Put(args) if args.tree.recursive => tree::up(&place, args).await,
        ObjectAction::Get(args) if args.tree.recursive => tree::down(&place, args).await,
        ObjectAction::Put(args) => put::run(&place, args).await,
        ObjectAction::Get(args) => get::run(&place, args).await,
        ObjectAction::Show(args) => place.show(&args).await,
        ObjectAction::Head { object, trust_level } => {
            return head::run(&place, &object, trust_level).await;
        }
        ObjectAction::List(args) => list::run(&place, &args).await,
        ObjectAction::MakeCurrent { object, until } => {
            current::run(&place, &object, until.as_deref()).await
        }
        ObjectAction::Lock(args) => lock::lock(&place, args).await,
        ObjectAction::Unlock(args) => lock::unlock(&place, args).await,
        ObjectAction::Truncate { object, size } => truncate::run(&place, &object, size.0).await,
        ObjectAction::Link(args) => link::run(&place, args).await,
        ObjectAction::Drain(args) => return upkeep::drain(&place, &args).await,
        ObjectAction::Touch(args) => return upkeep::touch(&place, &args).await,
        ObjectAction::Purge { container, object, keep } => {
            upkeep::purge(&place, &container, &object, keep).await
        }
        ObjectAction::Locate(args) => locate::run(&place, &args).await,
        ObjectAction::Explain(args) => explain::run(&place, &args).await,
        ObjectAction::Repair { object, wait, no_wait } => {
            let wait = if no_wait { Duration::ZERO } else { wait.0 };
            repair::run(&place, &object, wait).await
        }
        ObjectAction::Delete(args) => match delete::run(&place, &args).await {
            Ok(exit) => return Ok(exit),
            Err(error) => Err(error),
        },
        ObjectAction::Set { object, mime_type, delete_at, change } => {
            change::set(&place, &object, mime_type.as_deref(), delete_at.as_deref(), &change).await
        }
        ObjectAction::Unset { object, delete_at, unset } => {
            change::unset(&place, &object, delete_at, &unset).await
        }
    };
    match done {
        Ok(()) => Ok(Exit::Ok),
        Err(error) => Err(place.naming(error, &container).await),
    }
}

/// The names of an object, checked.
fn names(args: &ObjectArgs) -> anyhow::Result<(ContainerName, ObjectName)> {
    Ok((given::container(&args.container)?, given::object(&args.object)?))
}

impl Place {
    async fn naming(&self, error: anyhow::Error, container: &OsStr) -> anyhow::Error {
        session::naming(error, &self.client, &self.account, container).await
    }

    /// A version of an object, or the current one.
    async fn look(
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

    /// The kind of an object that has its content in other objects, and whether these can be read:
    /// a byte of each is read. `None` for any other object.
    async fn probe(
        &self,
        args: &ObjectArgs,
    ) -> anyhow::Result<Option<(Kind, Result<(), Unreadable>)>> {
        let (container, object) = names(args)?;
        let version = args.version.map(Version);
        let shown = self.look(&container, &object, version).await?;
        let Some(kind) = Kind::of(&shown.entry, &shown.properties) else { return Ok(None) };
        let names = (&self.account, &container, &object);
        let probed = match Whole::find(&self.client, names, version, true).await {
            Ok(whole) => whole.probe().await,
            Err(error) => Err(error),
        };
        Ok(Some((kind, probed)))
    }

    async fn show(&self, args: &ObjectArgs) -> anyhow::Result<()> {
        let (container, object) = names(args)?;
        let mut shown = self.look(&container, &object, args.version.map(Version)).await?;
        let kind = Kind::of(&shown.entry, &shown.properties);
        let (entry, mut etag) = whole::listed(&shown.entry);
        shown.entry = entry;
        shown.entry.tags = Some(shown.description.tags.clone());
        if kind.is_some() {
            let names = (&self.account, &container, &object);
            match Whole::find(&self.client, names, args.version.map(Version), false).await {
                Ok(whole) => {
                    shown.entry.size = whole.size.unwrap_or(shown.entry.size);
                    etag = whole.etag;
                }
                Err(error) => self.output.note(&format!("note: it cannot be read: {error}")),
            }
        }
        let view = View::of(&self.account, &container, &shown).standing_for(kind, etag);
        Ok(self.output.show(&view, View::text)?)
    }

    /// Refuses to change the bytes of an object whose content is in others.
    async fn has_its_content(
        &self,
        container: &ContainerName,
        object: &ObjectName,
        version: Option<Version>,
    ) -> anyhow::Result<()> {
        // The command that follows creates a missing object, or reports it.
        let Ok(shown) = self.look(container, object, version).await else { return Ok(()) };
        let name = printable(object.as_str());
        let why = match Kind::of(&shown.entry, &shown.properties) {
            None => return Ok(()),
            Some(Kind::SymbolicLink) => {
                format!("{name} is a symbolic link: name the object that it leads to")
            }
            Some(kind) => format!(
                "{name} is a {kind}: its content is in other objects. Fetch it with `cairn object \
                 get`, store it anew with `cairn object put`, and change that"
            ),
        };
        Err(model::Error::new(ErrorKind::Conflict, Subject::Object, why).into())
    }

    /// Says how an object was changed; with `--json`, prints the object as it is now.
    async fn changed(&self, args: &ObjectArgs, text: String) -> anyhow::Result<()> {
        if self.output.json {
            return self.show(args).await;
        }
        Ok(self.output.show(&(), |()| text)?)
    }

    /// Finds out which object, in which version, has the content whose id was given.
    async fn name_by_content(&self, action: &mut ObjectAction) -> anyhow::Result<()> {
        let container = given::container(action.container_mut())?;
        let Some((object, version)) = action.object_mut() else {
            return Err(match action {
                ObjectAction::Delete(DeleteArgs { objects, .. })
                | ObjectAction::Drain(SeveralArgs { objects, .. })
                | ObjectAction::Touch(SeveralArgs { objects, .. }) => {
                    usage!("--content goes with one object, not with {}", objects.len())
                }
                ObjectAction::Purge { .. } => usage!(
                    "a content is of one version, and a purge is about all versions of an object: \
                     say its name"
                ),
                _ => usage!("--content goes with commands about one object that is there"),
            });
        };
        if version.is_some() {
            return Err(usage!("a content is of one version: leave --version out"));
        }
        let id = given::content_id(given::text(object, "the id of a content")?)?;
        let (name, found) = self.client.resolve_content(&self.account, &container, &id).await?;
        *object = name.as_str().into();
        // The command is about this content, even if the name has a newer one.
        *version = Some(found.0);
        Ok(())
    }
}
