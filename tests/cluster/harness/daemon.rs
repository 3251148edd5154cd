//! A daemon: a process of the binary, its log, and its end.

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

/// How long a daemon may take until it serves. Formatting volumes is most of it.
const START: Duration = Duration::from_secs(60);

/// How long it may take to end when told to.
const END: Duration = Duration::from_secs(25);

/// A daemon that did not come to serve.
#[derive(Debug)]
pub struct Refusal {
    /// Its exit code.
    pub code: Option<i32>,
    /// What it said in this life.
    pub log: String,
}

/// A process started by a test. Dropped, it is killed.
pub struct Daemon {
    name: String,
    child: Child,
    /// The lines of its standard output. The channel closes when the process exits.
    lines: Mutex<Receiver<String>>,
    /// The first of them, once it was received.
    ready: Option<Value>,
    ports: Arc<Ports>,
    log: PathBuf,
    /// Bytes of the log from earlier lives.
    before: usize,
    ended: bool,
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
        let before = append.metadata().unwrap().len() as usize;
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
        Self { name: name.to_owned(), child, lines, ready: None, ports, log, before, ended: false }
    }

    /// The number of its process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Where its log is.
    pub fn log_path(&self) -> &Path {
        &self.log
    }

    /// What it logged so far, over all its lives.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()).into_owned()
    }

    /// What it logged in this life.
    pub fn life(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()[self.before..]).into_owned()
    }

    /// Waits until it has ended by itself.
    #[track_caller]
    pub fn ended(&mut self) -> Refusal {
        Refusal { code: self.wait_for_exit(START).code(), log: self.life() }
    }

    /// The line it prints once it serves.
    #[track_caller]
    pub fn ready(&mut self) -> Value {
        match self.ready_or_refused() {
            Ok(ready) => ready,
            Err(refusal) => panic!("{} does not serve: {refusal:?}", self.name),
        }
    }

    /// The line it prints once it serves, or how it ended instead.
    #[track_caller]
    pub fn ready_or_refused(&mut self) -> Result<Value, Refusal> {
        match self.wait_until_ready(START) {
            Ok(ready) => Ok(ready.clone()),
            Err(RecvTimeoutError::Disconnected) => Err(self.ended()),
            Err(RecvTimeoutError::Timeout) => panic!("not within {START:?}: {} serves", self.name),
        }
    }

    /// Whether it has printed that it serves.
    pub fn has_said_ready(&mut self) -> bool {
        self.wait_until_ready(Duration::ZERO).is_ok()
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
        self.ended = true;
        let fields = self.ready.iter().filter_map(Value::as_object).flat_map(|it| it.values());
        for address in fields.filter_map(|it| it.as_str()?.rsplit("://").next()?.parse().ok()) {
            // If that fails, the test listens there itself, or the port was lost in this very moment.
            let _ = self.ports.reserve(address);
        }
        status
    }

    /// Whether it still runs.
    pub fn runs(&mut self) -> bool {
        !self.ended && self.child.try_wait().unwrap().is_none()
    }

    /// Sends a signal to this process, which has not been waited for.
    pub fn signal(&self, signal: Signal) {
        assert!(!self.ended, "{} has ended", self.name);
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Stops every thread where it is, as a loss of power does: when this returns, none of them
    /// runs a step of the program any more. One that waits for the disk may go on to wait.
    #[track_caller]
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
        let tasks = format!("/proc/{}/task", self.child.id());
        let what = format!("{} stands still", self.name);
        as_soon_as(&what, END, || {
            let stands = |stat: String| {
                // The state follows the name, which is in parentheses.
                let state = stat.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
                matches!(state, Some('T' | 't' | 'D' | 'Z' | 'X'))
            };
            let mut threads = std::fs::read_dir(&tasks).unwrap();
            let stat =
                |thread: std::fs::DirEntry| std::fs::read_to_string(thread.path().join("stat"));
            // A thread that has ended meanwhile stands still as well.
            threads.all(|thread| stat(thread.unwrap()).map_or(true, stands)).then_some(())
        });
    }

    /// Ends it without notice, as a crash does.
    #[track_caller]
    pub fn kill(&mut self) {
        self.signal(Signal::KILL);
        self.wait_for_exit(START);
    }

    /// Tells it to end, and waits until it has.
    #[track_caller]
    pub fn stop(&mut self) -> ExitStatus {
        self.signal(Signal::TERM);
        self.wait_for_exit(END)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if !self.ended {
            // It may have ended by itself, which is as good.
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}
