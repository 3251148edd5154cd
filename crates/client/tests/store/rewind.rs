//! Changes during a rewind of one key.

use crate::cluster::{StoreFixture, account, container, object, stones};
use cairn_client::{DescriptionChanges, Versioning};
use model::{AccessKeyId, Protocol};
use operator::ClientExt;
use std::sync::Arc;
use tokio::sync::Notify;
use transport::activity::RequestProgress;

#[tokio::test]
async fn changes_between_the_listing_and_the_writes_are_reported() {
    let cluster = StoreFixture::start().await;
    let key: AccessKeyId = "CKLEAKED".parse().unwrap();
    let request = RequestProgress::new(String::new(), Protocol::S3, "PutObject", None);
    request.set_caller(&"acme:etl".parse().unwrap(), Some(&key));
    let leaked = stones(&cluster.client.for_request(None, None, request));
    let good = stones(&cluster.client);
    for name in ["edited", "overwritten"] {
        good.put_object(&object(name), "good").await.unwrap();
    }
    good.update_container().versioning(Versioning::Unlimited).await.unwrap();
    let then = good.show_container().await.unwrap().modified;
    // More objects than the rewind handles at once, so that the last is written after the pause.
    for number in 10..40 {
        leaked.put_object(&object(&format!("z{number}")), "bad").await.unwrap();
    }

    let listed = Arc::new(Notify::new());
    let notifier = listed.clone();
    let rewind = cluster.client.rewind_container(&account("acme"), &container("stones"), then);
    let rewind = rewind.key(key).apply().on_progress(move |report| {
        if report.scanned > 0 {
            notifier.notify_one();
        }
    });
    // The rewind pauses while nothing polls it.
    let mut rewind = rewind.into_future();
    tokio::select! {
        biased;
        () = listed.notified() => {}
        report = &mut rewind => panic!("the rewind did not pause: {report:?}"),
    }
    let tags = Some([("by".to_owned(), "leaked".to_owned())].into());
    let new_tags = DescriptionChanges { tags, ..Default::default() };
    leaked.set_object_metadata(&object("edited"), new_tags).await.unwrap();
    leaked.put_object(&object("overwritten"), "bad").await.unwrap();
    good.set_object_metadata(&object("z39"), Default::default()).await.unwrap();

    let report = rewind.await.unwrap();
    let names: Vec<_> = report.concurrent_objects.iter().map(|it| it.object.as_str()).collect();
    assert_eq!(names, ["edited", "overwritten", "z39"]);
    assert!(report.has_unresolved());
    cluster.stop().await;
}
