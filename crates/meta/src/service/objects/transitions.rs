//! Queues *transitions*, which move versions to another storage policy, and reports their state. The worker `reencode`
//! carries them out.

use super::delete::{concerns_one_object, derived_id, object_error};
use crate::{
    consensus::partition::RequestError,
    service::{
        Services, auth::caller::DeniedItems, bulk_commands::run_commands, parse_container,
        unexpected_result,
    },
};
use kvstore::Read;
use model::{
    ClusterMap, ContainerId, Encoding, Error, ErrorKind, Lookup, Object, ObjectEntry, Policy,
    PolicyName, Subject, Version,
};
use proto::{
    convert::{conditions_from, which_from},
    v1::{
        self,
        change_policies_request::Item,
        change_policies_response::{Outcome, outcome},
    },
};
use state::{
    Command, CommandResponse, Failure, QueueTransition, VersionKey,
    read::{self, SmallSource},
};

/// Maximum versions per call.
pub(crate) const MAX_VERSIONS: usize = 1000;

impl Services {
    pub(crate) async fn change_policies(
        &self,
        message: v1::ChangePoliciesRequest,
        mut denied: DeniedItems,
    ) -> Result<v1::ChangePoliciesResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        if message.items.len() > MAX_VERSIONS {
            let why = format!("a request can change the policy of at most {MAX_VERSIONS} objects");
            return Err(Error::invalid(why).into());
        }
        let partition = self.node.partition_for_container(&container)?;
        let view = partition.linearizable_view().await?;
        self.catch_up_with_policy(Some(&message.policy)).await?;
        let requested: PolicyName = message.policy.parse()?;
        let plans = message
            .items
            .into_iter()
            .map(|item| self.plan_transition(&*view, container, &requested, item));
        let plans: Vec<_> = plans.collect();
        drop(view);
        let changes = plans.into_iter().enumerate().map(|(index, plan)| {
            let request_id = derived_id(&message.request_id, index);
            let denial = denied.remove(&index).map(object_error);
            async move {
                if let Some(denial) = denial {
                    return Err(denial.into());
                }
                let (change, command) = plan?;
                let Some(command) = command else { return Ok(change) };
                match self.propose(partition, &request_id, command).await? {
                    CommandResponse::Changed(queued) => Ok(v1::PolicyChange { queued, ..change }),
                    other => Err(unexpected_result(other)),
                }
            }
        });
        let mut outcomes = Vec::new();
        for reply in run_commands(changes).await {
            let outcome = match reply {
                Ok(change) => outcome::Outcome::Change(change),
                Err(RequestError::Failed(error)) if concerns_one_object(&error) => {
                    outcome::Outcome::Failed(error.into())
                }
                Err(error) => return Err(error),
            };
            outcomes.push(Outcome { outcome: Some(outcome) });
        }
        Ok(v1::ChangePoliciesResponse { outcomes })
    }

    /// Returns the state of a version's change, and the command that queues it. There is no command if the change is
    /// queued already, or if the version has the policy and is stored as that policy says. Lifecycle passes repeat
    /// their requests, so that is common.
    fn plan_transition(
        &self,
        view: &dyn Read,
        container: ContainerId,
        requested: &PolicyName,
        item: Item,
    ) -> Result<(v1::PolicyChange, Option<Command>), Failure> {
        let name = item.object.parse().map_err(object_error)?;
        let which = which_from(item.which).map_err(object_error)?;
        let conditions = conditions_from(item.conditions).map_err(object_error)?;
        let object = read::show_object(
            view,
            &container,
            &name,
            Lookup { which, rules: None, markers: false },
        )?;
        let entry = &object.entry;
        let (map, goals) = self.node.registry.map_and_goals()?;
        // A multipart object is never given a policy for small objects, so its size is left out.
        let size = entry.parts.is_none().then_some(entry.size);
        let target = goals.choose_policy(&map, Some(requested), None, size)?;
        let at = VersionKey { container, object: name, version: entry.version };
        if let Some(change) = self.policy_change(view, &at, &object, &target.name)? {
            let is_queued = !change.done;
            if is_queued || has_layout(view, &map, &at, entry, target)? {
                return Ok((change, None));
            }
        }
        // A trial placement rejects a policy that has too few volumes, as it would for an upload.
        self.place(&map, target, &[])?;
        let policy = target.name.clone();
        let weakens = weakens(view, &map, &at, &object, target)?;
        let change = v1::PolicyChange {
            version: at.version.0,
            policy: policy.to_string(),
            ..Default::default()
        };
        let command = Command::QueueTransition(QueueTransition { at, conditions, policy, weakens });
        Ok((change, Some(command)))
    }

    pub(crate) async fn show_policy_change(
        &self,
        message: v1::ShowPolicyChangeRequest,
    ) -> Result<v1::PolicyChange, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let at = VersionKey {
            container,
            object: message.object.parse()?,
            version: Version(message.version),
        };
        let target: PolicyName = message.policy.parse()?;
        let view = self.node.partition_for_container(&container)?.linearizable_view().await?;
        let object = read::show_object(&*view, &container, &at.object, Some(at.version))?;
        self.policy_change(&*view, &at, &object, &target)?.ok_or_else(|| {
            let why = format!(
                "the change of {} to policy {target} was superseded by another request, or \
                 dropped because of a lock or the minimum parity",
                at.object
            );
            Error::new(ErrorKind::Conflict, Subject::Object, why).into()
        })
    }

    /// The state of a version's change to `target`. `None` if that change is neither queued nor done.
    fn policy_change(
        &self,
        view: &dyn Read,
        at: &VersionKey,
        Object { entry, .. }: &Object,
        target: &PolicyName,
    ) -> Result<Option<v1::PolicyChange>, Failure> {
        let goals = self.node.registry.goals()?;
        let queued = read::transition(view, at)?;
        let eventual_policy = match &queued {
            Some(transition) => &transition.policy,
            None => &entry.policy,
        };
        let policy = goals.resolve(eventual_policy);
        if entry.marker || entry.drained || policy != goals.resolve(target) {
            return Ok(None);
        }
        let done = queued.is_none();
        let stuck = if done {
            None
        } else {
            self.node.transition_obstacle(&at.container, &at.object, at.version)
        };
        Ok(Some(v1::PolicyChange {
            version: at.version.0,
            policy: policy.to_string(),
            // The field means "queued by this call", which only `change_policies` can report.
            queued: false,
            done,
            stuck,
        }))
    }
}

/// Whether a version is known to have the code and the volume class of its policy, which may have been redefined.
/// Returns `false` for a version of several extents or parts: the worker examines those, so that a call reads little.
fn has_layout(
    view: &dyn Read,
    map: &ClusterMap,
    VersionKey { container, object, version }: &VersionKey,
    entry: &ObjectEntry,
    policy: &Policy,
) -> Result<bool, Failure> {
    if entry.parts.is_some() {
        return Ok(false);
    }
    let (method, metachunks) = match read::small_object(view, container, object, Some(*version))? {
        Some(small) => match read::small_source(view, small.at.location)? {
            Some(SmallSource::Packed { extent, .. }) => (extent.method, extent.metachunks),
            // Inline data has no chunks yet.
            _ => return Ok(true),
        },
        None => match &read::list_extents(view, container, object, Some(*version))?.extents[..] {
            [only] => (
                only.method,
                read::metachunks(view, container, object, *version, &only.blob, 0, 1)?,
            ),
            extents => return Ok(extents.is_empty()),
        },
    };
    let class = metachunks.first().and_then(|first| map.class_of_row(&first.volumes));
    Ok(method == policy.method && class == map.classes.get(&policy.name))
}

/// Whether `target` has less redundancy than a version's policy, or than the code of its pack or first extent. Only the
/// worker looks at the other extents.
fn weakens(
    view: &dyn Read,
    map: &ClusterMap,
    at: &VersionKey,
    object: &Object,
    target: &Policy,
) -> Result<bool, Failure> {
    let policy_encoding = map.encoding_for(map.policy(&object.entry.policy)?);
    let mut stored_method = object.method;
    if let Some(small) = read::small_object(view, &at.container, &at.object, Some(at.version))?
        && let Some(SmallSource::Packed { extent, .. }) =
            read::small_source(view, small.at.location)?
    {
        stored_method = Some(extent.method);
    }
    let mut present = vec![policy_encoding];
    // The stored code is rated as if it were on the policy's class of volumes, so it is ignored if that class is at a
    // provider. An unfinished transition may already have brought the first extent back to disks. Its code would then
    // be credited with the provider's parity on top of its own, and `target` could wrongly seem weaker.
    if !map.is_at_provider(policy_encoding)
        && let Some(method) = stored_method
    {
        present.push(Encoding { method, ..policy_encoding });
    }
    let new = map.encoding_for(target);
    Ok(object.entry.size > 0 && present.into_iter().any(|old| map.weakens(old, new)))
}
