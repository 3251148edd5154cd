// This file is @generated.
convert!(Absence <= > v1::Absence { empty_path, unopened_paths });
convert!(
    EmptyPath <= > v1::EmptyPath { path, identity, has_new_disk, is_beside_volumes }
);
convert!(VaultStatus <= > v1::VaultStatus { vault, gateway, failure, token_seconds });
convert!(
    GatewayWorker <= > v1::GatewayWorker { worker, gateway, busy, per_second, trouble }
);
convert!(LinkReport <= > v1::LinkReport { daemon, links, processors_exhausted });
convert!(LinkStatus <= > v1::link_report::Link { address, fault, millis });
convert!(
    GatewayStatus <= > v1::GatewayStatus { gateway, stalled, cut_off, serving, checks :
    OrDefault, separate, stopped }
);
convert!(
    GatewayChecks <= > v1::GatewayChecks { certificate, rejected_files, oidc_failures,
    audit_trouble }
);
convert!(
    CertificateDates <= > v1::gateway_checks::Certificate { path, age_seconds,
    seconds_left }
);
convert!(
    LostObject <= > v1::list_lost_objects_response::Object { account, container, object,
    version }
);
convert!(
    NodeStatus <= > v1::NodeStatus { id, version, replicas, unheard, disk, left_out,
    highest_level, trouble, recovering, audit_trouble, vaults, log_time_ahead,
    gateway_workers : KnownOnly, links, probed_links, offers_to_lead, asleep, slow_syncs,
    gateways, unresponsive_volumes, unresponsive_log, newer_volumes, policy_uses :
    KnownOnly, copies, overdue_bucket, former_members, host, versions_without_key,
    shares, corrupt_small_objects, uptime_seconds, disk_capacity, alert_failures,
    absent_gateways }
);
convert!(SlowSyncs <= > v1::node_status::SlowSyncs { millis, peer_millis });
convert!(
    ReplicaStatus <= > v1::node_status::Replica { partition, state, leader, term,
    last_log, applied, snapshot, deletions_queued, repairs_queued, repairs, searches,
    level, policies : KnownOnly, waiting, stalled }
);
convert!(
    CopyStatus <= > v1::node_status::Copies { is_off, current, needed, lag_millis,
    trouble, volumes_on_system_disk }
);
convert!(ShareStatus <= > v1::node_status::Shares { disks, needed, trouble });
convert!(
    WaitingStatus <= > v1::node_status::Waiting { contents, bytes, oldest_seconds,
    trouble }
);
convert!(
    RepairStatus <= > v1::node_status::Repairs { repaired, failed, bytes,
    bytes_per_second, active, postponed, paused, trouble, without_target, unreadable }
);
convert!(
    SearchStatus <= > v1::node_status::Search { volume, done, permille, versions, chunks,
    left : OrDefault, more }
);
convert!(
    DiskStatus <= > v1::node_status::Disk { free, reserve, low, hangs, frees_space }
);
convert!(AbsentGateway <= > v1::AbsentGateway { gateway, seconds, retired, time });
convert!(PolicyUse <= > v1::PolicyUse { policy, account, bucket });
convert!(
    PasswordCheck <= > v1::CheckPasswordResponse { is_secret_key, access_key,
    is_first_and_chosen }
);
convert!(
    Sizes <= > v1::Sizes { current_objects, current_bytes, old_versions, old_bytes,
    upload_bytes }
);
convert!(
    BucketUsage <= > v1::BucketUsage { account, bucket, sizes : OrDefault, quota_bytes,
    quota_objects }
);
convert!(
    AccountUsage <= > v1::AccountUsage { account, buckets, sizes : OrDefault,
    quota_bytes, quota_objects }
);
convert!(
    UsageReport <= > v1::UsageReport { total : OrDefault, account_count, bucket_count,
    accounts, buckets }
);
convert!(
    SpaceForecast <= > v1::SpaceForecast { observed_seconds, bytes_per_day,
    writable_bytes, full_in_seconds }
);
convert!(
    SpaceMeasurement <= > v1::SpaceMeasurement { began, ended, sizes : OrDefault,
    encryption, discarded, inline, pack_unused, redundancy, missing, remote, unmeasured,
    checksums, rounding, deletions, unreferenced, trash, shared, volume_files, on_disks,
    unmeasured_volumes, chunk_files, compression }
);
convert!(
    SpaceReport <= > v1::SpaceReport { time, capacity, free, forecast, measuring,
    measured_files, disks_may_sleep, failure, measurement }
);
convert!(
    Upkeep <= > v1::UpkeepReport { time, settings : (settings_from, settings_to), workers
    : KnownOnly, partitions, waking }
);
convert!(
    WorkerReport <= > v1::upkeep_report::Worker { worker, busy, per_second, trouble,
    last_backup, backup_ordered }
);
convert!(
    PartitionReport <= > v1::upkeep_report::Partition { partition, term, census, current,
    counting, off, queued, comparison : OrDefault, moves : OrDefault, goals : OrDefault,
    weakened, reencode : OrDefault, compression }
);
convert!(
    ReencodeStatus <= > v1::upkeep_report::Reencode { busy, per_second, trouble, queued,
    waiting, stuck, stuck_bytes, stuck_reason }
);
convert!(
    Census <= > v1::Census { began, took, off, policies, volumes : (loads_from,
    loads_to), epoch, stored, damaged }
);
convert!(Margin <= > v1::census::Margin { losses, metachunks });
convert!(
    PolicyCount <= > v1::census::Policy { policy, method, metachunks, lost, crowded, now
    : OrDefault, without, disk_losses }
);
convert!(
    StoredData <= > v1::census::Stored { policy, method, class, kind, margins, objects,
    bytes, stored_bytes, locked_objects, locked_bytes, saved_bytes }
);
convert!(WorkerLimits <= > v1::report_workers_response::Limits { paused, rate });
convert!(MembersReport <= > v1::MembersReport { nodes, groups, changed });
convert!(
    MemberReport <= > v1::members_report::Member { id, address, leaving, votes, copied,
    leads, trouble }
);
convert!(
    SetReport <= > v1::sets_report::Set { set, draining, nodes, groups, changed,
    partitions, bytes, free, apply_permille }
);
convert!(
    MoveReport <= > v1::sets_report::Move { partition, from, to, stage : (stage_from,
    stage_to), bytes, copied, waits_for }
);
convert!(UnregisteredServer <= > v1::UnregisteredServer { address, volumes, unopened });
convert!(
    AccessAnswer <= > v1::CheckAccessResponse { allowed, reason, incomplete, notes }
);
convert!(
    ReplicationStatus <= > v1::ReplicationStatus { account, container, rule :
    Required("rule"), revision, started, time, identity : Required("identity"),
    versioning : (versioning_from, versioning_to), lock, discard, mode, peer, connected,
    error, paused, holder, due, queued, failed, behind_since, complete_up_to, comparison,
    compared, confirmed, date : OrDefault, connected_date, compared_date, data_check,
    worker_paused, fenced, warnings, superseded_count, superseded_latest }
);
