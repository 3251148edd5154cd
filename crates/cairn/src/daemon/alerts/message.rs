//! Turns a report into an alert. One JSON body suits webhooks, ntfy, Slack, and the chats that take Slack's format.

use super::{changes::Conditions, outbox::Alert};
use crate::output::{printable, time::rfc3339};
use diagnosis::{Finding, Kind, Report, Severity, State, Step, Verdict};
use serde_json::{Value, json};
use std::{cmp::Reverse, collections::BTreeSet};

/// Discord rejects a text of over 2,000 characters, and ntfy one of over 4,096 bytes.
const MAX_TITLE_BYTES: usize = 200;
const MAX_MESSAGE_BYTES: usize = 1700;

/// Keeps the body below ntfy's limit for JSON.
const MAX_FINDINGS: usize = 20;

/// Names each finding that needs a person, and each state up to the report's.
pub fn conditions(report: &Report) -> Conditions {
    let mut alarming = BTreeSet::new();
    for finding in report.findings().filter(|finding| finding.severity() >= Severity::Warning) {
        let kind = finding.name();
        let name = match (finding, finding.volume()) {
            // A busy store causes this, and nobody can do anything about it. It only delays a recovery.
            (Finding::NotChecked { .. }, _) => None,
            (Finding::NodeSilent { node, .. }, _) => Some(format!("{kind} {node}")),
            // After a restart of its server, a volume that is down is missing too. That is no news.
            (Finding::VolumeMissing { volume, .. }, _) => {
                Some(format!("{} {}", Kind::VolumeDown.name(), volume.id))
            }
            (_, Some(volume)) => Some(format!("{kind} {volume}")),
            // However many buckets a tenant has, it causes one alert.
            _ if let Some(account) = finding.account() => Some(format!("{kind} {account}")),
            // Other findings are counted.
            _ => (1..).map(|n| format!("{kind} #{n}")).find(|name| !alarming.contains(name)),
        };
        alarming.extend(name);
    }
    if report.state == State::Critical {
        alarming.insert(State::Critical.text().to_owned());
    }
    // Planned work and a pending census cause these too.
    let states = [State::Attention, State::Degraded].into_iter().filter(|it| *it <= report.state);
    let mut all = alarming.clone();
    all.extend(states.map(|state| state.text().to_owned()));
    let is_known = !matches!(report.health.verdict, Verdict::Unknown { .. });
    Conditions { all, alarming, is_complete: report.is_complete && is_known }
}

/// `now` is in microseconds since 1970.
pub fn change(report: &Report, host: &str, now: u64) -> Alert {
    let mut lines = vec![report.headline().text];
    lines.extend(report.next.iter().map(|step| format!("next: {step}")));
    for task in report.tasks() {
        lines.push(format!("- {}", task.text));
        lines.extend(task.step.iter().map(|step| format!("  next: {step}")));
    }
    let mut body = body(host, report.state.text(), &lines, now);
    body["state"] = json!(report.state);
    let findings = most_important(report.steps());
    let first_step = findings.iter().find_map(|finding| finding.step.as_ref());
    body["next"] = json!(report.next.as_ref().or(first_step));
    body["findings"] = json!(findings);
    let priority = match report.state {
        State::Healthy | State::Attention => 3,
        State::Degraded => 4,
        State::Critical => 5,
    };
    Alert { conditions: conditions(report).all, body: body.to_string(), priority }
}

/// The worst come first, but many findings of one kind displace no other kind.
fn most_important(mut findings: Vec<Step>) -> Vec<Step> {
    findings.retain(|finding| finding.severity > Severity::Note);
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let mut kinds = BTreeSet::new();
    let (firsts, others): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|finding| kinds.insert(finding.kind));
    let mut chosen = Vec::from_iter(firsts.into_iter().chain(others).take(MAX_FINDINGS));
    chosen.sort_by_key(|finding| Reverse(finding.severity));
    chosen
}

pub fn test(host: &str, now: u64) -> Alert {
    let lines = ["An operator has run `cairn alert test`. Nothing needs to be done.".to_owned()];
    Alert { body: body(host, "test", &lines, now).to_string(), priority: 3, ..Alert::default() }
}

fn body(host: &str, summary: &str, lines: &[String], now: u64) -> Value {
    let time = rfc3339(now);
    let title = shortened(printable(&format!("Cairn on {host}: {summary}")), MAX_TITLE_BYTES);
    let lines = Vec::from_iter(lines.iter().map(|line| printable(line)));
    // An alert may wait for its receiver, so it says when it was made.
    let message = format!("{}\nas of {time}", shortened(lines.join("\n"), MAX_MESSAGE_BYTES));
    let chat_title = shortened(for_chat(&title), MAX_TITLE_BYTES);
    let chat_message = shortened(for_chat(&message), MAX_MESSAGE_BYTES + 50);
    json!({
        "text": format!("{chat_title}\n```\n{chat_message}\n```"),
        "unfurl_links": false,
        "title": title,
        "message": message,
        "host": host,
        "time": time,
        "state": "test",
        "next": null,
        "findings": [],
    })
}

/// Keeps a text inside its code block, where chats show no markup. Slack still reads `<…>` there, and others `@name`.
fn for_chat(text: &str) -> String {
    let escaped = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    escaped.replace('`', "'").replace('@', "@\u{200b}")
}

fn shortened(mut text: String, max_bytes: usize) -> String {
    if text.len() > max_bytes {
        text.truncate(text.floor_char_boundary(max_bytes));
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_findings_of_one_kind_displace_no_other() {
        let step = |kind: Kind| Step {
            kind,
            severity: kind.severity(),
            text: String::new(),
            step: None,
            commands: Vec::new(),
        };
        let kinds = [vec![Kind::VolumeFull; 24], vec![Kind::NearQuota]].concat();
        let chosen = most_important(kinds.into_iter().map(step).collect());
        assert_eq!((chosen.len(), chosen.last()), (MAX_FINDINGS, Some(&step(Kind::NearQuota))));
    }

    #[test]
    fn names_stay_text_and_fit_every_receiver() {
        let name = "<!channel> @everyone ``` <https://a|b> &\r\nx-title: é".to_owned();
        for count in [1, 500] {
            let body = body(&name, "test", &vec![name.clone(); count], 0);
            let [text, message] = ["text", "message"].map(|key| body[key].as_str().unwrap());
            assert!(!text.contains(['<', '>', '\r']) && !text.contains("@everyone"), "{text}");
            assert_eq!(text.matches('`').count(), 6, "{text}");
            assert!(text.chars().count() <= 2000 && message.len() <= 4096);
            assert!(message.starts_with("<!channel> @everyone ```") && !message.contains("\nx-"));
        }
    }
}
