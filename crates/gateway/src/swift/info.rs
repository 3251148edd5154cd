//! `/info`: the features of this gateway.

use crate::{
    config::RateLimits,
    objects::{gateway::Gateway, large::symlink, shared::rate_limiter},
    swift::{
        access::{signature, tempurl},
        bulk::report,
        error::SwiftResult,
        limits,
    },
};
use http::{HeaderValue, Response, header};
use serde_json::json;
use std::num::NonZeroU32;
use transport::full_body;

/// Handles `GET /info`.
pub async fn handle(gateway: &Gateway) -> SwiftResult {
    let classes = gateway.storage_classes().await?;
    let (map, goals) = (&classes.map, &classes.goals);
    // The policies that a goal replaces are aliases of the goal's policy.
    let policy = |client::admin::Policy { name, .. }: &client::admin::Policy| {
        let replaced = goals.covering(name).into_iter().flat_map(|goal| &goal.replaces);
        let aliases = Vec::from_iter([name].into_iter().chain(replaced).map(|name| name.as_str()));
        let mut entry = json!({ "name": name.as_str(), "aliases": aliases.join(", ") });
        if name == classes.standard(None) {
            entry["default"] = true.into();
        }
        entry
    };
    let volumes = |policy: &client::admin::Policy| {
        map.pool_of(&policy.name).iter().filter(|volume| volume.exists()).count()
    };
    let usable = map.policies.iter().filter(|policy| {
        *goals.resolve(&policy.name) == policy.name && policy.method.width() <= volumes(policy)
    });
    let mut info = json!({
        "swift": {
            "version": env!("CARGO_PKG_VERSION"),
            "account_autocreate": true,
            "account_listing_limit": limits::LISTING,
            "allow_account_management": false,
            "container_listing_limit": limits::LISTING,
            "extra_header_count": 0,
            "max_account_name_length": limits::ACCOUNT_NAME_BYTES,
            "max_container_name_length": limits::CONTAINER_NAME_BYTES,
            "max_object_name_length": limits::OBJECT_NAME_BYTES,
            "max_file_size": limits::FILE_BYTES,
            "max_header_size": limits::HEADER_BYTES,
            "max_meta_count": limits::META_COUNT,
            "max_meta_name_length": limits::META_NAME_BYTES,
            "max_meta_value_length": limits::META_VALUE_BYTES,
            "max_meta_overall_size": limits::META_OVERALL_BYTES,
            "strict_cors_mode": true,
            "policies": usable.map(policy).collect::<Vec<_>>(),
        },
        "object_versioning": {},
        "versioned_writes": { "allowed_flags": ["x-versions-location", "x-history-location"] },
        "tempauth": { "account_acls": true },
        "tempurl": {
            "methods": tempurl::METHODS,
            "allowed_digests": signature::DIGESTS,
            "incoming_remove_headers": tempurl::INCOMING_REMOVED,
            "incoming_allow_headers": [],
            "outgoing_remove_headers": [format!("{}*", tempurl::OUTGOING_REMOVED)],
            "outgoing_allow_headers": [format!("{}*", tempurl::OUTGOING_ALLOWED)],
        },
        "formpost": { "allowed_digests": signature::DIGESTS },
        "staticweb": {},
        "bulk_delete": {
            "max_deletes_per_request": limits::BULK_DELETES,
            "max_failed_deletes": limits::BULK_FAILURES,
        },
        "bulk_upload": {
            "max_containers_per_extraction": limits::BULK_CONTAINERS,
            "max_failed_extractions": limits::BULK_FAILURES,
        },
        "dlo": {},
        "symlink": { "symloop_max": symlink::MAX_DEPTH, "static_links": true },
        "slo": {
            "allow_async_delete": false,
            "max_manifest_segments": limits::MANIFEST_SEGMENTS,
            "max_manifest_size": limits::MANIFEST_BYTES,
            "min_segment_size": 1,
            "yield_frequency": report::KEEP_ALIVE_INTERVAL.as_secs(),
        },
        "container_quotas": {},
        "account_quotas": {},
    });
    if !gateway.config.storage_domains.is_empty() {
        info["domain_remap"] = json!({ "default_reseller_prefix": null });
    }
    let rates = gateway.config.rates;
    if rates != RateLimits::default() {
        let container_rate = rates.containers.map_or(0, NonZeroU32::get);
        let object_rates: Vec<_> = rates.objects.iter().map(|rate| (0, rate.get())).collect();
        info["ratelimit"] = json!({
            "account_ratelimit": container_rate,
            "max_sleep_time_seconds": rate_limiter::MAX_WAIT.as_secs(),
            "container_ratelimits": object_rates,
            "container_listing_ratelimits": [],
        });
    }
    let mut response = Response::new(full_body(info.to_string()));
    let kind = HeaderValue::from_static("application/json; charset=UTF-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    Ok(response)
}
