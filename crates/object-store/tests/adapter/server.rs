//! A `cairn server` process with six volumes, on free ports.

use bytes::Bytes;
use cairn_client::{Client, Credentials, Versioning};
use cairn_object_store::CairnStore;
use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};
use tempfile::TempDir;

/// The account of the operator's buckets in S3.
pub const ACCOUNT: &str = "default";

const START_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Server {
    process: Process,
    directory: TempDir,
    pub s3_url: String,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

fn binary() -> PathBuf {
    let binary = std::env::var_os("CAIRN_TEST_BIN")
        .expect("set CAIRN_TEST_BIN to a cairn binary, or use `tests/run --long object-store`");
    fs::canonicalize(binary).unwrap()
}

impl Server {
    pub fn start() -> Self {
        Self::start_in(TempDir::new().unwrap(), &[1, 2, 3, 4, 5, 6])
    }

    /// Kills the server, deletes two volumes, and starts it with the other four.
    pub fn without_two_volumes(self) -> Self {
        let lost = [self.volume(2), self.volume(5)];
        drop(self.process);
        for volume in lost {
            fs::remove_dir_all(volume).unwrap();
        }
        Self::start_in(self.directory, &[1, 3, 4, 6])
    }

    fn start_in(directory: TempDir, volumes: &[u8]) -> Self {
        let log = directory.path().join("log");
        let mut command = Command::new(binary());
        command
            .env_clear()
            .current_dir(directory.path())
            .args(["server", "--data=data", "--listen=127.0.0.1:0", "--s3-listen=127.0.0.1:0"])
            .args(["--swift-listen=none", "--cdn-listen=none", "--console-listen=none"])
            .args(volumes.iter().map(|number| format!("--volume=volume-{number}")))
            .stdout(Stdio::piped())
            .stderr(File::create(&log).unwrap());
        let mut process = Process(command.spawn().unwrap());

        let output = BufReader::new(process.0.stdout.take().unwrap());
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                if let Some(url) = line.trim().strip_prefix("s3 ") {
                    sender.send(url.trim().to_owned()).ok();
                }
            }
        });
        let Ok(s3_url) = receiver.recv_timeout(START_TIMEOUT) else {
            panic!("the server did not start:\n{}", fs::read_to_string(log).unwrap());
        };
        Self { process, directory, s3_url }
    }

    /// Suspends the process, whose connections stay open.
    pub fn suspend(&self) {
        let command = format!("kill -STOP {}", self.process.0.id());
        assert!(Command::new("sh").args(["-c", &command]).status().unwrap().success());
    }

    pub fn volume(&self, number: u8) -> PathBuf {
        self.directory.path().join(format!("volume-{number}"))
    }

    pub fn credentials(&self) -> Credentials {
        Credentials::read(self.directory.path().join("data/credentials.toml")).unwrap()
    }

    /// Runs the command line as the operator.
    pub fn run(&self, arguments: &[&str]) {
        let mut command = Command::new(binary());
        command.env_clear().current_dir(self.directory.path()).args(arguments);
        let output = command.env("CAIRN_CREDENTIALS", "data/credentials.toml").output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    pub fn client(&self) -> Client {
        Client::builder().credentials(&self.credentials()).build().unwrap()
    }

    /// Creates a bucket without versions.
    pub async fn bucket(&self, name: &str) -> CairnStore {
        self.bucket_with(name, Versioning::Suspended).await
    }

    pub async fn bucket_with(&self, name: &str, versioning: Versioning) -> CairnStore {
        let client = self.client();
        let create = client.create_container(&ACCOUNT.parse().unwrap(), &name.parse().unwrap());
        create.versioning(versioning).await.unwrap();
        CairnStore::new(&client, ACCOUNT, name).unwrap()
    }
}

/// Data that differs at every offset, and is too large to be stored inline.
pub fn large_data() -> Bytes {
    (0..750_000_u32).flat_map(u32::to_le_bytes).collect()
}
