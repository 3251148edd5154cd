//! What copies and renames within the store share: storing the target, unless another object is in its way.

mod copy;
mod existing;
pub(crate) mod references;
mod rename;
mod retry;
pub(crate) mod segments;
mod write;

pub use copy::CopyObject;
pub use rename::RenameObject;
pub use retry::EarlierRename;

use crate::{
    Client, Error,
    error::VolumeFailure,
    read::locate::{LocateMode, LocatedRevision, fetch_metadata, locate_revision},
    rpc::container_handle::ContainerHandle,
    write::commit::CommitOptions,
};
use cipher::WrappingKey;
use model::{
    AccountName, Condition, ContainerName, ErrorKind, Object, ObjectName, Rules, Subject, Version,
    VersionId, Which,
};

/// How often a copy or a rename starts again because its source has changed.
const MAX_ATTEMPTS: usize = 4;

/// Whether a copy or a rename replaces an object that has the name of its target. If not, the call fails with
/// [`Error::AlreadyExists`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Overwrite {
    /// The target must not exist.
    #[default]
    Never,
    /// The target may have the data and the metadata of the source, as an interrupted move leaves it.
    IfEqual,
    /// Any target is replaced.
    Always,
}

/// The version that a copy or a rename has stored.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Copied {
    /// Its number.
    pub version: Version,
    /// Its version ID; see [`Changed::id`](crate::Changed::id).
    pub id: Option<VersionId>,
    /// The time of the commit, in microseconds since 1970.
    pub time: u64,
    /// Volume failures that the call tolerated.
    pub failures: Vec<VolumeFailure>,
}

/// The two sides of a copy or a rename, and how the target is stored.
struct Transfer {
    client: Client,
    source: ContainerHandle,
    from: ObjectName,
    target: ContainerHandle,
    to: ObjectName,
    overwrite: Overwrite,
    options: CommitOptions,
    /// The key under which plaintext is stored again, for gateways. Metadata nodes do not make them encrypt.
    key: Option<WrappingKey>,
}

/// Adds the options about the target to a builder with a field `transfer`.
macro_rules! has_target {
    ($name:ident) => {
        $crate::builder::takes_conditions!($name: transfer.options.conditions);

        impl $name {
            /// Sets the container of the target, which must exist. Defaults to that of the source.
            pub fn to_container(
                mut self,
                account: &model::AccountName,
                container: &model::ContainerName,
            ) -> Self {
                self.transfer.target = self.transfer.client.handle(account, container);
                self
            }

            /// Sets whether an existing target is replaced. By default it is not.
            pub fn overwrite(mut self, overwrite: $crate::Overwrite) -> Self {
                self.transfer.overwrite = overwrite;
                self
            }
        }
    };
}
use has_target;

impl Transfer {
    fn new(
        client: &Client,
        (account, container): (&AccountName, &ContainerName),
        from: &ObjectName,
        to: &ObjectName,
    ) -> Self {
        let target = client.handle(account, container);
        // Without a protocol's rules, a read would find the pointers of release 0.1 in place of their versions.
        let source = ContainerHandle { rules: target.rules.or(Some(Rules::S3)), ..target.clone() };
        Self {
            client: client.clone(),
            source,
            from: from.clone(),
            target,
            to: to.clone(),
            overwrite: Overwrite::default(),
            options: CommitOptions::default(),
            key: None,
        }
    }

    fn is_within_container(&self) -> bool {
        self.source.account == self.target.account && self.source.container == self.target.container
    }

    async fn locate_source(&self) -> Result<LocatedRevision, Error> {
        locate_revision(&self.source, &self.from, Which::Current, LocateMode::Data).await
    }

    async fn show_source(&self) -> Result<Object, Error> {
        fetch_metadata(&self.source, &self.from, Which::Current, false).await
    }

    /// The object that the transfer would replace; `None` also if the caller may only write it.
    async fn show_target(&self) -> Result<Option<Object>, Error> {
        match fetch_metadata(&self.target, &self.to, Which::Current, false).await {
            Ok(object) => Ok(Some(object)),
            Err(Error::NoSuchObject(_) | Error::Denied(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The checks of a dry run. `expiry` gives the target's expiry for a source. Returns the source.
    async fn check(&self, expiry: fn(&Object) -> Option<u64>) -> Result<Object, Error> {
        let source = self.show_source().await?;
        self.check_references(&source).await?;
        match self.overwrite {
            // This call finds a missing container.
            Overwrite::Always => self.show_target().await?,
            _ => self.equal_target(&source, expiry(&source)).await?,
        };
        Ok(source)
    }

    /// Stores the target from a located source, if [`Self::overwrite`] permits.
    async fn store(
        &self,
        source: &LocatedRevision,
        options: CommitOptions,
    ) -> Result<Copied, Error> {
        self.check_references(&source.object).await?;
        if self.overwrite == Overwrite::Always {
            return self.write(source, options).await;
        }
        let with_conditions = |conditions: Vec<Condition>| {
            let mut options = options.clone();
            options.conditions.extend(conditions);
            options
        };
        // Most targets are absent, so it saves a call to let the commit find out. But many parts take long to link.
        if source.object.entry.parts.is_none() {
            match self.write(source, with_conditions(vec![Condition::Absent])).await {
                Err(Error::Precondition(_)) => {}
                outcome => return outcome,
            }
        }
        let outcome = match self.equal_target(&as_shown(source), options.delete_at).await? {
            None => self.write(source, with_conditions(vec![Condition::Absent])).await,
            // An equal target is written again. Otherwise two moves in opposite directions could each take the other's
            // source for their copy, and delete both.
            Some(Object { entry, encryption, .. }) => {
                let unchanged =
                    vec![Condition::Version(entry.version), Condition::Size(entry.size)];
                if encryption.is_some() && source.object.encryption.is_none() {
                    Box::pin(self.link_target_again(with_conditions(unchanged))).await
                } else {
                    self.write(source, with_conditions(unchanged)).await
                }
            }
        };
        match outcome {
            Err(Error::Precondition(_)) if options.conditions.is_empty() => Err(self.exists()),
            outcome => outcome,
        }
    }

    /// Returns the source's new state, if a change of it may have caused the error. Otherwise returns the error.
    async fn source_after(
        &self,
        seen: &LocatedRevision,
        error: Error,
    ) -> Result<LocatedRevision, Error> {
        if !matches!(error, Error::Conflict(_) | Error::NoSuchObject(_)) {
            return Err(error);
        }
        let current = self.locate_source().await?;
        if current.object == seen.object { Err(error) } else { Ok(current) }
    }

    fn exists(&self) -> Error {
        let message = format!("{} exists in bucket {}", self.to, self.target.container);
        model::Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into()
    }

    fn keeps_changing(&self, outcome: &str) -> Error {
        let message = format!("{} keeps changing, so {outcome}", self.from);
        model::Error::new(ErrorKind::Conflict, Subject::Object, message).into()
    }
}

/// A located object with the size that other calls show, which is that of the plaintext.
fn as_shown(located: &LocatedRevision) -> Object {
    let mut object = located.object.clone();
    object.entry.size = located.clear_size();
    object
}

/// When the object ceases to exist under its name, in seconds since 1970.
fn expiry_of(object: &Object) -> Option<u64> {
    object.entry.current_until.or(object.entry.delete_at)
}
