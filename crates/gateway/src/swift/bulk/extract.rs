//! Uploading many objects as one archive, which is extracted while it streams in.

use crate::{
    http::{body::BodyError, headers, path::escape},
    objects::{
        address::FullObjectName,
        write::{self, ObjectUpload},
    },
    swift::{
        access::action::SwiftAction,
        audit_lines,
        bulk::{
            report::{self, BulkReport},
            tar::{TarFile, TarReader, TarStream},
        },
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        expiry, limits,
        object_headers::{declared_length, metadata_of_upload},
        path::{container_name, object_name},
        rate_limit,
    },
};
use async_compression::tokio::bufread::{BzDecoder, GzipDecoder};
use client::{Container, ContainerName, Source, Versioning};
use futures::TryStreamExt;
use http::{HeaderMap, HeaderName, Method, StatusCode};
use std::{
    collections::HashMap,
    io::{self, Error},
    sync::Arc,
};
use tokio_util::io::StreamReader;

/// The memory of a decompressor and of one upload.
const EXTRACT_BYTES: u64 = 8 << 20;

/// Handles `PUT ?extract-archive`.
pub async fn extract(mut call: SwiftCall) -> SwiftResult {
    let report_format = report::accepted_format(&call.headers)?;
    let format = call.query.get("extract-archive").unwrap_or_default().to_ascii_lowercase();
    if !["", "tar", "tar.gz", "tar.bz2"].contains(&format.as_str()) {
        return Err(SwiftError::bad_request("Unsupported archive format"));
    }
    call.reserve(EXTRACT_BYTES).await?;
    let work = async move {
        let body = StreamReader::new(call.body.frames().map_err(Error::other));
        let reader: TarStream = match format.as_str() {
            "tar.gz" => {
                let mut decoder = GzipDecoder::new(body);
                decoder.multiple_members(true);
                Box::pin(decoder)
            }
            "tar.bz2" => {
                let mut decoder = BzDecoder::new(body);
                decoder.multiple_members(true);
                Box::pin(decoder)
            }
            _ => Box::pin(body),
        };
        let mut extractor = ArchiveExtractor::new(&call);
        let result = match declared_length(&call) {
            Ok(_) => extractor.extract_all(reader).await,
            Err(error) => Err(error),
        };
        call.gateway.audit_written().await;
        extractor.report(result).render(report_format, "extract")
    };
    Ok(report::keep_alive_response(StatusCode::OK, report_format, false, work).await)
}

/// The state of an extraction.
struct ArchiveExtractor<'a> {
    call: &'a SwiftCall,
    created_objects: u64,
    errors: Vec<(String, String)>,
    worst_status: StatusCode,
    /// The containers seen so far, or the status with which each failed.
    containers: HashMap<ContainerName, Result<Arc<Container>, StatusCode>>,
    created_containers: usize,
}

impl<'a> ArchiveExtractor<'a> {
    fn new(call: &'a SwiftCall) -> Self {
        Self {
            call,
            created_objects: 0,
            errors: Vec::new(),
            worst_status: StatusCode::CREATED,
            containers: HashMap::new(),
            created_containers: 0,
        }
    }

    async fn extract_all(&mut self, reader: TarStream) -> Result<(), SwiftError> {
        let mut files = TarReader::new(reader);
        while let Some(file) = files.next().await.map_err(archive_error)? {
            self.extract_file(file).await?;
            if self.errors.len() >= limits::BULK_FAILURES {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Stores a file.
    ///
    /// # Errors
    /// Only errors that abort the whole extraction.
    async fn extract_file(&mut self, file: TarFile) -> Result<(), SwiftError> {
        let target = &self.call.target;
        let prefix = [
            target.container.as_ref().map(ContainerName::as_str),
            target.object.as_ref().map(|object| object.as_str().trim_end_matches('/')),
        ];
        let name = std::str::from_utf8(&file.name);
        let text = name.unwrap_or("a name that is not valid UTF-8");
        let relative_path = text.strip_prefix("./").unwrap_or(text).trim_start_matches('/');
        let parts: Vec<&str> = prefix.into_iter().flatten().chain([relative_path]).collect();
        let path = parts.join("/");
        let stored = match (name.is_err() || path.contains('\0'), path.split_once('/')) {
            (true, _) => Err(SwiftError::new(StatusCode::PRECONDITION_FAILED)),
            // A file outside any container is skipped.
            (false, None) => return Ok(()),
            (false, Some(_)) if file.size > limits::FILE_BYTES => {
                Err(SwiftError::new(StatusCode::PAYLOAD_TOO_LARGE))
            }
            (false, Some((container, object))) => self.store(container, object, file).await,
        };
        match stored {
            Ok(()) => self.created_objects += 1,
            Err(error) => {
                audit_lines::close_with(&self.call.gateway, error.status, None);
                self.errors.push((escape(&path), error.report_entry()));
                if error.status == StatusCode::UNAUTHORIZED {
                    return Err(error);
                }
                if self.worst_status == StatusCode::CREATED {
                    self.worst_status = StatusCode::BAD_REQUEST;
                }
                if error.status.is_server_error() {
                    self.worst_status = StatusCode::BAD_GATEWAY;
                }
            }
        }
        Ok(())
    }

    async fn store(
        &mut self,
        container: &str,
        object: &str,
        file: TarFile,
    ) -> Result<(), SwiftError> {
        let call = self.call;
        let names = FullObjectName {
            account: call.account().clone(),
            container: container_name(container)?,
            object: object_name(object)?,
        };
        let container = self.container(&names.container).await?;
        let put = SwiftAction::on_object(&Method::PUT, names.address());
        let access = call.authorize(put).await?;
        if expiry::is_set(&call.headers) {
            call.require_expiry(put).await?;
        }
        rate_limit::throttle_in(call, &names.account, Some(&names.container)).await?;
        let headers = file_headers(&call.headers, file.attributes)?;
        let data = file.data.map_err(SwiftError::bad_request)?;
        let upload = ObjectUpload {
            source: Source::reader(data),
            length: Some(file.size),
            etag: None,
            description: metadata_of_upload(&headers, &names.object)?,
            delete_at: expiry::from_headers(&headers, call.now())?,
            lock: client::Lock::default(),
            condition: None,
        };
        let stored = write::store(&access, &container, names.address(), upload).await?;
        let version = stored.id.map(s3::version::text);
        audit_lines::close_with(&call.gateway, StatusCode::CREATED, version.as_deref());
        Ok(())
    }

    /// Returns a file's container, creating it if necessary.
    async fn container(&mut self, container: &ContainerName) -> Result<Arc<Container>, SwiftError> {
        if let Some(cached) = self.containers.get(container) {
            return cached.clone().map_err(SwiftError::new);
        }
        let found = self.find_or_create(container).await;
        let cached = found.as_ref().map(Arc::clone).map_err(|error| error.status);
        self.containers.insert(container.clone(), cached);
        found
    }

    async fn find_or_create(&mut self, name: &ContainerName) -> Result<Arc<Container>, SwiftError> {
        let call = self.call;
        let (account, gateway) = (call.account(), &call.gateway);
        if let Some(found) = gateway.container(account, name).await? {
            return Ok(found);
        }
        let access =
            call.authorize(SwiftAction::new(&Method::PUT, account, Some(name), None)).await?;
        self.created_containers += 1;
        if self.created_containers > limits::BULK_CONTAINERS {
            let max = limits::BULK_CONTAINERS;
            return Err(SwiftError::bad_request(format!(
                "More than {max} containers to create from tar."
            )));
        }
        rate_limit::throttle_in(call, account, None).await?;
        let create = access.client().create_container(account, name);
        let created = create.versioning(Versioning::Suspended).await;
        gateway.invalidate_container(account, name);
        gateway.invalidate_account(account);
        if created? {
            gateway.configure_new_container(account, name).await?;
        }
        audit_lines::close_with(gateway, StatusCode::CREATED, None);
        gateway.container_uncached(account, name).await?.ok_or_else(SwiftError::not_found)
    }

    fn report(self, result: Result<(), SwiftError>) -> BulkReport {
        let mut report = BulkReport { errors: self.errors, ..BulkReport::default() };
        report.fields.insert("Number Files Created", self.created_objects.into());
        match result {
            Err(error) => report.set_status(error.status, error.text()),
            Ok(()) if self.created_objects == 0 && report.errors.is_empty() => {
                report.set_status(StatusCode::BAD_REQUEST, "Invalid Tar File: No Valid Files");
            }
            Ok(()) => report.set_status(self.worst_status, ""),
        }
        report
    }
}

/// The upload headers of one file: the request's headers that apply to every file, and those from the file's extended
/// attributes.
fn file_headers(
    request: &HeaderMap,
    attributes: Vec<(String, String)>,
) -> Result<HeaderMap, SwiftError> {
    let mut headers = HeaderMap::new();
    for (name, value) in request {
        let per_file_headers =
            ["content-type", "x-detect-content-type", "x-delete-at", "x-delete-after"];
        // curl sends this type by default.
        let is_curl_default = value == "application/x-www-form-urlencoded";
        let applies = per_file_headers.contains(&name.as_str())
            || name.as_str().starts_with("x-object-meta-");
        if applies && !is_curl_default {
            headers.insert(name.clone(), value.clone());
        }
    }
    for (attribute, text) in attributes {
        let name = match (attribute.as_str(), attribute.strip_prefix("meta.")) {
            ("mime_type", _) => "content-type".to_owned(),
            (_, Some(name)) => format!("x-object-meta-{name}"),
            (_, None) => continue,
        };
        let name = HeaderName::from_bytes(name.as_bytes());
        let names = name.ok().zip(headers::value(&text));
        let (name, value) = names.ok_or_else(|| SwiftError::new(StatusCode::BAD_REQUEST))?;
        headers.insert(name, value);
    }
    Ok(headers)
}

/// The error for an invalid archive or a failed request body.
fn archive_error(error: io::Error) -> SwiftError {
    let body = error.get_ref().and_then(|inner| inner.downcast_ref::<BodyError>());
    body.map_or_else(
        || SwiftError::bad_request(format!("Invalid Tar File: {error}")),
        SwiftError::from,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_headers_combine_attributes_and_request_headers() {
        let mut request = HeaderMap::new();
        for (name, value) in
            [("x-object-meta-a", "1"), ("content-type", "text/y"), ("x-auth-token", "secret")]
        {
            request.insert(name, http::HeaderValue::from_static(value));
        }
        let attributes = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter().map(|(name, value)| ((*name).into(), (*value).into()));
            file_headers(&request, pairs.collect())
        };
        let found =
            attributes(&[("mime_type", "text/x"), ("meta.Lunch", "burger"), ("b", "x")]).unwrap();
        assert_eq!(found.len(), 3);
        assert_eq!(
            (&found["content-type"], &found["x-object-meta-lunch"]),
            (&http::HeaderValue::from_static("text/x"), &http::HeaderValue::from_static("burger"))
        );
        assert_eq!(attributes(&[("mime_type", "a\nb")]).unwrap_err().status, 400);
    }
}
