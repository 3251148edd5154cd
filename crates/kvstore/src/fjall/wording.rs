//! The engine's errors in plain words. Its own messages are the debug forms of its types.

use ::fjall::{Error as DatabaseError, LsmError};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Replaces an error of the engine. An error of the operating system stays one, so that a full disk is recognised.
pub(crate) fn plain(error: impl Into<BoxError>) -> BoxError {
    let error: BoxError = error.into();
    match error.downcast::<DatabaseError>() {
        Ok(error) => of_database(*error),
        Err(other) => {
            other.downcast::<LsmError>().map_or_else(|other| other, |tree| of_tree(*tree))
        }
    }
}

fn of_database(error: DatabaseError) -> BoxError {
    match error {
        DatabaseError::Io(error) => error.into(),
        DatabaseError::Storage(error) => of_tree(error),
        DatabaseError::JournalRecovery(_) => "its journal is damaged".into(),
        DatabaseError::InvalidVersion(_) => "its format is unknown".into(),
        DatabaseError::Poisoned => "an earlier write to its disk has failed".into(),
        DatabaseError::KeyspaceDeleted => "the partition's store has been deleted".into(),
        DatabaseError::Locked => "another process has it open".into(),
        _ => "one of its files is damaged or missing".into(),
    }
}

fn of_tree(error: LsmError) -> BoxError {
    match error {
        LsmError::Io(error) => error.into(),
        LsmError::InvalidVersion(_) => "the format of one of its files is unknown".into(),
        LsmError::ChecksumMismatch { .. } => "a block does not match its checksum".into(),
        _ => "one of its files is damaged or missing".into(),
    }
}

/// The failure after which a store accepts no more writes.
#[derive(Debug, thiserror::Error)]
#[error("its files cannot be written")]
pub(super) struct WriteFailure(#[source] pub BoxError);

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    #[test]
    fn the_error_of_the_system_is_kept_and_others_get_words() {
        let full = DatabaseError::Storage(LsmError::Io(io::ErrorKind::StorageFull.into()));
        assert_eq!(plain(full).downcast::<io::Error>().unwrap().kind(), io::ErrorKind::StorageFull);
        assert_eq!(
            plain(LsmError::InvalidTrailer).to_string(),
            "one of its files is damaged or missing"
        );
        assert_eq!(plain("as it is").to_string(), "as it is");
    }
}
