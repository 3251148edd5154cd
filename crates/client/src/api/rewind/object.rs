//! Rewinds one object.

use super::history::History;
use crate::{Client, Error, Source, read::locate::fetch_shown, write::encrypt::needs_encryption};
use boxed::boxed;
use model::{
    Condition, Container, Notes, Object, ObjectEntry, ObjectName, Precondition, Protection,
    Subject, Which, redirects_of,
};

pub(super) enum Outcome {
    Unchanged,
    Skipped,
    Marked,
    Restored { bytes: u64 },
    Failed { object: ObjectName, reason: String },
}

pub(super) struct ObjectRewind<'a> {
    pub(super) client: &'a Client,
    pub(super) container: &'a Container,
    pub(super) to: u64,
    pub(super) began: u64,
    pub(super) applied: bool,
}

impl ObjectRewind<'_> {
    /// Returns an error only if the other objects would fail too, or the outcome is unknown.
    #[boxed]
    pub(super) async fn run(&self, history: History) -> Result<Outcome, Error> {
        let error = match self.rewind(&history).await {
            Ok(outcome) => return Ok(outcome),
            Err(Error::Precondition(_)) => return Ok(Outcome::Skipped),
            Err(error) => error,
        };
        match &error {
            Error::Exhausted(_) | Error::Indeterminate(_) => return Err(error),
            Error::Conflict(cause) if cause.subject == Subject::Container => return Err(error),
            _ if error.is_frozen() => return Err(error),
            _ => self.client.show_container(&self.container.account, &self.container.name).await?,
        };
        Ok(Outcome::Failed { object: history.name, reason: error.to_string() })
    }

    async fn rewind(&self, history: &History) -> Result<Outcome, Error> {
        let History { name, current, earlier, obstacle, is_modified, written } = history;
        if let Some(reason) = obstacle {
            return Ok(Outcome::Failed { object: name.clone(), reason: (*reason).to_owned() });
        }
        if *is_modified
            && let Some(entry) = earlier
            && !self.has_same_data(entry).await?
        {
            let reason = "the data of its version was changed in place since then".to_owned();
            return Ok(Outcome::Failed { object: name.clone(), reason });
        }
        let is_unchanged = match (current, earlier) {
            (Some(current), Some(earlier)) => self.are_equal(current, earlier).await?,
            (current, earlier) => current == earlier,
        };
        if is_unchanged {
            return Ok(Outcome::Unchanged);
        }
        if *written > self.began {
            return Ok(Outcome::Skipped);
        }
        let expected = current.as_ref().map(|current| Precondition::Version(current.version));
        let condition = Condition::Latest(expected.unwrap_or(Precondition::Absent));
        let Container { account, name: container, .. } = self.container;
        match earlier {
            _ if !self.applied => {}
            Some(earlier) => self.restore(self.show(earlier).await?, condition).await?,
            None => {
                self.client.remove_object(account, container, name).condition(condition).await?;
            }
        }
        Ok(earlier
            .as_ref()
            .map_or(Outcome::Marked, |entry| Outcome::Restored { bytes: entry.size }))
    }

    /// Whether a version that was changed in place is known to have the data that it had at the time of the rewind.
    async fn has_same_data(&self, entry: &ObjectEntry) -> Result<bool, Error> {
        let handle = self.client.handle(&self.container.account, &self.container.name);
        let changed =
            fetch_shown(&handle, &entry.name, Which::Number(entry.version)).await?.data_modified;
        if let Some(changed) = changed {
            return Ok(changed <= self.to);
        }
        // Appends and truncations drop the hash, and reject multipart objects.
        let was_never_resized = entry.hash.is_some() || entry.parts.is_some();
        let may_redirect = entry.size == 0
            || entry.notes.bytes.is_some()
            || !redirects_of(&self.show(entry).await?.properties).is_empty();
        Ok(was_never_resized && !may_redirect)
    }

    /// Whether two versions are known to have the same data, key, metadata and ACL.
    async fn are_equal(&self, a: &ObjectEntry, b: &ObjectEntry) -> Result<bool, Error> {
        if a.version == b.version {
            return Ok(true);
        }
        let summary = |it: &ObjectEntry| (it.size, it.hash, it.md5, it.drained, it.delete_at);
        // A multipart object has an ETag in place of a hash.
        let has_hash = a.hash.is_some() || (a.parts.is_some() && b.parts.is_some());
        if !has_hash || summary(a) != summary(b) || a.notes != b.notes {
            return Ok(false);
        }
        let (a, b) = (self.show(a).await?, self.show(b).await?);
        Ok(a.description == b.description && protection(&a) == protection(&b))
    }

    async fn show(&self, entry: &ObjectEntry) -> Result<Object, Error> {
        let Container { account, name: container, .. } = self.container;
        self.client.show_object(account, container, &entry.name).version(entry.version).await
    }

    async fn restore(&self, earlier: Object, condition: Condition) -> Result<(), Error> {
        let (Container { account, name: container, .. }, entry) = (self.container, &earlier.entry);
        let link = self.client.link_object(account, container, &entry.name).version(entry.version);
        let link = link.to(account, container, &entry.name).protection(protection(&earlier));
        let link = link.delete_at(entry.delete_at).autocreate(false).keep_versions();
        match link.condition(condition.clone()).await {
            Err(error) if needs_encryption(&error) => self.encrypt(earlier, condition).await,
            Err(Error::Denied(mut error)) if earlier.grants.is_some() || entry.owner.is_some() => {
                error.message += "; only an operator can restore a version with its ACL or owner";
                Err(Error::Denied(error))
            }
            result => result.map(drop),
        }
    }

    /// Stores a version anew that is older than the container's default encryption.
    async fn encrypt(&self, earlier: Object, condition: Condition) -> Result<(), Error> {
        let (Container { account, name: container, .. }, entry) = (self.container, &earlier.entry);
        let mut description = earlier.description.clone();
        if entry.parts.is_some() {
            description.notes = Notes::default();
            description.checksum.take_if(|checksum| checksum.composite);
        }
        let get = self.client.get_object(account, container, &entry.name).version(entry.version);
        let source = Source::reader(get.await?.into_reader()).sized(entry.size);
        let mut put = self.client.put_object(account, container, &entry.name, source);
        put = put.description(description).protection(protection(&earlier)).encrypt().md5(true);
        if let Some(seconds) = entry.delete_at {
            put = put.delete_at(seconds);
        }
        put.autocreate(false).as_version().condition(condition).await.map(drop)
    }
}

fn protection(object: &Object) -> Protection {
    Protection {
        owner: object.entry.owner.clone(),
        grants: object.grants.clone(),
        encryption: object.encryption.clone(),
    }
}
