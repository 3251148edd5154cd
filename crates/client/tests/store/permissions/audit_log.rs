//! The audit lines of native calls and of logins.

use super::{
    assert_denied,
    policies::{set_policy, statement},
};
use crate::cluster::{StoreFixture, object, stones, test_data};
use cairn_client::{ErrorKind, UserKey, UserName, admin::Role};
use model::Protocol;
use serde_json::Value;

#[tokio::test]
async fn each_change_and_each_rejection_has_one_line() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let log = audit::AuditLog::open(file.path(), "node", false).unwrap();
    let cluster = StoreFixture::start_with(None, |config| config.audit = log.clone()).await;
    let mut seen = 0;
    let mut new_lines = |fields: &str| {
        log.flush();
        let text = std::fs::read_to_string(file.path()).unwrap();
        assert!(!text.contains("guess"));
        let lines = text[std::mem::replace(&mut seen, text.len())..].lines();
        Vec::from_iter(lines.map(|line| {
            let line: Value = serde_json::from_str(line).unwrap();
            Vec::from_iter(fields.split(' ').filter_map(|field| line[field].as_str())).join(" ")
        }))
    };
    new_lines("");

    stones(&cluster.client).put_object(&object("kept"), test_data(1)).await.unwrap();
    let user = cluster.create_user("u", Role::Writer, "acme").await;
    set_policy(&cluster, &[statement("Deny", "s3:DeleteObject", "kept")]).await;
    stones(&user).put_object(&object("new"), test_data(1)).await.unwrap();
    stones(&user).show_object(&object("new")).await.unwrap();
    stones(&user).delete_objects(["kept", "new"].map(object)).await.unwrap();
    assert_denied(user.users().list(None).await);
    let mut lines = new_lines("user subject action bucket object target result");
    let statements = lines[2].find(" sha256:").unwrap();
    assert!(lines[2].split_off(statements).contains("s3:DeleteObject"));
    assert_eq!(
        lines,
        [
            "cluster secret cairn:PutUser acme:u: create, role writer ok",
            "acme:u cairn:Login ok",
            "cluster secret cairn:PutIdentity user acme:u: put inline policy p",
            "acme:u s3:PutObject stones new ok",
            "acme:u s3:DeleteObject stones kept denied",
            "acme:u s3:DeleteObject stones new ok",
            "acme:u cairn:ListUsers denied",
        ]
    );

    // Only a gateway may say where a login comes from.
    let (name, source): (UserName, _) = ("acme:u".parse().unwrap(), Some([192, 0, 2, 7].into()));
    let (gateway, wrong): (_, UserKey) = (cluster.client.users(), "guess".parse().unwrap());
    for caller in [&gateway, &user.users()] {
        assert_denied(caller.authenticate_from(&name, &wrong, source, Protocol::Swift).await);
    }
    assert_eq!(
        new_lines("api user source result"),
        ["swift acme:u 192.0.2.7 denied", "native acme:u 127.0.0.1 denied"]
    );
    let log_in = |key| gateway.authenticate_from(&name, key, source, Protocol::Swift);
    for failures in 1.. {
        match log_in(&wrong).await.unwrap_err().kind() {
            ErrorKind::Exhausted => break,
            _ => assert!(failures < 12),
        }
    }
    gateway
        .authenticate_from(&name, &UserKey::generate([1; 32]), source, Protocol::Swift)
        .await
        .unwrap();
    cluster.stop().await;
}
