//! Backblaze B2's native API, version 4. Earlier versions reject the newer keys that are restricted to buckets.

use crate::{
    DownloadStream, Error, FailureKind, ListingPage, MAX_PAGE_FILES, ProviderBody, ProviderDriver,
    ProviderFile, ProviderKey, ProviderSettings, UploadChecksum, UploadContent,
    api::{ApiResponse, Endpoint, ListMarker, Network},
    download::{MAX_BUFFERED_BYTES, range_header},
    full_body,
    settings::is_safe,
};
use async_trait::async_trait;
use base64::{Engine, engine::general_purpose::STANDARD};
use http::{Method, Request, Uri};
use parking_lot::Mutex;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{collections::BTreeMap, ops::Range, sync::Arc};
use transport::Connect;

/// B2 names further servers for uploads. Connections are kept to at most this many.
const MAX_SERVERS: usize = 256;

pub(crate) struct B2Driver {
    settings: ProviderSettings,
    network: Network,
    /// By scheme and authority.
    servers: Mutex<BTreeMap<String, Arc<Endpoint>>>,
    session: Mutex<Arc<B2Session>>,
    /// Idle upload URLs. Each serves one upload at a time, and is discarded after a failure.
    idle_upload_urls: Mutex<Vec<B2UploadUrl>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct B2Session {
    account_id: String,
    authorization_token: String,
    api_info: ApiInfo,
    #[serde(skip)]
    bucket_id: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ApiInfo {
    storage_api: StorageApi,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StorageApi {
    api_url: String,
    download_url: String,
    #[serde(default)]
    allowed: Value,
}

impl B2Session {
    /// The ID of a bucket that the key is restricted to. Such a key needs no permission to list buckets.
    fn allowed_bucket(&self, name: &str) -> Option<String> {
        let buckets = self.api_info.storage_api.allowed["buckets"].as_array()?;
        Some(buckets.iter().find(|entry| entry["name"] == name)?["id"].as_str()?.to_owned())
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct B2UploadUrl {
    upload_url: String,
    authorization_token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct B2Listing {
    files: Vec<B2File>,
    next_file_name: Option<String>,
    next_file_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct B2File {
    file_name: String,
    file_id: String,
    content_length: Option<u64>,
}

async fn parse<T: DeserializeOwned>(response: ApiResponse) -> Result<T, Error> {
    serde_json::from_slice(&response.collect(MAX_BUFFERED_BYTES).await?)
        .map_err(|_| Error::malformed())
}

impl B2Driver {
    pub(crate) fn new(settings: ProviderSettings, connector: Arc<dyn Connect>) -> Self {
        Self {
            settings,
            network: Network::new(connector, None),
            servers: Mutex::default(),
            session: Mutex::default(),
            idle_upload_urls: Mutex::default(),
        }
    }

    fn server(&self, url: &Uri) -> Result<Arc<Endpoint>, Error> {
        let authority = url.authority().map_or("", |authority| authority.as_str());
        let origin = format!("{}://{authority}", url.scheme_str().unwrap_or_default());
        let mut servers = self.servers.lock();
        if let Some(server) = servers.get(&origin) {
            return Ok(server.clone());
        }
        if servers.len() == MAX_SERVERS {
            servers.clear();
        }
        let server = self.network.endpoint(url)?;
        servers.insert(origin, server.clone());
        Ok(server)
    }

    /// Sends a request. Any status other than success becomes an error.
    async fn send(
        &self,
        request: http::Result<Request<ProviderBody>>,
    ) -> Result<ApiResponse, Error> {
        let Some(request) = request.ok().filter(|request| is_safe(request.uri())) else {
            let why = "cannot build a request: the key, or an address that the provider returned, is invalid or unsafe";
            return Err(Error::new(FailureKind::Other, why));
        };
        let server = self.server(request.uri())?;
        let response = server.send(request).await?;
        if response.status.is_success() {
            return Ok(response);
        }
        let status = response.status.as_u16();
        let headers = response.headers.clone();
        let body: Value = parse(response).await.unwrap_or_default();
        Err(Error::from_response(status, body["code"].as_str().unwrap_or_default(), &headers))
    }

    fn session(&self) -> Arc<B2Session> {
        self.session.lock().clone()
    }

    async fn call<T: DeserializeOwned>(
        &self,
        session: &B2Session,
        name: &str,
        arguments: Value,
    ) -> Result<T, Error> {
        let request =
            Request::post(format!("{}/b2api/v4/b2_{name}", session.api_info.storage_api.api_url));
        let request = request
            .header("authorization", &session.authorization_token)
            .header("content-type", "application/json");
        parse(self.send(request.body(full_body(arguments.to_string()))).await?).await
    }

    async fn find_bucket(&self, session: &B2Session) -> Result<String, Error> {
        let arguments =
            json!({ "accountId": session.account_id, "bucketName": self.settings.bucket });
        let listed: Value = self.call(session, "list_buckets", arguments).await?;
        let missing = "the account has no such bucket: create it, or correct its URL";
        let id = listed["buckets"][0]["bucketId"].as_str();
        id.map(str::to_owned).ok_or_else(|| Error::new(FailureKind::Account, missing))
    }

    async fn listing(
        &self,
        call: &str,
        prefix: &str,
        from: ListMarker,
        limit: usize,
    ) -> Result<ListingPage, Error> {
        let session = self.session();
        let mut arguments = json!({ "bucketId": session.bucket_id, "prefix": prefix, "startFileName": from.key.as_str().max(prefix), "maxFileCount": limit });
        // The versions of a name are listed newest first, and may have begun on the previous page.
        let mut previous = String::new();
        if !from.version.is_empty() {
            (arguments["startFileId"], previous) = (from.version.into(), from.key);
        }
        let B2Listing { files, next_file_name, next_file_id } =
            self.call(&session, call, arguments).await?;
        let file = |entry: B2File| ProviderFile {
            is_latest: std::mem::replace(&mut previous, entry.file_name.clone()) != entry.file_name,
            name: entry.file_name,
            bytes: entry.content_length.unwrap_or(0),
            version: Some(entry.file_id),
        };
        let next =
            next_file_name.map(|key| ListMarker { key, version: next_file_id.unwrap_or_default() });
        Ok(ListingPage { files: files.into_iter().map(file).collect(), next })
    }

    async fn download(
        &self,
        method: Method,
        name: &str,
        range: Option<&Range<u64>>,
    ) -> Result<ApiResponse, Error> {
        let session = self.session();
        let url = format!(
            "{}/file/{}/{name}",
            session.api_info.storage_api.download_url, self.settings.bucket
        );
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header("authorization", &session.authorization_token);
        let request = range
            .into_iter()
            .fold(request, |request, range| request.header("range", range_header(range)));
        self.send(request.body(full_body(""))).await
    }
}

#[async_trait]
impl ProviderDriver for B2Driver {
    fn new_checksum(&self) -> UploadChecksum {
        UploadChecksum::new(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY)
    }

    async fn log_in(&self, key: ProviderKey) -> Result<(), Error> {
        let ProviderSettings { endpoint, bucket, .. } = &self.settings;
        let basic = format!("Basic {}", STANDARD.encode(format!("{}:{}", key.key_id, key.key)));
        let request = Request::get(format!("{endpoint}/b2api/v4/b2_authorize_account"))
            .header("authorization", basic);
        let mut session: B2Session = parse(self.send(request.body(full_body(""))).await?).await?;
        session.bucket_id = match session.allowed_bucket(bucket) {
            Some(id) => id,
            None => self.find_bucket(&session).await?,
        };
        *self.session.lock() = Arc::new(session);
        self.idle_upload_urls.lock().clear();
        Ok(())
    }

    async fn put(&self, name: &str, upload: &UploadContent) -> Result<(), Error> {
        let (session, idle) = (self.session(), self.idle_upload_urls.lock().pop());
        let target = match idle {
            Some(target) => target,
            None => {
                self.call(&session, "get_upload_url", json!({ "bucketId": session.bucket_id }))
                    .await?
            }
        };
        let request = Request::post(&target.upload_url)
            .header("authorization", &target.authorization_token)
            .header("x-bz-file-name", name)
            .header("x-bz-content-sha1", hex::encode(upload.checksum.clone().finish()))
            .header("content-type", "application/octet-stream")
            .header("content-length", upload.bytes);
        parse::<B2File>(self.send(request.body((upload.open)())).await?).await?;
        self.idle_upload_urls.lock().push(target);
        Ok(())
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<DownloadStream, Error> {
        DownloadStream::new(self.download(Method::GET, name, range.as_ref()).await?, range.as_ref())
    }

    async fn head(&self, name: &str) -> Result<u64, Error> {
        self.download(Method::HEAD, name, None).await?.length().ok_or_else(Error::malformed)
    }

    async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        let ListingPage { files, .. } = self.list(from, from, 1, ListMarker::default()).await?;
        let source = files
            .into_iter()
            .find(|entry| entry.name == from)
            .ok_or_else(|| Error::new(FailureKind::NotFound, "there is no such file"))?;
        self.call::<B2File>(
            &self.session(),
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
        marker: ListMarker,
    ) -> Result<ListingPage, Error> {
        let from = ListMarker { key: marker.key.max(after.to_owned()), ..ListMarker::default() };
        self.listing("list_file_names", prefix, from, limit).await
    }

    async fn versions(&self, prefix: &str, marker: ListMarker) -> Result<ListingPage, Error> {
        self.listing("list_file_versions", prefix, marker, MAX_PAGE_FILES).await
    }

    async fn delete(&self, file: &ProviderFile) -> Result<(), Error> {
        let arguments = json!({ "fileName": file.name, "fileId": file.version });
        self.call::<Value>(&self.session(), "delete_file_version", arguments).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_v4_login_lists_the_buckets_of_a_restricted_key() {
        let session = |buckets: Value| {
            let api = json!({ "apiUrl": "api", "downloadUrl": "files", "allowed": { "buckets": buckets } });
            let session = json!({ "accountId": "a", "authorizationToken": "t", "apiInfo": { "storageApi": api } });
            serde_json::from_value::<B2Session>(session).unwrap()
        };
        let limited = json!([{ "id": "1", "name": null }, { "id": "2", "name": "cloud" }]);
        assert_eq!(session(limited).allowed_bucket("cloud").as_deref(), Some("2"));
        assert_eq!(session(Value::Null).allowed_bucket("cloud"), None);
    }
}
