//! Applies commands. The folders group them by subject, as in `kv`.
//!
//! `request` makes retries idempotent, and `validate` checks arguments.

pub(crate) mod accounts;
pub(crate) mod admin;
pub(crate) mod chunks;
pub(crate) mod containers;
mod dates;
mod first_commands;
mod irreversible;
pub(crate) mod multipart;
pub(crate) mod objects;
pub(crate) mod packs;
mod reencode;
mod replication;
pub(crate) mod request;
mod sites;
pub(crate) mod validate;

use crate::{
    Command, CommandResponse, Conversion, Date, Entry, EntryBatch, Fatal, LogTime, RatedConversion,
    Reply, Underflow,
    error::ApplyError,
    kv::partition::PartitionRecord,
    machine::{
        accounts::{account, bucket_name, outbox, quota, totals},
        admin::{
            access_key, class, cluster, console, goal, iam_usage, identity, kms_key, members,
            recovery, redundancy, sets, suspension, user, volume, worker,
        },
        chunks::{blob, deletion, rebuild, repair, replace, scan, staging},
        containers::{configuration, container, empty, job, purge, snapshot},
        multipart::{orphan_parts, upload},
        objects::{
            commit, expiry,
            lock::{self, Rating},
            metadata, object, transition, truncate,
        },
        packs::{inline, pack},
    },
    reason::Reason,
    replay::Features,
    txn::{Changes, Txn},
};
use kvstore::{Change, Read};
use model::{Protection, Writer, clock::ClockSteps, level};
use std::cell::OnceCell;

/// The changes and the reply of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedEntry {
    /// The changes to write in one batch, in the order of their keys.
    pub changes: Vec<Change>,
    /// The reply to return.
    pub reply: Reply,
    /// The counters that turned out to be wrong.
    pub underflows: Vec<Underflow>,
}

/// The state that commands work on.
pub(crate) struct ApplyContext<'a> {
    pub(crate) txn: Txn<'a>,
    partition: PartitionRecord,
    /// The entry's log index.
    index: u64,
    /// The clock of the leader that proposed the entry.
    leader_clock: Date,
    /// The entry's sender, if revisions record their writer.
    writer: Option<Writer>,
    /// All unconfirmed steps of the clock, once the command has needed them.
    clock_steps: OnceCell<Result<ClockSteps, Fatal>>,
}

impl ApplyContext<'_> {
    pub(crate) fn features(&self) -> Features {
        self.partition.features()
    }

    /// Whether data has authenticated encryption.
    fn is_authenticated(&self, protection: &Protection) -> bool {
        self.features().has_authenticated_encryption()
            && cipher::is_authenticated(protection.encryption.as_ref())
    }

    /// Whether a key exists.
    fn has(&self, key: &[u8]) -> Result<bool, Fatal> {
        Ok(self.txn.get(key)?.is_some())
    }
}

/// Applies an entry to a state. Returns the changes to write and the reply.
///
/// A rejected command changes only log time, the records that expire with it, and its recorded reply.
/// A retried request gets its first reply, and has no further effect.
pub fn apply(view: &dyn Read, entry: &Entry) -> Result<AppliedEntry, Fatal> {
    let mut batch = EntryBatch::new(view);
    let reply = batch.apply(entry)?;
    let underflows = batch.underflows().to_vec();
    Ok(AppliedEntry { changes: batch.into_changes()?, reply, underflows })
}

/// As [`apply`], but the hash of the state is left as it is. Adds the entry's underflows to `underflows`.
pub(crate) fn run(
    view: &dyn Read,
    entry: &Entry,
    underflows: &mut Vec<Underflow>,
) -> Result<(Changes, Reply), Fatal> {
    let mut partition = PartitionRecord::read(view)?;
    let (needed, level) = (entry.command.level(), partition.feature_level);
    if needed > level {
        let reason = format!(
            "its command needs feature level {needed}, but the partition is at level {level}"
        );
        return Err(Fatal::Entry { reason });
    }
    let previous = partition.log_time;
    let time = LogTime::from_micros(entry.time);
    partition.log_time = previous.max(time);
    let leader_clock = Date::from_micros(entry.time.saturating_sub(entry.ahead));
    let writer = if partition.features().has_writers() { entry.writer.clone() } else { None };
    let mut cx = ApplyContext {
        txn: Txn::new(view),
        partition,
        index: entry.index,
        leader_clock,
        writer,
        clock_steps: OnceCell::new(),
    };
    // An entry that another has overtaken carries an outdated clock.
    if time >= previous {
        cx.observe_clock(previous, entry.jump);
    }
    let reply = match request::recall(&cx, entry)? {
        Some(reply) => reply,
        // The rejection is not recorded, because the client may send the request again.
        None if entry
            .expires
            .is_some_and(|expires| cx.log_time() > LogTime::from_micros(expires)) =>
        {
            Err(model::Error::unavailable("the request expired before it reached the log"))
        }
        None => {
            let result = attempt(&mut cx, &entry.command)?;
            request::record(&mut cx, entry, result)?
        }
    };
    if let Some(Err(fatal)) = cx.clock_steps.take() {
        return Err(fatal);
    }
    cx.partition.clock.move_earlier_steps(&mut cx.txn)?;
    request::expire(&mut cx)?;
    blob::expire(&mut cx)?;
    staging::expire(&mut cx)?;
    cx.partition.write(&mut cx.txn)?;
    underflows.append(&mut cx.txn.underflows);
    Ok((cx.txn.into_changes(), reply))
}

/// Executes a command, and rolls it back if it is rejected.
fn attempt(
    cx: &mut ApplyContext,
    command: &Command,
) -> Result<Result<CommandResponse, Reason>, Fatal> {
    let before = cx.partition.clone();
    match sites::check_not_switching(cx, command)
        .and_then(|()| sites::one_writer::execute(cx, command, execute))
        .and_then(|response| quota::update_usage(cx, command).map(|()| response))
    {
        Ok(response) => Ok(Ok(response)),
        Err(ApplyError::Fatal(fatal)) => Err(fatal),
        Err(ApplyError::Rejected(reason)) => {
            cx.txn.clear();
            cx.partition = before;
            Ok(Err(reason))
        }
    }
}

fn execute(cx: &mut ApplyContext, command: &Command) -> Result<CommandResponse, ApplyError> {
    match command {
        Command::CreateAccount { account, properties } => account::create(cx, account, properties),
        Command::UpdateAccount { account, properties } => account::update(cx, account, properties),
        Command::DeleteAccount { account } => account::delete(cx, account),
        Command::ApplyContainerStates { source, states } => {
            account::apply_states(cx, *source, states.iter().map(|state| (state, None)))
        }
        Command::CreateContainer(command) => container::create(cx, command),
        Command::UpdateContainer(command) => container::update(cx, command),
        Command::DeleteContainer { container } => container::delete(cx, container),
        Command::Commit(command) => commit::commit(cx, command),
        Command::DeleteObject(command) => first_commands::delete_object(cx, command),
        Command::UpdateObject(command) => metadata::update(cx, command),
        Command::Abort { blob } => blob::abort(cx, blob),
        Command::RaiseFence { millis } => blob::advance_watermark(cx, *millis),
        Command::OutboxDelivered { indexes } => outbox::delivered(cx, indexes),
        Command::DeletionsDone { done, postponed } => deletion::done(cx, done, postponed),
        Command::QueueRepair { damages } => replace::queue_damage(cx, damages),
        Command::RepairsDone { whole } => repair::done(cx, whole),
        Command::Swap(command) => replace::swap(cx, command),
        Command::RaiseFeatureLevel { level } => raise_feature_level(cx, *level),
        Command::InitCluster(command) => cluster::init(cx, command),
        Command::RegisterVolume(command) => volume::register(cx, command, &[], None),
        Command::SetLiveness { volume, liveness } => volume::set_liveness(cx, *volume, *liveness),
        Command::SetAdministrative { volume, administrative } => {
            volume::set_administrative(cx, *volume, *administrative)
        }
        Command::SetPolicy { policy, make_default } => {
            goal::permit_definition(cx, policy, None)?;
            cluster::set_policy(cx, policy, *make_default)
        }
        Command::FitDefaultPolicy(name) => cluster::fit_default_policy(cx, name),
        Command::UpdateNode { id, address } => cluster::update_node(cx, *id, address),
        Command::StagePage(command) => staging::page(cx, command),
        Command::Truncate(command) => truncate::truncate(cx, command),
        Command::Drain(command) => object::drain(cx, command),
        Command::Purge(command) => purge::purge(cx, command),
        Command::Flush(command) => first_commands::flush(cx, command),
        Command::SetFrozen(command) => container::set_frozen(cx, command),
        Command::RefreshContainer { account, container } => {
            container::refresh(cx, account, container)
        }
        Command::RefreshAccount { account } => totals::refresh(cx, account),
        Command::FlushAccount { account } => totals::flush(cx, account),
        Command::RecordScan(command) => scan::record(cx, command),
        Command::CreateSnapshot(command) => snapshot::create(cx, command),
        Command::ImportVersion(command) => first_commands::import_version(cx, command),
        Command::DropImported(command) => snapshot::drop_imported(cx, command),
        Command::PublishSnapshot(command) => snapshot::publish(cx, command),
        Command::DiscardSnapshot(command) => snapshot::discard(cx, command),
        Command::PutUser(command) => user::put(cx, command),
        Command::DeleteUser { name } => user::delete(cx, name),
        Command::BeginRebuilds { rebuilds } => rebuild::begin(cx, rebuilds),
        Command::EndRebuilds { chunks, delete_grace } => rebuild::end(cx, chunks, *delete_grace),
        Command::SetLost { volumes } => rebuild::set_lost(cx, volumes),
        Command::Expire(command) => expiry::expire(cx, command),
        Command::CorrectCounters(command) => container::correct(cx, command),
        Command::StoreObject(command) => commit::store(cx, command),
        Command::RemoveObject(command) => object::remove(cx, command),
        Command::MakeCurrent(command) => object::make_current(cx, command),
        Command::DescribeObject(command) => metadata::set_metadata(cx, command),
        Command::DeleteEmptyContainer { container, rules } => {
            empty::delete_empty(cx, container, *rules)
        }
        Command::ImportObject(command) => snapshot::import_object(cx, command),
        Command::LockContainer(command) => lock::lock_container(cx, command),
        Command::LockObject(command) => lock::lock_object(cx, command),
        Command::FlushUnlocked(command) => empty::flush_unlocked(cx, command),
        Command::CreateUpload(command) => upload::create(cx, command),
        Command::StorePart(command) => upload::store_part(cx, command),
        Command::CompleteUpload(command) => upload::complete(cx, command),
        Command::AbortUpload(command) => upload::abort(cx, command),
        Command::RemoveParts(command) => orphan_parts::remove_due(cx, command),
        Command::PutMasterKey(command) => access_key::put_master(cx, command),
        Command::PutAccessKey(command) => access_key::put(cx, command),
        Command::RecordKeyUses(ids) => access_key::record_uses(cx, ids),
        Command::PutExpiringKey(command) => access_key::put_expiring(cx, command),
        Command::EndLogin(login) => console::end_login(cx, login),
        Command::PutShareLink(link) => console::put_link(cx, link),
        Command::DeleteShareLink { principal, id } => console::delete_link(cx, principal, id),
        Command::SetSuspended(command) => suspension::set(cx, command),
        Command::DeleteAccessKey(key) => access_key::delete(cx, key),
        Command::ClaimBucket(command) => bucket_name::claim(cx, command),
        Command::ReleaseBucket { bucket, claim } => bucket_name::release(cx, bucket, claim),
        Command::TakeOverContainers { source, states } => account::apply_states(
            cx,
            *source,
            states.iter().map(|dated| (&dated.state, dated.created)),
        ),
        Command::PutDocument(command) => configuration::put(cx, command),
        Command::EventsDone { container, through } => job::events_done(cx, container, *through),
        Command::RemoveEvents { container, events } => job::remove_listed(cx, container, events),
        Command::RecordJob(command) => job::record(cx, command),
        Command::StorePack(command) => pack::store(cx, command, Rating::ByParity),
        Command::Unpack(command) => inline::unpack(cx, command, Rating::ByParity),
        Command::AdvanceWorker(command) => worker::advance(cx, command),
        Command::SetWorker(command) => worker::set(cx, command),
        Command::OpenVolume(open) => {
            volume::register(cx, &open.volume, &open.starts, open.drive.as_ref())
        }
        Command::MarkVolume { volume, mark } => volume::mark(cx, *volume, mark),
        Command::SetMembers(command) => members::set(cx, command),
        Command::ChangeSets(change) => sets::change(cx, change),
        Command::MarkQuotas(command) => quota::mark(cx, command),
        Command::PutToken { hash, kind, seconds } => members::put_token(cx, hash, kind, *seconds),
        Command::UseToken { hash } => members::use_token(cx, hash),
        Command::BeginRecovery(command) => recovery::begin(cx, command),
        Command::Adopt(adoptions) => recovery::adopt(cx, adoptions),
        Command::RecordRecovery(pass) => recovery::record(cx, pass),
        Command::FinishRecovery => recovery::finish(cx),
        Command::NoteRecovery(note) => recovery::note(cx, note),
        Command::OpenKind { volume, kind } => class::open_volume(cx, volume, kind),
        Command::SetPolicyClass { policy, class, make_default } => {
            goal::permit_definition(cx, policy, Some(class.as_ref()))?;
            class::set_policy(cx, policy, class.as_ref(), *make_default)
        }
        Command::WithinQuota(within) => execute(cx, &within.command),
        Command::QueueTransition(command) => transition::queue(cx, command),
        Command::FinishTransition(command) => transition::finish(cx, command, Rating::ByParity),
        Command::ReplaceExtent(command) => reencode::replace(cx, command, Rating::ByParity),
        Command::RatedConversion(command) => convert(cx, command),
        Command::SetMinParity(parity) => redundancy::set_min_parity(cx, *parity),
        Command::SetCompression(is_on) => cluster::set_compression(cx, *is_on),
        Command::SetGoal(command) => goal::set(cx, command),
        Command::PutIdentity(command) => identity::put(cx, command),
        Command::DeleteIdentity { name, revision } => identity::delete(cx, name, *revision),
        Command::DeleteKmsKey { account, name } => kms_key::delete(cx, account, name),
        Command::PutKmsKey(key, _) => kms_key::put(cx, key),
        Command::SetPoliciesBind(bind) => identity::set_policies_bind(cx, *bind),
        Command::SetReplication(command) => replication::rule::set(cx, command),
        Command::RecordReplication(command) => replication::job::record(cx, command),
        Command::SetReplica(command) => replication::replica::set(cx, command),
        Command::SyncObject(command) => replication::sync::sync(cx, command),
        Command::SetSite(command) => sites::set(cx, command),
        Command::SetBucketSite(command) => sites::bucket::set(cx, command),
        Command::SuspendUnusedGrants(accounts) => {
            suspension::suspend_unused_grants(cx, accounts)?;
            Ok(CommandResponse::Done)
        }
        Command::ConfirmClock => {
            cx.confirm_clock();
            Ok(CommandResponse::Done)
        }
        Command::HealData(command) => replication::heal::heal(cx, command),
        Command::RecordMirrorHash { at, hash, modified } => {
            replication::heal::record_mirror_hash(cx, at, *hash, *modified)
        }
        Command::VerifyData { container, incarnation } => {
            replication::data_check::request(cx, container, *incarnation)
        }
        Command::RecordDataCheck { container, holder, check } => {
            replication::data_check::record(cx, container, *holder, check)
        }
    }
}

fn convert(cx: &mut ApplyContext, rated: &RatedConversion) -> Result<CommandResponse, ApplyError> {
    let rating = Rating::Weakens(&rated.weakened);
    match &rated.conversion {
        Conversion::ReplaceExtent(command) => reencode::replace(cx, command, rating),
        Conversion::StorePack(command) => pack::store(cx, command, rating),
        Conversion::Unpack(command) => inline::unpack(cx, command, rating),
        Conversion::FinishTransition(command) => transition::finish(cx, command, rating),
    }
}

/// Raises the level, and converts the records for every level that it passes.
fn raise_feature_level(cx: &mut ApplyContext, level: u32) -> Result<CommandResponse, ApplyError> {
    // An upgrade requires every replica to support the feature level. A replica that does not must halt.
    if level > level::HIGHEST {
        return Err(Fatal::FeatureLevel { level, known: level::HIGHEST }.into());
    }
    let before = cx.features();
    let level_before = cx.partition.feature_level;
    cx.partition.feature_level = cx.partition.feature_level.max(level);
    let after = cx.features();
    if after.has_volume_status() {
        volume::backfill_down_since(cx)?;
    }
    if after.has_quotas() && !before.has_quotas() {
        quota::count_all(cx)?;
    }
    if after.has_bucket_names() && !before.has_bucket_names() {
        bucket_name::index_all(cx)?;
    }
    if after.has_identities() && !before.has_identities() {
        identity::upgrade(cx, before)?;
    }
    if after.has_user_index() && !before.has_user_index() {
        user::index_all(cx)?;
    }
    if after.has_iam_usage() && !before.has_iam_usage() {
        iam_usage::count_all(cx)?;
    }
    if after.has_suspensions() && !before.has_suspensions() {
        suspension::suspend_grants_of_former_accounts(cx)?;
    }
    if level >= level::BOUND_POLICIES && level_before < level::BOUND_POLICIES {
        identity::bind_all_apis(cx)?;
    }
    if after.has_dates() && !before.has_dates() {
        cx.accept_clock();
    }
    Ok(CommandResponse::Done)
}
