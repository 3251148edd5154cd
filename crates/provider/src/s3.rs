//! The protocol of S3, with the bucket in the path.

mod signature;

use crate::{
    Content, Download, Driver, Error, File, Key, Kind, Settings, Sum,
    wire::{self, Wire},
};
use async_trait::async_trait;
use http::{Method, Request, Response};
use hyper::body::Incoming;
use parking_lot::Mutex;
use serde::{Deserialize, de::DeserializeOwned};
use signature::Unsigned;
use std::ops::Range;

pub(crate) struct S3 {
    settings: Settings,
    wire: Wire,
    key: Mutex<Option<Key>>,
}

/// The fields of all answers that are read.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Answer {
    code: Option<String>,
    e_tag: Option<String>,
    is_truncated: Option<bool>,
    contents: Vec<Entry>,
    version: Vec<Entry>,
    delete_marker: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Entry {
    key: String,
    size: u64,
    version_id: Option<String>,
    is_latest: bool,
}

fn parse<T: DeserializeOwned>(xml: &[u8]) -> Option<T> {
    quick_xml::de::from_reader(xml).ok()
}

impl S3 {
    pub(crate) fn new(settings: Settings) -> Result<Self, Error> {
        Ok(Self {
            settings,
            wire: Wire::new(|xml| parse::<Answer>(xml)?.code)?,
            key: Mutex::default(),
        })
    }

    /// `query` is in the order of its names.
    async fn send(
        &self,
        method: Method,
        name: &str,
        query: &[(&str, &str)],
        header: Option<(&'static str, String)>,
        content: Option<&Content>,
    ) -> Result<Response<Incoming>, Error> {
        let Settings { endpoint, bucket, region, .. } = &self.settings;
        let key =
            self.key.lock().clone().ok_or_else(|| Error::new(Kind::Denied, "there is no key"))?;
        let (path, query) =
            (format!("/{bucket}/{name}").trim_end_matches('/').to_owned(), signature::query(query));
        let host = endpoint.split_once("://").map_or("", |it| it.1).to_owned();
        let sum = hex::encode(content.map_or_else(|| self.sum(), |it| it.sum.clone()).finish());
        let headers = [("host", host)].into_iter().chain(header).collect();
        let unsigned =
            Unsigned { method: method.as_str(), path: &path, query: &query, headers, sum };
        let headers = unsigned.sign(&key, region, jiff::Timestamp::now());
        let request =
            Request::builder().uri(format!("{endpoint}{path}?{query}").trim_end_matches('?'));
        let mut request =
            headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        if method == Method::PUT {
            request = request.header("content-length", content.map_or(0, |it| it.bytes));
        }
        self.wire
            .send(
                request
                    .method(method)
                    .body(content.map_or_else(|| wire::body(""), |it| (it.open)())),
            )
            .await
    }

    async fn listing(&self, query: &[(&str, &str)]) -> Result<(Vec<File>, bool), Error> {
        let xml = wire::document(self.send(Method::GET, "", query, None, None).await?.into_body())
            .await?;
        let Some(Answer { is_truncated: Some(more), contents, version, delete_marker, .. }) =
            parse(&xml)
        else {
            return Err(wire::not_understood());
        };
        let mut entries: Vec<_> =
            [contents, version, delete_marker].into_iter().flatten().collect();
        entries.sort_by(|a, b| (&a.key, !a.is_latest).cmp(&(&b.key, !b.is_latest)));
        Ok((
            entries
                .into_iter()
                .map(|it| File { name: it.key, bytes: it.size, version: it.version_id })
                .collect(),
            more,
        ))
    }
}

#[async_trait]
impl Driver for S3 {
    fn sum(&self) -> Sum {
        Sum::new(&ring::digest::SHA256)
    }

    async fn log_in(&self, key: Key) -> Result<(), Error> {
        *self.key.lock() = Some(key);
        Ok(())
    }

    async fn put(&self, name: &str, content: &Content) -> Result<(), Error> {
        self.send(Method::PUT, name, &[], None, Some(content)).await.map(drop)
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Download, Error> {
        let header = range.as_ref().map(|it| ("range", wire::range_header(it)));
        Download::of(self.send(Method::GET, name, &[], header, None).await?, range.as_ref())
    }

    async fn head(&self, name: &str) -> Result<u64, Error> {
        wire::length(&self.send(Method::HEAD, name, &[], None, None).await?)
    }

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let source = ("x-amz-copy-source", format!("/{}/{from}", self.settings.bucket));
        let answer = self.send(Method::PUT, to, &[], Some(source), None).await?;
        // A copy can fail inside an answer of 200.
        let tag =
            parse::<Answer>(&wire::document(answer.into_body()).await?).and_then(|it| it.e_tag);
        tag.map(drop).ok_or_else(|| Error::passing("the provider began a copy, and did not end it"))
    }

    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<File>, bool), Error> {
        self.listing(&[
            ("list-type", "2"),
            ("max-keys", &limit.to_string()),
            ("prefix", prefix),
            ("start-after", after),
        ])
        .await
    }

    async fn versions(&self, prefix: &str) -> Result<(Vec<File>, bool), Error> {
        self.listing(&[("prefix", prefix), ("versions", "")]).await
    }

    async fn delete(&self, file: &File) -> Result<(), Error> {
        let version = file.version.as_deref().map(|id| ("versionId", id));
        self.send(Method::DELETE, &file.name, version.as_slice(), None, None).await.map(drop)
    }
}
