//! The id of a transaction, which a client is told, in the logs of all servers.

use super::Front;
use crate::harness::Scene;

#[test]
fn servers_log_the_transaction_that_a_client_is_told() {
    let scene = Scene::new();
    let front = Front::start(&scene, &["--log", "info,transport=debug"]);
    let reply = front.ask("PUT", "c/o", "x-trans-id-extra: web-1\r\n", &[7; 20_000]);
    assert_eq!(reply.status, 201);
    let transaction = reply.header("x-trans-id").unwrap();
    assert!(transaction.ends_with("-web-1"), "{transaction}");
    let log = front.server.log();
    let trace = format!("trace={transaction}}}");
    for part in ["Metadata/StoreObject", "/chunks/"] {
        assert!(log.lines().any(|line| line.contains(&trace) && line.contains(part)), "{part}");
    }
}
