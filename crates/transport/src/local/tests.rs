use crate::{
    Admitted, App, Bearer, Body, BoxIo, Caller, Channel, Connect, HttpHandler, HttpPool,
    LocalConnector, SHORT_READ, Secret, full_body,
};
use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response, StatusCode};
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

/// Reaches another connector's apps through pipes alone, or nothing.
struct Pipes(Option<Arc<LocalConnector>>);

impl Connect for Pipes {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        self.0.as_ref().expect("only the app is asked").connect(address)
    }
}

/// Does some work for a daemon, and answers *invalid*.
#[derive(Clone)]
struct Server(Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>);

impl NamedService for Server {
    const NAME: &str = "cairn.v1.Directory";
}

impl tower_service::Service<Request<tonic::body::Body>> for Server {
    type Response = Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<tonic::body::Body>) -> Self::Future {
        assert_eq!(request.extensions().get::<Admitted>().unwrap().caller, Caller::Daemon);
        self.0().map(|()| Ok(proto::to_status(&model::Error::invalid("done")).into_http())).boxed()
    }
}

impl HttpHandler for Server {
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>> {
        assert_eq!(request.extensions().get(), Some(&Caller::Daemon));
        assert!(request.headers().contains_key(SHORT_READ));
        self.0().map(|()| Response::new(full_body(""))).boxed()
    }
}

/// The direct way to a server with the secret 1, and the way through HTTP.
fn both_ways<F>(work: impl Fn() -> F + Send + Sync + 'static) -> [Arc<dyn Connect>; 2]
where
    F: Future<Output = ()> + Send + 'static,
{
    let server = Server(Arc::new(move || work().boxed()));
    let (key, routes) = (Secret::new([1; 32]).access_key(), Routes::new(server.clone()));
    let direct = Arc::new(LocalConnector::new(Arc::new(Pipes(None))));
    direct.add(ADDRESS, App::new(key, routes, Some(Arc::new(server)), Arc::new(|| Ok(())), None));
    [direct.clone(), Arc::new(Pipes(Some(direct)))]
}

fn bearer(secret: u8) -> Bearer {
    Bearer::from(&Secret::new([secret; 32]).access_key())
}

async fn call(way: &Arc<dyn Connect>, bearer: Bearer) -> ErrorKind {
    let channel = Channel::to(way.clone(), ADDRESS, Duration::from_secs(3)).unwrap();
    let request = tonic::Request::new(Default::default());
    let status =
        DirectoryClient::new(channel.shows(bearer, None)).get_map(request).await.unwrap_err();
    assert!(channel.has_connected());
    proto::from_status(&status).kind
}

#[tokio::test(start_paused = true)]
async fn direct_requests_pass_the_gate() {
    for way in both_ways(|| async {}) {
        assert_eq!(call(&way, bearer(1)).await, ErrorKind::Invalid);
        assert_eq!(call(&way, bearer(2)).await, ErrorKind::Unauthenticated);
        assert_eq!(call(&way, Bearer::default()).await, ErrorKind::Unauthenticated);
        for (secret, status) in [(1, StatusCode::OK), (2, StatusCode::UNAUTHORIZED)] {
            let pool = HttpPool::new(way.clone(), bearer(secret));
            assert_eq!(pool.fetch(ADDRESS, Request::new(())).await.unwrap().status(), status);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_the_handler_makes_the_call_indeterminate() {
    let early = both_ways(|| async { panic!("on purpose") });
    let late = both_ways(|| tokio::task::yield_now().map(|()| panic!("on purpose")));
    for way in early.iter().chain(&late) {
        assert_eq!(call(way, bearer(1)).await, ErrorKind::Indeterminate);
    }
}

/// A server that holds the only permit of a semaphore for some seconds.
fn holding(seconds: u64) -> (Arc<Semaphore>, [Arc<dyn Connect>; 2]) {
    let permits = Arc::new(Semaphore::new(1));
    let hold = move |permits: Arc<Semaphore>| async move {
        let _held = permits.acquire().await;
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    };
    (permits.clone(), both_ways(move || hold(permits.clone())))
}

async fn becomes_free(permits: &Semaphore) -> bool {
    tokio::time::timeout(Duration::from_secs(2), permits.acquire()).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn the_deadline_and_a_dropped_call_end_the_handler() {
    let (permits, ways) = holding(3600);
    for way in ways {
        assert_eq!(call(&way, bearer(1)).await, ErrorKind::Indeterminate);
        assert!(becomes_free(&permits).await);
        tokio::time::timeout(Duration::from_secs(1), call(&way, bearer(1))).await.unwrap_err();
        assert!(becomes_free(&permits).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_goes_on_while_its_caller_is_not_polled() {
    let (permits, [direct, _]) = holding(1);
    let mut called = pin!(call(&direct, bearer(1)));
    assert!(futures::poll!(&mut called).is_pending());
    assert_eq!(permits.available_permits(), 0);
    assert!(becomes_free(&permits).await);
    assert_eq!(called.await, ErrorKind::Invalid);
}

#[tokio::test(start_paused = true)]
async fn a_loop_of_direct_calls_lets_other_tasks_run() {
    let [direct, _] = both_ways(|| async {});
    let other = tokio::spawn(async {});
    for _ in 0..200 {
        call(&direct, bearer(1)).await;
    }
    assert!(other.is_finished());
}
