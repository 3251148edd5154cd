//! Renames an object in one commit, or moves it by a copy and a deletion.

use super::{Copied, MAX_ATTEMPTS, Overwrite, Transfer, expiry_of, has_target};
use crate::{
    Client, Error,
    api::remove::RemoveObject,
    builder::awaitable,
    read::locate::LocatedRevision,
    rpc::{container_handle::ContainerHandle, request_ids::CallerAttempt},
};
use boxed::boxed;
use cipher::WrappingKey;
use model::{
    AccountName, Cause, Condition, ContainerName, MovedFrom, Object, ObjectName, Protection,
    Subject, level,
};

impl Client {
    /// Renames an object. The result is that of a [copy](Self::copy_object) and a deletion, except that an expiry is
    /// kept. Old versions stay under the old name.
    ///
    /// Within a container, the rename is atomic from feature level 15 on. Otherwise the source is deleted after the
    /// copy, so a failure can leave both names. In either case, a concurrent change of the source is not lost.
    ///
    /// A segment that is named after its Swift large object is not renamed.
    pub fn rename_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        from: &ObjectName,
        to: &ObjectName,
    ) -> RenameObject {
        let transfer = Transfer::new(self, (account, container), from, to);
        RenameObject { transfer, has_checked_references: false }
    }
}

/// Renames an object when awaited. Its conditions concern the target.
#[must_use = "nothing happens until it is awaited"]
pub struct RenameObject {
    transfer: Transfer,
    has_checked_references: bool,
}

awaitable!(RenameObject => Copied);
has_target!(RenameObject);

impl RenameObject {
    /// Fails as the rename would if the source is missing, or an object is in the target's way. Changes nothing.
    #[boxed]
    pub async fn check(self) -> Result<(), Error> {
        let source = self.transfer.check(expiry_of).await?;
        if self.is_same_name() {
            return Ok(());
        }
        self.transfer.check_own_data(&source.properties, source.entry.size)?;
        self.check_manifests().await
    }

    /// Tells that the source has passed the wider check of [`References`](crate::requests::References).
    #[doc(hidden)]
    pub fn references_checked(self) -> Self {
        Self { has_checked_references: true, ..self }
    }

    async fn check_manifests(&self) -> Result<(), Error> {
        if self.has_checked_references {
            return Ok(());
        }
        Box::pin(self.transfer.check_manifests()).await
    }

    async fn run(mut self) -> Result<Copied, Error> {
        let mut source = self.transfer.locate_source().await?;
        if self.is_same_name() {
            return self.keep_name(&source.object);
        }
        self.check_manifests().await?;
        // The directory's level, which the first call has fetched, is raised after that of all other partitions.
        let is_atomic = self.transfer.is_within_container()
            && self.transfer.client.known_level() >= level::RENAMES;
        let mut outcome = "it was not moved".to_owned();
        for _ in 0..MAX_ATTEMPTS {
            let copied = match self.store(&source, is_atomic).await {
                Ok(copied) => copied,
                Err(error) => {
                    source = self.transfer.source_after(&source, error).await?;
                    continue;
                }
            };
            if is_atomic {
                return Ok(copied);
            }
            let remaining = self.delete_if_unchanged(&source, &copied).await;
            match remaining.map_err(|error| error.after(&self.copied_only()))? {
                None => return Ok(copied),
                Some(changed) => source = changed,
            }
            self.transfer.overwrite = Overwrite::Always;
            self.transfer.options.conditions = vec![Condition::Version(copied.version)];
            outcome = format!("it stays; {} is an earlier copy of it", self.transfer.to);
        }
        Err(self.transfer.keeps_changing(&outcome))
    }

    fn is_same_name(&self) -> bool {
        self.transfer.is_within_container() && self.transfer.from == self.transfer.to
    }

    fn keep_name(&self, Object { entry, .. }: &Object) -> Result<Copied, Error> {
        if self.transfer.overwrite == Overwrite::Never {
            return Err(self.transfer.exists());
        }
        let failures = Vec::new();
        Ok(Copied { version: entry.version, id: entry.id, time: entry.modified, failures })
    }

    async fn store(&self, source: &LocatedRevision, is_atomic: bool) -> Result<Copied, Error> {
        self.transfer.check_own_data(&source.object.properties, source.clear_size())?;
        let entry = &source.object.entry;
        let mut options = self.transfer.options.clone();
        options.delete_at = expiry_of(&source.object);
        options.moved_from = is_atomic.then(|| MovedFrom {
            object: entry.name.clone(),
            version: entry.version,
            modified: entry.modified,
        });
        self.transfer.store(source, options).await.map_err(|error| {
            let is_full = matches!(&error, Error::Exhausted(error)
                if matches!(error.subject, Subject::Container | Subject::Account));
            if is_atomic && is_full && entry.parts.is_some() {
                error.after("the rename of a multipart object needs the object's size free")
            } else {
                error
            }
        })
    }

    /// Deletes the source if it still is as `seen` before its copy. Otherwise returns its new state.
    ///
    /// An append or a new tag keeps the version's number. So the source is compared once more, and the conditions catch
    /// what changes after that.
    async fn delete_if_unchanged(
        &self,
        seen: &LocatedRevision,
        copied: &Copied,
    ) -> Result<Option<LocatedRevision>, Error> {
        let Transfer { client, source, from, .. } = &self.transfer;
        let Some(current) = if_exists(self.transfer.show_source().await)? else { return Ok(None) };
        if is_unchanged(&seen.object, &current) {
            let entry = &seen.object.entry;
            // By Swift's rules, the deletion could hide other versions.
            let handle = ContainerHandle { rules: None, ..source.clone() };
            let mut removal = RemoveObject::new(handle, from.clone())
                .condition(Condition::Version(entry.version))
                .condition(Condition::Size(seen.clear_size()))
                .condition(Condition::Modified(entry.modified / 1_000_000));
            if client.known_level() >= level::TIMELINES {
                let since = copied.time.max(entry.modified);
                removal = removal.condition(Condition::UnchangedSince(since));
            }
            match removal.await {
                Ok(_) => return Ok(None),
                Err(Error::Precondition(_) | Error::NoSuchObject(_)) => {}
                Err(error) => return Err(error),
            }
        }
        if_exists(self.transfer.locate_source().await)
    }

    fn copied_only(&self) -> String {
        let Transfer { from, target, to, .. } = &self.transfer;
        format!("{from} was copied to {}/{to}, but not deleted", target.container)
    }
}

/// For gateways, which authorize a rename themselves.
impl RenameObject {
    /// Sets the request that event notifications name as the cause.
    #[doc(hidden)]
    pub fn cause(mut self, cause: Cause) -> Self {
        self.transfer.options.cause = Some(cause);
        self
    }

    /// Records the result under a key from [`Client::earlier_rename`].
    #[doc(hidden)]
    pub fn recorded_under(mut self, key: [u8; 32]) -> Self {
        self.transfer.options.caller_attempt = Some(CallerAttempt { key, attempt: 1 });
        self
    }

    /// Sets the owner and the ACL of the target.
    #[doc(hidden)]
    pub fn protection(mut self, protection: Protection) -> Self {
        self.transfer.options.protection = Some(protection);
        self
    }

    /// Stores a plaintext source again, under this key.
    #[doc(hidden)]
    pub fn encrypt_with(mut self, key: WrappingKey) -> Self {
        self.transfer.key = Some(key);
        self
    }

    /// Renames the source atomically, which needs feature level 15. Returns `None` if the source is no longer as `seen`,
    /// or a condition does not hold.
    #[doc(hidden)]
    #[boxed]
    pub async fn if_source_is(self, seen: &Object) -> Result<Option<Copied>, Error> {
        let located = if_exists(self.transfer.locate_source().await)?;
        let Some(source) = located.filter(|source| is_unchanged(seen, &source.object)) else {
            return Ok(None);
        };
        if self.is_same_name() {
            return self.keep_name(seen).map(Some);
        }
        self.check_manifests().await?;
        match self.store(&source, true).await {
            Ok(copied) => Ok(Some(copied)),
            Err(Error::Precondition(_)) => Ok(None),
            Err(error) => if_exists(self.transfer.source_after(&source, error).await).map(|_| None),
        }
    }
}

fn is_unchanged(before: &Object, after: &Object) -> bool {
    let state = |object: &Object| (object.entry.version, object.entry.modified, expiry_of(object));
    state(before) == state(after) && before.description == after.description
}

fn if_exists<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::NoSuchObject(_)) => Ok(None),
        result => result.map(Some),
    }
}
