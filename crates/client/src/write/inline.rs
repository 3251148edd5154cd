//! Stores a small object: inline in the Raft command, or as chunks if the leader declines inline data.
//!
//! Both ways use the same request IDs, so the partition applies only one of them. An inline attempt has no blob, so an
//! abort cannot stop it. If such an attempt got no response, the write has certainly failed only once the partition has
//! recorded a rejection for its ID.

use crate::{
    Error,
    read::small::hash_of,
    rpc::{
        context::ClientContext,
        metadata::{MetadataRpc, with_level},
        request_ids::RequestIds,
    },
    write::{
        blob::BlobWrite,
        commit::{CommitOutcome, PendingCommit, WriteOutcome},
        inline_attempts::InlineAttempts,
        orphans::OrphanGuard,
        prepare::MetadataPlacer,
    },
};
use bytes::Bytes;
use model::{Condition, Description, ErrorKind, Precondition};
use proto::{
    convert::conditions_to,
    v1::{self, metadata_client::MetadataClient, small_response::Outcome},
};
use std::sync::Arc;

/// Maximum number of inline attempts before falling back to chunks. An attempt is repeated if the container was
/// missing, or the log time was wrong.
const MAX_INLINE_ATTEMPTS: usize = 4;

/// A new version whose bytes are in memory.
pub(crate) struct SmallWrite<'a> {
    client: &'a Arc<ClientContext>,
    commit: PendingCommit<'a>,
    bytes: Bytes,
    autocreate: bool,
    ids: RequestIds,
    attempts: InlineAttempts,
    /// Log time of the oldest attempt whose outcome may be unknown.
    first_sent: u64,
    /// Whether a leader responded without proposing a command to the log.
    declined: bool,
}

impl<'a> SmallWrite<'a> {
    /// The commit must have no blobs. An incarnation of 0 matches any container with the name.
    pub(crate) fn new(
        client: &'a Arc<ClientContext>,
        commit: PendingCommit<'a>,
        bytes: Bytes,
        autocreate: bool,
    ) -> Self {
        let (ids, attempts) = (commit.request_ids(), InlineAttempts::default());
        Self { client, commit, bytes, autocreate, ids, attempts, first_sent: 0, declined: false }
    }

    pub(crate) async fn run(&mut self) -> Result<WriteOutcome, Error> {
        let outcome = match self.send_inline().await.transpose() {
            Some(outcome) => outcome,
            None => Box::pin(self.write_chunks()).await,
        };
        match outcome {
            Err(error) if self.may_be_stored(&error) => Box::pin(self.cancel(error)).await,
            outcome => outcome.map_err(|error| self.refine_error(error)),
        }
    }

    /// Returns the data and the metadata of a rejected write.
    pub(crate) fn into_input(self) -> (Bytes, Description) {
        (self.bytes, self.commit.description)
    }

    /// Sends the data inline. Returns `None` if it must be written as chunks.
    async fn send_inline(&mut self) -> Result<Option<WriteOutcome>, Error> {
        let handle = self.commit.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        for _ in 0..MAX_INLINE_ATTEMPTS {
            let inline_limit = metadata.inline_limit(route);
            if !inline_limit.accepts(self.commit.size) {
                break;
            }
            if !self.attempts.any_unresolved() {
                self.first_sent = inline_limit.log_time;
            }
            let response =
                self.send(metadata, &self.bytes, || self.commit.full_request(Vec::new())).await?;
            self.declined = !matches!(response.outcome, Some(Outcome::Stored(_)));
            match response.outcome {
                Some(Outcome::Stored(stored)) => {
                    return self.to_outcome(stored, &response.policy).map(Some);
                }
                Some(Outcome::Refused(failure)) => match Error::from(model::Error::from(failure)) {
                    Error::NoSuchContainer(_) | Error::NoSuchAccount(_) if self.autocreate => {
                        Box::pin(handle.create_container()).await?;
                    }
                    error => return Err(metadata.explained_error(route, error).await),
                },
                Some(Outcome::Untimely(_)) if self.attempts.any_unresolved() => {
                    return Err(Error::unavailable("the request is too old to be retried"));
                }
                Some(Outcome::Untimely(_)) => {}
                Some(Outcome::AsChunks(reason)) => {
                    tracing::debug!(
                        reason,
                        "the leader declined inline data, so a small object is written as \
                     chunks"
                    );
                    break;
                }
                Some(Outcome::Imported(_)) | None => {
                    return Err(Error::indeterminate(
                        "the write of a small object got an unexpected response",
                    ));
                }
            }
        }
        Ok(None)
    }

    async fn send(
        &self,
        metadata: &Arc<MetadataRpc>,
        bytes: &Bytes,
        object: impl Fn() -> v1::StoreObjectRequest + Sync,
    ) -> Result<v1::SmallResponse, Error> {
        let (route, first_sent, object) = (self.commit.handle.route(), self.first_sent, &object);
        let send_with_id = move |id: Vec<u8>| {
            self.attempts.call(metadata, route, move |channel| {
                let object =
                    v1::StoreObjectRequest { request_id: id.clone(), first_sent, ..object() };
                let (object, content) = (Some(object), Some(bytes.clone().into()));
                let request = with_level(v1::StoreSmallRequest { object, content });
                async move { MetadataClient::new(channel).store_small(request).await }
            })
        };
        self.ids.send(send_with_id).await
    }

    fn to_outcome(
        &self,
        response: v1::CommitResponse,
        policy: &str,
    ) -> Result<WriteOutcome, Error> {
        // A cached response has no policy if the container was deleted in the meantime.
        let policy = policy.parse().ok().or_else(|| self.commit.policy.cloned());
        let default = || Some(self.client.metadata.known_map()?.default_policy.clone());
        let unknown_policy_error =
            || Error::indeterminate("a small object was stored with an unknown policy");
        let policy = policy.or_else(default).ok_or_else(unknown_policy_error)?;
        Ok(WriteOutcome {
            committed: CommitOutcome::from_response(response)?,
            policy,
            failures: Vec::new(),
        })
    }

    async fn write_chunks(&self) -> Result<WriteOutcome, Error> {
        let PendingCommit { handle, object, size, incarnation, .. } = self.commit;
        let placer = MetadataPlacer {
            policy: self.commit.policy.cloned(),
            size: Some(size),
            object: Some(object.clone()),
            encrypted: self.commit.options.is_encrypted(),
            shrinks: self.commit.options.moved_from.is_some(),
            ..MetadataPlacer::new(handle)
        };
        let prepared = &placer.begin(self.autocreate).await?;
        let orphans = &Arc::new(OrphanGuard::new(self.client.chunk_servers.clone()));
        let outcome = async {
            let (client, content) =
                (self.client, self.commit.options.encryption_mark().apply(prepared.blob));
            let blob_write =
                BlobWrite { client, handle, object, prepared, content, orphans, shrinks: false };
            let written = handle
                .within_deadline("writing", blob_write.run(self.bytes.clone().into(), false))
                .await?;
            let policy = prepared.policy.name.clone();
            let commit = PendingCommit {
                incarnation: if incarnation == 0 { prepared.incarnation } else { incarnation },
                blobs: &[prepared.blob],
                policy: Some(&policy),
                ..self.commit.clone()
            };
            let extents = Vec::from_iter((size > 0).then(|| prepared.extent(written.metachunks)));
            let unresolved_since = self.attempts.any_unresolved().then_some(self.first_sent);
            let committed =
                commit.run_with_ids(&self.ids, unresolved_since, extents, orphans).await?;
            Ok(WriteOutcome { committed, policy, failures: written.failures })
        }
        .await;
        if outcome.is_err() {
            orphans.clean_up().await;
        }
        outcome
    }

    /// Whether the data may have been stored despite this error.
    fn may_be_stored(&self, error: &Error) -> bool {
        self.attempts.any_unresolved()
            && (self.declined || error.kind() == ErrorKind::Indeterminate)
    }

    /// Resolves attempts of unknown outcome, by sending a request with their ID and with conditions that cannot both
    /// hold. If an attempt was applied first, the request returns that attempt's response. Otherwise the request is
    /// rejected, and attempts that arrive later get the cached rejection. Like an abort, the request ignores the
    /// write's deadline.
    async fn cancel(&self, error: Error) -> Result<WriteOutcome, Error> {
        let etag_is = |digit: &str| Condition::Latest(Precondition::Etag(digit.repeat(32)));
        let object = || v1::StoreObjectRequest {
            size: 0,
            hash: Some(hash_of(&[]).0.to_vec()),
            conditions: conditions_to(vec![etag_is("0"), etag_is("1")]),
            ..self.commit.full_request(Vec::new())
        };
        let metadata = self.commit.handle.metadata.without_deadline();
        match (self.send(&metadata, &Bytes::new(), object).await, error) {
            (Ok(v1::SmallResponse { outcome: Some(Outcome::Stored(stored)), policy, .. }), _) => {
                self.to_outcome(stored, &policy)
            }
            (Err(Error::Precondition(_)), error @ Error::Indeterminate(_)) => {
                let aborted = error.restated(ErrorKind::Unavailable, "the write was aborted; ");
                Err(self.refine_error(aborted))
            }
            (Err(Error::Precondition(_)), error) => Err(self.refine_error(error)),
            (_, error @ Error::Indeterminate(_)) => Err(error),
            (_, Error::DeadlineReached { .. }) => {
                Err(Error::indeterminate("an attempt got no response before the deadline"))
            }
            (_, error) => {
                Err(error
                    .restated(ErrorKind::Indeterminate, "an earlier attempt got no response; "))
            }
        }
    }

    /// Refines an error of a write that certainly stored nothing: reports the deadline if that was the cause.
    fn refine_error(&self, error: Error) -> Error {
        match error {
            Error::Unavailable(_) if self.commit.handle.metadata.is_past_deadline() => {
                Error::DeadlineReached { stage: "the commit" }
            }
            error => error,
        }
    }
}
