//! A cluster of stores without logs, and a random history of the operations that span its partitions.

use cipher::{KeyId, WrappingKey};
use kvstore::{MemoryStore, Read, Store};
use model::{
    AccountName, AccountNumber, BlobId, Claim, ClusterId, ClusterMap, Container, ContainerId,
    ContainerName, Extent, Grant, Grantee, KeyHash, KmsKey, Liveness, Metachunk, Method, Node,
    NodeId, PartitionId, PartitionTable, Permission, Policy, PolicyName, Protection, Role, Rules,
    Sealed, Slot, Version, Versioning, VolumeId, WriteId, level,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use state::{
    ClaimBucket, Command, CommandResponse, CommitMode, CreateContainer, Entry, Flush, InitCluster,
    PutMasterKey, PutUser, RegisterVolume, Reply, SetSuspended, StoreExtras, StoreObject,
    SuspensionTarget, VersionPayload, VolumeMark, read,
};
use std::{collections::BTreeMap, ops::Bound, sync::Arc};

pub const PARTITIONS: u32 = 6;
pub const DIRECTORY: PartitionId = PartitionId::DIRECTORY;
pub const ACCOUNTS: [&str; 3] = ["acme", "globex", "initech"];
pub const NAMES: [&str; 3] = ["photos", "logs", "dumps"];
pub const HOUR: u64 = 3600 * 1_000_000;
const TWO_COPIES: Method = Method::Copies { copies: 2 };

/// The stores of all partitions, and the clock.
pub struct Stores {
    pub stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    pub now: u64,
    pub index: u64,
}

impl Stores {
    /// An empty cluster.
    pub fn at_level(level: u32) -> Self {
        let new_store = |id| (PartitionId(id), Arc::new(MemoryStore::new()) as Arc<dyn Store>);
        let stores = (0..=PARTITIONS).map(new_store).collect();
        let mut new = Self { stores, now: 1_700_000_000_000_000, index: 0 };
        for id in (0..=PARTITIONS).map(PartitionId) {
            new.run(id, Command::RaiseFeatureLevel { level }).unwrap();
        }
        let init = InitCluster {
            cluster: ClusterId([1; 16]),
            nodes: vec![Node { id: NodeId(1), address: "host:1".to_owned() }],
            partitions: PARTITIONS,
            policies: vec![Policy::new("FIRST", TWO_COPIES).unwrap()],
            default_policy: "FIRST".parse().unwrap(),
        };
        new.run(DIRECTORY, Command::InitCluster(init)).unwrap();
        new
    }

    pub fn view(&self, id: PartitionId) -> Box<dyn Read> {
        self.stores[&id].snapshot()
    }

    pub fn map(&self) -> ClusterMap {
        read::cluster_map(&*self.view(DIRECTORY)).unwrap().unwrap()
    }

    pub fn run(&mut self, id: PartitionId, command: Command) -> Reply {
        self.index += 1;
        let entry = Entry {
            index: self.index,
            time: self.now,
            ahead: 0,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command,
        };
        let applied = state::apply(&*self.view(id), &entry).unwrap();
        self.stores[&id].write(applied.changes).unwrap();
        applied.reply
    }

    pub fn container(&self, account: &AccountName, name: &ContainerName) -> Option<Container> {
        let id = ContainerId::of(account, name);
        read::find_container(&*self.view(partition_of(id.slot())), &id).unwrap()
    }

    pub fn containers(&self) -> Vec<Container> {
        let mut containers = Vec::new();
        for account in ACCOUNTS {
            for name in NAMES {
                containers
                    .extend(self.container(&account.parse().unwrap(), &name.parse().unwrap()));
            }
        }
        containers
    }

    pub fn claim(&self, name: &ContainerName) -> Option<Claim> {
        read::claim(&*self.view(partition_of(Claim::slot(name))), name).unwrap()
    }

    /// The volumes that chunk maps name.
    pub fn used_volumes(&self) -> Vec<VolumeId> {
        let chunks = |id| read::referenced_chunks(&*self.view(id)).unwrap();
        data_partitions().flat_map(chunks).map(|(volume, _)| volume).collect()
    }

    pub fn register(&mut self, identity: &str) -> VolumeId {
        let volume = RegisterVolume {
            identity: identity.to_owned(),
            address: "host:1".to_owned(),
            location: "host.disk".parse().unwrap(),
            capacity: 1,
            free: 1,
            take_over: true,
        };
        match self.run(DIRECTORY, Command::RegisterVolume(volume)).unwrap() {
            CommandResponse::Volume { id } => id,
            other => panic!("{other:?}"),
        }
    }

    pub fn create_container(
        &mut self,
        account: &AccountName,
        name: &ContainerName,
        policy: Option<PolicyName>,
    ) {
        let create = CreateContainer {
            account: account.clone(),
            container: name.clone(),
            policy,
            versioning: Versioning::Unlimited,
            quota: None,
            properties: Default::default(),
        };
        let partition = partition_of(ContainerId::of(account, name).slot());
        self.run(partition, Command::CreateContainer(create)).unwrap();
    }

    /// Creates a KMS key or adds a version to it, as a gateway leaves it after the next write.
    pub fn put_kms_key(&mut self, mut key: KmsKey) -> KmsKey {
        key.versions.pop_if(|version| key.vault.is_some() && version.0.is_empty());
        key.versions.push(Sealed(if key.vault.is_some() { vec![1] } else { Vec::new() }));
        self.run(DIRECTORY, Command::PutKmsKey(Box::new(key.clone()), None)).unwrap();
        self.kms_keys(&key.account).into_iter().find(|stored| stored.name == key.name).unwrap()
    }

    pub fn kms_keys(&self, account: &AccountName) -> Vec<KmsKey> {
        read::list_kms_keys(&*self.view(DIRECTORY), Some(account), None).unwrap().0
    }

    fn suspend(&mut self, target: SuspensionTarget, suspended: bool) {
        self.run(DIRECTORY, Command::SetSuspended(SetSuspended { target, suspended })).unwrap();
    }

    fn deliver_outboxes(&mut self) {
        for source in data_partitions() {
            for dated in read::outbox(&*self.view(source), 0, 1000).unwrap().states {
                let indexes = vec![dated.state.index];
                let home = partition_of(dated.state.account.slot());
                let states = vec![dated];
                self.run(home, Command::TakeOverContainers { source, states }).unwrap();
                self.run(source, Command::OutboxDelivered { indexes }).unwrap();
            }
        }
    }
}

pub fn data_partitions() -> impl Iterator<Item = PartitionId> {
    (1..=PARTITIONS).map(PartitionId)
}

pub fn partition_of(slot: Slot) -> PartitionId {
    PartitionTable::even(PARTITIONS).partition_of(slot)
}

/// The cluster after one operation.
pub struct Moment {
    pub time: u64,
    pub views: BTreeMap<PartitionId, Box<dyn Read>>,
    /// The account whose bucket has each S3 name.
    pub holders: BTreeMap<ContainerName, AccountName>,
}

/// A version that a client has written.
pub struct Written {
    pub container: ContainerId,
    pub version: Version,
    /// Its KMS key, whose last version it uses.
    pub kms_key: Option<KmsKey>,
    pub needs_master_key: bool,
    /// The account that may read it, and that account's tenant.
    pub grantee: Option<(AccountName, u64)>,
}

/// A *tenant* has the name of an account from its first user to its deletion, and is known by the time of its start.
pub struct History {
    pub live: Stores,
    pub rng: StdRng,
    pub moments: Vec<Moment>,
    pub written: Vec<Written>,
    /// The tenant of each container, by incarnation.
    pub owners: BTreeMap<u64, u64>,
    tenants: BTreeMap<AccountName, u64>,
    holders: BTreeMap<ContainerName, AccountName>,
}

impl History {
    pub fn new(seed: u64) -> Self {
        let mut live = Stores::at_level(level::HIGHEST);
        live.register("disk-1");
        live.register("disk-2");
        let mut history = Self {
            live,
            rng: StdRng::seed_from_u64(seed),
            moments: Vec::new(),
            written: Vec::new(),
            owners: BTreeMap::new(),
            tenants: BTreeMap::new(),
            holders: BTreeMap::new(),
        };
        history.keep_moment();
        history
    }

    /// Ends a moment, and lets an hour pass.
    pub fn keep_moment(&mut self) {
        let views = self.live.stores.iter().map(|(id, store)| (*id, store.snapshot())).collect();
        self.moments.push(Moment { time: self.live.now, views, holders: self.holders.clone() });
        self.live.now += HOUR;
    }

    /// Copies of the stores, each from its own moment.
    pub fn stores_at(&self, moments: &BTreeMap<PartitionId, usize>) -> Stores {
        let mut stores = BTreeMap::<_, Arc<dyn Store>>::new();
        for (id, moment) in moments {
            let pairs =
                self.moments[*moment].views[id].range(Bound::Unbounded, Bound::Unbounded, false);
            let store = MemoryStore::new();
            store
                .write(
                    pairs
                        .map(|pair| pair.map(|(key, value)| (key, Some(value))).unwrap())
                        .collect(),
                )
                .unwrap();
            stores.insert(*id, Arc::new(store));
        }
        Stores { stores, now: self.live.now, index: u64::MAX / 2 }
    }

    pub fn step(&mut self) {
        let account: AccountName = self.pick(&ACCOUNTS).unwrap().parse().unwrap();
        let name: ContainerName = self.pick(&NAMES).unwrap().parse().unwrap();
        match self.rng.random_range(0..20) {
            _ if !self.tenants.contains_key(&account) => self.open_account(&account),
            0..4 => self.create_bucket(&account, &name),
            4..7 => self.delete_bucket(&account, &name),
            7 => self.delete_account(&account),
            8 => {
                let identity = format!("disk-{}", self.live.map().volumes.len() + 1);
                self.live.register(&identity);
            }
            9 | 10 => self.remove_volume(),
            11 => {
                let policy = Policy::new(&format!("P{}", self.live.index), TWO_COPIES).unwrap();
                self.live
                    .run(DIRECTORY, Command::SetPolicy { policy, make_default: false })
                    .unwrap();
            }
            12 | 13 => self.change_kms_key(&account),
            _ => self.put_object(),
        }
        if self.rng.random_ratio(3, 4) {
            self.live.deliver_outboxes();
        }
        self.keep_moment();
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> Option<T> {
        items.get(self.rng.random_range(0..items.len().max(1))).cloned()
    }

    fn open_account(&mut self, account: &AccountName) {
        // An operator lets a new tenant inherit only after the old grants are gone.
        let is_granted = self.written.iter().any(|written| {
            written.grantee.as_ref().is_some_and(|(grantee, _)| grantee == account)
                && written.exists_in(&self.live)
        });
        if !is_granted {
            self.live.suspend(SuspensionTarget::Grants(account.clone()), false);
        }
        let user = PutUser {
            name: format!("{account}:u{}", self.live.index).parse().unwrap(),
            role: Some(Role::Admin),
            key: Some(KeyHash::try_from(vec![1]).unwrap()),
            create: true,
        };
        self.live.run(DIRECTORY, Command::PutUser(user)).unwrap();
        self.tenants.insert(account.clone(), self.live.now);
    }

    fn delete_account(&mut self, account: &AccountName) {
        for name in NAMES {
            self.delete_bucket(account, &name.parse().unwrap());
        }
        self.live.deliver_outboxes();
        for user in
            read::list_users(&*self.live.view(DIRECTORY), Some(account), None, 100).unwrap().0
        {
            self.live.suspend(SuspensionTarget::User(user.name), true);
        }
        self.live.suspend(SuspensionTarget::Grants(account.clone()), true);
        let home = partition_of(account.slot());
        if read::show_account(&*self.live.view(home), account).is_ok() {
            self.live.run(home, Command::DeleteAccount { account: account.clone() }).unwrap();
        }
        self.tenants.remove(account);
    }

    /// If another account has the name, this is a Swift container that S3 does not resolve.
    fn create_bucket(&mut self, account: &AccountName, name: &ContainerName) {
        if self.live.container(account, name).is_some() {
            return;
        }
        if self.live.claim(name).is_none_or(|claim| claim.account == *account) {
            let claim =
                ClaimBucket { bucket: name.clone(), account: account.clone(), replacing: None };
            self.live.run(partition_of(Claim::slot(name)), Command::ClaimBucket(claim)).unwrap();
            self.holders.insert(name.clone(), account.clone());
        }
        let policy = self.pick(&self.live.map().policies).map(|policy| policy.name);
        self.live.create_container(account, name, policy);
        self.owners.insert(self.live.index, self.tenants[account]);
    }

    fn delete_bucket(&mut self, account: &AccountName, name: &ContainerName) {
        let Some(Container { id, incarnation, .. }) = self.live.container(account, name) else {
            return;
        };
        let flush = Flush { container: id, incarnation, limit: 1000, delete_grace: HOUR };
        self.live.run(partition_of(id.slot()), Command::Flush(flush)).unwrap();
        self.live.run(partition_of(id.slot()), Command::DeleteContainer { container: id }).unwrap();
        if self.holders.get(name) != Some(account) {
            return;
        }
        self.holders.remove(name);
        if self.live.containers().iter().all(|other| other.name != *name) {
            let claim = self.live.claim(name).unwrap();
            let release = Command::ReleaseBucket { bucket: name.clone(), claim };
            self.live.run(partition_of(Claim::slot(name)), release).unwrap();
        }
    }

    fn existing_volumes(&self) -> Vec<VolumeId> {
        self.live.map().volumes.iter().filter(|it| it.exists()).map(|it| it.id).collect()
    }

    fn remove_volume(&mut self) {
        let used = self.live.used_volumes();
        let volumes = self.existing_volumes();
        let unused = volumes.iter().find(|id| !used.contains(id));
        if let Some(&volume) = unused.filter(|_| volumes.len() > 2) {
            self.live
                .run(DIRECTORY, Command::SetLiveness { volume, liveness: Liveness::Down })
                .unwrap();
            let mark = VolumeMark::Remove { down_since: self.live.now };
            self.live.run(DIRECTORY, Command::MarkVolume { volume, mark }).unwrap();
        }
    }

    fn change_kms_key(&mut self, account: &AccountName) {
        let mut new = KmsKey::new(account.clone(), &format!("key-{}", self.live.index));
        new.vault = self.rng.random_ratio(1, 2).then(|| "vault/transit".to_owned());
        let mut keys = self.live.kms_keys(account);
        keys.push(new);
        let key = self.pick(&keys).unwrap();
        self.live.put_kms_key(key);
    }

    fn put_object(&mut self) {
        let Some(container) = self.pick(&self.live.containers()) else { return };
        let account = AccountNumber::of(&container.account).get();
        let kms_key = self.pick(&self.live.kms_keys(&container.account));
        let key_id = match &kms_key {
            Some(key) => {
                KeyId::Kms { account, number: key.number, version: key.versions.len() as u32 }
            }
            None => KeyId::Account(account),
        };
        let needs_master_key = kms_key.as_ref().is_none_or(|key| key.vault.is_none());
        if needs_master_key && read::master_key(&*self.live.view(DIRECTORY)).unwrap().is_empty() {
            let put = PutMasterKey { expected: Vec::new(), seals: vec![Sealed(vec![0; 60])] };
            self.live.run(DIRECTORY, Command::PutMasterKey(put)).unwrap();
        }
        let grantee = self.pick(&Vec::from_iter(self.tenants.clone()));
        let grants = grantee.clone().map(|(account, _)| {
            vec![Grant { grantee: Grantee::Account(account), permission: Permission::Read }]
        });
        let encryption = WrappingKey::new(key_id, [1; 32]).generate([2; 44]).sealed().clone();
        let protection = Protection { owner: None, grants, encryption: Some(encryption) };

        let store = self.store_command(&container, protection);
        let version = match self
            .live
            .run(partition_of(container.id.slot()), Command::StoreObject(Box::new(store)))
            .unwrap()
        {
            CommandResponse::Stored(stored) => stored.version,
            other => panic!("{other:?}"),
        };
        self.written.push(Written {
            container: container.id,
            version,
            kms_key,
            needs_master_key,
            grantee,
        });
    }

    /// Two copies, on the newest volumes.
    fn store_command(&mut self, container: &Container, protection: Protection) -> StoreObject {
        const SIZE: u64 = 1000;
        let blob = BlobId::new(container.id.slot(), self.rng.random());
        let policy = container.policy.clone().unwrap();
        let metachunk = Metachunk {
            length: SIZE,
            write: WriteId::new(self.live.now / 1000, 5),
            volumes: self.existing_volumes().into_iter().rev().take(2).map(Some).collect(),
            rewritten: Vec::new(),
            compression: None,
        };
        let extent = Extent {
            blob,
            origin: blob,
            policy: policy.clone(),
            method: TWO_COPIES,
            chunk_blocks: 16,
            metachunks: vec![metachunk],
        };
        let extents = vec![extent.into()];
        StoreObject {
            container: container.id,
            object: "object".parse().unwrap(),
            conditions: Vec::new(),
            rules: Rules::S3,
            mode: CommitMode::Create,
            content: VersionPayload::Chunks { incarnation: container.incarnation, blob, extents },
            content_id: None,
            size: SIZE,
            hash: None,
            md5: None,
            policy,
            description: Default::default(),
            delete_at: None,
            lock: Default::default(),
            delete_grace: HOUR,
            extras: StoreExtras { protection, ..StoreExtras::default() },
        }
    }
}

impl Written {
    pub fn exists_in(&self, stores: &Stores) -> bool {
        let view = stores.view(partition_of(self.container.slot()));
        let name = "object".parse().unwrap();
        read::show_object(&*view, &self.container, &name, Some(self.version)).is_ok()
    }
}
