//! Moves other programs' entries, such as Synology's `@eaDir`, out of the engine's way. The engine panics at a name that
//! it did not create, or takes the database for damaged.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The directory that takes the entries. The engine does not look into it.
const SHELF: &str = "foreign";

/// The caller must ensure that no other process has the database open.
pub fn set_aside(database: &Path) -> io::Result<()> {
    let strays = find(database)?;
    let Some(first) = strays.first() else { return Ok(()) };
    let shelf = database.join(SHELF);
    fs::create_dir_all(&shelf)?;
    let mut free_names = (0..u64::MAX).map(|n| shelf.join(n.to_string())).filter(|p| !p.exists());
    for (stray, folder) in strays.iter().zip(&mut free_names) {
        fs::create_dir(&folder)?;
        fs::rename(stray, folder.join(stray.file_name().unwrap_or_default())).map_err(|error| {
            let _ = fs::remove_dir(&folder);
            let text = format!(
                "{} is not Cairn's, and cannot be moved ({error}): remove it",
                stray.display()
            );
            io::Error::new(error.kind(), text)
        })?;
    }
    tracing::warn!(
        count = strays.len(),
        first = %first.display(),
        to = %shelf.display(),
        "moved entries of other programs out of the state store"
    );
    Ok(())
}

fn find(database: &Path) -> io::Result<Vec<PathBuf>> {
    let mut strays = Vec::new();
    for path in entries(database)? {
        let is_journal = path.extension().is_some_and(|end| end.eq_ignore_ascii_case("jnl"));
        let is_unknown = is_journal && !is_number(&path.with_extension(""));
        if is_unknown || name(&path).is_none() {
            strays.push(path);
        }
    }
    for keyspace in entries(&database.join("keyspaces"))? {
        if keyspace.is_file() {
            continue;
        }
        if is_number(&keyspace) {
            let tables = entries(&keyspace.join("tables"))?.into_iter();
            strays.extend(tables.filter(|table| !is_number(table) && !is_skipped(table)));
        } else {
            strays.push(keyspace);
        }
    }
    Ok(strays)
}

/// Whether the engine itself skips an entry among its tables.
fn is_skipped(path: &Path) -> bool {
    name(path).is_some_and(|name| name == ".DS_Store" || name.starts_with("._"))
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
