//! Runs Cairn's daemons as child processes, and reads their CPU and memory usage.

use anyhow::{Context, ensure};
use client::Client;
use std::{
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use transport::Secret;

const VOLUMES: usize = 9;

/// A child process that is killed on drop.
pub struct Daemon {
    child: Child,
    /// The first line of its output.
    pub first_line: String,
}

impl Daemon {
    /// Starts a program and waits for its first line of output.
    pub fn start(command: &mut Command) -> anyhow::Result<Self> {
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let output = child.stdout.take().context("stdout is not piped")?;
        let mut daemon = Self { child, first_line: String::new() };
        BufReader::new(output).read_line(&mut daemon.first_line)?;
        ensure!(!daemon.first_line.is_empty(), "{command:?} exited without output");
        Ok(daemon)
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // Errors mean that the process has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// A metadata node and a chunk server with enough volumes.
pub struct Cluster {
    chunk: Daemon,
    meta: Daemon,
    pub meta_address: String,
    secret: Secret,
}

/// The daemons' binary: `CAIRN_TEST_BIN`, or the binary that was built with the bench.
pub fn program() -> std::ffi::OsString {
    std::env::var_os("CAIRN_TEST_BIN").unwrap_or(env!("CARGO_BIN_EXE_cairn").into())
}

impl Cluster {
    pub fn start(directory: &Path) -> anyhow::Result<Self> {
        let secret = Secret::new(blake3::hash(directory.as_os_str().as_encoded_bytes()).into());
        let secret_file = directory.join("secret");
        secret.write(&secret_file)?;
        let daemon = |role: &str| {
            let mut command = Command::new(program());
            command.args([role, "--listen", "127.0.0.1:0", "--json", "--log", "error"]);
            command.arg("--secret").arg(&secret_file);
            command.arg("--data").arg(directory.join(role));
            // Store all data as chunks: the bench compares chunk I/O with its lower bound, and removes the chunk
            // files between rounds.
            command.env("CAIRN_SMALL_BYTES", "0");
            command
        };
        let meta = Daemon::start(&mut daemon("meta"))?;
        let meta_address = address(&meta)?;
        let mut command = daemon("chunk");
        command.args(["--meta", &meta_address]);
        for volume in volumes(directory) {
            command.arg("--volume").arg(volume);
        }
        let chunk = Daemon::start(&mut command)?;
        Ok(Self { chunk, meta, meta_address, secret })
    }

    pub async fn client(&self) -> anyhow::Result<Client> {
        let builder =
            Client::builder().seed(&self.meta_address).access_key(self.secret.access_key());
        Ok(builder.autocreate(true).connector(self.secret.connector()).connect().await?)
    }

    pub fn chunk_pid(&self) -> u32 {
        self.chunk.pid()
    }

    pub fn meta_pid(&self) -> u32 {
        self.meta.pid()
    }

    /// Prints the daemons' peak resident memory.
    pub fn print_peaks(&self) -> anyhow::Result<()> {
        println!(
            "\nPeak resident memory: metadata node {:.0} MB, chunk server {:.0} MB.",
            peak_megabytes(self.meta_pid())?,
            peak_megabytes(self.chunk_pid())?
        );
        Ok(())
    }
}

/// The volume paths of the cluster in `directory`.
pub fn volumes(directory: &Path) -> impl Iterator<Item = PathBuf> {
    (0..VOLUMES).map(|volume| directory.join(format!("volume-{volume}")))
}

pub fn address(daemon: &Daemon) -> anyhow::Result<String> {
    let first_line: serde_json::Value = serde_json::from_str(&daemon.first_line)?;
    Ok(first_line["address"].as_str().context("the daemon did not print its address")?.to_owned())
}

/// The peak resident memory of a process, in MB (10^6 bytes).
pub fn peak_megabytes(pid: u32) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kibibytes: f64 = line
        .and_then(|line| line.trim().strip_suffix("kB"))
        .context("/proc/PID/status has no VmHWM")?
        .trim()
        .parse()?;
    Ok(kibibytes * 1024.0 / 1e6)
}

/// The CPU seconds that a process has used, with a resolution of 10 ms.
pub fn cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    /// The unit of times in /proc (`USER_HZ`), whatever the kernel's tick rate.
    const TICKS_PER_SECOND: f64 = 100.0;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name in parentheses may contain any character. The fields after it are numbered from 3.
    let (_, fields) = stat.rsplit_once(')').context("/proc/PID/stat has no process name")?;
    let ticks: Vec<f64> = fields.split_whitespace().map(|f| f.parse().unwrap_or(0.0)).collect();
    let (user, system) = (ticks.get(11), ticks.get(12));
    let (Some(user), Some(system)) = (user, system) else {
        anyhow::bail!("/proc/PID/stat is too short")
    };
    Ok((user + system) / TICKS_PER_SECOND)
}

/// Reads a number from an environment variable, or returns the default.
pub fn setting(name: &str, default: usize) -> anyhow::Result<usize> {
    match std::env::var(name) {
        Ok(text) => text.parse().with_context(|| format!("{name} is not a number: {text:?}")),
        Err(_) => Ok(default),
    }
}
