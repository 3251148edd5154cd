//! The metadata of objects (`Description`), and values that are known only at the end of an upload.

use crate::cluster::{StoreFixture, account, container, object, revisions, stones};
use cairn_client::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, Error, Header, Properties,
    requests::Ending, types::Notes,
};

fn pair(key: &str, value: &str) -> Properties {
    [(key.into(), value.into())].into()
}

fn full_description() -> Description {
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
    let cluster = StoreFixture::start().await;
    let (stones, o, copy) = (stones(&cluster.client), object("o"), object("p"));
    let stored = stones.put_object(&o, "bytes").description(full_description()).await.unwrap();
    let info = stones.show_object(&o).await.unwrap();
    assert_eq!((info.description, info.entry.modified), (full_description(), stored.time));
    assert_eq!(info.entry.mime_type, "text/plain;swift_bytes=9");
    assert_eq!(info.properties, full_description().flat_properties());
    assert_eq!(revisions(&stones).await[0].tags, Some(full_description().tags));

    let link = || stones.link_object(&o).to(&account("acme"), &container("stones"), &copy);
    let link_description = async || stones.show_object(&copy).await.unwrap().description;
    link().await.unwrap();
    assert_eq!(link_description().await, full_description());
    link().description(Description::default()).mime_type("a/b").await.unwrap();
    assert_eq!(
        link_description().await,
        Description { media_type: "a/b".into(), ..Default::default() }
    );

    let set_tags = |tags| DescriptionChanges { tags: Some(tags), ..Default::default() };
    stones.set_object_metadata(&o, set_tags(pair("class", "hot"))).await.unwrap();
    assert!(matches!(
        stones.set_object_metadata(&o, set_tags(pair("", ""))).await,
        Err(Error::Invalid(_))
    ));
    let info = stones.show_object(&o).await.unwrap();
    assert_eq!(info.description, Description { tags: pair("class", "hot"), ..full_description() });
    assert_eq!(info.entry.modified, stored.time);
    cluster.stop().await;
}

#[tokio::test]
async fn values_known_at_the_end_are_stored_and_an_error_stores_nothing() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let put = || stones.put_object(&o, "bytes").property("k", "v");
    let failed = put().at_end(|_| Err(Error::Source(std::io::Error::other("bad trailer")))).await;
    assert!(matches!(failed, Err(Error::Source(_))), "{failed:?}");
    let large = Ending { properties: pair("k", &"v".repeat(1 << 17)), ..Ending::default() };
    assert!(matches!(put().at_end(|_| Ok(large)).await, Err(Error::Invalid(_))));
    let append = stones.append_object(&o, "x").at_end(|_| Ok(Ending::default()));
    assert!(matches!(append.await, Err(Error::Invalid(_))));
    assert_eq!((revisions(&stones).await.len(), cluster.chunk_file_count()), (0, 0));

    let put = put().at_end(|uploaded| {
        let properties = pair("size", &uploaded.size.to_string());
        Ok(Ending { checksum: full_description().checksum, md5: Some([7; 16]), properties })
    });
    assert_eq!(put.await.unwrap().etag(), "07".repeat(16));
    let info = stones.show_object(&o).await.unwrap();
    assert_eq!((info.entry.checksum, info.entry.md5), (full_description().checksum, Some([7; 16])));
    assert_eq!(Vec::from_iter(info.properties.into_values()), ["v", "5"]);
    cluster.stop().await;
}
