//! Copies: where it can, as links, which move no bytes; else through this gateway.

use crate::{
    http::{
        condition, headers,
        path::{escape, unescape},
        query::is_true,
        range::{self, Asked},
        time,
    },
    objects::{
        authority::Authority,
        entry,
        large::{dlo::Manifest, link::Link, slo::Large},
        place::{Names, Place},
        reader::{Found, How},
        write::{self, Draft, Upload},
    },
    swift::{
        bulk::report::{self, Report},
        call::Call,
        expiry,
        large::{slo, symlink},
        metadata,
        object_headers::of_object,
        path::{Account, Target, container_and_object},
        refusal::{Outcome, Refusal},
        store, versions,
    },
};
use bytes::Bytes;
use client::{Container, Description, KeyHolder, Notes, Source};
use http::{Method, StatusCode};
use http_body_util::BodyExt;

/// `PUT` with `X-Copy-From`: the target is the copy.
pub async fn to_here(call: Call) -> Outcome {
    if call.header("content-length").is_some_and(|length| length != "0") {
        return Err(Refusal::bad("Copy requests require a zero byte body"));
    }
    let text = headers::text(&call.headers, "x-copy-from")?.unwrap_or_default();
    let what = "X-Copy-From header must be of the form <container name>/<object name>";
    let account = named_account(&call, "x-copy-from-account")?;
    let source = named(text, what, &account)?;
    copy(call, source).await
}

/// `COPY` with `Destination`: the target is the source.
pub async fn from_here(mut call: Call) -> Outcome {
    let what = "Destination header must be of the form <container name>/<object name>";
    let missing = || Refusal::says(StatusCode::PRECONDITION_FAILED, "Destination header required");
    let text = headers::text(&call.headers, "destination")?.ok_or_else(missing)?.to_owned();
    let account = named_account(&call, "destination-account")?;
    let destination = named(&text, what, &account)?;
    let source = call.place()?.names();
    // From here on it is a PUT of the destination.
    call.target = Target::of(&destination);
    call.method = Method::PUT;
    copy(call, source).await
}

fn named(text: &str, what: &'static str, account: &Account) -> Result<Names, Refusal> {
    let (container, object) = container_and_object(text, what)?;
    Ok(Names { account: account.name.clone(), container, object })
}

/// The account that a header names; the target's otherwise.
fn named_account(call: &Call, header: &str) -> Result<Account, Refusal> {
    let Some(text) = headers::text(&call.headers, header)? else {
        return Ok(call.target.account.clone());
    };
    let name = unescape(text)?;
    if name.is_empty() || name.contains('/') {
        let text = "Account name cannot contain slashes";
        return Err(Refusal::says(StatusCode::PRECONDITION_FAILED, text));
    }
    Account::parse(&name).ok_or_else(|| call.denied(&call.target.account))
}

/// Copies an object to the call's target. With `heartbeat=on` the answer begins at once, and ends
/// with a report.
async fn copy(call: Call, from: Names) -> Outcome {
    if !call.query.is_true("heartbeat") {
        return copied(&call, from).await;
    }
    let form = report::form(&call.headers)?;
    let work = async move {
        let mut report = Report::default();
        match copied(&call, from).await {
            Ok(stored) if stored.status().is_success() => report.stored(stored.headers()),
            Ok(refused) => {
                let status = refused.status();
                let body = refused.into_body().collect().await.map(|body| body.to_bytes());
                report.status(status, String::from_utf8_lossy(&body.unwrap_or_default()));
            }
            Err(refusal) => report.refused(&refusal),
        }
        report.render(form, "copy")
    };
    Ok(report::patient(StatusCode::ACCEPTED, form, true, work).await)
}

async fn copied(call: &Call, from: Names) -> Outcome {
    let account = Account::named(&from.account);
    let reading = call.authorize_for(&Method::GET, &account, Some(&from.container), true).await?;
    let named = versions::named(call, &from, &reading).await?;
    let source = Place { which: named, ..from.place() };
    let how =
        How { manifests: !call.wants_manifest(), links: !call.wants_link(), ..How::default() };
    let found = reading.reader.find(source, how).await?;
    let object = &found.object;
    let authority = call.authorize().await?;
    let version = versions::told(call, source, &found).await?;
    // Conditions of a copy are about what is copied.
    let (etag, modified) = (found.content.etag.as_deref(), found.content.modified);
    let seconds = modified.div_ceil(1_000_000);
    let (etag, now) = (etag.unwrap_or_default(), call.now());
    if let Some(status) = condition::outcome(&call.headers, etag, seconds, now) {
        return Err(Refusal::new(status));
    }
    if found.content.open_ended {
        let text = "The source has more segments than a copy can tell the size of.";
        return Err(Refusal::says(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    let into = call.container_for_write().await?;
    let description = description(call, &found)?;
    let delete_at = match expiry::of(&call.headers, call.now())? {
        Some(at) => Some(at),
        None if call.header("x-fresh-metadata").is_some_and(is_true) => None,
        None => entry::readable_until(&object.entry),
    };
    let mut response = match found.is_plain() && Large::of(object).is_some() {
        true => slo::copy(call, &authority, &found.content, description, delete_at).await?,
        false => store(call, &authority, &into, &found, description, delete_at).await?,
    };
    let headers = response.headers_mut();
    let path = format!("{}/{}", escape(from.container.as_str()), escape(from.object.as_str()));
    headers::set(headers, "x-copied-from", &path);
    headers::set(headers, "x-copied-from-account", &escape(&account.to_string()));
    headers::set(headers, "x-copied-from-last-modified", &time::http(object.entry.modified));
    if let Some(version) = version {
        headers::set(headers, "x-copied-from-version-id", &versions::id(version));
    }
    let fresh = call.header("x-fresh-metadata").is_some_and(is_true);
    let before = of_object(object).into_iter().filter(|_| !fresh);
    let before = before.filter_map(|(name, value)| Some((name?, value)));
    let now = call.headers.iter().map(|(name, value)| (name.clone(), value.clone()));
    for (name, value) in before.chain(now) {
        if name.as_str().starts_with("x-object-meta-") {
            headers.insert(name, value);
        }
    }
    if let Some(at) = delete_at {
        headers::set(headers, "x-delete-at", &at.to_string());
    }
    Ok(response)
}

/// The copy's description: the source's, with the metadata of the request beside or in place of its
/// own. The copy is a manifest only if the manifest itself is copied.
fn description(call: &Call, source: &Found) -> Result<Description, Refusal> {
    // The checksum is of all bytes of the source: only a link takes it over.
    let mut copy = Description { checksum: None, ..source.object.description.clone() };
    if call.header("x-fresh-metadata").is_some_and(is_true) {
        metadata::clear(&mut copy);
    }
    if !source.is_plain() {
        Large::remove_from(&mut copy.properties);
        Manifest::remove_from(&mut copy.properties);
    }
    if !source.is_plain() || source.object.entry.parts.is_some() {
        copy.notes = Notes::default();
    }
    if Link::of(&copy.properties).is_some()
        && let Some(account) = symlink::account(&call.headers)?
    {
        symlink::set_account(&mut copy.properties, &account);
    }
    let copy = metadata::describe(&call.headers, copy)?;
    metadata::check(metadata::of_user(&copy.properties))?;
    Ok(copy)
}

/// Stores the copy, as a link where that can be.
async fn store(
    call: &Call,
    authority: &Authority,
    into: &Container,
    found: &Found,
    description: Description,
    delete_at: Option<u64>,
) -> Outcome {
    let (entry, size) = (&found.object.entry, found.content.size);
    let part = match range::asked(call.header("range"), size) {
        Asked::Unsatisfiable => return Err(Refusal::new(StatusCode::RANGE_NOT_SATISFIABLE)),
        Asked::Parts(parts) if parts.len() == 1 => parts.into_iter().next(),
        _ => None,
    };
    // Another policy is another way to keep the bytes: they are written anew.
    let same_policy = into.policy.is_none() || into.policy.as_ref() == Some(&entry.policy);
    let same_cipher = match &found.object.encryption {
        Some(encryption) => encryption.by == KeyHolder::Cluster,
        None => !call.gateway.settings(into).await?.encrypts_by_default(),
    };
    let same_bytes = found.is_plain() && part.is_none() && same_policy && same_cipher;
    if let Some(md5) = entry.md5.filter(|_| same_bytes) {
        let draft = Draft { description: description.clone(), delete_at, ..Draft::default() };
        let from = (&found.names, entry);
        let linked = write::link(authority, into, call.place()?, from, draft).await?;
        if let Some(linked) = linked {
            return Ok(store::stored_as(linked.id, linked.time, &hex::encode(md5)));
        }
    }
    let part = part.unwrap_or(0..size);
    let bytes = part.end - part.start;
    let source = match &found.content.origin {
        Some(origin) if bytes > 0 => Source::stream(origin.read(part)?),
        _ => Source::from(Bytes::new()),
    };
    let upload =
        Upload { source, bytes: Some(bytes), etag: None, description, delete_at, condition: None };
    store::store(call, authority, into, upload).await
}
