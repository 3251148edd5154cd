//! Swift's legacy versioning, which keeps old versions in an archive container.
//!
//! Before an object is overwritten, it is hard-linked into the archive as
//! `<length of its name in 3 hexadecimal digits><name>/<time>`. A DELETE either restores the newest archived
//! version (stack mode), or archives the object followed by a delete marker (history mode).
//!
//! These operations need several commands, because the two containers can be in different partitions.

pub(crate) mod deletion;
mod rights;

use crate::{
    http::time,
    objects::{
        address::VersionAddress,
        attributes::{entry, properties},
        cluster_access::ClusterAccess,
        error::Error,
    },
};
use client::{
    Client, Container, ContainerName, Error as ClientError, ErrorKind, ListedName, ObjectEntry,
    ObjectName, UserName, Version, Which, types::VersionId,
};

/// The effect of a DELETE.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArchiveMode {
    /// Restores the previous version.
    Stack,
    /// Archives the deleted version.
    History,
}

/// The page size for listing archived versions.
const PAGE_SIZE: u32 = 100;

/// The container properties that set an archive. They have the names of Swift's headers.
pub const MODES: [(ArchiveMode, &str); 2] =
    [(ArchiveMode::Stack, "x-versions-location"), (ArchiveMode::History, "x-history-location")];

/// The archive of a container.
pub struct VersionArchive {
    /// The effect of a DELETE.
    pub mode: ArchiveMode,
    container: ContainerName,
    /// The user who set the archive. Earlier releases did not record one.
    setter: Option<UserName>,
}

impl VersionArchive {
    /// The container's archive, if it has one.
    pub fn of(container: &Container) -> Option<Self> {
        MODES.into_iter().find_map(|(mode, header)| {
            let name = properties::internal(&container.properties, header)?;
            let setter = container.properties.get(s3::archive::SETTER_KEY);
            let setter = setter.and_then(|user| user.parse().ok());
            Some(Self { mode, container: name.parse().ok()?, setter })
        })
    }
}

fn prefix(object: &ObjectName) -> String {
    format!("{:03x}{object}/", object.as_str().len())
}

/// The name under which a version is archived.
///
/// # Errors
/// The name would be too long.
fn archived_name(object: &ObjectName, micros: u64) -> Result<ObjectName, Error> {
    // A name that is too long cannot be archived.
    format!("{}{}", prefix(object), time::format_swift(micros))
        .parse()
        .map_err(|_| Error::NoArchive)
}

/// The maximum number of attempts when the object is overwritten concurrently.
const MAX_ATTEMPTS: u32 = 16;

impl VersionArchive {
    /// The location of the archived version `object`, in the account of `original`.
    fn archived_address<'a>(
        &'a self,
        original: VersionAddress<'a>,
        object: &'a ObjectName,
    ) -> VersionAddress<'a> {
        VersionAddress {
            account: original.account,
            container: &self.container,
            object,
            which: Which::Current,
        }
    }

    /// Archives the current version, if any, and returns its entry.
    ///
    /// # Errors
    /// The archive does not exist, or the link would exceed a quota.
    async fn archive_current(
        &self,
        access: &ClusterAccess,
        address: VersionAddress<'_>,
    ) -> Result<Option<ObjectEntry>, Error> {
        // The link counts against quotas, because the original version stays too, even if the overwrite fails.
        let client = access.within_quotas();
        for _ in 0..MAX_ATTEMPTS {
            let Some(object) = access.reader.head_if_exists(address).await? else {
                return Ok(None);
            };
            match self.archive_version(access, &client, address, &object.entry).await {
                Err(error) if error.is_not_found() => {}
                saved => return saved.map(|()| Some(object.entry)),
            }
        }
        Err(Error::Busy)
    }

    /// Archives a version. Idempotent.
    ///
    /// # Errors
    /// The version or the archive does not exist, or a policy denies the copy.
    async fn archive_version(
        &self,
        access: &ClusterAccess,
        client: &Client,
        address: VersionAddress<'_>,
        entry: &ObjectEntry,
    ) -> Result<(), Error> {
        let account = address.account;
        let name = archived_name(address.object, entry.version.0)?;
        let archived = self.archived_address(address, &name);
        self.check_copy(access, address, archived).await?;
        let show = client.show_object(account, address.container, address.object);
        self.check_kms_key(access, &show.version(entry.version).await?).await?;
        let link = client
            .link_object(account, address.container, address.object)
            .version(entry.version)
            .to(account, &self.container, &name)
            .autocreate(false)
            .may_lock_manifest()
            .delete_at(entry::readable_until(entry));
        match link.await {
            Ok(_) => Ok(()),
            Err(ClientError::NoSuchContainer(_)) => Err(Error::NoArchive),
            Err(error) => Err(error.into()),
        }
    }
}

/// An upload into a container with an archive. Uploads may overlap, so each keeps the older versions in place
/// and moves them to the archive after its commit.
pub struct ArchivingOverwrite {
    archive: VersionArchive,
    /// The version that was archived before the upload.
    archived: Option<ObjectEntry>,
}

impl ArchivingOverwrite {
    /// Archives the current version. Returns `None` if nothing needs to be moved after the commit: the container has no
    /// archive, or has native versioning.
    ///
    /// # Errors
    /// The archive does not exist.
    pub async fn begin(
        access: &ClusterAccess,
        container: &Container,
        address: VersionAddress<'_>,
    ) -> Result<Option<Self>, Error> {
        let Some(archive) = VersionArchive::of(container) else { return Ok(None) };
        let archived = Box::pin(archive.archive_current(access, address)).await?;
        Ok((!container.versioning.has_ids()).then_some(Self { archive, archived }))
    }

    /// Moves the versions older than `new_version` to the archive. Does nothing if the new version has an `id`, which
    /// means that versioning was enabled meanwhile. A failure does not undo the upload.
    pub async fn finish(
        self,
        access: &ClusterAccess,
        address: VersionAddress<'_>,
        new_version: Version,
        id: Option<VersionId>,
    ) {
        let below = (new_version, self.archived.as_ref());
        let access = &access.for_follow_up();
        if id.is_none()
            && let Err(error) = Box::pin(archive_older(access, &self.archive, address, below)).await
        {
            let object = address.full_name();
            tracing::warn!(%error, %object, "cannot move an overwritten version to the archive; it stays as an older \
             version");
        }
    }
}

/// In an unversioned container, archives and removes all versions older than `below`. These were overwritten, and the
/// archive may not have their last state yet. `archived` is a version that the caller has archived already.
async fn archive_older(
    access: &ClusterAccess,
    archive: &VersionArchive,
    address: VersionAddress<'_>,
    (below, archived): (Version, Option<&ObjectEntry>),
) -> Result<(), Error> {
    let mut next = Some((address.object.to_string(), Some(below)));
    while let Some(from) = next {
        let list = access.client().list_objects(address.account, address.container);
        let page = list
            .prefix(address.object.as_str())
            .versions(true)
            .resume(from)
            .limit(PAGE_SIZE)
            .await?;
        for entry in page.items.into_iter().filter_map(ListedName::entry) {
            if entry.name != *address.object {
                return Ok(());
            }
            // The metadata nodes remove an expired version once they trust the clock.
            if !entry.marker && entry::is_expired(&entry, access.gateway.env.now_seconds()) {
                continue;
            }
            // A POST may have changed the version since it was archived.
            let identity = |e: &ObjectEntry| (e.version, e.modified, e.delete_at);
            let is_archived =
                archived.is_some_and(|archived| identity(archived) == identity(&entry));
            if !entry.marker && !is_archived {
                match archive.archive_version(access, access.client(), address, &entry).await {
                    // A concurrent request archived and removed it.
                    Err(error) if error.is_not_found() => {}
                    // The archive does not exist, or the archived name is too long.
                    Err(error) if error.kind() == ErrorKind::Precondition => {}
                    saved => saved?,
                }
            }
            remove(access, VersionAddress { which: Which::Number(entry.version), ..address })
                .await?;
        }
        next = page.next;
    }
    Ok(())
}

/// Removes an object or a version.
async fn remove(access: &ClusterAccess, address: VersionAddress<'_>) -> Result<(), Error> {
    let VersionAddress { account, container, object, which } = address;
    access.client().remove_object(account, container, object).which(which).await?;
    Ok(())
}
