//! Bucket names, bucket configurations, events and jobs.

use crate::cluster::{StoreFixture, account, container, object, stones};
use cairn_client::{
    Cause, Client, Container, Error, EventKind, JobStep, Via,
    admin::{JobCounts, JobId},
    types::DocumentKind,
};

async fn create_with_configuration(client: &Client, name: &str, kind: DocumentKind) -> Container {
    let (acme, name) = (account("acme"), container(name));
    client.create_container(&acme, &name).await.unwrap();
    let created = client.show_container(&acme, &name).await.unwrap();
    client.put_document(&created, kind, Some(b"rules".to_vec())).await.unwrap();
    client.show_container(&acme, &name).await.unwrap()
}

#[tokio::test]
async fn bucket_name_has_one_owner_and_configurations_round_trip() {
    let cluster = StoreFixture::start().await;
    let (client, acme, name) = (&cluster.client, account("acme"), container("stones"));
    let buckets = client.buckets();
    let claim = buckets.claim(&acme, &name, None).await.unwrap();
    assert_eq!(buckets.claim(&account("other"), &name, None).await.unwrap(), claim);
    assert_eq!(buckets.show(&name).await.unwrap().as_ref(), Some(&claim));
    buckets.release(&name, &claim).await.unwrap();
    assert_eq!(buckets.show(&name).await.unwrap(), None);

    for kind in DocumentKind::ALL {
        let created = create_with_configuration(client, "stones", kind).await;
        let expected = (created.documents[&kind], b"rules".to_vec());
        assert_eq!(client.document(&acme, &name, kind).await.unwrap(), Some(expected));
        client.put_document(&created, kind, None).await.unwrap();
        assert_eq!(client.document(&acme, &name, kind).await.unwrap(), None);
    }
    let listed = client.list_containers(&acme).await.unwrap().items.remove(0).entry().unwrap();
    assert_eq!(listed.created, Some(client.show_container(&acme, &name).await.unwrap().created));
    cluster.stop().await;
}

#[tokio::test]
async fn jobs_of_all_partitions_are_listed_and_leased_once() {
    let cluster = StoreFixture::start().await;
    let jobs = cluster.client.jobs();
    assert_eq!(jobs.due(9).await.unwrap(), []);
    for name in ["a", "b", "c", "d", "e"] {
        create_with_configuration(&cluster.client, name, DocumentKind::Lifecycle).await;
    }
    let all_jobs = jobs.page(None).await.unwrap();
    assert_eq!(jobs.page(Some(&all_jobs[1])).await.unwrap(), all_jobs[2..5]);

    let (first, counts) =
        (jobs.due(1).await.unwrap().remove(0), JobCounts { seen: 3, done: 2, failed: 1 });
    let hold = JobStep::Hold { lease: 300_000_000, cursor: Vec::new(), counts };
    let held = jobs.record(&first, JobId([1; 16]), hold.clone()).await.unwrap();
    assert!(matches!(jobs.record(&first, JobId([2; 16]), hold).await, Err(Error::Conflict(_))));
    assert_eq!(jobs.due(9).await.unwrap().len(), 4);
    let ended =
        jobs.record(&held, JobId([1; 16]), JobStep::End { counts, pause: 0 }).await.unwrap();
    assert_eq!(ended.last.unwrap().counts, counts);
    assert_eq!(jobs.of(&first.account, &first.container).await.unwrap(), [ended]);
    assert_eq!(jobs.due(9).await.unwrap().len(), 5);
    cluster.stop().await;
}

#[tokio::test]
async fn events_stay_queued_until_acknowledged() {
    let cluster = StoreFixture::start().await;
    let (client, o) = (&cluster.client, object("o"));
    let Container { account, name, .. } =
        create_with_configuration(client, "stones", DocumentKind::Notifications).await;
    let cause = Cause { user: "acme:u".parse().ok(), address: "::1".parse().ok(), via: Via::Form };
    stones(client).put_object(&o, "one").cause(cause.clone()).await.unwrap();
    stones(client).delete_object(&o).await.unwrap();

    let jobs = client.jobs();
    let events = jobs.events(&account, &name, 9).await.unwrap();
    let listed: Vec<_> =
        events.iter().map(|event| (event.kind, event.size, event.cause.clone())).collect();
    assert_eq!(listed, [(EventKind::Stored, 3, cause), (EventKind::Removed, 0, Cause::default())]);
    jobs.events_done(&account, &name, events[0].id).await.unwrap();
    assert_eq!(jobs.events(&account, &name, 9).await.unwrap(), events[1..]);
    assert_eq!(jobs.due(9).await.unwrap()[0].waiting, 1);
    cluster.stop().await;
}
