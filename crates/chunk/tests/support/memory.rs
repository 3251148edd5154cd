//! An in-memory disk that simulates power loss: unsynced data may or may not survive.

use disk::{DirEntry, Disk, DiskSpace, File, OpenMode};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Which unsynced changes survive a power loss.
#[derive(Debug, Clone, Copy)]
pub struct SurvivingChanges {
    /// Created, renamed and removed names.
    pub names: bool,
    /// File data.
    pub data: bool,
}

#[derive(Default)]
struct FileData {
    current: Vec<u8>,
    synced: Vec<u8>,
}

#[derive(Clone)]
enum MemoryNode {
    File(Arc<Mutex<FileData>>),
    Directory(Arc<Mutex<MemoryDirectory>>),
}

#[derive(Default)]
struct MemoryDirectory {
    current: BTreeMap<String, MemoryNode>,
    synced: BTreeMap<String, MemoryNode>,
}

/// A file system in memory. Cheap to clone: clones are the same disk.
#[derive(Clone, Default)]
pub struct MemoryDisk {
    root: Arc<Mutex<MemoryDirectory>>,
    power: Arc<Mutex<PowerSupply>>,
}

#[derive(Default)]
struct PowerSupply {
    /// Changes so far.
    changes: u64,
    /// The power fails before this change.
    fails_at: Option<u64>,
}

impl PowerSupply {
    fn count_change(&mut self) -> io::Result<()> {
        self.changes += 1;
        match self.fails_at {
            Some(at) if self.changes > at => Err(io::Error::other("the power is gone")),
            _ => Ok(()),
        }
    }
}

impl MemoryDisk {
    /// Cuts the power after this many more changes. From then on, every call that changes the disk fails.
    pub fn cut_power_after(&self, changes: u64) {
        let mut power = self.power.lock();
        power.fails_at = Some(power.changes + changes);
    }

    /// Whether the power has failed.
    pub fn is_power_cut(&self) -> bool {
        let power = self.power.lock();
        power.fails_at.is_some_and(|at| power.changes > at)
    }

    /// Restores the power, and discards the changes that did not survive.
    pub fn restart(&self, survives: SurvivingChanges) {
        restart(&self.root, survives);
        self.power.lock().fails_at = None;
    }

    fn change(&self) -> io::Result<()> {
        self.power.lock().count_change()
    }

    fn directory(&self, path: &Path) -> io::Result<Arc<Mutex<MemoryDirectory>>> {
        let mut at = self.root.clone();
        for part in parts(path) {
            let next = match at.lock().current.get(&part) {
                Some(MemoryNode::Directory(next)) => next.clone(),
                Some(MemoryNode::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => return Err(io::ErrorKind::NotFound.into()),
            };
            at = next;
        }
        Ok(at)
    }

    fn parent(&self, path: &Path) -> io::Result<(Arc<Mutex<MemoryDirectory>>, String)> {
        let name = parts(path).pop().ok_or(io::ErrorKind::InvalidInput)?;
        Ok((self.directory(path.parent().unwrap())?, name))
    }

    fn find(&self, path: &Path) -> io::Result<MemoryNode> {
        let (parent, name) = self.parent(path)?;
        let node = parent.lock().current.get(&name).cloned();
        node.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn insert_new(&self, path: &Path, node: MemoryNode) -> io::Result<()> {
        let (parent, name) = self.parent(path)?;
        let mut parent = parent.lock();
        if parent.current.contains_key(&name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        parent.current.insert(name, node);
        Ok(())
    }

    fn take(&self, path: &Path) -> io::Result<MemoryNode> {
        let (parent, name) = self.parent(path)?;
        let taken = parent.lock().current.remove(&name);
        taken.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

fn parts(path: &Path) -> Vec<String> {
    let parts = path.components().filter_map(|c| match c {
        std::path::Component::Normal(name) => Some(name.to_str().unwrap().to_owned()),
        _ => None,
    });
    parts.collect()
}

fn restart(directory: &Arc<Mutex<MemoryDirectory>>, survives: SurvivingChanges) {
    let mut directory = directory.lock();
    if survives.names {
        directory.synced = directory.current.clone();
    }
    directory.current = directory.synced.clone();
    for node in directory.current.values() {
        match node {
            MemoryNode::Directory(inner) => restart(inner, survives),
            MemoryNode::File(content) => {
                let mut content = content.lock();
                if survives.data {
                    content.synced = content.current.clone();
                } else {
                    content.current = content.synced.clone();
                }
            }
        }
    }
}

struct MemoryFile {
    content: Arc<Mutex<FileData>>,
    power: Arc<Mutex<PowerSupply>>,
}

impl File for MemoryFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let content = self.content.lock();
        let from = content.current.get(offset as usize..).unwrap_or_default();
        let bytes = from.len().min(buf.len());
        buf[..bytes].copy_from_slice(&from[..bytes]);
        Ok(bytes)
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.power.lock().count_change()?;
        let bytes: Vec<u8> = bufs.iter().flat_map(|b| b.iter().copied()).collect();
        let mut content = self.content.lock();
        let end = offset as usize + bytes.len();
        if content.current.len() < end {
            content.current.resize(end, 0);
        }
        content.current[offset as usize..end].copy_from_slice(&bytes);
        Ok(())
    }
    fn sync_data(&self) -> io::Result<()> {
        self.power.lock().count_change()?;
        let mut content = self.content.lock();
        content.synced = content.current.clone();
        Ok(())
    }
    fn start_writeback(&self, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.set_len(len)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.power.lock().count_change()?;
        self.content.lock().current.resize(len as usize, 0);
        Ok(())
    }
    fn len(&self) -> io::Result<u64> {
        Ok(self.content.lock().current.len() as u64)
    }
}

impl Disk for MemoryDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if mode == OpenMode::CreateNew {
            self.change()?;
            self.insert_new(path, MemoryNode::File(Default::default()))?;
        }
        match self.find(path)? {
            MemoryNode::File(content) => {
                Ok(Arc::new(MemoryFile { content, power: self.power.clone() }))
            }
            MemoryNode::Directory(_) => Err(io::ErrorKind::IsADirectory.into()),
        }
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change()?;
        let node = self.take(from)?;
        let (parent, name) = self.parent(to)?;
        parent.lock().current.insert(name, node);
        Ok(())
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change()?;
        self.insert_new(to, self.find(from)?)?;
        self.take(from).map(drop)
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change()?;
        self.insert_new(to, self.find(from)?)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.change()?;
        self.take(path).map(drop)
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.change()?;
        if self.directory(path).is_ok() {
            return Ok(());
        }
        self.insert_new(path, MemoryNode::Directory(Default::default()))
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.change()?;
        let mut at = PathBuf::from("/");
        for part in parts(path) {
            let parent = self.directory(&at)?;
            let mut parent = parent.lock();
            let node = parent.current.entry(part.clone());
            let node = node.or_insert_with(|| MemoryNode::Directory(Default::default())).clone();
            parent.synced.insert(part.clone(), node);
            at.push(part);
        }
        Ok(())
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.change()?;
        let directory = self.directory(path)?;
        let mut directory = directory.lock();
        directory.synced = directory.current.clone();
        Ok(())
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let directory = self.directory(path)?;
        let directory = directory.lock();
        let entry = |(name, node): (&String, &MemoryNode)| DirEntry {
            name: name.clone(),
            is_dir: matches!(node, MemoryNode::Directory(_)),
        };
        Ok(directory.current.iter().map(entry).collect())
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        match self.find(path) {
            Ok(_) => Ok(true),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(e) => Err(e),
        }
    }
    fn space(&self, _: &Path) -> io::Result<DiskSpace> {
        Ok(DiskSpace { total: 1 << 40, free: 1 << 39, read_only: false, inodes: None })
    }
    fn lock(&self, _: &Path) -> io::Result<Box<dyn Send + Sync>> {
        Ok(Box::new(()))
    }
    fn blocks(&self) -> bool {
        false
    }
}
