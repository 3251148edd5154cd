use super::*;
use crate::{Code, Result, xml::Element};
use model::{Cause, Event, EventId, EventKind, Via};

/// Rules by event, prefix and suffix.
fn read(rules: &[[&str; 3]]) -> Result<Configuration> {
    let rules = String::from_iter(rules.iter().map(|[event, prefix, suffix]| {
        format!(
            "<QueueConfiguration><Queue>arn:cairn:sqs:::w</Queue><Event>s3:{event}</Event><Filter>\
             <S3Key><FilterRule><Name>Prefix</Name><Value>{prefix}</Value></FilterRule><FilterRule>\
             <Name>suffix</Name><Value>{suffix}</Value></FilterRule></S3Key></Filter></QueueConfiguration>"
        )
    }));
    let text = format!("<NotificationConfiguration>{rules}</NotificationConfiguration>");
    Configuration::from_xml(&Element::parse(text.as_bytes())?)
}

#[test]
fn an_event_goes_to_the_rule_with_its_name_and_key() {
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
        let event = Event {
            id: EventId { sequence: 1, number: 0 },
            kind,
            time: 0,
            object: key.parse().unwrap(),
            version: None,
            size: 0,
            etag: None,
            cause: Cause { via, ..Cause::default() },
        };
        assert_eq!(rules.rule_for(&event).map(|rule| rule.id.as_str()), expected, "{event:?}");
    }
}

#[test]
fn overlapping_rules_and_unknown_events_are_refused() {
    let code = |rules: &[[&str; 3]]| read(rules).unwrap_err().code;
    let overlapping = [["ObjectCreated:*", "a", ".jpg"], ["ObjectCreated:Put", "ab", "g"]];
    assert_eq!(code(&overlapping), Code::InvalidArgument);
    assert_eq!(code(&[["ObjectCreated", "", ""]]), Code::InvalidArgument);
    assert_eq!(code(&[["ObjectTagging:*", "", ""]]), Code::NotImplemented);
}
