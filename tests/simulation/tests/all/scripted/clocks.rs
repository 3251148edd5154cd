//! Wall clocks that are wrong.

use super::steps::{HOUR, container, keep_one_copy, name};
use client::{ContainerLock, Lock, LockMode, Retention};
use simulation::script::Setup;

#[test]
fn a_clock_that_is_an_hour_ahead_ends_no_retention() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let (vault, deed) = (container(&cluster.client, "vault"), name("deed"));
        vault.create_container().lock(ContainerLock::default()).await.unwrap();
        let retention = Retention { mode: LockMode::Compliance, until: cluster.now() + 30 * 60 };
        let lock = Lock { retention: Some(retention), hold: false };
        let version = vault.put_object(&deed, "signed").lock(lock).await.unwrap().version;

        cluster.stop("meta-0").await;
        cluster.advance_clocks(HOUR);
        cluster.start("meta-0").await;
        let vault = container(&cluster.new_client(), "vault");
        let error = vault.remove_object(&deed).version(version).await.unwrap_err();
        assert!(error.is_locked(), "{error}");
        assert!(error.to_string().contains("the clock may be wrong"), "{error}");

        cluster.client.cluster().confirm_clock().await.unwrap();
        vault.remove_object(&deed).version(version).await.unwrap();
    });
}
