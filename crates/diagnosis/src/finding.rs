//! A finding is any condition of a cluster that an operator should know of. `kinds` has the table of all.

pub(crate) mod details;
mod kinds;

pub use kinds::{Finding, FullPart, Kind};

use model::{AccountName, VolumeId};
use serde::{Serialize, Serializer};

/// How much a finding matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// A fact about the setup. The cluster is healthy.
    Note,
    /// An operator has caused it on purpose, and has yet to end it.
    Planned,
    /// It needs a person, but no check fails.
    Warning,
    /// A fault: `cairn cluster status --check` fails.
    Problem,
    /// A fault that makes objects unavailable.
    Critical,
}

/// The released list in which programs find a kind. A new kind belongs in `Warnings`, whatever its severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum List {
    /// The problems of `cluster status`. `findings` of `cluster health` has them under the kind `problem`.
    Problems,
    /// The same, but `cluster health` has another finding instead, which names the disk.
    StatusOnly,
    /// `findings` of `cluster health`.
    Findings,
    /// `warnings` of `cluster health`. From [`Severity::Problem`] on, also the problems of `cluster status`.
    Warnings,
}

/// Defines [`Finding`] and [`Kind`]. An entry has the name, the [`Severity`], the [`List`], `Step` or `NoStep`, and the
/// fields.
macro_rules! findings {
    (@has Step) => { true };
    (@has NoStep) => { false };
    ($(
        $(#[$doc:meta])*
        $kind:ident = $name:literal, $severity:ident, $list:ident, $step:ident {
            $($(#[$attribute:meta])* $field:ident: $type:ty),* $(,)?
        }
    )*) => {
        /// A condition that an operator should know of. Times are microseconds since 1970.
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
        #[serde(tag = "kind", remote = "Self")]
        #[allow(missing_docs, reason = "the variants describe their fields")]
        pub enum Finding {
            $($(#[$doc])* #[serde(rename = $name)] $kind { $($(#[$attribute])* $field: $type),* },)*
        }

        /// A [`Finding`] without its fields.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
        }

        impl Finding {
            /// Its kind.
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$kind { .. } => Kind::$kind,)*
                }
            }
        }

        impl Kind {
            /// Every kind, in ascending order.
            pub const ALL: &'static [Self] = &[$(Self::$kind),*];

            /// Its name in JSON and in metrics. Kinds may share a name.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            /// How much it matters.
            pub fn severity(self) -> $crate::Severity {
                match self {
                    $(Self::$kind => $crate::Severity::$severity,)*
                }
            }

            /// Where programs find it.
            pub fn list(self) -> $crate::List {
                match self {
                    $(Self::$kind => $crate::List::$list,)*
                }
            }

            /// Whether an operator may have something to do about it.
            pub fn has_step(self) -> bool {
                match self {
                    $(Self::$kind => findings!(@has $step),)*
                }
            }
        }
    };
}
use findings;

impl Kind {
    /// Whether it fails `cairn cluster status --check`, and has a series in `cairn_problems`.
    pub fn is_problem(self) -> bool {
        self.severity() >= Severity::Problem
    }

    /// Whether `cairn_findings` has a series with its name. Further notes get none, because users' alert rules would
    /// fire for them.
    pub fn has_series(self) -> bool {
        match self {
            Self::SharedDisk
            | Self::CheaperCode
            | Self::StrongerGoal
            | Self::LogTimeAhead
            | Self::ClockUnconfirmed => true,
            Self::DiskUnresponsive => false,
            _ if self.severity() == Severity::Note => false,
            _ => matches!(self.list(), List::Findings | List::Warnings),
        }
    }
}

impl Finding {
    /// The name of its kind.
    pub fn name(&self) -> &'static str {
        self.kind().name()
    }

    /// The severity of its kind.
    pub fn severity(&self) -> Severity {
        self.kind().severity()
    }

    /// Whether it fails `cairn cluster status --check`.
    pub fn is_problem(&self) -> bool {
        self.kind().is_problem()
    }

    /// Whether it says that some partition has no working leader.
    pub fn is_leaderless(&self) -> bool {
        self.kind() == Kind::NoLeader || self.is_outage()
    }

    /// Whether it says that some metadata has no majority.
    pub fn is_outage(&self) -> bool {
        matches!(self.kind(), Kind::MajorityLost | Kind::SetWithoutMajority)
    }

    /// Whether it is about a broken link.
    pub fn is_broken_link(&self) -> bool {
        self.kind() == Kind::LinkBroken
    }

    /// The account whose users can cause it, any number of times.
    pub fn account(&self) -> Option<&AccountName> {
        match self {
            Self::KeyExpiring { account, .. } => account.as_ref(),
            Self::NearQuota { account, .. }
            | Self::LifecycleFailing { account, .. }
            | Self::EventsFailing { account, .. }
            | Self::EventsBehind { account, .. }
            | Self::EventsBlocking { account }
            | Self::EventsDropped { account, .. }
            | Self::ReplicationPaused { account, .. }
            | Self::ReplicationFailed { account, .. }
            | Self::ReplicationBehind { account, .. }
            | Self::ReplicationNotCompared { account, .. } => Some(account),
            _ => None,
        }
    }

    /// The volume that its next step concerns.
    pub fn volume(&self) -> Option<VolumeId> {
        match self {
            Self::NamedInTrash { volume }
            | Self::DiskDown { volume, .. }
            | Self::OlderCopy { volume }
            | Self::GarbageHeld { volume, .. }
            | Self::SlowVolume { volume, .. }
            | Self::Draining { volume, .. }
            | Self::VolumeEmpty { volume, .. } => Some(volume.id),
            Self::VolumeDown { volume, .. } => Some(volume.id),
            _ => None,
        }
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The released JSON of the problems, which has none of their fields.
#[derive(Serialize)]
#[serde(tag = "kind", rename = "problem")]
struct ProblemJson {
    problem: Kind,
    text: String,
}

impl Serialize for Finding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.kind().list() {
            List::Problems | List::StatusOnly => {
                ProblemJson { problem: self.kind(), text: self.text() }.serialize(serializer)
            }
            // The derived function.
            List::Findings | List::Warnings => Finding::serialize(self, serializer),
        }
    }
}
