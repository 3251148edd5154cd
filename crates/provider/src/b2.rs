//! Backblaze B2's own API, version 2.

use crate::{
    Content, Download, Driver, Error, File, Key, Kind, PAGE, Settings, Sum,
    wire::{self, Wire},
};
use async_trait::async_trait;
use base64::{Engine, engine::general_purpose::STANDARD};
use http::{Method, Request, Response};
use hyper::body::Incoming;
use parking_lot::Mutex;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{ops::Range, sync::Arc};

pub(crate) struct B2 {
    settings: Settings,
    wire: Wire,
    login: Mutex<Arc<Login>>,
    /// Places that serve no upload now. Each takes one at a time, and one that failed is not used again.
    idle: Mutex<Vec<UploadPlace>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Login {
    account_id: String,
    authorization_token: String,
    api_url: String,
    download_url: String,
    #[serde(skip)]
    bucket_id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct UploadPlace {
    upload_url: String,
    authorization_token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Listing {
    files: Vec<Entry>,
    next_file_name: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    file_name: String,
    file_id: String,
    content_length: Option<u64>,
}

async fn parse<T: DeserializeOwned>(answer: Response<Incoming>) -> Result<T, Error> {
    serde_json::from_slice(&wire::document(answer.into_body()).await?)
        .map_err(|_| wire::not_understood())
}

impl B2 {
    pub(crate) fn new(settings: Settings) -> Result<Self, Error> {
        let wire = Wire::new(|json| {
            Some(serde_json::from_slice::<Value>(json).ok()?["code"].as_str()?.to_owned())
        })?;
        Ok(Self { settings, wire, login: Mutex::default(), idle: Mutex::default() })
    }

    fn login(&self) -> Arc<Login> {
        self.login.lock().clone()
    }

    async fn call<T: DeserializeOwned>(
        &self,
        login: &Login,
        name: &str,
        arguments: Value,
    ) -> Result<T, Error> {
        let request = Request::post(format!("{}/b2api/v2/b2_{name}", login.api_url));
        let request = request
            .header("authorization", &login.authorization_token)
            .header("content-type", "application/json");
        parse(self.wire.send(request.body(wire::body(arguments.to_string()))).await?).await
    }

    async fn listing(
        &self,
        call: &str,
        prefix: &str,
        from: &str,
        limit: usize,
    ) -> Result<(Vec<File>, bool), Error> {
        let login = self.login();
        let arguments = json!({ "bucketId": login.bucket_id, "prefix": prefix, "startFileName": from.max(prefix), "maxFileCount": limit });
        let Listing { files, next_file_name } = self.call(&login, call, arguments).await?;
        let file = |it: Entry| File {
            name: it.file_name,
            bytes: it.content_length.unwrap_or(0),
            version: Some(it.file_id),
        };
        Ok((files.into_iter().map(file).collect(), next_file_name.is_some()))
    }

    async fn download(
        &self,
        method: Method,
        name: &str,
        range: Option<&Range<u64>>,
    ) -> Result<Response<Incoming>, Error> {
        let login = self.login();
        let url = format!("{}/file/{}/{name}", login.download_url, self.settings.bucket);
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header("authorization", &login.authorization_token);
        let request = range
            .into_iter()
            .fold(request, |request, range| request.header("range", wire::range_header(range)));
        self.wire.send(request.body(wire::body(""))).await
    }
}

#[async_trait]
impl Driver for B2 {
    fn sum(&self) -> Sum {
        Sum::new(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY)
    }

    async fn log_in(&self, key: Key) -> Result<(), Error> {
        let Settings { endpoint, bucket, .. } = &self.settings;
        let basic = format!("Basic {}", STANDARD.encode(format!("{}:{}", key.key_id, key.key)));
        let request = Request::get(format!("{endpoint}/b2api/v2/b2_authorize_account"))
            .header("authorization", basic);
        let mut login: Login = parse(self.wire.send(request.body(wire::body(""))).await?).await?;
        let named = json!({ "accountId": login.account_id, "bucketName": bucket });
        let listed: Value = self.call(&login, "list_buckets", named).await?;
        let missing = || {
            Error::new(
                Kind::Account,
                "the account has no such bucket: create it, or correct its URL",
            )
        };
        listed["buckets"][0]["bucketId"]
            .as_str()
            .ok_or_else(missing)?
            .clone_into(&mut login.bucket_id);
        *self.login.lock() = Arc::new(login);
        self.idle.lock().clear();
        Ok(())
    }

    async fn put(&self, name: &str, content: &Content) -> Result<(), Error> {
        let (login, idle) = (self.login(), self.idle.lock().pop());
        let place = match idle {
            Some(place) => place,
            None => {
                self.call(&login, "get_upload_url", json!({ "bucketId": login.bucket_id })).await?
            }
        };
        let request = Request::post(&place.upload_url)
            .header("authorization", &place.authorization_token)
            .header("x-bz-file-name", name)
            .header("x-bz-content-sha1", hex::encode(content.sum.clone().finish()))
            .header("content-type", "application/octet-stream")
            .header("content-length", content.bytes);
        parse::<Entry>(self.wire.send(request.body((content.open)())).await?).await?;
        self.idle.lock().push(place);
        Ok(())
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Download, Error> {
        Download::of(self.download(Method::GET, name, range.as_ref()).await?, range.as_ref())
    }

    async fn head(&self, name: &str) -> Result<u64, Error> {
        wire::length(&self.download(Method::HEAD, name, None).await?)
    }

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let (files, _) = self.listing("list_file_names", from, from, 1).await?;
        let source = files
            .into_iter()
            .find(|it| it.name == from)
            .ok_or_else(|| Error::new(Kind::NotFound, "there is no such file"))?;
        self.call::<Entry>(
            &self.login(),
            "copy_file",
            json!({ "sourceFileId": source.version, "fileName": to }),
        )
        .await
        .map(drop)
    }

    async fn list(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<File>, bool), Error> {
        let (mut files, more) = self.listing("list_file_names", prefix, after, limit).await?;
        files.retain(|it| it.name != after);
        Ok((files, more))
    }

    async fn versions(&self, prefix: &str) -> Result<(Vec<File>, bool), Error> {
        self.listing("list_file_versions", prefix, prefix, PAGE).await
    }

    async fn delete(&self, file: &File) -> Result<(), Error> {
        let arguments = json!({ "fileName": file.name, "fileId": file.version });
        self.call::<Value>(&self.login(), "delete_file_version", arguments).await.map(drop)
    }
}
