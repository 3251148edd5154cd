//! Trial volumes: the default volumes in a server's data directory, once its settings list other volumes. The server
//! marks them by their location.

use crate::{Error, Location, Volume};
use std::path::Path;

/// The folder of the default volumes in a data directory.
pub const FOLDER: &str = "volumes";

/// The location of the trial volume in `FOLDER/NUMBER`.
pub fn location(host: &str, number: usize) -> Result<Location, Error> {
    format!("{host}.trial-{number}").parse()
}

/// Whether a location and a path are those of a trial volume.
pub fn is_at(location: &Location, path: &Path) -> bool {
    let number = location.as_str().rsplit_once(".trial-").map(|(_, number)| number);
    number.is_some_and(|number| path.ends_with(Path::new(FOLDER).join(number)))
}

/// Whether a volume of the cluster map is a trial volume.
pub fn is_trial(volume: &Volume) -> bool {
    let drive = volume.standing.drive.as_ref();
    drive.is_some_and(|drive| is_at(&volume.location, Path::new(&drive.path)))
}
