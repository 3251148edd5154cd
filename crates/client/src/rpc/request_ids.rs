//! Request IDs for changes that the caller retries as a whole, as S3 SDKs do after a lost response.
//!
//! A partition caches responses by request ID, including rejections. All attempts of a change therefore derive a
//! sequence of IDs from one key. Attempt n sends the first n IDs in turn, until one is not rejected. If an earlier
//! attempt was applied, its ID returns the cached success; if all earlier attempts were rejected, the last ID is still
//! unused.

use crate::{Error, rpc::container_handle::ContainerHandle};
use model::{ErrorKind, ObjectName, RequestId};

/// Attempts beyond this number get a random ID, because each ID that is tried may cost a Raft command.
const MAX_ATTEMPTS: u32 = 16;

/// One attempt of a change.
#[derive(Clone, Copy)]
pub(crate) struct CallerAttempt {
    pub(crate) key: [u8; 32],
    /// Counted from 1.
    pub(crate) attempt: u32,
}

/// The request IDs of one change.
pub(crate) struct RequestIds {
    /// The IDs that earlier attempts introduced, in order.
    earlier: Vec<Vec<u8>>,
    /// The ID that this attempt introduces.
    own: Vec<u8>,
}

impl RequestIds {
    /// `id_inputs` distinguish this change from other changes of the object that have the same key.
    pub(crate) fn new(
        handle: &ContainerHandle,
        object: &ObjectName,
        current: Option<CallerAttempt>,
        id_inputs: &[&[u8]],
    ) -> Self {
        let Some(current) = current.filter(|current| (1..=MAX_ATTEMPTS).contains(&current.attempt))
        else {
            return Self { earlier: Vec::new(), own: handle.metadata.request_id() };
        };
        let mut hasher = blake3::Hasher::new_keyed(&current.key);
        let names = [handle.account.as_str(), handle.container.as_str(), object.as_str()];
        for input in names.map(str::as_bytes).iter().chain(id_inputs) {
            hasher.update(&(input.len() as u64).to_le_bytes()).update(input);
        }
        let id = |number: u32| {
            let hash = hasher.clone().update(&number.to_le_bytes()).finalize();
            hash.as_bytes()[..RequestId::LEN].to_vec()
        };
        Self { earlier: (0..current.attempt - 1).map(id).collect(), own: id(current.attempt - 1) }
    }

    /// The ID that this attempt introduces.
    pub(crate) fn into_own(self) -> Vec<u8> {
        self.own
    }

    /// Sends the change with each ID in turn, until one is not rejected.
    pub(crate) async fn send<T, Fut>(&self, send: impl Fn(Vec<u8>) -> Fut) -> Result<T, Error>
    where
        Fut: Future<Output = Result<T, Error>>,
    {
        for id in &self.earlier {
            match send(id.clone()).await {
                Err(error) if is_definite_rejection(&error) => {}
                outcome => return outcome,
            }
        }
        send(self.own.clone()).await
    }
}

/// Whether the partition definitely rejected the change. Otherwise an attempt may have been applied with this ID, and
/// sending the next ID would apply the change twice.
fn is_definite_rejection(error: &Error) -> bool {
    use ErrorKind::{Indeterminate, Internal, Unavailable};
    error.is_frozen() || !matches!(error.kind(), Unavailable | Indeterminate | Internal)
}
