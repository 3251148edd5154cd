//! Sends requests through Swift, and interprets the responses.

use super::{
    ObjectPath, data_of_size,
    request::{Reply, Request, RevisionFacts, Status},
};
use crate::{
    gateway_http::{Failure, exchange, failure, header},
    network::SimConnect,
    workload::{ACCOUNT, OWNER, user_key},
};
use bytes::Bytes;
use http::{Method, Response, request::Builder};
use model::{Version, Which};
use serde::Deserialize;

const ID: &str = "x-object-version-id";
const DELETE_AT_HEADER: &str = "x-delete-at";
const NOTE: &str = "x-object-meta-note";
const TOKEN: &str = "x-auth-token";

/// A Swift client.
pub struct Swift {
    connector: SimConnect,
    token: Option<String>,
}

impl Swift {
    /// A client that has not logged in yet.
    pub fn new(connector: SimConnect) -> Self {
        Self { connector, token: None }
    }

    /// Sends a request to a gateway.
    pub async fn send(
        &mut self,
        gateway: &str,
        path: ObjectPath,
        request: Request,
    ) -> Result<Reply, Failure> {
        let token = self.token(gateway).await.map_err(|reason| (Status::Rejected, reason))?;
        let body =
            if let Request::Put(put) = request { data_of_size(put.size) } else { Bytes::new() };
        let head = request_head(path, request).header(TOKEN, token);
        let response = exchange(&self.connector, gateway, head, body).await?;
        let failure = |status| failure(status, &response);
        let status = match (response.status().as_u16(), request) {
            (200, Request::Get(_) | Request::Head(_) | Request::List)
            | (201, Request::Put(_) | Request::Restore(..))
            | (202, Request::Post(..))
            | (204, Request::Delete(..) | Request::Configure(_)) => Status::Done,
            (403, _) => Status::Locked,
            (404, _) => Status::Missing,
            (412, _) => Status::Exists,
            (400, _) if response.body() == "X-Delete-At in past" => {
                return Err(failure(Status::Rejected));
            }
            (500.., _) => return Err(failure(Status::Unknown)),
            _ => return Err(failure(Status::Unexpected)),
        };
        reply(request, status, &response).ok_or_else(|| failure(Status::Unexpected))
    }

    /// Logs in only once, because every gateway accepts the tokens of the others.
    async fn token(&mut self, gateway: &str) -> Result<String, String> {
        if self.token.is_none() {
            let head = http::Request::get("/auth/v1.0").header("x-auth-user", OWNER);
            let head = head.header("x-auth-key", user_key().reveal());
            let response = exchange(&self.connector, gateway, head, Bytes::new()).await;
            self.token = header(&response.map_err(|(_, reason)| reason)?, TOKEN).map(str::to_owned);
        }
        self.token.clone().ok_or_else(|| format!("{gateway} returned no token"))
    }
}

fn request_head(ObjectPath { container, object }: ObjectPath, request: Request) -> Builder {
    let container = format!("/v1/AUTH_{ACCOUNT}/{container}");
    let object_request = |method, which, expires_at: Option<u64>| {
        let query = format_id(which).map(|id| format!("?version-id={id}")).unwrap_or_default();
        let head = Builder::new().method::<Method>(method);
        let head = head.uri(format!("{container}/{object}{query}"));
        if let Some(expires_at) = expires_at {
            head.header(DELETE_AT_HEADER, expires_at)
        } else {
            head
        }
    };
    match request {
        Request::Put(put) if put.if_absent => {
            object_request(Method::PUT, Which::Current, put.expires_at).header("if-none-match", "*")
        }
        Request::Put(put) => object_request(Method::PUT, Which::Current, put.expires_at),
        Request::Get(which) => object_request(Method::GET, which, None),
        Request::Head(which) => object_request(Method::HEAD, which, None),
        Request::Post(note, expires_at) => {
            object_request(Method::POST, Which::Current, expires_at).header(NOTE, note)
        }
        Request::Delete(which, _) => object_request(Method::DELETE, which, None),
        Request::Restore(version, until) => {
            object_request(Method::PUT, Which::Number(version), until)
        }
        Request::List => {
            http::Request::get(format!("{container}?versions&format=json&prefix={object}"))
        }
        Request::Configure(versioning) => http::Request::post(container)
            .header("x-versions-enabled", versioning.keeps_versions().to_string()),
        _ => unreachable!("Swift has no {request:?}"),
    }
}

/// An entry of a version listing.
#[derive(Deserialize)]
struct VersionListingEntry {
    version_id: String,
    is_latest: bool,
    bytes: u64,
}

/// Interprets a response. Returns `None` if it is malformed or has data that no client stored.
fn reply(request: Request, status: Status, response: &Response<Bytes>) -> Option<Reply> {
    let number = |name| header(response, name).and_then(|text| text.parse().ok());
    let id_header = header(response, ID);
    let id = parse_id(id_header.unwrap_or("null"))?;
    Some(match (request, status) {
        (Request::Put(_), Status::Done) => Reply::with_id(status, Some(id)),
        (Request::Delete(Which::Current, _), _) => Reply::with_id(status, id_header.map(|_| id)),
        (Request::Get(_) | Request::Head(_), Status::Done) => {
            let size = number("content-length")?;
            if matches!(request, Request::Get(_)) && *response.body() != data_of_size(size) {
                return None;
            }
            let facts = RevisionFacts {
                size,
                expires_at: number(DELETE_AT_HEADER),
                note: number(NOTE),
                ..RevisionFacts::default()
            };
            Reply { status, revisions: vec![(id, facts)] }
        }
        (Request::List, Status::Done) => {
            let entries: Vec<VersionListingEntry> = serde_json::from_slice(response.body()).ok()?;
            let revisions = entries.into_iter().map(|entry| {
                let facts = RevisionFacts {
                    size: entry.bytes,
                    current: entry.is_latest,
                    ..RevisionFacts::default()
                };
                Some((parse_id(&entry.version_id)?, facts))
            });
            Reply { status, revisions: revisions.collect::<Option<_>>()? }
        }
        _ => status.into(),
    })
}

/// Formats the version id for a request.
pub fn format_id(which: Which) -> Option<String> {
    match which {
        Which::Current => None,
        Which::Null => Some("null".to_owned()),
        Which::Number(Version(micros)) => {
            Some(format!("{}.{:05}", micros / 1_000_000, micros % 1_000_000 / 10))
        }
    }
}

/// Parses a version id: `null`, or seconds with five decimals.
pub fn parse_id(text: &str) -> Option<Option<Version>> {
    match text {
        "null" => Some(None),
        text => Some(Some(Version(text.replace('.', "").parse::<u64>().ok()? * 10))),
    }
}
