//! The state of an on-disk database after its process is killed or its files are truncated.

mod history;
mod killed;
mod torn;
mod unopenable;

use kvstore::{Config, FjallDatabase};
use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Set in a child process: the directory of its database.
const DIRECTORY_VARIABLE: &str = "CAIRN_TEST_STORE_CRASH_DIRECTORY";

/// Little memory, so that tables are written and compacted all the time. A sync of a few batches
/// goes to the journal.
const CONFIG: Config = Config { cache_bytes: 1 << 20, memtables_bytes: 576 << 10 };

/// The command that runs one test of this binary as a child process, which the parent then kills.
fn child_command(test: &str, directory: &Path) -> Command {
    let mut command = Command::new(env::current_exe().expect("path of the test binary"));
    command.args([test, "--exact", "--nocapture"]);
    command.env(DIRECTORY_VARIABLE, directory).env("RUST_BACKTRACE", "0");
    command.stdout(Stdio::piped()).stderr(Stdio::null());
    command
}

/// The directory to work on, in a child; `None` in an ordinary run of the tests.
fn child_directory() -> Option<PathBuf> {
    env::var_os(DIRECTORY_VARIABLE).map(PathBuf::from)
}

fn open(directory: &Path) -> FjallDatabase {
    FjallDatabase::open(directory, CONFIG).expect("opens")
}
