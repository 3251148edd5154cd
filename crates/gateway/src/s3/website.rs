//! The websites of buckets. Each page is an anonymous GetObject, so it needs the same rights.

use crate::{
    http::{access_log::Details, body::Payload, front::Front, headers, linger::RequestBody},
    objects::gateway::Gateway,
    s3::{
        body::Body,
        buckets::{self, Bucket},
        call::Call,
        cors, object,
        refusal::{Outcome, Refusal, Result},
        reply,
    },
};
use http::{Method, Request, Response, StatusCode, header, request::Parts};
use s3::{
    Code,
    access::Caller,
    operation::Operation,
    query::{Query, unescape},
    route::{Route, bucket_of_host, object_name, without_port},
    signature::Framing,
    website::{Configuration, Redirect, Visit},
    xml::{DECLARATION, Writer},
};

/// The headers of a visit that policies can ask for.
const ABOUT_VISITOR: [&str; 2] = ["referer", "user-agent"];

/// Those that count for the requested page, but not for an error document.
const ABOUT_PAGE: [&str; 6] =
    ["range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

/// Answers a request to the listener for websites.
pub async fn answer(
    gateway: &Gateway,
    front: &Front,
    request: Request<RequestBody>,
) -> Response<transport::Body> {
    let (request, _) = request.into_parts();
    let bucket = bucket_of(gateway, &request).await;
    let outcome = match &bucket {
        Ok(bucket) => Visitor { gateway, front, request: &request, bucket }.serve().await,
        Err(refusal) => Err(refusal.clone()),
    };
    let error = outcome.as_ref().err().map(|refusal| refusal.0.code.name());
    let mut details = Details { operation: Some("Website"), error, ..Details::default() };
    let mut response = outcome.unwrap_or_else(|refusal| error_page(&refusal, &front.transaction));
    if let Ok(bucket) = &bucket {
        cors::decorate(bucket, &request.method, &request.headers, response.headers_mut());
        details.bucket = Some(bucket.name().clone());
        details.account = Some(bucket.account().clone());
    }
    headers::set(response.headers_mut(), "x-amz-request-id", &front.transaction);
    response.extensions_mut().insert(details);
    response
}

/// A host below a domain for websites names the bucket; any other host is the bucket's name.
async fn bucket_of(gateway: &Gateway, request: &Parts) -> Result<Bucket> {
    gateway.check_s3_level().await?;
    let host = headers::text(&request.headers, "host").ok().flatten().unwrap_or_default();
    let name = bucket_of_host(host, &gateway.config.s3.website_domains)
        .unwrap_or_else(|| without_port(host).to_ascii_lowercase());
    let name = name.parse().map_err(|_| Refusal::no_bucket())?;
    buckets::existing(gateway, &Caller::Anonymous, &name).await
}

struct Visitor<'a> {
    gateway: &'a Gateway,
    front: &'a Front,
    request: &'a Parts,
    bucket: &'a Bucket,
}

impl Visitor<'_> {
    async fn serve(&self) -> Outcome {
        let site = self.bucket.settings.website.as_ref().ok_or_else(|| {
            Code::NoSuchWebsiteConfiguration.because("The bucket has no website configuration.")
        })?;
        let Parts { method, uri, headers, .. } = self.request;
        if method == Method::OPTIONS {
            s3::cors::preflight(self.bucket.settings.cors.as_ref(), headers)?;
            return Ok(reply::empty(StatusCode::OK));
        }
        if method != Method::GET && method != Method::HEAD {
            let error = Code::MethodNotAllowed.because("A website can only be read.");
            return Err(error.header("allow", "GET, HEAD, OPTIONS").into());
        }
        let key = unescape(uri.path().strip_prefix('/').unwrap_or_default())?;
        let (protocol, host) = self.front.base.split_once("://").unwrap_or_default();
        let visit = Visit { protocol, host, key: &key, query: uri.query() };
        if let Some(redirect) = site.redirect(&visit, None) {
            return Ok(redirected(&redirect));
        }
        match self.read(method, &site.page(&key), &ABOUT_PAGE).await {
            Ok(page) => Ok(own_redirect(&page).as_ref().map_or(page, redirected)),
            Err(refusal) => self.instead(site, &visit, refusal).await,
        }
    }

    /// The answer in place of a page that cannot be read.
    async fn instead(&self, site: &Configuration, visit: &Visit<'_>, refusal: Refusal) -> Outcome {
        let status = refusal.0.code.status();
        // Without the right to list the bucket, a missing key is forbidden.
        let is_missing = matches!(status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN);
        if is_missing && self.is_directory(site, visit.key).await? {
            return Ok(redirected(&visit.to_directory()));
        }
        if let Some(redirect) = site.redirect(visit, Some(status)) {
            return Ok(redirected(&redirect));
        }
        let Some(key) = site.error_document().filter(|_| is_missing) else { return Err(refusal) };
        let code = refusal.0.code.name();
        let mut page = self.read(&self.request.method, key.as_str(), &[]).await.or(Err(refusal))?;
        *page.status_mut() = status;
        headers::set(page.headers_mut(), "x-amz-error-code", code);
        Ok(page)
    }

    /// Whether a key lacks only its last slash to have an index document.
    async fn is_directory(&self, site: &Configuration, key: &str) -> Result<bool> {
        if site.page(key) != key {
            return Ok(false);
        }
        match self.read(&Method::HEAD, &site.page(&format!("{key}/")), &[]).await {
            Err(refusal) if refusal.0.code.status().is_server_error() => Err(refusal),
            index => Ok(index.is_ok()),
        }
    }

    /// Reads the current version of an object. The query belongs to the page, not to S3's API.
    async fn read(&self, method: &Method, key: &str, passed_on: &[&str]) -> Outcome {
        let headers = self.request.headers.iter().filter(|(name, _)| {
            ABOUT_VISITOR.contains(&name.as_str()) || passed_on.contains(&name.as_str())
        });
        let is_head = method == Method::HEAD;
        let mut call = Call {
            gateway: self.gateway.clone(),
            front: self.front.clone(),
            method: method.clone(),
            uri: self.request.uri.clone(),
            headers: headers.map(|(name, value)| (name.clone(), value.clone())).collect(),
            query: Query::default(),
            route: Route {
                operation: if is_head { Operation::HeadObject } else { Operation::GetObject },
                bucket: Some(self.bucket.name().clone()),
                key: Some(object_name(key)?),
                virtual_host: true,
            },
            caller: Caller::Anonymous,
            body: Body::new(self.gateway, Payload::none(), Framing::default()),
        };
        Box::pin(object::get::get(&mut call, self.bucket)).await
    }
}

/// The redirect that an object was stored with.
fn own_redirect(page: &Response<transport::Body>) -> Option<Redirect> {
    let location = page.headers().get("x-amz-website-redirect-location")?;
    let location = headers::from_bytes(location.as_bytes());
    Some(Redirect { status: StatusCode::MOVED_PERMANENTLY, location })
}

fn redirected(redirect: &Redirect) -> Response<transport::Body> {
    let mut response = reply::empty(redirect.status);
    headers::set(response.headers_mut(), header::LOCATION.as_str(), &redirect.location);
    response
}

fn error_page(refusal: &Refusal, request_id: &str) -> Response<transport::Body> {
    let s3::Error { code, message, .. } = &refusal.0;
    let mut html = Writer::bare("html");
    html.text("title", code.status()).text("h1", code.status()).element("ul", |html| {
        html.text("li", format_args!("Code: {}", code.name()));
        html.text("li", format_args!("Message: {message}"));
        html.text("li", format_args!("RequestId: {request_id}"));
    });
    let page = html.finish().replacen(DECLARATION, "<!DOCTYPE html>\n", 1);
    let mut response = reply::refused(refusal, request_id).map(|_| transport::full_body(page));
    headers::set(response.headers_mut(), "content-type", "text/html; charset=utf-8");
    headers::set(response.headers_mut(), "x-amz-error-code", code.name());
    response
}
