//! `cairn iam`, the same identities in `cairn apply`, and `cairn cluster set`.

use crate::harness::{Scene, TestShell};
use model::DocumentKind;
use serde_json::json;
use std::time::{Duration, UNIX_EPOCH};

const WRITE_LOGS: &str = r#"{"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::logs/*"},
    {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"}]}"#;

const DENY_ALL: &str = r#"{"Statement": {"Effect": "Deny", "Principal": "*",
    "Action": "s3:*", "Resource": "arn:aws:s3:::logs*"}}"#;

const DECLARATIONS: &str = r#"
[account.acme]
policy.write-logs.file = "write-logs.json"
group.loggers.policies = ["write-logs"]
user.loki = { base_role = "member", groups = ["loggers"], limits = { requests = 500, bytes = "100MB" } }

[account.acme.role.analyst]
policies = ["AmazonS3ReadOnlyAccess"]
trust = { issuer = "https://sso.example", audience = "cairn", claims.groups = ["data"] }

[role.ops]
base_role = "operator"
trust = { issuer = "https://sso.example", audience = "cairn", claims.sub = "ann" }
"#;

const REMOVALS: &str = "
[account.acme]
policy.write-logs.absent = true
group.loggers.absent = true
user.loki.absent = true
role.analyst.absent = true
";

fn file(scene: &Scene, name: &str, text: &str) -> String {
    scene.file(name, text.as_bytes()).display().to_string()
}

fn apply(scene: &Scene, shell: &TestShell, text: &str) -> usize {
    shell.run(&format!("apply --json {}", file(scene, "store.toml", text))).lines().len()
}

#[track_caller]
fn assert_decision(shell: &TestShell, request: &str, expected: &str) {
    let output = shell.run(&format!("iam check {request}"));
    let reason = String::from_utf8(output.stdout).unwrap();
    assert!(reason.starts_with(expected), "{request}: {reason}{}", output.stderr);
    assert_eq!(output.code, Some(expected.starts_with("denied").into()));
}

#[test]
fn commands_and_declarations_make_the_same_identities() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let policy = file(&scene, "write-logs.json", WRITE_LOGS);
    shell.assert_prints("user create --help", "policies and ACLs");
    let trust = "--issuer https://sso.example --audience cairn";
    for line in [
        "account create acme",
        "user create acme:loki --role member",
        &format!("iam policy put acme:write-logs {policy}"),
        "iam group create acme:loggers --attach acme:write-logs",
        "iam user set acme:loki --join loggers",
        "iam limit acme:loki --requests 500 --transfers 3",
        "iam limit acme:loki --bytes 100MB --transfers none",
        &format!("iam role create acme:analyst {trust} --claim groups=data"),
        "iam role set acme:analyst --attach AmazonS3ReadOnlyAccess",
        &format!("iam role create ops {trust} --claim sub=ann --base-role operator"),
        "iam revoke acme:analyst --role",
    ] {
        shell.text(line);
    }
    assert_eq!(apply(&scene, &shell, DECLARATIONS), 0);
    assert_eq!(
        [REMOVALS, REMOVALS, DECLARATIONS].map(|text| apply(&scene, &shell, text)),
        [4, 0, 5]
    );

    for (request, expected) in [
        (
            "acme:loki s3:DeleteObject logs/a",
            "denied by statement 2 of policy write-logs (group loggers)",
        ),
        ("acme:loki s3:PutObject logs/a", "allowed by statement 1"),
        ("acme:loki s3:ListBucket logs", "denied because"),
        ("acme:loki iam:CreateUser user/bob", "denied because"),
        ("acme:loki sts:AssumeRole role/analyst", "denied because the trust policy"),
        ("acme:analyst --role s3:GetObject logs", "allowed"),
    ] {
        assert_decision(&shell, request, expected);
    }
    let misspelt = file(&scene, "misspelt.json", &WRITE_LOGS.replace("DeleteObject", "Delete"));
    let export =
        file(&scene, "export.json", &format!(r#"{{"good": {WRITE_LOGS}, "wrong": {{}}}}"#));
    for (line, code, words) in [
        ("policy delete acme:write-logs", 6, "write-logs"),
        (&format!("policy put acme:write-logs {misspelt}"), 2, "s3:Delete"),
        (&format!("policy import acme {export}"), 2, "acme:wrong"),
        ("policy show acme:good", 5, "acme:good"),
        ("user set acme:loki --join staff", 5, "staff"),
        ("user set acme:loki --detach write-logs", 2, "does not have"),
        ("role create acme:r", 2, "--trust-file"),
        (&format!("role create acme:r {trust} --base-role operator"), 2, "operator"),
        ("limit acme:loki --requests 0", 2, "`none`"),
        ("limit acme:loki --key OTHER --requests 1", 5, "OTHER"),
        ("revoke acme:analyst", 5, "--role"),
        ("check loki s3:GetObject logs/a", 5, "account:name"),
    ] {
        shell.run(&format!("iam {line}")).assert_error(code, &[words]);
    }
    shell.with_role("admin").run("iam group create default:g").assert_error(4, &[]);
    assert_eq!(apply(&scene, &shell, DECLARATIONS), 0);

    for version in 2..=6 {
        file(&scene, "write-logs.json", &(WRITE_LOGS.to_owned() + &" ".repeat(version)));
        assert_eq!(apply(&scene, &shell, DECLARATIONS), 1);
    }
    let shown = shell.json("iam policy show acme:write-logs");
    assert_eq!(shown["version"], 6);
    assert_eq!(shown["holders"], json!([{"kind": "group", "name": "acme:loggers"}]));
    assert_eq!(shell.run("iam role list --json").lines().len(), 2);

    file(&scene, "export.json", &format!(r#"{{"write-logs": {WRITE_LOGS}}}"#));
    shell.assert_prints(&format!("iam policy import acme {export}"), "added arn:aws:s3:::logs to");
    assert_decision(&shell, "acme:loki s3:ListBucket logs", "allowed by statement 1");

    shell.run(&format!("iam policy put acmee:p {policy}")).assert_error(5, &["no account acmee"]);
}

#[test]
fn bucket_policies_bind_every_api() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    file(&scene, "logs.json", DENY_ALL);
    apply(&scene, &shell, "[account.default.bucket]\nlogs.policy_file = 'logs.json'\nplain = {}");
    let read = "operator s3:GetObject logs/secret --protocol native";

    shell.run("cluster set --policies-bind s3").assert_error(2, &["cairn:Protocol"]);
    assert_eq!(
        shell.json("cluster set --policies-bind all"),
        json!({"policies_bind": "all", "changed": false, "buckets": []})
    );
    assert_decision(&shell, read, "denied by statement 1 of the bucket policy");
    shell.text("user create second --role operator");
    let of_another = shell.run("iam check second s3:GetObject logs/secret --protocol native");
    assert!(of_another.stderr.contains("--secret-file"));
    let misspelt = shell.run("iam check operator s3:GetObject lgos/a --account default").ok();
    assert!(misspelt.stderr.contains("has no bucket lgos"), "{}", misspelt.stderr);

    // The Deny binds the operator, who can still remove it.
    assert_eq!(apply(&scene, &shell, "account.default.bucket.logs.policy_file = false"), 1);
}

#[test]
fn commands_consider_kms_keys() {
    let scene = Scene::new();
    let (_server, shell) = TestShell::start(&scene);
    let writer = shell.with_role("writer");
    shell.text("kms create default:old");
    shell.text("kms create default:new");
    let tree = scene.path("tree");
    std::fs::create_dir(&tree).unwrap();
    for name in ["a", "b"] {
        // A recent modification time would not be trusted.
        let time = UNIX_EPOCH + Duration::from_secs(1_000_000_000);
        std::fs::write(tree.join(name), name).unwrap();
        std::fs::File::open(tree.join(name)).unwrap().set_modified(time).unwrap();
    }
    let mut before = Vec::new();
    for (user, key, uploads) in [
        (&shell, "old", 2),
        (&shell, "alias/old", 0),
        (&shell, "new", 2),
        (&writer, "old", 2),
        (&writer, "old", 1),
    ] {
        user.text(&format!(
            "object put --create-bucket -r logs {} --jobs 1 --kms-key {key}",
            tree.display()
        ));
        let after = shell.versions("logs");
        assert_eq!(after.iter().filter(|&version| !before.contains(version)).count(), uploads);
        before = after;
    }

    let client = shell.store.client(Duration::from_secs(120));
    scene.run(async {
        let (account, name) = ("default".parse().unwrap(), "logs".parse().unwrap());
        let bucket = client.show_container(&account, &name).await.unwrap();
        let stored = b"\x02{\"by_default\":true,\"kms_key_id\":\"new\"}".to_vec();
        client.put_document(&bucket, DocumentKind::Encryption, Some(stored)).await.unwrap();
    });
    let (read, write) =
        ("default:writer s3:GetObject logs/a", "default:writer s3:PutObject logs/a");
    assert_decision(&shell, read, "allowed");
    shell.text("kms disable default:old");
    assert_decision(&shell, read, "denied because KMS key default:old is disabled");
    assert_decision(&shell, write, "allowed");
    let deny = r#"{"Statement": {"Effect": "Deny", "Action": "kms:*", "Resource": "*"}}"#;
    shell.text(&format!("iam policy put default:no-keys {}", file(&scene, "deny.json", deny)));
    shell.text("iam user set default:writer --attach no-keys");
    assert_decision(&shell, read, "denied because kms:Decrypt on KMS key default:old");
    assert_decision(&shell, write, "denied because kms:GenerateDataKey on KMS key default:new");

    shell.assert_prints("object show logs a", "SSE-KMS (AES-256-GCM), key default:old\n");
    writer.assert_prints("object show logs a", "SSE-KMS (AES-256-GCM)\n");
    shell.assert_prints("bucket show logs", "encryption  SSE-KMS, key default:new\n");
    assert!(!writer.text("bucket show logs").contains("encryption"));

    let notes = shell.run("kms create default:remote --vault crop/key").ok().stderr;
    assert!(notes.contains("checked at the first upload"), "{notes}");
}
