//! Descriptions of objects, and values that are known at the end of an upload.

use crate::cluster::{Cluster, account, container, object, revisions, stones};
use cairn_client::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, Ending, Error, Header, Notes,
    Properties,
};

fn pair(key: &str, value: &str) -> Properties {
    [(key.into(), value.into())].into()
}

fn whole() -> Description {
    let algorithm = ChecksumAlgorithm::Crc32;
    Description {
        media_type: "text/plain".into(),
        notes: Notes { bytes: Some(9), ..Notes::default() },
        checksum: Some(Checksum { algorithm, composite: false, value: vec![1; 4] }),
        headers: [(Header::Encoding, "gzip".into())].into(),
        tags: pair("class", "cold"),
        properties: pair("k", "v"),
    }
}

#[tokio::test]
async fn a_description_is_stored_linked_and_changed() {
    let cluster = Cluster::start().await;
    let (stones, o, copy) = (stones(&cluster.client), object("o"), object("p"));
    let stored = stones.put_object(&o, "bytes").description(whole()).await.unwrap();
    let shown = stones.show_object(&o).await.unwrap();
    assert_eq!((shown.description, shown.entry.modified), (whole(), stored.time));
    assert_eq!(shown.entry.mime_type, "text/plain;swift_bytes=9");
    assert_eq!(shown.properties, whole().flat_properties());
    assert_eq!(revisions(&stones).await[0].tags, Some(whole().tags));

    let link = || stones.link_object(&o).to(&account("acme"), &container("stones"), &copy);
    let linked = async || stones.show_object(&copy).await.unwrap().description;
    link().await.unwrap();
    assert_eq!(linked().await, whole());
    link().description(Description::default()).mime_type("a/b").await.unwrap();
    assert_eq!(linked().await, Description { media_type: "a/b".into(), ..Default::default() });

    let tagged = |tags| DescriptionChanges { tags: Some(tags), ..Default::default() };
    stones.describe_object(&o, tagged(pair("class", "hot"))).await.unwrap();
    assert!(matches!(
        stones.describe_object(&o, tagged(pair("", ""))).await,
        Err(Error::Invalid(_))
    ));
    let shown = stones.show_object(&o).await.unwrap();
    assert_eq!(shown.description, Description { tags: pair("class", "hot"), ..whole() });
    assert_eq!(shown.entry.modified, stored.time);
    cluster.stop().await;
}

#[tokio::test]
async fn values_known_at_the_end_are_stored_and_an_error_stores_nothing() {
    let cluster = Cluster::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let put = || stones.put_object(&o, "bytes").property("k", "v");
    let failed = put().at_end(|_| Err(Error::Source(std::io::Error::other("bad trailer")))).await;
    assert!(matches!(failed, Err(Error::Source(_))), "{failed:?}");
    let large = Ending { properties: pair("k", &"v".repeat(1 << 17)), ..Ending::default() };
    assert!(matches!(put().at_end(|_| Ok(large)).await, Err(Error::Invalid(_))));
    let append = stones.append_object(&o, "x").at_end(|_| Ok(Ending::default()));
    assert!(matches!(append.await, Err(Error::Invalid(_))));
    assert_eq!((revisions(&stones).await.len(), cluster.files()), (0, 0));

    let put = put().at_end(|uploaded| {
        let properties = pair("size", &uploaded.size.to_string());
        Ok(Ending { checksum: whole().checksum, md5: Some([7; 16]), properties })
    });
    assert_eq!(put.await.unwrap().etag(), "07".repeat(16));
    let shown = stones.show_object(&o).await.unwrap();
    assert_eq!((shown.entry.checksum, shown.entry.md5), (whole().checksum, Some([7; 16])));
    assert_eq!(Vec::from_iter(shown.properties.into_values()), ["v", "5"]);
    cluster.stop().await;
}
