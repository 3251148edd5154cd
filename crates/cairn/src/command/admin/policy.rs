//! `cairn storage-policy`.

use crate::{
    arguments::{PolicyAction, PolicyCommand},
    command::common::{session, unworkable},
    failure::usage,
    output::{Output, Render},
};
use model::{Policy, PolicyName, SmallObjects};
use operate::tasks::policies;
use operator::ClientExt;
use serde::Serialize;

/// A policy, for `--json`.
#[derive(Serialize)]
struct PolicyView<'a> {
    #[serde(flatten)]
    policy: &'a Policy,
    default: bool,
    class: Option<&'a model::Class>,
    /// The policy whose goal has replaced this one. The other fields then describe only objects that are not
    /// re-encoded yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_by: Option<&'a PolicyName>,
}

pub async fn run(command: PolicyCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open(&command.access, output).await?;
    match command.action {
        PolicyAction::List => {
            let (map, goals) = client.map_and_goals().await?;
            let default = |policy: &Policy| policy.name == map.default_policy;
            let views: Vec<_> = map
                .policies
                .iter()
                .map(|p| PolicyView {
                    policy: p,
                    default: default(p),
                    class: map.classes.get(&p.name),
                    replaced_by: Some(goals.resolve(&p.name)).filter(|name| **name != p.name),
                })
                .collect();
            output.list(&views, |_| policies::table(&map, &goals).render())?;
        }
        PolicyAction::Set {
            policy,
            method,
            chunk_blocks,
            small_bytes,
            small_policy,
            class,
            default,
        } => {
            let small = match (small_bytes, small_policy) {
                (Some(bytes), Some(policy)) => {
                    Some(SmallObjects { bytes: bytes.0, policy: policy.parse()? })
                }
                _ => None,
            };
            let (name, cluster) = (policy.parse()?, client.cluster());
            let base = match method {
                Some(method) => Policy { name, method: method.parse()?, chunk_blocks: Policy::DEFAULT_CHUNK_BLOCKS, small: None },
                None => cluster.map().await?.policy(&name).cloned().map_err(|_| {
                    usage!("there is no policy {name}: a new one needs a method, such as ec/algo=rs_vand,k=4,m=2")
                })?,
            };
            let chunk_blocks = chunk_blocks.unwrap_or(base.chunk_blocks);
            let policy = Policy { chunk_blocks, small: small.or(base.small), ..base }.checked()?;
            match class
                .map(|class| (class != "none").then(|| class.parse()).transpose())
                .transpose()?
            {
                Some(class) => {
                    cluster.set_policy_class(policy.clone(), class.as_ref(), default).await?
                }
                None => cluster.set_policy(policy.clone(), default).await?,
            }
            let map = cluster.map().await?;
            let (default, class) =
                (map.default_policy == policy.name, map.classes.get(&policy.name));
            output.show(
                &PolicyView { policy: &policy, default, class, replaced_by: None },
                |_| {
                    let policy_label = if default { "the default policy" } else { "policy" };
                    let class_suffix = class
                        .map(|class| format!(" on volumes of class {class}"))
                        .unwrap_or_default();
                    format!("{policy_label} {} is now {}{class_suffix}", policy.name, policy.method)
                },
            )?;
            let effect = if default {
                "uploads to buckets without a policy of their own will fail"
            } else {
                "uploads with this policy will fail"
            };
            unworkable::warn_of_policy(&client, Some(&policy.name), effect, output).await;
        }
    }
    Ok(())
}
