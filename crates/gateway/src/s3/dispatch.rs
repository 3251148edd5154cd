//! The handler of each operation on a bucket that exists. Each has the caller's rights checked itself.

use crate::s3::{
    bucket, buckets::Bucket, call::Call, cors, listing, object, object_acl, refusal::Outcome,
    upload,
};
use futures::{
    FutureExt,
    future::{BoxFuture, ready},
};
use s3::{Code, operation::Operation::*};

/// The handler of a call.
pub fn handler<'a>(call: &'a mut Call, bucket: &'a Bucket) -> BoxFuture<'a, Outcome> {
    match call.route.operation {
        DeleteBucket => bucket::delete::delete(call, bucket).boxed(),
        HeadBucket => bucket::head::head(call, bucket).boxed(),
        GetSetting(setting) => bucket::settings::get(call, bucket, setting).boxed(),
        PutSetting(setting) => bucket::settings::put(call, bucket, setting).boxed(),
        DeleteSetting(setting) => bucket::settings::delete(call, bucket, setting).boxed(),
        ListObjects => listing::objects::by_marker(call, bucket).boxed(),
        ListObjectsV2 => listing::objects::by_token(call, bucket).boxed(),
        ListObjectVersions => listing::versions::list(call, bucket).boxed(),
        GetObject | HeadObject => object::get::get(call, bucket).boxed(),
        GetObjectAttributes => object::attributes::attributes(call, bucket).boxed(),
        PutObject | PostObject => object::put::put(call, bucket).boxed(),
        CopyObject => object::copy::copy(call, bucket).boxed(),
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
        CreateMultipartUpload => upload::create::create(call, bucket).boxed(),
        UploadPart => upload::part::put(call, bucket).boxed(),
        UploadPartCopy => upload::part::copy(call, bucket).boxed(),
        CompleteMultipartUpload => upload::complete::complete(call, bucket).boxed(),
        AbortMultipartUpload => upload::abort::abort(call, bucket).boxed(),
        ListParts => upload::parts::list(call, bucket).boxed(),
        ListMultipartUploads => upload::uploads::list(call, bucket).boxed(),
        Preflight => ready(cors::preflight(call, bucket)).boxed(),
        ListBuckets | CreateBucket => {
            let error = Code::InternalError.because("The operation is not one on a bucket.");
            ready(Err(error.into())).boxed()
        }
    }
}
