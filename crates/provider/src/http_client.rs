//! HTTP to a provider.

use crate::{Error, Kind, settings::is_safe};
use bytes::Bytes;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, Limited, combinators::UnsyncBoxBody};
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use std::{io, ops::Range, sync::Arc, time::Duration};
use tokio::time::timeout;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto::ring};

/// The longest wait for a connection, and for the next bytes of an answer.
const STALL: Duration = Duration::from_secs(10);

/// Providers close idle connections after 20 s.
const IDLE: Duration = Duration::from_secs(15);

/// No listing of a thousand files is longer.
const MAX_DOCUMENT_BYTES: usize = 8 << 20;

/// The body of a request.
pub type Body = UnsyncBoxBody<Bytes, io::Error>;

pub(crate) fn body(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// The bytes of a file as they come.
pub struct Download(Incoming);

impl Download {
    /// Of an answer to a GET, which must have the range that was asked for.
    pub(crate) fn of(
        answer: Response<Incoming>,
        range: Option<&Range<u64>>,
    ) -> Result<Self, Error> {
        if range.is_some_and(|it| it.start > 0) && answer.status() != StatusCode::PARTIAL_CONTENT {
            return Err(Error::new(Kind::Other, "the provider ignores ranges"));
        }
        Ok(Self(answer.into_body()))
    }

    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// The connection broke or stands still.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        match timeout(STALL, self.0.frame())
            .await
            .map_err(|_| Error::passing("the provider stopped sending"))?
        {
            Some(frame) => Ok(Some(frame.map_err(broken)?.into_data().unwrap_or_default())),
            None => Ok(None),
        }
    }

    pub(crate) async fn document(self) -> Result<Bytes, Error> {
        document(self.0).await
    }
}

pub(crate) struct Wire {
    client: Client<HttpsConnector<HttpConnector>, Body>,
    /// Finds the provider's code in the body of a refusal.
    code_of: fn(&[u8]) -> Option<String>,
}

impl Wire {
    /// Trusts the authorities that the system trusts, or that `SSL_CERT_FILE` names.
    #[expect(
        deprecated,
        reason = "no key exchange against quantum computers, but it builds without cmake"
    )]
    pub(crate) fn new(code_of: fn(&[u8]) -> Option<String>) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions();
        let tls = tls.map_err(broken)?.with_root_certificates(roots).with_no_client_auth();
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(STALL));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .build(connector);
        Ok(Self { client, code_of })
    }

    /// Answers only successes.
    pub(crate) async fn send(
        &self,
        request: http::Result<Request<Body>>,
    ) -> Result<Response<Incoming>, Error> {
        let request = request.ok().filter(|it| is_safe(it.uri()));
        let unfit = || {
            Error::new(
                Kind::Other,
                "the key, or an address that the provider named, is not fit for a request",
            )
        };
        let answer = self.client.request(request.ok_or_else(unfit)?).await.map_err(broken)?;
        if answer.status().is_success() {
            return Ok(answer);
        }
        let (status, after) = (answer.status(), number(&answer, header::RETRY_AFTER).unwrap_or(0));
        let code = (self.code_of)(&document(answer.into_body()).await.unwrap_or_default());
        Err(Error::of(status, &code.unwrap_or_default(), Duration::from_secs(after.min(3600))))
    }
}

pub(crate) async fn document(body: Incoming) -> Result<Bytes, Error> {
    let collected = Limited::new(body, MAX_DOCUMENT_BYTES).collect().await;
    Ok(collected
        .map_err(|error| Error::passing(format!("the provider's answer broke off: {error}")))?
        .to_bytes())
}

pub(crate) fn length(answer: &Response<Incoming>) -> Result<u64, Error> {
    number(answer, header::CONTENT_LENGTH).ok_or_else(not_understood)
}

fn number(answer: &Response<Incoming>, name: header::HeaderName) -> Option<u64> {
    answer.headers().get(name)?.to_str().ok()?.parse().ok()
}

pub(crate) fn range_header(range: &Range<u64>) -> String {
    format!("bytes={}-{}", range.start, range.end.saturating_sub(1))
}

pub(crate) fn not_understood() -> Error {
    Error::passing("the provider's answer is not understood")
}

fn broken(error: impl std::error::Error) -> Error {
    let cause = std::iter::successors(error.source(), |it| it.source()).last();
    Error::passing(format!("no answer from the provider: {}", cause.unwrap_or(&error)))
}
