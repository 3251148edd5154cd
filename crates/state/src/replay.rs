//! The rules that came with the feature levels up to [`model::level::FLOOR`].
//!
//! Every predicate here is true for a partition that serves. An older entry is applied again after a crash, when a state
//! store is rebuilt, and on a new member. It must then have the effect that it had at first: under today's rules, a quota
//! could reject a write that was acknowledged. No other code of this crate names such a level.
//!
//! Release 0.1 has level 1, 0.2 has 11, 0.3 has 12, 0.4 has 13 and 0.5 has 14.

/// The rules of a feature level.
#[derive(Clone, Copy)]
pub(crate) struct Features(u32);

impl Features {
    pub(crate) fn of(level: u32) -> Self {
        Self(level)
    }

    /// Version records link to the current version and to the null revision.
    pub(crate) fn has_revision_links(self) -> bool {
        self.0 >= 2
    }

    /// Entries carry the leader's clock.
    pub(crate) fn has_leader_clock(self) -> bool {
        self.0 >= 2
    }

    /// A write treats an expired version as absent.
    pub(crate) fn hides_expired_versions(self) -> bool {
        self.0 >= 2
    }

    /// A command finds only the revisions that its protocol shows.
    pub(crate) fn has_protocol_rules(self) -> bool {
        self.0 >= 2
    }

    /// An account's list of containers has their creation dates.
    pub(crate) fn has_creation_dates(self) -> bool {
        self.0 >= 5
    }

    /// Buckets can have policies.
    pub(crate) fn has_bucket_policies(self) -> bool {
        self.0 >= 7
    }

    /// The blob id `NONE` marks inline data.
    pub(crate) fn has_small_objects(self) -> bool {
        self.0 >= 9
    }

    /// Volumes have a status record, and queued repairs count all lost volumes.
    pub(crate) fn has_volume_status(self) -> bool {
        self.0 >= 10
    }

    /// Accounts have a usage, and access keys record who restricted them.
    pub(crate) fn has_quotas(self) -> bool {
        self.0 >= 12
    }

    /// Touches emit events.
    pub(crate) fn has_touch_events(self) -> bool {
        self.0 >= 12
    }

    /// Former default policies are recorded, and data of another policy queues a transition.
    pub(crate) fn has_reencoding(self) -> bool {
        self.0 >= 12
    }

    /// Accounts have numbers and identities.
    pub(crate) fn has_identities(self) -> bool {
        self.0 >= 12
    }

    /// A sealed key can be one of authenticated encryption. Before, any bytes were accepted as a key.
    pub(crate) fn has_authenticated_encryption(self) -> bool {
        self.0 >= 12
    }

    /// A job that writes to a container can be a replication session.
    pub(crate) fn has_replicas(self) -> bool {
        self.0 >= 12
    }

    /// No conversion lowers the redundancy of a locked version, and a policy's former codes are recorded.
    pub(crate) fn keeps_redundancy(self) -> bool {
        self.0 >= 13
    }

    /// A version records when its data was last changed.
    pub(crate) fn has_data_times(self) -> bool {
        self.0 >= 13
    }

    /// Users are indexed regardless of case.
    pub(crate) fn has_user_index(self) -> bool {
        self.0 >= 13
    }

    /// The bytes of an account's identities and access keys are counted.
    pub(crate) fn has_iam_usage(self) -> bool {
        self.0 >= 13
    }

    /// Dates follow the leader's clock while log time is ahead of it.
    pub(crate) fn has_dates(self) -> bool {
        self.0 >= 13
    }

    /// An entry can have a log time after which its command is rejected.
    pub(crate) fn has_expiring_entries(self) -> bool {
        self.0 >= 13
    }

    /// A condition also matches the ETag that S3 shows for a version without an MD5.
    pub(crate) fn has_substitute_etags(self) -> bool {
        self.0 >= 13
    }

    /// Users and accounts can be suspended.
    pub(crate) fn has_suspensions(self) -> bool {
        self.0 >= 13
    }

    /// An access key records who created it, and its ID stays reserved after its deletion.
    pub(crate) fn reserves_key_ids(self) -> bool {
        self.0 >= 13
    }

    /// A container that any API creates holds its S3 bucket name.
    pub(crate) fn has_bucket_names(self) -> bool {
        self.0 >= 13
    }

    /// The queue of a replication records when each name last changed.
    pub(crate) fn has_change_times(self) -> bool {
        self.0 >= 13
    }

    /// A container records the times for which permanent deletions have removed its history.
    pub(crate) fn has_lost_history(self) -> bool {
        self.0 >= 13
    }

    /// Entries, versions and delete markers record their writer.
    pub(crate) fn has_writers(self) -> bool {
        self.0 >= 13
    }

    /// Accounts can be mirrored, and buckets fenced.
    pub(crate) fn has_sites(self) -> bool {
        self.0 >= 13
    }

    /// The directory records the volumes that know of starts which it has forgotten.
    pub(crate) fn has_newer_volumes(self) -> bool {
        self.0 >= 14
    }

    /// A partition records what clients delete during a recovery.
    pub(crate) fn has_recovery_deletions(self) -> bool {
        self.0 >= 14
    }

    /// A downtime before a version was created never delays its retention or its expiry.
    pub(crate) fn has_separate_downtimes(self) -> bool {
        self.0 >= 14
    }

    /// Only the source changes a mirrored account, and the other site keeps its restrictions apart.
    pub(crate) fn has_one_writer(self) -> bool {
        self.0 >= 14
    }

    /// The queue of a replication records the lowest changed version of each name.
    pub(crate) fn has_changed_versions(self) -> bool {
        self.0 >= 14
    }
}
