//! A client of Swift.

use super::{
    Place, content,
    request::{Answer, Facts, Request, Status},
};
use crate::{
    exchange::{Failure, exchange, failure, header},
    network::SimConnect,
    workload::{ACCOUNT, OWNER, user_key},
};
use bytes::Bytes;
use http::{Method, Response, request::Builder};
use model::{Version, Which};
use serde::Deserialize;

const ID: &str = "x-object-version-id";
const ENDS: &str = "x-delete-at";
const NOTE: &str = "x-object-meta-note";
const TOKEN: &str = "x-auth-token";

/// The client.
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
        place: Place,
        request: Request,
    ) -> Result<Answer, Failure> {
        let token = self.token(gateway).await.map_err(|why| (Status::Refused, why))?;
        let body = if let Request::Put(put) = request { content(put.size) } else { Bytes::new() };
        let head = head(place, request).header(TOKEN, token);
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
                return Err(failure(Status::Refused));
            }
            (500.., _) => return Err(failure(Status::Unknown)),
            _ => return Err(failure(Status::Nonsense)),
        };
        answer(request, status, &response).ok_or_else(|| failure(Status::Nonsense))
    }

    /// Logs in once: every gateway takes the token of any other.
    async fn token(&mut self, gateway: &str) -> Result<String, String> {
        if self.token.is_none() {
            let head = http::Request::get("/auth/v1.0").header("x-auth-user", OWNER);
            let head = head.header("x-auth-key", user_key().reveal());
            let response = exchange(&self.connector, gateway, head, Bytes::new()).await;
            self.token = header(&response.map_err(|(_, why)| why)?, TOKEN).map(str::to_owned);
        }
        self.token.clone().ok_or_else(|| format!("{gateway} gives no token"))
    }
}

fn head(Place { container, object }: Place, request: Request) -> Builder {
    let container = format!("/v1/AUTH_{ACCOUNT}/{container}");
    let to = |method, which, ends: Option<u64>| {
        let query = show_id(which).map(|id| format!("?version-id={id}")).unwrap_or_default();
        let head = Builder::new().method::<Method>(method);
        let head = head.uri(format!("{container}/{object}{query}"));
        if let Some(ends) = ends { head.header(ENDS, ends) } else { head }
    };
    match request {
        Request::Put(put) if put.if_absent => {
            to(Method::PUT, Which::Current, put.ends).header("if-none-match", "*")
        }
        Request::Put(put) => to(Method::PUT, Which::Current, put.ends),
        Request::Get(which) => to(Method::GET, which, None),
        Request::Head(which) => to(Method::HEAD, which, None),
        Request::Post(note, ends) => to(Method::POST, Which::Current, ends).header(NOTE, note),
        Request::Delete(which, _) => to(Method::DELETE, which, None),
        Request::Restore(version, until) => to(Method::PUT, Which::Number(version), until),
        Request::List => {
            http::Request::get(format!("{container}?versions&format=json&prefix={object}"))
        }
        Request::Configure(versioning) => http::Request::post(container)
            .header("x-versions-enabled", versioning.keeps_versions().to_string()),
        _ => unreachable!("Swift has no {request:?}"),
    }
}

/// A row of a listing of versions.
#[derive(Deserialize)]
struct Row {
    version_id: String,
    is_latest: bool,
    bytes: u64,
}

/// Reads a response; `None` if it is malformed or has bytes that nobody put.
fn answer(request: Request, status: Status, response: &Response<Bytes>) -> Option<Answer> {
    let number = |name| header(response, name).and_then(|text| text.parse().ok());
    let told = header(response, ID);
    let id = parse_id(told.unwrap_or("null"))?;
    Some(match (request, status) {
        (Request::Put(_), Status::Done) => Answer::naming(status, Some(id)),
        (Request::Delete(Which::Current, _), _) => Answer::naming(status, told.map(|_| id)),
        (Request::Get(_) | Request::Head(_), Status::Done) => {
            let size = number("content-length")?;
            if matches!(request, Request::Get(_)) && *response.body() != content(size) {
                return None;
            }
            let facts = Facts { size, ends: number(ENDS), note: number(NOTE), ..Facts::default() };
            Answer { status, revisions: vec![(id, facts)] }
        }
        (Request::List, Status::Done) => {
            let rows: Vec<Row> = serde_json::from_slice(response.body()).ok()?;
            let revisions = rows.into_iter().map(|row| {
                let facts = Facts { size: row.bytes, current: row.is_latest, ..Facts::default() };
                Some((parse_id(&row.version_id)?, facts))
            });
            Answer { status, revisions: revisions.collect::<Option<_>>()? }
        }
        _ => status.into(),
    })
}

/// The id by which a request names a revision.
pub fn show_id(which: Which) -> Option<String> {
    match which {
        Which::Current => None,
        Which::Null => Some("null".to_owned()),
        Which::Number(Version(micros)) => {
            Some(format!("{}.{:05}", micros / 1_000_000, micros % 1_000_000 / 10))
        }
    }
}

/// An id is `null`, or seconds with five decimals.
pub fn parse_id(text: &str) -> Option<Option<Version>> {
    match text {
        "null" => Some(None),
        text => Some(Some(Version(text.replace('.', "").parse::<u64>().ok()? * 10))),
    }
}
