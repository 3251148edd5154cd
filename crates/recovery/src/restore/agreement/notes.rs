//! The sentences in which a restore says what it has changed, and what it cannot mend.

use std::collections::BTreeMap;

/// Maximum sentences per topic. The bound is per topic, so that a flood on one topic does not hide the others.
const MAX_SENTENCES: usize = 10;

/// What a sentence is about. The topics are printed in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    LostKeys,
    DisabledKeys,
    SuspendedAccounts,
    SuspendedGrants,
    NewerAccounts,
    MissingAccounts,
    Volumes,
    Policies,
    Names,
    MissingBuckets,
    ReturnedBuckets,
    Mirrors,
}

impl Topic {
    /// Completes the line "N more ...", which replaces the sentences beyond [`MAX_SENTENCES`].
    fn summary(self) -> &'static str {
        match self {
            Self::LostKeys => "keys are lost",
            Self::DisabledKeys => "KMS keys were added as disabled: see `cairn kms list`",
            Self::SuspendedAccounts => "accounts were suspended: see `cairn account list`",
            Self::SuspendedGrants => "names cannot use what other accounts have granted to them",
            Self::NewerAccounts => "accounts are newer than the restored users",
            Self::MissingAccounts => "accounts were created again without a quota",
            Self::Volumes => "volumes are unknown: see `cairn volume list`",
            Self::Policies => "storage policies were missing: see `cairn storage-policy list`",
            Self::Names => "bucket names are used by several accounts",
            Self::MissingBuckets => "buckets are missing",
            Self::ReturnedBuckets => "deleted buckets are back",
            Self::Mirrors => "buckets do not match their mirror: see `cairn replication status`",
        }
    }
}

/// The sentences of a restore, by topic.
#[derive(Default)]
pub(super) struct Notes(BTreeMap<Topic, TopicNotes>);

#[derive(Default)]
struct TopicNotes {
    sentences: Vec<String>,
    /// The number of sentences beyond [`MAX_SENTENCES`].
    omitted: u64,
}

impl Notes {
    pub(super) fn add(&mut self, topic: Topic, sentence: String) {
        let TopicNotes { sentences, omitted } = self.0.entry(topic).or_default();
        if sentences.len() < MAX_SENTENCES {
            // A sentence contains names that users chose, which must not control the operator's terminal.
            sentences.push(sentence.replace(char::is_control, "?"));
        } else {
            *omitted += 1;
        }
    }

    pub(super) fn sentences(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (topic, TopicNotes { sentences, omitted }) in &self.0 {
            all.extend_from_slice(sentences);
            if *omitted > 0 {
                all.push(format!("{omitted} more {}", topic.summary()));
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_topic_is_bounded_and_hides_no_other() {
        let mut notes = Notes::default();
        for number in 0..25 {
            notes.add(Topic::MissingBuckets, format!("bucket\n{number}"));
        }
        notes.add(Topic::LostKeys, "key".to_owned());
        let sentences = notes.sentences();
        assert_eq!(sentences[..2], ["key", "bucket?0"]);
        assert_eq!(sentences[1 + MAX_SENTENCES..], ["15 more buckets are missing"]);
    }
}
