//! Credentials, and their client in the current process.

use crate::{
    accounts,
    arguments::{Arguments, unknown_call_error},
    connector::{Connector, with_connection_timeout},
    containers,
    download::Download,
    error::{BindingError, Result},
    objects,
    process::{Process, ProcessLocal},
    upload::Upload,
};
use client::{Client, Credentials};
use pyo3::prelude::*;
use rand::{
    Rng, SeedableRng,
    rngs::{StdRng, SysRng},
};
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Each client's own memory budget, equal to the library's default. The library's process-wide budget is not used: in a
/// forked child, the shares held by the parent's transfers would never be released.
const MEMORY_BYTES: u64 = 256 << 20;

/// Maximum number of cached clients, each for a different connection timeout.
const MAX_CLIENTS: usize = 8;

type CachedClient = (Client, Option<Connector>);

/// A call that is about to begin.
pub struct PendingCall {
    pub process: &'static Process,
    /// The client, with the call's deadline and trace ID.
    pub client: Client,
    /// The client's connector, if the call has a connection timeout.
    pub connector: Option<Connector>,
    pub arguments: Arguments,
}

#[pyclass(frozen, module = "cairn._native")]
pub struct Session {
    credentials: Credentials,
    /// Locked only while holding the GIL, so that a forked child never inherits the mutex locked.
    clients: Mutex<Vec<ProcessLocal<CachedClient>>>,
}

#[pymethods]
impl Session {
    /// Creates a session from a credentials file, or from the credentials that the command line would use.
    #[staticmethod]
    #[pyo3(signature = (path))]
    fn from_file(path: Option<PathBuf>) -> Result<Self> {
        let credentials = path.map_or_else(Credentials::from_env, Credentials::read)?;
        Ok(Self { credentials, clients: Mutex::default() })
    }

    #[staticmethod]
    #[pyo3(signature = (addresses, user, key, public_key))]
    fn from_key(
        addresses: Vec<String>,
        user: &str,
        key: &str,
        public_key: Option<&str>,
    ) -> Result<Self> {
        let credentials = Credentials::new(&addresses, &user.parse()?, &key.parse()?)
            .with_public_key(public_key.map(str::parse).transpose()?);
        Ok(Self { credentials, clients: Mutex::default() })
    }

    #[staticmethod]
    #[pyo3(signature = (addresses, id, secret, public_key))]
    fn from_access_key(
        addresses: Vec<String>,
        id: &str,
        secret: &str,
        public_key: Option<&str>,
    ) -> Result<Self> {
        let credentials = Credentials::for_access_key(&addresses, &id.parse()?, &secret.parse()?)
            .with_public_key(public_key.map(str::parse).transpose()?);
        Ok(Self { credentials, clients: Mutex::default() })
    }

    /// The access key ID, or else the user's name.
    #[getter]
    fn name(&self) -> String {
        match self.credentials.login_key() {
            Some((id, _)) => id.to_string(),
            None => self.credentials.user().to_string(),
        }
    }

    #[getter]
    fn has_access_key(&self) -> bool {
        self.credentials.login_key().is_some()
    }

    #[getter]
    fn account(&self) -> Option<String> {
        self.credentials.account().map(ToString::to_string)
    }

    /// Makes a call such as `container.show`, and returns its result as JSON.
    #[pyo3(signature = (name, arguments, path=None))]
    fn call(
        &self,
        py: Python<'_>,
        name: String,
        arguments: &[u8],
        path: Option<PathBuf>,
    ) -> Result<String> {
        let PendingCall { process, client, connector, arguments } = self.begin(py, arguments)?;
        let call = async move {
            let result = match (name.split_once('.'), path) {
                (Some(("accounts", call)), _) => {
                    accounts::call_without_account(call, &client, &arguments).await
                }
                (Some(("account", call)), _) => {
                    accounts::call_on_account(call, &client, &arguments).await
                }
                (Some(("container", call)), _) => containers::call(call, &client, &arguments).await,
                (Some(("object", call)), None) => objects::call(call, &client, &arguments).await,
                (Some(("object", call)), Some(path)) => {
                    objects::call_with_file(call, &client, &arguments, path).await
                }
                _ => Err(unknown_call_error(&name)),
            };
            result.map(|result| result.to_string())
        };
        process.run(py, Box::pin(with_connection_timeout(connector, Box::pin(call))))
    }

    fn upload(&self, py: Python<'_>, arguments: &[u8]) -> Result<Upload> {
        Upload::start(self.begin(py, arguments)?)
    }

    fn download(&self, py: Python<'_>, arguments: &[u8]) -> Result<Download> {
        Download::open(py, self.begin(py, arguments)?)
    }
}

impl Session {
    fn begin(&self, py: Python<'_>, json: &[u8]) -> Result<PendingCall> {
        let (process, arguments) = (Process::current(py)?, Arguments::parse(json)?);
        let (mut client, connector) =
            self.client(process, arguments.timeout("connection_timeout")?)?;
        if let Some(seconds) = arguments.get::<Option<f64>>("within")? {
            let deadline = Duration::try_from_secs_f64(seconds)
                .ok()
                .and_then(|time| Instant::now().checked_add(time))
                .ok_or_else(|| {
                    BindingError::invalid(format!(
                        "a deadline of {seconds} s is too far in the future"
                    ))
                })?;
            client = client.until(deadline);
        }
        if let Some(trace) = arguments.get::<Option<String>>("trace")? {
            client = client.traced(trace.parse()?);
        }
        Ok(PendingCall { process, client, connector, arguments })
    }

    fn client(&self, process: &'static Process, timeout: Option<Duration>) -> Result<CachedClient> {
        let mut cached = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        for entry in cached.iter_mut().filter_map(|owned| owned.get().ok()) {
            if entry.1.as_ref().map(|connector| connector.timeout) == timeout {
                return Ok(entry.clone());
            }
        }
        // After a fork, a thread-local generator repeats its parent's numbers. Two workers would then generate the
        // same request ID, and the second change would get the first one's response. A client belongs to one process,
        // so a generator of its own is safe.
        let generator = StdRng::try_from_rng(&mut SysRng).map(Mutex::new).map_err(|error| {
            model::Error::internal(format!(
                "cannot get random bytes from the operating system: {error}"
            ))
        })?;
        let random = move |bytes: &mut [u8]| {
            generator.lock().unwrap_or_else(PoisonError::into_inner).fill_bytes(bytes);
        };
        let mut builder = Client::builder()
            .credentials(&self.credentials)
            .random(Arc::new(random))
            .hashers(process.hashers.clone())
            .memory_bytes(MEMORY_BYTES);
        let connector = timeout.map(Connector::new);
        if let Some(connector) = connector.clone() {
            builder = builder.connector(Arc::new(connector));
        }
        let entry = (builder.build()?, connector);
        cached.truncate(MAX_CLIENTS - 1);
        cached.insert(0, process.bind(entry.clone()));
        Ok(entry)
    }
}
