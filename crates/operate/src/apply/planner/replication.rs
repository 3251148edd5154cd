//! Plans replication rules and replicas. Declarations are applied at every start of a server, also in the middle of a
//! failover, so they never reverse a promotion or a failback.

use super::Planner;
use crate::apply::{
    declarations::DeclaredBucket,
    observed::ObservedBucket,
    replication::{begins_deleting, changes_target, selection_text},
    step::{BucketChange, Operation, Step},
};
use anyhow::{Result, ensure};
use model::UserName;

impl<'a> Planner<'a, '_> {
    pub(super) fn replication(
        &mut self,
        bucket: &'a DeclaredBucket,
        observed: &ObservedBucket,
    ) -> Result<()> {
        let (name, old) = (&bucket.name, observed.replication.as_ref());
        let has_objects =
            observed.container.as_ref().is_some_and(|container| container.objects > 0);
        let (change, detail, is_risky) = match (&bucket.replication, &bucket.replica) {
            (Some(Some(rule)), _) if old.is_none_or(|old| old.rule != *rule) => {
                ensure!(
                    observed.replica.is_none(),
                    "bucket {name} is a replica: promote it, or remove `replication`"
                );
                let note = old
                    .map(|_| format!(" of {}, replacing the current rule", selection_text(rule)))
                    .unwrap_or_default();
                let detail = format!("replication to {}/{}{note}", rule.remote, rule.bucket);
                let is_risky = has_objects
                    && old
                        .is_some_and(|old| changes_target(old, rule) || begins_deleting(old, rule));
                (BucketChange::Replication(Some(rule.clone())), detail, is_risky)
            }
            (Some(None), _) if old.is_some() => {
                (BucketChange::Replication(None), "no replication".to_owned(), has_objects)
            }
            (_, Some(user)) if observed.replica.as_ref() != Some(user) => {
                ensure!(
                    self.will_have_user(user),
                    "the user {user} neither exists nor is declared"
                );
                let is_writable = observed.container.is_some() && observed.replica.is_none();
                ensure!(
                    !(is_writable && has_objects),
                    "bucket {name} has objects and is no replica, as after a failover: remove \
                     `replica`, or run `cairn replication accept {name} -a ACCOUNT --user {user}`"
                );
                let detail = format!("read-only replica, written by {user}");
                (BucketChange::Replica(user.clone()), detail, is_writable)
            }
            _ => return Ok(()),
        };
        let mut step = Step::new(&bucket.origin, Operation::Bucket(bucket, change), detail);
        step.needs_confirmation = is_risky && !self.options.confirmed.contains(name);
        self.steps.push(step);
        Ok(())
    }

    fn will_have_user(&self, name: &UserName) -> bool {
        let declared = self.declarations.users.iter().find(|user| user.name == *name);
        declared.map_or(self.state.users.contains_key(name), |user| !user.is_absent)
    }
}
