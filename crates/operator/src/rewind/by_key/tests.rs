use super::*;
use model::{Authorship, ContentId};

const TIME: u64 = 100;

fn writer(letter: char) -> Writer {
    match letter {
        '?' => Writer::unknown(),
        'R' => Writer::cluster(),
        _ => Writer::from_encoded(&format!("kKEY{letter} a:ann")),
    }
}

/// One word for each revision, the oldest first. Only revision 0 is from before the time. A word has the letter of the
/// writer, and then those of the writers who changed the version in place since the time.
fn revisions(words: &str) -> Vec<AuthoredEntry> {
    let mut revisions = Vec::new();
    for (number, word) in (0..).zip(words.split(' ')) {
        let mut writers = word.chars().map(writer);
        let mut authorship = Authorship::new(writers.next().unwrap());
        for editor in writers {
            authorship.record_edit(editor, 2 * TIME);
        }
        revisions.push(AuthoredEntry::new(entry(number), authorship));
    }
    revisions.last_mut().unwrap().entry.latest = true;
    revisions
}

fn entry(number: u64) -> ObjectEntry {
    ObjectEntry {
        name: "o".parse().unwrap(),
        version: Version(number),
        id: None,
        latest: false,
        current_since: None,
        current_until: None,
        marker: false,
        drained: false,
        content: ContentId([0; ContentId::LEN]),
        size: 0,
        hash: None,
        md5: None,
        mime_type: String::new(),
        notes: Default::default(),
        checksum: None,
        lock: Default::default(),
        owner: None,
        parts: None,
        policy: "SINGLE".parse().unwrap(),
        created: TIME + number,
        modified: TIME + number,
        delete_at: None,
        properties: None,
        tags: None,
    }
}

/// The history for the key `K`.
fn summarize(revisions: &[AuthoredEntry]) -> KeyHistory {
    let mut history = KeyHistory::new("KEYK".parse().unwrap(), TIME, revisions.last().unwrap());
    for revision in revisions.iter().rev() {
        history.add(revision);
    }
    history
}

#[test]
fn the_version_below_the_keys_newest_run_is_restored() {
    for (words, target) in [("B K", 0), ("K K K", 0), ("? KK", 0), ("BB K", 0), ("B K B K K", 2)] {
        let revisions = revisions(words);
        let history = summarize(&revisions);
        let newest = revisions.last().unwrap().entry.version;
        assert_eq!(history.decide(), KeyDecision::Revert { newest }, "{words}");
        assert_eq!(history.target().unwrap().version, Version(target), "{words}");
    }
}

#[test]
fn an_object_that_did_not_exist_has_no_target() {
    let mut revisions = revisions("B K");
    assert_eq!(summarize(&revisions[1..]).target(), None);
    revisions[0].entry.marker = true;
    assert_eq!(summarize(&revisions).target(), None);
}

#[test]
fn later_writes_and_changes_in_place_are_not_reverted() {
    for (words, decision) in [
        ("K B", KeyDecision::Untouched),
        ("B K C", KeyDecision::Keep(writer('C'))),
        ("BK", KeyDecision::Fail(CURRENT_EDITED)),
        ("KK", KeyDecision::Fail(CURRENT_EDITED)),
        ("BK K", KeyDecision::Fail(BASE_EDITED)),
        ("B KB K", KeyDecision::Fail(RUN_EDITED)),
        ("B KBK", KeyDecision::Fail(RUN_EDITED)),
        ("B KB R", KeyDecision::Fail(RUN_EDIT_COVERED)),
        ("B KB C R", KeyDecision::Keep(writer('R'))),
    ] {
        assert_eq!(summarize(&revisions(words)).decide(), decision, "{words}");
    }
}

#[test]
fn the_keys_change_of_a_noncurrent_version_is_reported() {
    for words in ["BK B", "KK B", "BK B K", "BK K B"] {
        let history = summarize(&revisions(words));
        assert_eq!(history.edited_noncurrent, Some(Version(0)), "{words}");
        assert!(history.is_matched(), "{words}");
    }
    assert_eq!(summarize(&revisions("B KK K")).edited_noncurrent, None);
}

#[test]
fn changes_that_may_be_the_keys_are_reported() {
    for words in ["B ?", "B ? B", "B?", "BKB", "BKB B B"] {
        assert!(summarize(&revisions(words)).is_unattributed, "{words}");
    }
    for words in ["?", "? K", "?BB", "BBK"] {
        assert!(!summarize(&revisions(words)).is_unattributed, "{words}");
    }
    let mut before_the_upgrade = revisions("?");
    before_the_upgrade[0].entry.modified += 1;
    assert!(summarize(&before_the_upgrade).is_unattributed);

    let mut misdated = summarize(&revisions("K"));
    misdated.has_unclear_dates = true;
    assert_eq!(misdated.decide(), KeyDecision::Fail(DATES_UNCLEAR));
}

#[test]
fn a_version_that_was_made_current_is_not_replaced() {
    let with_current = |number: usize| {
        let mut revisions = revisions("B K K");
        revisions[2].entry.latest = false;
        revisions[number].entry.latest = true;
        revisions[number].entry.current_since = Some(2 * TIME);
        summarize(&revisions).decide()
    };
    assert_eq!(with_current(0), KeyDecision::Keep(Writer::unknown()));
    assert_eq!(with_current(1), KeyDecision::Fail(MADE_CURRENT));

    let mut covered = revisions("B B K");
    covered[2].authorship.replaced_current_link = true;
    assert_eq!(summarize(&covered).decide(), KeyDecision::Fail(BASE_UNCLEAR));

    let date = covered[2].entry.created;
    covered[0].timeline.push(model::Turn { kind: TurnKind::Noncurrent, date, log_time: 2 });
    let history = summarize(&covered);
    assert_eq!(history.decide(), KeyDecision::Revert { newest: Version(2) });
    assert_eq!(history.target().unwrap().version, Version(0));
}

#[test]
fn a_deletion_that_another_rewind_repeated_is_still_the_keys() {
    let with_markers = |words: &str| {
        let mut revisions = revisions(words);
        revisions[1].entry.marker = true;
        revisions[3].entry.marker = true;
        summarize(&revisions)
    };
    assert!(with_markers("B K C R").is_key_change_current);
    assert!(!with_markers("B K C C").is_key_change_current);
    assert_eq!(with_markers("B K C R K").decide(), KeyDecision::Fail(BASE_REPEATS_KEY));
}
