use super::*;
use crate::{Code, Result, xml::XmlElement};
use model::{Cause, Event, EventId, EventKind, Via};

/// Parses a configuration whose rules are each given as event, prefix and suffix.
fn read(rules: &[[&str; 3]]) -> Result<NotificationConfig> {
    let rules = String::from_iter(rules.iter().map(|[event, prefix, suffix]| {
        format!(
            "<QueueConfiguration><Queue>arn:cairn:sqs:::w</Queue><Event>s3:{event}</Event><Filter>\
             <S3Key><FilterRule><Name>Prefix</Name><Value>{prefix}</Value></FilterRule><FilterRule>\
             <Name>suffix</Name><Value>{suffix}</Value></FilterRule></S3Key></Filter></QueueConfiguration>"
        )
    }));
    let text = format!("<NotificationConfiguration>{rules}</NotificationConfiguration>");
    NotificationConfig::from_xml(&XmlElement::parse(text.as_bytes())?)
}

fn event(kind: EventKind, via: Via, key: &str) -> Event {
    Event {
        id: EventId { sequence: 1, number: 0 },
        kind,
        time: 0,
        object: key.parse().unwrap(),
        version: None,
        size: 0,
        etag: None,
        cause: Cause { via, ..Cause::default() },
    }
}

#[test]
fn event_matches_a_rule_by_name_and_key() {
    let rules = [
        ["ObjectCreated:*", "a+b%2B", ".jpg"],
        ["ObjectCreated:Copy", "", ".png"],
        ["ObjectRemoved:Delete", "", ""],
    ];
    let rules = read(&rules).unwrap();
    for (kind, via, key, expected) in [
        (EventKind::Completed, Via::Request, "a b+c.jpg", Some("rule-1")),
        (EventKind::Stored, Via::Request, "c.jpg", None),
        (EventKind::Stored, Via::Copy, "c.png", Some("rule-2")),
        (EventKind::Stored, Via::Form, "c.png", None),
        (EventKind::Removed, Via::Request, "c", Some("rule-3")),
        (EventKind::Marked, Via::Request, "c", None),
        (EventKind::Removed, Via::Lifecycle, "c", None),
    ] {
        let event = event(kind, via, key);
        assert_eq!(rules.rule_for(&event).map(|rule| rule.id.as_str()), expected, "{event:?}");
    }
}

#[test]
fn overlapping_rules_and_unknown_events_are_rejected() {
    let code = |rules: &[[&str; 3]]| read(rules).unwrap_err().code;
    let overlapping = [["ObjectCreated:*", "a", ".jpg"], ["ObjectCreated:Put", "ab", "g"]];
    assert_eq!(code(&overlapping), Code::InvalidArgument);
    assert_eq!(code(&[["ObjectCreated", "", ""]]), Code::InvalidArgument);
    for event in ["ObjectTagging:*", "MultipartUpload:Aborted", "ObjectAccessed:*"] {
        assert_eq!(code(&[[event, "", ""]]), Code::NotImplemented, "{event}");
    }
}

#[test]
fn event_without_a_client_has_all_required_fields() {
    let rules = read(&[["ObjectCreated:*", "", ""]]).unwrap();
    let (account, bucket) = ("main".parse().unwrap(), "b".parse().unwrap());
    let source = EventSource { region: "here", account: &account, bucket: &bucket };
    for (kind, via, expected) in [
        (EventKind::Removed, Via::Lifecycle, r#""sourceIPAddress":"s3.amazonaws.com""#),
        (EventKind::Stored, Via::Request, r#""sourceIPAddress":"0.0.0.0""#),
        (EventKind::Stored, Via::Request, r#""eTag":"""#),
    ] {
        let message = source.message(&rules.rules()[0], &event(kind, via, "k"), None);
        assert!(message.contains(expected), "{message}");
    }
}
