//! Storing a small content: in the command, or as chunks if the leader declines the bytes.
//!
//! Both ways use the same request ids, so the partition applies one of them. An abort cannot bar a try
//! with bytes, because it has no blob. So a write with an unanswered try fails for certain only once
//! the partition has recorded a refusal under its id.

use super::{Tries, hash_of};
use crate::{
    Error,
    client::Inner,
    commit::{Commit, Committed, NewVersion},
    leftovers::Leftovers,
    metadata::{Metadata, with_level},
    prepare::MetadataPlacer,
    repeat::RequestIds,
    writing::Writing,
};
use bytes::Bytes;
use model::{Condition, ErrorKind, Precondition};
use proto::{
    convert::conditions_to,
    v1::{self, small_response::Outcome},
};
use std::sync::Arc;

/// Offers of the bytes before chunks are written: the container may be missing, or the time wrong.
const MOST_OFFERS: usize = 4;

/// A new version whose bytes are in memory.
pub(crate) struct SmallWrite<'a> {
    client: &'a Arc<Inner>,
    commit: Commit<'a>,
    bytes: Bytes,
    autocreate: bool,
    ids: RequestIds,
    tries: Tries,
    /// Log time of the oldest try that may be open.
    first_sent: u64,
    /// Whether a leader answered without asking the log.
    declined: bool,
}

impl<'a> SmallWrite<'a> {
    /// The commit has no blobs. Its incarnation may be 0, for the container that has the name.
    pub(crate) fn new(
        client: &'a Arc<Inner>,
        commit: Commit<'a>,
        bytes: Bytes,
        autocreate: bool,
    ) -> Self {
        let (ids, tries) = (commit.request_ids(), Tries::default());
        Self { client, commit, bytes, autocreate, ids, tries, first_sent: 0, declined: false }
    }

    pub(crate) async fn run(&mut self) -> Result<NewVersion, Error> {
        let outcome = match self.offer().await.transpose() {
            Some(outcome) => outcome,
            None => Box::pin(self.write_chunks()).await,
        };
        match outcome {
            Err(error) if self.is_open(&error) => Box::pin(self.cancel(error)).await,
            outcome => outcome.map_err(|error| self.explain(error)),
        }
    }

    /// Sends the bytes. Gives nothing if they must be written as chunks.
    async fn offer(&mut self) -> Result<Option<NewVersion>, Error> {
        let place = self.commit.place;
        let (metadata, route) = (&place.metadata, place.route());
        for _ in 0..MOST_OFFERS {
            let intake = metadata.intake(route);
            if !intake.takes(self.commit.size) {
                break;
            }
            if !self.tries.are_open() {
                self.first_sent = intake.log_time;
            }
            let answer = self.send(metadata, &self.bytes, || self.commit.full(Vec::new())).await?;
            self.declined = !matches!(answer.outcome, Some(Outcome::Stored(_)));
            match answer.outcome {
                Some(Outcome::Stored(stored)) => {
                    return self.stored(stored, &answer.policy).map(Some);
                }
                Some(Outcome::Refused(failure)) => match metadata.refusal(failure) {
                    Error::NoSuchContainer(_) | Error::NoSuchAccount(_) if self.autocreate => {
                        Box::pin(place.create_container()).await?;
                    }
                    error => return Err(error),
                },
                Some(Outcome::Untimely(_)) if self.tries.are_open() => {
                    return Err(Error::unavailable("the request is too old to be repeated"));
                }
                Some(Outcome::Untimely(_)) => {}
                Some(Outcome::AsChunks(reason)) => {
                    tracing::debug!(reason, "a small content is written as chunks");
                    break;
                }
                Some(Outcome::Imported(_)) | None => {
                    return Err(Error::indeterminate("a small content got an unknown answer"));
                }
            }
        }
        Ok(None)
    }

    async fn send(
        &self,
        metadata: &Arc<Metadata>,
        bytes: &Bytes,
        object: impl Fn() -> v1::StoreObjectRequest + Sync,
    ) -> Result<v1::SmallResponse, Error> {
        let (route, first_sent, object) = (self.commit.place.route(), self.first_sent, &object);
        let under = move |id: Vec<u8>| {
            self.tries.call(metadata, route, move |mut client| {
                let object =
                    v1::StoreObjectRequest { request_id: id.clone(), first_sent, ..object() };
                let (object, content) = (Some(object), Some(bytes.clone().into()));
                let request = with_level(v1::StoreSmallRequest { object, content });
                async move { client.store_small(request).await }
            })
        };
        self.ids.send(under).await
    }

    fn stored(&self, answer: v1::CommitResponse, policy: &str) -> Result<NewVersion, Error> {
        // A repeated answer names no policy if the container is gone by then.
        let policy = policy.parse().ok().or_else(|| self.commit.policy.cloned());
        let default = || Some(self.client.metadata.known_map()?.default_policy.clone());
        let lacks = || Error::indeterminate("a small content was stored with an unknown policy");
        let policy = policy.or_else(default).ok_or_else(lacks)?;
        Ok(NewVersion { committed: Committed::of(answer)?, policy, failures: Vec::new() })
    }

    async fn write_chunks(&self) -> Result<NewVersion, Error> {
        let Commit { place, object, size, incarnation, .. } = self.commit;
        let placer = MetadataPlacer {
            policy: self.commit.policy.cloned(),
            size: Some(size),
            object: Some(object.clone()),
            ..MetadataPlacer::first(place)
        };
        let prepared = &placer.begin(self.autocreate).await?;
        let leftovers = &Arc::new(Leftovers::new(self.client.servers.clone()));
        let outcome = async {
            let (client, content) = (self.client, prepared.blob);
            let writing =
                Writing { client, place, object, prepared, content, leftovers, shrinks: false };
            let written =
                place.in_time("writing", writing.run(self.bytes.clone().into(), false)).await?;
            let policy = prepared.policy.name.clone();
            let commit = Commit {
                incarnation: if incarnation == 0 { prepared.incarnation } else { incarnation },
                blobs: &[prepared.blob],
                policy: Some(&policy),
                ..self.commit.clone()
            };
            let extents = Vec::from_iter((size > 0).then(|| prepared.extent(written.metachunks)));
            let open_since = self.tries.are_open().then_some(self.first_sent);
            let committed = commit.run_as(&self.ids, open_since, extents, leftovers).await?;
            Ok(NewVersion { committed, policy, failures: written.failures })
        }
        .await;
        if outcome.is_err() {
            leftovers.tidy().await;
        }
        outcome
    }

    /// Whether the bytes may be stored in spite of this error.
    fn is_open(&self, error: &Error) -> bool {
        self.tries.are_open() && (self.declined || error.kind() == ErrorKind::Indeterminate)
    }

    /// Settles the open tries with a request under their id whose conditions contradict each other. It
    /// gets the answer of a try that came first; later tries get its refusal. Like an abort, it has a
    /// deadline of its own.
    async fn cancel(&self, error: Error) -> Result<NewVersion, Error> {
        let tagged = |digit: &str| Condition::Latest(Precondition::Etag(digit.repeat(32)));
        let object = || v1::StoreObjectRequest {
            size: 0,
            hash: Some(hash_of(&[]).0.to_vec()),
            conditions: conditions_to(vec![tagged("0"), tagged("1")]),
            ..self.commit.full(Vec::new())
        };
        let metadata = self.commit.place.metadata.without_end();
        match (self.send(&metadata, &Bytes::new(), object).await, error) {
            (Ok(v1::SmallResponse { outcome: Some(Outcome::Stored(stored)), policy, .. }), _) => {
                self.stored(stored, &policy)
            }
            (Err(Error::Precondition(_)), Error::Indeterminate(error)) => {
                Err(self.explain(Error::unavailable(format!("the write was aborted; {error}"))))
            }
            (Err(Error::Precondition(_)), error) => Err(self.explain(error)),
            (_, error @ Error::Indeterminate(_)) => Err(error),
            (_, Error::DeadlineReached { .. }) => {
                Err(Error::indeterminate("a try was not answered before the deadline"))
            }
            (_, error) => {
                Err(Error::indeterminate(format!("an earlier try was not answered; {error}")))
            }
        }
    }

    /// Names the deadline if it ended a write that certainly stored nothing.
    fn explain(&self, error: Error) -> Error {
        match error {
            Error::Unavailable(_) if self.commit.place.metadata.is_late() => {
                Error::DeadlineReached { stage: "the commit" }
            }
            error => error,
        }
    }
}
