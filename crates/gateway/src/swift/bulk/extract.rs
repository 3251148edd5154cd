//! Uploads of many objects in one archive, unpacked while it comes.

use crate::{
    http::{body::BodyError, headers, path::escape},
    objects::{
        authority::Authority,
        place::Names,
        write::{self, Upload},
    },
    swift::{
        bulk::{
            report::{self, Report, line},
            tar::{File, Files, Reader},
        },
        call::Call,
        expiry, limits,
        object_headers::{announced, description},
        path::{container_name, object_name},
        refusal::{Outcome, Refusal},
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

/// Answers `PUT ?extract-archive`.
pub async fn extract(mut call: Call) -> Outcome {
    let form = report::form(&call.headers)?;
    let format = call.query.get("extract-archive").unwrap_or_default().to_ascii_lowercase();
    if !["", "tar", "tar.gz", "tar.bz2"].contains(&format.as_str()) {
        return Err(Refusal::bad("Unsupported archive format"));
    }
    let work = async move {
        let body = StreamReader::new(call.body.frames().map_err(Error::other));
        let reader: Reader = match format.as_str() {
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
        let mut unpacking = Unpacking::new(&call);
        let done = match announced(&call) {
            Ok(_) => unpacking.all(reader).await,
            Err(refusal) => Err(refusal),
        };
        unpacking.report(done).render(form, "extract")
    };
    Ok(report::patient(StatusCode::OK, form, false, work).await)
}

/// An archive being unpacked.
struct Unpacking<'a> {
    call: &'a Call,
    created: u64,
    errors: Vec<(String, String)>,
    worst: StatusCode,
    /// Containers that were looked at, or the status that says why there is none.
    containers: HashMap<ContainerName, Result<Arc<Container>, StatusCode>>,
    made: usize,
}

impl<'a> Unpacking<'a> {
    fn new(call: &'a Call) -> Self {
        Self {
            call,
            created: 0,
            errors: Vec::new(),
            worst: StatusCode::CREATED,
            containers: HashMap::new(),
            made: 0,
        }
    }

    async fn all(&mut self, reader: Reader) -> Result<(), Refusal> {
        let mut files = Files::of(reader);
        while let Some(file) = files.next().await.map_err(broken)? {
            self.file(file).await?;
            if self.errors.len() >= limits::BULK_FAILURES {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Stores a file.
    ///
    /// # Errors
    /// What ends it all.
    async fn file(&mut self, file: File) -> Result<(), Refusal> {
        let target = &self.call.target;
        let below = [
            target.container.as_ref().map(ContainerName::as_str),
            target.object.as_ref().map(|object| object.as_str().trim_end_matches('/')),
        ];
        let name = std::str::from_utf8(&file.name);
        let shown = name.unwrap_or("a name that is no UTF-8");
        let inside = shown.strip_prefix("./").unwrap_or(shown).trim_start_matches('/');
        let parts: Vec<&str> = below.into_iter().flatten().chain([inside]).collect();
        let path = parts.join("/");
        let stored = match (name.is_err() || path.contains('\0'), path.split_once('/')) {
            (true, _) => Err(Refusal::new(StatusCode::PRECONDITION_FAILED)),
            // There is no container that it could be in.
            (false, None) => return Ok(()),
            (false, Some(_)) if file.size > limits::FILE_BYTES => {
                Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE))
            }
            (false, Some((container, object))) => self.store(container, object, file).await,
        };
        match stored {
            Ok(()) => self.created += 1,
            Err(refusal) => {
                self.errors.push((escape(&path), line(refusal.status)));
                if refusal.status == StatusCode::UNAUTHORIZED {
                    return Err(refusal);
                }
                if self.worst == StatusCode::CREATED {
                    self.worst = StatusCode::BAD_REQUEST;
                }
                if refusal.status.is_server_error() {
                    self.worst = StatusCode::BAD_GATEWAY;
                }
            }
        }
        Ok(())
    }

    async fn store(&mut self, container: &str, object: &str, file: File) -> Result<(), Refusal> {
        let call = self.call;
        let named = Names {
            account: call.account().clone(),
            container: container_name(container)?,
            object: object_name(object)?,
        };
        let container = self.container(&named.container).await?;
        let authority = may(call, &Method::PUT, Some(&named.container), true).await?;
        let headers = headers(&call.headers, file.attributes)?;
        let content = file.content.map_err(Refusal::bad)?;
        let upload = Upload {
            source: Source::reader(content),
            bytes: Some(file.size),
            etag: None,
            description: description(&headers, &named.object)?,
            delete_at: expiry::of(&headers, call.now())?,
            condition: None,
        };
        write::store(&authority, &container, named.place(), upload).await?;
        Ok(())
    }

    /// A container that files are for; it is made where there is none.
    async fn container(&mut self, container: &ContainerName) -> Result<Arc<Container>, Refusal> {
        if let Some(known) = self.containers.get(container) {
            return known.clone().map_err(Refusal::new);
        }
        let found = self.find_or_make(container).await;
        let known = found.as_ref().map(Arc::clone).map_err(|refusal| refusal.status);
        self.containers.insert(container.clone(), known);
        found
    }

    async fn find_or_make(&mut self, name: &ContainerName) -> Result<Arc<Container>, Refusal> {
        let call = self.call;
        let (account, gateway) = (call.account(), &call.gateway);
        if let Some(found) = gateway.container(account, name).await? {
            return Ok(found);
        }
        let authority = may(call, &Method::PUT, Some(name), false).await?;
        self.made += 1;
        if self.made > limits::BULK_CONTAINERS {
            let most = limits::BULK_CONTAINERS;
            return Err(Refusal::bad(format!("More than {most} containers to create from tar.")));
        }
        let create = authority.client().create_container(account, name);
        let made = create.versioning(Versioning::Suspended).await;
        gateway.forget_container(account, name);
        gateway.forget_account(account);
        made?;
        gateway.container_now(account, name).await?.ok_or_else(Refusal::not_found)
    }

    fn report(self, done: Result<(), Refusal>) -> Report {
        let mut report = Report { errors: self.errors, ..Report::default() };
        report.says.insert("Number Files Created", self.created.into());
        match done {
            Err(refusal) => report.status(refusal.status, refusal.text()),
            Ok(()) if self.created == 0 && report.errors.is_empty() => {
                report.status(StatusCode::BAD_REQUEST, "Invalid Tar File: No Valid Files");
            }
            Ok(()) => report.status(self.worst, ""),
        }
        report
    }
}

async fn may(
    call: &Call,
    method: &Method,
    container: Option<&ContainerName>,
    in_object: bool,
) -> Result<Authority, Refusal> {
    call.authorize_for(method, &call.target.account, container, in_object).await
}

/// The headers that a file would be uploaded with: those of the request that are meant for each
/// file, and those from the file's own attributes.
fn headers(request: &HeaderMap, own: Vec<(String, String)>) -> Result<HeaderMap, Refusal> {
    let mut headers = HeaderMap::new();
    for (name, value) in request {
        let each = ["content-type", "x-detect-content-type", "x-delete-at", "x-delete-after"];
        // curl sends this type if its user names none.
        let unsaid = value == "application/x-www-form-urlencoded";
        let meant = each.contains(&name.as_str()) || name.as_str().starts_with("x-object-meta-");
        if meant && !unsaid {
            headers.insert(name.clone(), value.clone());
        }
    }
    for (attribute, text) in own {
        let name = match (attribute.as_str(), attribute.strip_prefix("meta.")) {
            ("mime_type", _) => "content-type".to_owned(),
            (_, Some(name)) => format!("x-object-meta-{name}"),
            (_, None) => continue,
        };
        let name = HeaderName::from_bytes(name.as_bytes());
        let named = name.ok().zip(headers::value(&text));
        let (name, value) = named.ok_or_else(|| Refusal::new(StatusCode::BAD_REQUEST))?;
        headers.insert(name, value);
    }
    Ok(headers)
}

/// An archive that cannot be read, or that did not come.
fn broken(error: io::Error) -> Refusal {
    let body = error.get_ref().and_then(|inner| inner.downcast_ref::<BodyError>());
    body.map_or_else(|| Refusal::bad(format!("Invalid Tar File: {error}")), Refusal::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_its_own_headers_and_those_meant_for_each() {
        let mut request = HeaderMap::new();
        for (name, value) in
            [("x-object-meta-a", "1"), ("content-type", "text/y"), ("x-auth-token", "secret")]
        {
            request.insert(name, http::HeaderValue::from_static(value));
        }
        let own = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter().map(|(name, value)| ((*name).into(), (*value).into()));
            headers(&request, pairs.collect())
        };
        let found = own(&[("mime_type", "text/x"), ("meta.Lunch", "burger"), ("b", "x")]).unwrap();
        assert_eq!(found.len(), 3);
        assert_eq!(
            (&found["content-type"], &found["x-object-meta-lunch"]),
            (&http::HeaderValue::from_static("text/x"), &http::HeaderValue::from_static("burger"))
        );
        assert_eq!(own(&[("mime_type", "a\nb")]).unwrap_err().status, 400);
    }
}
