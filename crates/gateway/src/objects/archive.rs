//! Versions in another container.
//!
//! The content of an object goes into an archive container before it is overwritten, as a link,
//! under `<length of its name in 3 hexadecimal digits><name>/<time>`. A DELETE brings the newest
//! back (a stack), or archives the deleted content, with a mark behind it (a history).
//!
//! These are sequences of commands, because the two containers can be on two partitions.

pub mod deletion;

use crate::{
    http::time,
    objects::{authority::Authority, entry, error::Error, place::Place, properties},
};
use client::{
    Container, ContainerName, Error as StoreError, ErrorKind, ListedName, ObjectEntry, ObjectName,
    Version, VersionId, Which,
};

/// The effect of a DELETE.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// It brings back what was before.
    Stack,
    /// It archives what is deleted.
    History,
}

/// Archived versions that are looked at in one go.
const PAGE: u32 = 100;

/// The properties that name an archive, which are also the headers that Swift has for them.
pub const MODES: [(Mode, &str); 2] =
    [(Mode::Stack, "x-versions-location"), (Mode::History, "x-history-location")];

/// The archive of a container.
pub struct Archive {
    /// The way of deletions.
    pub mode: Mode,
    container: ContainerName,
}

impl Archive {
    /// Of a container, if it has one.
    pub fn of(container: &Container) -> Option<Self> {
        MODES.into_iter().find_map(|(mode, header)| {
            let name = properties::own(&container.properties, header)?;
            Some(Self { mode, container: name.parse().ok()? })
        })
    }
}

fn prefix(object: &ObjectName) -> String {
    format!("{:03x}{object}/", object.as_str().len())
}

/// The name under which a replaced content is archived.
///
/// # Errors
/// It is too long.
fn archived_name(object: &ObjectName, micros: u64) -> Result<ObjectName, Error> {
    // Too long a name is none that the archive has room for.
    format!("{}{}", prefix(object), time::swift(micros)).parse().map_err(|_| Error::NoArchive)
}

/// Times what is there is looked for again when it was overwritten meanwhile.
const TRIES: u32 = 16;

impl Archive {
    /// Where a content of the object at `of` is archived under a name.
    fn place<'a>(&'a self, of: Place<'a>, object: &'a ObjectName) -> Place<'a> {
        Place { account: of.account, container: &self.container, object, which: Which::Current }
    }

    /// Archives the present content, if there is one, and returns its entry.
    ///
    /// # Errors
    /// The archive is not there.
    async fn save_latest(
        &self,
        authority: &Authority,
        place: Place<'_>,
    ) -> Result<Option<ObjectEntry>, Error> {
        for _ in 0..TRIES {
            let Some(object) = authority.reader.there(place).await? else { return Ok(None) };
            match self.save(authority, place, &object.entry).await {
                Err(error) if error.is_absent() => {}
                saved => return saved.map(|()| Some(object.entry)),
            }
        }
        Err(Error::Busy)
    }

    /// Archives a version, which may be archived already.
    ///
    /// # Errors
    /// It is gone, or the archive is not there.
    async fn save(
        &self,
        authority: &Authority,
        place: Place<'_>,
        entry: &ObjectEntry,
    ) -> Result<(), Error> {
        let account = place.account;
        let name = archived_name(place.object, entry.version.0)?;
        let link = authority
            .client()
            .link_object(account, place.container, place.object)
            .version(entry.version)
            .to(account, &self.container, &name)
            .autocreate(false)
            .delete_at(entry::readable_until(entry));
        match link.await {
            Ok(_) => Ok(()),
            Err(StoreError::NoSuchContainer(_)) => Err(Error::NoArchive),
            Err(error) => Err(error.into()),
        }
    }
}

/// An upload into a container with an archive. Two uploads may overlap, so each leaves the contents
/// below it in place, and moves them to the archive after its commit.
pub struct Overwrite {
    archive: Archive,
    /// The content that was archived before the upload.
    archived: Option<ObjectEntry>,
}

impl Overwrite {
    /// Archives the present content. None if nothing is to be moved after the commit: the container has
    /// no archive, or has versions of its own.
    ///
    /// # Errors
    /// The archive is not there.
    pub async fn begin(
        authority: &Authority,
        container: &Container,
        place: Place<'_>,
    ) -> Result<Option<Self>, Error> {
        let Some(archive) = Archive::of(container) else { return Ok(None) };
        let archived = Box::pin(archive.save_latest(authority, place)).await?;
        Ok((!container.versioning.has_ids()).then_some(Self { archive, archived }))
    }

    /// Moves the contents below the version that was `written`, unless that got an `id`: versions were
    /// enabled meanwhile then. A failure does not undo the upload.
    pub async fn finish(
        self,
        authority: &Authority,
        place: Place<'_>,
        written: Version,
        id: Option<VersionId>,
    ) {
        let below = (written, self.archived.as_ref());
        if id.is_none()
            && let Err(error) =
                Box::pin(archive_below(authority, &self.archive, place, below)).await
        {
            let object = place.names();
            tracing::warn!(%error, %object, "an overwritten content is left as an older version");
        }
    }
}

/// Archives and removes all versions below a given one where no versions are kept: contents that
/// were overwritten, and whose last state is not in the archive yet.
async fn archive_below(
    authority: &Authority,
    archive: &Archive,
    place: Place<'_>,
    (below, archived): (Version, Option<&ObjectEntry>),
) -> Result<(), Error> {
    let mut next = Some((place.object.to_string(), Some(below)));
    while let Some(from) = next {
        let list = authority.client().list_objects(place.account, place.container);
        let page =
            list.prefix(place.object.as_str()).versions(true).resume(from).limit(PAGE).await?;
        for entry in page.items.into_iter().filter_map(ListedName::entry) {
            if entry.name != *place.object {
                return Ok(());
            }
            let over = entry::is_over(&entry, authority.gateway.seams.now_seconds());
            // A POST may have changed it since.
            let known = |e: &ObjectEntry| (e.version, e.modified, e.delete_at);
            let is_archived = archived.is_some_and(|archived| known(archived) == known(&entry));
            if !entry.marker && !over && !is_archived {
                match archive.save(authority, place, &entry).await {
                    // Somebody else archived and removed it.
                    Err(error) if error.is_absent() => {}
                    // There is no archive for it.
                    Err(error) if error.kind() == ErrorKind::Precondition => {}
                    saved => saved?,
                }
            }
            remove(authority, Place { which: Which::Number(entry.version), ..place }).await?;
        }
        next = page.next;
    }
    Ok(())
}

/// Removes an object or a version, if it is there.
async fn remove(authority: &Authority, place: Place<'_>) -> Result<(), Error> {
    let Place { account, container, object, which } = place;
    authority.client().remove_object(account, container, object).which(which).await?;
    Ok(())
}
