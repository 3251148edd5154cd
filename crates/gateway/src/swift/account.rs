//! Accounts: GET, HEAD, POST.

use crate::{
    http::{headers, time},
    objects::{
        attributes::properties, cluster_access::ClusterAccess, shared::reservation::PAGE_ENTRIES,
    },
    swift::{
        access::acl::AccountAcl,
        authorize::ACCOUNT_ACL,
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        listing::{ListingFormat, ListingRow, RenderedRows, SwiftListParams, container_row},
        metadata::{self, ResourceKind},
        quota,
    },
};
use client::{Account, Error, ListedName};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode, header};
use model::{Action, Quota, TEMP_URL_KEYS, cost};
use transport::full_body;

/// Handles a request to an account.
pub async fn handle(call: SwiftCall) -> SwiftResult {
    let access = call.authorize(call.action()).await?;
    match call.method {
        Method::HEAD => {
            let record = call.gateway.account_uncached(call.account()).await?;
            let mut response = Response::new(full_body(""));
            *response.status_mut() = StatusCode::NO_CONTENT;
            let sees_secrets = call.sees_secrets(&access).await?;
            write_headers(&call, response.headers_mut(), record.as_deref(), sees_secrets);
            ListingFormat::negotiate(&call.query, &call.headers)?
                .write_headers(response.headers_mut());
            Ok(response)
        }
        Method::GET => list(&call, &access).await,
        Method::POST => post(&call, &access).await,
        _ => Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)
            .header(header::ALLOW, HeaderValue::from_static("HEAD, GET, POST, OPTIONS"))),
    }
}

/// Sets an account's response headers. An unused account has zero totals.
fn write_headers(
    call: &SwiftCall,
    headers: &mut HeaderMap,
    account: Option<&Account>,
    sees_secrets: bool,
) {
    let totals = account.map_or((0, 0, 0), |a| (a.containers, a.live_objects, a.bytes));
    headers::set(headers, "x-account-container-count", &totals.0.to_string());
    headers::set(headers, "x-account-object-count", &totals.1.to_string());
    headers::set(headers, "x-account-bytes-used", &totals.2.to_string());
    let created = account.map_or_else(|| call.gateway.env.now_micros(), |a| a.created);
    headers::set(headers, "x-timestamp", &time::format_swift(created));
    let Some(account) = account else { return };
    metadata::write_headers(headers, &account.properties, ResourceKind::Account);
    quota::write_account_headers(headers, &account.properties);
    if sees_secrets {
        if let Some(acl) = properties::internal(&account.properties, ACCOUNT_ACL) {
            headers::set(headers, ACCOUNT_ACL, acl);
        }
    } else {
        for secret in TEMP_URL_KEYS {
            headers.remove(format!("{}{secret}", ResourceKind::Account.prefix()));
        }
    }
}

async fn list(call: &SwiftCall, access: &ClusterAccess) -> SwiftResult {
    let format = ListingFormat::negotiate(&call.query, &call.headers)?;
    let params = SwiftListParams::parse(&call.query)?;
    let record = call.gateway.account_uncached(call.account()).await?;
    let mut rows = RenderedRows::default();
    if record.is_some() && params.limit > 0 {
        let mut next = None;
        loop {
            let limit = PAGE_ENTRIES.min(params.limit - rows.count);
            let (bytes, page_bytes) = (rows.bytes(), cost::page_bytes(limit));
            if !call.gateway.keep_list(call.account(), &mut rows, bytes, page_bytes).await? {
                next = None;
                continue;
            }
            let mut query = access
                .client()
                .list_containers(call.account())
                .prefix(&params.prefix)
                .delimiter(&params.delimiter)
                .marker(&params.marker)
                .end_marker(&params.end_marker)
                .reverse(params.reverse)
                .limit(limit);
            if let Some(next) = next.take() {
                query = query.resume(next);
            }
            let page = match query.await {
                Err(Error::NoSuchAccount(_)) => break,
                page => page?,
            };
            for item in page.items {
                let row = match item {
                    ListedName::Entry(entry) => container_row(&entry),
                    ListedName::Prefix(prefix) => ListingRow::Prefix(prefix),
                };
                rows.push(format, "account", row);
            }
            next = page.next;
            if next.is_none() || rows.count >= params.limit {
                break;
            }
        }
    }
    let empty = rows.count == 0 && format == ListingFormat::Text;
    let text = rows.finish(format, "account", &call.target.account.to_string());
    let mut response = Response::new(full_body(text));
    if empty {
        *response.status_mut() = StatusCode::NO_CONTENT;
    }
    let headers = response.headers_mut();
    write_headers(call, headers, record.as_deref(), call.sees_secrets(access).await?);
    format.write_headers(headers);
    Ok(response)
}

async fn post(call: &SwiftCall, access: &ClusterAccess) -> SwiftResult {
    let mut changes = metadata::changes(&call.headers, ResourceKind::Account)?;
    quota::change_account(call, &mut changes)?;
    let acl_key = properties::internal_key(ACCOUNT_ACL);
    let acl = match headers::text(&call.headers, ACCOUNT_ACL)? {
        None => None,
        Some(_) if !access.is_owner() => return Err(call.denied(&call.target.account)),
        Some("") => Some(None),
        Some(text) => {
            let acl = AccountAcl::parse(text).map_err(|error| {
                SwiftError::bad_request(format!("X-Account-Access-Control invalid: {error}"))
            })?;
            Some((!acl.is_empty()).then(|| acl.to_json()))
        }
    };
    call.note_properties(&changes);
    call.note_properties(acl.as_ref().map(|acl| (&acl_key, acl)));
    if Quota::ACCOUNT_PROPERTIES.iter().any(|key| changes.contains_key(*key)) {
        call.require(call.action().named(Action::CairnSetAccountQuota)).await?;
    }
    if acl.is_some() || TEMP_URL_KEYS.iter().any(|key| changes.contains_key(*key)) {
        call.authorize(call.action().named(Action::PutBucketAcl)).await?;
    }
    let account = call.account();
    let client = access.client();
    client.create_account(account).await?;
    let before = call.gateway.account_uncached(account).await?.ok_or_else(SwiftError::not_found)?;
    let mut after: metadata::SwiftMetadataChanges = metadata::user_metadata(&before.properties)
        .map(|(key, value)| (key.to_owned(), Some(value.to_owned())))
        .collect();
    let is_user_key = |key: &str| !key.starts_with(properties::INTERNAL_PREFIX);
    after.extend(changes.clone().into_iter().filter(|(key, _)| is_user_key(key)));
    metadata::check_limits(after.iter().filter_map(|(k, v)| Some((k.as_str(), v.as_deref()?))))?;
    let mut update = client.update_account(account);
    for (key, value) in changes.into_iter().chain(acl.map(|acl| (acl_key, acl))) {
        update = match value {
            Some(value) => update.set(key, value),
            None => update.remove(key),
        };
    }
    let result = update.await;
    call.gateway.invalidate_account(call.account());
    result?;
    let mut response = Response::new(full_body(""));
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}
