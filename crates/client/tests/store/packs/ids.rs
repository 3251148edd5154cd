//! A pack's ID cannot be used as an object's blob ID.

use super::*;
use proto::v1::{self, metadata_client::MetadataClient, uploads_client::UploadsClient};

/// A request for the container `stones`, with the given additional fields.
macro_rules! message {
    ($kind:ident $(, $field:ident)*) => {
        v1::$kind {
            account: "acme".into(),
            container: "stones".into(),
            $($field: $field.clone(),)*
            ..Default::default()
        }
    };
}

#[track_caller]
fn assert_rejected<T: std::fmt::Debug>(response: Result<T, tonic::Status>) {
    let error = proto::from_status(&response.unwrap_err());
    assert!(error.message.contains("is a pack"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_call_accepts_a_pack_id() {
    let cluster = start(manual_packer()).await;
    put_all(&cluster, &[1], "TINY").await;
    cluster.pack().await;
    let mut metadata = MetadataClient::new(cluster.channel.clone());
    let (object, small, id) = ("1".to_owned(), true, vec![1; 16]);
    let response =
        metadata.locate(message!(LocateRequest, object, small)).await.unwrap().into_inner();
    let (entry, pack) = (response.object.unwrap().entry, response.small.unwrap().pack.unwrap());

    let blob = pack.blob.clone();
    let tail = Some(v1::NewExtent { extent: Some(pack), staged_rows: None });
    assert_rejected(metadata.prepare(message!(PrepareRequest, blob)).await);
    assert_rejected(metadata.stage_page(message!(StagePageRequest, blob)).await);
    assert_rejected(metadata.truncate_object(message!(TruncateObjectRequest, tail)).await);
    for (blob, extent) in [(blob, None), (id.clone(), tail)] {
        let extents = Vec::from_iter(extent.clone());
        assert_rejected(metadata.commit(message!(CommitRequest, object, blob, extents)).await);
        assert_rejected(metadata.store_object(message!(StoreObjectRequest, blob, extents)).await);
        assert_rejected(
            metadata.import_version(message!(ImportVersionRequest, entry, blob, extents)).await,
        );
        let (hash, md5) = (vec![0; 32], vec![0; 16]);
        let part = Some(v1::Part { number: 1, blob, hash, md5, ..Default::default() });
        let upload = Some(v1::UploadRef { id: id.clone(), ..message!(UploadRef, object) });
        let request = v1::StorePartRequest { upload, part, extent, ..Default::default() };
        assert_rejected(UploadsClient::new(cluster.channel.clone()).store_part(request).await);
    }
    cluster.stop().await;
}
