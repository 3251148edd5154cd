//! Sets a redundancy goal: the failures of hosts and disks that a storage policy must survive. The caller chooses the
//! erasure code, and the leader checks that the cluster can meet the goal with that code.

use crate::{consensus::partition::RequestError, service::Services};
use boxed::boxed;
use model::{
    Administrative, Class, ClusterMap, Error, Failures, Goal, Method, Policy, SetLayout, Volume,
};
use proto::v1;
use state::{Command, SetGoal};

#[boxed]
pub async fn set_goal(
    services: &Services,
    message: v1::SetGoalRequest,
) -> Result<v1::Empty, RequestError> {
    let (Some(goal), Some(policy)) = (message.goal, message.policy) else {
        return Err(Error::invalid("the goal or its policy is missing").into());
    };
    let Goal { policy: name, failures, replaces, epoch } = goal.try_into()?;
    let policy = Policy::try_from(policy)?;
    if name != policy.name {
        let why = format!("the goal is for policy {name}, not for {}", policy.name);
        return Err(Error::invalid(why).into());
    }
    let class: Option<Class> = message.class.map(|class| class.parse()).transpose()?;
    let map = services.latest_map().await?;
    // A goal that was planned with an older map needs no check. The state machine rejects it, or, for a retry,
    // repeats the reply to the earlier attempt.
    if epoch >= map.epoch {
        check_volumes(&map, class.as_ref(), failures, policy.method)?;
        check_voters(&*services.node.registry.layout()?, failures)?;
    }
    let make_default = message.make_default;
    let command = SetGoal { policy, class, failures, replaces, make_default, epoch };
    services
        .propose(
            services.node.directory(),
            &message.request_id,
            Command::SetGoal(Box::new(command)),
        )
        .await?;
    Ok(v1::Empty {})
}

#[boxed]
pub async fn set_min_parity(
    services: &Services,
    message: v1::SetMinParityRequest,
) -> Result<v1::Empty, RequestError> {
    let too_high = |_| Error::invalid(format!("no code has a parity of {}", message.parity));
    let command = Command::SetMinParity(u8::try_from(message.parity).map_err(too_high)?);
    services.propose(services.node.directory(), &message.request_id, command).await?;
    Ok(v1::Empty {})
}

#[boxed]
pub async fn set_compression(
    services: &Services,
    message: v1::SetCompressionRequest,
) -> Result<v1::Empty, RequestError> {
    let command = Command::SetCompression(message.on);
    services.propose(services.node.directory(), &message.request_id, command).await?;
    Ok(v1::Empty {})
}

fn check_volumes(
    map: &ClusterMap,
    class: Option<&Class>,
    failures: Failures,
    method: Method,
) -> Result<(), Error> {
    let is_in_service = |volume: &&Volume| {
        volume.class() == class
            && matches!(volume.administrative, Administrative::In | Administrative::Locked)
    };
    let volumes: Vec<_> = map.volumes.iter().filter(is_in_service).collect();
    if placement::assess_code(&volumes, failures, method).is_none() {
        return Err(Error::invalid(format!(
            "{method} cannot survive the loss of {failures} on the {} volumes in service; \
             `cairn redundancy set --plan` recommends a goal",
            volumes.len()
        )));
    }
    Ok(())
}

fn check_voters(layout: &SetLayout, failures: Failures) -> Result<(), Error> {
    let needed = failures.voters();
    let most = Failures::MAX_HOSTS;
    if failures.hosts > most {
        return Err(Error::invalid(format!("a goal can cover the loss of {most} hosts at most")));
    }
    // The set with the fewest voters decides. Tuples compare by their first field, the number of voters.
    let formed = layout.sets.iter().filter(|(_, set)| set.is_formed());
    let (voters, set) =
        formed.map(|(id, set)| (set.members.voters.len(), *id)).min().unwrap_or_default();
    if voters < needed && layout.has_sets() {
        return Err(Error::invalid(format!(
            "surviving the loss of {failures} needs {needed} voting metadata nodes in each set, \
             but set {set} has {voters}: add nodes with `cairn token --role meta --set {set}`"
        )));
    }
    if voters < needed {
        return Err(Error::invalid(format!(
            "surviving the loss of {failures} needs {needed} voting metadata nodes, but the \
             cluster has {voters}: add nodes with `cairn token --role meta` and `cairn join TOKEN --listen HOST:PORT`"
        )));
    }
    Ok(())
}
