use super::{
    export::{Files, unpack},
    translation::{Users, translate_files},
};
use serde_json::{Value, json};
use std::io::Write;

const SECRET: &str = "a-secret-of-this-test";

fn files(tables: &Value) -> Files {
    let names = ["policies", "users", "groups", "svcaccts", "user_mappings", "group_mappings"];
    let text = |name| tables.get(name).map_or("{}".to_owned(), Value::to_string);
    names.map(|name| (format!("iam-assets/{name}.json"), text(name).into_bytes())).into()
}

fn translated(tables: Value) -> Users {
    translate_files(&files(&tables), ("root", SECRET)).unwrap()
}

fn enabled_keys(users: &Users) -> Vec<&str> {
    users.keys.iter().filter(|key| key.enabled).map(|key| key.id.as_str()).collect()
}

fn user() -> Value {
    json!({"secretKey": SECRET, "status": "enabled"})
}

fn policy(effect: &str, actions: &[&str]) -> Value {
    let statement = json!({"Effect": effect, "Action": actions, "Resource": "*"});
    json!({"Version": "2012-10-17", "Statement": [statement]})
}

#[test]
fn a_deny_that_cannot_be_enforced_leaves_out_every_key_that_it_binds() {
    let mut deny = policy("Deny", &["s3:*"]);
    deny["Statement"][0]["Condition"] = json!({"StringEquals": {"new:key": "x"}});
    let users = translated(json!({
        "policies": {"odd": deny, "readwrite": policy("Allow", &["s3:*"])},
        "groups": {"team": {"status": "enabled", "members": ["ann"]}},
        "group_mappings": {"team": {"policy": "odd"}},
        "users": {"ann": user(), "bob": user()},
        "user_mappings": {"ann": {"policy": "readwrite"}, "bob": {"policy": "readwrite,gone"}},
        "svcaccts": {"app": {"parent": "ann", "secretKey": SECRET, "status": "on"}},
    }));
    assert_eq!(enabled_keys(&users), ["bob", "root"]);
    let report = users.report();
    let subjects = Vec::from_iter(report.differences.iter().filter_map(|it| it.split(':').next()));
    let expected = ["policy odd", "group team", "user ann", "access key ann", "access key app"];
    assert_eq!(subjects, expected);
    assert_eq!(report.to_string(), "2 users, 0 groups, 0 policies, 2 access keys");
}

#[test]
fn a_changed_built_in_policy_gets_another_name() {
    let users = translated(json!({
        "policies": {"readwrite": policy("Allow", &["s3:PutObject", "s3:Invented"])},
        "users": {"ann": user()},
        "user_mappings": {"ann": {"policy": "readwrite"}},
    }));
    assert!(users.identities[0].document().unwrap().contains(r#"["s3:PutObject"]"#));
    assert_eq!(Vec::from_iter(&users.identities[1].policies), ["minio-readwrite"]);
}

#[test]
fn a_deny_on_objects_covers_their_versions() {
    let deny = policy("Deny", &["s3:*ete?bject", "s3:Get*", "s3:ListBucket"]);
    let users = translated(json!({"policies": {"keep": deny}}));
    let text = users.identities[0].document().unwrap();
    assert!(text.contains(r#""s3:DeleteObjectVersion","s3:ListBucketVersions"]"#), "{text}");
}

#[test]
fn only_the_literal_right_to_read_versions_covers_current_objects() {
    for (action, covers) in [("s3:GetObjectVersion", true), ("s3:GetObjectVersion*", false)] {
        let users = translated(json!({"policies": {"read": policy("Allow", &[action])}}));
        let text = users.identities[0].document().unwrap();
        assert_eq!(text.contains(r#""s3:GetObject""#), covers, "{text}");
    }
}

#[test]
fn wildcards_do_not_reach_the_iam_api() {
    let users = translated(json!({"policies": {"all": policy("Allow", &["*"])}}));
    assert!(!users.identities[0].document().unwrap().contains(r#""*""#));
}

#[test]
fn the_default_password_does_not_work() {
    let users = translate_files(&files(&json!({})), ("minioadmin", "minioadmin")).unwrap();
    assert_eq!((users.keys.len(), enabled_keys(&users).len()), (1, 0));
}

#[test]
fn an_error_quotes_no_secret() {
    let result = translate_files(&files(&json!({"users": {"ann": SECRET}})), ("root", SECRET));
    let message = result.err().unwrap().message;
    assert!(message.contains("users.json") && !message.contains(SECRET), "{message}");
}

#[test]
fn a_large_or_damaged_archive_is_rejected() {
    let mut zip = Vec::new();
    let mut archive = rawzip::ZipArchiveWriter::new(&mut zip);
    for name in ["a", "b"] {
        let (mut entry, config) = archive.new_file(name).start().unwrap();
        let mut writer = config.wrap(&mut entry);
        writer.write_all(&[7; 500]).unwrap();
        let (_, descriptor) = writer.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap();
    assert_eq!(unpack(&zip, 1000).unwrap()["b"], [7; 500]);
    assert!(unpack(&zip, 999).unwrap_err().message.contains("larger"));
    zip[200] ^= 1;
    assert!(unpack(&zip, 1000).unwrap_err().message.contains("intact"));
}
