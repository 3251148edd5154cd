//! Runs the `cairn` binary, and checks its output.

use serde_json::Value;
use std::{
    ffi::OsStr,
    io::Read,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{LazyLock, mpsc},
    time::{Duration, Instant},
};

/// How long a command may take.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The only variables that commands inherit, so that no setting, home directory or locale of the caller matters.
const INHERITED: [&str; 5] =
    ["PATH", "TMPDIR", "LD_LIBRARY_PATH", "RUST_BACKTRACE", "LLVM_PROFILE_FILE"];

/// Each thread has its own stack and heap, so the tests' bounds on memory hold only for a bounded number.
const MAX_WORKER_THREADS: usize = 4;

/// The binary under test. `tests/run --slow` can name another than this build's.
pub fn tested_binary() -> &'static str {
    static NAMED: LazyLock<Option<String>> = LazyLock::new(|| std::env::var("CAIRN_TEST_BIN").ok());
    NAMED.as_deref().unwrap_or(env!("CARGO_BIN_EXE_cairn"))
}

/// A command for the binary under test.
pub fn command() -> Command {
    program(Path::new(tested_binary()))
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
    /// Standard error, without [`Self::slow_notice`].
    pub stderr: String,
    /// The line that says that the server is slow, or nothing. On a busy machine, any command may print it.
    pub slow_notice: String,
    /// The value of `--wait`, if the command ran for that long.
    expired_wait: Option<Duration>,
}

impl CliOutput {
    /// Runs `cairn <arguments> --credentials <file>`.
    #[track_caller]
    pub fn with_credentials<A: AsRef<OsStr>>(credentials: &Path, arguments: &[A]) -> Self {
        Self::of(command().args(arguments).arg("--credentials").arg(credentials))
    }

    /// Runs `cairn <arguments>`.
    #[track_caller]
    pub fn without_credentials<A: AsRef<OsStr>>(arguments: &[A]) -> Self {
        Self::of(command().args(arguments))
    }

    /// Runs a command without input.
    #[track_caller]
    pub fn of(command: &mut Command) -> Self {
        let started = Instant::now();
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let output = Self::finish(command.spawn().unwrap());
        let expired_wait = wait_of(command).filter(|wait| started.elapsed() >= *wait);
        Self { expired_wait, ..output }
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
        let in_time = closed.recv_timeout(TIMEOUT);
        let has_timed_out = in_time.is_err();
        let stderr = in_time.unwrap_or_else(|_| {
            child.kill().unwrap();
            closed.recv().unwrap()
        });
        let stderr = stderr.unwrap();
        // A caller that retries the command must not hide this.
        assert!(!stderr.contains("panicked at"), "the command has panicked: {stderr}");
        assert!(!has_timed_out, "not within {TIMEOUT:?}: the command exits; it printed {stderr:?}");
        let (slow_notice, stderr) = stderr
            .split_inclusive('\n')
            .partition::<Vec<_>, _>(|line| line.starts_with("waiting for a response"));
        Self {
            code: child.wait().unwrap().code(),
            stdout: out.join().unwrap(),
            stderr: stderr.concat(),
            slow_notice: slow_notice.concat(),
            expired_wait: None,
        }
    }

    /// Asserts that the command succeeded.
    #[track_caller]
    pub fn ok(self) -> Self {
        if let Some(wait) = self.expired_wait.filter(|_| self.code != Some(0)) {
            let stdout = String::from_utf8_lossy(&self.stdout);
            panic!("not within {wait:?}: the command's `--wait` ends\n{stdout}{}", self.stderr);
        }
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
        assert!(self.stderr.starts_with("error: "), "{}", self.stderr);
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
    }
}

/// The value of a command's `--wait`, in seconds or minutes. Longer waits end at [`TIMEOUT`].
fn wait_of(command: &Command) -> Option<Duration> {
    let value = command.get_args().skip_while(|word| *word != "--wait").nth(1)?.to_str()?;
    match value.strip_suffix('m') {
        Some(minutes) => minutes.parse().ok().map(Duration::from_mins),
        None => value.strip_suffix('s')?.parse().ok().map(Duration::from_secs),
    }
}

/// Starts `cairn <arguments> --credentials <file>`; its input and outputs are piped.
pub fn spawn<A: AsRef<OsStr>>(credentials: &Path, arguments: &[A]) -> Child {
    let mut command = command();
    command.args(arguments).arg("--credentials").arg(credentials);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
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
    shell.arg(tested_binary()).args(arguments);
    shell.arg("--credentials").arg(credentials);
    shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell.spawn().unwrap()
}
