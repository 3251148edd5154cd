//! Decides how to revert what one access key did to an object.
//!
//! A revision is *the key's* if the key added it after the time of the rewind. The *run* is the newest unbroken
//! sequence of such revisions, and the *base* is the revision that was current before the run, whatever its date.

use super::{
    in_place::{EditReview, Reset},
    logins::LoginChanges,
};
use model::{AccessKeyId, AuthoredEntry, ObjectEntry, TurnKind, Version, Writer, WriterKind};

const CURRENT_EDITED: &str =
    "the key changed its tags, ACL, lock or metadata in place, or took part in its upload";
const BASE_EDITED: &str = "the key changed the tags, ACL, lock or metadata of the earlier version in place, or took part in its upload";
const BASE_DRAINED: &str = "the data of the earlier version was discarded";
const BASE_UNCLEAR: &str = "the version before the key's change is unknown, because a version had been made current \
    or had a time limit";
const DATES_UNCLEAR: &str =
    "a wrong clock has dated one of its versions, so the key's changes since that time are unknown";
const MADE_CURRENT: &str = "somebody made the key's version current";
const RUN_EDITED: &str =
    "somebody else changed the key's version in place, or took part in its upload";
const RUN_EDIT_COVERED: &str =
    "somebody else changed the key's version in place, and a rewind may have covered that change";
const BASE_REPEATS_KEY: &str = "the earlier version repeats a write or deletion by the key, perhaps through another \
    rewind: restore a version by hand";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum KeyDecision {
    /// The key has added no revision, and has not changed the current one.
    Untouched,
    Fail(&'static str),
    /// This writer came after the key.
    Keep(Writer),
    /// Restore the target, provided that this revision is still current.
    Revert {
        newest: Version,
    },
}

/// A summary of an object's revisions. Its size depends only on the number of versions to reset.
pub(super) struct KeyHistory {
    key: AccessKeyId,
    time: u64,
    newest: AuthoredEntry,
    /// May be a delete marker.
    current: Option<AuthoredEntry>,
    run: Option<Run>,
    /// Whether a rewind may have added the revision just above the run.
    may_rewind_cover_run: bool,
    /// Whether the key added any revision, even one that is dated before the time.
    has_key_written: bool,
    /// Whether the key changed a version in place that is not its own.
    has_key_edited: bool,
    /// What reverts the key's changes of tags and ACLs.
    pub(super) resets: Vec<Reset>,
    /// The newest noncurrent version that is not the key's, and that keeps a change in place by the key.
    pub(super) edited_noncurrent: Option<Version>,
    /// Whether the current revision repeats one of the key's revisions.
    pub(super) is_key_change_current: bool,
    pub(super) has_unclear_dates: bool,
    /// Whether a change since the time has no known writer.
    pub(super) is_unattributed: bool,
    pub(super) logins: LoginChanges,
}

#[derive(Default)]
struct Run {
    base: Option<AuthoredEntry>,
    /// The date of the run's newest revision before which the next older one was not simply current, until the revision
    /// that stopped being current at that date is found.
    unclear_base_at: Option<u64>,
    is_edited_by_others: bool,
    /// Whether the base may be a rewind's copy of one of the key's older revisions.
    may_base_repeat_key: bool,
}

impl KeyHistory {
    pub(super) fn new(key: AccessKeyId, time: u64, newest: &AuthoredEntry) -> Self {
        Self {
            key,
            time,
            newest: newest.clone(),
            current: None,
            run: None,
            may_rewind_cover_run: false,
            has_key_written: false,
            has_key_edited: false,
            resets: Vec::new(),
            edited_noncurrent: None,
            is_key_change_current: false,
            has_unclear_dates: false,
            is_unattributed: false,
            logins: LoginChanges::default(),
        }
    }

    /// Whether the key may have changed a version in place since the time, and has not added it.
    pub(super) fn may_be_edited_by_key(&self, revision: &AuthoredEntry) -> bool {
        let Some(edit) = &revision.authorship.edit else { return false };
        let may_hide_edit = edit.other_writer_date > self.time && !self.is_added_by_key(revision);
        may_hide_edit || self.is_only_edited_by_key(revision)
    }

    /// Plans the reset of such a version if nobody else changed it. If no change remains then, the version counts as
    /// unchanged in [`Self::add`], which must follow.
    pub(super) fn settle_edit(&mut self, revision: &mut AuthoredEntry, review: EditReview) {
        let is_key_last = self.is_only_edited_by_key(revision);
        self.has_key_edited |= is_key_last;
        let Some(edit) = &mut revision.authorship.edit else { return };
        if let Some(reset) = review.reset {
            if !is_key_last || edit.other_writer_date > self.time {
                return;
            }
            self.resets.push(reset);
        }
        if review.is_complete {
            edit.date = 0;
            edit.other_writer_date = 0;
        }
    }

    /// Takes every revision, from the newest to the oldest.
    pub(super) fn add(&mut self, revision: &AuthoredEntry) {
        let AuthoredEntry { entry, authorship, .. } = revision;
        self.has_key_written |= self.is_key(&authorship.writer);
        self.is_unattributed |= self.has_unknown_change(revision);
        self.logins.add(revision, &self.key, self.time);
        if self.is_unattributed {
            self.logins.clear_count();
        }
        if entry.latest {
            self.current = Some(revision.clone());
        } else if self.edited_noncurrent.is_none() && self.is_only_edited_by_key(revision) {
            self.edited_noncurrent = Some(entry.version);
        }
        if let Some(current) = &self.current
            && self.is_added_by_key(revision)
            && repeats(current, entry)
        {
            self.is_key_change_current = true;
        }

        let is_added_by_key = self.is_added_by_key(revision);
        if let Some(run) = &mut self.run
            && !is_added_by_key
            && run.unclear_base_at.is_some_and(|date| has_stopped_at(revision, date))
        {
            run.base = Some(revision.clone());
            run.unclear_base_at = None;
            run.may_base_repeat_key = false;
            return;
        }
        if let Some(Run { base: Some(base), may_base_repeat_key, .. }) = &mut self.run {
            *may_base_repeat_key |=
                is_added_by_key && may_be_from_rewind(base) && repeats(base, entry);
            return;
        }
        if is_added_by_key {
            let edit = authorship.edit.as_ref();
            let is_edited_by_others =
                edit.is_some_and(|edit| !self.is_key(&edit.writer) || edit.other_writer_date > 0);
            let run = self.run.get_or_insert_default();
            run.is_edited_by_others |= is_edited_by_others;
            if authorship.replaced_current_link {
                run.unclear_base_at.get_or_insert(entry.created);
            }
        } else if let Some(run) = &mut self.run {
            run.base = Some(revision.clone());
        } else {
            self.may_rewind_cover_run = may_be_from_rewind(revision);
        }
    }

    /// Whether the key changed the object since the time, or may have by the dates.
    pub(super) fn is_matched(&self) -> bool {
        self.has_key_edited
            || self.edited_noncurrent.is_some()
            || self.decide() != KeyDecision::Untouched
    }

    /// The version that reads returned before the run.
    pub(super) fn target(&self) -> Option<&ObjectEntry> {
        self.base().map(|base| &base.entry).filter(|entry| !entry.marker)
    }

    pub(super) fn decide(&self) -> KeyDecision {
        let current = self.current.as_ref();
        if current.is_some_and(|current| self.is_only_edited_by_key(current)) {
            return KeyDecision::Fail(CURRENT_EDITED);
        }
        if self.has_unclear_dates && self.has_key_written {
            return KeyDecision::Fail(DATES_UNCLEAR);
        }
        let Some(run) = &self.run else { return KeyDecision::Untouched };
        let is_run_on_top = self.is_added_by_key(&self.newest);
        if !current.is_some_and(|current| self.is_added_by_key(current)) {
            if run.is_edited_by_others && self.may_rewind_cover_run {
                return KeyDecision::Fail(RUN_EDIT_COVERED);
            }
            // Making an older version current records no writer.
            let writer = if is_run_on_top {
                Writer::unknown()
            } else {
                self.newest.authorship.writer.clone()
            };
            return KeyDecision::Keep(writer);
        }
        let newest = &self.newest.entry;
        if !newest.latest || newest.current_since.is_some() {
            KeyDecision::Fail(MADE_CURRENT)
        } else if run.unclear_base_at.is_some() {
            KeyDecision::Fail(BASE_UNCLEAR)
        } else if run.is_edited_by_others {
            KeyDecision::Fail(RUN_EDITED)
        } else if self.base().is_some_and(|base| self.is_only_edited_by_key(base)) {
            KeyDecision::Fail(BASE_EDITED)
        } else if run.may_base_repeat_key {
            KeyDecision::Fail(BASE_REPEATS_KEY)
        } else if self.target().is_some_and(|target| target.drained) {
            KeyDecision::Fail(BASE_DRAINED)
        } else {
            KeyDecision::Revert { newest: newest.version }
        }
    }

    fn base(&self) -> Option<&AuthoredEntry> {
        self.run.as_ref()?.base.as_ref()
    }

    fn is_key(&self, writer: &Writer) -> bool {
        writer.key() == Some(self.key.as_str())
    }

    fn is_added_by_key(&self, revision: &AuthoredEntry) -> bool {
        revision.entry.created > self.time && self.is_key(&revision.authorship.writer)
    }

    /// Whether a version is not the key's, but the key changed it in place since the time.
    fn is_only_edited_by_key(&self, revision: &AuthoredEntry) -> bool {
        let Some(edit) = &revision.authorship.edit else { return false };
        edit.date > self.time && self.is_key(&edit.writer) && !self.is_added_by_key(revision)
    }

    fn has_unknown_change(&self, revision: &AuthoredEntry) -> bool {
        let AuthoredEntry { entry, authorship, .. } = revision;
        let is_unknown = |writer: &Writer| writer.kind() == WriterKind::Unknown;
        let is_left_by_expiry = entry.marker && entry.delete_at.is_some();
        if entry.created > self.time && is_unknown(&authorship.writer) && !is_left_by_expiry {
            return true;
        }
        let Some(edit) = &authorship.edit else {
            // Before writers were recorded, a change in place left only its date.
            return is_unknown(&authorship.writer) && !entry.marker && entry.modified > self.time;
        };
        let may_hide_edit_by_key = edit.other_writer_date > self.time
            && !self.is_key(&edit.writer)
            && !self.is_added_by_key(revision);
        may_hide_edit_by_key || (edit.date > self.time && is_unknown(&edit.writer))
    }
}

fn has_stopped_at(revision: &AuthoredEntry, date: u64) -> bool {
    let mut turns = revision.timeline.own_turns();
    turns.any(|turn| turn.kind == TurnKind::Noncurrent && turn.date == date)
}

/// A rewind uses the native API, which accepts no access keys.
fn may_be_from_rewind(revision: &AuthoredEntry) -> bool {
    revision.authorship.writer.key().is_none()
}

fn repeats(newer: &AuthoredEntry, older: &ObjectEntry) -> bool {
    let repeats_deletion = newer.entry.marker && older.marker && may_be_from_rewind(newer);
    repeats_deletion || have_same_data(&newer.entry, older)
}

fn have_same_data(a: &ObjectEntry, b: &ObjectEntry) -> bool {
    let has_same_hash = a.hash.is_some() && a.hash == b.hash;
    // A multipart object has an ETag in place of a hash.
    let has_same_etag =
        a.parts.is_some() && b.parts.is_some() && a.md5 == b.md5 && a.notes == b.notes;
    !a.marker && !b.marker && a.size == b.size && (has_same_hash || has_same_etag)
}

#[cfg(test)]
mod tests;
