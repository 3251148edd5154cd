//! `cairn object set` and `cairn object unset`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::{ObjectArgs, SetPropertiesArgs, UnsetPropertiesArgs},
    command::common::{input, session, swift_properties, timestamp},
    failure::usage,
    output::{printable, time},
};
use client::Error;
use model::{Condition, ContainerName, DescriptionChanges, Object, Properties, Rules, Version};

/// Changes of an object. The gateway's internal properties are preserved.
#[derive(Default)]
struct MetadataChanges {
    mime_type: Option<String>,
    delete_at: Option<Option<u64>>,
    /// Whether all properties are removed before others are set.
    clear: bool,
    remove: Vec<String>,
    set: Properties,
}

pub async fn set(
    context: &ObjectContext,
    args: &ObjectArgs,
    mime_type: Option<&str>,
    delete_at: Option<&str>,
    change: &SetPropertiesArgs,
) -> anyhow::Result<()> {
    let delete_at_time = match delete_at {
        Some(at) => Some(Some(timestamp::parse_future(
            at,
            session::now(&context.client).await?,
            context.output,
        )?)),
        None => None,
    };
    let changes = MetadataChanges {
        mime_type: mime_type.map(input::mime_type).transpose()?,
        delete_at: delete_at_time,
        clear: change.replace,
        remove: Vec::new(),
        set: input::properties(&change.properties)?,
    };
    if changes.set.is_empty() && !change.replace && mime_type.or(delete_at).is_none() {
        return Err(usage!(
            "nothing to set: pass --property KEY=VALUE, --mime-type or --delete-at"
        ));
    }
    change_object(context, args, changes).await
}

pub async fn unset(
    context: &ObjectContext,
    args: &ObjectArgs,
    delete_at: bool,
    removal: &UnsetPropertiesArgs,
) -> anyhow::Result<()> {
    let changes = MetadataChanges {
        delete_at: delete_at.then_some(None),
        clear: removal.all_properties,
        remove: input::keys(&removal.properties)?,
        ..MetadataChanges::default()
    };
    if changes.remove.is_empty() && !removal.all_properties && !delete_at {
        return Err(usage!("nothing to remove: pass --property KEY or --delete-at"));
    }
    change_object(context, args, changes).await
}

async fn change_object(
    context: &ObjectContext,
    args: &ObjectArgs,
    changes: MetadataChanges,
) -> anyhow::Result<()> {
    let (container, object) = parse_names(args)?;
    let version = args.version.map(Version);
    let mut last_tried_version = None;
    loop {
        let existing = context.fetch_metadata(&container, &object, version).await?;
        let is_new_version =
            last_tried_version.replace(existing.entry.version) != Some(existing.entry.version);
        let is_pinned = existing.entry.current_since.or(existing.entry.current_until).is_some();
        let result = match swift_properties::pointed_version(&existing.entry) {
            Some(current) => {
                change_pointer(context, &container, &existing, current, &changes).await
            }
            None if version.is_none() && is_pinned => {
                change_pinned(context, &container, &existing, &changes).await
            }
            None => update(context, &container, &existing, &changes, changes.delete_at).await,
        };
        match result {
            // The object was overwritten concurrently, so retry.
            Err(Error::NoSuchObject(_) | Error::Precondition(_))
                if version.is_none() && is_new_version => {}
            result => {
                result?;
                let mut text = format!("changed {}", printable(object.as_str()));
                if let Some(Some(at)) = changes.delete_at {
                    text += &format!("\n  expires at {}", time::rfc3339_from_seconds(at));
                }
                return context.report_change(args, text).await;
            }
        }
    }
}

/// Changes an object whose current version was selected with `make-current`, or is current only until some time. A new
/// expiry then ends the version's time as the current one, and does not delete the version.
async fn change_pinned(
    context: &ObjectContext,
    container: &ContainerName,
    existing: &Object,
    changes: &MetadataChanges,
) -> Result<(), Error> {
    // Clear the version's own expiry, which would override the new one.
    let own_expiry = changes.delete_at.and(existing.entry.delete_at).map(|_| None);
    update(context, container, existing, changes, own_expiry).await?;
    let Some(until) = changes.delete_at else { return Ok(()) };
    let client = context.client.with_rules(Rules::Swift);
    let unchanged = DescriptionChanges::default();
    let describe =
        client.set_object_metadata(&context.account, container, &existing.entry.name, unchanged);
    describe.delete_at(until).condition(Condition::Version(existing.entry.version)).await.map(drop)
}

/// Changes an object through a pointer version, with which gateways of release 0.1 selected the current version. Both
/// are updated: readers see the referenced version's metadata, while listings and expiry use the pointer's.
async fn change_pointer(
    context: &ObjectContext,
    container: &ContainerName,
    pointer: &Object,
    current: Version,
    changes: &MetadataChanges,
) -> Result<(), Error> {
    let current = context.fetch_metadata(container, &pointer.entry.name, Some(current)).await;
    match (update(context, container, pointer, changes, changes.delete_at).await, current) {
        (Ok(()), Ok(current)) => update(context, container, &current, changes, None).await,
        (Ok(()), Err(Error::NoSuchObject(_))) => Ok(()),
        // A pointer that is the newest version cannot be updated: the first change of its object removes it.
        (Err(Error::NoSuchObject(_)), Ok(current)) if pointer.entry.latest => {
            change_pinned(context, container, &current, changes).await
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
    }
}

async fn update(
    context: &ObjectContext,
    container: &ContainerName,
    existing: &Object,
    changes: &MetadataChanges,
    delete_at: Option<Option<u64>>,
) -> Result<(), Error> {
    let Object { entry, properties, .. } = existing;
    let MetadataChanges { mime_type, clear, remove, set, .. } = changes;
    let cleared = swift_properties::user_keys(properties).filter(|_| *clear);
    let removed: Vec<_> = cleared.chain(remove.iter().cloned()).collect();
    if removed.is_empty() && set.is_empty() && mime_type.is_none() && delete_at.is_none() {
        // An update without changes would still change the modification time.
        return Ok(());
    }
    let update = context.client.update_object(&context.account, container, &entry.name);
    let mut update = update.version(entry.version).set_all(set.clone());
    if let Some(mime_type) = mime_type {
        update =
            update.mime_type(swift_properties::replace_media_type(&entry.mime_type, mime_type));
    }
    if let Some(at) = delete_at {
        update = update.delete_at(at);
    }
    removed.into_iter().fold(update, |update, key| update.remove(key)).await
}
