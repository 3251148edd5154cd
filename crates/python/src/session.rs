//! Credentials, and their client in the current process.

use crate::{
    accounts,
    arguments::{Arguments, unknown},
    containers,
    download::Download,
    error::{Failure, Result},
    objects,
    process::{Owned, Process},
    upload::Upload,
};
use client::{Client, Credentials};
use pyo3::prelude::*;
use rand::{TryRng, rngs::SysRng};
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// The library's default. Its own budget would stay taken by the streams of a parent process.
const MEMORY_BYTES: u64 = 256 << 20;

#[pyclass(frozen, module = "cairn._native")]
pub struct Session {
    credentials: Credentials,
    /// Locked only while attached to the interpreter.
    client: Mutex<Option<Owned<Client>>>,
}

#[pymethods]
impl Session {
    /// With the credentials of a file, or with those that the command line finds.
    #[staticmethod]
    #[pyo3(signature = (path))]
    fn from_file(path: Option<PathBuf>) -> Result<Self> {
        let credentials = path.map_or_else(Credentials::from_env, Credentials::read)?;
        Ok(Self { credentials, client: Mutex::default() })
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
        Ok(Self { credentials, client: Mutex::default() })
    }

    #[getter]
    fn user(&self) -> String {
        self.credentials.user().to_string()
    }

    #[getter]
    fn account(&self) -> Option<String> {
        self.credentials.account().map(ToString::to_string)
    }

    /// Makes a call such as `container.show`, and gives its answer as JSON.
    #[pyo3(signature = (name, arguments, path=None))]
    fn call(
        &self,
        py: Python<'_>,
        name: String,
        arguments: &[u8],
        path: Option<PathBuf>,
    ) -> Result<String> {
        let (process, client, arguments) = self.begin(py, arguments)?;
        let call = async move {
            let answer = match (name.split_once('.'), path) {
                (Some(("accounts", call)), _) => accounts::all(call, &client, &arguments).await,
                (Some(("account", call)), _) => accounts::one(call, &client, &arguments).await,
                (Some(("container", call)), _) => containers::call(call, &client, &arguments).await,
                (Some(("object", call)), None) => objects::call(call, &client, &arguments).await,
                (Some(("object", call)), Some(path)) => {
                    objects::with_file(call, &client, &arguments, path).await
                }
                _ => Err(unknown(&name)),
            };
            Ok(answer?.to_string())
        };
        process.run(py, Box::pin(call))
    }

    fn upload(&self, py: Python<'_>, arguments: &[u8]) -> Result<Upload> {
        let (process, client, arguments) = self.begin(py, arguments)?;
        Upload::start(process, &client, &arguments)
    }

    fn download(&self, py: Python<'_>, arguments: &[u8]) -> Result<Download> {
        let (process, client, arguments) = self.begin(py, arguments)?;
        Download::open(py, process, objects::get(&client, &arguments)?)
    }
}

impl Session {
    /// The client for one call, with the call's deadline and trace id.
    fn begin(&self, py: Python<'_>, json: &[u8]) -> Result<(&'static Process, Client, Arguments)> {
        let (process, arguments) = (Process::current(py)?, Arguments::parse(json)?);
        let mut client = self.client(process)?;
        if let Some(seconds) = arguments.get::<Option<f64>>("within")? {
            let deadline = Duration::try_from_secs_f64(seconds)
                .ok()
                .and_then(|time| Instant::now().checked_add(time))
                .ok_or_else(|| Failure::invalid(format!("{seconds} s is too long a time")))?;
            client = client.until(deadline);
        }
        if let Some(trace) = arguments.get::<Option<String>>("trace")? {
            client = client.traced(trace.parse()?);
        }
        Ok((process, client, arguments))
    }

    fn client(&self, process: &'static Process) -> Result<Client> {
        let mut kept = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(Ok(client)) = kept.as_mut().map(Owned::get) {
            return Ok(client.clone());
        }
        // A thread's generator repeats its parent's numbers after a fork. Two workers would draw
        // the same request id, and the second change would get the first one's answer.
        let random = |bytes: &mut [u8]| {
            SysRng.try_fill_bytes(bytes).expect("the system has random bytes");
        };
        let client = Client::builder()
            .credentials(&self.credentials)
            .random(Arc::new(random))
            .hashers(process.hashers.clone())
            .memory_bytes(MEMORY_BYTES)
            .build()?;
        *kept = Some(process.own(client.clone()));
        Ok(client)
    }
}
