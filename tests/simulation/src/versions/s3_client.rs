//! Requests in S3's form, and the meaning of their answers.

use super::{
    Place, content, multipart,
    request::{Answer, Facts, Request, Status},
    swift::{parse_id, show_id},
};
use crate::{
    buckets::signer::{Draft, Signer, is_error},
    exchange::{Failure, failure, header},
    workload::ACCOUNT,
};
use bytes::Bytes;
use http::{Method, Response};
use model::{Version, Which};
use s3::xml::Element;

/// Sends a request to some gateway.
pub async fn send(signer: &Signer, place: Place, request: Request) -> Result<Answer, Failure> {
    let response = match request {
        Request::Put(put) if put.parts > 0 => multipart::upload(signer, place, put).await?,
        Request::Put(_) | Request::Delete(..) => {
            signer.invoke(ACCOUNT, draft(place, request)).await?
        }
        _ => signer.send(ACCOUNT, draft(place, request)).await?,
    };
    let status = match (response.status().as_u16(), request) {
        (200, _) | (204, Request::Delete(..)) => Status::Done,
        (403, Request::Delete(..)) if is_error(&response, "AccessDenied") => Status::Locked,
        (404 | 405, Request::Get(_) | Request::Head(_)) => Status::Missing,
        (412, Request::Put(_)) => Status::Exists,
        _ => return Err(failure(Status::Nonsense, &response)),
    };
    if status != Status::Done {
        return Ok(status.into());
    }
    let revisions =
        revisions(request, &response).ok_or_else(|| failure(Status::Nonsense, &response))?;
    Ok(Answer { status, revisions })
}

fn draft(place: Place, request: Request) -> Draft {
    let Place { container, object } = place;
    let to = |method, which| {
        let query = show_id(which).map(|id| format!("?versionId={id}")).unwrap_or_default();
        Draft::new(method, format!("/{place}{query}"))
    };
    match request {
        Request::Put(put) => to(Method::PUT, Which::Current)
            .header("if-none-match", put.if_absent.then_some("*"))
            .body(content(put.size)),
        Request::Get(which) => to(Method::GET, which),
        Request::Head(which) => to(Method::HEAD, which),
        Request::Delete(which, bypass) => to(Method::DELETE, which)
            .header("x-amz-bypass-governance-retention", bypass.then_some(true)),
        Request::List => Draft::new(Method::GET, format!("/{container}?prefix={object}&versions=")),
        Request::Configure(versioning) => {
            let status = if versioning.keeps_versions() { "Enabled" } else { "Suspended" };
            let root = "VersioningConfiguration";
            Draft::new(Method::PUT, format!("/{container}?versioning="))
                .body(format!("<{root}><Status>{status}</Status></{root}>"))
        }
        _ => unreachable!("{request:?} is not sent by S3"),
    }
}

/// The revisions in a successful answer; `None` if it is malformed or has bytes that nobody put.
fn revisions(
    request: Request,
    response: &Response<Bytes>,
) -> Option<Vec<(Option<Version>, Facts)>> {
    let number = |name| header(response, name).and_then(|text| text.parse().ok());
    let id = parse_id(header(response, "x-amz-version-id").unwrap_or("null"))?;
    let is_marker = header(response, "x-amz-delete-marker") == Some("true");
    match request {
        Request::Put(_) => Some(vec![(id, Facts::default())]),
        Request::Delete(Which::Current, _) if is_marker => Some(vec![(id, Facts::default())]),
        Request::Get(_) | Request::Head(_) => {
            let (size, note) = (number("content-length")?, number("x-amz-meta-note"));
            let is_right = matches!(request, Request::Head(_)) || *response.body() == content(size);
            is_right.then(|| vec![(id, Facts { size, note, ..Facts::default() })])
        }
        Request::List => {
            let rows = Element::parse(response.body()).ok()?.children;
            let is_revision = |row: &&Element| ["Version", "DeleteMarker"].contains(&&*row.name);
            rows.iter().filter(is_revision).map(listed).collect()
        }
        _ => Some(Vec::new()),
    }
}

fn listed(row: &Element) -> Option<(Option<Version>, Facts)> {
    let (size, current) =
        (row.value_of("Size").ok()?.unwrap_or(0), row.value_of("IsLatest").ok()??);
    Some((
        parse_id(row.required_text("VersionId").ok()?)?,
        Facts { size, current, ..Facts::default() },
    ))
}
