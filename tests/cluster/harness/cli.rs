//! Runs the `cairn` binary, and checks its output.

use serde_json::Value;
use std::{
    ffi::OsStr,
    io::Read,
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc,
    time::Duration,
};

/// How long a command may take.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The only variables that commands inherit, so that no setting, home directory or locale of the caller matters.
const INHERITED: [&str; 5] =
    ["PATH", "TMPDIR", "LD_LIBRARY_PATH", "RUST_BACKTRACE", "LLVM_PROFILE_FILE"];

/// Each thread has its own stack and heap, so the tests' bounds on memory hold only for a bounded number.
const MAX_WORKER_THREADS: usize = 4;

/// A command for the binary under test.
pub fn command() -> Command {
    program(Path::new(env!("CARGO_BIN_EXE_cairn")))
}

/// Like [`command`], for another binary, such as an installed one.
pub fn program(binary: &Path) -> Command {
    let mut command = Command::new(binary);
    command.env_clear();
    command.envs(std::env::vars_os().filter(|(name, _)| INHERITED.iter().any(|kept| name == kept)));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    command.env("TOKIO_WORKER_THREADS", cores.min(MAX_WORKER_THREADS).to_string());
    command.env("CAIRN_S3_LISTEN", "127.0.0.1:0");
    command
}

/// The exit code and the output of a finished command.
#[derive(Debug)]
pub struct CliOutput {
    /// The exit code; `None` if a signal killed the command.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: Vec<u8>,
    /// Standard error.
    pub stderr: String,
}

impl CliOutput {
    /// Runs `cairn <arguments> --credentials <file>`.
    #[track_caller]
    pub fn with_credentials<A: AsRef<OsStr>>(credentials: &Path, arguments: &[A]) -> Self {
        Self::finish(spawn(credentials, arguments, Stdio::null()))
    }

    /// Runs `cairn <arguments>`.
    #[track_caller]
    pub fn without_credentials<A: AsRef<OsStr>>(arguments: &[A]) -> Self {
        let mut command = command();
        command.args(arguments).stdin(Stdio::null());
        Self::finish(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Waits for a command.
    #[track_caller]
    pub fn finish(mut child: Child) -> Self {
        let (mut out, mut error) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
        drop(child.stdin.take());
        let out = std::thread::spawn(move || {
            let mut bytes = Vec::new();
            out.read_to_end(&mut bytes).unwrap();
            bytes
        });
        let (sender, closed) = mpsc::channel();
        std::thread::spawn(move || {
            let mut text = String::new();
            sender.send(error.read_to_string(&mut text).map(|_| text))
        });
        // Standard error closes when the command exits.
        let Ok(error) = closed.recv_timeout(TIMEOUT) else {
            child.kill().unwrap();
            panic!("not within {TIMEOUT:?}: the command exits; it printed {:?}", closed.recv());
        };
        Self {
            code: child.wait().unwrap().code(),
            stdout: out.join().unwrap(),
            stderr: error.unwrap(),
        }
    }

    /// Asserts that the command succeeded.
    #[track_caller]
    pub fn ok(self) -> Self {
        assert_eq!(self.code, Some(0), "{}", self.stderr);
        self
    }

    /// Asserts success, and parses the output as one JSON value.
    #[track_caller]
    pub fn json(self) -> Value {
        serde_json::from_slice(&self.ok().stdout).unwrap()
    }

    /// Asserts success, and parses each line of the output as JSON.
    #[track_caller]
    pub fn lines(self) -> Vec<Value> {
        let out = String::from_utf8(self.ok().stdout).unwrap();
        out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Asserts the exit code for "not found", without an error message.
    #[track_caller]
    pub fn assert_not_found(&self) {
        assert_eq!((self.code, &*self.stderr), (Some(5), ""));
    }

    /// Asserts this exit code, and that standard error starts with `error: ` and contains each of `expected`.
    ///
    /// The exit codes are 1 (failure), 2 (usage), 3 (unavailable), 4 (denied), 5 (not found) and 6 (conflict).
    #[track_caller]
    pub fn assert_error(&self, code: i32, expected: &[&str]) {
        // On a busy machine, any command may first say that the server is slow.
        let first = self.stderr.lines().find(|line| !line.starts_with("waiting for a response"));
        assert!(first.is_some_and(|line| line.starts_with("error: ")), "{}", self.stderr);
        self.assert_error_with_notes(code, expected);
    }

    /// Like [`Self::assert_error`], but other lines may precede the error.
    #[track_caller]
    pub fn assert_error_with_notes(&self, code: i32, expected: &[&str]) {
        assert_eq!(self.code, Some(code), "{}", self.stderr);
        let mut lines = self.stderr.lines();
        assert!(lines.any(|line| line.starts_with("error: ")), "{}", self.stderr);
        for words in expected {
            assert!(self.stderr.contains(words), "{words:?} is not in {}", self.stderr);
        }
        assert!(!self.stderr.contains("panicked"), "{}", self.stderr);
    }
}

/// Starts `cairn <arguments> --credentials <file>`; standard output and error are piped.
pub fn spawn<A: AsRef<OsStr>>(credentials: &Path, arguments: &[A], input: Stdio) -> Child {
    let mut command = command();
    command.args(arguments).arg("--credentials").arg(credentials);
    command.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Like [`spawn`], with the heap and stacks of the process limited to `bytes`.
pub fn spawn_with_memory_limit<A: AsRef<OsStr>>(
    credentials: &Path,
    arguments: &[A],
    bytes: u64,
) -> Child {
    let mut shell = program(Path::new("sh"));
    // The shell counts in KiB.
    shell.args(["-c", "ulimit -d $0 && exec \"$@\""]).arg((bytes / 1024).to_string());
    shell.arg(env!("CARGO_BIN_EXE_cairn")).args(arguments);
    shell.arg("--credentials").arg(credentials);
    shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell.spawn().unwrap()
}
