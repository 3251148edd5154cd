//! The websites of buckets. Each page is an anonymous GetObject, so it needs the same rights.

use crate::{
    http::{
        access_log::LogDetails, body::RequestPayload, headers, linger::RequestBody,
        request_info::RequestInfo,
    },
    objects::{audit_trail::event_on, gateway::Gateway},
    s3::{
        body::S3RequestBody,
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        cors,
        error::{Result, S3Error, S3Result},
        object, response,
    },
};
use audit::{Event, Outcome};
use http::{Method, Request, Response, StatusCode, header, request::Parts};
use s3::{
    Code,
    access::S3Caller,
    operation::Operation,
    query::{Query, unescape},
    route::{S3Route, bucket_of_host, object_name, without_port},
    signature::BodyFraming,
    website::{WebsiteConfig, WebsiteRedirect, WebsiteRequest},
    xml::XmlWriter,
};

/// The request headers that policy conditions can test.
const VISITOR_HEADERS: [&str; 2] = ["referer", "user-agent"];

/// The headers that apply to the requested page, but not to an error document.
const PAGE_HEADERS: [&str; 6] =
    ["range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

/// Handles a request to the website listener.
pub async fn handle(
    gateway: &Gateway,
    info: &RequestInfo,
    request: Request<RequestBody>,
) -> Response<transport::Body> {
    request.body().progress.set_operation("Website");
    let (request, _) = request.into_parts();
    let bucket = bucket_of(gateway, &request).await;
    let outcome = match &bucket {
        Ok(bucket) => WebsiteHandler { gateway, info, request: &request, bucket }.serve().await,
        Err(failure) => Err(failure.clone()),
    };
    let error = outcome.as_ref().err().map(|failure| failure.0.code.name());
    let mut details = LogDetails { operation: Some("Website"), error, ..LogDetails::default() };
    let mut response = outcome.unwrap_or_else(|failure| error_page(&failure, &info.transaction_id));
    if let Ok(bucket) = &bucket {
        cors::add_headers(bucket, &request.method, &request.headers, response.headers_mut());
        gateway.note_resource(bucket.account(), Some(bucket.name()), None);
        details.bucket = Some(bucket.name().clone());
        details.account = Some(bucket.account().clone());
    }
    headers::set(response.headers_mut(), "x-amz-request-id", &info.transaction_id);
    response.extensions_mut().insert(details);
    response
}

/// The bucket is the host's subdomain of a website domain, or else the whole host name.
async fn bucket_of(gateway: &Gateway, request: &Parts) -> Result<S3Bucket> {
    gateway.check_level().await?;
    let host = headers::text(&request.headers, "host").ok().flatten().unwrap_or_default();
    let name = bucket_of_host(host, &gateway.config.s3.website_domains)
        .unwrap_or_else(|| without_port(host).to_ascii_lowercase());
    let name = name.parse().map_err(|_| S3Error::no_bucket())?;
    bucket_lookup::require(gateway, &S3Caller::Anonymous, &name).await
}

struct WebsiteHandler<'a> {
    gateway: &'a Gateway,
    info: &'a RequestInfo,
    request: &'a Parts,
    bucket: &'a S3Bucket,
}

impl WebsiteHandler<'_> {
    async fn serve(&self) -> S3Result {
        let site = self.bucket.settings.website.as_ref().ok_or_else(|| {
            Code::NoSuchWebsiteConfiguration.because("The bucket has no website configuration.")
        })?;
        let Parts { method, uri, headers, .. } = self.request;
        if method == Method::OPTIONS {
            s3::cors::preflight(self.bucket.settings.cors.as_ref(), headers)?;
            return Ok(response::empty(StatusCode::OK));
        }
        if method != Method::GET && method != Method::HEAD {
            let error = Code::MethodNotAllowed.because("The website endpoint only supports reads.");
            return Err(error.header("allow", "GET, HEAD, OPTIONS").into());
        }
        let key = unescape(uri.path().strip_prefix('/').unwrap_or_default())?;
        let (protocol, host) = self.info.base_url.split_once("://").unwrap_or_default();
        let site_request = WebsiteRequest { protocol, host, key: &key, query: uri.query() };
        if let Some(redirect) = site.redirect(&site_request, None) {
            return Ok(redirect_response(&redirect));
        }
        match self.read(method, &site.page(&key), &PAGE_HEADERS).await {
            Ok(page) => Ok(stored_redirect(&page).as_ref().map_or(page, redirect_response)),
            Err(failure) => self.fallback(site, &site_request, failure).await,
        }
    }

    /// The fallback response for a page that cannot be read.
    async fn fallback(
        &self,
        site: &WebsiteConfig,
        site_request: &WebsiteRequest<'_>,
        error: S3Error,
    ) -> S3Result {
        let status = error.0.code.status();
        // Without the right to list the bucket, a missing key is forbidden.
        let is_missing = matches!(status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN);
        if is_missing && self.is_directory(site, site_request.key).await? {
            return Ok(redirect_response(&site_request.to_directory()));
        }
        if let Some(redirect) = site.redirect(site_request, Some(status)) {
            return Ok(redirect_response(&redirect));
        }
        let Some(key) = site.error_document().filter(|_| is_missing) else { return Err(error) };
        let code = error.0.code.name();
        let mut page = self.read(&self.request.method, key.as_str(), &[]).await.or(Err(error))?;
        *page.status_mut() = status;
        headers::set(page.headers_mut(), "x-amz-error-code", code);
        Ok(page)
    }

    /// Whether the key with a trailing slash has an index document.
    async fn is_directory(&self, site: &WebsiteConfig, key: &str) -> Result<bool> {
        if site.page(key) != key {
            return Ok(false);
        }
        match self.read(&Method::HEAD, &site.page(&format!("{key}/")), &[]).await {
            Err(error) if error.0.code.status().is_server_error() => Err(error),
            index => Ok(index.is_ok()),
        }
    }

    /// Reads the current version of an object. The query belongs to the page, not to S3's API.
    async fn read(&self, method: &Method, key: &str, forwarded_headers: &[&str]) -> S3Result {
        let headers = self.request.headers.iter().filter(|(name, _)| {
            VISITOR_HEADERS.contains(&name.as_str()) || forwarded_headers.contains(&name.as_str())
        });
        let is_head = method == Method::HEAD;
        let mut call = S3Call {
            selected: None,
            gateway: self.gateway.clone(),
            info: self.info.clone(),
            method: method.clone(),
            uri: self.request.uri.clone(),
            headers: headers.map(|(name, value)| (name.clone(), value.clone())).collect(),
            query: Query::default(),
            route: S3Route {
                operation: if is_head { Operation::HeadObject } else { Operation::GetObject },
                bucket: Some(self.bucket.name().clone()),
                key: Some(object_name(key)?),
                virtual_host: true,
            },
            caller: S3Caller::Anonymous,
            body: S3RequestBody::new(self.gateway, RequestPayload::none(), BodyFraming::default()),
        };
        let page = match self.gateway.admit() {
            Ok(()) => Box::pin(object::get::get(&mut call, self.bucket)).await,
            Err(error) => Err(error.into()),
        };
        let (bucket, error) = (self.bucket, page.as_ref().err());
        self.gateway.audit(Event {
            outcome: error.map_or(Outcome::Ok, S3Error::outcome),
            reason: error.map(|error| error.0.code.name()),
            ..event_on(
                call.action(),
                Some(bucket.account()),
                Some(bucket.name()),
                call.route.key.as_ref(),
            )
        });
        page
    }
}

/// The redirect that is stored in an object's metadata.
fn stored_redirect(page: &Response<transport::Body>) -> Option<WebsiteRedirect> {
    let location = page.headers().get("x-amz-website-redirect-location")?;
    let location = headers::from_bytes(location.as_bytes());
    Some(WebsiteRedirect { status: StatusCode::MOVED_PERMANENTLY, location })
}

fn redirect_response(redirect: &WebsiteRedirect) -> Response<transport::Body> {
    let mut response = response::empty(redirect.status);
    headers::set(response.headers_mut(), header::LOCATION.as_str(), &redirect.location);
    response
}

fn error_page(error: &S3Error, request_id: &str) -> Response<transport::Body> {
    let s3::Error { code, message, .. } = &error.0;
    let mut html = XmlWriter::fragment();
    html.text("title", code.status()).text("h1", code.status()).element("ul", |html| {
        html.text("li", format_args!("Code: {}", code.name()));
        html.text("li", format_args!("Message: {message}"));
        html.text("li", format_args!("RequestId: {request_id}"));
    });
    let page = format!("<!DOCTYPE html>\n<html>{}</html>", html.finish());
    let mut response = response::from_error(error, request_id).map(|_| transport::full_body(page));
    headers::set(response.headers_mut(), "content-type", "text/html; charset=utf-8");
    headers::set(response.headers_mut(), "x-amz-error-code", code.name());
    response
}
