use crate::{
    AdmittedCall, App, Bearer, Body, BoxIo, Caller, Channel, Connect, HttpHandler, HttpPool,
    LocalConnector, SHORT_READ, Secret, full_body,
};
use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use model::ErrorKind;
use proto::v1::directory_client::DirectoryClient;
use std::{
    convert::Infallible,
    io,
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::sync::Semaphore;
use tonic::{server::NamedService, service::Routes};

const ADDRESS: &str = "here:1";

/// Connects to another connector's apps only through pipes. With `None`, any connection attempt panics.
struct PipeConnector(Option<Arc<LocalConnector>>);

impl Connect for PipeConnector {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        self.0.as_ref().expect("only direct calls are expected").connect(address)
    }
}

/// A server that runs a closure for each request of a daemon. Its gRPC calls then return an *invalid* error, which
/// shows that the handler ran.
#[derive(Clone)]
struct TestServer(Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>);

impl NamedService for TestServer {
    const NAME: &str = "cairn.v1.Directory";
}

impl tower_service::Service<Request<tonic::body::Body>> for TestServer {
    type Response = Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<tonic::body::Body>) -> Self::Future {
        assert_eq!(request.extensions().get::<AdmittedCall>().unwrap().caller, Caller::Daemon);
        self.0().map(|()| Ok(proto::to_status(&model::Error::invalid("done")).into_http())).boxed()
    }
}

impl HttpHandler for TestServer {
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>> {
        assert_eq!(request.extensions().get(), Some(&Caller::Daemon));
        assert!(request.headers().contains_key(SHORT_READ));
        self.0().map(|()| Response::new(full_body(""))).boxed()
    }
}

/// Two connectors to a server whose secret consists of bytes 1: the first calls it directly, and the second uses HTTP
/// over a pipe.
fn direct_and_piped<F>(work: impl Fn() -> F + Send + Sync + 'static) -> [Arc<dyn Connect>; 2]
where
    F: Future<Output = ()> + Send + 'static,
{
    let server = TestServer(Arc::new(move || work().boxed()));
    let (key, routes) = (Secret::new([1; 32]).access_key(), Routes::new(server.clone()));
    let direct = Arc::new(LocalConnector::new(Arc::new(PipeConnector(None))));
    direct.add(ADDRESS, App::new(key, routes, Some(Arc::new(server)), Arc::new(|| Ok(())), None));
    [direct.clone(), Arc::new(PipeConnector(Some(direct)))]
}

fn bearer(secret: u8) -> Bearer {
    Bearer::from(&Secret::new([secret; 32]).access_key())
}

async fn call(connector: &Arc<dyn Connect>, bearer: Bearer) -> ErrorKind {
    let channel = Channel::for_address(connector.clone(), ADDRESS, Duration::from_secs(3)).unwrap();
    let request = tonic::Request::new(Default::default());
    let status = DirectoryClient::new(channel.with_credentials(bearer, None))
        .get_map(request)
        .await
        .unwrap_err();
    assert!(channel.has_connected());
    proto::from_status(&status).kind
}

#[tokio::test(start_paused = true)]
async fn direct_requests_are_authenticated() {
    for connector in direct_and_piped(|| async {}) {
        assert_eq!(call(&connector, bearer(1)).await, ErrorKind::Invalid);
        assert_eq!(call(&connector, bearer(2)).await, ErrorKind::Unauthenticated);
        assert_eq!(call(&connector, Bearer::default()).await, ErrorKind::Unauthenticated);
        for (secret, status) in [(1, StatusCode::OK), (2, StatusCode::UNAUTHORIZED)] {
            let pool = HttpPool::new(connector.clone(), bearer(secret));
            let request = Request::builder().header(SHORT_READ, "1").body(()).unwrap();
            assert_eq!(pool.fetch(ADDRESS, request).await.unwrap().status(), status);
        }
    }
}

/// Echoes the request body, except for the path `/refuse`, where it does not read the body.
struct EchoHandler;

impl HttpHandler for EchoHandler {
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>> {
        Box::pin(async move {
            if request.uri().path() == "/refuse" {
                return Response::new(full_body("no"));
            }
            Response::new(full_body(request.into_body().collect().await.unwrap().to_bytes()))
        })
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_continues_only_if_its_handler_reads_the_body() {
    let key = Secret::new([1; 32]).access_key();
    let app =
        App::new(key, Routes::default(), Some(Arc::new(EchoHandler)), Arc::new(|| Ok(())), None);
    let direct = Arc::new(LocalConnector::new(Arc::new(PipeConnector(None))));
    direct.add(ADDRESS, app);
    let data = vec![7; 40_000];
    for connector in [direct.clone(), Arc::new(PipeConnector(Some(direct))) as Arc<dyn Connect>] {
        for (path, expected, continues) in [("/echo", &data[..], 1), ("/refuse", b"no", 0)] {
            let calls = Arc::new(Semaphore::new(0));
            let counted = calls.clone();
            let request = Request::put(path).body(full_body(data.clone())).unwrap();
            let pool = HttpPool::new(connector.clone(), bearer(1));
            let sent = pool.upload(ADDRESS, request, Box::new(move || counted.add_permits(1)));
            let body = sent.await.unwrap().into_body().collect().await.unwrap().to_bytes();
            assert_eq!((&body[..], calls.available_permits()), (expected, continues));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_relay_passes_on_only_a_daemons_reads_of_chunks() {
    let connector = Arc::new(LocalConnector::new(Arc::new(PipeConnector(None))));
    let app = |handler: Arc<dyn HttpHandler>| {
        let key = Secret::new([1; 32]).access_key();
        App::new(key, Routes::default(), Some(handler), Arc::new(|| Ok(())), None)
    };
    connector.add(ADDRESS, app(Arc::new(EchoHandler)));
    let pool = HttpPool::new(Arc::new(PipeConnector(Some(connector.clone()))), bearer(1));
    connector.add("relay:1", app(Arc::new(crate::Relay { handler: EchoHandler, pool })));
    let chunk = "/v1/volumes/1/chunks/name";
    for (caller, method, path, status) in [
        (bearer(1), "GET", chunk, StatusCode::OK),
        (Bearer::default(), "GET", chunk, StatusCode::FORBIDDEN),
        (bearer(1), "DELETE", chunk, StatusCode::BAD_REQUEST),
        (bearer(1), "GET", "/metrics", StatusCode::BAD_REQUEST),
        (bearer(1), "GET", &crate::relay_path(ADDRESS, chunk), StatusCode::BAD_REQUEST),
    ] {
        let request = Request::builder()
            .method(method)
            .uri(crate::relay_path(ADDRESS, path))
            .body(())
            .unwrap();
        let response =
            HttpPool::new(connector.clone(), caller).fetch("relay:1", request).await.unwrap();
        assert_eq!(response.status(), status, "{method} {path}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_the_handler_makes_the_call_indeterminate() {
    let early = direct_and_piped(|| async { panic!("on purpose") });
    let late = direct_and_piped(|| tokio::task::yield_now().map(|()| panic!("on purpose")));
    for connector in early.iter().chain(&late) {
        assert_eq!(call(connector, bearer(1)).await, ErrorKind::Indeterminate);
    }
}

/// A server that holds the only permit of a semaphore for some seconds.
fn server_holding_permit(seconds: u64) -> (Arc<Semaphore>, [Arc<dyn Connect>; 2]) {
    let permits = Arc::new(Semaphore::new(1));
    let hold = move |permits: Arc<Semaphore>| async move {
        let _held = permits.acquire().await;
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    };
    (permits.clone(), direct_and_piped(move || hold(permits.clone())))
}

async fn becomes_free(permits: &Semaphore) -> bool {
    tokio::time::timeout(Duration::from_secs(2), permits.acquire()).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_timeout_or_a_dropped_call_cancels_the_handler() {
    let (permits, connectors) = server_holding_permit(3600);
    for connector in connectors {
        assert_eq!(call(&connector, bearer(1)).await, ErrorKind::Indeterminate);
        assert!(becomes_free(&permits).await);
        tokio::time::timeout(Duration::from_secs(1), call(&connector, bearer(1)))
            .await
            .unwrap_err();
        assert!(becomes_free(&permits).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_keeps_running_while_its_caller_is_not_polled() {
    let (permits, [direct, _]) = server_holding_permit(1);
    let mut called = pin!(call(&direct, bearer(1)));
    assert!(futures::poll!(&mut called).is_pending());
    assert_eq!(permits.available_permits(), 0);
    assert!(becomes_free(&permits).await);
    assert_eq!(called.await, ErrorKind::Invalid);
}

#[tokio::test(start_paused = true)]
async fn a_loop_of_direct_calls_lets_other_tasks_run() {
    let [direct, _] = direct_and_piped(|| async {});
    let other = tokio::spawn(async {});
    for _ in 0..200 {
        call(&direct, bearer(1)).await;
    }
    assert!(other.is_finished());
}
