//! Inline writes whose attempts are declined, late or get no response. The objects are empty, so no chunk is needed.

use super::{MAP_TIME, ScriptedAction, ServerScript, client_with_timeout};
use crate::{Error, Stored};
use proto::v1::{self, small_response::Outcome};
use std::{sync::Arc, time::Duration};

/// The log time in responses: an hour ahead of the map's.
pub(super) const LOG_TIME: u64 = MAP_TIME + 3_600_000_000;

const UNTIMELY: Outcome = Outcome::Untimely(v1::Empty {});

async fn put(
    first: ScriptedAction,
    outcomes: &[Outcome],
) -> (Result<Stored, Error>, Arc<ServerScript>) {
    let (client, script) = client_with_timeout([("store_small", first)], Duration::from_secs(30));
    script.inline_outcomes.lock().extend(outcomes.iter().cloned());
    let container = client.container(&"a".parse().unwrap(), &"c".parse().unwrap());
    (container.put_object(&"o".parse().unwrap(), "").await, script)
}

#[tokio::test(start_paused = true)]
async fn request_time_is_corrected_only_if_every_attempt_got_a_response() {
    let stored = Outcome::Stored(v1::CommitResponse { content: vec![3; 16], ..Default::default() });
    let uses_log_time = |script: &ServerScript| {
        Vec::from_iter(script.first_sent.lock().iter().map(|at| *at >= LOG_TIME))
    };
    let (outcome, script) = put(ScriptedAction::Respond, &[UNTIMELY, stored]).await;
    outcome.unwrap();
    assert_eq!(uses_log_time(&script), [false, true]);

    let (outcome, script) = put(ScriptedAction::Disconnect, &[UNTIMELY, UNTIMELY]).await;
    assert!(matches!(outcome, Err(Error::Indeterminate(_))), "{outcome:?}");
    assert_eq!(uses_log_time(&script), [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn fallback_to_chunks_reuses_id_and_time_of_an_unresolved_attempt() {
    let (outcome, script) = put(ScriptedAction::Hang, &[Outcome::AsChunks("off".into())]).await;
    outcome.unwrap();
    // The response references no blob of this upload, so the client concludes that the inline attempt was applied, and
    // aborts its blob.
    assert_eq!(
        script.methods(),
        ["store_small", "store_small", "prepare", "store_object", "abort"]
    );
    let (calls, first_sent) = (script.calls.lock(), script.first_sent.lock());
    assert_eq!(calls[0].2, calls[3].2);
    assert_eq!(*first_sent, [first_sent[0]; 3]);
}
