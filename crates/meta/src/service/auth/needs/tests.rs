use super::*;
use s3::access::known_action;

/// The calls within an account that no policy allows, because S3 has no action for them.
const BY_BASE_ROLE: &str = "ChangePolicies CheckChunks RefreshContainer SetFrozen ShowJobs \
                            ShowPolicyChange UpdateAccount";

#[test]
fn every_rpc_within_an_account_declares_a_known_action() {
    for rpc in Rpc::all().filter(|rpc| rpc.right.is_of_account()) {
        let is_listed = BY_BASE_ROLE.split(' ').any(|name| name == rpc.name);
        assert_eq!(known_action(rpc.action), (!is_listed).then_some(rpc.action), "{}", rpc.name);
        let request = (rpc.decode)(Default::default()).unwrap();
        let needs = Needs::of(rpc, &*request, Right::Write);
        assert!(needs.base_role || !needs.actions.is_empty(), "{}", rpc.name);
        for need in needs.actions {
            let is_on_objects =
                [GET, GET_VERSION, PUT, DELETE, DELETE_VERSION].contains(&need.action);
            assert!(!is_on_objects || need.scope != Scope::Bucket, "{} needs a scope", rpc.name);
        }
    }
}

/// Checks the actions of an admin's request. `*` marks an action on all objects, and `@` another bucket.
macro_rules! assert_needs {
    ($rpc:literal, $request:ident { $($field:ident: $value:expr),* }, $expected:expr) => {
        let request = v1::$request { $($field: $value,)* ..Default::default() };
        assert_eq!(actions($rpc, &request), $expected);
    };
}

fn actions(rpc: &str, request: &dyn ResourceNames) -> String {
    let rpc = Rpc::all().find(|any| any.name == rpc && any.right < Right::Daemon).unwrap();
    let needs = Needs::of(rpc, request, Right::Manage);
    let actions = needs.actions.iter().map(|need| {
        let all = if matches!(need.scope, Scope::All(_)) { "*" } else { "" };
        format!(
            "{}{all}{}",
            &known_action(need.action).unwrap()[3..],
            need.bucket.map_or("", |_| "@")
        )
    });
    actions.chain(needs.base_role.then(|| "role".to_owned())).collect::<Vec<_>>().join(" ")
}

fn property(key: &str) -> Vec<v1::Property> {
    vec![v1::Property { key: key.into(), value: "value".into() }]
}

#[test]
fn fields_of_objects_add_actions() {
    let expiring = "PutObject DeleteObject DeleteObjectVersion";
    assert_needs!("Commit", CommitRequest { delete_at: Some(0) }, expiring);
    assert_needs!("StoreObject", StoreObjectRequest { delete_at: Some(1) }, expiring);
    let as_expiry = "DeleteObject DeleteObjectVersion";
    assert_needs!("DeleteObject", DeleteObjectRequest { silent: true }, as_expiry);
    assert_needs!("CompleteUpload", CompleteUploadRequest { delete_at: Some(1) }, expiring);
    assert_needs!("UpdateObject", UpdateObjectRequest { delete_at: Some(1) }, expiring);
    assert_needs!("DescribeObject", DescribeObjectRequest { delete_at: Some(1) }, expiring);
    assert_needs!("DescribeObject", DescribeObjectRequest { delete_at: Some(0) }, "PutObject");
    let tagged = Some(v1::Description { tags: property("k"), ..Default::default() });
    let held = Some(v1::Lock { retention: None, hold: true });
    let all = "PutObject PutObjectTagging PutObjectLegalHold";
    assert_needs!("CreateUpload", CreateUploadRequest { description: tagged, lock: held }, all);
    let tags = |list| {
        Some(v1::DescriptionChanges { tags: Some(v1::Properties { list }), ..Default::default() })
    };
    assert_needs!(
        "DescribeObject",
        DescribeObjectRequest { changes: tags(property("k")) },
        "PutObjectTagging"
    );
    assert_needs!(
        "DescribeObject",
        DescribeObjectRequest { changes: tags(vec![]) },
        "DeleteObjectTagging"
    );
    assert_needs!("GetDataKey", LocateRequest { null: true }, "GetObjectVersion");
    assert_needs!("MakeCurrent", MakeCurrentRequest { version: 1 }, "PutObject GetObjectVersion");
    assert_needs!(
        "RemoveObject",
        RemoveObjectRequest { bypass: true },
        "DeleteObject BypassGovernanceRetention"
    );
}

#[test]
fn settings_of_containers_add_actions() {
    let set = |key| Some(v1::PropertyChanges { set: property(key), ..Default::default() });
    let archive = "PutBucketVersioning GetObject* GetObject*@ GetObjectVersion* GetObjectVersion*@ \
                   PutObject* PutObject*@ DeleteObject* DeleteObject*@ DeleteObjectVersion* \
                   DeleteObjectVersion*@";
    let clear = Some(v1::PropertyChanges { clear: true, ..Default::default() });
    for (changes, expected) in [
        (set("colour"), "PutBucketTagging"),
        (set("Temp-URL-Key"), "PutBucketAcl"),
        (set("web-index"), "PutBucketWebsite"),
        (set("quota-count"), "role"),
        (set("swift:x-history-location"), archive),
        (clear, "PutBucketAcl PutBucketTagging PutBucketVersioning PutBucketWebsite PutBucketCORS"),
    ] {
        assert_needs!("UpdateContainer", UpdateContainerRequest { properties: changes }, expected);
    }
    assert_needs!(
        "UpdateAccount",
        UpdateAccountRequest { properties: set("temp-url-key") },
        "PutBucketAcl"
    );
    assert_needs!(
        "UpdateContainer",
        UpdateContainerRequest { versioning: Some(2), policy: Some("EC".into()) },
        "PutBucketVersioning DeleteObjectVersion* DeleteObject* role"
    );
    let lease = Some(v1::set_frozen_request::Frozen::Lease(Default::default()));
    assert_needs!(
        "SetFrozen",
        SetFrozenRequest { frozen: lease },
        "GetObjectVersion* GetObject* role"
    );
    let with_tags = Some(v1::ListQuery { tags: true, ..Default::default() });
    assert_needs!("ListObjects", ListObjectsRequest { query: with_tags }, "ListBucket GetObject*");
}
