//! The S3 protocol, with path-style addressing.

use crate::{
    DownloadStream, Error, FailureKind, ListingMarker, ListingPage, ProviderDriver, ProviderFile,
    ProviderKey, ProviderSettings, UploadChecksum, UploadContent,
    http_client::{self, ProviderHttp},
    signature,
};
use async_trait::async_trait;
use http::{Method, Request, Response};
use hyper::body::Incoming;
use parking_lot::Mutex;
use serde::{Deserialize, de::DeserializeOwned};
use std::ops::Range;

pub(crate) struct S3Driver {
    settings: ProviderSettings,
    http: ProviderHttp,
    key: Mutex<Option<ProviderKey>>,
}

/// The response fields that are used, for all calls.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct S3Response {
    code: Option<String>,
    e_tag: Option<String>,
    is_truncated: Option<bool>,
    next_continuation_token: Option<String>,
    next_key_marker: Option<String>,
    next_version_id_marker: Option<String>,
    contents: Vec<S3ListEntry>,
    version: Vec<S3ListEntry>,
    delete_marker: Vec<S3ListEntry>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct S3ListEntry {
    key: String,
    size: u64,
    version_id: Option<String>,
    is_latest: bool,
}

fn parse<T: DeserializeOwned>(xml: &[u8]) -> Option<T> {
    quick_xml::de::from_reader(xml).ok()
}

impl S3Driver {
    pub(crate) fn new(settings: ProviderSettings) -> Result<Self, Error> {
        Ok(Self {
            settings,
            http: ProviderHttp::new(|xml| parse::<S3Response>(xml)?.code)?,
            key: Mutex::default(),
        })
    }

    /// Signs and sends a request.
    async fn send(
        &self,
        method: Method,
        name: &str,
        query: &[(&str, &str)],
        header: Option<(&'static str, String)>,
        upload: Option<&UploadContent>,
    ) -> Result<Response<Incoming>, Error> {
        let ProviderSettings { endpoint, bucket, region, .. } = &self.settings;
        let key = self
            .key
            .lock()
            .clone()
            .ok_or_else(|| Error::new(FailureKind::Denied, "there is no key"))?;
        let (path, query) = (
            format!("/{bucket}/{name}").trim_end_matches('/').to_owned(),
            signature::query(query.iter().copied()),
        );
        let host = endpoint.split_once("://").map_or("", |parts| parts.1).to_owned();
        let sum = hex::encode(
            upload.map_or_else(|| self.new_checksum(), |upload| upload.checksum.clone()).finish(),
        );
        let mut request = Request::builder()
            .uri(format!("{endpoint}{path}?{query}").trim_end_matches('?'))
            .header("host", host);
        if let Some((name, value)) = header {
            request = request.header(name, value);
        }
        if method == Method::PUT {
            request = request.header("content-length", upload.map_or(0, |upload| upload.bytes));
        }
        let body = upload.map_or_else(|| http_client::body(""), |upload| (upload.open)());
        let request = request.method(method).body(body).and_then(|request| {
            signature::sign(request, &sum, &key, region, jiff::Timestamp::now())
        });
        self.http.send(request).await
    }

    /// Requests one page of a listing. Empty parameters in `marker` are omitted.
    async fn listing(
        &self,
        query: &[(&str, &str)],
        marker: &[(&str, &str)],
        header: Option<(&'static str, String)>,
    ) -> Result<ListingPage, Error> {
        let mut query = query.to_vec();
        query.extend(marker.iter().filter(|(_, value)| !value.is_empty()));
        let response = self.send(Method::GET, "", &query, header, None).await?;
        let xml = http_client::read_body(response.into_body()).await?;
        let response: S3Response = parse(&xml).ok_or_else(http_client::parse_error)?;
        let next = ListingMarker {
            key: response.next_continuation_token.or(response.next_key_marker).unwrap_or_default(),
            version: response.next_version_id_marker.unwrap_or_default(),
        };
        let file = |entry: S3ListEntry| ProviderFile {
            name: entry.key,
            bytes: entry.size,
            version: entry.version_id.filter(|id| !id.is_empty()),
            is_latest: entry.is_latest,
        };
        let entries =
            [response.contents, response.version, response.delete_marker].into_iter().flatten();
        Ok(ListingPage {
            files: entries.map(file).collect(),
            next: response.is_truncated.ok_or_else(http_client::parse_error)?.then_some(next),
        })
    }
}

#[async_trait]
impl ProviderDriver for S3Driver {
    fn new_checksum(&self) -> UploadChecksum {
        UploadChecksum::new(&ring::digest::SHA256)
    }

    async fn log_in(&self, key: ProviderKey) -> Result<(), Error> {
        *self.key.lock() = Some(key);
        Ok(())
    }

    async fn put(&self, name: &str, upload: &UploadContent) -> Result<(), Error> {
        self.send(Method::PUT, name, &[], None, Some(upload)).await.map(drop)
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<DownloadStream, Error> {
        let header = range.as_ref().map(|range| ("range", http_client::range_header(range)));
        DownloadStream::from_response(
            self.send(Method::GET, name, &[], header, None).await?,
            range.as_ref(),
        )
    }

    async fn head(&self, name: &str) -> Result<u64, Error> {
        http_client::length(&self.send(Method::HEAD, name, &[], None, None).await?)
    }

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let source = ("x-amz-copy-source", format!("/{}/{from}", self.settings.bucket));
        let response = self.send(Method::PUT, to, &[], Some(source), None).await?;
        // A copy can fail within a 200 response.
        let etag = parse::<S3Response>(&http_client::read_body(response.into_body()).await?)
            .and_then(|parsed| parsed.e_tag);
        etag.map(drop)
            .ok_or_else(|| Error::transient("the provider started a copy, but did not complete it"))
    }

    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
        marker: ListingMarker,
    ) -> Result<ListingPage, Error> {
        let limit = limit.to_string();
        let query =
            [("list-type", "2"), ("max-keys", &limit), ("prefix", prefix), ("start-after", after)];
        self.listing(&query, &[("continuation-token", &marker.key)], None).await
    }

    async fn versions(&self, prefix: &str, marker: ListingMarker) -> Result<ListingPage, Error> {
        let marker = [("key-marker", &*marker.key), ("version-id-marker", &*marker.version)];
        // Without this header Google Cloud Storage lists no `VersionId`. Other providers ignore it.
        let header = ("x-amz-interop-list-objects-format", "enabled".to_owned());
        self.listing(&[("prefix", prefix), ("versions", "")], &marker, Some(header)).await
    }

    async fn delete(&self, file: &ProviderFile) -> Result<(), Error> {
        let version = file.version.as_deref().map(|id| ("versionId", id));
        self.send(Method::DELETE, &file.name, version.as_slice(), None, None).await.map(drop)
    }
}
