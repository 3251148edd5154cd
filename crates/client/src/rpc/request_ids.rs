//! Changes that their caller repeats as a whole, as the SDKs of S3 do when an answer is lost.
//!
//! A partition keeps answers by request id, refusals too. So all tries of a change derive their ids
//! from one key and a number, and the nth try uses the numbers 0 to n-1 until one is not refused: it
//! finds an earlier try that was applied, and no refusal sticks.

use crate::{Error, container::Place};
use model::{ErrorKind, ObjectName, RequestId};

/// Later tries get a random id: each number may cost a command.
const MOST_TRIES: u32 = 16;

/// One try of a change.
#[derive(Clone, Copy)]
pub(crate) struct Try {
    pub(crate) key: [u8; 32],
    /// From 1.
    pub(crate) attempt: u32,
}

/// The request ids of one change.
pub(crate) struct RequestIds {
    earlier: Vec<Vec<u8>>,
    own: Vec<u8>,
}

impl RequestIds {
    /// `facts` tell this change from others of the object that have the same key.
    pub(crate) fn new(
        place: &Place,
        object: &ObjectName,
        this: Option<Try>,
        facts: &[&[u8]],
    ) -> Self {
        let Some(this) = this.filter(|this| (1..=MOST_TRIES).contains(&this.attempt)) else {
            return Self { earlier: Vec::new(), own: place.metadata.request_id() };
        };
        let mut hasher = blake3::Hasher::new_keyed(&this.key);
        let names = [place.account.as_str(), place.container.as_str(), object.as_str()];
        for fact in names.map(str::as_bytes).iter().chain(facts) {
            hasher.update(&(fact.len() as u64).to_le_bytes()).update(fact);
        }
        let id = |number: u32| {
            let hash = hasher.clone().update(&number.to_le_bytes()).finalize();
            hash.as_bytes()[..RequestId::LEN].to_vec()
        };
        Self { earlier: (0..this.attempt - 1).map(id).collect(), own: id(this.attempt - 1) }
    }

    /// Sends the change under one id after the other, until it is not refused.
    pub(crate) async fn send<T, Fut>(&self, send: impl Fn(Vec<u8>) -> Fut) -> Result<T, Error>
    where
        Fut: Future<Output = Result<T, Error>>,
    {
        for id in &self.earlier {
            match send(id.clone()).await {
                Err(error) if is_verdict(&error) => {}
                outcome => return outcome,
            }
        }
        send(self.own.clone()).await
    }
}

/// Whether the partition answered. Otherwise a try may have been applied under this id, and the next
/// id would apply the change twice.
fn is_verdict(error: &Error) -> bool {
    use ErrorKind::{Indeterminate, Internal, Unavailable};
    error.is_frozen() || !matches!(error.kind(), Unavailable | Indeterminate | Internal)
}
