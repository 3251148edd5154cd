//! A daemon process and its log.

use super::{ports::Ports, wait::as_soon_as};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::{
    fs::OpenOptions,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{
        Arc,
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    time::Duration,
};

/// How long a daemon may take to become ready. Most of that time is spent formatting volumes.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a daemon may take to exit after SIGTERM.
const STOP_TIMEOUT: Duration = Duration::from_secs(25);

/// The result of a daemon that exited by itself, usually during startup.
#[derive(Debug)]
pub struct DaemonExit {
    /// Its exit code.
    pub code: Option<i32>,
    /// Its log since the latest start.
    pub log: String,
}

/// A process started by a test. It is killed on drop.
pub struct Daemon {
    name: String,
    child: Child,
    /// The lines of its standard output. The channel closes when the process exits.
    lines: Mutex<Receiver<String>>,
    /// The first line, once it has been received.
    ready: Option<Value>,
    ports: Arc<Ports>,
    log: PathBuf,
    /// The size of the log before this start.
    log_offset: usize,
    exited: bool,
}

impl Daemon {
    /// Starts `command` with `<arguments> --json`, its log in `dir`.
    pub(super) fn start(
        mut command: Command,
        name: &str,
        dir: &Path,
        arguments: &[String],
        ports: Arc<Ports>,
    ) -> Self {
        let log = dir.join(format!("{name}.log"));
        let append = OpenOptions::new().create(true).append(true).open(&log).unwrap();
        let log_offset = append.metadata().unwrap().len() as usize;
        let mut child = command
            .args(arguments)
            .arg("--json")
            .current_dir(dir)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(append)
            .spawn()
            .unwrap();
        let (out, (sender, lines)) =
            (BufReader::new(child.stdout.take().unwrap()), mpsc::channel());
        std::thread::spawn(move || out.lines().try_for_each(|line| sender.send(line.ok()?).ok()));
        let lines = Mutex::new(lines);
        Self {
            name: name.to_owned(),
            child,
            lines,
            ready: None,
            ports,
            log,
            log_offset,
            exited: false,
        }
    }

    /// The process ID.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The path of the log.
    pub fn log_path(&self) -> &Path {
        &self.log
    }

    /// The whole log, including earlier runs of a daemon with this name.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()).into_owned()
    }

    /// The log since the latest start.
    pub fn log_since_start(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()[self.log_offset..]).into_owned()
    }

    /// Waits until the daemon exits by itself.
    #[track_caller]
    pub fn exited(&mut self) -> DaemonExit {
        DaemonExit { code: self.wait_for_exit(START_TIMEOUT).code(), log: self.log_since_start() }
    }

    /// Waits for the JSON line that the daemon prints when it is ready.
    #[track_caller]
    pub fn ready(&mut self) -> Value {
        match self.try_ready() {
            Ok(ready) => ready,
            Err(exit) => panic!("{} failed to start: {exit:?}", self.name),
        }
    }

    /// Waits for the ready line. Returns an error if the daemon exits instead.
    #[track_caller]
    pub fn try_ready(&mut self) -> Result<Value, DaemonExit> {
        match self.wait_until_ready(START_TIMEOUT) {
            Ok(ready) => Ok(ready.clone()),
            Err(RecvTimeoutError::Disconnected) => Err(self.exited()),
            Err(RecvTimeoutError::Timeout) => {
                panic!("not within {START_TIMEOUT:?}: {} is ready", self.name)
            }
        }
    }

    #[track_caller]
    fn wait_until_ready(&mut self, timeout: Duration) -> Result<&Value, RecvTimeoutError> {
        let ready = match self.ready.take() {
            Some(ready) => ready,
            None => serde_json::from_str(&self.lines.lock().recv_timeout(timeout)?).unwrap(),
        };
        Ok(self.ready.insert(ready))
    }

    /// Waits until the process has exited. Then reserves its ports: other daemons of the test still call them, and must
    /// not reach a daemon of another test.
    #[track_caller]
    fn wait_for_exit(&mut self, timeout: Duration) -> ExitStatus {
        let closed = self.wait_until_ready(timeout).err();
        let closed = closed.or_else(|| self.lines.lock().recv_timeout(timeout).err());
        let closed = closed.expect("a daemon prints one line");
        assert!(closed != RecvTimeoutError::Timeout, "not within {timeout:?}: {} exits", self.name);
        let status = self.child.wait().unwrap();
        self.exited = true;
        let fields =
            self.ready.iter().filter_map(Value::as_object).flat_map(|object| object.values());
        for address in fields.filter_map(|field| field.as_str()?.rsplit("://").next()?.parse().ok())
        {
            // An error means that the test itself listens on the port, or that another process has just taken it.
            let _ = self.ports.reserve(address);
        }
        status
    }

    /// Whether the process is still running.
    pub fn is_running(&mut self) -> bool {
        !self.exited && self.child.try_wait().unwrap().is_none()
    }

    /// Sends a signal. The process must not have been reaped yet.
    pub fn signal(&self, signal: Signal) {
        assert!(!self.exited, "{} has exited", self.name);
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Suspends the process with SIGSTOP, and waits until no thread can execute any more, as after a power cut. A
    /// thread that is blocked on the disk may stay blocked.
    #[track_caller]
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
        let tasks = format!("/proc/{}/task", self.child.id());
        let condition = format!("{} is suspended", self.name);
        as_soon_as(&condition, STOP_TIMEOUT, || {
            let is_suspended = |stat: String| {
                // The state follows the name, which is in parentheses.
                let state = stat.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
                matches!(state, Some('T' | 't' | 'D' | 'Z' | 'X'))
            };
            let mut threads = std::fs::read_dir(&tasks).unwrap();
            let stat =
                |thread: std::fs::DirEntry| std::fs::read_to_string(thread.path().join("stat"));
            // A thread that has exited meanwhile counts as suspended.
            threads.all(|thread| stat(thread.unwrap()).map_or(true, is_suspended)).then_some(())
        });
    }

    /// Kills the process with SIGKILL, to simulate a crash.
    #[track_caller]
    pub fn kill(&mut self) {
        self.signal(Signal::KILL);
        self.wait_for_exit(START_TIMEOUT);
    }

    /// Sends SIGTERM, and waits until the process exits.
    #[track_caller]
    pub fn stop(&mut self) -> ExitStatus {
        self.signal(Signal::TERM);
        self.wait_for_exit(STOP_TIMEOUT)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if !self.exited {
            // The process may already have exited.
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}
