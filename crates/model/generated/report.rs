// This file is @generated.
/// What is known of a volume whose server runs without it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Absence {
    /// The path that the server keeps free for the volume, or for its replacement.
    pub empty_path: Option<EmptyPath>,
    /// The number of the server's paths that fail to open. An error names no volume, so this one may
    /// be at any of them.
    pub unopened_paths: u32,
}
/// A configured path that had a volume, and has none now.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EmptyPath {
    /// The directory that a volume would have.
    pub path: String,
    /// The missing volume for which the path is kept free; empty if there is none. After mounts have
    /// shifted, that volume was last seen at another path.
    pub identity: String,
    /// Whether an empty file system is mounted there.
    pub has_new_disk: bool,
    /// Whether the path is on the file system of a working volume, as the volumes of a trial are.
    pub is_beside_volumes: bool,
}
/// The result of a gateway's last check of a Vault.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VaultStatus {
    /// The Vault's name in the gateway's settings.
    pub vault: String,
    /// The gateway's host and first port.
    pub gateway: String,
    /// Why the check failed. Completes "Vault NAME".
    pub failure: Option<String>,
    /// The token's remaining seconds, if they are few and no renewal extends them.
    pub token_seconds: Option<u64>,
}
/// The state of a worker in one gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayWorker {
    /// The worker.
    pub worker: Worker,
    /// The gateway's host and first port.
    pub gateway: String,
    /// Whether a job is running.
    pub busy: bool,
    /// Recent throughput, in units of work per second.
    pub per_second: u64,
    /// A recent panic.
    pub trouble: Option<String>,
}
/// The servers that a daemon reaches poorly or not at all.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LinkReport {
    /// The daemon's address in the cluster map, or the name of a gateway.
    pub daemon: String,
    /// The faulty links.
    pub links: Vec<LinkStatus>,
    /// Whether the daemon needs more processor time than it gets.
    pub processors_exhausted: bool,
}
/// A faulty link to a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkStatus {
    /// The server's address.
    pub address: String,
    /// What is wrong.
    pub fault: ProbeFault,
    /// On a slow link, the time that a probe takes. Otherwise for how long the probes have failed.
    pub millis: u32,
}
/// A gateway's report about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GatewayStatus {
    /// The gateway's host and first port.
    pub gateway: String,
    /// Whether requests wait, and none of them makes progress.
    pub stalled: bool,
    /// Whether the gateway cannot reach a majority of some partition's nodes.
    pub cut_off: bool,
    /// Whether requests have advanced since the previous report.
    pub serving: bool,
    /// The result of its own checks; empty from release 0.5.
    pub checks: GatewayChecks,
    /// Whether the gateway is a process of its own. No other sign shows that such a one is dead.
    pub separate: bool,
    /// Whether this is the last report of a gateway that was told to stop.
    pub stopped: bool,
}
/// The result of a gateway's periodic checks. The texts are for people, and quote no secret.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GatewayChecks {
    /// The HTTPS certificate in use.
    pub certificate: Option<CertificateDates>,
    /// Why files with certificates, tokens or secrets cannot be loaded.
    pub rejected_files: Vec<String>,
    /// Why the keys of OIDC providers cannot be read.
    pub oidc_failures: Vec<String>,
    /// Why the audit log cannot be written or uploaded.
    pub audit_trouble: Option<String>,
}
/// The validity of a certificate, by the gateway's clock.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CertificateDates {
    /// Its file.
    pub path: String,
    /// Negative if the certificate is not valid yet.
    pub age_seconds: i64,
    /// Negative if it has expired.
    pub seconds_left: i64,
}
/// An object version that is unreadable because too few of its chunks remain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct LostObject {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object's name.
    pub object: ObjectName,
    /// The version.
    pub version: Version,
}
/// The status of one metadata node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Default)]
pub struct NodeStatus {
    /// The node.
    pub id: NodeId,
    /// The version of its software.
    pub version: String,
    /// The replicas it hosts.
    pub replicas: Vec<ReplicaStatus>,
    /// Volumes whose last heartbeat here is too old, or that sent none since this node started.
    pub unheard: Vec<VolumeId>,
    /// The disk of its data directory, once it has been checked.
    pub disk: Option<DiskStatus>,
    /// Configured volumes that chunk servers do not serve, with one message each.
    pub left_out: Vec<String>,
    /// The highest feature level that the node's software supports.
    pub highest_level: u32,
    /// Why the node cannot serve, apart from its disk and from partitions without a leader.
    pub trouble: Option<String>,
    /// Whether the cluster was restored, and no operator has finished the recovery.
    pub recovering: bool,
    /// Why the node's audit log cannot be written or uploaded; otherwise empty.
    #[serde(skip)]
    pub audit_trouble: Option<String>,
    /// The recent reports of gateways about Vaults that need attention.
    #[serde(skip)]
    pub vaults: Vec<VaultStatus>,
    /// By how many microseconds the log time of a partition is ahead of the cluster's time, at most.
    #[serde(skip)]
    pub log_time_ahead: u64,
    /// The recent reports of gateways about their workers.
    #[serde(skip)]
    pub gateway_workers: Vec<GatewayWorker>,
    /// The recent reports of daemons that have a faulty link.
    #[serde(skip)]
    pub links: Vec<LinkReport>,
    /// The links that failed the probes of this call.
    #[serde(skip)]
    pub probed_links: Option<LinkReport>,
    /// Whether the node is ready, has free space, and is not about to stop.
    #[serde(skip)]
    pub offers_to_lead: bool,
    /// The volumes that are not checked, so that their disks can sleep.
    #[serde(skip)]
    pub asleep: Vec<VolumeId>,
    /// Present while the node's log syncs many times more slowly than those of its peers.
    #[serde(skip)]
    pub slow_syncs: Option<SlowSyncs>,
    /// The recent reports of gateways about themselves.
    #[serde(skip)]
    pub gateways: Vec<GatewayStatus>,
    /// The volumes whose last heartbeat reported them as unresponsive.
    #[serde(skip)]
    pub unresponsive_volumes: Vec<VolumeId>,
    /// The same for the disk of the node's log.
    #[serde(skip)]
    pub unresponsive_log: bool,
    /// The volumes that show that the metadata was rolled back.
    #[serde(skip)]
    pub newer_volumes: Vec<VolumeId>,
    /// Some containers for each of the `policies` of the replicas.
    #[serde(skip)]
    pub policy_uses: Vec<PolicyUse>,
    /// Absent in a cluster, and if no volume is on another disk than the metadata.
    #[serde(skip)]
    pub copies: Option<CopyStatus>,
    /// `ACCOUNT/BUCKET` of a bucket in which unconfirmed steps of the clock have delayed a retention, a lifecycle rule or
    /// an expiry by over a day; otherwise empty.
    #[serde(skip)]
    pub overdue_bucket: Option<String>,
    /// The addresses of the processes that still run, although their metadata nodes are no longer members.
    #[serde(skip)]
    pub former_members: Vec<String>,
    /// The name of the node's machine, as a location has it by default; empty if it is not known.
    #[serde(skip)]
    pub host: String,
    /// The encrypted versions that no key opens, in the partitions that the node leads.
    #[serde(skip)]
    pub versions_without_key: u64,
    /// Absent in a cluster, and if the data disks hold no shares of the secret.
    #[serde(skip)]
    pub shares: Option<ShareStatus>,
    /// The inline objects in which this node's packer has found data that does not match its hash.
    #[serde(skip)]
    pub corrupt_small_objects: u64,
    /// How long the node has been running.
    #[serde(skip)]
    pub uptime_seconds: u64,
    /// The size of the file system of `disk`, in bytes.
    #[serde(skip)]
    pub disk_capacity: u64,
    /// Why the receivers of the node's alerts and heartbeats keep failing; one entry for each that does.
    #[serde(skip)]
    pub alert_failures: Vec<String>,
    /// The separate gateways that have reported to the node, but not lately.
    #[serde(skip)]
    pub absent_gateways: Vec<AbsentGateway>,
}
/// The typical times of a sync of the log.
#[derive(Debug, Clone, PartialEq, Eq, Copy)]
pub struct SlowSyncs {
    /// On this node.
    pub millis: u32,
    /// On its peers.
    pub peer_millis: u32,
}
/// The status of a partition's replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Default)]
pub struct ReplicaStatus {
    /// Its partition.
    pub partition: PartitionId,
    /// `leader`, `follower`, `learner`, `candidate` or `shutdown`.
    pub state: String,
    /// The leader it follows.
    pub leader: Option<NodeId>,
    /// Its Raft term.
    pub term: u64,
    /// The last entry of its log.
    pub last_log: u64,
    /// The last entry it applied.
    pub applied: u64,
    /// The last entry its snapshot holds.
    pub snapshot: u64,
    /// Chunks that wait to be deleted.
    pub deletions_queued: u64,
    /// Metachunks that wait to be repaired.
    pub repairs_queued: u64,
    /// On a leader: repair statistics since its election.
    pub repairs: Option<RepairStatus>,
    /// The searches for chunks on lost volumes.
    pub searches: Vec<SearchStatus>,
    /// The partition's feature level, as applied by this replica.
    pub level: u32,
    /// On a leader: the policies of the partition's containers, as far as they have been scanned.
    pub policies: Vec<PolicyName>,
    /// The inline objects that are not packed yet, if any.
    pub waiting: Option<WaitingStatus>,
    /// Whether work waits for the replica, and none of it completes.
    #[serde(skip)]
    pub stalled: bool,
}
/// The copies of a single server's metadata on its volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyStatus {
    /// Whether the operator has switched the copies off.
    pub is_off: bool,
    /// The number of copies that are kept up to date.
    pub current: u32,
    /// The number of copies that a start needs to take the metadata over; 0 before the first copy is
    /// complete.
    pub needed: u32,
    /// The time for which an acknowledged change may be missing from the copies.
    pub lag_millis: u64,
    /// Why changes are not copied to enough disks.
    pub trouble: Option<String>,
    /// The number of volumes that would be lost together with the metadata.
    pub volumes_on_system_disk: u32,
}
/// What the data disks of a single server hold of its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStatus {
    /// The working disks that have a share.
    pub disks: u32,
    /// The number of disks that give the secret together.
    pub needed: u32,
    /// Why shares cannot be read or written.
    pub trouble: Option<String>,
}
/// A partition's packing backlog: inline objects that are not packed yet.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct WaitingStatus {
    /// The number of unpacked objects.
    pub contents: u64,
    /// Their total size in bytes.
    pub bytes: u64,
    /// How long the oldest has waited.
    pub oldest_seconds: u64,
    /// On a leader: the error of the last pack, if it failed.
    pub trouble: Option<String>,
}
/// Repair statistics of a partition's leader since its election.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct RepairStatus {
    /// Chunks rebuilt.
    pub repaired: u64,
    /// Failed attempts.
    pub failed: u64,
    /// Bytes rebuilt.
    pub bytes: u64,
    /// The recent rebuild rate.
    pub bytes_per_second: u64,
    /// Metachunks under repair.
    pub active: u64,
    /// Metachunks that wait for a retry or for a volume.
    pub postponed: u64,
    /// Why repairs are paused, if they are.
    pub paused: Option<String>,
    /// The error of the last failed attempt, if any.
    pub trouble: Option<String>,
    /// Metachunks with no eligible target volume until another one is available.
    pub without_target: u64,
    /// Metachunks of which too few chunks are left, unless a volume comes back.
    pub unreadable: u64,
}
/// A partition's search for the chunks of a lost volume, or for further lost chunks on a volume
/// that is up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SearchStatus {
    /// The volume.
    pub volume: VolumeId,
    /// Whether the search is complete.
    pub done: bool,
    /// Progress in thousandths.
    pub permille: u32,
    /// Object versions scanned.
    pub versions: u64,
    /// Chunks found.
    pub chunks: u64,
    /// The volume's chunks that remain to be rebuilt, in the part of the repair queue that was
    /// scanned.
    pub left: u64,
    /// Whether the rest of the queue may hold more of them.
    pub more: bool,
}
/// The disk of a metadata node's data directory.
#[derive(Debug, Clone, PartialEq, Eq, Copy, Serialize, Default)]
pub struct DiskStatus {
    /// Bytes free.
    pub free: u64,
    /// The bytes that must stay free.
    pub reserve: u64,
    /// Whether the node accepts only deletes: it is short of bytes or inodes, or a quota is used up.
    pub low: bool,
    /// Whether a write to the node's log hangs.
    pub hangs: bool,
    /// Whether the store is full, and the node is about to free space by itself.
    pub frees_space: bool,
}
/// A separate gateway whose reports have ceased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbsentGateway {
    /// Its name.
    pub gateway: String,
    /// For how long the node has waited for a report.
    pub seconds: u64,
    /// Whether it was told to stop, or forgotten.
    pub retired: bool,
    /// When the node last heard of it, in microseconds.
    pub time: u64,
}
/// A bucket that has a storage policy of its own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PolicyUse {
    /// The policy.
    pub policy: PolicyName,
    /// The bucket's account.
    pub account: AccountName,
    /// The bucket.
    pub bucket: ContainerName,
}
/// What a check of a user's password has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PasswordCheck {
    /// Whether the password is one of the secret keys.
    pub is_secret_key: bool,
    /// The stored key that has this secret.
    pub access_key: Option<String>,
    /// Whether the user still has its first password, and that was not generated.
    pub is_first_and_chosen: bool,
}
/// What clients have stored, without redundancy. Sums saturate.
#[derive(Debug, Clone, PartialEq, Eq, Copy, Default, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Sizes {
    /// The number of objects that have a current version.
    pub current_objects: u64,
    /// Bytes of the current versions.
    pub current_bytes: u64,
    /// The number of all other versions, without delete markers.
    pub old_versions: u64,
    /// Bytes of those versions.
    pub old_bytes: u64,
    /// Bytes of the parts of incomplete multipart uploads.
    pub upload_bytes: u64,
}
/// The sizes and the quota of a bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BucketUsage {
    /// The account that owns the bucket.
    pub account: AccountName,
    /// The bucket's name.
    pub bucket: ContainerName,
    /// What the bucket holds.
    pub sizes: Sizes,
    /// The limit on the total bytes.
    pub quota_bytes: Option<u64>,
    /// The limit on the current objects.
    pub quota_objects: Option<u64>,
}
/// The sizes and the quota of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AccountUsage {
    /// The account's name.
    pub account: AccountName,
    /// The number of its buckets.
    pub buckets: u64,
    /// What those buckets hold.
    pub sizes: Sizes,
    /// The limit on the total bytes.
    pub quota_bytes: Option<u64>,
    /// The limit on the current objects.
    pub quota_objects: Option<u64>,
}
/// The largest accounts and buckets of a cluster, or the largest buckets of one account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct UsageReport {
    /// The sum of all buckets, listed or not.
    pub total: Sizes,
    /// The number of accounts, listed or not. A cluster's report omits accounts without buckets.
    pub account_count: u64,
    /// The number of buckets, listed or not.
    pub bucket_count: u64,
    /// Largest first, then by name.
    pub accounts: Vec<AccountUsage>,
    /// Largest first, then by the names of account and bucket.
    pub buckets: Vec<BucketUsage>,
}
/// When the volumes of the default policy will be full at the recent rate.
#[derive(Debug, Clone, PartialEq, Eq, Copy, Default, Serialize)]
pub struct SpaceForecast {
    /// The time over which the rate was observed.
    pub observed_seconds: u64,
    /// The growth of the used space on the disks.
    pub bytes_per_day: i64,
    /// The free space on the disks that uploads can still fill.
    pub writable_bytes: u64,
    /// `None` if the store is not growing, and 0 if the store is full.
    pub full_in_seconds: Option<u64>,
}
/// The bytes that lead from the sizes of the objects to the space on the disks. `terms` has their
/// signs.  `sum` starts from the counters of the buckets, and `on_disks` comes from the files alone.
/// Their difference is never a term.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct SpaceMeasurement {
    /// When the measurement began, in microseconds since 1970.
    pub began: u64,
    /// When the measurement ended, in microseconds since 1970.
    pub ended: u64,
    /// The sum of all buckets.
    pub sizes: Sizes,
    /// Headers and tags of encrypted versions.
    pub encryption: u64,
    /// Versions that keep their size, although their data was discarded.
    pub discarded: u64,
    /// Small objects whose data is still in the metadata.
    pub inline: u64,
    /// Deleted objects and indexes in packs.
    pub pack_unused: u64,
    /// Parity, further copies and the padding of stripes.
    pub redundancy: u64,
    /// Chunks that have no volume, and wait for repair.
    pub missing: u64,
    /// Chunks on remote volumes.
    pub remote: u64,
    /// Chunks on volumes that are down or out, or did not respond.
    pub unmeasured: u64,
    /// Checksums and footers in chunk files.
    pub checksums: u64,
    /// The blocks of the chunk files less their lengths. Negative where a file system compresses.
    pub rounding: i64,
    /// Chunks that wait for deletion.
    pub deletions: u64,
    /// Chunks that the metadata does not know: those of running writes, and garbage.
    pub unreferenced: u64,
    /// Garbage in the trash of the volumes.
    pub trash: u64,
    /// What hard links between chunk files save.
    pub shared: u64,
    /// The volumes' indexes, directories and temporary files.
    pub volume_files: u64,
    /// The blocks of all of Cairn's files on the measured volumes, as `du` counts them.
    pub on_disks: u64,
    /// The volumes that are down or out, or did not respond.
    pub unmeasured_volumes: Vec<VolumeId>,
    /// The number of chunk files that were measured; 0 from release 0.5.
    pub chunk_files: u64,
    /// What compression saves, before redundancy.
    pub compression: u64,
}
/// The space on a cluster's volumes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct SpaceReport {
    /// The time of the report, in microseconds since 1970.
    pub time: u64,
    /// The capacity of the volumes that are not out.
    pub capacity: u64,
    /// The free bytes of those volumes.
    pub free: u64,
    /// `None` with less than ten minutes of history.
    pub forecast: Option<SpaceForecast>,
    /// Whether a measurement is running.
    pub measuring: bool,
    /// The chunk files that the running measurement has seen.
    pub measured_files: u64,
    /// Whether a measurement may wake sleeping disks.
    pub disks_may_sleep: bool,
    /// Why the last attempt to measure failed. A new request clears the failure.
    pub failure: Option<String>,
    /// The last measurement. A restart or a new leader loses it.
    pub measurement: Option<SpaceMeasurement>,
}
/// A metadata node's report on its maintenance (background work).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Upkeep {
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The workers' settings, as last replicated to the node.
    pub settings: WorkerSettings,
    /// The node's workers.
    pub workers: Vec<WorkerReport>,
    /// The partitions that the node leads.
    pub partitions: Vec<PartitionReport>,
    /// Whether the census waits for disks to wake.
    pub waking: bool,
}
/// A worker of one node, over all its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerReport {
    /// The worker.
    pub worker: Worker,
    /// Whether it has work.
    pub busy: bool,
    /// Recent throughput, in units of work per second.
    pub per_second: u64,
    /// Its last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// Only for `Worker::Backup`: when the newest backup was stored, in microseconds since 1970.
    pub last_backup: Option<u64>,
    /// Only for the backup worker: whether a backup that an operator requested is still pending.
    pub backup_ordered: bool,
}
/// A leader's report on a partition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PartitionReport {
    /// The partition.
    pub partition: PartitionId,
    /// The leader's term.
    pub term: u64,
    /// This leader's last census.
    pub census: Option<Census>,
    /// Whether that census is up to date: no volume changed and no chunk was lost, repaired or moved
    /// since it began.
    pub current: bool,
    /// Whether a requested census is unfinished or waits for a volume's next heartbeat.
    pub counting: bool,
    /// Volumes that the leader treats as unavailable: they are down, out or paused, did not respond,
    /// or may have lost chunks.
    pub off: BTreeSet<VolumeId>,
    /// The lowest loss tolerance of any metachunk in the repair queue.
    pub queued: Option<i32>,
    /// The reconciliation passes.
    pub comparison: Passes,
    /// The drain and rebalance passes.
    pub moves: Passes,
    /// The goals, as the leader knows them.
    pub goals: Goals,
    /// Whether data that misses its goal, or needs rewriting, may have been stored since the census
    /// began.
    pub weakened: bool,
    /// The state of re-encoding.
    pub reencode: ReencodeStatus,
    /// The passes that compress stored data; absent from release 0.5.
    pub compression: Option<Passes>,
}
/// The state of re-encoding in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct ReencodeStatus {
    /// Whether the leader's worker has work.
    pub busy: bool,
    /// The worker's recent bytes per second, divided by the number of partitions that its node
    /// leads.
    pub per_second: u64,
    /// The worker's last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// The number of queued transitions.
    pub queued: u64,
    /// Why no step starts now.
    pub waiting: Option<String>,
    /// How many versions, parts and packs cannot be re-encoded.
    pub stuck: u64,
    /// Their bytes.
    pub stuck_bytes: u64,
    /// The reason for one of them.
    pub stuck_reason: Option<String>,
}
/// The result of one redundancy scan over all chunk maps of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Census {
    /// Its start, in microseconds since 1970.
    pub began: u64,
    /// The time spent scanning, in microseconds.
    pub took: u64,
    /// Volumes whose chunks were treated as unavailable.
    pub off: BTreeSet<VolumeId>,
    /// The metachunks, by policy and method.
    pub policies: Vec<PolicyCount>,
    /// The referenced chunks on each volume.
    pub volumes: BTreeMap<VolumeId, Load>,
    /// The epoch of the cluster map at its start; 0 from an older release.
    pub epoch: u64,
    /// The objects and their bytes, grouped by how they are stored.
    pub stored: Vec<StoredData>,
    /// Volumes with a lost chunk that waits for repair; empty from an older release.
    pub damaged: BTreeSet<VolumeId>,
}
/// The loss tolerance of the least redundant metachunks in a set.
#[derive(Debug, Clone, PartialEq, Eq, Copy, Serialize)]
pub struct Margin {
    /// The tolerance: the number of further volumes that can be lost. Negative if the metachunks are
    /// unreadable.
    pub losses: i32,
    /// The number of metachunks with this tolerance. If `losses` is negative, all unreadable ones.
    pub metachunks: u64,
}
/// Census results for the metachunks of one policy and method.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyCount {
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// The number of metachunks.
    pub metachunks: u64,
    /// Unreadable metachunks.
    pub lost: u64,
    /// Metachunks that would not survive the loss of a host or rack, exceed their goal's limit per
    /// host, or have too many chunks on one disk, although a better placement exists.
    pub crowded: u64,
    /// The margin of these metachunks at the time of the census.
    pub now: Margin,
    /// For each host, rack and site: the margin after losing it. Covers the metachunks that have a
    /// chunk there or are unreadable.
    pub without: BTreeMap<String, Margin>,
    /// The number of further disks that the weakest of them could lose then; `None` from an older
    /// release.
    pub disk_losses: Option<i32>,
}
/// The sums of all data that is stored alike.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredData {
    /// The policy name that the data was written under.
    pub policy: PolicyName,
    /// The method; `None` for inline data.
    pub method: Option<Method>,
    /// The class of the volumes.
    pub class: Option<Class>,
    /// The role.
    pub kind: DataKind,
    /// The margins of each extent's weakest metachunk, without lost and unavailable chunks. Zeros
    /// for inline data.
    pub margins: HostMargins,
    /// The number of versions.
    pub objects: u64,
    /// Bytes of objects.
    pub bytes: u64,
    /// Bytes of fragments in all chunks.
    pub stored_bytes: u64,
    /// The versions that are under retention or a legal hold.
    pub locked_objects: u64,
    /// Their bytes.
    pub locked_bytes: u64,
    /// The part of `bytes` that compression saves.
    pub saved_bytes: u64,
}
/// What an operator allows a worker now.
#[derive(Debug, Clone, PartialEq, Eq, Copy, Default)]
pub struct WorkerLimits {
    /// Whether the worker is paused.
    pub paused: bool,
    /// The rate limit in units per second; 0 means no limit.
    pub rate: u64,
}
/// The membership, as the leader of the directory partition sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MembersReport {
    /// Every node.
    pub nodes: Vec<MemberReport>,
    /// The number of Raft groups: the directory partition and the data partitions.
    pub groups: u32,
    /// The number of groups whose voters already match the target voter set.
    pub changed: u32,
}
/// One node of a `MembersReport`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberReport {
    /// The node's ID.
    pub id: NodeId,
    /// Its address.
    pub address: String,
    /// Whether it is being removed.
    pub leaving: bool,
    /// Whether it is in the target voter set.
    pub votes: bool,
    /// The number of groups in which the node has caught up.
    pub copied: u32,
    /// The number of groups that the node leads.
    pub leads: u32,
    /// The error that prevents the node from serving, if any.
    pub trouble: Option<String>,
}
/// One set of a `SetsReport`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct SetReport {
    /// The set's number.
    pub set: SetId,
    /// Whether all partitions are to move to other sets.
    pub draining: bool,
    /// Voters and learners.
    pub nodes: Vec<MemberReport>,
    /// The number of Raft groups that the set's nodes must have.
    pub groups: u32,
    /// The number of those groups whose voters already match the target voter set.
    pub changed: u32,
    /// The data partitions whose home is this set.
    pub partitions: Vec<PartitionId>,
    /// The size of their state on one node.
    pub bytes: u64,
    /// The usable bytes on the fullest node, if known.
    pub free: Option<u64>,
    /// The share of its time that the busiest node spends applying commands.
    pub apply_permille: u32,
}
/// A running or planned move of a `SetsReport`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct MoveReport {
    /// The partition that moves.
    pub partition: PartitionId,
    /// The source.
    pub from: SetId,
    /// The target.
    pub to: SetId,
    /// `None` if the move is only planned.
    pub stage: Option<MoveStage>,
    /// The size of the partition's state.
    pub bytes: u64,
    /// The bytes that the target has received.
    pub copied: u64,
    /// Why the move cannot continue.
    pub waits_for: Option<String>,
}
/// A server that has, or may have, volumes which the restored cluster map lacks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct UnregisteredServer {
    /// Its address.
    pub address: String,
    /// The number of those volumes; 0 for a server that does not respond.
    pub volumes: u32,
    /// How many of them the server cannot open.
    pub unopened: u32,
}
/// Whether a request would be allowed, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessAnswer {
    /// Whether the request is allowed.
    pub allowed: bool,
    /// The rule or statement that decides.
    pub reason: String,
    /// What the caller may not see, and may change the decision.
    pub incomplete: Option<String>,
    /// Remarks on the question, such as that its bucket does not exist.
    pub notes: Vec<String>,
}
/// The state of a container's replication.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReplicationStatus {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The rule.
    pub rule: ReplicationRule,
    /// Increases with each change of the rule.
    pub revision: u64,
    /// When the rule was last changed.
    pub started: u64,
    /// When this status was read, by the node's clock, but not before log time. Log time stays ahead
    /// after a clock was set back. All times of the status are then ahead too, except `complete_up_to`
    /// and the dates.
    pub time: u64,
    /// The container's identity as a source.
    pub identity: Peer,
    /// The container's versioning, as in `CreateContainerRequest`. A change ends the lease.
    pub versioning: Versioning,
    /// The container's object lock. A change ends the lease.
    pub lock: Option<ContainerLock>,
    /// Whether the job was resumed with `discard`, and no comparison has ended since.
    pub discard: bool,
    /// The mode, once a gateway has reached the target. From 0 on: mirror, copy.
    pub mode: Option<ReplicationMode>,
    /// The target's identity, once a gateway has reached it.
    pub peer: Option<Peer>,
    /// When a gateway last connected to the target. This is the last checkpoint. `None`
    /// while a changed rule or setting awaits a new connection.
    pub connected: Option<u64>,
    /// Why the last turn of the job failed.
    pub error: Option<ReplicationFailure>,
    /// Why the job waits for an operator: an index in `PauseReason::ALL`.
    pub paused: Option<PauseReason>,
    /// The gateway that holds the lease, until the job is due again.
    pub holder: Option<JobId>,
    /// From when the job can be leased. `None` while it is paused.
    pub due: Option<u64>,
    /// Queued names that have not failed.
    pub queued: u64,
    /// Queued names that have failed.
    pub failed: u64,
    /// Since when the target lacks something: the oldest `Change::since`, or the start of an initial
    /// comparison.
    pub behind_since: Option<u64>,
    /// The target has every change up to and including this time, which does not advance while the job
    /// has an error. `None` while the job is paused, and until the initial comparison has ended and
    /// all differences are repaired. Also `None` while that time is one of a clock that was set back
    /// since.
    pub complete_up_to: Option<u64>,
    /// The running comparison.
    pub comparison: Option<Comparison>,
    /// The last comparison that ended. An initial comparison removes it.
    pub compared: Option<Comparison>,
    /// When the job last connected, settled names or compared a range.
    pub confirmed: u64,
    /// The date at `time`.
    pub date: u64,
    /// The date at `connected`, unless the clock has gone back behind it since.
    pub connected_date: Option<u64>,
    /// The date at which `compared` ended, unless the clock has gone back behind it since.
    pub compared_date: Option<u64>,
    /// What the last comparison that went beyond metadata has checked.
    pub data_check: Option<DataCheck>,
    /// Whether an operator has paused the worker `replication`, and with it all jobs.
    pub worker_paused: bool,
    /// Whether the container takes no writes, because its target has replaced it.
    pub fenced: bool,
    /// The settings that the replica could not take over.
    pub warnings: Vec<String>,
    /// The fields of `Superseded`: the data that queued names have lost.
    #[serde(skip)]
    pub superseded_count: u64,
    /// The last of that data.
    #[serde(skip)]
    pub superseded_latest: Vec<Fingerprint>,
}
