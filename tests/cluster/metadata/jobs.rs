//! The list of due jobs that gateways poll.

use crate::harness::{Scene, TestCluster};
use client::types::DocumentKind;
use futures::{StreamExt, stream};
use model::{AccountName, ContainerName};
use std::time::Duration;

#[test]
fn one_account_cannot_fill_the_list_of_due_jobs() {
    let scene = Scene::new();
    let config = "[metadata]\npartitions = 2\ndefault_policy = \"THREECOPIES\"\n";
    let cluster = TestCluster::start_in(&scene, &scene.path(""), config, 1, &[3]);
    let client = &cluster.store.client(Duration::from_secs(120));
    let add_job = |account: &'static str, number: u32| async move {
        let account: AccountName = account.parse().unwrap();
        let name: ContainerName = number.to_string().parse().unwrap();
        client.create_container(&account, &name).await.unwrap();
        let container = client.show_container(&account, &name).await.unwrap();
        client
            .put_document(&container, DocumentKind::Lifecycle, Some(b"rules".to_vec()))
            .await
            .unwrap();
    };
    let due = scene.run(async {
        stream::iter(0..1010).for_each_concurrent(64, |number| add_job("busy", number)).await;
        stream::iter(0..2).for_each(|number| add_job("quiet", number)).await;
        client.jobs().due(1000).await.unwrap()
    });
    assert_eq!(due.len(), 1000);
    assert!(due.is_sorted_by_key(|job| job.due));
    assert_eq!(due.iter().filter(|job| job.account.as_str() == "quiet").count(), 2);
}
