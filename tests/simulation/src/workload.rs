//! The clients' workload: a mix of all operations on few objects, so that they conflict.

mod clocks;
mod health;
mod locks;
mod members;
mod network;
mod operator;
mod reads;
mod reencode;
pub mod renames;
mod rights;
pub mod samples;
pub mod sets;
mod writes;

use crate::{
    contents::ContentId,
    history::{History, Outcome},
    machine::ClusterContext,
    network::SimConnect,
    random::Rng,
    small::DATA_MARKER,
    versions,
};
use bytes::Bytes;
use client::{
    AccountName, Client, ContainerName, Error, ErrorKind, Hashers, ObjectName, Source, UserKey,
    Version, Versioning,
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// How long a metadata operation is retried.
const DEADLINE: Duration = Duration::from_secs(8);

/// The deadline during the final read: long enough to detect connections that broke silently.
const FINAL_READ_DEADLINE: Duration = Duration::from_secs(24);

/// The deadline in scripts: long enough for a silent node and an election.
const SCRIPT_DEADLINE: Duration = Duration::from_secs(20);

/// The role of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientRole {
    /// An operator or a gateway, with the daemons' key.
    Operator,
    /// A user.
    User,
    /// A user who reads everything after faults have stopped.
    FinalRead,
    /// A user with so little memory that a download reads only two batches ahead.
    SlowReader,
    /// The account's admin.
    Owner,
    /// An operator in a [script](crate::script), whose calls must succeed.
    Script,
}

/// The timeout of any operation. After it, the outcome counts as unknown.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(40);

/// The number of objects in each container.
const OBJECTS: u64 = 4;

/// The containers: name, policy, versioning. `Suspended` means that versioning is off.
const CONTAINERS: [(&str, &str, Versioning); 4] = [
    ("coded", "EC22", Versioning::Suspended),
    ("copied", "COPIES3", Versioning::Suspended),
    ("once", "EC22", Versioning::Disabled),
    (VERSIONED, "EC22", Versioning::Unlimited),
];

/// The container that keeps every version. Its versions are never modified, only removed.
pub const VERSIONED: &str = "kept";

/// The account.
pub const ACCOUNT: &str = "account";

/// The user that clients log in as.
const USER: &str = "account:worker";

/// The account's admin, whose role is needed for versioning and locks.
pub const OWNER: &str = "account:owner";

/// Whether an object's container keeps versions.
pub fn keeps_versions(object: &str) -> bool {
    object.split('/').next() == Some(VERSIONED)
}

/// The names of all containers.
pub fn containers() -> impl Iterator<Item = &'static str> {
    CONTAINERS.into_iter().chain(versions::CONTAINERS).map(|(name, ..)| name)
}

/// Every object that clients touch.
pub fn objects() -> Vec<String> {
    let names = |(container, _, _)| (0..OBJECTS).map(move |n| format!("{container}/object-{n}"));
    CONTAINERS.into_iter().flat_map(names).collect()
}

/// Deliberate bugs in a client, with which tests make a checker fire.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClientBugs {
    /// Treats an error in the middle of a body as its end.
    pub swallows_errors: bool,
    /// Corrupts the last byte that it reads.
    pub corrupts_reads: bool,
    /// Makes objects expire earlier than it records.
    pub expires_early: bool,
    /// Omits the condition of a conditional PUT.
    pub ignores_condition: bool,
    /// Makes delayed PUTs claim to be new.
    pub hides_age: bool,
    /// Names the wrong bucket in a Deny.
    pub denies_another_bucket: bool,
    /// Lets a restored source overwrite its replica without recording that decision.
    pub discards_unasked: bool,
    /// Lifts a fence without recording that decision.
    pub unfences_unasked: bool,
    /// Rewinds to an earlier time than it records.
    pub rewinds_too_far: bool,
    /// Claims that a comparison has read the data, but does not request that.
    pub skips_reading: bool,
    /// Calls two sites equal despite the differences that a comparison has found.
    pub ignores_differences: bool,
    /// Has a source hand over at once, without stopping the writes and sending the last ones.
    pub skips_drain: bool,
    /// Takes the number of a version, which is log time, for its date.
    pub dates_by_log_time: bool,
    /// Writes as an operator, whom no account quota binds.
    pub ignores_quota: bool,
    /// Asks whether a host may stop without the reports about links.
    pub ignores_links: bool,
    /// Judges which hosts may fail by a majority of all metadata nodes, whatever their sets.
    pub counts_voters_together: bool,
    /// Renames by a copy and a deletion.
    pub renames_in_two_steps: bool,
}

/// A client that runs the workload.
#[derive(Clone)]
pub struct WorkloadClient {
    name: String,
    client: Client,
    history: History,
    rng: Arc<Mutex<Rng>>,
    account: AccountName,
    bugs: ClientBugs,
    small_scenario: bool,
    reencode: bool,
    /// A run cannot end before its last object has expired.
    max_expiry_seconds: u64,
}

impl WorkloadClient {
    /// Creates a client with the credentials of its role.
    ///
    /// # Errors
    /// The client's configuration is invalid, which is a bug.
    pub fn new(
        name: &str,
        context: &ClusterContext,
        history: History,
        rng: Rng,
        bugs: ClientBugs,
        role: ClientRole,
    ) -> Result<Self, Error> {
        let client = connect(context, &rng, role)?;
        let account = ACCOUNT.parse()?;
        let (name, rng) = (name.to_owned(), Arc::new(Mutex::new(rng)));
        Ok(Self {
            name,
            client,
            history,
            rng,
            account,
            bugs,
            small_scenario: context.small_scenario,
            reencode: context.reencode,
            max_expiry_seconds: if context.sets.is_some() { 2 } else { 8 },
        })
    }

    /// The same client under another name in the history.
    pub fn named(&self, name: String) -> Self {
        Self { name, ..self.clone() }
    }

    fn below(&self, bound: u64) -> u64 {
        self.rng.lock().below(bound)
    }

    /// Runs a number of random operations.
    pub async fn work(&self, operations: u32) {
        for done in 0..operations {
            sleep(Duration::from_millis(self.below(if self.small_scenario { 100 } else { 300 })))
                .await;
            let objects = self.objects();
            let object = self.pick(&objects);
            match self.below(100) {
                _ if self.small_scenario && done < 2 => self.put(object).await,
                0..26 => self.put(object).await,
                26..36 => self.append(self.pick_changing(&objects)).await,
                36..43 => self.truncate(self.pick_changing(&objects)).await,
                43..46 => self.discard_data(self.pick_changing(&objects)).await,
                46..56 => self.read(object, None).await,
                56..62 => self.read_range(object).await,
                62..65 => self.read_version().await,
                65..73 => self.delete(object).await,
                73..76 => self.remove_version().await,
                76..78 => self.purge().await,
                78..82 => self.link(object).await,
                82..85 => self.link_latest(object).await,
                85..91 => self.show(object).await,
                _ => {
                    let (container, ..) = CONTAINERS[self.below(CONTAINERS.len() as u64) as usize];
                    self.list(container, 1 + self.below(2 * OBJECTS)).await;
                }
            }
        }
    }

    /// The objects to work on. A short run uses fewer, so that its operations still conflict.
    fn objects(&self) -> Vec<String> {
        if self.reencode {
            return self.history.by_object().into_keys().collect();
        }
        objects()
            .into_iter()
            .step_by(if self.small_scenario { OBJECTS as usize } else { 1 })
            .collect()
    }

    fn pick<'a>(&self, objects: &'a [String]) -> &'a str {
        &objects[self.below(objects.len() as u64) as usize]
    }

    /// Picks an object whose data may be modified.
    fn pick_changing<'a>(&self, objects: &'a [String]) -> &'a str {
        loop {
            let object = self.pick(objects);
            if !keeps_versions(object) {
                return object;
            }
        }
    }

    /// Picks an acknowledged version.
    fn pick_version(&self) -> Option<(String, Version, ContentId)> {
        let versions = self.history.versions(VERSIONED);
        self.rng.lock().pick(&versions).cloned()
    }

    /// Reads every object and version, and lists every container outside the re-encoding scenario.
    pub async fn read_all(&self) {
        for object in self.objects() {
            self.read(&object, None).await;
        }
        for (object, version, _) in self.history.versions(VERSIONED) {
            self.read_at_version(&object, version).await;
        }
        for (container, ..) in CONTAINERS.into_iter().filter(|_| !self.reencode) {
            self.list(container, 1000).await;
        }
    }

    /// Wraps data as an upload source, in one piece or several.
    fn source(&self, bytes: Bytes) -> Source {
        match self.below(3) {
            0 => in_pieces(bytes, Duration::from_millis(self.below(40))),
            _ => Source::from(bytes),
        }
    }

    /// Generates object data, which is unique unless it is empty.
    fn random_data(&self) -> Bytes {
        let mut rng = self.rng.lock();
        let bytes = match rng.below(if self.small_scenario { 17 } else { 20 }) {
            0 => 0,
            1 | 2 if self.reencode => writes::METACHUNK + rng.within(1..20_000),
            3..8 if self.reencode => rng.within(1000..4000),
            1..12 => rng.within(8..400),
            12..17 => rng.within(400..20_000),
            17..19 => rng.within(20_000..150_000),
            _ => rng.within(150_000..400_000),
        };
        drop(rng);
        self.data_of_size(bytes)
    }

    fn data_of_size(&self, bytes: u64) -> Bytes {
        let mut rng = self.rng.lock();
        // The two ends are random. Offsets in between show if bytes are shifted.
        let mut data = vec![rng.next() as u8; bytes as usize];
        for (offset, block) in (0u32..).step_by(256).zip(data.as_chunks_mut::<256>().0) {
            block[..4].copy_from_slice(&offset.to_le_bytes());
        }
        // Up to all of the rest is noise, so that only some of the data is compressed.
        let noise = (rng.below(4) * bytes / 2).min(bytes) as usize;
        rng.fill(&mut data[..noise]);
        let ends = data.len().min(24);
        rng.fill(&mut data[..ends]);
        let end = data.len() - ends;
        rng.fill(&mut data[end..]);
        if let Some(middle) = data.get_mut(ends..ends + DATA_MARKER.len()) {
            middle.copy_from_slice(DATA_MARKER);
        }
        data.into()
    }
}

/// Connects the client library to the cluster.
///
/// # Errors
/// The client's configuration is invalid, which is a bug.
pub fn connect(context: &ClusterContext, rng: &Rng, role: ClientRole) -> Result<Client, Error> {
    let random = Mutex::new(rng.fork("client"));
    let deadline = match role {
        ClientRole::FinalRead => FINAL_READ_DEADLINE,
        ClientRole::Script => SCRIPT_DEADLINE,
        _ => DEADLINE,
    };
    let client = Client::builder()
        .autocreate(true)
        .seeds(context.metas.iter().chain(&context.join).cloned())
        .connector(Arc::new(SimConnect::flaky(context.flakiness.clone(), rng.fork("breaks"))))
        .random(Arc::new(move |buffer| random.lock().fill(buffer)))
        .deadline(deadline)
        .hashers(Hashers::inline())
        .memory_bytes(if role == ClientRole::SlowReader { 64 << 10 } else { 64 << 20 });
    let client = match role {
        ClientRole::Operator | ClientRole::Script => client.access_key(context.key()),
        ClientRole::User | ClientRole::FinalRead | ClientRole::SlowReader => {
            client.user(USER.parse()?, user_key())
        }
        ClientRole::Owner => client.user(OWNER.parse()?, user_key()),
    };
    let client = client.build()?;
    context.clients.lock().push(client.clone());
    Ok(client)
}

/// Runs a call with a timeout, after which its outcome is unknown.
pub async fn with_timeout<T>(call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let timed_out = |_| Error::Indeterminate(model::Error::indeterminate("the request timed out"));
    timeout(OPERATION_TIMEOUT, call).await.map_err(timed_out)?
}

fn outcome_of_error(error: &Error) -> Outcome {
    match error.kind() {
        ErrorKind::Drained => Outcome::Drained,
        ErrorKind::Indeterminate => Outcome::Unknown,
        _ => Outcome::Rejected,
    }
}

fn outcome_of_lookup_error(error: &Error) -> Outcome {
    match error {
        Error::NoSuchObject(_) => Outcome::Missing,
        error => outcome_of_error(error),
    }
}

/// The key of all users. It counts as generated, so logins skip key stretching.
pub fn user_key() -> UserKey {
    UserKey::generate([7; 32])
}

/// A source that yields its bytes in pieces, with pauses.
fn in_pieces(bytes: Bytes, pause: Duration) -> Source {
    let pieces: Vec<Bytes> = bytes.chunks(40_000).map(|p| bytes.slice_ref(p)).collect();
    Source::stream(futures::stream::unfold(pieces.into_iter(), move |mut pieces| async move {
        let piece = pieces.next()?;
        sleep(pause).await;
        Some((Ok::<_, std::io::Error>(piece), pieces))
    }))
}

/// Splits `container/object`.
fn parse(object: &str) -> (ContainerName, ObjectName) {
    let parsed = object
        .split_once('/')
        .and_then(|(container, name)| Some((container.parse().ok()?, name.parse().ok()?)));
    parsed.unwrap_or_else(|| unreachable!("the workload generated an invalid name: {object}"))
}
