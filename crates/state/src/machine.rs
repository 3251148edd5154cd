//! Applying commands: one file for each family of them.

mod access_key;
mod account;
mod assembly;
mod blob;
mod bucket;
mod chunk;
mod class;
mod clock;
mod cluster;
mod commit;
mod condition;
mod container;
mod deletion;
mod describe;
mod document;
mod event;
mod expiry;
mod extents;
mod flush;
pub(crate) mod job;
pub(crate) mod leftover;
mod lock;
mod members;
mod object;
mod outbox;
mod pack;
mod purge;
mod rebuild;
mod recovery;
mod refresh;
mod remove;
mod repair;
pub(crate) mod request;
mod revisions;
mod scan;
mod small;
mod snapshot;
pub(crate) mod stage;
mod truncate;
mod upload;
mod user;
mod volume;
mod worker;

use crate::{
    Answer, Batch, Command, Entry, FEATURE_LEVEL, Failure, Fatal, Reply, UPKEEP_LEVEL,
    VERSIONS_LEVEL,
    kv::partition::Partition,
    txn::{Changes, Txn},
};
use store::{Change, Read};

/// The changes and the reply of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// To write, in one batch, in the order of their keys.
    pub changes: Vec<Change>,
    /// To give.
    pub reply: Reply,
}

/// The state that commands work on.
pub(crate) struct Context<'a> {
    txn: Txn<'a>,
    partition: Partition,
    /// The entry's log index.
    index: u64,
    /// The clock of the leader that proposed the entry.
    clock: u64,
}

impl Context<'_> {
    /// Log time.
    fn now(&self) -> u64 {
        self.partition.log_time
    }

    /// The time up to which versions have expired and locks have ended. Log time stays ahead after a
    /// clock was, so from level 2 on the leader's clock counts, which is never later.
    fn passed(&self) -> u64 {
        if self.has_links() { self.clock } else { self.now() }
    }

    /// Whether heads say which version is current and which revision is the null revision.
    fn has_links(&self) -> bool {
        self.partition.feature_level >= VERSIONS_LEVEL
    }

    /// Whether volumes have a standing, and queued repairs count all lost volumes.
    fn has_upkeep(&self) -> bool {
        self.partition.feature_level >= UPKEEP_LEVEL
    }

    /// The end of a pause of so many seconds; `None` for none.
    fn end_of_pause(&self, seconds: u64) -> Option<u64> {
        (seconds > 0).then(|| self.passed().saturating_add(seconds.saturating_mul(1_000_000)))
    }

    /// Whether a key exists.
    fn has(&self, key: &[u8]) -> Result<bool, Fatal> {
        Ok(self.txn.get(key)?.is_some())
    }
}

/// Applies an entry to a state. Returns the changes to write and the reply.
///
/// A refused command changes only log time, the records that expire with it, and its recorded
/// answer. A repeated request is given its first answer and changes no more than that.
pub fn apply(view: &dyn Read, entry: &Entry) -> Result<Applied, Fatal> {
    let mut batch = Batch::new(view);
    let reply = batch.apply(entry)?;
    Ok(Applied { changes: batch.into_changes()?, reply })
}

/// As [`apply`], but the hash of the state is left as it is.
pub(crate) fn run(view: &dyn Read, entry: &Entry) -> Result<(Changes, Reply), Fatal> {
    let mut partition = Partition::read(view)?;
    let (needed, level) = (entry.command.level(), partition.feature_level);
    if needed > level {
        let reason = format!("its command needs feature level {needed}, not {level}");
        return Err(Fatal::Entry { reason });
    }
    partition.log_time = partition.log_time.max(entry.time);
    let clock = entry.time.saturating_sub(entry.ahead);
    let mut cx = Context { txn: Txn::new(view), partition, index: entry.index, clock };
    let reply = match request::recall(&cx, entry)? {
        Some(reply) => reply,
        None => {
            let reply = attempt(&mut cx, &entry.command)?;
            request::record(&mut cx, entry, &reply)?;
            reply
        }
    };
    request::expire(&mut cx)?;
    blob::expire(&mut cx)?;
    stage::expire(&mut cx)?;
    cx.partition.write(&mut cx.txn)?;
    Ok((cx.txn.into_changes(), reply))
}

/// Executes a command; takes back what a refused one did.
fn attempt(cx: &mut Context, command: &Command) -> Result<Reply, Fatal> {
    let before = cx.partition.clone();
    match execute(cx, command) {
        Ok(answer) => Ok(Ok(answer)),
        Err(Failure::Fatal(fatal)) => Err(fatal),
        Err(Failure::Refused(error)) => {
            cx.txn.clear();
            cx.partition = before;
            Ok(Err(error))
        }
    }
}

fn execute(cx: &mut Context, command: &Command) -> Result<Answer, Failure> {
    match command {
        Command::CreateAccount { account, properties } => account::create(cx, account, properties),
        Command::UpdateAccount { account, properties } => account::update(cx, account, properties),
        Command::DeleteAccount { account } => account::delete(cx, account),
        Command::ApplyContainerStates { source, states } => {
            account::take_over(cx, *source, states.iter().map(|state| (state, None)))
        }
        Command::CreateContainer(command) => container::create(cx, command),
        Command::UpdateContainer(command) => container::update(cx, command),
        Command::DeleteContainer { container } => container::delete(cx, container),
        Command::Commit(command) => commit::commit(cx, command),
        Command::DeleteObject(command) => object::delete(cx, command),
        Command::UpdateObject(command) => describe::update(cx, command),
        Command::Abort { blob } => blob::abort(cx, blob),
        Command::RaiseFence { millis } => blob::raise_fence(cx, *millis),
        Command::OutboxDelivered { indexes } => outbox::delivered(cx, indexes),
        Command::DeletionsDone { done, postponed } => deletion::done(cx, done, postponed),
        Command::QueueRepair { damages } => chunk::queue_damage(cx, damages),
        Command::RepairsDone { whole } => repair::done(cx, whole),
        Command::Swap(command) => chunk::swap(cx, command),
        Command::RaiseFeatureLevel { level } => raise_feature_level(cx, *level),
        Command::InitCluster(command) => cluster::init(cx, command),
        Command::RegisterVolume(command) => volume::register(cx, command, &[], None),
        Command::SetLiveness { volume, liveness } => volume::set_liveness(cx, *volume, *liveness),
        Command::SetAdministrative { volume, administrative } => {
            volume::set_administrative(cx, *volume, *administrative)
        }
        Command::SetPolicy { policy, make_default } => {
            cluster::set_policy(cx, policy, *make_default)
        }
        Command::UpdateNode { id, address } => cluster::update_node(cx, *id, address),
        Command::StagePage(command) => stage::page(cx, command),
        Command::Truncate(command) => truncate::truncate(cx, command),
        Command::Drain(command) => object::drain(cx, command),
        Command::Purge(command) => purge::purge(cx, command),
        Command::Flush(command) => flush::flush(cx, command),
        Command::SetFrozen(command) => container::set_frozen(cx, command),
        Command::RefreshContainer { account, container } => {
            container::refresh(cx, account, container)
        }
        Command::RefreshAccount { account } => refresh::refresh(cx, account),
        Command::FlushAccount { account } => refresh::flush(cx, account),
        Command::RecordScan(command) => scan::record(cx, command),
        Command::CreateSnapshot(command) => snapshot::create(cx, command),
        Command::ImportVersion(command) => snapshot::import_version(cx, command),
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
        Command::DescribeObject(command) => describe::describe(cx, command),
        Command::DeleteEmptyContainer { container, rules } => {
            flush::delete_empty(cx, container, *rules)
        }
        Command::ImportObject(command) => snapshot::import_object(cx, command),
        Command::LockContainer(command) => lock::lock_container(cx, command),
        Command::LockObject(command) => lock::lock_object(cx, command),
        Command::FlushUnlocked(command) => flush::flush_unlocked(cx, command),
        Command::CreateUpload(command) => upload::create(cx, command),
        Command::StorePart(command) => upload::store_part(cx, command),
        Command::CompleteUpload(command) => upload::complete(cx, command),
        Command::AbortUpload(command) => upload::abort(cx, command),
        Command::RemoveParts(command) => leftover::remove_due(cx, command),
        Command::PutMasterKey(command) => access_key::put_master(cx, command),
        Command::PutAccessKey(command) => access_key::put(cx, command),
        Command::DeleteAccessKey(key) => access_key::delete(cx, key),
        Command::ClaimBucket(command) => bucket::claim(cx, command),
        Command::ReleaseBucket { bucket, claim } => bucket::release(cx, bucket, claim),
        Command::TakeOverContainers { source, states } => {
            account::take_over(cx, *source, states.iter().map(|it| (&it.state, it.created)))
        }
        Command::PutDocument(command) => document::put(cx, command),
        Command::EventsDone { container, through } => job::events_done(cx, container, *through),
        Command::RecordJob(command) => job::record(cx, command),
        Command::StorePack(command) => pack::store(cx, command),
        Command::Unpack(command) => small::unpack(cx, command),
        Command::AdvanceWorker(command) => worker::advance(cx, command),
        Command::SetWorker(command) => worker::set(cx, command),
        Command::OpenVolume(it) => volume::register(cx, &it.volume, &it.starts, it.drive.as_ref()),
        Command::MarkVolume { volume, mark } => volume::mark(cx, *volume, *mark),
        Command::SetMembers(command) => members::set(cx, command),
        Command::PutToken { hash, kind, seconds } => members::put_token(cx, hash, kind, *seconds),
        Command::UseToken { hash } => members::use_token(cx, hash),
        Command::BeginRecovery(command) => recovery::begin(cx, command),
        Command::Adopt(adoptions) => recovery::adopt(cx, adoptions),
        Command::RecordRecovery(pass) => recovery::record(cx, pass),
        Command::FinishRecovery => recovery::finish(cx),
        Command::OpenKind { volume, kind } => class::open_volume(cx, volume, kind),
        Command::SetPolicyClass { policy, class, make_default } => {
            class::set_policy(cx, policy, class.as_ref(), *make_default)
        }
    }
}

fn raise_feature_level(cx: &mut Context, level: u32) -> Result<Answer, Failure> {
    // It was raised because every replica supported it; one that does not must not go on.
    if level > FEATURE_LEVEL {
        return Err(Fatal::FeatureLevel { level, known: FEATURE_LEVEL }.into());
    }
    cx.partition.feature_level = cx.partition.feature_level.max(level);
    if cx.has_upkeep() {
        volume::date_all(cx)?;
    }
    Ok(Answer::Done)
}
