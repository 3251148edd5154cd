use super::*;
use bytes::Bytes;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use proptest::prelude::{prop_assert_eq, proptest};
use std::{io, sync::Arc, time::Duration};
use transport::{BoxIo, Connect};

/// A server in memory. It echoes each body, with the status that the header `status` requests.
#[derive(Clone, Default)]
struct EchoServer {
    /// Connections and complete requests.
    log: Arc<Mutex<Vec<String>>>,
}

impl EchoServer {
    fn start() -> (Self, ApiClient) {
        let endpoint = EndpointConfig { url: "http://localhost/v1/".into(), ..Default::default() };
        let server = Self::default();
        (server.clone(), ApiClient::new(&endpoint, Arc::new(server), Arc::new(|| 0)).unwrap())
    }

    async fn echo(self, request: Request<Incoming>) -> hyper::Result<Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        self.log.lock().push(head.uri.to_string());
        let status = head.headers.get("status").map_or("200", |text| text.to_str().unwrap());
        if status == "never" {
            std::future::pending::<()>().await;
        }
        let mut response = Response::builder().status(status).body(Full::new(body)).unwrap();
        response.headers_mut().extend(head.headers);
        Ok(response)
    }
}

impl Connect for EchoServer {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        self.log.lock().push(address.to_owned());
        let ((near, far), server) = (tokio::io::duplex(4096), self.clone());
        let service = service_fn(move |request| server.clone().echo(request));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(far), service));
        FutureExt::boxed(std::future::ready(Ok(Box::new(near) as BoxIo)))
    }
}

fn put() -> ApiRequest {
    ApiRequest::object(Method::PUT, "b", "k")
}

#[tokio::test(start_paused = true)]
async fn names_are_escaped_and_connections_are_reused_until_they_close() {
    let (server, client) = EchoServer::start();
    let odd = ApiRequest::object(Method::PUT, "b", "/../ü +?").query("z", "&").query("a", "");
    let large = Bytes::from(vec![7; 600_000]);
    let response = client.send(odd.bytes(large.clone())).await.unwrap();
    assert_eq!(response.collect(large.len()).await.unwrap(), large);
    client.send(put().header("connection", "close")).await.unwrap();
    let response = client.send(put().bytes("abc")).await.unwrap();
    assert_eq!(response.collect(2).await.unwrap_err().kind, ApiErrorKind::Malformed);
    let odd = "/v1/b//../%C3%BC%20%2B%3F?a=&z=%26";
    assert_eq!(*server.log.lock(), ["localhost:80", odd, "/v1/b/k", "localhost:80", "/v1/b/k"]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_fails_at_its_end_never_arrives_whole() {
    let (server, client) = EchoServer::start();
    let data = || Ok(Bytes::from("ab"));
    let corrupt = vec![data(), data(), Err(io::Error::other("wrong hash"))];
    for items in [corrupt, vec![data()], vec![data(), data(), data()]] {
        let sent = client.send(put().stream(4, StreamExt::boxed(stream::iter(items)))).await;
        assert_eq!(sent.unwrap_err().kind, ApiErrorKind::Body);
    }
    assert_eq!(*server.log.lock(), ["localhost:80"; 3]);
}

#[tokio::test(start_paused = true)]
async fn only_a_request_without_progress_times_out() {
    let (_, client) = EchoServer::start();
    let byte = |_| tokio::time::sleep(Duration::from_secs(50)).map(|()| Ok(Bytes::from("x")));
    client.send(put().stream(99, StreamExt::boxed(stream::iter(0..99).then(byte)))).await.unwrap();
    let error = client.send(put().header("status", "never")).await.unwrap_err();
    assert!(error.kind == ApiErrorKind::Interrupted && error.is_transient());
}

#[tokio::test(start_paused = true)]
async fn errors_are_read_from_any_status_and_quote_no_token() {
    let (_, client) = EchoServer::start();
    let xml = "<Error><Code>C</Code><Message>a\nsecret.</Message><Region>eu</Region></Error>";
    let request = |status| put().header("status", status).document(xml);
    let error = client.send(request("301")).await.unwrap_err();
    assert!(error.to_string().starts_with("the server returned 301 C: a secret; redirects"));
    assert_eq!((error.header("x-amz-bucket-region"), error.is_transient()), (Some("eu"), false));
    assert_eq!(client.send(request("200")).await.unwrap().xml().await.unwrap_err().code, "C");
    let token = Some("secret".to_owned());
    let client = client.with_key(crate::ProviderKey { key_id: "i".into(), key: "k".into(), token });
    let error = client.send(request("403")).await.unwrap_err();
    assert_eq!(error.to_string(), "the server returned 403 C");
}

#[test]
fn urls_are_checked() {
    let is_valid = |url: &str, allow_http| {
        EndpointConfig { url: url.into(), ca_file: None, allow_http }.check().is_ok()
    };
    assert!(is_valid("https://a.example:9/v1", false) && is_valid("http://[::1]:9", false));
    assert!(is_valid("http://a.example", true) && !is_valid("http://a.example", false));
    for url in ["", "a:9", "ftp://a", "https://u:p@a", "https://a:99999", "https://a/?x"] {
        assert!(!is_valid(url, true), "{url}");
    }
}

const LAST: &str = "<IsTruncated>false</IsTruncated>";

fn entry(element: &str, key: &str) -> String {
    format!(
        "<{element}><Key>{key}</Key><VersionId>v</VersionId><IsLatest>false</IsLatest><Size>3</Size>\
         <LastModified>1970-01-01T00:00:01.25Z</LastModified><ETag>&#34;e&#34;</ETag></{element}>"
    )
}

fn page(elements: &[&str]) -> ApiResult<ListPage> {
    parse_listing(
        format!("<ListVersionsResult>{}</ListVersionsResult>", elements.concat()).as_ref(),
    )
}

#[test]
fn versions_and_markers_keep_their_order() {
    let (version, marker) = (entry("Version", "a+b%2B"), entry("DeleteMarker", "a+b%2B"));
    let end = "<IsTruncated>true</IsTruncated><NextKeyMarker>a%5B</NextKeyMarker>\
               <NextVersionIdMarker>+</NextVersionIdMarker><EncodingType>url</EncodingType>";
    let ListPage { entries, next } = page(&[&version, &marker, &version, end]).unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(|entry| entry.is_marker)), [false, true, false]);
    let ListEntry { key, modified_micros, etag, .. } = &entries[0];
    assert_eq!((&**key, *modified_micros, &**etag), ("a b+", 1_250_000, "e"));
    assert_eq!(next, Some(ListMarker { key: "a[".into(), version: "+".into() }));
    assert_eq!(page(&[&version, LAST]).unwrap().entries[0].key, "a+b%2B");
}

#[test]
fn a_page_is_sorted_and_its_marker_fits_its_last_name() {
    for (last, marker, expected) in [
        ("a%253A%2B", "a%3A+", "a%3A+"),
        ("a%253A%2B", "a%253A%2B", "a%3A+"),
        ("a%25FF", "a%FF", "a%FF"),
        ("a%25", "a%25%5Bcache%5D", "a%[cache]"),
    ] {
        let end = format!(
            "<IsTruncated>true</IsTruncated><NextKeyMarker>{marker}</NextKeyMarker><EncodingType>url</EncodingType>"
        );
        let page = page(&[&entry("Version", "z"), &entry("Version", last), &end]).unwrap();
        assert_eq!(page.entries[1].key, "z");
        assert_eq!(page.next.unwrap().key, expected);
    }
}

#[test]
fn a_doubtful_listing_is_rejected() {
    let a = entry("Version", "a");
    for (outcome, words) in [
        (page(&[&a]), "<IsTruncated>"),
        (page(&[&a, "<IsTruncated>true</IsTruncated>"]), "no marker"),
        (page(&[&a.replace("Size", "Other"), LAST]), "<Size>"),
        (page(&[&a.replace("1970", "soon"), LAST]), "<LastModified>"),
        (parse_listing(format!("<ListVersionsResult>{LAST}{a}").as_ref()), "ends unexpectedly"),
    ] {
        let error = outcome.unwrap_err();
        assert!(error.kind == ApiErrorKind::Malformed && error.message.contains(words), "{error}");
    }
}

proptest! {
    #[test]
    fn any_escaped_name_is_read_back(name in ".{1,40}") {
        let listed = entry("Contents", &s3::query::escape(&name));
        let page = page(&["<EncodingType>url</EncodingType>", &listed, LAST]).unwrap();
        prop_assert_eq!(&page.entries[0].key, &name);
    }
}
