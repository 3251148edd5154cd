//! A file's modification time, which is stored with its object.

use model::{ObjectEntry, Properties};
use rustix::fs::Timespec;
use std::{
    fs::Metadata,
    os::unix::fs::MetadataExt,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The property that holds the mtime. Tools for Swift (rclone, `swift upload`) use the same one.
pub const PROPERTY: &str = "mtime";

/// How much older than its object a file must be for its mtime to identify its content: a second change
/// within the file system's timestamp resolution would leave the same mtime.
const SETTLED_NANOS: i128 = 2_000_000_000;

/// How far in the future, relative to its object, a file's mtime must be to be trusted as well. Such an mtime was set
/// explicitly, for example by a camera; a file server's clock is not that far ahead.
const AHEAD_NANOS: i128 = 24 * 3600 * NANOS_PER_SECOND;

const NANOS_PER_SECOND: i128 = 1_000_000_000;

/// Nanoseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mtime(i128);

impl Mtime {
    /// A file's mtime.
    pub fn of(metadata: &Metadata) -> Self {
        Self(i128::from(metadata.mtime()) * NANOS_PER_SECOND + i128::from(metadata.mtime_nsec()))
    }

    /// When a file's data, mode or times were last changed.
    pub fn of_status_change(metadata: &Metadata) -> Self {
        Self(i128::from(metadata.ctime()) * NANOS_PER_SECOND + i128::from(metadata.ctime_nsec()))
    }

    /// The time that a file gets when it is written to now.
    pub fn now() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(i128::try_from(since.as_nanos()).unwrap_or(0))
    }

    /// From microseconds since 1970.
    pub fn from_micros(micros: u64) -> Self {
        Self(i128::from(micros) * 1000)
    }

    /// Whether a file that was read at `read_at`, and still has this mtime, is certain to have the same data.
    pub fn is_settled(self, read_at: Self) -> bool {
        self.0 + SETTLED_NANOS < read_at.0 || self.0 > read_at.0 + AHEAD_NANOS
    }

    /// Formats the property: seconds with nine decimal places.
    pub fn to_property(self) -> String {
        let sign = if self.0 < 0 { "-" } else { "" };
        let nanos = self.0.unsigned_abs();
        let billion = NANOS_PER_SECOND.unsigned_abs();
        format!("{sign}{}.{:09}", nanos / billion, nanos % billion)
    }

    /// Parses the property: seconds with up to nine decimal places.
    pub fn from_property(text: &str) -> Option<Self> {
        let (negative, text) = match text.strip_prefix('-') {
            Some(text) => (true, text),
            None => (false, text),
        };
        let (seconds, fraction) = text.split_once('.').unwrap_or((text, "0"));
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        if !digits(seconds) || !digits(fraction) || fraction.len() > 9 {
            return None;
        }
        let fraction: i128 = format!("{fraction:0<9}").parse().ok()?;
        let nanos = i128::from(seconds.parse::<i64>().ok()?) * NANOS_PER_SECOND + fraction;
        Some(Self(if negative { -nanos } else { nanos }))
    }

    /// The same time; 1970 if it is out of range.
    pub fn to_system_time(self) -> SystemTime {
        let Timespec { tv_sec, tv_nsec } = self.to_timespec();
        let seconds = Duration::from_secs(tv_sec.unsigned_abs());
        let whole = match tv_sec < 0 {
            true => UNIX_EPOCH.checked_sub(seconds),
            false => UNIX_EPOCH.checked_add(seconds),
        };
        let nanos = Duration::from_nanos(tv_nsec.unsigned_abs());
        whole.and_then(|whole| whole.checked_add(nanos)).unwrap_or(UNIX_EPOCH)
    }

    /// Converts to the form that `utimensat` accepts.
    pub fn to_timespec(self) -> Timespec {
        // The seconds of every time that was read from a file or a property fit in an `i64`.
        let seconds = i64::try_from(self.0.div_euclid(NANOS_PER_SECOND)).unwrap_or(i64::MAX);
        let nanos = self.0.rem_euclid(NANOS_PER_SECOND) as i64;
        Timespec { tv_sec: seconds, tv_nsec: nanos }
    }
}

/// When an object's data was last changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangeTime {
    /// The mtime that the writer recorded, else the object's modification time.
    pub at: Mtime,
    /// Whether the writer recorded an mtime.
    pub is_recorded: bool,
    /// Whether a file with this mtime and the object's size can be assumed to have the object's data.
    pub is_reliable: bool,
}

impl ChangeTime {
    /// The change time of an object with these properties.
    pub fn of(entry: &ObjectEntry, properties: Option<&Properties>) -> Self {
        let modified = Mtime::from_micros(entry.modified);
        let recorded = properties.and_then(|properties| properties.get(PROPERTY));
        // A missing hash means that the data was changed after the upload, so the recorded mtime is stale.
        // The exception is a multipart object, which never has a hash and is never changed.
        let recorded = recorded.filter(|_| entry.hash.is_some() || entry.parts.is_some());
        match recorded.and_then(|recorded| Mtime::from_property(recorded)) {
            Some(at) => Self { at, is_recorded: true, is_reliable: at.is_settled(modified) },
            None => Self { at: modified, is_recorded: false, is_reliable: true },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_read_back_from_properties() {
        for nanos in [0, 1, -1, 1_700_000_000_123_456_789, -5_000_000_000] {
            let time = Mtime(nanos);
            assert_eq!(Mtime::from_property(&time.to_property()), Some(time));
        }
        assert_eq!(Mtime(1_500_000_000).to_property(), "1.500000000");
        assert_eq!(Mtime::from_property("1401212881.26"), Some(Mtime(1_401_212_881_260_000_000)));
        assert_eq!(Mtime::from_property("-0.000000001"), Some(Mtime(-1)));
        for bad in ["", "-", "1.", ".5", "1.0000000000", "x", "1e9", "99999999999999999999"] {
            assert_eq!(Mtime::from_property(bad), None, "{bad}");
        }
        let before = Mtime(-1).to_timespec();
        assert_eq!((before.tv_sec, before.tv_nsec), (-1, 999_999_999));
        assert_eq!(Mtime(-1).to_system_time(), UNIX_EPOCH - Duration::from_nanos(1));
    }

    #[test]
    fn a_recorded_mtime_is_reliable_only_if_settled() {
        let modified = 1_700_000_000_000_000;
        let mut entry = ObjectEntry {
            name: "o".parse().unwrap(),
            version: model::Version(modified),
            id: None,
            latest: true,
            current_since: None,
            current_until: None,
            notes: model::Notes::default(),
            checksum: None,
            lock: model::Lock::default(),
            tags: None,
            owner: None,
            parts: None,
            marker: false,
            drained: false,
            content: model::ContentId([0; 16]),
            size: 1,
            hash: Some(model::Hash([0; 32])),
            md5: None,
            mime_type: String::new(),
            policy: "EC".parse().unwrap(),
            created: modified,
            modified,
            delete_at: None,
            properties: None,
        };
        let now = Mtime::from_micros(modified);
        let unknown = ChangeTime { at: now, is_recorded: false, is_reliable: true };
        assert_eq!(ChangeTime::of(&entry, None), unknown);
        let day = 24 * 3600;
        for (seconds, expect_reliable) in
            [(-day, true), (-3, true), (-1, false), (0, false), (3600, false), (2 * day, true)]
        {
            let at = Mtime(now.0 + seconds * NANOS_PER_SECOND);
            let properties = Properties::from([(PROPERTY.to_owned(), at.to_property())]);
            let expected = ChangeTime { at, is_recorded: true, is_reliable: expect_reliable };
            assert_eq!(ChangeTime::of(&entry, Some(&properties)), expected);
        }
        // After an append, the mtime of the first upload is stale.
        entry.hash = None;
        let properties = Properties::from([(PROPERTY.to_owned(), "1".to_owned())]);
        assert_eq!(ChangeTime::of(&entry, Some(&properties)), unknown);
    }
}
