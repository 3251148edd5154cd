use super::*;
use crate::{Code, Result, xml::Element};
use model::{Condition, Lock, LockMode, MAX_DOCUMENT_BYTES, Retention, Tags, Version, Which};

const DAY: u64 = 24 * 3600 * 1_000_000;
const TWO_DAYS: &str = "<Expiration><Days>2</Days></Expiration>";
const MARKERS: &str =
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const TAG: &str = "<Tag><Key>k</Key><Value>v</Value></Tag>";

fn read(rules: &[&str]) -> Result<Configuration> {
    let rules = rules.iter().map(|rule| format!("<Rule><Status>Enabled</Status>{rule}</Rule>"));
    let text =
        format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", String::from_iter(rules));
    Configuration::from_xml(&Element::parse(text.as_bytes())?)
}

fn noncurrent(element: &str, count: u32) -> String {
    format!(
        "<NoncurrentVersionExpiration><{element}>{count}</{element}></NoncurrentVersionExpiration>"
    )
}

/// A revision of noon of a day, which is its number too. `a7*` is current, `a7-` a delete marker,
/// `a7h` under a hold and `a7r` retained until day 50.
fn revision(text: &str) -> Revision {
    let day: u64 = text.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
    let retention = Retention { mode: LockMode::Governance, until: 50 * DAY / 1_000_000 };
    Revision {
        key: text[..1].parse().unwrap(),
        version: Version(day),
        current: text.contains('*'),
        content: (!text.contains('-')).then(|| (Some(1), Tags::new())),
        created: day * DAY + DAY / 2,
        modified: day * DAY + DAY / 2,
        lock: Lock { retention: text.contains('r').then_some(retention), hold: text.contains('h') },
    }
}

fn due(rule: &str, listing: &str, day: u64) -> Vec<Expired> {
    let rules = read(&[rule]).unwrap();
    let (mut walk, mut due) = (Walk::new(&rules, Day::REAL), Vec::new());
    for text in listing.split(' ') {
        walk.step(revision(text), day * DAY, &mut due);
    }
    walk.finish(&mut due);
    due
}

#[test]
fn a_walk_finds_the_expired_revisions() {
    let (old, newer) = (noncurrent("NoncurrentDays", 2), noncurrent("NewerNoncurrentVersions", 1));
    let date = "<Expiration><Date>1970-01-11T00:00:00Z</Date></Expiration>";
    for (case, rule, listing, day, expected) in [
        ("days are rounded up", TWO_DAYS, "a1* b2*", 4, "a"),
        ("older versions stay", TWO_DAYS, "a2* a1 b2*- b1", 99, "a"),
        ("before the date", date, "a1*", 9, ""),
        ("at the date", date, "a1*", 10, "a"),
        ("markers age too", TWO_DAYS, "a1*- b2*-", 4, "a1"),
        ("no version is uncovered", MARKERS, "a1*- b2*- b1 c1* d1*-", 3, "a1 d1"),
        ("age counts from the successor", &old, "a9* a2 a1", 11, "a1"),
        ("covered markers go", &old, "a3* a2- a1", 6, "a2 a1"),
        ("only versions are counted", &newer, "a4* a3- a2 a1 b2* b1", 5, "a1"),
        ("locks hold", &old, "a4* a3h a2r a1", 49, "a1"),
        ("a retention ends", &old, "a4* a3h a2r", 50, "a2"),
        ("Swift made an older one current", &old, "a3 a2* a1", 99, "a1"),
    ] {
        let name = |it: &Expired| match it.which.number() {
            Some(Version(day)) => format!("{}{day}", it.key),
            None => it.key.to_string(),
        };
        let found: Vec<_> = due(rule, listing, day).iter().map(name).collect();
        assert_eq!(found.join(" "), expected, "{case}");
    }
}

#[test]
fn removals_hold_only_for_the_revision_as_it_was_listed() {
    let due = due(&(noncurrent("NoncurrentDays", 1) + TWO_DAYS), "a2* a1", 99);
    assert_eq!(due[0].which, Which::Current);
    assert_eq!(due[0].conditions, [Condition::Version(Version(2)), Condition::Modified(216_000)]);
    assert_eq!(due[1].conditions, [Condition::Version(Version(1)), Condition::Covered]);
}

#[test]
fn an_object_is_finished_when_the_next_begins() {
    let rules = read(&[TWO_DAYS]).unwrap();
    let mut walk = Walk::new(&rules, Day::REAL);
    for (text, finished) in [("a2*", None), ("a1", None), ("b2*", Some("a")), ("b1", Some("a"))] {
        walk.step(revision(text), 0, &mut Vec::new());
        assert_eq!(walk.finished().map(|key| key.as_str()), finished);
    }
}

#[test]
fn the_earliest_rule_whose_whole_filter_matches_is_told() {
    let narrow = format!(
        "<ID>\"é</ID><Filter><And><Prefix>aé</Prefix>{TAG}<ObjectSizeGreaterThan>1\
         </ObjectSizeGreaterThan><ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>{TWO_DAYS}"
    );
    let longest = "<ID>wide</ID><Expiration><Days>2147483647</Days></Expiration>";
    let rules = read(&[longest, &narrow]).unwrap();
    let told = |key, size, value: &str| {
        rules.expiration(key, size, &[("k".into(), value.into())].into(), 1).unwrap()
    };
    let expected = r#"expiry-date="Sun, 04 Jan 1970 00:00:00 GMT", rule-id="%22%C3%A9""#;
    assert_eq!(told("aéb", 2, "v"), expected);
    for (key, size, value) in [("a", 2, "v"), ("aé", 1, "v"), ("aé", 3, "v"), ("aé", 2, "")] {
        assert!(told(key, size, value).ends_with("\"wide\""));
    }
    let rules = read(&[&narrow, &format!("<Prefix>aè</Prefix>{TWO_DAYS}")]).unwrap();
    assert_eq!((rules.prefix_of_revisions(), rules.prefix_of_uploads()), (Some("a"), None));
}

#[test]
fn a_thousand_rules_fit_into_a_document() {
    let rule = format!("<Filter><Prefix>{}</Prefix></Filter>{TWO_DAYS}", "p".repeat(50));
    let rules = read(&[rule.as_str(); 1000]).unwrap();
    let stored = serde_json::to_vec(&rules).unwrap();
    assert!(stored.len() < MAX_DOCUMENT_BYTES);
    assert_eq!(serde_json::from_slice::<Configuration>(&stored).unwrap(), rules);
    assert!(read(&[rule.as_str(); 1001]).is_err());
}

#[test]
fn bad_rules_are_refused() {
    for (rule, code) in [
        ("", Code::InvalidRequest),
        ("<Expiration/>", Code::MalformedXML),
        ("<NoncurrentVersionExpiration/>", Code::MalformedXML),
        ("<Expiration><Days>0</Days></Expiration>", Code::InvalidArgument),
        ("<Expiration><Date>2030-01-01T01:00:00Z</Date></Expiration>", Code::InvalidArgument),
        ("<Expiration><Date>0001-01-01T00:00:00Z</Date></Expiration>", Code::InvalidArgument),
        ("<Transition><Days>1</Days></Transition>", Code::NotImplemented),
        ("<NoncurrentVersionTransition/>", Code::NotImplemented),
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
