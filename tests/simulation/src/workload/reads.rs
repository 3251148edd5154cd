//! The operations that read objects, and how their results are recorded.

use super::{WorkloadClient, objects, outcome_of_lookup_error, parse, with_timeout};
use crate::{
    contents::{ContentId, Observation},
    history::{Action, Outcome},
};
use client::{ByteRange, Error, ListedName, ObjectEntry, Version, types::DamageKind};

/// The outcome that an object's metadata implies.
fn outcome_of_entry(entry: &ObjectEntry) -> Outcome {
    match entry.hash {
        _ if entry.marker => Outcome::Missing,
        _ if entry.drained => Outcome::Drained,
        Some(hash) => Outcome::Found(ContentId::of_hash(&hash.0)),
        None => Outcome::Observed(Observation::size(entry.size)),
    }
}

impl WorkloadClient {
    /// Reads an object's metadata.
    pub(super) async fn show(&self, object: &str) {
        let ticket = self.history.invoke(&self.name, object, Action::Read);
        let (container, name) = parse(object);
        let show = self.client.show_object(&self.account, &container, &name);
        match with_timeout(show.into_future()).await {
            Ok(info) => {
                self.history.complete(ticket, outcome_of_entry(&info.entry), &"metadata only")
            }
            Err(error) => self.history.complete(ticket, outcome_of_lookup_error(&error), &error),
        }
    }

    /// Reads a version.
    pub(super) async fn read_at_version(&self, object: &str, version: Version) {
        self.read_any(object, Some(version), None).await;
    }

    /// Reads a random version, if any was acknowledged.
    pub(super) async fn read_version(&self) {
        let Some((object, version, _)) = self.pick_version() else { return };
        self.read_at_version(&object, version).await;
    }

    /// Reads a random range of an object.
    pub(super) async fn read_range(&self, object: &str) {
        let first = self.below(1000);
        let range = (first, first + self.below(200_000));
        self.read(object, Some(range.into())).await;
    }

    /// Reads an object, or a range of it.
    pub(super) async fn read(&self, object: &str, range: Option<ByteRange>) {
        self.read_any(object, None, range).await;
    }

    async fn read_any(&self, object: &str, version: Option<Version>, range: Option<ByteRange>) {
        let action = version.map_or(Action::Read, Action::ReadVersion);
        let ticket = self.history.invoke(&self.name, object, action);
        let (container, name) = parse(object);
        let reading = async {
            let get = self.client.get_object(&self.account, &container, &name);
            let get = if let Some(range) = range { get.range(range) } else { get };
            let get = if let Some(version) = version { get.version(version) } else { get };
            let download = get.await?;
            let entry = download.object().entry.clone();
            let range = download.ranges().first().cloned().unwrap_or(0..0);
            let (damages, bytes) = (download.damages(), self.collect(download).await);
            for damage in
                damages.list().into_iter().filter(|damage| damage.kind != DamageKind::Slow)
            {
                self.history.observer().report_bad_chunk((damage.volume, damage.chunk));
            }
            Ok((entry, range, bytes))
        };
        let (outcome, reason) = match with_timeout(reading).await {
            Ok((entry, range, Ok(bytes))) => {
                let reason = format!("{} bytes", bytes.len());
                let outcome = match outcome_of_entry(&entry) {
                    Outcome::Observed(_) => {
                        Outcome::Observed(Observation::part(entry.size, range, &bytes))
                    }
                    Outcome::Found(content) => {
                        self.history.check_read(object, content, range, &bytes);
                        Outcome::Found(content)
                    }
                    other => other,
                };
                (outcome, reason)
            }
            // The object exists, but its data could not be read.
            Ok((_, _, Err(error))) => (Outcome::Unknown, format!("cannot be read: {error}")),
            Err(error @ Error::RangeNotSatisfiable { .. }) => (Outcome::Unknown, error.to_string()),
            Err(error) => (outcome_of_lookup_error(&error), error.to_string()),
        };
        self.history.complete(ticket, outcome, &reason);
    }

    pub(super) async fn collect(&self, download: client::Download) -> Result<Vec<u8>, Error> {
        use futures::StreamExt;
        let (mut download, mut collected) = (download, Vec::new());
        while let Some(piece) = download.next().await {
            match piece {
                Ok(piece) => collected.extend_from_slice(&piece),
                Err(_) if self.bugs.swallows_errors => break,
                Err(error) => return Err(error),
            }
        }
        if let (true, Some(last)) = (self.bugs.corrupts_reads, collected.last_mut()) {
            *last ^= 1;
        }
        Ok(collected)
    }

    /// Lists a container page by page. If all pages arrive, that counts as a read of each object.
    pub(super) async fn list(&self, container: &str, limit: u64) {
        let all_objects = objects();
        let in_container = all_objects.iter().filter(|o| o.starts_with(&format!("{container}/")));
        let reads: Vec<_> =
            in_container.map(|o| (o, self.history.invoke(&self.name, o, Action::Read))).collect();
        let Ok(container_name) = container.parse() else { return };
        let listing = with_timeout(async {
            let mut listed = Vec::new();
            let mut marker = String::new();
            loop {
                let query = self.client.list_objects(&self.account, &container_name);
                let page = query.limit(limit as u32).marker(marker.as_str()).await?;
                listed.extend(page.items.into_iter().filter_map(|item| match item {
                    ListedName::Entry(entry) => Some(entry),
                    ListedName::Prefix(_) => None,
                }));
                match page.next {
                    Some(next) => marker = next.0,
                    None => return Ok(listed),
                }
            }
        });
        let listed = listing.await;
        for (object, ticket) in reads {
            let Ok(listed) = &listed else {
                self.history.complete(ticket, Outcome::Unknown, &"not listed");
                continue;
            };
            let entry = listed.iter().find(|e| object.ends_with(&format!("/{}", e.name)));
            let outcome = entry.map_or(Outcome::Missing, outcome_of_entry);
            self.history.complete(ticket, outcome, &"listed");
        }
    }
}
