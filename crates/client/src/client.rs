//! The client and how it is built.

use crate::{
    Error,
    cluster::Cluster,
    counters::Counters,
    memory::Memory,
    metadata::Metadata,
    random::{FillRandom, Random},
    resolve::Names,
    servers::ChunkServers,
    session::{Identity, Session},
};
use boxed::boxed;
use checksum::Hashers;
use model::{Rules, TraceId, UserKey, UserName};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccessKey, Connect, HttpPool, PublicKey, TcpConnector, TlsConnector};

/// How long an operation on metadata is tried, unless the builder says otherwise.
const DEFAULT_DEADLINE: Duration = Duration::from_secs(30);

/// Access to a cluster. Cheap to clone; connections are shared between clones.
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<Inner>,
    pub(crate) rules: Option<Rules>,
}

pub(crate) struct Inner {
    pub(crate) metadata: Arc<Metadata>,
    pub(crate) servers: Arc<ChunkServers>,
    pub(crate) memory: Memory,
    hashers: Option<Hashers>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) names: Arc<Names>,
    pub(crate) defaults: Defaults,
}

/// Settings of uploads, unless their own builder says otherwise.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Defaults {
    pub(crate) md5: bool,
    pub(crate) autocreate: bool,
}

impl Inner {
    /// The threads that compute MD5. They start with the first MD5 that is wanted.
    pub(crate) fn hashers(&self) -> Hashers {
        self.hashers.clone().unwrap_or_else(Hashers::of_the_process)
    }
}

impl Client {
    /// Starts building a client.
    pub fn builder() -> ClientBuilder {
        ClientBuilder {
            seeds: Vec::new(),
            identity: None,
            connector: Arc::new(TcpConnector),
            public_keys: Vec::new(),
            random: Random::of_the_system(),
            deadline: DEFAULT_DEADLINE,
            memory: None,
            hashers: None,
            defaults: Defaults { md5: false, autocreate: true },
        }
    }

    /// Calls for operators about the cluster as a whole: its map, its volumes, its nodes.
    pub fn cluster(&self) -> Cluster {
        Cluster { metadata: self.inner.metadata.clone() }
    }

    /// The same client, whose operations end by `deadline`: an unfinished one fails with
    /// [`Error::Unavailable`] or [`Error::DeadlineReached`] if it certainly did not happen, and
    /// with [`Error::Indeterminate`] if it may have. The time in which the bytes of a download flow
    /// is not bounded.
    pub fn until(&self, deadline: impl Into<Instant>) -> Client {
        self.with(self.inner.metadata.until(deadline.into()), self.inner.servers.clone())
    }

    /// The same client, whose calls show `trace` to every server that they reach, so that the
    /// application's request can be found in the servers' logs. Each line that a server logs during
    /// such a call has the id, and with `--log info,transport=debug` servers log every such call.
    /// Errors that come from servers end with the id.
    ///
    /// ```no_run
    /// # async fn example(client: cairn_client::Client) -> Result<(), cairn_client::Error> {
    /// let client = client.traced("order-1742".parse()?);
    /// client.show_account(&"acme".parse()?).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn traced(&self, trace: TraceId) -> Client {
        self.with(self.inner.metadata.traced(&trace), Arc::new(self.inner.servers.traced(&trace)))
    }

    /// The same client, which follows the rules of a gateway's protocol where S3 and Swift differ.
    /// Its reads and listings show only the revisions that the protocol shows, and any of those keeps
    /// a container from being deleted. Its changes need feature level 2. Its `show_object` tells no
    /// chunk method of small contents.
    ///
    /// Without rules, changes follow those of S3 and reads show every revision, as do all reads from
    /// servers of the first release. Calls that cannot follow Swift's rules are [`Error::Invalid`]
    /// under them: appends, `delete_object` and `delete_objects` (see [`Client::remove_object`]), and
    /// an expiry by `update_object` (see [`Client::describe_object`]).
    pub fn with_rules(&self, rules: Rules) -> Client {
        Client { inner: self.inner.clone(), rules: Some(rules) }
    }

    /// The same connections, with the rights of the user whose token this is. For daemons, which can
    /// make tokens. Calls are denied once it has expired.
    pub fn with_token(&self, token: &str) -> Client {
        self.with(
            self.inner.metadata.of_session(Session::of_token(token)),
            self.inner.servers.clone(),
        )
    }

    fn with(&self, metadata: Metadata, servers: Arc<ChunkServers>) -> Client {
        let inner = &self.inner;
        Client {
            inner: Arc::new(Inner {
                metadata: Arc::new(metadata),
                servers,
                memory: inner.memory.clone(),
                hashers: inner.hashers.clone(),
                counters: inner.counters.clone(),
                names: inner.names.clone(),
                defaults: inner.defaults,
            }),
            rules: self.rules,
        }
    }

    /// The threads that compute the MD5 of this client's uploads.
    pub fn hashers(&self) -> Hashers {
        self.inner.hashers()
    }

    /// Counters of the work that this client has done.
    pub fn counters(&self) -> &Counters {
        &self.inner.counters
    }
}

/// Builds a [`Client`].
pub struct ClientBuilder {
    seeds: Vec<String>,
    identity: Option<Identity>,
    connector: Arc<dyn Connect>,
    public_keys: Vec<PublicKey>,
    random: Random,
    deadline: Duration,
    memory: Option<u64>,
    hashers: Option<Hashers>,
    defaults: Defaults,
}

impl ClientBuilder {
    /// Adds the address (`host:port`) of a metadata node. One that answers is enough; the
    /// others are learned from it.
    pub fn seed(mut self, address: impl Into<String>) -> Self {
        self.seeds.push(address.into());
        self
    }

    /// Adds addresses of metadata nodes.
    pub fn seeds<S: Into<String>>(mut self, addresses: impl IntoIterator<Item = S>) -> Self {
        self.seeds.extend(addresses.into_iter().map(Into::into));
        self
    }

    /// The user who asks, and its key. The client logs in when it is first used, and again when
    /// its token is about to expire.
    pub fn user(mut self, user: UserName, key: UserKey) -> Self {
        self.identity = Some(Identity::User(user, key));
        self
    }

    /// Asks as a daemon of the cluster, which may do everything. For who holds the cluster's
    /// secret: applications have users.
    pub fn access_key(mut self, key: AccessKey) -> Self {
        self.identity = Some(Identity::Daemon(key));
        self
    }

    /// The connector that makes connections; TCP if none is set.
    pub fn connector(mut self, connector: Arc<dyn Connect>) -> Self {
        self.connector = connector;
        self
    }

    /// Speaks TLS, with daemons that show this key or another one that was added.
    pub fn public_key(mut self, key: PublicKey) -> Self {
        self.public_keys.push(key);
        self
    }

    /// Where random bytes come from; the system otherwise.
    pub fn random(mut self, fill: Arc<FillRandom>) -> Self {
        self.random = Random(fill);
        self
    }

    /// How long an operation on metadata is tried before it fails; 30 seconds otherwise. It
    /// does not bound how long the bytes of a content may flow.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = deadline;
        self
    }

    /// Bytes that the uploads and downloads of this client may have in flight together beside
    /// the first stripe or two of each, in place of the 256 MiB that all clients of a process
    /// share.
    pub fn memory_bytes(mut self, bytes: u64) -> Self {
        self.memory = Some(bytes);
        self
    }

    /// The threads that compute the MD5 of uploads. If none are set, all clients of a process share
    /// some.
    pub fn hashers(mut self, hashers: Hashers) -> Self {
        self.hashers = Some(hashers);
        self
    }

    /// Whether uploads compute the MD5 of their content and make it the entity tag, unless
    /// [`PutObject::md5`](crate::PutObject::md5) says otherwise. Applications need it that compare
    /// entity tags with those of OpenIO or Swift.
    pub fn md5(mut self, md5: bool) -> Self {
        self.defaults.md5 = md5;
        self
    }

    /// Whether uploads and links create a container that does not exist, unless their own
    /// `autocreate` says otherwise; they do unless this says they do not.
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.defaults.autocreate = autocreate;
        self
    }

    /// The client; it connects when it is first used.
    ///
    /// # Errors
    /// [`Error::Invalid`] without a seed or without a user.
    pub fn build(mut self) -> Result<Client, Error> {
        if !self.public_keys.is_empty() {
            self.connector = Arc::new(TlsConnector::new(self.connector, self.public_keys));
        }
        let lacks = |what| Error::Invalid(model::Error::invalid(format!("a client needs {what}")));
        if self.seeds.is_empty() {
            return Err(lacks("the address of a metadata node"));
        }
        let identity = self.identity.ok_or_else(|| lacks("a user and its key"))?;
        let counters = Arc::new(Counters::default());
        let session = Session::new(identity);
        let pool = HttpPool::new(self.connector.clone(), session.shown_to_chunk_servers());
        let servers = Arc::new(ChunkServers::new(pool));
        let metadata = Metadata::new(
            self.connector,
            Arc::new(session),
            self.seeds,
            self.deadline,
            self.random,
        );
        let memory = self.memory.map_or_else(Memory::of_the_process, Memory::new);
        let metadata = Arc::new(metadata);
        let names = Arc::default();
        let (hashers, defaults) = (self.hashers, self.defaults);
        let inner = Inner { metadata, servers, memory, hashers, counters, names, defaults };
        Ok(Client { inner: Arc::new(inner), rules: None })
    }

    /// The client, after a metadata node has answered.
    ///
    /// # Errors
    /// As [`ClientBuilder::build`]; [`Error::Unavailable`] if no node answers before the
    /// deadline, [`Error::Denied`] if the user or the key is wrong.
    #[boxed]
    pub async fn connect(self) -> Result<Client, Error> {
        let client = self.build()?;
        client.inner.metadata.map().await?;
        Ok(client)
    }
}
