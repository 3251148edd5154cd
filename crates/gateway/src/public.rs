//! Whether a bucket is open to strangers, through any API.

use crate::{
    objects::attributes::properties,
    swift::{
        access::acl::ContainerAcl,
        authorize::{READ_ACL, WRITE_ACL},
        web::cdn,
    },
};
use client::Container;
use s3::{
    access::{Policy, acl},
    settings::BucketSettings,
};

/// The APIs through which a bucket's own settings admit strangers. The ACLs of single objects are not examined.
pub fn public_apis(container: &Container, settings: &BucketSettings) -> Vec<&'static str> {
    let block = settings.public_access_block();
    let by_policy =
        settings.policy.as_ref().is_some_and(Policy::is_public) && !block.restrict_buckets;
    let honours_acl = settings.uses_acls() && !settings.s3_block().ignore_acls;
    let by_acl = honours_acl && settings.acl.as_deref().is_some_and(acl::is_public);
    let blocks_swift = block.ignore_acls || block.restrict_buckets;
    let by_swift_acl = [READ_ACL, WRITE_ACL]
        .into_iter()
        .filter_map(|name| properties::internal(&container.properties, name))
        .any(|text| ContainerAcl::parse(text).is_public());
    // A website also serves the objects that have a public ACL of their own.
    let by_website = settings.website.is_some() && (by_policy || honours_acl);
    let apis = [
        ("S3", by_policy || by_acl),
        ("its website", by_website),
        ("Swift", by_swift_acl && !blocks_swift),
        ("the CDN", cdn::is_enabled(&container.properties) && !blocks_swift),
    ];
    apis.into_iter().filter(|(_, is_public)| *is_public).map(|(api, _)| api).collect()
}
