//! The transaction ID of a response appears in the logs of all servers that handled the request.

use super::TestGateway;
use crate::harness::{CHUNKED_BYTES, Scene};

#[test]
fn servers_log_the_transaction_id_of_the_response() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &["--log", "info,transport=debug"]);
    let response = gateway.send("PUT", "c/o", "x-trans-id-extra: web-1\r\n", &[7; CHUNKED_BYTES]);
    assert_eq!(response.status, 201);
    let transaction = response.header("x-trans-id").unwrap();
    assert!(transaction.ends_with("-web-1"), "{transaction}");
    let log = gateway.server.log();
    let trace = format!("trace={transaction}}}");
    for part in ["Metadata/StoreObject", "/chunks/"] {
        assert!(log.lines().any(|line| line.contains(&trace) && line.contains(part)), "{part}");
    }
}
