//! `cairn top` and `cairn trace`: who may see what, and gateways that report to different nodes.

use crate::harness::{
    CliOutput, Daemon, DaemonId, Scene, Store, TestCluster, TestShell, eventually, get,
};
use model::activity::{Activity, TraceFilter};
use operator::ClientExt;
use std::{
    io::{BufRead, BufReader},
    process::Child,
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(30);

const DENY: &str = r#"{"Version": "2012-10-17", "Statement":
    {"Effect": "Deny", "Action": ["cairn:GetActivity", "cairn:GetTrace"], "Resource": "*"}}"#;

fn top(store: &Store) -> Activity {
    let mut output = store.cli(&["top", "--window", "1m", "--json"]).json();
    serde_json::from_value(output["activity"].take()).unwrap()
}

/// Returns once the command has announced that the trace runs.
fn start_trace(store: &Store, flags: &str) -> Child {
    let arguments: Vec<_> = ["trace"].into_iter().chain(flags.split(' ')).collect();
    let mut child = store.spawn(&arguments);
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("tracing") || line.contains("\"started\"")));
    drop(lines);
    child
}

/// A gateway, and the address of its S3 API.
fn start_gateway(scene: &Scene, name: &str, meta: &str) -> (Daemon, String) {
    let address = scene.free_address();
    let line = format!(
        "gateway --listen none --admin-listen 127.0.0.1:0 --s3-listen {address} --meta {meta} --secret {}",
        scene.path("secret").display()
    );
    let mut daemon = scene.daemon(name, &line.split(' ').map(str::to_owned).collect::<Vec<_>>());
    daemon.ready();
    (daemon, address)
}

#[test]
fn an_admin_sees_one_account_until_a_policy_or_a_suspension_forbids_it() {
    let scene = Scene::new();
    let (_server, operator) = TestShell::start(&scene);
    operator.text("account create other");
    operator.text("bucket create theirs -a other");
    operator.text("bucket create ours");
    let admin = operator.with_role("admin");
    let writer = operator.with_role("writer");

    let trace = start_trace(&admin.store, "--prefix cat --count 1 --json");
    operator.put("-a other theirs cat", "hidden");
    writer.put("ours cat", "shown");
    let record = CliOutput::finish(trace).json();
    assert_eq!(
        [&record["bucket"], &record["user"], &record["server"]],
        ["ours", "default:writer", ""]
    );
    let own = top(&admin.store);
    assert_eq!(own.tables.total.received_bytes, 5);
    assert!(own.gateways.is_empty() && !format!("{own:?}").contains("theirs"), "{own:?}");
    operator.assert_prints("top --window 1m", "theirs");
    operator.run("top --window 2m").assert_error(2, &["--window"]);

    for command in ["top", "trace"] {
        admin.run(&format!("{command} --account other")).assert_error(4, &[]);
        writer.run(command).assert_error(4, &[]);
    }
    let trace = start_trace(&admin.store, "--errors");
    operator.text("user set default:admin --disable");
    CliOutput::finish(trace).assert_error_with_notes(4, &[]);
    operator.text("user set default:admin --enable");
    admin.text("top");

    let policy = scene.file("deny.json", DENY.as_bytes());
    operator.text(&format!("iam policy put default:blind {}", policy.display()));
    operator.text("iam user set default:admin --attach default:blind");
    eventually("the Deny applies", TIMEOUT, || (admin.run("top").code == Some(4)).then_some(()));
    admin.run("trace").assert_error(4, &["cairn:GetTrace"]);
}

#[test]
fn a_trace_reaches_gateways_that_report_to_different_nodes() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[3]);
    cluster.store.cli(&["bucket", "create", "photos"]).ok();
    let api = cluster.store.client(TIMEOUT).cluster();
    let nodes = scene.run(api.map()).unwrap().nodes.clone();
    let first_node = DaemonId::Meta(cluster.meta_at(&nodes[0].address));
    let filter = TraceFilter { bucket: "photos".into(), ..Default::default() };
    let mut interrupted = api.trace(filter);
    scene.run(interrupted.next_batch()).unwrap();

    // A gateway stays with the first node of the map that responds.
    cluster.stop(first_node);
    let (_early_gateway, early) = start_gateway(&scene, "early", &nodes[1].address);
    get(&early, "/photos/first");
    let partial = eventually("the gateway has reported", TIMEOUT, || {
        let activity = scene.run(api.activity(None, 60, false)).ok()?;
        (!activity.gateways.is_empty()).then_some(activity)
    });
    assert!(partial.missing_nodes.contains(&nodes[0].address) && !partial.is_complete());
    cluster.restart(&[first_node]);
    cluster.store.wait_until_healthy();
    let batch = scene.run(interrupted.next_batch()).unwrap();
    assert!(batch.missing_nodes.contains(&nodes[0].address), "the restart ended a watch");
    let (_late_gateway, late) = start_gateway(&scene, "late", &nodes[1].address);

    let trace = start_trace(&cluster.store, "--prefix cat --status 4xx --count 2");
    let json_trace = start_trace(&cluster.store, "--prefix cat --count 2 --json");
    get(&early, "/photos/dog");
    get(&early, "/photos/cat%0A%1B%5B2J");
    get(&late, "/photos/cat.jpg?AWSAccessKeyId=UNKNOWN&Expires=9000000000&Signature=hush");
    for trace in [trace, json_trace] {
        let text = String::from_utf8(CliOutput::finish(trace).ok().stdout).unwrap();
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(text.contains("cat\\n") && text.contains("cat.jpg"), "{text}");
        assert!(["\x1b", "hush", "UNKNOWN"].iter().all(|word| !text.contains(word)), "{text}");
    }
    assert_eq!(top(&cluster.store).gateways.len(), 2);
}
