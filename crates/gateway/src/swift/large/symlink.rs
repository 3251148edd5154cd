//! Swift's symlink headers and requests.

use crate::{
    http::{
        headers,
        path::{escape, unescape},
    },
    objects::{
        address::FullObjectName,
        attributes::properties,
        cluster_access::ClusterAccess,
        error::Error,
        large::{
            slo::SloSummary,
            symlink::{self, ACCOUNT, BYTES, ETAG, SLO_ETAG, SwiftSymlink, TARGET},
        },
        reader::ResolveOptions,
        write::ObjectUpload,
    },
    swift::{
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        expiry,
        object_headers::{declared_length, metadata_of_upload, precondition},
        path::{SwiftAccount, SwiftTarget, container_and_object},
        upload,
    },
};
use bytes::Bytes;
use client::{Object, Properties, Source};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

/// The default media type of symlinks.
const MIME_TYPE: &str = "application/symlink";

impl SwiftSymlink<'_> {
    /// The path of the target in a URL; `link_account` is the link's account.
    pub fn path(&self, link_account: &SwiftAccount) -> String {
        match self.account {
            Some(account) => format!("/v1/{}/{}", escape(account), self.target),
            None => format!("/v1/{}/{}", escape(&link_account.to_string()), self.target),
        }
    }

    /// Sets the symlink's response headers.
    pub fn write_headers(&self, headers: &mut HeaderMap) {
        headers::set(headers, TARGET, self.target);
        let bytes = self.bytes.map(|bytes| bytes.to_string());
        for (name, text) in [(ACCOUNT, self.account), (ETAG, self.etag), (BYTES, bytes.as_deref())]
        {
            if let Some(text) = text {
                headers::set(headers, name, text);
            }
        }
    }

    /// The 307 that redirects a POST to the link's target.
    pub fn redirect(&self, link_account: &SwiftAccount) -> SwiftError {
        let text = "The requested resource resides temporarily at a different URI.";
        let error = SwiftError::with_message(StatusCode::TEMPORARY_REDIRECT, text);
        let error = error.text_header(header::LOCATION, &self.path(link_account));
        match self.etag {
            Some(etag) => error.text_header(HeaderName::from_static(ETAG), etag),
            None => error,
        }
    }
}

/// Whether a request creates a symlink.
pub fn is_put(call: &SwiftCall) -> bool {
    call.headers.contains_key(TARGET)
}

/// Rejects a POST that would change a link's target.
pub fn check_post(call: &SwiftCall) -> Result<(), SwiftError> {
    match is_put(call) {
        true => Err(SwiftError::bad_request("A PUT request is required to set a symlink target")),
        false => Ok(()),
    }
}

/// The account in `X-Symlink-Target-Account`, if any.
///
/// # Errors
/// 412 if it is invalid.
pub fn account(headers: &HeaderMap) -> Result<Option<SwiftAccount>, SwiftError> {
    let Some(text) = headers::text(headers, ACCOUNT)?.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let name = unescape(text)?;
    let malformed = || {
        let text = "Account name cannot contain slashes";
        SwiftError::with_message(StatusCode::PRECONDITION_FAILED, text)
    };
    let valid = Some(name).filter(|name| !name.contains('/')).ok_or_else(malformed)?;
    SwiftAccount::parse(&valid).map(Some).ok_or_else(malformed)
}

/// Sets the account of a symlink's target.
pub fn set_account(properties: &mut Properties, account: &SwiftAccount) {
    properties.insert(properties::internal_key(ACCOUNT), account.to_string());
}

/// Handles a PUT with `X-Symlink-Target`.
pub async fn put(call: &mut SwiftCall, access: &ClusterAccess) -> SwiftResult {
    let length = declared_length(call)?;
    if length.is_some_and(|bytes| bytes > 0) || !call.body.is_empty().await? {
        return Err(SwiftError::bad_request("Symlink requests require a zero byte body"));
    }
    let container = call.container_for_write().await?;
    let message = "X-Symlink-Target header must be of the form <container name>/<object name>";
    let text = headers::text(&call.headers, TARGET)?.unwrap_or_default();
    // This message has angle brackets but no client input, so it is sent unescaped.
    let malformed = || {
        SwiftError::page(StatusCode::PRECONDITION_FAILED, message.to_owned())
            .header(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"))
    };
    if unescape(text)?.starts_with('/') {
        return Err(malformed());
    }
    let (target_container, target_object) =
        container_and_object(text, message).map_err(|error| match error.status {
            StatusCode::PRECONDITION_FAILED => malformed(),
            _ => error,
        })?;
    let target_account = account(&call.headers)?;
    let target = FullObjectName {
        account: target_account.as_ref().unwrap_or(&call.target.account).name.clone(),
        container: target_container,
        object: target_object,
    };
    if target == call.address()?.full_name() {
        return Err(SwiftError::bad_request("Symlink cannot target itself"));
    }
    let mut description = metadata_of_upload(&call.headers, call.object()?)?;
    description.notes.link = true;
    let properties = &mut description.properties;
    let path = format!("{}/{}", escape(target.container.as_str()), escape(target.object.as_str()));
    properties.insert(properties::internal_key(TARGET), path);
    if let Some(account) = &target_account {
        set_account(properties, account);
    }
    let mut mime_type = MIME_TYPE.to_owned();
    let etag = call.header(ETAG).map(|etag| etag.trim_matches('"').to_owned());
    if let Some(etag) = etag.filter(|etag| !etag.is_empty()) {
        if etag.contains([';', '"', '\\']) {
            return Err(SwiftError::bad_request("Bad X-Symlink-Target-Etag format"));
        }
        let resolved = target_of(access, &target, &etag).await?;
        properties.insert(properties::internal_key(ETAG), etag);
        let slo_summary = SloSummary::of(&resolved);
        let bytes =
            slo_summary.as_ref().map_or(resolved.entry.size, |slo_summary| slo_summary.size);
        properties.insert(properties::internal_key(BYTES), bytes.to_string());
        if let Some(slo_summary) = slo_summary {
            properties.insert(properties::internal_key(SLO_ETAG), slo_summary.etag);
        }
        mime_type = resolved.description.media_type;
    }
    if call.header("content-type").is_none() {
        description.media_type = mime_type;
    }
    let upload = ObjectUpload {
        source: Source::from(Bytes::new()),
        length: Some(0),
        etag: None,
        description,
        delete_at: expiry::from_headers(&call.headers, call.now())?,
        lock: client::Lock::default(),
        condition: precondition(call, access).await?,
    };
    upload::store(call, access, &container, upload).await
}

/// The target of a static link, which must exist and have the ETag that the client gave.
async fn target_of(
    access: &ClusterAccess,
    target: &FullObjectName,
    etag: &str,
) -> Result<Object, SwiftError> {
    let with_location = |error| match SwiftError::from(error) {
        failure if failure.status == StatusCode::NOT_FOUND => {
            let text = "X-Symlink-Target does not exist";
            let path = SwiftTarget::of(target).url_path();
            SwiftError::with_message(StatusCode::CONFLICT, text)
                .text_header(header::CONTENT_LOCATION, &path)
        }
        failure => failure,
    };
    let reader = &access.reader;
    let options = ResolveOptions {
        read_data: false,
        follow_manifests: false,
        follow_dynamic_links: false,
        ..ResolveOptions::default()
    };
    let resolved = reader.resolve(target.address(), options).await.map_err(with_location)?;
    symlink::check_target_md5(&[etag.to_owned()], resolved.object.entry.md5)
        .map_err(|error| Error::Target(target.clone(), Box::new(error)))?;
    Ok(resolved.object)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_has_the_path_of_its_target() {
        let link_account = SwiftAccount::parse("AUTH_a").unwrap();
        let mut properties =
            Properties::from([(properties::internal_key(TARGET), "c%20d/o/%25".into())]);
        assert_eq!(
            SwiftSymlink::of(&properties).unwrap().path(&link_account),
            "/v1/AUTH_a/c%20d/o/%25"
        );
        set_account(&mut properties, &SwiftAccount::parse("AUTH_b").unwrap());
        let link = SwiftSymlink::of(&properties).unwrap();
        assert_eq!(link.path(&link_account), "/v1/AUTH_b/c%20d/o/%25");
        assert_eq!(
            SwiftTarget::of(&link.target_path(&link_account.name).unwrap()).url_path(),
            link.path(&link_account)
        );
    }
}
