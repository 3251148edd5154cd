//! Keystone's service catalog and version discovery documents.

use crate::{
    http::path::escape,
    swift::{error::SwiftResult, path::SwiftAccount},
};
use http::{HeaderValue, Response, StatusCode, header};
use serde_json::{Value, json};
use transport::{Body, full_body};

/// A region of every service. Rackspace Cloud Files clients default to it, and match it in upper case only.
const REGION: &str = "ORD";

/// The base URLs and regions that the catalog advertises.
pub struct CatalogEndpoints<'a> {
    /// The gateway's scheme and host.
    pub base: &'a str,
    /// The scheme and host of the CDN listener, if it is enabled.
    pub cdn: Option<String>,
    /// The configured regions for OpenStack clients.
    pub regions: &'a [String],
}

/// A catalog entry.
struct CatalogService<'a> {
    kind: &'static str,
    name: &'static str,
    url: String,
    regions: Vec<&'a str>,
}

/// Object storage is listed three times, because some clients select a service by name and fail if it has two
/// regions: `swift` is for Libcloud, and `cloudFiles` for Rackspace's clients. OpenStack's clients select by
/// type and optionally by region; the third entry serves them in all other regions.
fn services<'a>(
    catalog_endpoints: &CatalogEndpoints<'a>,
    identity: &str,
    account: Option<&SwiftAccount>,
) -> Vec<CatalogService<'a>> {
    let CatalogEndpoints { base, cdn, regions } = catalog_endpoints;
    let other_regions = regions.iter().map(String::as_str).filter(|region| *region != REGION);
    let other_regions: Vec<&str> = other_regions.collect();
    let mut services = Vec::new();
    if let Some(account) = account {
        let url = format!("{base}/v1/{}", escape(&account.to_string()));
        for name in ["swift", "cloudFiles"] {
            let regions = vec![REGION];
            services.push(CatalogService { kind: "object-store", name, url: url.clone(), regions });
        }
        if !other_regions.is_empty() {
            let regions = other_regions.clone();
            services.push(CatalogService { kind: "object-store", name: "cairn", url, regions });
        }
        if let Some(cdn) = cdn {
            let url = format!("{cdn}/v1/{}", escape(&account.to_string()));
            let regions = vec![REGION];
            services.push(CatalogService {
                kind: "rax:object-cdn",
                name: "cloudFilesCDN",
                url,
                regions,
            });
        }
    }
    let url = format!("{base}{identity}");
    let regions = [vec![REGION], other_regions].concat();
    services.push(CatalogService { kind: "identity", name: "keystone", url, regions });
    services
}

/// The catalog in the format of version 2.0.
pub fn v2(catalog_endpoints: &CatalogEndpoints<'_>, account: Option<&SwiftAccount>) -> Value {
    let entry = |service: CatalogService<'_>| {
        let endpoint = |region: &&str| {
            let url = &service.url;
            let mut endpoint = json!({
                "id": service.name, "region": region,
                "publicURL": url, "internalURL": url, "adminURL": url,
            });
            if let Some(account) = account {
                endpoint["tenantId"] = json!(account.owner);
            }
            endpoint
        };
        let endpoints: Vec<Value> = service.regions.iter().map(endpoint).collect();
        json!({
            "type": service.kind, "name": service.name,
            "endpoints": endpoints, "endpoints_links": [],
        })
    };
    services(catalog_endpoints, "/v2.0", account).into_iter().map(entry).collect()
}

/// The catalog in the format of version 3.
pub fn v3(catalog_endpoints: &CatalogEndpoints<'_>, account: Option<&SwiftAccount>) -> Value {
    let entry = |service: CatalogService<'_>| {
        let endpoint = |region: &str, interface: &str| {
            json!({
                "id": format!("{}-{region}-{interface}", service.name), "interface": interface,
                "url": service.url, "region": region, "region_id": region,
            })
        };
        let interfaces = ["public", "internal", "admin"];
        let region_endpoints = |region| interfaces.map(|interface| endpoint(region, interface));
        let endpoints: Vec<Value> =
            service.regions.iter().copied().flat_map(region_endpoints).collect();
        json!({
            "id": service.name, "type": service.kind, "name": service.name,
            "endpoints": endpoints,
        })
    };
    services(catalog_endpoints, "/v3", account).into_iter().map(entry).collect()
}

/// A JSON response of the identity service.
pub(super) fn json_response(status: StatusCode, body: &Value) -> Response<Body> {
    let mut response = Response::new(full_body(body.to_string()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::VARY, HeaderValue::from_static("X-Auth-Token"));
    response
}

/// The description of one version.
fn version(base: &str, id: &str, path: &str, media: &str) -> Value {
    json!({
        "id": id, "status": "stable", "updated": "2020-04-07T00:00:00Z",
        "links": [{ "rel": "self", "href": format!("{base}{path}") }],
        "media-types": [{ "base": "application/json", "type": media }],
    })
}

fn version_2(base: &str) -> Value {
    version(base, "v2.0", "/v2.0/", "application/vnd.openstack.identity-v2.0+json")
}

fn version_3(base: &str) -> Value {
    version(base, "v3.14", "/v3/", "application/vnd.openstack.identity-v3+json")
}

/// The discovery document of all versions.
pub fn versions(base: &str) -> SwiftResult {
    let values = [version_3(base), version_2(base)];
    Ok(json_response(StatusCode::MULTIPLE_CHOICES, &json!({ "versions": { "values": values } })))
}

/// The document of version 2.0.
pub fn v2_document(base: &str) -> SwiftResult {
    Ok(json_response(StatusCode::OK, &json!({ "version": version_2(base) })))
}

/// The document of version 3.
pub fn v3_document(base: &str) -> SwiftResult {
    Ok(json_response(StatusCode::OK, &json!({ "version": version_3(base) })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn clients_find_exactly_one_service_of_the_name_they_look_for() {
        let account = SwiftAccount::parse("AUTH_a b").unwrap();
        let regions = ["RegionOne", "ORD", "eu-1"].map(str::to_owned);
        let catalog_endpoints = CatalogEndpoints {
            base: "http://h",
            cdn: Some("http://h:1".to_owned()),
            regions: &regions,
        };
        for catalog in
            [v2(&catalog_endpoints, Some(&account)), v3(&catalog_endpoints, Some(&account))]
        {
            for (kind, name) in [
                ("object-store", "swift"),
                ("object-store", "cloudFiles"),
                ("rax:object-cdn", "cloudFilesCDN"),
                ("identity", "keystone"),
            ] {
                let services = catalog.as_array().unwrap();
                let matching = services.iter().filter(|s| s["type"] == kind && s["name"] == name);
                assert_eq!(matching.count(), 1, "{catalog}");
            }
            // Clients that select by name and not by region fail if there are two endpoints.
            for (name, count) in [("swift", 1), ("cloudFiles", 1), ("cairn", 2), ("keystone", 3)] {
                let named = catalog.as_array().unwrap().iter().find(|s| s["name"] == name);
                let endpoints = named.unwrap()["endpoints"].as_array().unwrap();
                let regions: BTreeSet<_> = endpoints.iter().map(|e| e["region"].as_str()).collect();
                assert_eq!(regions.len(), count, "{name}");
            }
            // Clients that select by type find the service in every region.
            for kind in ["object-store", "identity"] {
                for region in &regions {
                    let services_of_kind =
                        catalog.as_array().unwrap().iter().filter(|s| s["type"] == kind);
                    let mut endpoints =
                        services_of_kind.flat_map(|s| s["endpoints"].as_array().unwrap());
                    assert!(endpoints.any(|e| e["region"] == **region), "{kind} in {region}");
                }
            }
            let text = catalog.to_string();
            assert!(text.contains("http://h/v1/AUTH_a%20b"), "{text}");
        }
        assert_eq!(v3(&catalog_endpoints, None).as_array().map(Vec::len), Some(1));
    }
}
