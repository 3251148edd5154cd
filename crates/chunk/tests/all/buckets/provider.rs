//! An in-memory S3 provider on 127.0.0.1, with quirks of real providers that emulators lack. It checks no signature.

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::net::TcpListener;

/// How versions are listed.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum VersionListing {
    /// Versioning is off, and each file has the version ID `null`.
    #[default]
    Off,
    /// Like Google Cloud Storage: version IDs are listed only if a header requests them.
    IdsOnRequest,
    NoIds,
    /// The provider has no versions, and lists its files instead.
    Ignored,
    /// Like Garage and rclone: the provider has no versions, and responds with 501.
    Unsupported,
    /// The provider has no versions, and responds with a web page.
    Unreadable,
}

#[derive(Default)]
pub struct FakeProvider {
    /// The versions of each file with their IDs, the oldest first.
    pub files: BTreeMap<String, Vec<(String, Bytes)>>,
    pub versions: VersionListing,
    /// Every listing begins with a truncated page without keys.
    pub has_empty_pages: bool,
    pub is_full: bool,
    /// Deletions of files with this prefix are rejected.
    pub undeletable_prefix: Option<&'static str>,
    pub rejects_listings: bool,
    /// The number of GET requests for chunks.
    pub chunk_reads: u64,
    uploads: u64,
}

/// Starts the provider, and returns its state and its endpoint.
pub async fn start() -> (Arc<Mutex<FakeProvider>>, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let provider = Arc::new(Mutex::new(FakeProvider::default()));
    let shared = provider.clone();
    let service = service_fn(move |request: Request<Incoming>| {
        let provider = shared.clone();
        async move {
            let (head, body) = request.into_parts();
            let request = Request::from_parts(head, body.collect().await?.to_bytes());
            let (status, body) = provider.lock().respond(&request);
            Ok::<_, hyper::Error>(Response::builder().status(status).body(Full::new(body)).unwrap())
        }
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(
                http1::Builder::new().serve_connection(TokioIo::new(stream), service.clone()),
            );
        }
    });
    (provider, endpoint)
}

fn error(status: u16, code: &str) -> (u16, Bytes) {
    (status, format!("<Error><Code>{code}</Code></Error>").into())
}

fn parameter(request: &Request<Bytes>, name: &str) -> Option<String> {
    let mut pairs = request.uri().query()?.split('&').filter_map(|pair| pair.split_once('='));
    pairs.find(|pair| pair.0 == name).map(|pair| pair.1.replace("%2F", "/"))
}

impl FakeProvider {
    pub fn put(&mut self, name: &str, bytes: impl Into<Bytes>) {
        self.uploads += 1;
        let versions = self.files.entry(name.to_owned()).or_default();
        match self.versions {
            VersionListing::IdsOnRequest | VersionListing::NoIds => {
                versions.push((self.uploads.to_string(), bytes.into()));
            }
            _ => *versions = vec![("null".to_owned(), bytes.into())],
        }
    }

    pub fn get(&self, name: &str) -> Option<Bytes> {
        Some(self.files.get(name)?.last()?.1.clone())
    }

    pub fn chunks(&self) -> Vec<String> {
        self.files.keys().filter(|key| key.starts_with("chunks/")).cloned().collect()
    }

    fn respond(&mut self, request: &Request<Bytes>) -> (u16, Bytes) {
        let Some(name) = request.uri().path().strip_prefix("/cloud/") else {
            return self.list(request);
        };
        if request.method() == Method::GET && name.starts_with("chunks/") {
            self.chunk_reads += 1;
        }
        match *request.method() {
            Method::PUT if self.is_full => return error(403, "QuotaExceeded"),
            Method::PUT => self.put(name, request.body().clone()),
            Method::DELETE
                if self.undeletable_prefix.is_some_and(|prefix| name.starts_with(prefix)) =>
            {
                return error(403, "AccessDenied");
            }
            Method::DELETE => {
                let (id, mut versions) =
                    (parameter(request, "versionId"), self.files.remove(name).unwrap_or_default());
                versions.retain(|version| id.as_ref().is_some_and(|id| version.0 != *id));
                self.files.extend((!versions.is_empty()).then(|| (name.to_owned(), versions)));
            }
            _ => {
                return self
                    .get(name)
                    .map_or_else(|| error(404, "NoSuchKey"), |bytes| (200, bytes));
            }
        }
        (200, Bytes::new())
    }

    /// Lists files, at most two per page, or versions. No entry has a date.
    fn list(&self, request: &Request<Bytes>) -> (u16, Bytes) {
        let lists_versions = match (parameter(request, "versions"), self.versions) {
            (None, _) | (_, VersionListing::Ignored) => false,
            (_, VersionListing::Unsupported) => return error(501, "NotImplemented"),
            (_, VersionListing::Unreadable) => return (200, "<html></html>".into()),
            _ => true,
        };
        let (marker_parameter, marker_element) = match lists_versions {
            true => ("key-marker", "NextKeyMarker"),
            false if self.rejects_listings => return error(403, "AccessDenied"),
            false => ("continuation-token", "NextContinuationToken"),
        };
        let [prefix, after] =
            ["prefix", "start-after"].map(|name| parameter(request, name).unwrap_or_default());
        // Like Garage.
        if !after.is_empty() && after < prefix {
            return (200, "<List><IsTruncated>false</IsTruncated></List>".into());
        }
        let marker = parameter(request, marker_parameter);
        if self.has_empty_pages && marker.is_none() {
            return (
                200,
                format!("<List><IsTruncated>true</IsTruncated><{marker_element}>after-{after}</{marker_element}></List>").into(),
            );
        }
        let after = marker.map_or(after, |marker| marker.replacen("after-", "", 1));
        let mut files =
            self.files.iter().filter(|(name, _)| name.starts_with(&prefix) && **name > after);
        let has_ids = match self.versions {
            VersionListing::Off => true,
            VersionListing::IdsOnRequest => {
                request.headers().contains_key("x-amz-interop-list-objects-format")
            }
            _ => false,
        };
        let mut xml = String::new();
        let mut last = "";
        for (name, versions) in files.by_ref().take(if lists_versions { 1000 } else { 2 }) {
            last = name;
            for (number, (id, bytes)) in (1..).zip(versions) {
                let (is_latest, tag) =
                    (number == versions.len(), if has_ids { "VersionId" } else { "Generation" });
                let file = format!("<Key>{name}</Key><Size>{}</Size>", bytes.len());
                if lists_versions {
                    xml += &format!(
                        "<Version>{file}<{tag}>{id}</{tag}><IsLatest>{is_latest}</IsLatest></Version>"
                    );
                } else if is_latest {
                    xml += &format!("<Contents>{file}</Contents>");
                }
            }
        }
        let is_truncated = files.next().is_some();
        if is_truncated {
            xml += &format!("<{marker_element}>after-{last}</{marker_element}>");
        }
        (200, format!("<List><IsTruncated>{is_truncated}</IsTruncated>{xml}</List>").into())
    }
}
