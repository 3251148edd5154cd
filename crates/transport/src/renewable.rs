//! Certificates, keys and tokens in files, which can be replaced while the process runs.

use parking_lot::Mutex;
use std::{
    fmt,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A change beyond this length of a file is not noticed. A system's authorities take a tenth of it.
const MAX_COMPARED_BYTES: u64 = 4 << 20;

/// Reads the files. It gets the value in use, if there is one.
type Load<T> = Box<dyn Fn(Option<&T>) -> Result<T, String> + Send + Sync>;

/// A value that is loaded from files, and again whenever they have changed. Clones share it.
///
/// Files are rarely replaced in one step. So if the new files cannot be loaded, the error is logged once, and the
/// previous value stays in use.
pub struct Renewable<T>(Arc<Shared<T>>);

struct Shared<T> {
    /// What the files hold, for the log.
    subject: &'static str,
    paths: Vec<PathBuf>,
    load: Load<T>,
    /// Held while the files are read. `value` has a lock of its own, so that it never waits for a disk.
    seen: Mutex<SeenFiles>,
    value: Mutex<Option<Arc<T>>>,
    /// Why the value is not that of the files which were read last.
    rejection: Mutex<Option<String>>,
}

#[derive(Default)]
struct SeenFiles {
    /// The digest of the files that the value is from.
    loaded: Option<blake3::Hash>,
    /// The digest of the files whose error has been logged.
    rejected: Option<blake3::Hash>,
}

impl<T: Send + Sync + 'static> Renewable<T> {
    /// Reads nothing yet. The errors of `load` are logged, so they must name the file and quote no secret.
    pub fn new(
        subject: &'static str,
        paths: Vec<PathBuf>,
        load: impl Fn(Option<&T>) -> Result<T, String> + Send + Sync + 'static,
    ) -> Self {
        let load = Box::new(load);
        Self(Arc::new(Shared {
            subject,
            paths,
            load,
            seen: Mutex::default(),
            value: Mutex::new(None),
            rejection: Mutex::new(None),
        }))
    }

    /// A value without a file.
    pub fn fixed(value: T) -> Self {
        Self::new("value", Vec::new(), |_| Err("there is no file".to_owned())).with_loaded(value)
    }

    /// Sets the value, which the caller has just loaded from the files.
    pub fn with_loaded(self, value: T) -> Self {
        self.0.seen.lock().loaded = Some(digest(&self.0.paths));
        *self.0.value.lock() = Some(Arc::new(value));
        self
    }

    /// The value in use, without a look at the files.
    pub fn loaded(&self) -> Option<Arc<T>> {
        self.0.value.lock().clone()
    }

    /// The value of the present files. Blocks.
    ///
    /// # Errors
    /// The files cannot be loaded, and never could.
    pub fn read(&self) -> Result<Arc<T>, String> {
        let Shared { subject, paths, load, seen, value, rejection } = &*self.0;
        let mut seen = seen.lock();
        // Taken before the load, so that a change during the load is noticed next time.
        let files = Some(digest(paths));
        let previous = self.loaded();
        if let Some(previous) = &previous
            && seen.loaded == files
        {
            seen.rejected = None;
            *rejection.lock() = None;
            return Ok(previous.clone());
        }
        match (load(previous.as_deref()), previous) {
            (Ok(new), previous) => {
                let new = Arc::new(new);
                *value.lock() = Some(new.clone());
                *seen = SeenFiles { loaded: files, rejected: None };
                *rejection.lock() = None;
                if previous.is_some() {
                    tracing::info!("loaded the renewed {subject}");
                }
                Ok(new)
            }
            (Err(error), Some(previous)) => {
                if seen.rejected != files {
                    tracing::error!(
                        error,
                        "cannot load the renewed {subject}; keeping the old contents"
                    );
                }
                seen.rejected = files;
                *rejection.lock() = Some(error);
                Ok(previous)
            }
            (Err(error), None) => Err(error),
        }
    }

    /// Like [`Self::read`], on a thread that may block.
    ///
    /// # Errors
    /// The files cannot be loaded, and never could.
    pub async fn current(&self) -> Result<Arc<T>, String> {
        // A simulation has no files, and no other threads.
        if self.0.paths.is_empty() {
            return self.read();
        }
        let this = self.clone();
        let read = tokio::task::spawn_blocking(move || this.read()).await;
        read.map_err(|_| format!("reading the {} was interrupted", self.0.subject))?
    }

    /// Loads the present files like [`Self::current`], and returns the error if they are not in use.
    pub async fn check(&self) -> Option<String> {
        if let Err(error) = self.current().await {
            return Some(error);
        }
        self.0.rejection.lock().clone()
    }
}

impl Renewable<String> {
    /// The text of a file with a token or a secret, without the white space around it.
    pub fn text(subject: &'static str, path: &Path) -> Self {
        let path = path.to_owned();
        Self::new(subject, vec![path.clone()], move |_| {
            let text = fs::read(&path).and_then(|bytes| model::text::decode(&bytes));
            let text = text.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            match text.trim() {
                "" => Err(format!("{} is empty", path.display())),
                text => Ok(text.to_owned()),
            }
        })
    }
}

impl<T> Clone for Renewable<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Leaves out the value, which may be secret.
impl<T> fmt::Debug for Renewable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Renewable").field(&self.0.paths).finish()
    }
}

/// Covers the contents, because dates are coarse, and copies keep them.
fn digest(paths: &[PathBuf]) -> blake3::Hash {
    let mut all = blake3::Hasher::new();
    for path in paths {
        let mut one = blake3::Hasher::new();
        let is_readable = add_path(&mut one, path).is_ok();
        all.update(one.finalize().as_bytes()).update(&[u8::from(is_readable)]);
    }
    all.finalize()
}

/// A pipe is left alone: it can be read only once.
fn add_path(hasher: &mut blake3::Hasher, path: &Path) -> io::Result<()> {
    let metadata = fs::metadata(path)?;
    hasher.update(&metadata.mode().to_le_bytes());
    if metadata.is_file() {
        let mut bytes = Vec::new();
        File::open(path)?.take(MAX_COMPARED_BYTES).read_to_end(&mut bytes)?;
        hasher.update(&bytes);
    } else if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            let Ok(file) = fs::metadata(entry?.path()) else { continue };
            hasher.update(&file.ino().to_le_bytes());
            hasher.update(&file.ctime().to_le_bytes()).update(&file.ctime_nsec().to_le_bytes());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_changed_file_is_loaded_and_a_broken_one_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        let token = Renewable::text("token", &path);
        assert!(token.current().await.unwrap_err().contains("cannot read"));

        fs::write(&path, "one\n").unwrap();
        let first = token.current().await.unwrap();
        assert_eq!(*first, "one");
        assert!(Arc::ptr_eq(&first, &token.read().unwrap()), "unchanged files are not loaded");

        fs::write(&path, "two\n").unwrap();
        assert_eq!(*token.loaded().unwrap(), "one");
        assert_eq!(*token.read().unwrap(), "two");
        fs::write(&path, "").unwrap();
        assert_eq!(*token.read().unwrap(), "two");
        assert!(token.check().await.unwrap().ends_with("is empty"));
        fs::remove_file(&path).unwrap();
        assert_eq!(*token.read().unwrap(), "two");

        // Kubernetes replaces the target of a link.
        fs::write(directory.path().join("new"), "three").unwrap();
        std::os::unix::fs::symlink("new", &path).unwrap();
        assert_eq!(*token.read().unwrap(), "three");
        assert_eq!(token.check().await, None);
    }

    #[test]
    fn a_new_file_in_a_directory_is_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().to_owned();
        let count = Renewable::new("count", vec![path.clone()], move |_| {
            Ok(fs::read_dir(&path).unwrap().count())
        });
        assert_eq!(*count.read().unwrap(), 0);
        fs::write(directory.path().join("a"), "").unwrap();
        assert_eq!(*count.read().unwrap(), 1);
    }
}
