use super::*;
use serde_json::{Value, json};
use std::{fs, io::Read, net::IpAddr};

fn open(logs_reads: bool) -> (tempfile::TempDir, PathBuf, AuditLog) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("audit.jsonl");
    let log = AuditLog::open(&path, "host/server", logs_reads).unwrap();
    (directory, path, log)
}

fn event(action: &str, outcome: Outcome) -> Event<'_> {
    Event { kind: Kind::of(action), outcome, api: "s3", action, ..Event::default() }
}

fn field(path: &Path, name: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str::<Value>(line).unwrap()[name].take();
    fs::read_to_string(path).unwrap().lines().map(parse).collect()
}

#[test]
fn actions_have_kinds() {
    for (kind, actions) in [
        (Kind::Read, "s3:GetBucketPolicy iam:ListUsers sts:GetCallerIdentity kms:Decrypt"),
        (Kind::Change, "s3:PutObject s3:CreateBucket cairn:SomethingNew"),
        (Kind::Deletion, "s3:DeleteObjectVersion s3:DeleteBucket cairn:PurgeContainer"),
        (Kind::Rights, "s3:DeleteBucketPolicy s3:PutObjectAcl iam:TagRole cairn:PutUser"),
        (Kind::Login, "cairn:Login sts:GetSessionToken sts:AssumeRoleWithWebIdentity"),
    ] {
        actions.split(' ').for_each(|action| assert_eq!(Kind::of(action), kind, "{action}"));
    }
}

#[test]
fn reads_are_logged_only_if_denied_or_requested() {
    for (logs_reads, expected) in [(false, &["denied"][..]), (true, &["ok", "denied"])] {
        let (_directory, path, log) = open(logs_reads);
        log.record(&event("s3:GetObject", Outcome::Ok));
        log.record(&event("s3:GetObject", Outcome::Denied));
        log.flush();
        assert_eq!(field(&path, "result"), expected);
    }
}

#[test]
fn a_name_cannot_forge_a_line_or_a_field() {
    let (_directory, path, log) = open(false);
    let (hostile, long) = ("\",\"result\":\"x\"}\n\\\u{1b}\u{9b}\u{202e}é", "€".repeat(9000));
    for object in [hostile, &long] {
        log.record(&Event { object: Some(object), ..event("s3:PutObject", Outcome::Ok) });
    }
    log.flush();
    assert_eq!(field(&path, "object"), [hostile, &long[..2046]]);
    assert!(!fs::read_to_string(&path).unwrap().contains(['\u{1b}', '\u{9b}', '\u{202e}']));
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_rejections_is_counted_by_source() {
    let (_directory, path, log) = open(false);
    for n in 0..1000 {
        let source = Some(IpAddr::from([10, 0, 0, (n % 200) as u8]));
        log.record(&Event { source, ..event("s3:GetObject", Outcome::Denied) });
    }
    tokio::time::sleep(2 * rejections::PERIOD).await;
    log.record(&event("s3:GetObject", Outcome::Denied));
    log.flush();
    let counts = field(&path, "count");
    assert_eq!(counts.iter().map(|count| count.as_u64().unwrap_or(1)).sum::<u64>(), 1001);
    assert_eq!((counts.len(), counts.last()), (100 + 101 + 1, Some(&json!(null))));
}

#[tokio::test(start_paused = true)]
async fn a_flood_leaves_other_accounts_their_lines() {
    let (_directory, path, log) = open(false);
    let [noisy, quiet] = ["a:noisy", "b:quiet"].map(|name| name.parse().unwrap());
    for _ in 0..1000 {
        log.record(&Event { user: Some(&noisy), ..event("s3:DeleteObject", Outcome::Denied) });
        log.record(&Event { user: Some(&quiet), ..event("cairn:Login", Outcome::Denied) });
    }
    log.record(&Event { user: Some(&quiet), ..event("s3:GetObject", Outcome::Denied) });
    log.flush();
    let actions = field(&path, "action");
    assert_eq!(actions.len(), 100 + 100 + 1 + 1);
    assert!(actions.contains(&json!("s3:GetObject")));
}

#[test]
fn a_failed_file_is_reported_and_leaves_a_gap() {
    let (directory, path, log) = open(false);
    let record = || {
        log.record(&event("s3:PutObject", Outcome::Ok));
        log.flush();
    };
    fs::remove_dir_all(&directory).unwrap();
    let mut lost = 0;
    while log.problem().is_none() {
        record();
        lost += 1;
    }
    assert!(log.problem().unwrap().contains("audit.jsonl: No such file"));
    fs::create_dir(&directory).unwrap();
    record();
    assert_eq!((field(&path, "seq"), log.problem()), (vec![json!(lost + 1)], None));
}

#[tokio::test(start_paused = true)]
async fn a_hung_file_blocks_no_response_and_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("pipe");
    assert!(std::process::Command::new("mkfifo").arg(&path).status().unwrap().success());
    let (log, name) = (AuditLog::open(&path, "n", false).unwrap(), "x".repeat(2000));
    for _ in 0..1000 {
        log.record(&Event { object: Some(&name), ..event("s3:PutObject", Outcome::Ok) });
    }
    while log.problem().is_none() {
        log.written().await;
    }
    let mut pipe = fs::File::open(&path).unwrap();
    let reader = std::thread::spawn(move || pipe.read_to_end(&mut Vec::new()).unwrap());
    log.flush();
    assert_eq!(log.problem(), None);
    drop(log);
    assert!(reader.join().unwrap() > 2_000_000);
}

#[test]
fn a_line_that_a_crash_has_torn_does_not_spoil_the_next() {
    let (_directory, path, log) = open(false);
    fs::write(&path, "{\"time\":").unwrap();
    log.record(&event("s3:PutObject", Outcome::Ok));
    log.flush();
    assert!(fs::read_to_string(&path).unwrap().starts_with("{\"time\":\n{\"time\":\"2"));
}

#[test]
fn finished_files_stay_until_they_are_deleted() {
    let (_directory, path, log) = open(false);
    for _ in 0..2 {
        log.record(&event("s3:PutObject", Outcome::Ok));
        log.flush();
        log.rotate().unwrap();
    }
    let finished = log.rotate().unwrap();
    let numbers: Vec<_> = finished.iter().map(|(_, path)| field(path, "seq")).collect();
    assert_eq!(numbers, [[1], [2]]);
    assert!(field(&path, "seq").is_empty());
}
