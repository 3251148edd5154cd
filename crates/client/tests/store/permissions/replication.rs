//! The rights and the audit lines of replication.

use super::{
    assert_denied,
    policies::{set_policy, statement},
};
use crate::{
    cluster::{StoreFixture, account, container, object, stones},
    replication::{open, rule},
};
use cairn_client::{
    Error,
    admin::{KmsKey, Role},
    types::Sealed,
};
use model::CurrentVersion;
use operator::ClientExt;
use serde_json::{Value, json};

#[tokio::test]
async fn replication_bypasses_no_policy_and_is_audited() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let log = audit::AuditLog::open(file.path(), "node", false).unwrap();
    let cluster = StoreFixture::start_with(None, |config| config.audit = log.clone()).await;
    let (acme, name, o) = (account("acme"), container("stones"), object("o"));
    let (client, mirror) = (&cluster.client, &"acme:mirror".parse().unwrap());
    stones(client).create_container().await.unwrap();
    for (role, of) in [(Role::Writer, "acme"), (Role::Admin, "other")] {
        let other = stones(&cluster.create_user("w", role, of).await).replication();
        assert_denied(other.start(rule()).await);
        assert_denied(other.accept(mirror, false).await);
    }

    let admin = stones(&cluster.create_user("u", Role::Admin, "acme").await).replication();
    let mut key = KmsKey::new(acme.clone(), "payroll");
    key.versions.push(Sealed(Vec::new()));
    client.iam().put_kms_key(&key).await.unwrap();
    let resource = "arn:aws:kms:*:*:key/payroll";
    let no_key = json!({"Effect": "Deny", "Action": "kms:Decrypt", "Resource": resource});
    let no_tags = statement("Deny", "s3:GetObjectTagging", "secret");
    for deny in [no_key, no_tags, statement("Deny", "s3:GetObject", "secret")] {
        set_policy(&cluster, &[deny]).await;
        assert_denied(admin.start(rule()).await);
    }
    for action in
        ["s3:DeleteObjectVersion", "s3:BypassGovernanceRetention", "s3:PutObjectLegalHold"]
    {
        set_policy(&cluster, &[statement("Deny", action, "kept")]).await;
        assert_denied(admin.accept(mirror, true).await);
    }
    set_policy(&cluster, &[statement("Deny", "s3:ListBucket*", "*")]).await;
    assert_denied(admin.changes(&Default::default()).await);

    set_policy(&cluster, &[statement("Allow", "s3:*", "*")]).await;
    let remotes = |of| [(rule().remote, vec![account(of)]), ("c".to_owned(), vec![acme.clone()])];
    client.cluster().report_remotes("gateway", &remotes("other")).await.unwrap();
    let error = admin.start(rule()).await.unwrap_err();
    assert!(error.to_string().contains("there is no remote b for account acme"), "{error}");
    assert_eq!(admin.status().await.unwrap(), None);
    client.cluster().report_remotes("gateway", &remotes("acme")).await.unwrap();
    admin.start(rule()).await.unwrap();
    client.freeze_container(&acme, &name).await.unwrap();
    assert_denied(admin.accept(mirror, true).await);
    client.thaw_container(&acme, &name).await.unwrap();
    admin.accept(mirror, true).await.unwrap();

    // Knowing a session's id gives a user nothing.
    let (id, session) = open(client).await;
    let (guessed, upload) = (admin.session(id), session.create_upload(&o).await.unwrap());
    let upload = client.list_parts(&acme, &name, &o, upload, 0, 0).await.unwrap().upload;
    assert!(matches!(guessed.put_part(&upload, 1, "x").await, Err(Error::NoSuchContainer(_))));
    let create = guessed.create_upload(&o);
    assert!(matches!(create.await, Err(Error::NoSuchContainer(_))));
    assert_denied(guessed.sync(&o, Vec::new(), CurrentVersion::None).await);
    assert_denied(admin.details(&Default::default()).await);
    stones(client).replication().promote().await.unwrap();

    log.flush();
    let text = std::fs::read_to_string(file.path()).unwrap();
    let lines = text.lines().filter(|line| line.contains("Replica"));
    let lines = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
    let changes = lines.filter(|line| line["result"] == "ok").map(|line| {
        let fields = ["user", "subject", "action", "bucket", "target"];
        Vec::from_iter(fields.iter().filter_map(|field| line[field].as_str())).join(" ")
    });
    assert_eq!(
        Vec::from_iter(changes),
        [
            "acme:u s3:PutReplicationConfiguration stones start b/copy",
            "acme:u cairn:AcceptReplica stones acme:mirror, discard",
            "cluster secret cairn:PromoteReplica stones",
        ]
    );
    cluster.stop().await;
}
