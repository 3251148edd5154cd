//! The client and its builder.

use crate::{
    Error,
    counters::Counters,
    memory::TransferMemory,
    random::{FillRandom, RandomSource},
    rpc::{
        chunk_servers::ChunkClient,
        container_handle::ContainerHandle,
        context::{ClientContext, UploadDefaults},
        metadata::{MetadataRpc, WaitingCaller},
        session::{AuthSession, ClientIdentity, Login},
        volume_health::TransferProgress,
    },
};
use boxed::boxed;
use model::{AccountName, ContainerName, Rules, TraceId, UserKey, UserName};
use multimd5::Hashers;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccessKey, Connect, HttpPool, PublicKey, TcpConnector, activity::RequestProgress};

/// Default timeout of a metadata operation, including retries.
const DEFAULT_DEADLINE: Duration = Duration::from_secs(30);

/// Access to a cluster. Cheap to clone; connections are shared between clones.
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<ClientContext>,
    pub(crate) rules: Option<Rules>,
}

impl Client {
    /// Starts building a client.
    pub fn builder() -> ClientBuilder {
        ClientBuilder {
            seeds: Vec::new(),
            identity: None,
            account: None,
            connector: Arc::new(TcpConnector),
            public_keys: Vec::new(),
            random: RandomSource::system(),
            deadline: DEFAULT_DEADLINE,
            memory: None,
            hashers: None,
            md5: true,
            autocreate: false,
        }
    }

    /// Returns a client whose operations must finish by `deadline`. An unfinished operation fails with
    /// [`Error::Unavailable`] or [`Error::DeadlineReached`] if it certainly had no effect, and with
    /// [`Error::Indeterminate`] otherwise. The deadline does not limit the data transfer of a download.
    pub fn until(&self, deadline: impl Into<Instant>) -> Client {
        self.with_connections(
            self.inner.metadata.until(deadline.into()),
            self.inner.chunk_servers.clone(),
        )
    }

    /// Returns a client that sends the ID `trace` with every request, so that the application's operation can be found
    /// in the servers' logs. Servers add the ID to each line that they log for such a request, and with `--log
    /// info,transport=debug` they log every such request. Error messages from servers end with the ID.
    ///
    /// ```no_run
    /// # async fn example(client: cairn_client::Client) -> Result<(), cairn_client::Error> {
    /// let client = client.traced("order-1742".parse()?);
    /// client.show_account(&"acme".parse()?).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn traced(&self, trace: TraceId) -> Client {
        self.with_connections(
            self.inner.metadata.traced(&trace),
            Arc::new(self.inner.chunk_servers.traced(&trace)),
        )
    }

    /// Returns a client that follows the semantics of S3 or Swift where they differ. Its reads and listings return only
    /// the versions and delete markers that are visible in that protocol, and each of these blocks the deletion of its
    /// container. Its `show_object` returns no chunk method for small objects.
    ///
    /// Without rules, changes follow S3, and reads return every version and delete marker. Calls that cannot follow
    /// Swift's rules fail under them with [`Error::Invalid`]:
    /// appends, `delete_object` and `delete_objects` (see [`Client::remove_object`]), and setting an expiry with
    /// `update_object` (see [`Client::set_object_metadata`]).
    pub fn with_rules(&self, rules: Rules) -> Client {
        Client { inner: self.inner.clone(), rules: Some(rules) }
    }

    /// Returns a client that shares these connections and acts as the token's user. For daemons, which can issue
    /// tokens. Calls are denied once the token has expired.
    #[doc(hidden)]
    pub fn with_token(&self, token: &str) -> Client {
        self.with_connections(
            self.inner.metadata.with_session(AuthSession::from_token(token)),
            self.inner.chunk_servers.clone(),
        )
    }

    /// Returns a client whose writes are subject to account quotas, as writes by an account's own users always
    /// are. For resellers, operators and daemons that write on behalf of such users.
    pub fn within_quotas(&self) -> Client {
        self.with_connections(self.inner.metadata.within_quotas(), self.inner.chunk_servers.clone())
    }

    /// Returns a client whose errors do not say which quota a write exceeds, for a caller outside the account.
    #[doc(hidden)]
    pub fn hiding_quotas(&self) -> Client {
        self.with_connections(self.inner.metadata.hiding_quotas(), self.inner.chunk_servers.clone())
    }

    /// Returns a client that creates no container whose name another account has in S3, but fails with
    /// [`Error::Conflict`]. Such a container hides the other bucket from its account's access keys. A client with an
    /// access key always behaves so.
    pub fn with_unique_bucket_names(&self) -> Client {
        let metadata = self.inner.metadata.needing_unique_names();
        self.with_connections(metadata, self.inner.chunk_servers.clone())
    }

    /// The cluster's feature level as of the cached map, which may be too low.
    #[doc(hidden)]
    pub fn known_level(&self) -> u32 {
        self.inner.metadata.known_features().level
    }

    /// Returns a client for a gateway, which moves overwritten and deleted versions into Swift archives itself.
    #[doc(hidden)]
    pub fn of_gateway(&self) -> Client {
        self.with_connections(self.inner.metadata.of_gateway(), self.inner.chunk_servers.clone())
    }

    /// Returns a client whose look-ups of access keys, principals, containers and the map save a round trip. Their
    /// responses may lack the changes of the time that is returned with it.
    #[doc(hidden)]
    pub fn with_recent_lookups(&self) -> (Client, Duration) {
        let metadata = self.inner.metadata.accepting_recent();
        (self.with_connections(metadata, self.inner.chunk_servers.clone()), proto::RECENT_READ_AGE)
    }

    /// Returns a client for one request at a gateway. It begins no change once `caller` has gone.
    #[doc(hidden)]
    pub fn for_caller(&self, caller: Arc<dyn WaitingCaller>) -> Client {
        self.with_connections(
            self.inner.metadata.for_caller(caller),
            self.inner.chunk_servers.clone(),
        )
    }

    /// Combines `traced` and `for_caller`, and adds the waits for metadata to `progress`.
    #[doc(hidden)]
    pub fn for_request(
        &self,
        trace: Option<TraceId>,
        caller: Option<Arc<dyn WaitingCaller>>,
        progress: Arc<RequestProgress>,
    ) -> Client {
        let chunk_servers = match &trace {
            Some(trace) => Arc::new(self.inner.chunk_servers.traced(trace)),
            None => self.inner.chunk_servers.clone(),
        };
        self.with_connections(
            self.inner.metadata.for_request(trace, caller, progress),
            chunk_servers,
        )
    }

    /// Returns a client whose calls go on after the caller has gone.
    #[doc(hidden)]
    pub fn without_caller(&self) -> Client {
        self.with_connections(
            self.inner.metadata.without_caller(),
            self.inner.chunk_servers.clone(),
        )
    }

    /// Returns the user and its base role, as of the client's last login. Returns `None` before the first call, and for
    /// a client with the cluster secret or a fixed token.
    pub fn logged_in_user(&self) -> Option<model::User> {
        self.inner.metadata.user()
    }

    /// Logs in if necessary, and returns the account in which S3 looks for the user's buckets: the user's own, or
    /// `default` for a user without one, such as an operator. The `account` of a credentials file takes precedence.
    ///
    /// # Errors
    /// The errors of [`ClientBuilder::connect`].
    #[boxed]
    pub async fn default_account(&self) -> Result<AccountName, Error> {
        match self.inner.metadata.own_account().await? {
            Some(account) => Ok(account),
            None => Ok(model::DEFAULT_ACCOUNT.parse()?),
        }
    }

    /// Returns the public key that the cluster presents, for a credentials file.
    #[doc(hidden)]
    #[boxed]
    pub async fn public_key(&self) -> Result<PublicKey, Error> {
        let metadata = &self.inner.metadata;
        metadata.map().await?;
        metadata.session().presented_key(metadata).await
    }

    /// What this client's transfers have done since the last call.
    #[doc(hidden)]
    pub fn take_transfer_progress(&self) -> TransferProgress {
        self.inner.chunk_servers.health.take_progress()
    }

    /// The connection to the metadata nodes, for the crate `cairn-operator`.
    #[doc(hidden)]
    pub fn metadata(&self) -> &Arc<MetadataRpc> {
        &self.inner.metadata
    }

    #[doc(hidden)]
    pub fn handle(&self, account: &AccountName, container: &ContainerName) -> ContainerHandle {
        ContainerHandle {
            metadata: self.inner.metadata.clone(),
            account: account.clone(),
            container: container.clone(),
            rules: self.rules,
            session: None,
        }
    }

    fn with_connections(&self, metadata: MetadataRpc, servers: Arc<ChunkClient>) -> Client {
        let inner = &self.inner;
        Client {
            inner: Arc::new(ClientContext {
                metadata: Arc::new(metadata),
                chunk_servers: servers,
                memory: inner.memory.clone(),
                hashers: inner.hashers.clone(),
                counters: inner.counters.clone(),
                container_names: inner.container_names.clone(),
                defaults: inner.defaults,
            }),
            rules: self.rules,
        }
    }

    /// The threads that compute the MD5 of this client's uploads.
    #[doc(hidden)]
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
    /// The error is that of a malformed access key.
    identity: Option<Result<ClientIdentity, model::Error>>,
    pub(crate) account: Option<AccountName>,
    connector: Arc<dyn Connect>,
    public_keys: Vec<PublicKey>,
    random: RandomSource,
    deadline: Duration,
    memory: Option<u64>,
    hashers: Option<Hashers>,
    md5: bool,
    autocreate: bool,
}

impl ClientBuilder {
    /// Adds the address (`host:port`) of a metadata node. One reachable node is enough to discover the others.
    pub fn seed(mut self, address: impl Into<String>) -> Self {
        self.seeds.push(address.into());
        self
    }

    /// Adds addresses of metadata nodes.
    pub fn seeds<S: Into<String>>(mut self, addresses: impl IntoIterator<Item = S>) -> Self {
        self.seeds.extend(addresses.into_iter().map(Into::into));
        self
    }

    /// Sets the user and its key. The client logs in on first use, and again before its token expires.
    ///
    /// Without a [public key](Self::public_key), the connections are encrypted, but a false server could obtain the
    /// password.
    pub fn user(mut self, user: UserName, key: UserKey) -> Self {
        self.identity = Some(Ok(ClientIdentity::User(Login::Password(user, key))));
        self
    }

    /// Logs in with an S3 access key instead of a user and its password. The secret key never leaves this process.
    /// The client needs no [public key](Self::public_key): it trusts only a cluster that proves to have the secret key.
    ///
    /// The client then has at most the rights that the key has through S3, and only in its
    /// [default account](Client::default_account). It cannot administer users or the cluster. Temporary keys, which
    /// have a session token, do not work.
    pub fn login_with_access_key(
        mut self,
        id: impl Into<String>,
        secret: impl Into<String>,
    ) -> Self {
        let (id, secret) = (id.into(), secret.into());
        let login = id.parse().and_then(|id| Ok(Login::AccessKey(id, secret.parse()?)));
        self.identity = Some(login.map(ClientIdentity::User));
        self
    }

    /// Authenticates as a cluster daemon, with full access. This is not an S3 access key: it derives from the
    /// cluster secret. Applications use [`Self::login_with_access_key`] or [`Self::user`].
    #[doc(hidden)]
    pub fn access_key(mut self, key: AccessKey) -> Self {
        self.identity = Some(Ok(ClientIdentity::Daemon(key)));
        self
    }

    /// Sets how connections are opened. Defaults to TCP. The client adds TLS to them.
    pub fn connector(mut self, connector: Arc<dyn Connect>) -> Self {
        self.connector = connector;
        self
    }

    /// Trusts only daemons that present this key. Call it repeatedly to trust several keys.
    pub fn public_key(mut self, key: PublicKey) -> Self {
        self.public_keys.push(key);
        self
    }

    /// Sets the source of random bytes. Defaults to the system's.
    ///
    /// The source also supplies data keys and salts, so outside tests it must be cryptographically secure.
    #[doc(hidden)]
    pub fn random(mut self, fill: Arc<FillRandom>) -> Self {
        self.random = RandomSource(fill);
        self
    }

    /// Timeout of a metadata operation, including retries; 30 seconds by default. It does not limit data transfers.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = deadline;
        self
    }

    /// Gives this client its own memory budget for uploads and downloads, instead of the 256 MiB shared by all
    /// clients in the process. The first stripe or two of each transfer are exempt.
    pub fn memory_bytes(mut self, bytes: u64) -> Self {
        self.memory = Some(bytes);
        self
    }

    /// Sets the threads that compute the MD5 of uploads. By default all clients in a process share one pool.
    #[doc(hidden)]
    pub fn hashers(mut self, hashers: Hashers) -> Self {
        self.hashers = Some(hashers);
        self
    }

    /// Whether uploads compute an MD5 and use it as the ETag; [`PutObject::md5`](crate::PutObject::md5) overrides
    /// this. On by default. `false` saves CPU time, but clients of S3 and Swift then cannot verify a download by the
    /// ETag.
    pub fn md5(mut self, md5: bool) -> Self {
        self.md5 = md5;
        self
    }

    /// Whether uploads and links create a missing container and its account, even misspelt ones. By default they fail
    /// with [`Error::NoSuchContainer`]. Their own `autocreate` overrides this.
    pub fn autocreate(mut self, autocreate: bool) -> Self {
        self.autocreate = autocreate;
        self
    }

    /// Builds the client, which connects on first use.
    ///
    /// # Errors
    /// [`Error::Invalid`] if no seed address or no user is set, or the access key is malformed.
    pub fn build(self) -> Result<Client, Error> {
        let missing_setting_error =
            |setting| Error::Invalid(model::Error::invalid(format!("a client needs {setting}")));
        if self.seeds.is_empty() {
            return Err(missing_setting_error("the address of a metadata node"));
        }
        let identity = self
            .identity
            .ok_or_else(|| missing_setting_error("a user and its password, or an access key"))??;
        let counters = Arc::new(Counters::default());
        let mut session = AuthSession::new(identity).in_account(self.account);
        let connector = session.secure(self.connector, self.public_keys);
        let pool = HttpPool::new(connector.clone(), session.chunk_server_bearer());
        let servers = Arc::new(ChunkClient::new(pool));
        let metadata = MetadataRpc::new(
            connector,
            Arc::new(session),
            self.seeds,
            self.deadline,
            self.random,
            servers.links.clone(),
        );
        let memory = self.memory.map_or_else(TransferMemory::process_wide, TransferMemory::new);
        let metadata = Arc::new(metadata);
        let names = Arc::default();
        let hashers = self.hashers;
        let defaults = UploadDefaults { md5: self.md5, autocreate: self.autocreate };
        let inner = ClientContext {
            metadata,
            chunk_servers: servers,
            memory,
            hashers,
            counters,
            container_names: names,
            defaults,
        };
        Ok(Client { inner: Arc::new(inner), rules: None })
    }

    /// Builds the client, and waits until a metadata node responds.
    ///
    /// # Errors
    /// The errors of [`ClientBuilder::build`]; [`Error::Unavailable`] if no node responds before the deadline;
    /// [`Error::Denied`] if the user, the password or the access key is wrong.
    #[boxed]
    pub async fn connect(self) -> Result<Client, Error> {
        let client = self.build()?;
        client.inner.metadata.map().await?;
        Ok(client)
    }
}
