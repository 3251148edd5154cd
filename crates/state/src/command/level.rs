//! The feature level that each command requires.
//!
//! A replica halts on an unknown command in the log. So a command, a variant or a field that the previous release lacks
//! is logged only once the partition is at its level, which every replica then supports.

use super::{Command, PutAccessKey, PutExpiringKey, SetSite};
use model::{Condition, Role, Timeline, level};

impl Command {
    /// The lowest feature level of a partition whose log may hold the command, or 0 if the previous release knows it.
    pub fn level(&self) -> u32 {
        match self {
            Self::EndLogin(_) | Self::PutShareLink(_) | Self::DeleteShareLink { .. } => {
                level::ENDED_LOGINS
            }
            Self::PutUser(put) if put.role == Some(Role::Viewer) => level::VIEWERS,
            Self::PutIdentity(put) if put.identity.base_role == Some(Role::Viewer) => {
                level::VIEWERS
            }
            Self::PutAccessKey(PutAccessKey::Admin { .. })
            | Self::PutExpiringKey(PutExpiringKey { put: PutAccessKey::Admin { .. }, .. }) => {
                level::ADMIN_KEYS
            }
            Self::SetCompression(_) => level::COMPRESSION,
            Self::RemoveEvents { .. } => level::EVENT_BACKLOG,
            Self::FitDefaultPolicy(_) => level::CHOSEN_DEFAULT,
            Self::SyncObject(command) if command.timeline.is_some() => level::TIMELINES,
            Self::ImportObject(command) if command.extras.timeline != Timeline::default() => {
                level::TIMELINES
            }
            Self::StoreObject(command) if command.extras.moved_from.is_some() => level::RENAMES,
            Self::CompleteUpload(command) if command.moved_from.is_some() => level::RENAMES,
            Self::StoreObject(command) => conditions(&command.conditions),
            Self::RemoveObject(command) => conditions(&command.conditions),
            Self::MakeCurrent(command) => conditions(&command.conditions),
            Self::DescribeObject(command) => conditions(&command.conditions),
            Self::LockObject(command) => conditions(&command.conditions),
            Self::CompleteUpload(command) => conditions(&command.conditions),
            Self::QueueTransition(command) => conditions(&command.conditions),
            Self::WithinQuota(within) => within.command.level(),
            Self::SetSite(command) => match &**command {
                SetSite::Share(share) | SetSite::ShareRestricted(share, _) => {
                    share.commands.iter().map(Self::level).max().unwrap_or(0)
                }
                _ => 0,
            },
            _ => 0,
        }
    }
}

fn conditions(conditions: &[Condition]) -> u32 {
    let is_new = |condition: &Condition| {
        matches!(condition, Condition::StillCovered { .. } | Condition::UnchangedSince(_))
    };
    if conditions.iter().any(is_new) { level::TIMELINES } else { 0 }
}
