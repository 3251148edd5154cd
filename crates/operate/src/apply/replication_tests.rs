use super::{
    observed::ObservedState,
    tests::{assert_rejected, bucket, logs, plan, store},
};
use model::{Peer, ReplicationStatus};

const RULE: &str = "replication.to = 'b'";
const REPLICA: &str = "replica.user = 's3-admin'";

fn store_with(objects: u64) -> ObservedState {
    store(|container| container.objects = objects)
}

fn steps(fields: &str, state: &ObservedState) -> String {
    plan(bucket(fields), state).unwrap().join("\n").replace("~ bucket default/logs: ", "")
}

#[test]
fn invalid_fields_are_rejected() {
    for (fields, expected) in [
        ("replication = true", "a table such as"),
        ("replication.to = 'https://b.example'", "not a URL"),
        ("replication.to = 'b/logs/2026'", "cannot replicate to b/logs/2026"),
        ("replication.to = '/logs'", "cannot replicate to /logs"),
        ("replication = { to = 'b', prefix = 'a/' }", "unknown field `prefix`"),
        ("replication = { to = 'b', prefixes = [] }", "leave the field out"),
        ("replica = false", "cairn replication promote"),
        ("replica.user = 'u'\nversioning = true", "either `replica` or `versioning`"),
    ] {
        assert_rejected(bucket(fields), expected);
    }
    assert_rejected(plan(bucket("replica.user = 'nobody'"), &store_with(0)), "default:nobody");
}

#[test]
fn leaving_a_target_needs_a_confirmation() {
    let mut state = store_with(1);
    assert_eq!(steps(RULE, &state), "replication to b/logs");
    assert_eq!(steps("replication = false", &state), "");
    let declared = bucket(RULE).unwrap().buckets.remove(0);
    let rule = declared.replication.flatten().unwrap();
    let mut status = ReplicationStatus::new(declared.account, declared.name, rule);
    status.peer = Some(Peer::named(b"b"));
    logs(&mut state).replication = Some(status);
    assert_eq!(steps("replication.to = 'b/logs'", &state), "");
    assert!(steps("replication = { to = 'b', keep_deleted = true }", &state).ends_with("rule"));
    for fields in ["replication.to = 'c'", "replication = false"] {
        assert!(steps(fields, &state).ends_with("needs --confirm logs)"), "{fields}");
    }
    let keeping =
        bucket("replication = { to = 'b', keep_deleted = true }").unwrap().buckets.remove(0);
    logs(&mut state).replication.as_mut().unwrap().rule = keeping.replication.flatten().unwrap();
    assert!(steps(RULE, &state).ends_with("needs --confirm logs)"));
}

#[test]
fn declarations_reverse_neither_a_failover_nor_a_failback() {
    let mut state = store_with(1);
    assert_rejected(plan(bucket(REPLICA), &state), "as after a failover");
    assert!(steps(REPLICA, &store_with(0)).ends_with("needs --confirm logs)"));
    logs(&mut state).replica = Some("default:s3-admin".parse().unwrap());
    assert_eq!(steps(REPLICA, &state), "");
    assert_rejected(plan(bucket(RULE), &state), "is a replica");
    state.buckets.clear();
    assert!(steps(REPLICA, &state).ends_with("replica, written by default:s3-admin"));
}
