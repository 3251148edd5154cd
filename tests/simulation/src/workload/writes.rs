//! The operations that change objects, and how their results are recorded.

use super::{
    OBJECTS, VERSIONED, WorkloadClient, keeps_versions, outcome_of_error, outcome_of_lookup_error,
    parse, with_timeout,
};
use crate::{
    contents::Observation,
    history::{Action, Outcome, Ticket},
};
use bytes::Bytes;
use client::{Error, ErrorKind, PolicyName, Stored, Version};
use futures::future::try_join_all;

/// The metachunk size of the simulated policies.
pub(super) const METACHUNK: u64 = 2 * 64 * 1024;

impl WorkloadClient {
    /// Stores an object.
    pub(super) async fn put(&self, object: &str) {
        let bytes = self.random_data();
        let content = self.history.register(bytes.clone());
        let until = self.maybe_expiry(object).filter(|_| !bytes.is_empty());
        let action = until.map_or(Action::Put(content), |until| Action::PutUntil(content, until));
        let ticket = self.history.invoke(&self.name, object, action);
        let (container, name) = parse(object);
        let source = self.source(bytes);
        let put = self.client.put_object(&self.account, &container, &name, source);
        let put = if let Some(until) = until {
            self.history.invoke(&self.name, object, Action::Expire(content, until));
            put.delete_at(if self.bugs.expires_early { 1 } else { until })
        } else {
            put
        };
        let stored = with_timeout(put.autocreate(false).into_future()).await;
        if let Ok(stored) = &stored {
            self.history.record_version(object, stored.version, content);
        }
        self.record_write(object, ticket, stored);
    }

    /// Stores an object in two parts.
    pub(super) async fn put_in_parts(&self, object: &str) {
        let bytes = self.data_of_size(100 + self.below(4000));
        let action = Action::PutInParts(self.history.register(bytes.clone()));
        let ticket = self.history.invoke(&self.name, object, action);
        let upload = async { self.upload_parts(object, &bytes, 2, "EC22".parse()?).await };
        match with_timeout(upload).await {
            Ok(version) => self.history.complete_at(ticket, Outcome::Done, Some(version), &""),
            Err(error) => self.history.complete(ticket, outcome_of_error(&error), &error),
        }
    }

    pub(super) async fn upload_parts(
        &self,
        object: &str,
        bytes: &Bytes,
        count: usize,
        policy: PolicyName,
    ) -> Result<Version, Error> {
        let (client, account, (container, name)) = (&self.client, &self.account, &parse(object));
        let id = client.create_upload(account, container, name).policy(policy).await?;
        let upload = client.list_parts(account, container, name, id, 0, 1).await?.upload;
        let pieces = (1..).zip(bytes.chunks(bytes.len().div_ceil(count)));
        let parts = pieces.map(|(number, piece)| {
            client
                .put_part(account, container, &upload, number, bytes.slice_ref(piece))
                .into_future()
        });
        let parts = try_join_all(parts).await?;
        Ok(client.complete_upload(account, container, name, id, &parts).await?.version)
    }

    /// Occasionally picks an expiry time in the near future, for objects in the versioned container.
    fn maybe_expiry(&self, object: &str) -> Option<u64> {
        let now = self.history.versions(VERSIONED).iter().map(|(_, version, _)| version.0).max()?;
        let expires = keeps_versions(object) && !self.reencode && self.below(4) == 0;
        expires.then(|| now / 1_000_000 + 1 + self.below(self.max_expiry_seconds))
    }

    /// Appends to an object.
    pub(super) async fn append(&self, object: &str) {
        let bytes = self.random_data();
        let content = self.history.register(bytes.clone());
        let ticket = self.history.invoke(&self.name, object, Action::Append(content));
        let (container, name) = parse(object);
        let source = self.source(bytes);
        let append = self.client.append_object(&self.account, &container, &name, source);
        self.record_write(
            object,
            ticket,
            with_timeout(append.autocreate(false).into_future()).await,
        );
    }

    fn record_write(&self, object: &str, ticket: Ticket, stored: Result<Stored, Error>) {
        match stored {
            Ok(stored) => {
                let reason = format!("tolerates {}", stored.tolerance);
                self.history.record_size(object, stored.total);
                self.history.complete_at(ticket, Outcome::Done, Some(stored.version), &reason);
            }
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                self.history.complete(ticket, Outcome::Exists, &error);
            }
            Err(error) => self.history.complete(ticket, outcome_of_error(&error), &error),
        }
    }

    /// Truncates an object, at a boundary case or at a random size.
    pub(super) async fn truncate(&self, object: &str) {
        let bytes = self.history.size(object);
        let size = match self.below(7) {
            0 => 0,
            1 => bytes,
            2 => bytes + 1 + self.below(100),
            3 => bytes / METACHUNK * METACHUNK,
            _ => self.below(bytes + 1),
        };
        let ticket = self.history.invoke(&self.name, object, Action::Truncate(size));
        let (container, name) = parse(object);
        let truncate = self.client.truncate_object(&self.account, &container, &name, size);
        match with_timeout(truncate.into_future()).await {
            Ok(truncated) => {
                self.history.record_size(object, truncated.size);
                let reason =
                    format!("of {} bytes, {} rewritten", truncated.before, truncated.rewritten);
                self.history.complete(ticket, Outcome::Done, &reason);
            }
            Err(error) if error.kind() == ErrorKind::Invalid => {
                self.history.complete(ticket, Outcome::TooShort, &error);
            }
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Discards an object's data.
    pub(super) async fn discard_data(&self, object: &str) {
        let ticket = self.history.invoke(&self.name, object, Action::Drain);
        let (container, name) = parse(object);
        let drain = self.client.drain_object(&self.account, &container, &name);
        match with_timeout(drain.into_future()).await {
            Ok(()) => self.history.complete(ticket, Outcome::Done, &""),
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Deletes an object. Half of the time, requests a delete marker even if the object is missing.
    pub(super) async fn delete(&self, object: &str) {
        let marks_missing = self.below(2) == 0;
        let ticket = self.history.invoke(&self.name, object, Action::Delete(marks_missing));
        let (container, name) = parse(object);
        let delete = self.client.delete_object(&self.account, &container, &name);
        let delete = if marks_missing { delete.mark_missing() } else { delete };
        match with_timeout(delete.into_future()).await {
            Ok(deleted) => {
                let marker = deleted.marker.then_some(deleted.version);
                self.history.complete_at(ticket, Outcome::Done, marker, &"");
            }
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Removes a random version, if any was acknowledged.
    pub(super) async fn remove_version(&self) {
        let Some((object, version, _)) = self.pick_version() else { return };
        let ticket = self.history.invoke(&self.name, &object, Action::Remove(version));
        let (container, name) = parse(&object);
        let delete = self.client.delete_object(&self.account, &container, &name).version(version);
        match with_timeout(delete.into_future()).await {
            Ok(_) => self.history.complete(ticket, Outcome::Done, &""),
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Removes older versions, of one object or of all.
    pub(super) async fn purge(&self) {
        let keep = 1 + self.below(3) as u32;
        let objects: Vec<_> = (0..OBJECTS).map(|n| format!("{VERSIONED}/object-{n}")).collect();
        let index = self.below(2 * OBJECTS) as usize;
        let purged = objects.get(index).map_or(&objects[..], std::slice::from_ref);
        let tickets: Vec<_> = purged
            .iter()
            .map(|object| self.history.invoke(&self.name, object, Action::Purge(keep)))
            .collect();
        let Ok(container) = VERSIONED.parse() else { return };
        let purge = self.client.purge_container(&self.account, &container).keep(keep);
        let purge = match purged {
            [object] => purge.object(&parse(object).1),
            _ => purge,
        };
        let removed = with_timeout(purge.into_future()).await;
        for ticket in tickets {
            match &removed {
                Ok(removed) => {
                    let reason = format!("{} versions in total", removed.versions);
                    self.history.complete(ticket, Outcome::Done, &reason);
                }
                Err(error) => self.history.complete(ticket, outcome_of_error(error), error),
            }
        }
    }

    /// Observes an object atomically, by linking it to a private name and reading the link.
    pub(super) async fn link_latest(&self, object: &str) {
        let ticket = self.history.invoke(&self.name, object, Action::Read);
        let ((from, from_name), (to, to_name)) =
            (parse(object), parse(&format!("coded/of-{}", self.name)));
        let link = self.client.link_object(&self.account, &from, &from_name);
        let link = link.to(&self.account, &to, &to_name).autocreate(false);
        let linked = async {
            let linked = link.await?;
            let read = self.client.get_object(&self.account, &to, &to_name);
            // A failure to read the link reveals nothing about the source object.
            let bytes = async { read.version(linked.version).await?.bytes().await }.await.ok();
            Ok((linked, bytes))
        };
        match with_timeout(linked).await {
            Ok((linked, Some(bytes))) => {
                let observation = Observation::part(linked.size, 0..linked.size, &bytes);
                self.history.complete(ticket, Outcome::Observed(observation), &"linked");
            }
            Ok((linked, None)) => {
                let observation = Observation::size(linked.size);
                self.history.complete(ticket, Outcome::Observed(observation), &"linked");
            }
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Replaces an object with a link to an immutable version.
    pub(super) async fn link(&self, object: &str) {
        let Some((source, version, content)) = self.pick_version() else { return };
        let source_ticket = self.history.invoke(&self.name, &source, Action::ReadVersion(version));
        let ticket = self.history.invoke(&self.name, object, Action::Put(content));
        let ((from, from_name), (to, to_name)) = (parse(&source), parse(object));
        let link = self.client.link_object(&self.account, &from, &from_name).version(version);
        let link = link.to(&self.account, &to, &to_name).autocreate(false);
        match with_timeout(link.into_future()).await {
            Ok(linked) => {
                let reason = format!("a link to {source}, tolerates {}", linked.tolerance);
                self.history.complete(source_ticket, Outcome::Found(content), &"linked");
                self.history.record_version(object, linked.version, content);
                self.history.record_size(object, linked.size);
                self.history.complete_at(ticket, Outcome::Done, Some(linked.version), &reason);
            }
            Err(error) => {
                let observation = match error {
                    Error::NoSuchObject(_) => Outcome::Missing,
                    _ => Outcome::Unknown,
                };
                self.history.complete(source_ticket, observation, &error);
                let outcome = match error.kind() {
                    ErrorKind::AlreadyExists => Outcome::Exists,
                    ErrorKind::Indeterminate => Outcome::Unknown,
                    _ => Outcome::Rejected,
                };
                self.history.complete(ticket, outcome, &error);
            }
        }
    }
}
