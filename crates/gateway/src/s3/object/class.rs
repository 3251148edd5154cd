//! The storage class of a single object.
//!
//! A class of AWS that has no policy is stored like `STANDARD`. Its name is kept as an internal property, because tools
//! such as Terraform compare the class that they read with the one that they wrote.

use crate::{
    objects::attributes::properties::{internal, internal_key},
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result},
};
use client::{Description, Object, PolicyName};
use s3::storage_class::{STANDARD, StorageClasses};

const PROPERTY: &str = "storage-class";

/// The policy for the requested class, or `None` for the bucket's policy. Adds a class without a policy to `description`.
pub async fn choose(call: &S3Call, description: &mut Description) -> Result<Option<PolicyName>> {
    let Some(class) = call.header("x-amz-storage-class")?.filter(|class| !class.is_empty()) else {
        return Ok(None);
    };
    let policy = call.gateway.storage_classes().await?.for_write(class)?.cloned();
    if policy.is_none() && class != STANDARD {
        description.properties.insert(internal_key(PROPERTY), class.to_owned());
    }
    Ok(policy)
}

/// The class that responses about this object report.
pub fn of<'a>(object: &'a Object, classes: &'a StorageClasses, bucket: &S3Bucket) -> &'a str {
    let entry = &object.entry;
    let class = classes.class_of(&entry.policy, entry.created, bucket.storage_policy());
    or_requested(class, &object.description)
}

/// The class of a policy, or else the requested class in place of `STANDARD`.
pub fn or_requested<'a>(class: &'a str, description: &'a Description) -> &'a str {
    match class {
        STANDARD => internal(&description.properties, PROPERTY).unwrap_or(STANDARD),
        _ => class,
    }
}
