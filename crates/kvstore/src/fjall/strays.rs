//! Moves other programs' entries, such as Synology's `@eaDir`, out of the engine's way. The engine panics at a name that
//! it did not create, or takes the database for damaged.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The directory that takes the entries. The engine does not look into it.
const SHELF: &str = "foreign";

/// The caller must ensure that no other process has the database open.
pub fn set_aside(database: &Path) -> io::Result<()> {
    let Strays { fatal, harmless } = find(database)?;
    let shelf = database.join(SHELF);
    let mut folders = (0..u64::MAX).map(|n| shelf.join(n.to_string())).filter(|p| !p.exists());
    let mut moved = 0;
    for (stray, folder) in fatal.iter().chain(&harmless).zip(&mut folders) {
        let target = folder.join(stray.file_name().unwrap_or_default());
        let Err(error) = fs::create_dir_all(&folder).and_then(|()| fs::rename(stray, target))
        else {
            moved += 1;
            continue;
        };
        let _ = fs::remove_dir(&folder);
        if fatal.contains(stray) {
            let text = format!(
                "cannot move {}, which is not Cairn's ({error}): remove it",
                stray.display()
            );
            return Err(io::Error::new(error.kind(), text));
        }
    }
    if moved > 0 {
        tracing::warn!(moved, to = %shelf.display(), "moved entries of other programs out of the state store");
    }
    Ok(())
}

#[derive(Default)]
struct Strays {
    /// The entries with which the engine does not open.
    fatal: Vec<PathBuf>,
    /// The entries that the engine skips, but warns of or deletes with their keyspace.
    harmless: Vec<PathBuf>,
}

impl Strays {
    fn add(&mut self, path: PathBuf, is_fatal: bool) {
        if is_fatal { self.fatal.push(path) } else { self.harmless.push(path) }
    }
}

fn find(database: &Path) -> io::Result<Strays> {
    let mut strays = Strays::default();
    for path in entries(database)? {
        let is_journal = path.extension().is_some_and(|end| end.eq_ignore_ascii_case("jnl"));
        let is_unknown = is_journal && !is_number(&path.with_extension(""));
        if is_unknown || name(&path).is_none() {
            strays.add(path, true);
        }
    }
    for keyspace in entries(&database.join("keyspaces"))? {
        let is_file = keyspace.is_file();
        if is_file || !is_number(&keyspace) {
            strays.add(keyspace, !is_file);
            continue;
        }
        for path in entries(&keyspace)?.into_iter().filter(|path| !is_of_keyspace(path)) {
            strays.add(path, false);
        }
        for path in entries(&keyspace.join("tables"))?.into_iter().filter(|path| !is_number(path)) {
            let is_skipped =
                name(&path).is_some_and(|name| name == ".DS_Store" || name.starts_with("._"));
            strays.add(path, !is_skipped);
        }
    }
    Ok(strays)
}

/// Whether the engine creates such an entry in a keyspace's directory.
fn is_of_keyspace(path: &Path) -> bool {
    let Some(name) = name(path) else { return false };
    let is_version = name.strip_prefix('v').is_some_and(|number| number.parse::<u64>().is_ok());
    is_version || name.starts_with(".tmp") || ["current", "tables", "blobs"].contains(&name)
}

fn name(path: &Path) -> Option<&str> {
    path.file_name()?.to_str()
}

/// Whether a path has the name of a keyspace or a table.
pub fn is_number(path: &Path) -> bool {
    name(path).is_some_and(|name| name.parse::<u64>().is_ok())
}

pub fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(dir) {
        Ok(entries) => entries.map(|entry| Ok(entry?.path())).collect(),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}
