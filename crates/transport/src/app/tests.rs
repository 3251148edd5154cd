use super::*;
use crate::{Bearer, Connect, HttpPool, ProbeSize, TcpConnector, full_body};

/// The status of a request that was authenticated: the app stores no chunks.
const SERVED: u16 = 404;

/// The statuses for the former key without and with TLS, and then for both keys without and with TLS.
async fn statuses(older_callers: &OlderCallers) -> [u16; 4] {
    let secret = Secret::new([1; 32]);
    let key = secret.access_key();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let app = App::new(key.clone(), Default::default(), None, Arc::new(|| Ok(())), None);
    let app = app.with_tls(&secret, older_callers.clone()).unwrap();
    let serving = tokio::spawn(crate::serve(listener, app, std::future::pending(), Duration::ZERO));
    let former = Bearer::default();
    former.set(&key.reveal_former());
    let connectors: [Arc<dyn Connect>; 2] = [Arc::new(TcpConnector), secret.connector()];
    let mut statuses = Vec::new();
    for bearer in [former, Bearer::from(&key)] {
        for connector in &connectors {
            let pool = HttpPool::new(connector.clone(), &bearer);
            let probe = pool.probe(&address, ProbeSize::Small).await.unwrap();
            assert_eq!(probe.requires_tls, !older_callers.are_admitted());
            let request = Request::get("/chunk").body(full_body("")).unwrap();
            statuses.push(pool.send(&address, request).await.unwrap().status().as_u16());
        }
    }
    serving.abort();
    statuses.try_into().unwrap()
}

#[tokio::test]
async fn older_callers_are_served_only_until_the_upgrade() {
    let callers = OlderCallers::default();
    assert_eq!(statuses(&callers).await, [503, 503, 401, SERVED]);
    callers.follow(false);
    assert_eq!(statuses(&callers).await, [SERVED, SERVED, 401, SERVED]);
    assert_eq!(callers.daemon_within(Duration::MAX), Some([127, 0, 0, 1].into()));
    callers.follow(true);
    callers.follow(false);
    assert_eq!(statuses(&callers).await, [401, 401, 401, SERVED]);
}

#[tokio::test]
async fn required_tls_binds_older_callers_before_the_upgrade() {
    let callers = OlderCallers::new(true);
    callers.follow(false);
    assert_eq!(statuses(&callers).await, [401, SERVED, 401, SERVED]);
}
