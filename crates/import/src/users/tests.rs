use super::{
    BucketNames,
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

/// An account with the buckets `OLD=NEW` from MinIO, and its own with a plain name.
fn destination(buckets: &[&str]) -> BucketNames {
    let mut destination = BucketNames::default();
    for bucket in buckets {
        match bucket.split_once('=') {
            Some((old, new)) => drop(destination.imported.insert(old.into(), new.into())),
            None => drop(destination.foreign.insert((*bucket).into())),
        }
    }
    destination
}

fn translated(tables: Value) -> Users {
    translate_files(&files(&tables), ("root", SECRET), &destination(&[])).unwrap()
}

/// The import of the user `ann`, with one statement for each effect, action and resource.
fn import_of(statements: &[(&str, &str, &str)], buckets: &[&str]) -> Users {
    let statement = |(effect, action, resource): &(&str, &str, &str)| json!({"Effect": effect, "Action": [action], "Resource": [format!("arn:aws:s3:::{resource}")]});
    let tables = json!({
        "policies": {"own": {"Statement": Vec::from_iter(statements.iter().map(statement))}},
        "users": {"ann": user()},
        "user_mappings": {"ann": {"policy": "own"}},
    });
    translate_files(&files(&tables), ("root", SECRET), &destination(buckets)).unwrap()
}

fn enabled_keys(users: &Users) -> Vec<&str> {
    users.keys.iter().filter(|key| key.is_enabled()).map(|key| key.id.as_str()).collect()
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
    assert_eq!(Vec::from_iter(&users.identities[2].policies), ["minio-readwrite", "minio-rules"]);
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
fn ordinary_keys_keep_their_rights_also_in_a_renamed_bucket() {
    let all = ("Allow", "s3:*", "*");
    for statements in [
        &[all][..],
        &[all, ("Deny", "s3:*", "docs/*")],
        &[all, ("Deny", "s3:DeleteObject", "do*"), ("Deny", "s3:GetObject", "docs")],
        &[("Allow", "s3:*Object", "docs/${aws:userid}/*"), ("Allow", "s3:ListBucket", "docs")],
        &[("Allow", "s3:DeleteObjectVersion", "docs/*"), ("Allow", "s3:Get*", "docs/a")],
        &[("Allow", "s3:GetObject", "docs/${aws:PrincipalAccount}/*")],
    ] {
        for bucket in ["docs=docs", "docs=files"] {
            let report = import_of(statements, &[bucket, "other=other"]).report();
            assert_eq!((report.keys, report.differences), (2, vec![]), "{statements:?} {bucket}");
            assert!(report.rights.is_empty(), "{statements:?} {bucket}: {:?}", report.rights);
        }
    }
}

#[test]
fn a_key_that_would_gain_is_disabled_until_that_is_accepted() {
    for (resource, bucket) in [("acme-*", "payroll=acme-payroll"), ("*", "payroll")] {
        let mut users = import_of(&[("Allow", "s3:GetObject", resource)], &[bucket]);
        let [difference] = &users.report().differences[..] else { panic!("{bucket}") };
        assert!(difference.contains("ann: would gain") && difference.contains("payroll"));
        assert_eq!(enabled_keys(&users), ["root"]);
        users.accept_gains(&|text| text == difference);
        assert_eq!(enabled_keys(&users), ["ann", "root"]);
    }
}

#[test]
fn a_loss_is_named_and_is_no_difference() {
    let statements = [("Allow", "s3:*", "*"), ("Deny", "s3:ListBucket", "docs")];
    let report = import_of(&statements, &["docs=docs", "other=other"]).report();
    assert_eq!(report.notes, ["access key ann loses s3:ListBucketVersions in docs"]);
    assert!(report.differences.is_empty());
}

#[test]
fn the_default_password_does_not_work() {
    let key = ("minioadmin", "minioadmin");
    let users = translate_files(&files(&json!({})), key, &destination(&[])).unwrap();
    assert_eq!((users.keys.len(), enabled_keys(&users).len()), (1, 0));
}

#[test]
fn an_error_quotes_no_secret() {
    let files = files(&json!({"users": {"ann": SECRET}}));
    let result = translate_files(&files, ("root", SECRET), &destination(&[]));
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

#[test]
fn a_bucket_that_is_newer_than_the_finish_is_compared() {
    let statement = |effect, resource| json!({"Effect": effect, "Action": ["s3:GetObject"], "Resource": [resource]});
    let statements =
        [statement("Allow", "arn:aws:s3:::*"), statement("Deny", "arn:aws:s3:::secret/*")];
    let tables = json!({
        "policies": {"own": {"Statement": statements}},
        "users": {"ann": user()},
        "user_mappings": {"ann": {"policy": "own"}},
    });
    let enables_key = |newer: &str| {
        // The Deny follows the bucket to its new name.
        let mut destination = destination(&["secret=vault"]);
        destination.newer.insert(newer.into());
        let users = translate_files(&files(&tables), ("root", SECRET), &destination).unwrap();
        enabled_keys(&users).contains(&"ann")
    };
    assert!(enables_key("reports"));
    assert!(!enables_key("secret"));
}
