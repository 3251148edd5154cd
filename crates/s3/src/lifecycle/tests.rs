use super::*;
use crate::{Code, Result, xml::XmlElement};
use model::{
    Condition, Lock, LockMode, MAX_DOCUMENT_BYTES, Recency, Retention, Tags, Turn, TurnKind,
    Version, VersionId, Versioning, Which,
};

const DAY: u64 = 24 * 3600 * 1_000_000;
const TWO_DAYS: &str = "<Expiration><Days>2</Days></Expiration>";
const MARKERS: &str =
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const TAG: &str = "<Tag><Key>k</Key><Value>v</Value></Tag>";
const ON_DAY_TEN: &str =
    "<Transition><Date>1970-01-11T00:00:00Z</Date><StorageClass>D</StorageClass></Transition>";
const ONE_NEWER: &str = "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>";

fn read(rules: &[&str]) -> Result<LifecycleConfig> {
    let rules = rules.iter().map(|rule| format!("<Rule><Status>Enabled</Status>{rule}</Rule>"));
    let text =
        format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", String::from_iter(rules));
    LifecycleConfig::from_xml(&XmlElement::parse(text.as_bytes())?)
}

fn noncurrent(element: &str, count: u32) -> String {
    format!(
        "<NoncurrentVersionExpiration><{element}>{count}</{element}></NoncurrentVersionExpiration>"
    )
}

fn after(days: i32, class: &str) -> String {
    format!("<Transition><Days>{days}</Days><StorageClass>{class}</StorageClass></Transition>")
}

fn after_noncurrent(days: u32, more: &str) -> String {
    format!(
        "<NoncurrentVersionTransition><NoncurrentDays>{days}</NoncurrentDays>{more}\
         <StorageClass>N</StorageClass></NoncurrentVersionTransition>"
    )
}

/// Parses a test notation like `a7`: the object `a`, in a version that was created at noon of day 7 and has the number
/// 7. `a7*` is current, `a7-` is a delete marker, `a7h` has a legal hold, and `a7r` is retained until day 50.
/// `a7:COLD` has the policy `COLD`. `a7@8..9` was current again from day 8 to day 9.
fn listed_version(text: &str) -> ListedVersion {
    let (text, policy) = text.split_once(':').unwrap_or((text, "EC42"));
    let (text, period) = text.split_once('@').unwrap_or((text, ""));
    let turn = |kind, day: &str| {
        let day: u64 = day.parse().unwrap();
        Turn { kind, date: day * DAY + DAY / 2, log_time: day }
    };
    let period = period.split_once("..");
    let day: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
    let retention = Retention { mode: LockMode::Governance, until: 50 * DAY / 1_000_000 };
    ListedVersion {
        key: text[..1].parse().unwrap(),
        version: Version(day),
        current: text.contains('*'),
        size_and_tags: (!text.contains('-')).then(|| (Some(1), Tags::new())),
        created: day * DAY + DAY / 2,
        modified: day * DAY + DAY / 2,
        last_turn: period.map(|(_, end)| turn(TurnKind::Noncurrent, end)),
        last_return: period.map_or(0, |(start, _)| turn(TurnKind::Current, start).date),
        recency: match period {
            Some((start, _)) => turn(TurnKind::Current, start).recency(),
            None => Recency::of_creation(Version(day)),
        },
        lock: Lock { retention: text.contains('r').then_some(retention), hold: text.contains('h') },
        data: (!text.contains('-')).then(|| (policy.parse().unwrap(), Some(1))),
    }
}

fn due(rule: &str, listing: &str, day: u64) -> Vec<ExpiredVersion> {
    scan(&read(&[rule]).unwrap(), listing, day).expired
}

fn scan(rules: &LifecycleConfig, listing: &str, day: u64) -> DueActions {
    let (mut scan, mut due) =
        (LifecycleScan::new(rules, LifecycleDay::REAL), DueActions::default());
    for text in listing.split(' ') {
        scan.step(listed_version(text), day * DAY, &mut due);
    }
    scan.finish(&mut due);
    due
}

#[test]
fn scan_finds_expired_versions() {
    let (old, newer) = (noncurrent("NoncurrentDays", 2), noncurrent("NewerNoncurrentVersions", 1));
    let date = "<Expiration><Date>1970-01-11T00:00:00Z</Date></Expiration>";
    for (case, rule, listing, day, expected) in [
        ("days are rounded up", TWO_DAYS, "a1* b2*", 4, "a"),
        ("older versions stay", TWO_DAYS, "a2* a1 b2*- b1", 99, "a"),
        ("before the date", date, "a1*", 9, ""),
        ("at the date", date, "a1*", 10, "a"),
        ("markers age too", TWO_DAYS, "a1*- b2*-", 4, "a1"),
        ("a marker above a version stays", MARKERS, "a1*- b2*- b1 c1* d1*-", 3, "a1 d1"),
        ("age counts from the successor", &old, "a9* a2 a1", 11, "a1"),
        ("noncurrent markers expire", &old, "a3* a2- a1", 6, "a2 a1"),
        ("only versions are counted", &newer, "a4* a3- a2 a1 b2* b1", 5, "a1"),
        ("locks hold", &old, "a4* a3h a2r a1", 49, "a1"),
        ("a retention ends", &old, "a4* a3h a2r", 50, "a2"),
        ("Swift made an older one current", &old, "a3 a2* a1", 99, "a1"),
        ("age counts from the last turn", &old, "a9* a2@2..3 a1@3..9", 11, "a2"),
        ("and ends as any other", &old, "a9* a1@3..9", 12, "a1"),
        ("a displaced newest version ages", &old, "a2@2..3 a1*", 6, "a2"),
        ("a restored version counts as newer", &newer, "a9* a3 a2 a1@4..9", 10, "a2 a3"),
    ] {
        let name = |expired: &ExpiredVersion| match expired.which.number() {
            Some(Version(day)) => format!("{}{day}", expired.key),
            None => expired.key.to_string(),
        };
        let expired_names: Vec<_> = due(rule, listing, day).iter().map(name).collect();
        assert_eq!(expired_names.join(" "), expected, "{case}");
    }
}

#[test]
fn deletes_are_conditional_on_the_listed_state() {
    let due = due(&(noncurrent("NoncurrentDays", 1) + TWO_DAYS), "a2* a1", 99);
    assert_eq!(due[0].which, Which::Current);
    assert_eq!(due[0].conditions, [Condition::Version(Version(2)), Condition::Modified(216_000)]);
    assert_eq!(
        due[1].conditions,
        [Condition::Version(Version(1)), Condition::StillCovered { last_return: 0 }]
    );
}

#[test]
fn the_delete_of_a_restored_version_names_its_last_return() {
    let due = due(&noncurrent("NoncurrentDays", 1), "a9* a1@3..9", 99);
    assert_eq!(due[0].conditions[1], Condition::StillCovered { last_return: 3 * DAY + DAY / 2 });
}

#[test]
fn an_object_is_finished_when_the_next_begins() {
    let rules = read(&[TWO_DAYS]).unwrap();
    let mut scan = LifecycleScan::new(&rules, LifecycleDay::REAL);
    for (text, finished) in [("a2*", None), ("a1", None), ("b2*", Some("a")), ("b1", Some("a"))] {
        scan.step(listed_version(text), 0, &mut DueActions::default());
        assert_eq!(scan.finished().map(|key| key.as_str()), finished);
    }
}

#[test]
fn earliest_matching_rule_is_reported() {
    let narrow = format!(
        "<ID>\"é</ID><Filter><And><Prefix>aé</Prefix>{TAG}<ObjectSizeGreaterThan>1\
         </ObjectSizeGreaterThan><ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>{TWO_DAYS}"
    );
    let longest = "<ID>wide</ID><Expiration><Days>2147483647</Days></Expiration>";
    let rules = read(&[longest, &narrow]).unwrap();
    let expiration = |key, size, value: &str| {
        rules.expiration(key, size, &[("k".into(), value.into())].into(), 1).unwrap()
    };
    let expected = r#"expiry-date="Sun, 04 Jan 1970 00:00:00 GMT", rule-id="%22%C3%A9""#;
    assert_eq!(expiration("aéb", 2, "v"), expected);
    for (key, size, value) in [("a", 2, "v"), ("aé", 1, "v"), ("aé", 3, "v"), ("aé", 2, "")] {
        assert!(expiration(key, size, value).ends_with("\"wide\""));
    }
    let rules = read(&[&narrow, &format!("<Prefix>aè</Prefix>{TWO_DAYS}")]).unwrap();
    assert_eq!(rules.prefixes_of_versions(), ["aè", "aé"]);
    assert_eq!((rules.prefix_of_versions(), rules.prefix_of_uploads()), (Some("a"), None));
}

#[test]
fn a_thousand_rules_fit_into_the_stored_size_limit() {
    let rule = format!("<Filter><Prefix>{}</Prefix></Filter>{TWO_DAYS}", "p".repeat(50));
    let rules = read(&[rule.as_str(); 1000]).unwrap();
    let stored = serde_json::to_vec(&rules).unwrap();
    assert!(stored.len() < MAX_DOCUMENT_BYTES);
    assert_eq!(serde_json::from_slice::<LifecycleConfig>(&stored).unwrap(), rules);
    assert!(read(&[rule.as_str(); 1001]).is_err());
}

#[test]
fn bad_rules_are_rejected() {
    for (rule, code) in [
        ("", Code::InvalidRequest),
        ("<Expiration/>", Code::MalformedXML),
        ("<NoncurrentVersionExpiration/>", Code::MalformedXML),
        ("<Expiration><Days>0</Days></Expiration>", Code::InvalidArgument),
        ("<Expiration><Date>2030-01-01T01:00:00Z</Date></Expiration>", Code::InvalidArgument),
        ("<Expiration><Date>0001-01-01T00:00:00Z</Date></Expiration>", Code::InvalidArgument),
        ("<Transition><Days>1</Days></Transition>", Code::MalformedXML),
        ("<Transition><StorageClass>A</StorageClass></Transition>", Code::MalformedXML),
        ("<NoncurrentVersionTransition/>", Code::MalformedXML),
        (&ON_DAY_TEN.replace("<Date>", "<Days>1</Days><Date>"), Code::MalformedXML),
        (&ON_DAY_TEN.replace("<Date>", &format!("{ONE_NEWER}<Date>")), Code::MalformedXML),
        (&ON_DAY_TEN.replace("T00", "T01"), Code::InvalidArgument),
        (&after(-1, "A"), Code::InvalidArgument),
        (&after(1, "no class"), Code::InvalidStorageClass),
        (&(after(1, "A") + &after(1, "B")), Code::InvalidRequest),
        (&(after(1, "A") + &after(2, "A")), Code::InvalidRequest),
        (&(after_noncurrent(1, "") + &after_noncurrent(2, "")), Code::InvalidRequest),
        (&String::from_iter((0..33).map(|n| after(n, &format!("C{n}")))), Code::InvalidRequest),
        ("<Expiration><ExpiredObjectAllVersions/></Expiration>", Code::NotImplemented),
        (&noncurrent("NewerNoncurrentVersions", 101), Code::InvalidArgument),
        (&format!("<Filter>logs/</Filter>{TWO_DAYS}"), Code::MalformedXML),
        (&format!("<Filter><Suffix>a</Suffix></Filter>{TWO_DAYS}"), Code::MalformedXML),
        (&format!("<Filter><And/>{TAG}</Filter>{TWO_DAYS}"), Code::MalformedXML),
        (&format!("<Filter/><Prefix>a</Prefix>{TWO_DAYS}"), Code::MalformedXML),
        (&format!("<Filter><And>{TAG}{TAG}</And></Filter>{TWO_DAYS}"), Code::InvalidRequest),
        (&format!("<Filter>{TAG}</Filter>{MARKERS}"), Code::InvalidRequest),
    ] {
        assert_eq!(read(&[rule]).unwrap_err().code, code, "{rule}");
    }
}

#[test]
fn scan_finds_due_transitions() {
    let (old, expiry) = (after_noncurrent(2, ""), noncurrent("NoncurrentDays", 5));
    let (glacier, infrequent) = (after(1, "GLACIER"), after(2, "STANDARD_IA"));
    let cases: [(&str, &[&str], &str, u64, &str); 14] = [
        ("day 0 ends at midnight", &[&after(0, "A")], "a1* b2*", 2, "a1:A"),
        ("only current versions", &[&after(0, "A")], "a2* a1 b2*- b1", 9, "a2:A"),
        ("before the date", &[ON_DAY_TEN], "a1*", 9, ""),
        ("at the date", &[ON_DAY_TEN], "a1*", 10, "a1:D"),
        ("filters apply", &[&format!("<Prefix>b</Prefix>{ON_DAY_TEN}")], "a1* b1*", 10, "b1:D"),
        ("the latest wins", &[&after(5, "B"), &after(1, "A")], "a1* b4*", 7, "a1:B b4:A"),
        ("never warmer", &[&infrequent], "a1*:GLACIER b1*:COLD", 9, "b1:STANDARD_IA"),
        ("nor after a missed step", &[&glacier, &infrequent], "a1*", 9, "a1:GLACIER"),
        ("but back to STANDARD", &[&after(1, "STANDARD")], "a1*:GLACIER", 9, "a1:STANDARD"),
        ("age counts from the successor", &[&old], "a9* a3 a2- a1", 11, "a1:N"),
        ("newer versions stay", &[&after_noncurrent(0, ONE_NEWER)], "a3* a2 a1", 9, "a1:N"),
        ("deletion wins", &[&old, &expiry], "a6* a2 a1", 9, "a2:N"),
        ("unless a lock prevents it", &[&old, &expiry], "a2* a1h", 9, "a1:N"),
        ("a version below a new marker moves", &[TWO_DAYS, ON_DAY_TEN], "a1*", 10, "a1:D"),
    ];
    for (case, rules, listing, day, expected) in cases {
        let due = scan(&read(rules).unwrap(), listing, day).transitions;
        let names = due.iter().map(|due| format!("{}{}:{}", due.key, due.version.0, due.class));
        assert_eq!(Vec::from_iter(names).join(" "), expected, "{case}");
    }
    let due = scan(&read(&[ON_DAY_TEN, &old]).unwrap(), "a2* a1", 99).transitions;
    assert_eq!(due[0].condition, Condition::Modified(216_000));
    assert_eq!(due[1].condition, Condition::StillCovered { last_return: 0 });
}

#[test]
fn the_minimum_size_applies_unless_the_rule_filters_by_size() {
    let sized = "<Filter><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter>";
    for (minimum, filter, class, size, expected) in [
        ("all_storage_classes_128K", "", "GLACIER", 131_071, 0),
        ("all_storage_classes_128K", "", "GLACIER", 131_072, 1),
        ("all_storage_classes_128K", sized, "GLACIER", 1, 1),
        ("varies_by_storage_class", "", "GLACIER", 1, 1),
        ("varies_by_storage_class", "", "GLACIER_IR", 1, 0),
    ] {
        let mut rules = read(&[&(after(0, class) + filter)]).unwrap();
        assert_eq!(rules.minimum_size(), None);
        rules.set_minimum_size(minimum).unwrap();
        assert_eq!(rules.minimum_size(), Some(minimum));
        assert_eq!(rules.transitions("a", Some(size), &Tags::new()).count(), expected);
    }
}

#[test]
fn only_transitions_add_fields_to_the_stored_form() {
    let transitions = after(0, "N") + ON_DAY_TEN + &after_noncurrent(0, ONE_NEWER);
    let with_transitions = concat!(
        r#"{"rules":[{"id":"r","filter":{},"transitions":[{"when":{"Days":0},"class":"N"},"#,
        r#"{"when":{"Date":864000000000},"class":"D"},"#,
        r#"{"when":{"NoncurrentDays":0},"newer":1,"class":"N"}]}],"minimum_size":"AllClasses"}"#
    );
    let without = r#"{"rules":[{"id":"r","filter":{},"expiration":{"Days":2}}]}"#;
    for (actions, stored) in [(TWO_DAYS, without), (&transitions, with_transitions)] {
        let mut rules = read(&[&format!("<ID>r</ID><Filter/>{actions}")]).unwrap();
        let xml = XmlElement::parse(rules.to_xml().as_bytes()).unwrap();
        assert_eq!(LifecycleConfig::from_xml(&xml).unwrap(), rules);
        rules.set_minimum_size("all_storage_classes_128K").unwrap();
        assert_eq!(serde_json::to_string(&rules).unwrap(), stored);
        assert_eq!(serde_json::from_str::<LifecycleConfig>(stored).unwrap(), rules);
    }
}

#[test]
fn transitions_need_their_classes() {
    let check = |rule: &str| {
        let rules = read(&[rule]).unwrap();
        rules.check_transitions(&["A".parse().unwrap()]).map_err(|error| error.code)
    };
    assert_eq!(check(&(after(1, "A") + &after(2, "STANDARD"))), Ok(()));
    assert_eq!(check(&after(1, "STANDARD_IA")), Err(Code::InvalidStorageClass));
    assert_eq!(check(TWO_DAYS), Ok(()));
}

#[test]
fn a_transition_does_not_count_as_a_deletion() {
    let rule = format!("<Prefix>b</Prefix>{ON_DAY_TEN}");
    assert!(!read(&[&rule]).unwrap().expires_versions());
    assert!(read(&[TWO_DAYS, &rule]).unwrap().only_relaxes(&read(&[TWO_DAYS]).unwrap()));
}

/// The plan at the start of day 100. `a7n` is a null version, and each version has one byte.
fn plan(rule: &str, versioning: Versioning, listing: &str) -> DeletionPlan {
    let rules = read(&[rule]).unwrap();
    let mut forecast = LifecycleForecast::new(&rules, LifecycleDay::REAL, versioning, 100 * DAY);
    for text in listing.split(' ') {
        let id = text.contains('n').then_some(VersionId::Null);
        forecast.add_version(listed_version(text), id, 1);
    }
    forecast.finish()
}

#[test]
fn a_plan_includes_the_old_versions_that_an_expiry_creates() {
    let then_days = |days| format!("{TWO_DAYS}{}", noncurrent("NoncurrentDays", days));
    let then_newer = format!("{TWO_DAYS}{}", noncurrent("NewerNoncurrentVersions", 1));
    for (case, rule, listing, expected) in [
        ("an overdue object ages from now", then_days(30), "a1*", [0, 1, 1]),
        ("a day too late for the month", then_days(31), "a1*", [0, 0, 1]),
        ("the periods add up", then_days(29), "a98* b99*", [0, 1, 2]),
        ("a hold protects", then_days(1), "a1*h", [0, 0, 0]),
        ("markers are not counted", then_days(1), "a3*- a2- a1", [1, 1, 1]),
        ("Swift made an older one current", then_days(1), "a3 a2*", [0, 2, 2]),
        ("the kept version is displaced", then_newer.clone(), "a3* a2 a1", [1, 2, 2]),
        ("an expiry after the month", then_newer.replace(">2<", ">200<"), "a3* a2", [0, 0, 1]),
    ] {
        let DeletionPlan { at_once, within_month, in_all } =
            plan(&rule, Versioning::Unlimited, listing);
        let found = [at_once, within_month, in_all].map(|deletions| deletions.old_versions);
        assert_eq!(found, expected, "{case}");
    }
}

#[test]
fn a_plan_follows_the_versioning_mode_and_counts_bytes_once() {
    let both = format!("{TWO_DAYS}{}", noncurrent("NoncurrentDays", 1));
    for (versioning, rule, listing, old_versions, bytes) in [
        (Versioning::Unlimited, both.as_str(), "a1*n", 1, 1),
        (Versioning::OFF, both.as_str(), "a1*", 0, 1),
        (Versioning::Paused, both.as_str(), "a1*n", 0, 1),
        (Versioning::Paused, both.as_str(), "a1*", 1, 1),
        (Versioning::Paused, TWO_DAYS, "a2* a1n", 1, 2),
    ] {
        let expected = Deletions { objects: 1, old_versions, uploads: 0, bytes };
        assert_eq!(plan(rule, versioning, listing).in_all, expected, "{versioning:?} {listing}");
    }
}
