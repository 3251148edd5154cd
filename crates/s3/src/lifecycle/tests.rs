use super::*;
use crate::{Code, Result, xml::XmlElement};
use model::{Condition, Lock, LockMode, MAX_DOCUMENT_BYTES, Retention, Tags, Version, Which};

const DAY: u64 = 24 * 3600 * 1_000_000;
const TWO_DAYS: &str = "<Expiration><Days>2</Days></Expiration>";
const MARKERS: &str =
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const TAG: &str = "<Tag><Key>k</Key><Value>v</Value></Tag>";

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

/// Parses a test notation like `a7`: the object `a`, in a version that was created at noon of day 7 and has the number
/// 7. `a7*` is current, `a7-` is a delete marker, `a7h` has a legal hold, and `a7r` is retained until day 50.
fn listed_version(text: &str) -> ListedVersion {
    let day: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
    let retention = Retention { mode: LockMode::Governance, until: 50 * DAY / 1_000_000 };
    ListedVersion {
        key: text[..1].parse().unwrap(),
        version: Version(day),
        current: text.contains('*'),
        size_and_tags: (!text.contains('-')).then(|| (Some(1), Tags::new())),
        created: day * DAY + DAY / 2,
        modified: day * DAY + DAY / 2,
        lock: Lock { retention: text.contains('r').then_some(retention), hold: text.contains('h') },
    }
}

fn due(rule: &str, listing: &str, day: u64) -> Vec<ExpiredVersion> {
    let rules = read(&[rule]).unwrap();
    let (mut scan, mut due) = (ExpiryScan::new(&rules, LifecycleDay::REAL), Vec::new());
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
    assert_eq!(due[1].conditions, [Condition::Version(Version(1)), Condition::Covered]);
}

#[test]
fn an_object_is_finished_when_the_next_begins() {
    let rules = read(&[TWO_DAYS]).unwrap();
    let mut scan = ExpiryScan::new(&rules, LifecycleDay::REAL);
    for (text, finished) in [("a2*", None), ("a1", None), ("b2*", Some("a")), ("b1", Some("a"))] {
        scan.step(listed_version(text), 0, &mut Vec::new());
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
        ("<Transition><Days>1</Days></Transition>", Code::NotImplemented),
        ("<NoncurrentVersionTransition/>", Code::NotImplemented),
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
