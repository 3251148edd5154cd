//! The commands that a node rejects while its disk is nearly full.

use super::{Command, PutDocument};
use model::ReplicationAction;

impl Command {
    /// Whether the command adds to the data that users store. The other commands stay available on a nearly full
    /// disk, so that operators can re-register, add and drain volumes, replace leaked keys and release legal holds.
    pub fn grows(&self) -> bool {
        match self {
            Self::PutIdentity(put) => return put.creates(),
            Self::SetReplication(set) => return matches!(set.action, ReplicationAction::Start(_)),
            Self::SyncObject(_) => return self.growth().is_some(),
            Self::RatedConversion(rated) => return Self::from(rated.conversion.clone()).grows(),
            _ => {}
        }
        !matches!(
            self,
            Self::DeleteAccount { .. }
                | Self::DeleteContainer { .. }
                | Self::DeleteObject(_)
                | Self::RemoveObject(_)
                | Self::DeleteEmptyContainer { .. }
                | Self::FlushUnlocked(_)
                | Self::LockObject(_)
                | Self::Abort { .. }
                | Self::AbortUpload(_)
                | Self::Drain(_)
                | Self::Purge(_)
                | Self::Flush(_)
                | Self::FlushAccount { .. }
                | Self::DropImported(_)
                | Self::DiscardSnapshot(_)
                | Self::DeleteUser { .. }
                | Self::PutUser(_)
                | Self::DeleteIdentity { .. }
                | Self::PutKmsKey(..)
                | Self::DeleteKmsKey { .. }
                | Self::SetPoliciesBind(_)
                | Self::ConfirmClock
                | Self::PutMasterKey(_)
                | Self::PutAccessKey(_)
                | Self::PutExpiringKey(_)
                | Self::RecordKeyUses(_)
                | Self::SetSuspended(_)
                | Self::EndLogin(_)
                | Self::DeleteShareLink { .. }
                | Self::SuspendUnusedGrants(_)
                | Self::DeleteAccessKey(_)
                | Self::ReleaseBucket { .. }
                | Self::PutDocument(PutDocument { bytes: None, .. })
                | Self::EventsDone { .. }
                | Self::RemoveEvents { .. }
                | Self::RecordJob(_)
                | Self::RecordReplication(_)
                | Self::RecordDataCheck { .. }
                | Self::RecordMirrorHash { .. }
                | Self::VerifyData { .. }
                | Self::SetReplica(_)
                | Self::SetSite(_)
                | Self::SetBucketSite(_)
                | Self::RaiseFeatureLevel { .. }
                | Self::RegisterVolume(_)
                | Self::OpenVolume(_)
                | Self::OpenKind { .. }
                | Self::SetPolicyClass { .. }
                | Self::MarkVolume { .. }
                | Self::SetWorker(_)
                | Self::SetMembers(_)
                | Self::ChangeSets(_)
                | Self::MarkQuotas(_)
                | Self::PutToken { .. }
                | Self::UseToken { .. }
                | Self::FinishRecovery
                | Self::NoteRecovery(_)
                | Self::SetAdministrative { .. }
                | Self::SetPolicy { .. }
                | Self::FitDefaultPolicy(_)
                | Self::SetGoal(_)
                | Self::SetMinParity(_)
                | Self::SetCompression(_)
                | Self::FinishTransition(_)
                | Self::RefreshAccount { .. }
                | Self::RefreshContainer { .. }
                | Self::CorrectCounters(_)
        )
    }
}
