use super::*;
use model::{ContainerId, Frozen, Versioning, sites::ContainerSettings};
use serde_json::json;

fn replica() -> Container {
    let account = "acme".parse().unwrap();
    let name = "replica".parse().unwrap();
    Container {
        id: ContainerId::of(&account, &name),
        account,
        name,
        incarnation: 1,
        created: 0,
        modified: 0,
        policy: None,
        versioning: Versioning::OFF,
        lock: None,
        quota: None,
        objects: 0,
        bytes: 0,
        live_objects: 0,
        live_bytes: 0,
        uploading: 0,
        documents: Default::default(),
        frozen: Frozen::No,
        snapshot_of: None,
        properties: Properties::new(),
    }
}

fn statement(effect: &str, path: &str) -> Value {
    let resource = [format!("arn:aws:s3:::{path}")];
    json!({ "Effect": effect, "Principal": "*", "Action": "s3:*", "Resource": resource })
}

fn with_policy(all: &[Value]) -> StoredConfigs {
    let policy = statements::join(all).map(|text| Policy::parse_for_bucket(&text).unwrap());
    let encode = |policy| S3BucketConfig::Policy(policy).to_stored_form(&replica().account);
    policy.map(|policy| (Kind::Policy, encode(policy).unwrap().unwrap())).into_iter().collect()
}

fn source(bucket: &str, all: &[Value], is_whole: bool) -> SourceSettings {
    let properties = Properties::new();
    let container = ContainerSettings { properties, policy: None, quota: None, is_frozen: false };
    SourceSettings {
        bucket: bucket.parse().unwrap(),
        documents: with_policy(all),
        is_public: true,
        container: is_whole.then_some(container),
    }
}

/// Merges, and returns the replica's statements.
fn apply(stored: &mut StoredConfigs, site: &mut BucketSite, source: SourceSettings) -> Vec<Value> {
    let merged = merge(&replica(), stored, site, source).unwrap();
    *stored = merged.documents;
    site.source = Some(merged.source);
    site.shared_denies = merged.shared_denies;
    statements_of(&load(stored).unwrap())
}

#[test]
fn a_single_bucket_follows_only_the_denies_of_its_source() {
    let own = statement("Deny", "replica/own");
    let mut stored = with_policy(std::slice::from_ref(&own));
    let mut site = BucketSite::default();
    let first = [statement("Allow", "photos/*"), statement("Deny", "photos/a")];
    let merged = apply(&mut stored, &mut site, source("photos", &first, false));
    assert_eq!(merged, [own.clone(), statement("Deny", "replica/a")]);

    let policy = load(&stored).unwrap().policy.unwrap();
    let binding = policy_for_source(&policy, &site, false).unwrap();
    assert_eq!(statements::parse(Some(binding.text())), std::slice::from_ref(&own));
    let floor = site.source.as_ref().unwrap();
    assert!(!permits(&replica().name, floor, Kind::Policy, None));
    assert!(permits(&replica().name, floor, Kind::Policy, Some(stored[&Kind::Policy].as_slice())));

    assert_eq!(apply(&mut stored, &mut site, source("photos", &[], false)), [own]);
}

#[test]
fn an_account_mirror_replaces_allows_and_keeps_own_denies() {
    let own = statement("Deny", "replica/own");
    let mut stored = with_policy(&[own.clone(), statement("Allow", "replica/own")]);
    let mut site = BucketSite::default();
    for path in ["replica/a", "replica/b"] {
        let [allow, deny] = ["Allow", "Deny"].map(|effect| statement(effect, path));
        let theirs = source("replica", &[allow.clone(), deny.clone()], true);
        assert_eq!(apply(&mut stored, &mut site, theirs), [own.clone(), allow, deny]);
    }
}

#[test]
fn the_public_policy_of_a_private_sources_replica_is_blocked() {
    let mut stored = with_policy(&[statement("Allow", "replica/*")]);
    let private = SourceSettings { is_public: false, ..source("photos", &[], false) };
    apply(&mut stored, &mut BucketSite::default(), private);
    assert!(load(&stored).unwrap().public_access_block().restrict_buckets);
}

#[test]
fn a_star_in_a_buckets_name_still_covers_the_objects() {
    let mut deny = statement("Deny", "pho*");
    statements::rename(&mut deny, "b");
    assert_eq!(deny["Resource"], json!(["arn:aws:s3:::b", "arn:aws:s3:::b/*"]));
}

#[test]
fn an_edited_allow_keeps_what_both_texts_grant() {
    let allow = |action: Value, resource: Value| json!({"Effect": "Allow", "Action": action, "Resource": resource});
    let old = allow(json!(["s3:GetObject"]), json!(["a/*"]));
    let narrower = |new: &Value| statements::narrower(std::slice::from_ref(new), vec![old.clone()]);

    assert_eq!(narrower(&allow(json!("s3:*"), json!(["a/*", "b/*"]))), std::slice::from_ref(&old));
    let part = allow(json!("s3:GetObject"), json!("a/public/*"));
    assert_eq!(narrower(&part), std::slice::from_ref(&part));
    assert!(narrower(&allow(json!("s3:PutObject"), json!("a/*"))).is_empty());
    let mut conditional = old.clone();
    conditional["Condition"] = json!({"Bool": {"aws:SecureTransport": "true"}});
    let kept = statements::narrower(std::slice::from_ref(&old), vec![conditional.clone()]);
    assert_eq!(kept, [conditional.clone()]);
    conditional["Condition"] = json!({"Bool": {"aws:SecureTransport": "false"}});
    assert!(statements::narrower(&kept, vec![conditional]).is_empty());
}

#[test]
fn what_a_former_source_has_sent_is_not_its_own() {
    let block = S3BucketConfig::PublicAccess(block_of([true; 4]));
    let block = (Kind::PublicAccess, block.to_stored_form(&replica().account).unwrap().unwrap());
    let mut sent = source("replica", &[statement("Deny", "replica/sent")], true);
    sent.documents.extend([block.clone()]);
    let mut site =
        BucketSite { shared_denies: account::sent_ids(&sent).unwrap(), ..Default::default() };
    let unsent = statement("Deny", "replica/unsent");
    let mut stored = with_policy(&[statement("Deny", "replica/sent"), unsent.clone()]);
    stored.extend([block]);

    assert_eq!(
        apply(&mut stored, &mut site, source("replica", &[], true)),
        std::slice::from_ref(&unsent)
    );
    assert!(!stored.contains_key(&Kind::PublicAccess));
    assert_eq!(
        account::own(&replica(), &load(&stored).unwrap(), &site),
        [account::Restriction::Deny(unsent)]
    );
}

#[test]
fn the_own_flags_that_release_4_recorded_stay_and_the_inherited_ones_go() {
    let block = S3BucketConfig::PublicAccess(block_of([true, true, false, false]));
    let mut stored = StoredConfigs::from([(
        Kind::PublicAccess,
        block.to_stored_form(&replica().account).unwrap().unwrap(),
    )]);
    let previous = SourceSettings { documents: stored.clone(), ..source("replica", &[], true) };
    let own_flag = statements::id(&json!(1));
    let mut site = BucketSite {
        source: Some(previous),
        shared_denies: [own_flag].into(),
        ..Default::default()
    };
    apply(&mut stored, &mut site, source("replica", &[], true));
    assert_eq!(load(&stored).unwrap().public_access_block(), block_of([false, true, false, false]));
}

#[test]
fn an_unsent_revocation_stays_until_the_source_drops_the_grant() {
    let [wide, narrow, new] =
        ["replica/a/*", "replica/a/b", "replica/c"].map(|path| statement("Allow", path));
    let sent = account::sent_ids(&source("replica", std::slice::from_ref(&wide), true)).unwrap();
    let mut site = BucketSite { shared_denies: sent, ..Default::default() };
    let mut stored = with_policy(std::slice::from_ref(&narrow));
    let mut receive = |all: &[Value]| {
        let mut theirs = source("replica", all, true);
        let withheld = revoked::withhold(&replica(), &stored, &site.shared_denies, &mut theirs);
        let result = apply(&mut stored, &mut site, theirs);
        site.shared_denies.extend(withheld.unwrap());
        result
    };
    let both = [wide.clone(), new.clone()];
    for _ in 0..2 {
        assert_eq!(receive(&both), [narrow.clone(), new.clone()]);
    }
    let mut edited = wide;
    edited["Resource"] = json!(["arn:aws:s3:::replica/a/*", "arn:aws:s3:::replica/d"]);
    assert_eq!(receive(&[edited]), [narrow]);
    assert!(receive(&[]).is_empty());
    assert_eq!(receive(&both), both);
}

#[test]
fn only_the_revoked_entries_of_swifts_grants_are_withheld() {
    let (read, account) = ("swift:x-container-read", "swift:x-account-access-control");
    // What was sent, what is left of it, what the source has now, and the result.
    for (key, sent, local, theirs, expected) in [
        (read, ".r:*,a", "a", ".r:*,a,b", "a,b"),
        (read, ".r:*", ".r:*,.r:-bad", ".r:*", ".r:*,.r:-bad"),
        (read, "a", "", "a", ""),
        ("temp-url-key", "old", "new", "old", "new"),
        ("temp-url-key", "old", "new", "newer", "newer"),
        ("swift:cdn-enabled", "True", "False", "True", "False"),
        (account, r#"{"admin":["a"]}"#, "", r#"{"admin":["a","b"]}"#, r#"{"admin":["b"]}"#),
    ] {
        let with = |value: &str| {
            Properties::from_iter((!value.is_empty()).then(|| (key.to_owned(), value.to_owned())))
        };
        let ids = &revoked::of_properties(&with(sent)) - &revoked::of_properties(&with(local));
        let mut properties = with(theirs);
        revoked::withhold_properties(&mut properties, &with(local), &ids);
        assert_eq!(properties, with(expected), "{sent} {local} {theirs}");
    }
}

#[test]
fn a_replica_has_the_default_block_while_its_source_does() {
    let block = (Kind::PublicAccess, model::DEFAULT_BLOCK.to_vec());
    for is_whole in [false, true] {
        let mut stored = StoredConfigs::from([block.clone()]);
        let mut site = BucketSite::default();
        apply(&mut stored, &mut site, source("replica", &[], is_whole));
        assert!(stored.is_empty(), "the source is older, or has lifted the block");

        let mut blocked = source("replica", &[], is_whole);
        blocked.documents.extend([block.clone()]);
        assert!(!permits(&replica().name, &blocked, Kind::PublicAccess, None));
        apply(&mut stored, &mut site, blocked);
        assert_eq!(load(&stored).unwrap().s3_block(), PublicAccess::ACLS_BLOCKED);

        apply(&mut stored, &mut site, source("replica", &[], is_whole));
        assert!(stored.is_empty());
    }
}

#[test]
fn the_previous_release_reads_the_default_block_as_a_block_of_acls() {
    let block: PublicAccess = serde_json::from_slice(&model::DEFAULT_BLOCK[1..]).unwrap();
    assert_eq!(block, PublicAccess::ACLS_BLOCKED);
}

#[test]
fn a_default_block_that_a_former_source_has_restored_stays() {
    let mut theirs = source("replica", &[], true);
    let sent = account::sent_ids(&theirs).unwrap();
    let stored = StoredConfigs::from([(Kind::PublicAccess, model::DEFAULT_BLOCK.to_vec())]);
    let withheld = revoked::withhold(&replica(), &stored, &sent, &mut theirs).unwrap();
    assert!(withheld.contains(&revoked::withheld_id()));
    assert_eq!(theirs.documents, stored);
}
