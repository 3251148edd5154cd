//! When a file was last changed, as it is kept with its object.

use model::{ObjectEntry, Properties};
use rustix::fs::Timespec;
use std::{
    fs::Metadata,
    os::unix::fs::MetadataExt,
    time::{SystemTime, UNIX_EPOCH},
};

/// The property that holds it. Tools for Swift (rclone, `swift upload`) use the same one.
pub const PROPERTY: &str = "mtime";

/// How much older than its object a file must be for its time to stand for its content: a second
/// change within what a file system's clock resolves would leave the same time.
const SETTLED_NANOS: i128 = 2_000_000_000;

/// How much newer than its object a file must be for that: somebody gave it this time, as a camera
/// does. The clock of a file server is not as far ahead.
const AHEAD_NANOS: i128 = 24 * 3600 * NANOS;

const NANOS: i128 = 1_000_000_000;

/// Nanoseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mtime(i128);

impl Mtime {
    /// A file's.
    pub fn of(metadata: &Metadata) -> Self {
        Self(i128::from(metadata.mtime()) * NANOS + i128::from(metadata.mtime_nsec()))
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

    /// Whether a file that was read at `then` and has this time still is certain to have the same
    /// content.
    pub fn is_settled(self, then: Self) -> bool {
        self.0 + SETTLED_NANOS < then.0 || self.0 > then.0 + AHEAD_NANOS
    }

    /// As the property: seconds with nine digits behind the point.
    pub fn to_property(self) -> String {
        let sign = if self.0 < 0 { "-" } else { "" };
        let nanos = self.0.unsigned_abs();
        let billion = NANOS.unsigned_abs();
        format!("{sign}{}.{:09}", nanos / billion, nanos % billion)
    }

    /// From the property: seconds, perhaps with a point and up to nine digits.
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
        let nanos = i128::from(seconds.parse::<i64>().ok()?) * NANOS + fraction;
        Some(Self(if negative { -nanos } else { nanos }))
    }

    /// As a file takes it.
    pub fn to_timespec(self) -> Timespec {
        // Times that were read from a file or a property fit.
        let seconds = i64::try_from(self.0.div_euclid(NANOS)).unwrap_or(i64::MAX);
        let nanos = self.0.rem_euclid(NANOS) as i64;
        Timespec { tv_sec: seconds, tv_nsec: nanos }
    }
}

/// When the content of an object was last changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Changed {
    /// As its writer kept it, else as the store knows it.
    pub at: Mtime,
    /// Whether its writer kept it.
    pub is_kept: bool,
    /// Whether a file with this time and the object's size has the object's content.
    pub is_proof: bool,
}

impl Changed {
    /// Of an object with these properties.
    pub fn of(entry: &ObjectEntry, properties: Option<&Properties>) -> Self {
        let modified = Mtime::from_micros(entry.modified);
        let kept = properties.and_then(|properties| properties.get(PROPERTY));
        // Without a hash, the content was changed after it was stored, and its time was not.
        // One made of parts never has a hash, and is never changed.
        let kept = kept.filter(|_| entry.hash.is_some() || entry.parts.is_some());
        match kept.and_then(|kept| Mtime::from_property(kept)) {
            Some(at) => Self { at, is_kept: true, is_proof: at.is_settled(modified) },
            None => Self { at: modified, is_kept: false, is_proof: true },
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
    }

    #[test]
    fn a_time_is_kept_always_and_proves_something_if_it_is_old_enough() {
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
        let unknown = Changed { at: now, is_kept: false, is_proof: true };
        assert_eq!(Changed::of(&entry, None), unknown);
        let day = 24 * 3600;
        for (seconds, is_proof) in
            [(-day, true), (-3, true), (-1, false), (0, false), (3600, false), (2 * day, true)]
        {
            let at = Mtime(now.0 + seconds * NANOS);
            let properties = Properties::from([(PROPERTY.to_owned(), at.to_property())]);
            let expected = Changed { at, is_kept: true, is_proof };
            assert_eq!(Changed::of(&entry, Some(&properties)), expected);
        }
        // After an append, the time of the first upload does not date the whole content.
        entry.hash = None;
        let properties = Properties::from([(PROPERTY.to_owned(), "1".to_owned())]);
        assert_eq!(Changed::of(&entry, Some(&properties)), unknown);
    }
}
