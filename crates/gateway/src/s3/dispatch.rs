//! Selects the handler for an operation on an existing bucket. Each handler does its own authorization.

use crate::s3::{
    bucket, bucket_lookup::S3Bucket, call::S3Call, cors, error::S3Result, listing, multipart,
    object, object_acl,
};
use futures::{
    FutureExt,
    future::{BoxFuture, ready},
};
use s3::{Code, operation::Operation::*};

/// The handler of a call.
pub fn handler<'a>(call: &'a mut S3Call, bucket: &'a S3Bucket) -> BoxFuture<'a, S3Result> {
    match call.route.operation {
        DeleteBucket => bucket::delete::delete(call, bucket).boxed(),
        HeadBucket => bucket::head::head(call, bucket).boxed(),
        GetSetting(setting) => bucket::settings::get(call, bucket, setting).boxed(),
        PutSetting(setting) => bucket::settings::put(call, bucket, setting).boxed(),
        DeleteSetting(setting) => bucket::settings::delete(call, bucket, setting).boxed(),
        ListObjects => listing::objects::list_v1(call, bucket).boxed(),
        ListObjectsV2 => listing::objects::list_v2(call, bucket).boxed(),
        ListObjectVersions => listing::versions::list(call, bucket).boxed(),
        GetObject | HeadObject => object::get::get(call, bucket).boxed(),
        GetObjectAttributes => object::attributes::attributes(call, bucket).boxed(),
        PutObject | PostObject => object::put::put(call, bucket).boxed(),
        CopyObject => object::copy::copy(call, bucket).boxed(),
        RenameObject => object::rename::rename(call, bucket).boxed(),
        DeleteObject => object::delete::delete(call, bucket).boxed(),
        DeleteObjects => object::delete_many::delete_many(call, bucket).boxed(),
        GetObjectAcl => object_acl::get(call, bucket).boxed(),
        PutObjectAcl => object_acl::put(call, bucket).boxed(),
        GetObjectTagging => object::tags::get(call, bucket).boxed(),
        PutObjectTagging => object::tags::put(call, bucket).boxed(),
        DeleteObjectTagging => object::tags::delete(call, bucket).boxed(),
        GetObjectRetention => object::lock::get_retention(call, bucket).boxed(),
        PutObjectRetention => object::lock::put_retention(call, bucket).boxed(),
        GetObjectLegalHold => object::lock::get_hold(call, bucket).boxed(),
        PutObjectLegalHold => object::lock::put_hold(call, bucket).boxed(),
        RestoreObject => object::restore::restore(call, bucket).boxed(),
        CreateMultipartUpload => multipart::create::create(call, bucket).boxed(),
        UploadPart => multipart::upload_part::put(call, bucket).boxed(),
        UploadPartCopy => multipart::upload_part::copy(call, bucket).boxed(),
        CompleteMultipartUpload => multipart::complete::complete(call, bucket).boxed(),
        AbortMultipartUpload => multipart::abort::abort(call, bucket).boxed(),
        ListParts => multipart::list_parts::list(call, bucket).boxed(),
        ListMultipartUploads => multipart::list_uploads::list(call, bucket).boxed(),
        Preflight => ready(cors::preflight(call, bucket)).boxed(),
        // `serve` handles these itself.
        ListBuckets | CreateBucket | Replica => {
            let error =
                Code::InternalError.because("The operation does not apply to an existing bucket.");
            ready(Err(error.into())).boxed()
        }
    }
}
