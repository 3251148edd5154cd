//! The files from which `cairn` and `mc` in the server's container learn what only the server's arguments say.

use crate::config::ServerSettings;
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
};

/// The image of `deploy/Containerfile.compat` has this directory.
pub(super) const DIRECTORY: &str = "/run/cairn";

pub(super) fn write(data: &Path, config: &ServerSettings) -> io::Result<()> {
    if !Path::new(DIRECTORY).is_dir() {
        return Ok(());
    }
    symlink(std::path::absolute(data)?, free_path("data")?)?;
    let Some(s3) = &config.listeners.s3 else { return Ok(()) };
    let address = match s3.listen.rsplit_once(':') {
        Some(("0.0.0.0", port)) => format!("127.0.0.1:{port}"),
        Some(("[::]", port)) => format!("[::1]:{port}"),
        _ => s3.listen.clone(),
    };
    let scheme = if config.gateway.tls.is_some() { "https" } else { "http" };
    // Every user may write to the directory, so an existing link must not be followed.
    let mut file = File::create_new(free_path("s3-url")?)?;
    // A health check may run as another user.
    file.set_permissions(fs::Permissions::from_mode(0o644))?;
    file.write_all(format!("{scheme}://{address}\n").as_bytes())
}

/// Removes the file of an earlier start.
fn free_path(name: &str) -> io::Result<PathBuf> {
    let path = Path::new(DIRECTORY).join(name);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(path),
    }
}
