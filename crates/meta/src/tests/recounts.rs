//! A recount that takes several calls.

use super::{
    harness::data_partition,
    small::fixture::{InlineFixture, request_id},
};
use model::{ContainerId, Precondition};
use proto::v1;
use state::{Command, CorrectCounters, DeleteObject};

#[tokio::test(flavor = "multi_thread")]
async fn a_recount_continues_in_the_next_call_if_the_client_can_repeat_it() {
    let fixture = InlineFixture::start().await;
    let services = &fixture.services;
    let partition = data_partition(&services.node);
    let propose = |command| partition.propose(services.node.now(), None, command);
    let create = v1::CreateContainerRequest {
        request_id: request_id(),
        account: "a".into(),
        container: "large".into(),
        versioning: Some(model::Versioning::Unlimited.number()),
        ..Default::default()
    };
    services.create_container(create, None).await.unwrap();
    let container = ContainerId::of(&"a".parse().unwrap(), &"large".parse().unwrap());
    let add_marker = |number: u32| {
        propose(Command::DeleteObject(DeleteObject {
            container,
            object: number.to_string().parse().unwrap(),
            version: None,
            is_expiry: false,
            marker_policy_if_missing: Some("EC42".parse().unwrap()),
            precondition: Precondition::None,
            delete_grace: 0,
        }))
    };
    for first in (0..4200).step_by(100) {
        futures::future::try_join_all((first..first + 100).map(add_marker)).await.unwrap();
    }
    let record = || state::read::show_container(&*partition.local_view(), &container).unwrap();
    let error = CorrectCounters {
        container,
        incarnation: record().incarnation,
        corrections: 0,
        objects: 7,
        bytes: 0,
        live_objects: 0,
        live_bytes: 0,
    };
    propose(Command::CorrectCounters(error)).await.unwrap();

    let request = v1::RefreshContainerRequest {
        request_id: request_id(),
        account: "a".into(),
        container: "large".into(),
        recount: true,
        in_steps: true,
    };
    for expected in [(true, 7), (false, 0)] {
        let response = services.refresh_container(request.clone()).await.unwrap();
        assert_eq!((response.is_counting, record().objects), expected);
    }
    let released =
        v1::RefreshContainerRequest { request_id: request_id(), in_steps: false, ..request };
    assert!(!services.refresh_container(released).await.unwrap().is_counting);
    drop(partition);
    fixture.stop().await;
}
