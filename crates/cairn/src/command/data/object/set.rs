//! `cairn object set` and `cairn object unset`.

use super::{Place, names};
use crate::{
    arguments::{Change, ObjectArgs, Removal},
    command::{given, kept, session},
    failure::usage,
    output::printable,
};
use client::Error;
use model::{Condition, ContainerName, DescriptionChanges, Object, Properties, Rules, Version};

/// Changes of an object. Properties that a gateway keeps with it stay.
#[derive(Default)]
struct Changes {
    mime_type: Option<String>,
    delete_at: Option<Option<u64>>,
    /// Whether all properties are removed before others are set.
    clear: bool,
    remove: Vec<String>,
    set: Properties,
}

pub async fn set(
    place: &Place,
    args: &ObjectArgs,
    mime_type: Option<&str>,
    delete_at: Option<&str>,
    change: &Change,
) -> anyhow::Result<()> {
    let delete_at_time = match delete_at {
        Some(at) => Some(Some(given::time_to_come(at, session::now(&place.client).await?)?)),
        None => None,
    };
    let changes = Changes {
        mime_type: mime_type.map(given::mime_type).transpose()?,
        delete_at: delete_at_time,
        clear: change.replace,
        remove: Vec::new(),
        set: given::properties(&change.properties)?,
    };
    if changes.set.is_empty() && !change.replace && mime_type.or(delete_at).is_none() {
        return Err(usage!(
            "nothing is to be set: say --property KEY=VALUE, --mime-type or --delete-at"
        ));
    }
    change_object(place, args, changes).await
}

pub async fn unset(
    place: &Place,
    args: &ObjectArgs,
    delete_at: bool,
    removal: &Removal,
) -> anyhow::Result<()> {
    let changes = Changes {
        delete_at: delete_at.then_some(None),
        clear: removal.all_properties,
        remove: given::keys(&removal.properties)?,
        ..Changes::default()
    };
    if changes.remove.is_empty() && !removal.all_properties && !delete_at {
        return Err(usage!("nothing is to be removed: say --property KEY or --delete-at"));
    }
    change_object(place, args, changes).await
}

async fn change_object(place: &Place, args: &ObjectArgs, changes: Changes) -> anyhow::Result<()> {
    let (container, object) = names(args)?;
    let version = args.version.map(Version);
    let mut tried = None;
    loop {
        let shown = place.look(&container, &object, version).await?;
        let is_another = tried.replace(shown.entry.version) != Some(shown.entry.version);
        let is_chosen = shown.entry.current_since.or(shown.entry.current_until).is_some();
        let done = match kept::current(&shown.entry) {
            Some(current) => change_pointer(place, &container, &shown, current, &changes).await,
            None if version.is_none() && is_chosen => {
                change_chosen(place, &container, &shown, &changes).await
            }
            None => update(place, &container, &shown, &changes, changes.delete_at).await,
        };
        match done {
            // It was overwritten meanwhile.
            Err(Error::NoSuchObject(_) | Error::Precondition(_))
                if version.is_none() && is_another => {}
            done => {
                done?;
                return place
                    .changed(args, format!("changed {}", printable(object.as_str())))
                    .await;
            }
        }
    }
}

/// Changes an object whose version was made current, or is current until a time. The object's end
/// is that time, and the version outlives it.
async fn change_chosen(
    place: &Place,
    container: &ContainerName,
    shown: &Object,
    changes: &Changes,
) -> Result<(), Error> {
    // An end that the version has itself would come in place of the new one.
    let own_end = changes.delete_at.and(shown.entry.delete_at).map(|_| None);
    update(place, container, shown, changes, own_end).await?;
    let Some(until) = changes.delete_at else { return Ok(()) };
    let client = place.client.with_rules(Rules::Swift);
    let unchanged = DescriptionChanges::default();
    let describe = client.describe_object(&place.account, container, &shown.entry.name, unchanged);
    describe.delete_at(until).condition(Condition::Version(shown.entry.version)).await.map(drop)
}

/// Changes an object whose current version is named by a pointer of the first release's gateway.
/// Readers see the description of that version; listings and expiry go by the pointer.
async fn change_pointer(
    place: &Place,
    container: &ContainerName,
    pointer: &Object,
    current: Version,
    changes: &Changes,
) -> Result<(), Error> {
    let current = place.look(container, &pointer.entry.name, Some(current)).await;
    match (update(place, container, pointer, changes, changes.delete_at).await, current) {
        (Ok(()), Ok(current)) => update(place, container, &current, changes, None).await,
        (Ok(()), Err(Error::NoSuchObject(_))) => Ok(()),
        // From level 2 on a pointer takes no changes: the first change of its object removes it.
        (Err(Error::NoSuchObject(_)), Ok(current)) if pointer.entry.latest => {
            change_chosen(place, container, &current, changes).await
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
    }
}

async fn update(
    place: &Place,
    container: &ContainerName,
    shown: &Object,
    changes: &Changes,
    delete_at: Option<Option<u64>>,
) -> Result<(), Error> {
    let Object { entry, properties, .. } = shown;
    let Changes { mime_type, clear, remove, set, .. } = changes;
    let cleared = kept::keys_of_users(properties).filter(|_| *clear);
    let removed: Vec<_> = cleared.chain(remove.iter().cloned()).collect();
    if removed.is_empty() && set.is_empty() && mime_type.is_none() && delete_at.is_none() {
        // An update without changes would touch it.
        return Ok(());
    }
    let update = place.client.update_object(&place.account, container, &entry.name);
    let mut update = update.version(entry.version).set_all(set.clone());
    if let Some(mime_type) = mime_type {
        update = update.mime_type(kept::retyped(&entry.mime_type, mime_type));
    }
    if let Some(at) = delete_at {
        update = update.delete_at(at);
    }
    removed.into_iter().fold(update, |update, key| update.remove(key)).await
}
