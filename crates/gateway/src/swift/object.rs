//! Objects: PUT, GET, HEAD, POST, DELETE.

use crate::{
    http::{condition, headers},
    objects::{
        authority::Authority, delete, entry, large::link::Link, place::Place, quota, reader::How,
        write::Upload,
    },
    swift::{
        answer::{self, empty},
        call::Call,
        copy, expiry,
        large::{dlo, slo, slo_deletion, symlink},
        metadata,
        object_headers::{announced, description, expected_etag, precondition, shown},
        refusal::{Outcome, Refusal},
        store::store,
        versions::{ID, enabled, id, named, show},
    },
};
use client::{Condition, Error, Revision, VersionId, Which};
use http::{HeaderName, HeaderValue, Method, StatusCode, header};

/// Times a POST looks again when the object was overwritten meanwhile.
const TRIES: u32 = 8;

/// Answers a request to an object.
pub async fn answer(mut call: Call) -> Outcome {
    if matches!(call.method.as_str(), "PUT" | "POST" | "COPY") {
        dlo::check(&call.headers)?;
    }
    // A copy asks first for what it reads.
    if call.method.as_str() == "COPY" {
        return Box::pin(copy::from_here(call)).await;
    }
    // One that is no text is no object either, and refused as such.
    let from = call.headers.get("x-copy-from").map(|value| value.as_bytes().trim_ascii());
    if call.method == Method::PUT && from.is_some_and(|from| !from.is_empty()) {
        return Box::pin(copy::to_here(call)).await;
    }
    let authority = call.authorize().await?;
    let named = named(&call, &call.place()?.names(), &authority).await?;
    match call.method.as_str() {
        "GET" | "HEAD" => get(&call, &authority, named).await.map_err(|refusal| {
            match refusal.status {
                // The client demands that the object exists, and there is none.
                StatusCode::NOT_FOUND if condition::wants_any(&call.headers) => {
                    Refusal::new(StatusCode::PRECONDITION_FAILED)
                }
                _ => refusal,
            }
        }),
        "PUT" if named != Which::Current => {
            Box::pin(put_version(&mut call, &authority, named)).await
        }
        "PUT" if call.query.get("multipart-manifest") == Some("put") => {
            Box::pin(slo::put(call, authority)).await
        }
        "PUT" if symlink::is_put(&call) => Box::pin(symlink::put(&mut call, &authority)).await,
        "PUT" => Box::pin(put(&mut call, &authority)).await,
        "POST" => Box::pin(post(&call, &authority)).await,
        "DELETE" if call.query.get("multipart-manifest") == Some("delete") => {
            Box::pin(slo_deletion::delete(call, authority, named)).await
        }
        "DELETE" => Box::pin(delete(&call, &authority, named)).await,
        _ => {
            let allowed = "HEAD, GET, PUT, POST, COPY, DELETE, OPTIONS";
            Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED)
                .header(header::ALLOW, HeaderValue::from_static(allowed)))
        }
    }
}

impl Call {
    /// The object that the path names.
    pub fn place(&self) -> Result<Place<'_>, Refusal> {
        Ok(Place {
            account: self.account(),
            container: self.container()?,
            object: self.object()?,
            which: Which::Current,
        })
    }

    /// Whether it is about a manifest itself, not about what it names.
    pub fn wants_manifest(&self) -> bool {
        self.query.get("multipart-manifest") == Some("get")
    }

    /// Whether it is about a link itself, not about what it leads to.
    pub fn wants_link(&self) -> bool {
        self.query.get("symlink") == Some("get")
    }
}

async fn get(call: &Call, authority: &Authority, named: Which) -> Outcome {
    let place = Place { which: named, ..call.place()? };
    let how = How {
        // Where a part is stands in the manifest.
        body: call.method == Method::GET || call.query.has("part-number"),
        manifests: !call.wants_manifest(),
        links: !call.wants_link(),
        ..How::default()
    };
    let mut found = authority.reader.find(place, how).await?;
    // Objects made of parts are large and common: reading each of them twice would cost too much.
    if found.is_plain() && found.content.etag.is_none() && found.object.entry.parts.is_none() {
        let reads_all = how.body && !call.headers.contains_key(header::RANGE);
        let md5 =
            Box::pin(authority.missing_md5(&found.names, &found.object.entry, reads_all)).await;
        found.content.etag = md5;
    }
    let mut headers = shown(&found);
    show(call, &mut headers, place, &found).await?;
    let content = match how.manifests {
        true => found.content,
        false => Box::pin(slo::manifest(call, authority, found, &mut headers)).await?,
    };
    answer::content(call, headers, content).await
}

/// `PUT ?version-id`: nothing is stored, the version is current again.
async fn put_version(call: &mut Call, authority: &Authority, named: Which) -> Outcome {
    let Some(version) = named.number() else {
        return Err(Refusal::bad("Invalid version parameter"));
    };
    if call.query.has("multipart-manifest") || symlink::is_put(call) {
        return Err(Refusal::bad("A version is made current by a PUT of nothing else"));
    }
    let container = call.container_for_write().await?;
    quota::check(authority, call.account(), &container, Some(0)).await?;
    let announced = call.header("content-length").is_some_and(|length| length != "0");
    if announced || !call.body.is_empty().await? {
        return Err(Refusal::bad("PUT version-id requests require a zero byte body"));
    }
    let Place { account, container, object, .. } = call.place()?;
    let mut restore = authority.client().make_current(account, container, object, version);
    if let Some(condition) = precondition(call, authority).await? {
        restore = restore.condition(condition);
    }
    if let Some(at) = expiry::of(&call.headers, call.now())? {
        restore = restore.until(at);
    }
    let restored = restore.await?;
    let mut response = empty(StatusCode::CREATED);
    let headers = response.headers_mut();
    // Clients of Swift know no other entity tag than an MD5.
    if let Some(etag) = restored.etag.filter(|etag| etag.len() == entry::MD5_OF_NOTHING.len()) {
        headers::set(headers, "etag", &etag);
    }
    headers::set(headers, ID, &id(VersionId::Number(version)));
    Ok(response)
}

async fn put(call: &mut Call, authority: &Authority) -> Outcome {
    slo::check_upload(&call.headers)?;
    let container = call.container_for_write().await?;
    let bytes = announced(call)?;
    let upload = Upload {
        description: description(&call.headers, call.object()?)?,
        delete_at: expiry::of(&call.headers, call.now())?,
        condition: precondition(call, authority).await?,
        etag: expected_etag(call)?,
        bytes,
        source: call.body.source(),
    };
    store(call, authority, &container, upload).await
}

async fn post(call: &Call, authority: &Authority) -> Outcome {
    symlink::check_post(call)?;
    let place = call.place()?;
    let delete_at = expiry::of(&call.headers, call.now())?;
    for _ in 0..TRIES {
        let before = authority.reader.head(place).await?;
        let changes = metadata::posted(&call.headers, before.description)?;
        let describe = authority
            .client()
            .describe_object(place.account, place.container, place.object, changes)
            // The properties that stay were read of this version.
            .condition(Condition::Version(before.entry.version))
            .delete_at(delete_at);
        match describe.await {
            Err(Error::Precondition(_)) => {}
            done => {
                done?;
                // A link takes what is meant for it, and says where it leads.
                return match Link::of(&before.properties) {
                    Some(link) => Err(link.redirect(&call.target.account)),
                    None => Ok(empty(StatusCode::ACCEPTED)),
                };
            }
        }
    }
    Err(Refusal::new(StatusCode::CONFLICT))
}

async fn delete(call: &Call, authority: &Authority, named: Which) -> Outcome {
    let asked = expiry::asked(&call.headers)?;
    let container = call.container_for_write().await?;
    let place = Place { which: named, ..call.place()? };
    let removal = delete::delete(authority, &container, place, asked).await?;
    let id_of = |revision: Option<Revision>| revision.and_then(|revision| revision.id);
    if !removal.found {
        return Err(match id_of(removal.marker) {
            Some(marker) => Refusal::not_found().with(HeaderName::from_static(ID), &id(marker)),
            None => Refusal::not_found(),
        });
    }
    let (told, current) = match named {
        Which::Current => (id_of(removal.marker), None),
        Which::Null => (enabled(&container).map(|_| VersionId::Null), None),
        Which::Number(version) => {
            (Some(VersionId::Number(version)), id_of(removal.current).or(Some(VersionId::Null)))
        }
    };
    let mut response = empty(StatusCode::NO_CONTENT);
    for (name, told) in [("x-object-current-version-id", current), (ID, told)] {
        if let Some(told) = told {
            headers::set(response.headers_mut(), name, &id(told));
        }
    }
    Ok(response)
}
