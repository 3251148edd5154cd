use super::*;
use s3::access::known_action;

/// A client needs these to log in, and to find the nodes.
const WITHOUT_ACTION: [&str; 6] = [
    "Login",
    "ExchangeKeyProofs",
    "GetLoginChallenge",
    "LoginWithAccessKey",
    "RedeemToken",
    "GetMap",
];

#[test]
fn every_rpc_of_users_has_an_action_that_a_policy_can_deny() {
    for rpc in Rpc::all().filter(|rpc| rpc.right < Right::Daemon) {
        let is_exempt = WITHOUT_ACTION.contains(&rpc.name);
        assert_eq!(
            known_action(rpc.action.name()),
            (!is_exempt).then_some(rpc.action),
            "no policy can name the action of {}",
            rpc.name
        );
        let request = (rpc.decode)(Default::default()).unwrap();
        let needs = Needs::of(rpc, &*request, Right::Write);
        let is_limited = needs.base_role || needs.concerns_share_links;
        assert!(is_limited || !needs.actions.is_empty(), "{}", rpc.name);
        // These are rejected, or do nothing, without the nested message that names an object.
        let is_empty_request =
            ["StoreSmall", "ImportVersion", "ImportSmall", "DeleteObjects", "RemoveObjects"]
                .contains(&rpc.name);
        let is_decided = !needs.actions.is_empty() || !rpc.action.is_of(Service::S3);
        assert!(is_decided || is_empty_request, "{} has no action", rpc.name);
        for need in needs.actions {
            let is_on_objects = [
                Action::GetObject,
                Action::GetObjectVersion,
                Action::PutObject,
                Action::DeleteObject,
                Action::DeleteObjectVersion,
            ]
            .contains(&need.action);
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
        format!("{}{all}{}", need.action.short_name(), need.bucket.map_or("", |_| "@"))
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
    let source = Some(v1::MovedFrom::default());
    let renaming = "PutObject DeleteObject GetObject";
    assert_needs!("StoreObject", StoreObjectRequest { moved_from: source.clone() }, renaming);
    assert_needs!("CompleteUpload", CompleteUploadRequest { moved_from: source }, renaming);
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
        (set("quota-count"), "SetQuota role"),
        (set("swift:x-history-location"), archive),
        (
            clear,
            "PutBucketAcl PutBucketTagging PutBucketVersioning PutBucketWebsite PutBucketCORS SetQuota",
        ),
    ] {
        assert_needs!("UpdateContainer", UpdateContainerRequest { properties: changes }, expected);
    }
    assert_needs!(
        "UpdateAccount",
        UpdateAccountRequest { properties: set("temp-url-key") },
        "PutBucketAcl UpdateAccount"
    );
    assert_needs!(
        "UpdateContainer",
        UpdateContainerRequest { versioning: Some(2), policy: Some("EC".into()) },
        "PutBucketVersioning DeleteObjectVersion* DeleteObject* SetStoragePolicy role"
    );
    let lease = Some(v1::set_frozen_request::Frozen::Lease(Default::default()));
    assert_needs!(
        "SetFrozen",
        SetFrozenRequest { frozen: lease },
        "GetObjectVersion* GetObject* SetFrozen role"
    );
    let with_tags = Some(v1::ListQuery { tags: true, ..Default::default() });
    assert_needs!(
        "ListObjects",
        ListObjectsRequest { query: with_tags },
        "ListBucket GetObject* GetObjectTagging*"
    );
}
