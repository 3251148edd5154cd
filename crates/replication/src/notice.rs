//! The messages of a mirror that code reacts to.
//!
//! Release 0.5 stores a site's problems, notes and warnings as text, and sends them so to the other site. This is the only
//! place that recognizes one. Both releases must agree on the phrases, so do not reword them.

/// A message whose meaning matters to code. Some are about a subject, such as a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notice {
    /// A replica's site has suspended the account by itself.
    Suspended,
    /// A source's replica has only the restrictions of some identities.
    HeldRights,
    /// A replica has taken only the restrictions in its source's settings, because it is behind.
    HeldSettings,
    /// A replica's new source has not ended its first pass.
    UncomparedProperties,
    /// A replica must be saved, because its bucket was created again.
    SettingAside,
    /// The source's problem with that bucket meanwhile.
    Recreated,
    /// A replica has only the restrictions of this identity's last change.
    PartlyChanged,
    /// A replica does not have this identity yet.
    NotArrived,
    /// A former source had not sent this change.
    Unsent,
    /// A replica keeps its own storage policy in place of this one.
    LacksPolicy,
    /// A site would lose this by following the other one.
    WouldLose,
}

/// The words of a notice. Each has a fixed place, because the names in a message can contain any words.
enum Phrase {
    Whole(&'static str),
    BeforeSubject(&'static str),
    AfterSubject(&'static str),
    /// Follows advice, and precedes the subject.
    AfterAdvice(&'static str),
}

impl Notice {
    fn phrase(self) -> Phrase {
        use Phrase::{AfterAdvice, AfterSubject, BeforeSubject, Whole};
        match self {
            Self::Suspended => Whole(model::sites::SUSPENDED_HERE),
            Self::HeldRights => Whole(
                "new users and rights take effect at the replica once it has all earlier changes of \
                 objects, also the failed ones",
            ),
            Self::HeldSettings => Whole(
                "settings that grant more access take effect at the replica once it has all earlier \
                 changes of objects, also the failed ones",
            ),
            Self::UncomparedProperties => {
                Whole("the account's properties have not been compared with the source's yet")
            }
            Self::SettingAside => Whole("the old replica is being set aside"),
            Self::Recreated => {
                AfterSubject(" was created again, and the old replica is being set aside")
            }
            Self::PartlyChanged => {
                AfterSubject(" has only the restrictions of its last change at the source")
            }
            Self::NotArrived => AfterSubject(
                " of the source has not arrived, because it waits for earlier changes of objects",
            ),
            Self::Unsent => BeforeSubject("the other site may lack the last change of "),
            Self::LacksPolicy => BeforeSubject("the replica's site lacks the storage policy "),
            Self::WouldLose => AfterAdvice("It would lose: "),
        }
    }

    /// The message of a notice that has no subject.
    pub fn text(self) -> String {
        self.about("")
    }

    /// The message about a subject.
    pub fn about(self, subject: impl std::fmt::Display) -> String {
        match self.phrase() {
            Phrase::Whole(words) => words.to_owned(),
            Phrase::BeforeSubject(words) | Phrase::AfterAdvice(words) => {
                format!("{words}{subject}")
            }
            Phrase::AfterSubject(words) => format!("{subject}{words}"),
        }
    }

    /// The subject of a message, if the message is this notice.
    pub fn subject(self, message: &str) -> Option<&str> {
        match self.phrase() {
            Phrase::Whole(words) => (message == words).then_some(""),
            Phrase::BeforeSubject(words) => message.strip_prefix(words),
            Phrase::AfterSubject(words) => message.strip_suffix(words),
            Phrase::AfterAdvice(words) => Some(message.split_once(words)?.1),
        }
    }

    /// Whether a message is this notice.
    pub fn is(self, message: &str) -> bool {
        self.subject(message).is_some()
    }

    /// Whether one of the messages is this notice.
    pub fn is_in(self, messages: &[String]) -> bool {
        messages.iter().any(|message| self.is(message))
    }
}

#[cfg(test)]
mod tests {
    use super::Notice::{self, *};

    /// The texts are those of release 0.5.
    #[test]
    fn each_message_is_one_notice_whatever_its_names() {
        let messages: [(Notice, &str); 11] = [
            (Suspended, "the account is suspended"),
            (
                HeldRights,
                "new users and rights take effect at the replica once it has all earlier changes of objects, also the failed ones",
            ),
            (
                HeldSettings,
                "settings that grant more access take effect at the replica once it has all earlier changes of objects, also the failed ones",
            ),
            (
                UncomparedProperties,
                "the account's properties have not been compared with the source's yet",
            ),
            (SettingAside, "the old replica is being set aside"),
            (
                Recreated,
                "bucket the account is suspended was created again, and the old replica is being set aside",
            ),
            (PartlyChanged, "user ann has only the restrictions of its last change at the source"),
            (
                NotArrived,
                "user ann of the source has not arrived, because it waits for earlier changes of objects",
            ),
            (Unsent, "the other site may lack the last change of user ann: repeat it there"),
            (LacksPolicy, "the replica's site lacks the storage policy COLD"),
            (WouldLose, "keep it, or give it up. It would lose: user ann"),
        ];
        for (notice, message) in messages {
            for (other, _) in messages {
                assert_eq!(other.is(message), other == notice, "{other:?}: {message}");
            }
            assert!(message.ends_with(&notice.about(notice.subject(message).unwrap())));
        }
    }
}
