use super::{
    Declarations, PlanOptions, VariableSource, bucket_config, minio_warnings,
    observed::{ObservedBucket, ObservedState},
    planner, read_file, read_variables,
};
use model::{
    AccessKey, Claim, Container, ContainerId, ContainerLock, DocumentKind, Frozen, Role, Versioning,
};
use std::{
    ffi::OsString,
    fs,
    os::unix::fs::{PermissionsExt, symlink},
};

const SECRET: &str = "hunter2-hunter2";
const ID: (&str, &str) = ("CAIRN_S3_ACCESS_KEY", "NEW");
const PAIR: [(&str, &str); 2] = [ID, ("CAIRN_S3_SECRET_KEY", SECRET)];

fn environment(pairs: &[(&str, &str)]) -> impl Fn(&str) -> Option<OsString> {
    move |name| pairs.iter().find(|(key, _)| *key == name).map(|(_, value)| value.into())
}

fn variables(pairs: &[(&str, &str)]) -> anyhow::Result<Declarations> {
    read_variables(&environment(pairs), &VariableSource::default())
}

pub(super) fn parse(text: &str) -> anyhow::Result<Declarations> {
    let directory = tempfile::tempdir().unwrap();
    let policy = r#"{"Statement": {"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::logs/*",
        "Principal": {"AWS": "arn:aws:iam::default:user/bob"}}}"#;
    fs::write(directory.path().join("bob.json"), policy).unwrap();
    fs::write(directory.path().join("role.json"), policy.replace("user/bob", "role/r")).unwrap();
    let read = r#"{"Statement": {"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"}}"#;
    fs::write(directory.path().join("read.json"), read).unwrap();
    let path = directory.path().join("store.toml");
    fs::write(&path, text).unwrap();
    read_file(
        &path,
        &environment(&[("SECRET", SECRET), ("PASSWORD", "another secret"), ("EMPTY", "")]),
    )
}

pub(super) fn bucket(fields: &str) -> anyhow::Result<Declarations> {
    parse(&format!("[account.default.bucket.logs]\n{fields}"))
}

fn user(fields: &str) -> anyhow::Result<Declarations> {
    parse(&format!("[account.default.user.s3-admin]\n{fields}"))
}

#[track_caller]
pub(super) fn assert_rejected<T: std::fmt::Debug>(result: anyhow::Result<T>, expected: &str) {
    let message = format!("{:#}", result.unwrap_err());
    assert!(message.contains(expected) && !message.contains(SECRET), "{expected:?} in {message}");
}

/// A store with an operator, the user of the variables with three keys, and the bucket `logs`.
pub(super) fn store(edit: impl FnOnce(&mut Container)) -> ObservedState {
    let (account, name) = ("default".parse().unwrap(), "logs".parse().unwrap());
    let mut container = Container {
        id: ContainerId::of(&account, &name),
        account,
        name,
        incarnation: 1,
        created: 1,
        modified: 1,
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
        properties: Default::default(),
    };
    edit(&mut container);
    let mut state = ObservedState::default();
    state.accounts.insert(container.account.clone(), Default::default());
    let claim = Some(Claim { account: container.account.clone(), time: 1 });
    state.buckets.insert(
        container.name.clone(),
        ObservedBucket { container: Some(container), claim, ..Default::default() },
    );
    for (name, role) in [("operator", Role::Operator), ("default:s3-admin", Role::Admin)] {
        state.users.insert(name.parse().unwrap(), role);
        state.matching_passwords.insert(name.parse().unwrap());
    }
    for (id, created) in [("OLD", 1), ("NEW", 2), ("LATER", 3)] {
        let user = "default:s3-admin".parse().unwrap();
        let key = AccessKey { created, ..AccessKey::new(id.parse().unwrap(), user, None) };
        state.keys.insert(key.id.clone(), key);
    }
    state
}

pub(super) fn logs(state: &mut ObservedState) -> &mut ObservedBucket {
    state.buckets.values_mut().next().unwrap()
}

fn plan_with(
    declarations: anyhow::Result<Declarations>,
    state: &ObservedState,
    options: &PlanOptions,
) -> anyhow::Result<Vec<String>> {
    Ok(planner::plan(&declarations.unwrap(), state, options)?
        .iter()
        .map(ToString::to_string)
        .collect())
}

pub(super) fn plan(
    declarations: anyhow::Result<Declarations>,
    state: &ObservedState,
) -> anyhow::Result<Vec<String>> {
    plan_with(declarations, state, &PlanOptions::default())
}

#[test]
fn invalid_fields_are_reported_with_their_lines() {
    for (fields, expected) in [
        ("versoning = true", "store.toml:2: unknown field `versoning`"),
        ("versioning = 'true'", ":2: versioning: expected true or false"),
        ("public = 'no'", ":2: public: expected true or false"),
        ("quota = 0", ":2: quota: expected a size above 0"),
        ("quota = 1.500", ":2: quota: expected a size"),
        ("expire_days = -1", ":2: expire_days: expected a whole number"),
        ("lock = { mode = 'governance' }", ":2: lock: expected true, or"),
        ("lock = { mode = 'compliance', years = 101 }", "100 years"),
        ("lock = true\nversioning = false", ":1: a bucket with `lock`"),
        ("public = true\nblock_public_access = true", ":1: a public bucket"),
        ("public = true\npolicy_file = 'bob.json'", ":3: set either"),
        ("cors_file = 'missing.json'", "missing.json: No such file"),
        ("quota = \u{201c}1G\u{201d}", "typographic quotation mark"),
        ("absent = true", ":2: unknown field `absent`"),
        ("[account.other.bucket.logs]", ":2: bucket logs is already declared"),
        ("[account.a.bucket.Logs]", ":2: bucket \"Logs\""),
        ("[account.a.bucket.www.example]", "a name with a dot needs quotes"),
        ("[account.a.groups.g]", ":2: unknown field `groups`"),
    ] {
        assert_rejected(bucket(fields), expected);
    }
    assert_rejected(user("group = ['g']"), ":2: unknown field `group`");
    assert_rejected(user("base_role = 'operator'"), "as [user.NAME]");
    assert_rejected(user("password.env = 'EMPTY'"), ":2: password: EMPTY: the variable is empty");
    assert_rejected(user("absent = true\nbase_role = 'admin'"), "cannot have other fields");
    assert_eq!(bucket("a = 1\nb = 2\nquota = []").unwrap_err().to_string().lines().count(), 3);
}

#[test]
fn secrets_are_never_printed() {
    for line in [
        "password = '@'",
        "password = '@",
        "password = @",
        "pasword = '@'",
        "password.env = '@'",
        "password.file = '@'",
        "base_role = '@'",
        "keys.KEY = '@'",
        "keys = ['@']",
        "keys.KEY = { secret = '@' }",
        "@",
    ] {
        assert_rejected(user(&line.replace('@', SECRET)), "store.toml:2: ");
    }
    let declarations = variables(&PAIR).unwrap();
    let steps =
        planner::plan(&declarations, &ObservedState::default(), &PlanOptions::default()).unwrap();
    let json = serde_json::to_string(&steps).unwrap();
    assert!(!format!("{declarations:?} {steps:?} {json}").contains(SECRET));
}

#[test]
fn no_secret_key_is_declared_as_a_password() {
    assert!(variables(&PAIR).unwrap().users[0].password.is_none());
    let ann = |fields: &str| parse(&format!("[account.default.user.ann]\n{fields}")).unwrap();
    let own_key = ann("password.env = 'SECRET'\nkeys.ANN.secret.env = 'SECRET'");
    let key_of_variables = ann("password.env = 'SECRET'").with_variables(variables(&PAIR).unwrap());
    for declarations in [own_key, key_of_variables.unwrap()] {
        assert!(declarations.users[0].password.is_none());
        let warning = &declarations.ignored_passwords[0].warning;
        assert!(warning.contains("default:ann is ignored") && !warning.contains(SECRET));
    }
    let separate = ann("password.env = 'PASSWORD'\nkeys.ANN.secret.env = 'SECRET'");
    assert!(separate.users[0].password.is_some() && separate.ignored_passwords.is_empty());
}

#[test]
fn invalid_variables_are_named() {
    assert_rejected(variables(&PAIR[..1]), "CAIRN_S3_SECRET_KEY: the variable is not set");
    assert_rejected(variables(&PAIR[1..]), "CAIRN_S3_ACCESS_KEY: the variable is not set");
    assert_rejected(variables(&[ID, PAIR[1], ("CAIRN_S3_SECRET_KEY_FILE", "f")]), "only one");
    assert_rejected(variables(&[ID, ("CAIRN_S3_SECRET_KEY_FILE", SECRET)]), "_FILE: cannot read");
    for secret in ["", "short", "with a space ", "two long\nlines"] {
        assert_rejected(variables(&[ID, ("CAIRN_S3_SECRET_KEY", secret)]), "CAIRN_S3_SECRET_KEY: ");
    }
    for list in [",", "one,,two", "one two", "My_Bucket", "one:upload", "one,one:public"] {
        assert_rejected(variables(&[("CAIRN_S3_BUCKETS", list)]), "CAIRN_S3_BUCKETS: ");
    }
    assert_eq!(variables(&[("CAIRN_S3_BUCKETS", "one, two:public,\n")]).unwrap().buckets.len(), 2);
    assert!(variables(&[]).unwrap().is_empty());
    let empty = [(ID.0, ""), (PAIR[1].0, ""), ("CAIRN_S3_BUCKETS", "")];
    assert!(variables(&empty).unwrap().is_empty());
}

#[test]
fn variables_of_minio_get_a_warning_unless_ours_are_set() {
    let set = [ID, ("MINIO_ROOT_USER", "root"), ("MINIO_ROOT_PASSWORD_FILE", "file")];
    let expected = "MINIO_ROOT_PASSWORD_FILE is ignored: set CAIRN_S3_SECRET_KEY_FILE instead";
    assert_eq!(minio_warnings(&environment(&set)), [expected]);
}

#[test]
fn secrets_are_read_as_container_engines_mount_them() {
    for (mode, ending) in [(0o444, "\n"), (0o440, ""), (0o400, "\r\n")] {
        let directory = tempfile::tempdir().unwrap();
        let (file, link) = (directory.path().join("..data"), directory.path().join("secret"));
        fs::write(&file, format!("{SECRET}{ending}")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
        symlink("..data", &link).unwrap();
        let read = variables(&[ID, ("CAIRN_S3_SECRET_KEY_FILE", link.to_str().unwrap())]).unwrap();
        assert_eq!(read.users[0].keys[0].secret.as_ref().unwrap().reveal(), SECRET);
    }
}

#[test]
fn a_file_adds_settings_to_a_bucket_of_the_variables() {
    let merge =
        |fields| bucket(fields)?.with_variables(variables(&[("CAIRN_S3_BUCKETS", "logs:public")])?);
    assert_eq!(plan(merge("versioning = true"), &store(|_| ())).unwrap().len(), 2);
    assert!(merge("public = true").is_ok());
    assert_rejected(merge("public = false"), "logs:public contradicts");
    assert_rejected(merge("policy_file = 'bob.json'"), "logs:public contradicts");
}

#[test]
fn json_of_the_aws_command_line_equals_the_xml() {
    let logs = &bucket("").unwrap().buckets[0];
    for (kind, json, xml) in [
        (
            DocumentKind::Cors,
            r#"{"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET", "PUT"], "ExposeHeaders": []}]}"#,
            "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>\
             <AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>",
        ),
        (
            DocumentKind::Lifecycle,
            r#"{"Rules": [{"Status": "Enabled", "Expiration": {"Days": 3},
                "Filter": {"And": {"Prefix": "a&b", "Tags": [{"Key": "k", "Value": "v"}]}}}]}"#,
            "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>3</Days></Expiration>\
             <Filter><And><Prefix>a&amp;b</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>\
             </Rule></LifecycleConfiguration>",
        ),
        (
            DocumentKind::Website,
            r#"{"IndexDocument": {"Suffix": "i"}, "RoutingRules": [{"Redirect": {"HostName": "h"}}]}"#,
            "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><RoutingRules><RoutingRule>\
             <Redirect><HostName>h</HostName></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>",
        ),
    ] {
        let stored = |text: &str| bucket_config::parse(logs, kind, text).unwrap().stored;
        assert_eq!(stored(json), stored(xml));
    }
    for filter in ["[]", "null", r#""logs/""#, r#"{"prefix": "a"}"#, r#"{"Prefix": []}"#] {
        let rule =
            format!(r#"{{"Status": "Enabled", "Expiration": {{"Days": 3}}, "Filter": {filter}}}"#);
        let json = format!(r#"{{"Rules": [{rule}]}}"#);
        assert!(bucket_config::parse(logs, DocumentKind::Lifecycle, &json).is_err(), "{filter}");
    }
}

#[test]
fn only_named_fields_change() {
    let state = store(|logs| (logs.quota, logs.versioning) = (Some(5), Versioning::Unlimited));
    assert!(plan(bucket(""), &state).unwrap().is_empty());
    assert!(plan(user("keys.GONE.absent = true"), &state).unwrap().is_empty());
    assert_eq!(
        plan(bucket("quota = false\nversioning = false"), &state).unwrap(),
        ["~ bucket default/logs: versioning suspended", "~ bucket default/logs: no quota"]
    );
}

#[test]
fn the_key_of_the_variables_replaces_only_older_keys() {
    let steps = plan(variables(&PAIR), &store(|_| ())).unwrap();
    assert_eq!(steps, ["- key OLD: replaced by NEW", "~ key NEW: new secret"]);
}

#[test]
fn expiry_and_locks_need_a_confirmation_if_the_bucket_has_objects() {
    for fields in ["expire_days = 1", "lock = true"] {
        for (objects, confirmed, expected) in
            [(0, "other", false), (1, "other", true), (1, "logs", false)]
        {
            let options =
                PlanOptions { confirmed: vec![confirmed.parse().unwrap()], ..Default::default() };
            let steps = plan_with(bucket(fields), &store(|logs| logs.objects = objects), &options);
            assert_eq!(steps.unwrap().concat().contains("--confirm logs"), expected, "{fields}");
        }
    }
}

#[test]
fn a_later_expiry_needs_no_confirmation() {
    let mut state = store(|logs| logs.objects = 1);
    let current = bucket_config::expiry(&bucket("").unwrap().buckets[0], 30).unwrap();
    logs(&mut state).configs.insert(DocumentKind::Lifecycle, current.stored.unwrap());
    for (fields, expected) in [("expire_days = 31", false), ("expire_days = 29", true)] {
        assert_eq!(plan(bucket(fields), &state).unwrap()[0].contains("--confirm"), expected);
    }
}

#[test]
fn transitions_need_their_class_but_no_confirmation() {
    let json = r#"{"TransitionDefaultMinimumObjectSize": "all_storage_classes_128K",
        "Rules": [{"Status": "Enabled", "Transitions": [{"Days": 3, "StorageClass": "COLD"}]}]}"#;
    let declared = || {
        let mut declarations = bucket("")?;
        let logs = &mut declarations.buckets[0];
        let config = bucket_config::parse(logs, DocumentKind::Lifecycle, json)?;
        assert!(config.stored.as_ref().unwrap().ends_with(br#""minimum_size":"AllClasses"}"#));
        logs.configs.insert(DocumentKind::Lifecycle, Some(config));
        anyhow::Ok(declarations)
    };
    let mut state = store(|logs| logs.objects = 1);
    assert_rejected(plan(declared(), &state), "no storage class COLD");
    state.storage_policies.push("COLD".parse().unwrap());
    let steps = plan(declared(), &state).unwrap();
    assert_eq!(steps, ["~ bucket default/logs: lifecycle rules (with transitions)"]);
    state.forbidden_policies.push("COLD".parse().unwrap());
    assert_rejected(plan(declared(), &state), "no storage class COLD");
}

#[test]
fn dropping_public_removes_only_the_policy_that_it_set() {
    let (mut state, declared) = (store(|_| ()), bucket("public = true").unwrap().buckets.remove(0));
    let private = || variables(&[("CAIRN_S3_BUCKETS", "logs")]);
    let stored = |text: &str| {
        bucket_config::parse(&declared, DocumentKind::Policy, text).unwrap().stored.unwrap()
    };
    let own = declared.policy().unwrap().text();
    let other = own.replace("Declared", "Other");
    logs(&mut state).configs.insert(DocumentKind::Policy, stored(own));
    assert_eq!(plan(private(), &state).unwrap(), ["~ bucket default/logs: no bucket policy"]);
    logs(&mut state).configs.insert(DocumentKind::Policy, stored(&other));
    assert!(plan(private(), &state).unwrap().is_empty());
    assert_rejected(plan(bucket("public = false"), &state), "has a public policy");
}

#[test]
fn private_defaults_are_completed_after_an_interruption() {
    let (mut state, options) =
        (store(|_| ()), PlanOptions { private_buckets: true, ..Default::default() });
    let declared = &bucket("").unwrap().buckets[0];
    assert!(
        !plan_with(bucket("public = true"), &state, &options).unwrap().concat().contains("block")
    );
    for config in
        [bucket_config::public_access_block(declared), bucket_config::acls_disabled(declared)]
    {
        let config = config.unwrap();
        assert!(plan_with(bucket(""), &state, &options).unwrap()[0].ends_with(&config.summary));
        logs(&mut state).configs.insert(config.parsed.kind(), config.stored.unwrap());
    }
    assert!(plan_with(bucket(""), &state, &options).unwrap().is_empty());
    assert_rejected(plan(bucket("public = true"), &state), "blocks public access");
    assert!(plan(bucket("public = true\nblock_public_access = false"), &state).is_ok());
}

#[test]
fn a_new_bucket_ignores_public_acls_even_after_an_interruption() {
    let mut state = store(|_| ());
    let options = PlanOptions { ignore_public_acls: true, ..Default::default() };
    let config = bucket_config::public_acls_ignored(&bucket("").unwrap().buckets[0]).unwrap();
    for text in ["", "public = true"] {
        assert!(
            plan_with(bucket(text), &state, &options).unwrap().concat().contains(&config.summary)
        );
    }
    assert!(plan_with(bucket("block_public_access = false"), &state, &options).unwrap().is_empty());
    logs(&mut state).configs.insert(config.parsed.kind(), config.stored.unwrap());
    assert!(plan_with(bucket(""), &state, &options).unwrap().is_empty());
}

#[test]
fn declarations_that_the_state_rules_out_fail_the_plan() {
    let state = store(|logs| logs.lock = Some(ContainerLock::default()));
    for (declarations, expected) in [
        (bucket("lock = false"), "has object lock"),
        (bucket("storage_policy = 'NOPE'"), "no storage policy NOPE"),
        (bucket("policy_file = 'bob.json'"), "the user default:bob"),
        (user("keys.OTHER.enabled = true"), ":2: the new access key OTHER needs a `secret`"),
        (parse("[account.a.user.u]"), "needs a `base_role`"),
        (parse("user.operator.absent = true"), "the last operator"),
        (parse("user.operator.keys.OLD.absent = true"), "belongs to the user default:s3-admin"),
    ] {
        assert_rejected(plan(declarations, &state), expected);
    }
    let with_bob = "policy_file = 'bob.json'\n[account.default.user.bob]\nbase_role = 'reader'";
    assert!(plan(bucket(with_bob), &state).is_ok());
    assert_rejected(
        plan(bucket("quota = 1"), &store(|logs| logs.frozen = Frozen::Forever)),
        "is frozen",
    );
}

#[test]
fn an_operator_is_removed_after_its_successor_is_created() {
    let file = parse("user.operator.absent = true\nuser.root.base_role = 'operator'");
    let steps = plan(file, &store(|_| ())).unwrap();
    assert_eq!(steps, ["+ user root: role operator", "- user operator: with all its keys"]);
}
