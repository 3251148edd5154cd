//! Symbolic links: objects without content that stand for another.

use crate::{
    http::{
        headers,
        path::{escape, unescape},
    },
    objects::{
        authority::Authority,
        error::Error,
        large::{
            link::{self, ACCOUNT, BYTES, ETAG, Link, SLO_ETAG, TARGET},
            slo::Large,
        },
        place::Names,
        properties,
        reader::How,
        write::Upload,
    },
    swift::{
        call::Call,
        expiry,
        object_headers::{announced, description, precondition},
        path::{Account, Target, container_and_object},
        refusal::{Outcome, Refusal},
        store,
    },
};
use bytes::Bytes;
use client::{Object, Properties, Source};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

/// The media type of links if the client names none.
const MIME_TYPE: &str = "application/symlink";

impl Link<'_> {
    /// The path of the target in a URL; `own` is the link's account.
    pub fn path(&self, own: &Account) -> String {
        match self.account {
            Some(account) => format!("/v1/{}/{}", escape(account), self.target),
            None => format!("/v1/{}/{}", escape(&own.to_string()), self.target),
        }
    }

    /// Shows it in headers.
    pub fn show(&self, headers: &mut HeaderMap) {
        headers::set(headers, TARGET, self.target);
        let bytes = self.bytes.map(|bytes| bytes.to_string());
        for (name, text) in [(ACCOUNT, self.account), (ETAG, self.etag), (BYTES, bytes.as_deref())]
        {
            if let Some(text) = text {
                headers::set(headers, name, text);
            }
        }
    }

    /// Where a POST to the link should have gone.
    pub fn redirect(&self, own: &Account) -> Refusal {
        let text = "The requested resource resides temporarily at a different URI.";
        let refusal = Refusal::says(StatusCode::TEMPORARY_REDIRECT, text);
        let refusal = refusal.with(header::LOCATION, &self.path(own));
        match self.etag {
            Some(etag) => refusal.with(HeaderName::from_static(ETAG), etag),
            None => refusal,
        }
    }
}

/// Whether a request makes a link.
pub fn is_put(call: &Call) -> bool {
    call.headers.contains_key(TARGET)
}

/// Refuses a POST that would change where a link leads.
pub fn check_post(call: &Call) -> Result<(), Refusal> {
    match is_put(call) {
        true => Err(Refusal::bad("A PUT request is required to set a symlink target")),
        false => Ok(()),
    }
}

/// The account that a request names for a link, in the form that is kept.
///
/// # Errors
/// 412 if it is none.
pub fn account(headers: &HeaderMap) -> Result<Option<Account>, Refusal> {
    let Some(text) = headers::text(headers, ACCOUNT)?.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let name = unescape(text)?;
    let malformed = || {
        let text = "Account name cannot contain slashes";
        Refusal::says(StatusCode::PRECONDITION_FAILED, text)
    };
    let sane = Some(name).filter(|name| !name.contains('/')).ok_or_else(malformed)?;
    Account::parse(&sane).map(Some).ok_or_else(malformed)
}

/// Lets a link lead into another account.
pub fn set_account(properties: &mut Properties, account: &Account) {
    properties.insert(properties::own_key(ACCOUNT), account.to_string());
}

/// Answers a PUT with `X-Symlink-Target`.
pub async fn put(call: &mut Call, authority: &Authority) -> Outcome {
    let length = announced(call)?;
    if length.is_some_and(|bytes| bytes > 0) || !call.body.is_empty().await? {
        return Err(Refusal::bad("Symlink requests require a zero byte body"));
    }
    let container = call.container_for_write().await?;
    let what = "X-Symlink-Target header must be of the form <container name>/<object name>";
    let text = headers::text(&call.headers, TARGET)?.unwrap_or_default();
    // These words have angle brackets, and nothing of the client.
    let malformed = || {
        Refusal::page(StatusCode::PRECONDITION_FAILED, what.to_owned())
            .header(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"))
    };
    if unescape(text)?.starts_with('/') {
        return Err(malformed());
    }
    let (to_container, to_object) =
        container_and_object(text, what).map_err(|refusal| match refusal.status {
            StatusCode::PRECONDITION_FAILED => malformed(),
            _ => refusal,
        })?;
    let to_account = account(&call.headers)?;
    let target = Names {
        account: to_account.as_ref().unwrap_or(&call.target.account).name.clone(),
        container: to_container,
        object: to_object,
    };
    if target == call.place()?.names() {
        return Err(Refusal::bad("Symlink cannot target itself"));
    }
    let mut description = description(&call.headers, call.object()?)?;
    description.notes.link = true;
    let properties = &mut description.properties;
    let path = format!("{}/{}", escape(target.container.as_str()), escape(target.object.as_str()));
    properties.insert(properties::own_key(TARGET), path);
    if let Some(account) = &to_account {
        set_account(properties, account);
    }
    let mut mime_type = MIME_TYPE.to_owned();
    let etag = call.header(ETAG).map(|etag| etag.trim_matches('"').to_owned());
    if let Some(etag) = etag.filter(|etag| !etag.is_empty()) {
        if etag.contains([';', '"', '\\']) {
            return Err(Refusal::bad("Bad X-Symlink-Target-Etag format"));
        }
        let found = target_of(authority, &target, &etag).await?;
        properties.insert(properties::own_key(ETAG), etag);
        let large = Large::of(&found);
        let bytes = large.as_ref().map_or(found.entry.size, |large| large.size);
        properties.insert(properties::own_key(BYTES), bytes.to_string());
        if let Some(large) = large {
            properties.insert(properties::own_key(SLO_ETAG), large.etag);
        }
        mime_type = found.description.media_type;
    }
    if call.header("content-type").is_none() {
        description.media_type = mime_type;
    }
    let upload = Upload {
        source: Source::from(Bytes::new()),
        bytes: Some(0),
        etag: None,
        description,
        delete_at: expiry::of(&call.headers, call.now())?,
        condition: precondition(call, authority).await?,
    };
    store::store(call, authority, &container, upload).await
}

/// The target of a static link. It must exist and have the entity tag that the client names.
async fn target_of(authority: &Authority, target: &Names, etag: &str) -> Result<Object, Refusal> {
    let located = |error| match Refusal::from(error) {
        refusal if refusal.status == StatusCode::NOT_FOUND => {
            let text = "X-Symlink-Target does not exist";
            let path = Target::of(target).url_path();
            Refusal::says(StatusCode::CONFLICT, text).with(header::CONTENT_LOCATION, &path)
        }
        refusal => refusal,
    };
    let reader = &authority.reader;
    reader.may_read(&target.account, &target.container).await?;
    let how = How { body: false, manifests: false, dynamic_links: false, ..How::default() };
    let found = reader.find(target.place(), how).await.map_err(located)?;
    link::check(&[etag.to_owned()], found.object.entry.md5)
        .map_err(|error| Error::Target(target.clone(), Box::new(error)))?;
    Ok(found.object)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_has_the_path_of_its_target() {
        let own = Account::parse("AUTH_a").unwrap();
        let mut properties =
            Properties::from([(properties::own_key(TARGET), "c%20d/o/%25".into())]);
        assert_eq!(Link::of(&properties).unwrap().path(&own), "/v1/AUTH_a/c%20d/o/%25");
        set_account(&mut properties, &Account::parse("AUTH_b").unwrap());
        let link = Link::of(&properties).unwrap();
        assert_eq!(link.path(&own), "/v1/AUTH_b/c%20d/o/%25");
        assert_eq!(Target::of(&link.names(&own.name).unwrap()).url_path(), link.path(&own));
    }
}
