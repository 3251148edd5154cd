//! Sends requests through S3, and interprets the responses.

use super::{
    ObjectPath, data_of_size, multipart,
    request::{Reply, Request, RevisionFacts, Status},
    swift::{format_id, parse_id},
};
use crate::{
    buckets::signer::{Signer, UnsignedRequest, is_error},
    gateway_http::{Failure, failure, header},
    workload::ACCOUNT,
};
use bytes::Bytes;
use http::{Method, Response};
use model::{Version, Which};
use s3::xml::XmlElement;

/// Sends a request to a random gateway.
pub async fn send(signer: &Signer, path: ObjectPath, request: Request) -> Result<Reply, Failure> {
    let response = match request {
        Request::Put(put) if put.parts > 0 => multipart::upload(signer, path, put).await?,
        Request::Put(_) | Request::Delete(..) => {
            signer.invoke(ACCOUNT, build_request(path, request)).await?
        }
        _ => signer.send(ACCOUNT, build_request(path, request)).await?,
    };
    let status = match (response.status().as_u16(), request) {
        (200, _) | (204, Request::Delete(..)) => Status::Done,
        (403, Request::Delete(..)) if is_error(&response, "AccessDenied") => Status::Locked,
        (404 | 405, Request::Get(_) | Request::Head(_)) => Status::Missing,
        (412, Request::Put(_)) => Status::Exists,
        _ => return Err(failure(Status::Unexpected, &response)),
    };
    if status != Status::Done {
        return Ok(status.into());
    }
    let revisions =
        revisions(request, &response).ok_or_else(|| failure(Status::Unexpected, &response))?;
    Ok(Reply { status, revisions })
}

fn build_request(path: ObjectPath, request: Request) -> UnsignedRequest {
    let ObjectPath { container, object } = path;
    let object_request = |method, which| {
        let query = format_id(which).map(|id| format!("?versionId={id}")).unwrap_or_default();
        UnsignedRequest::new(method, format!("/{path}{query}"))
    };
    match request {
        Request::Put(put) => object_request(Method::PUT, Which::Current)
            .header("if-none-match", put.if_absent.then_some("*"))
            .body(data_of_size(put.size)),
        Request::Get(which) => object_request(Method::GET, which),
        Request::Head(which) => object_request(Method::HEAD, which),
        Request::Delete(which, bypass) => object_request(Method::DELETE, which)
            .header("x-amz-bypass-governance-retention", bypass.then_some(true)),
        Request::List => {
            UnsignedRequest::new(Method::GET, format!("/{container}?prefix={object}&versions="))
        }
        Request::Configure(versioning) => {
            let status = if versioning.keeps_versions() { "Enabled" } else { "Suspended" };
            let root = "VersioningConfiguration";
            UnsignedRequest::new(Method::PUT, format!("/{container}?versioning="))
                .body(format!("<{root}><Status>{status}</Status></{root}>"))
        }
        _ => unreachable!("{request:?} is not sent through S3"),
    }
}

/// Extracts the versions and delete markers from a successful response. Returns `None` if it is malformed or has data
/// that no client stored.
fn revisions(
    request: Request,
    response: &Response<Bytes>,
) -> Option<Vec<(Option<Version>, RevisionFacts)>> {
    let number = |name| header(response, name).and_then(|text| text.parse().ok());
    let id = parse_id(header(response, "x-amz-version-id").unwrap_or("null"))?;
    let is_marker = header(response, "x-amz-delete-marker") == Some("true");
    match request {
        Request::Put(_) => Some(vec![(id, RevisionFacts::default())]),
        Request::Delete(Which::Current, _) if is_marker => {
            Some(vec![(id, RevisionFacts::default())])
        }
        Request::Get(_) | Request::Head(_) => {
            let (size, note) = (number("content-length")?, number("x-amz-meta-note"));
            let is_right =
                matches!(request, Request::Head(_)) || *response.body() == data_of_size(size);
            is_right.then(|| vec![(id, RevisionFacts { size, note, ..RevisionFacts::default() })])
        }
        Request::List => {
            let elements = XmlElement::parse(response.body()).ok()?.children;
            let is_revision =
                |element: &&XmlElement| ["Version", "DeleteMarker"].contains(&&*element.name);
            elements.iter().filter(is_revision).map(to_revision).collect()
        }
        _ => Some(Vec::new()),
    }
}

fn to_revision(element: &XmlElement) -> Option<(Option<Version>, RevisionFacts)> {
    let (size, current) =
        (element.value_of("Size").ok()?.unwrap_or(0), element.value_of("IsLatest").ok()??);
    Some((
        parse_id(element.required_text("VersionId").ok()?)?,
        RevisionFacts { size, current, ..RevisionFacts::default() },
    ))
}
