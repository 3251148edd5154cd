//! Small contents whose tries are declined, late or unanswered. They are empty, so no chunk is needed.

use super::{Act, NOON, Script, patient_client};
use crate::{Error, Stored};
use proto::v1::{self, small_response::Outcome};
use std::{sync::Arc, time::Duration};

/// The time that answers tell: an hour ahead of the map's.
pub(super) const LOG_TIME: u64 = NOON + 3_600_000_000;

const UNTIMELY: Outcome = Outcome::Untimely(v1::Empty {});

async fn put(first: Act, outcomes: &[Outcome]) -> (Result<Stored, Error>, Arc<Script>) {
    let (client, script) = patient_client([("store_small", first)], Duration::from_secs(30));
    script.outcomes.lock().extend(outcomes.iter().cloned());
    let container = client.container(&"a".parse().unwrap(), &"c".parse().unwrap());
    (container.put_object(&"o".parse().unwrap(), "").await, script)
}

#[tokio::test(start_paused = true)]
async fn the_time_of_a_request_is_corrected_only_if_every_try_was_answered() {
    let stored = Outcome::Stored(v1::CommitResponse { content: vec![3; 16], ..Default::default() });
    let corrected =
        |script: &Script| Vec::from_iter(script.first_sent.lock().iter().map(|at| *at >= LOG_TIME));
    let (outcome, script) = put(Act::Answer, &[UNTIMELY, stored]).await;
    outcome.unwrap();
    assert_eq!(corrected(&script), [false, true]);

    let (outcome, script) = put(Act::BreakOff, &[UNTIMELY, UNTIMELY]).await;
    assert!(matches!(outcome, Err(Error::Indeterminate(_))), "{outcome:?}");
    assert_eq!(corrected(&script), [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn chunks_after_an_unanswered_try_have_its_id_and_its_time() {
    let (outcome, script) = put(Act::Hang, &[Outcome::AsChunks("off".into())]).await;
    outcome.unwrap();
    // The answer names no blob of this upload, so the bytes came first.
    assert_eq!(
        script.methods(),
        ["store_small", "store_small", "prepare", "store_object", "abort"]
    );
    let (calls, first_sent) = (script.calls.lock(), script.first_sent.lock());
    assert_eq!(calls[0].2, calls[3].2);
    assert_eq!(*first_sent, [first_sent[0]; 3]);
}
