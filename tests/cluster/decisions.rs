//! The decision for every action, at every API and for every base role, is the recorded one.
//!
//! `CAIRN_TEST_UPDATE_DECISIONS=1 tests/run cluster decisions::` renews `decisions.txt`. Review its difference: each
//! new `+` is a new right.

use crate::harness::{Scene, TestShell};
use client::{Client, admin::AccessQuestion};
use model::{Action, IdentityName, Protocol, action::Service};
use std::time::Duration;

const RECORD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/cluster/decisions.txt");

const HEAD: &str = "\
# An action in the account `acme`, and its decisions in S3, Swift, the console and the native API: + allowed, - denied,
# ! an invalid question. The users of each group: an operator, a reseller, an admin, a writer, a reader, a member, a
# member whose policy allows everything, and an admin of another account.
";

const USERS: [(&str, &str); 8] = [
    ("ops", "operator"),
    ("seller", "reseller"),
    ("acme:admin", "admin"),
    ("acme:writer", "writer"),
    ("acme:reader", "reader"),
    ("acme:member", "member"),
    ("acme:allowed", "member"),
    ("other:admin", "admin"),
];

const ALLOW_ALL: &str = r#"{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}"#;

async fn decision(client: &Client, action: Action, protocol: Protocol, user: &str) -> char {
    let principal = IdentityName::of_user(&user.parse().unwrap());
    let mut question = AccessQuestion::new(principal, action.name());
    let may_have_bucket = action.is_of(Service::S3) || action.is_of(Service::Cairn);
    question.resource = may_have_bucket.then(|| "logs/a".to_owned());
    question.account = Some("acme".parse().unwrap());
    question.protocol = protocol;
    match client.iam().check(question).await {
        Ok(answer) if answer.allowed => '+',
        Ok(_) => '-',
        Err(error) if error.kind() == model::ErrorKind::Invalid => '!',
        Err(error) => panic!("{action} for {user}: {error}"),
    }
}

async fn row(client: &Client, action: Action) -> String {
    let mut row = format!("{:48}", action.name());
    for protocol in [Protocol::S3, Protocol::Swift, Protocol::Console, Protocol::Native] {
        let decisions = USERS.map(|(user, _)| decision(client, action, protocol, user));
        row.push(' ');
        row.extend(futures::future::join_all(decisions).await);
    }
    row + "\n"
}

#[test]
fn every_action_is_decided_as_recorded() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let policy = scene.file("all.json", ALLOW_ALL.as_bytes());
    shell.text("account create acme");
    shell.text("account create other");
    for (user, role) in USERS {
        shell.text(&format!("user create {user} --role {role}"));
    }
    shell.text(&format!("iam policy put acme:all {}", policy.display()));
    shell.text("iam user set acme:allowed --attach acme:all");
    shell.text("container create logs --account acme");

    let client = shell.store.client(Duration::from_secs(60));
    let mut actions = Vec::from_iter(Action::all());
    actions.sort();
    let rows = actions.into_iter().map(|action| scene.run(row(&client, action)));
    let text = HEAD.to_owned() + &String::from_iter(rows);
    if std::env::var_os("CAIRN_TEST_UPDATE_DECISIONS").is_some() {
        std::fs::write(RECORD, &text).unwrap();
    }
    let recorded = std::fs::read_to_string(RECORD).unwrap();
    for (line, expected) in text.lines().zip(recorded.lines()) {
        assert_eq!(line, expected);
    }
    assert_eq!(text.lines().count(), recorded.lines().count());
}
