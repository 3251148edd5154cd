//! Calls for a client of a gateway.

use super::{ScriptedAction, account, client};
use crate::{Error, WaitingCaller};
use futures::{FutureExt, future::BoxFuture};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

struct LeavesAt(Instant);

impl WaitingCaller for LeavesAt {
    fn has_gone(&self) -> BoxFuture<'_, bool> {
        futures::future::ready(Instant::now() >= self.0).boxed()
    }
}

fn leaving_in(seconds: u64) -> Arc<LeavesAt> {
    Arc::new(LeavesAt(Instant::now() + Duration::from_secs(seconds)))
}

#[tokio::test(start_paused = true)]
async fn no_attempt_begins_after_the_caller_has_gone() {
    let (client, script) = client(vec![("create_account", ScriptedAction::Disconnect); 1000]);
    client.metadata().map().await.unwrap();
    let error = client.for_caller(leaving_in(0)).create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
    assert_eq!(script.methods().len(), 0);

    let started = Instant::now();
    let error = client.for_caller(leaving_in(3)).create_account(&account()).await.unwrap_err();
    assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");
    assert!(started.elapsed() <= Duration::from_secs(4), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_caller_waits_only_a_second_for_a_partition_that_has_long_been_silent() {
    let (client, script) = client(vec![("create_account", ScriptedAction::Hang); 1000]);
    client.metadata().map().await.unwrap();
    let for_caller = client.for_caller(leaving_in(3600));
    for seconds in [11, 1, 1] {
        let started = Instant::now();
        let error = for_caller.create_account(&account()).await.unwrap_err();
        assert!(matches!(error, Error::Indeterminate(_)), "{error:?}");
        assert_eq!(started.elapsed().as_secs(), seconds);
    }
    script.actions.lock().clear();
    assert!(for_caller.create_account(&account()).await.unwrap());
}
