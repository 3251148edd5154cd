//! Static large objects: requests that store, show and copy manifests.

use crate::{
    http::{headers, path::escape, range::Wanted},
    objects::{
        authority::Authority,
        content::Content,
        large::slo::{Entry, Large, OWN, ObjectEntry, read},
        place::{Names, Place},
        properties,
        reader::{Found, How, Reader},
        write::Upload,
    },
    swift::{
        bulk::report::{self, Report},
        call::Call,
        expiry,
        large::manifest::{Described, Head, etag, named, object_entry, parse},
        limits,
        listing::Form,
        object_headers::{IS_MANIFEST, announced, description, precondition},
        refusal::{Outcome, Refusal},
        store,
    },
};
use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use client::{Description, Notes, Which};
use futures::{FutureExt, StreamExt, future::BoxFuture};
use http::{HeaderMap, StatusCode};
use md5::{Digest, Md5};
use serde_json::Value;
use std::collections::BTreeMap;

/// Segments that are looked at at a time.
const AT_A_TIME: usize = 8;

/// Refuses the upload of an object that says to be a manifest, as clients do that send all headers
/// of the object they copy.
///
/// # Errors
/// 400.
pub fn check_upload(headers: &HeaderMap) -> Result<(), Refusal> {
    match headers.contains_key(IS_MANIFEST) {
        true => Err(Refusal::bad(
            "X-Static-Large-Object cannot be set: a static large object is made by a PUT of its \
             manifest with ?multipart-manifest=put",
        )),
        false => Ok(()),
    }
}

/// The answer when a manifest was stored.
type Stored = http::Response<transport::Body>;

/// Why a manifest was not stored.
enum Failure {
    /// Segments that are not what they should be.
    Segments(Vec<(String, String)>),
    /// Something else.
    Refused(Refusal),
}

impl<E: Into<Refusal>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Refused(error.into())
    }
}

impl Failure {
    fn answer(self, form: Form) -> Outcome {
        match self {
            Self::Refused(refusal) => Err(refusal),
            Self::Segments(errors) => {
                let report = Report { errors, ..Report::default() };
                let text = report.render(form, "upload");
                Ok(report::response(StatusCode::BAD_REQUEST, form, text))
            }
        }
    }
}

/// Answers `PUT ?multipart-manifest=put`.
pub async fn put(mut call: Call, authority: Authority) -> Outcome {
    if call.headers.contains_key("x-copy-from") {
        let text = "Multipart Manifest PUTs cannot be COPY requests";
        return Err(Refusal::says(StatusCode::METHOD_NOT_ALLOWED, text));
    }
    if announced(&call)?.is_some_and(|bytes| bytes > limits::MANIFEST_BYTES as u64) {
        let text = format!("Manifest File > {} bytes", limits::MANIFEST_BYTES);
        return Err(Refusal::says(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    let body = call.body.collect(limits::MANIFEST_BYTES).await?;
    let path = format!("{}/{}", call.container()?, call.object()?);
    let described = parse(&body, &path)?;
    let form = report::form(&call.headers).unwrap_or(Form::Text);
    if !call.query.is_true("heartbeat") {
        return put_described(&call, &authority, described)
            .await
            .or_else(|failure| failure.answer(form));
    }
    let work = async move {
        let mut report = Report::default();
        match put_described(&call, &authority, described).await {
            Ok(stored) => {
                report.stored(stored.headers());
            }
            Err(Failure::Refused(refusal)) => report.refused(&refusal),
            Err(Failure::Segments(errors)) => {
                report.refused(&Refusal::new(StatusCode::BAD_REQUEST));
                report.errors = errors;
            }
        }
        report.render(form, "upload")
    };
    Ok(report::patient(StatusCode::ACCEPTED, form, true, work).await)
}

async fn put_described(
    call: &Call,
    authority: &Authority,
    described: Vec<Described>,
) -> Result<Stored, Failure> {
    let delete_at = expiry::of(&call.headers, call.now())?;
    let description = description(&call.headers, call.object()?)?;
    store(call, authority, described, description, delete_at).await
}

/// Copies a manifest as such to the call's target: its segments are looked at again, in the
/// target's account.
pub async fn copy(
    call: &Call,
    authority: &Authority,
    manifest: &Content,
    description: Description,
    delete_at: Option<u64>,
) -> Outcome {
    let copied = async {
        let entries = read(manifest).await?;
        let described = entries.into_iter().map(|entry| match entry {
            Entry::Data { data } => {
                Described::Data(STANDARD.decode(data).unwrap_or_default().into())
            }
            Entry::Object(ObjectEntry { name, bytes, hash, range, .. }) => Described::Object {
                path: name,
                etag: Some(hash),
                size: Some(bytes),
                range: range.as_deref().and_then(Wanted::parse),
            },
        });
        store(call, authority, described.collect(), description, delete_at).await
    };
    let form = report::form(&call.headers).unwrap_or(Form::Text);
    copied.await.or_else(|failure: Failure| failure.answer(form))
}

/// Checks what is described, and stores the manifest of it as the call's target.
async fn store(
    call: &Call,
    authority: &Authority,
    described: Vec<Described>,
    mut description: Description,
    delete_at: Option<u64>,
) -> Result<Stored, Failure> {
    let container = call.container_for_write().await?;
    let condition = precondition(call, authority).await?;
    let (entries, size) = check(call, &authority.reader, described).await?;
    let etag = etag(&entries);
    if call.header("etag").is_some_and(|wanted| wanted.trim_matches('"') != etag) {
        return Err(Refusal::new(StatusCode::UNPROCESSABLE_ENTITY).into());
    }
    let manifest = serde_json::to_vec(&entries)
        .map_err(|_| Refusal::new(StatusCode::INTERNAL_SERVER_ERROR))?;
    description.properties.insert(properties::own_key(OWN), format!("{etag} {size}"));
    description.notes = Notes { bytes: Some(size), etag: Some(etag.clone()), link: false };
    let upload = Upload {
        bytes: Some(manifest.len() as u64),
        source: manifest.into(),
        etag: None,
        description,
        delete_at,
        condition,
    };
    let mut stored = store::store(call, authority, &container, upload).await?;
    headers::set(stored.headers_mut(), "etag", &format!("\"{etag}\""));
    Ok(stored)
}

async fn head(reader: &Reader, path: &str, manifest: &Names) -> Result<Head, Refusal> {
    let named = named(path, manifest)?;
    reader.may_read(&named.account, &named.container).await?;
    let how = How { body: false, ..How::default() };
    let found = reader.find(named.place(), how).await?;
    if found.content.open_ended {
        return Err(Refusal::new(StatusCode::CONFLICT));
    }
    Ok(Head {
        etag: found.content.etag.unwrap_or_default(),
        size: found.content.size,
        mime_type: found.object.description.media_type.clone(),
        modified: found.content.modified,
        large: Large::of(&found.object).is_some(),
    })
}

/// Looks at everything that is described, and makes of it what is stored, with the bytes of all.
async fn check(
    call: &Call,
    reader: &Reader,
    described: Vec<Described>,
) -> Result<(Vec<Entry>, u64), Failure> {
    let manifest = call.place()?.names();
    let mut paths: Vec<String> = described
        .iter()
        .filter_map(|one| match one {
            Described::Object { path, .. } => Some(path.clone()),
            Described::Data(_) => None,
        })
        .collect();
    paths.sort();
    paths.dedup();
    let mut looks: Vec<BoxFuture<'static, (String, Result<Head, Refusal>)>> = Vec::new();
    for path in paths {
        let (reader, manifest) = (reader.clone(), manifest.clone());
        looks.push(
            async move {
                let head = head(&reader, &path, &manifest).await;
                (path, head)
            }
            .boxed(),
        );
    }
    let looks = futures::stream::iter(looks).buffer_unordered(AT_A_TIME);
    let heads: BTreeMap<String, Result<Head, Refusal>> = looks.collect().await;
    let last = described.len().saturating_sub(1);
    let (mut entries, mut errors, mut size) = (Vec::new(), Vec::new(), 0_u64);
    for (index, one) in described.iter().enumerate() {
        let (path, head) = match one {
            Described::Data(data) => {
                size = size.saturating_add(data.len() as u64);
                entries.push(Entry::Data { data: STANDARD.encode(data) });
                continue;
            }
            Described::Object { path, .. } => (path, &heads[path]),
        };
        let outcome = match head {
            Ok(head) => object_entry(one, head, index == last),
            Err(refusal) => Err(vec![report::line(refusal.status)]),
        };
        match outcome {
            Ok((entry, length)) => {
                size = size.saturating_add(length);
                entries.push(Entry::Object(entry));
            }
            Err(found) => errors.extend(found.into_iter().map(|what| (escape(path), what))),
        }
    }
    match errors.is_empty() {
        true => Ok((entries, size)),
        false => Err(Failure::Segments(errors)),
    }
}

/// The answer to `?multipart-manifest=get`: the manifest as it is stored, or as a client would send
/// it. `headers` are those of the object that was found.
pub async fn manifest(
    call: &Call,
    authority: &Authority,
    found: Found,
    headers: &mut HeaderMap,
) -> Result<Content, Refusal> {
    let Found { names, object, mut content, .. } = found;
    if Large::of(&object).is_none() {
        return Ok(content);
    }
    if call.query.get("format") != Some("raw") {
        let kind = "application/json; charset=utf-8";
        headers::set(headers, "content-type", kind);
        return Ok(content);
    }
    let wants_bytes = content.origin.is_some();
    if !wants_bytes {
        let how = How { manifests: false, ..How::default() };
        let place = Place { which: Which::Number(object.entry.version), ..names.place() };
        content = authority.reader.find(place, how).await?.content;
    }
    let entries = read(&content).await?;
    let raw = |entry: Entry| match entry {
        Entry::Data { data } => serde_json::json!({ "data": data }),
        Entry::Object(ObjectEntry { name, bytes, hash, range, .. }) => {
            let mut raw = serde_json::json!({ "path": name, "etag": hash, "size_bytes": bytes });
            if let Some(range) = range {
                raw["range"] = range.into();
            }
            raw
        }
    };
    let bytes = Bytes::from(entries.into_iter().map(raw).collect::<Value>().to_string());
    content.etag = Some(hex::encode(Md5::digest(&bytes)));
    content.size = bytes.len() as u64;
    content.origin = if wants_bytes { Some(Box::new(bytes)) } else { None };
    Ok(content)
}
