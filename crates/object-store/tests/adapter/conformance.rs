//! The functions of `object_store::integration`, each with and without versions.
//!
//! `response_extensions` cannot run: it looks for a marker that an HTTP connector adds to responses, and the adapter
//! has no such connector.

use crate::server::Server;
use cairn_client::Versioning;
use object_store::{Error, integration};

macro_rules! conformance {
    ($($name:ident: |$store:ident| $check:expr;)*) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            let server = Server::start();
            let plain = server.bucket("plain").await;
            let versioned = server.bucket_with("versioned", Versioning::Unlimited).await;
            for $store in [&plain, &versioned] {
                Box::pin($check).await;
            }
        }
    )*};
}

conformance! {
    put_get_delete_list: |store| integration::put_get_delete_list(store);
    put_get_attributes: |store| integration::put_get_attributes(store);
    get_opts: |store| integration::get_opts(store);
    put_opts: |store| integration::put_opts(store, true);
    stream_get: |store| integration::stream_get(store);
    list_uses_directories_correctly: |store| integration::list_uses_directories_correctly(store);
    list_with_delimiter: |store| integration::list_with_delimiter(store);
    list_with_offset_exclusivity: |store| integration::list_with_offset_exclusivity(store);
    list_paginated: |store| integration::list_paginated(store, store);
    rename_and_copy: |store| integration::rename_and_copy(store);
    copy_if_not_exists: |store| integration::copy_if_not_exists(store);
    copy_rename_nonexistent_object: |store| integration::copy_rename_nonexistent_object(store);
    multipart: |store| integration::multipart(store, store);
    multipart_with_opts: |store| integration::multipart_with_opts(store, store);
    multipart_put_part_out_of_order: |store| integration::multipart_put_part_out_of_order(store, store);
    multipart_race_condition: |store| integration::multipart_race_condition(store, true);
    multipart_out_of_order: |store| integration::multipart_out_of_order(store);
    get_nonexistent_object: |store| async {
        let error = integration::get_nonexistent_object(store, None).await.unwrap_err();
        assert!(matches!(error, Error::NotFound { .. }), "{error}");
    };
}
