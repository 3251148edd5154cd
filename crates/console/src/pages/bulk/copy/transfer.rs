//! Copies or moves one batch.
//!
//! Every call carries the user's token, so the metadata nodes decide each name. The console adds the decisions that S3
//! makes for a copy, and that the calls behind a link do not show.

use super::targets::TargetNames;
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    markup::plain_name,
    pages::bulk::round::{Outcome, Round},
    request::UserRequest,
    selection::SelectedObject,
};
use client::{Error, ErrorKind, ObjectName, Overwrite, Which, requests::FolderTransfer};
use futures::future::join_all;
use gateway::objects::address::FullObjectName;
use model::Action;

/// The number of objects in progress.
const BATCH: u32 = FolderTransfer::JOBS as u32;

/// What to do if a target exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum IfExists {
    Fail,
    Skip,
    Replace,
}

impl IfExists {
    /// Parses the field `taken`.
    pub fn parse(text: &str) -> Result<Self> {
        match text {
            "" => Ok(Self::Fail),
            "skip" => Ok(Self::Skip),
            "replace" => Ok(Self::Replace),
            _ => Err(ConsoleError::invalid("choose what happens if a name exists")),
        }
    }
}

/// A copy or a move within one account.
pub struct Transfer<'a> {
    pub request: &'a UserRequest,
    pub source: &'a UserBucket<'a>,
    pub target: &'a UserBucket<'a>,
    pub names: TargetNames,
    pub is_move: bool,
    pub if_exists: IfExists,
    /// Whether only one object is selected. Its failure is then that of the form.
    pub is_single_object: bool,
}

impl Transfer<'_> {
    /// Transfers the next batch.
    pub async fn step(&self, round: &mut Round) -> Result<()> {
        // The user's session may have ended since the last batch.
        self.request.user.current(&self.request.gateway).await?;
        if round.selection.is_at_start() {
            Box::pin(self.check_references(&round.selection)).await?;
            let clashes = Box::pin(self.find_clashes(&round.selection)).await?;
            round.note_clashes(clashes);
        }
        let list = round.selection.list(self.request.client());
        let batch = round.selection.next_batch(list, BATCH).await?;
        let outcomes = join_all(batch.iter().map(|object| Box::pin(self.object(object)))).await;
        for (object, outcome) in batch.iter().zip(outcomes) {
            match outcome {
                Err(error) if self.is_single_object => return Err(error),
                outcome => round.record(&object.name, outcome),
            }
        }
        Ok(())
    }

    async fn object(&self, object: &SelectedObject) -> Result<Outcome> {
        let from = &object.name;
        let Some(to) = self.names.of(object)? else { return Ok(Outcome::Skipped) };
        self.authorize(from, &to)?;
        self.request.wait_for_rate_limit(&self.target.account, Some(&self.target.name)).await?;
        match self.send(from, &to).await {
            Ok(()) => Ok(Outcome::Done),
            // The object was deleted after it was listed.
            Err(Error::NoSuchObject(_)) if object.listed.is_some() => Ok(Outcome::Unchanged),
            Err(Error::AlreadyExists(_)) if self.if_exists == IfExists::Skip => {
                Ok(Outcome::Skipped)
            }
            Err(Error::AlreadyExists(_)) => {
                let text = format!("the target {} exists already", plain_name(to.as_str()));
                Err(ConsoleError::new(ErrorKind::AlreadyExists, &text).at("to_name"))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn authorize(&self, from: &ObjectName, to: &ObjectName) -> Result<()> {
        if self.is_move {
            // A move to another bucket would otherwise leave a copy behind before it is refused.
            self.source.require(Action::DeleteObject, Scope::Object(from, Which::Current))?;
        }
        let source = FullObjectName {
            account: self.source.account.clone(),
            container: self.source.name.clone(),
            object: from.clone(),
        };
        self.target.check_copy(&source, to, self.if_exists == IfExists::Replace)
    }

    async fn send(&self, from: &ObjectName, to: &ObjectName) -> std::result::Result<(), Error> {
        let overwrite = match self.if_exists {
            IfExists::Replace => Overwrite::Always,
            _ if self.is_single_object => Overwrite::Never,
            // An interrupted transfer leaves equal targets, which must not fail its repetition.
            _ => Overwrite::IfEqual,
        };
        let client = self.request.access.within_quotas();
        let (account, source, target) =
            (&self.source.account, &self.source.name, &self.target.name);
        if self.is_move {
            let rename = client.rename_object(account, source, from, to).references_checked();
            rename.to_container(account, target).overwrite(overwrite).await?;
        } else {
            let copy = client.copy_object(account, source, from, to).to_container(account, target);
            if overwrite == Overwrite::Never || !copy.is_done().await? {
                copy.overwrite(overwrite).await?;
            }
        }
        Ok(())
    }
}
