//! Requests to change a version's policy, and policies that change under an upload.

mod races;

use crate::{
    cluster::{StoreFixture, account, container, manual_packer, object, policy, stones, test_data},
    uploads::UploadFixture,
};
use cairn_client::{
    Condition, ContainerLock, Error, ErrorKind, Lock, PolicyName, Source, Versioning, Which,
    admin::Role,
};
use futures::{StreamExt, stream};
use model::{Failures, Goal};
use operator::ClientExt;
use proto::v1::{self, upkeep_client::UpkeepClient};
use std::time::Duration;
use tokio::sync::oneshot;

const WAIT: Duration = Duration::from_secs(60);

fn named(policy: &str) -> PolicyName {
    policy.parse().unwrap()
}

/// Makes `STANDARD` (3+2) the default, with a goal that replaces `EC` and `COPIES`.
async fn set_goal(cluster: &StoreFixture) {
    let goal = Goal {
        policy: named("STANDARD"),
        failures: Failures { hosts: 0, disks: 2 },
        replaces: ["EC", "COPIES"].map(named).into(),
        epoch: cluster.client.cluster().map().await.unwrap().epoch,
    };
    let request = v1::SetGoalRequest {
        request_id: vec![1; 16],
        goal: Some(goal.into()),
        policy: Some(policy("STANDARD", "ec/algo=rs_vand,k=3,m=2", 1).into()),
        class: None,
        make_default: true,
    };
    UpkeepClient::new(cluster.channel.clone()).set_goal(request).await.unwrap();
}

/// Uploads an object under `EC`, with `event` between its first and its later placements.
async fn assert_upload_survives(cluster: &StoreFixture, event: impl Future<Output = ()>) {
    let (stones, o, data) = (stones(&cluster.client), object("o"), test_data(12 << 20));
    let ((reach, reached), (resume, resumed)) = (oneshot::channel(), oneshot::channel());
    let (start, rest) = (data.slice(..1 << 20), data.slice(1 << 20..));
    let rest = stream::once(async move {
        reach.send(()).unwrap();
        resumed.await.map(|()| rest).map_err(std::io::Error::other)
    });
    let source = Source::stream(stream::iter([Ok(start)]).chain(rest).boxed());
    let upload = tokio::spawn(stones.put_object(&o, source).policy(named("EC")).into_future());
    reached.await.unwrap();
    event.await;
    resume.send(()).unwrap();
    upload.await.unwrap().unwrap();
    assert_eq!(stones.show_object(&o).await.unwrap().method.unwrap().width(), 6);
    assert!(stones.get_object(&o).await.unwrap().bytes().await.unwrap() == data);
}

#[tokio::test]
async fn an_upload_keeps_its_code_when_its_policy_is_redefined() {
    let cluster = StoreFixture::start().await;
    let narrower = policy("EC", "ec/algo=rs_vand,k=2,m=2", 2);
    let redefine = async { cluster.client.cluster().set_policy(narrower, false).await.unwrap() };
    assert_upload_survives(&cluster, redefine).await;
    cluster.stop().await;
}

#[tokio::test]
async fn an_upload_keeps_its_code_when_a_goal_replaces_its_policy() {
    let cluster = StoreFixture::start().await;
    assert_upload_survives(&cluster, set_goal(&cluster)).await;
    cluster.stop().await;
}

#[tokio::test]
async fn no_write_can_choose_a_replaced_policy() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o, standard) = (stones(&cluster.client), object("o"), named("STANDARD"));
    stones.create_container().policy(named("COPIES")).await.unwrap();
    stones.put_object(&o, test_data(200_000)).await.unwrap();
    set_goal(&cluster).await;
    let (_, goals) = cluster.client.map_and_goals().await.unwrap();
    assert_eq!(*goals.resolve(&named("EC")), standard);

    assert_eq!(stones.append_object(&o, "more").await.unwrap().policy, standard);
    for size in [10, 200_000] {
        let put = || stones.put_object(&o, test_data(size));
        assert_eq!(put().await.unwrap().policy, standard);
        assert_eq!(put().policy(named("EC")).await.unwrap().policy, standard);
    }
    assert_eq!(stones.put_object(&o, "x").policy(named("BY_SIZE")).await.unwrap().policy, standard);
    assert_eq!(UploadFixture::new(&cluster.client, "p", "EC").await.upload.policy, standard);
    let change = stones.change_policy(&o, named("EC")).await.unwrap();
    assert_eq!((change.policy, change.queued, change.done), (standard, false, true));
    cluster.stop().await;
}

#[tokio::test]
async fn a_change_ends_under_the_policy_that_an_upload_would_get() {
    let cluster = StoreFixture::start_packing().await;
    let (stones, o) = (stones(&cluster.create_user("w", Role::Writer, "acme").await), object("o"));
    for (size, target) in [(0, "COPIES"), (10, "COPIES"), (200_000, "BY_SIZE")] {
        let version =
            stones.put_object(&o, test_data(size)).policy(named("TINY")).await.unwrap().version;
        for is_first in [true, false] {
            let change = stones.change_policy(&o, named("BY_SIZE")).wait(WAIT).await.unwrap();
            assert!(change.done && change.queued == is_first, "{size}: {change:?}");
            assert_eq!((change.version, change.policy), (version, named(target)));
        }
        assert_eq!(stones.show_object(&o).await.unwrap().entry.policy, named(target));
    }
    // The first extent will have the new code, and the appended one will not.
    let appended = object("appended");
    let redefined = policy("BY_SIZE", "plain/nb_copy=2", 4);
    for definition in [redefined.clone(), policy("BY_SIZE", "plain/nb_copy=1", 4)] {
        cluster.client.cluster().set_policy(definition, false).await.unwrap();
        stones.append_object(&appended, test_data(200_000)).policy(named("BY_SIZE")).await.unwrap();
    }
    cluster.client.cluster().set_policy(redefined.clone(), false).await.unwrap();
    for name in [o, appended] {
        assert!(stones.change_policy(&name, named("BY_SIZE")).wait(WAIT).await.unwrap().done);
        let located = stones.locate_object(&name).await.unwrap().object;
        assert!(located.extents().iter().all(|extent| extent.method == redefined.method), "{name}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_wait_ends_with_the_reason_why_the_change_is_stuck() {
    let packing = packer::Config { retry_pause: Duration::from_millis(10), ..manual_packer() };
    let cluster = StoreFixture::start_packing_with(packing, |_| ()).await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.put_object(&o, test_data(200_000)).policy(named("TINY")).await.unwrap();
    let chunk = stones.locate_object(&o).await.unwrap().chunks.remove(0);
    cluster.pause_repairs().await;
    std::fs::remove_file(cluster.chunk_path(chunk.volume.unwrap().id, &chunk.name)).unwrap();
    let change = stones.change_policy(&o, named("EC")).wait(WAIT).await.unwrap();
    assert!(!change.done && change.stuck.is_some(), "{change:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn each_version_of_a_batch_has_its_own_result() {
    use ErrorKind::{Drained, NotFound, Precondition};
    // Without a packer, requests stay queued.
    let cluster = StoreFixture::start().await;
    let (stones, acme, name) = (stones(&cluster.client), account("acme"), container("stones"));
    stones.create_container().versioning(Versioning::Unlimited).await.unwrap();
    for name in ["plain", "other", "drained", "deleted"] {
        stones.put_object(&object(name), "data").await.unwrap();
    }
    stones.drain_object(&object("drained")).await.unwrap();
    let marker = stones.delete_object(&object("deleted")).await.unwrap().version;
    let current = |name, size| (object(name), Which::Current, vec![Condition::Size(size)]);
    let mut batch = vec![current("missing", 4); 1000];
    batch.push((object("deleted"), Which::Number(marker), Vec::new()));
    batch.extend([current("drained", 4), current("other", 5), current("plain", 4)]);
    for is_first in [true, false] {
        let results = cluster
            .client
            .change_policies(&acme, &name, named("COPIES"), batch.clone())
            .await
            .unwrap();
        let results =
            results.into_iter().skip(999).map(|r| r.map(|c| c.queued).map_err(|e| e.kind()));
        let expected =
            [Err(NotFound), Err(NotFound), Err(Drained), Err(Precondition), Ok(is_first)];
        assert_eq!(Vec::from_iter(results), expected);
    }
    let back = stones.change_policy(&object("plain"), named("EC")).wait(Duration::from_millis(50));
    assert!(back.await.is_ok_and(|change| change.queued && !change.done));
    cluster.stop().await;
}

#[tokio::test]
async fn a_change_obeys_roles_locks_and_freezes() {
    let cluster = StoreFixture::start().await;
    let (client, o) = (&cluster.client, object("o"));
    let change = |policy| stones(client).change_policy(&o, named(policy));
    assert_eq!(change("COPIES").await.unwrap_err().kind(), ErrorKind::NotFound);
    stones(client).create_container().lock(ContainerLock::default()).await.unwrap();
    stones(client).put_object(&o, "deed").lock(Lock { retention: None, hold: true }).await.unwrap();
    for (role, account) in [(Role::Reader, "acme"), (Role::Admin, "other")] {
        let user = stones(&cluster.create_user("u", role, account).await);
        assert_eq!(
            user.change_policy(&o, named("COPIES")).await.unwrap_err().kind(),
            ErrorKind::Denied
        );
    }
    assert!(matches!(change("UNKNOWN").await, Err(Error::Invalid(_))));
    let too_wide = stones(client).put_object(&o, "x").policy(named("EC84")).await.unwrap_err();
    assert_eq!(change("EC84").await.unwrap_err().kind(), too_wide.kind());
    assert!(change("TINY").await.unwrap_err().is_locked());
    assert!(change("COPIES").await.unwrap().queued, "three copies have the parity of 4+2");
    client.freeze_container(&account("acme"), &container("stones")).await.unwrap();
    assert!(change("EC42").await.unwrap_err().is_frozen());
    cluster.stop().await;
}
