//! `cairn policy`.

use super::session;
use crate::{
    arguments::{PolicyAction, PolicyCommand},
    output::{Output, Table, size},
};
use model::{ClusterMap, Policy, SmallObjects};
use serde::Serialize;

/// A policy as machines see it.
#[derive(Serialize)]
struct View<'a> {
    #[serde(flatten)]
    policy: &'a Policy,
    default: bool,
    class: Option<&'a model::Class>,
}

pub async fn run(command: PolicyCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open(&command.access, output).await?;
    match command.action {
        PolicyAction::List => {
            let map = client.cluster().map().await?;
            let default = |policy: &Policy| policy.name == map.default_policy;
            let views: Vec<_> = map
                .policies
                .iter()
                .map(|p| View { policy: p, default: default(p), class: map.classes.get(&p.name) })
                .collect();
            output.list(&views, |views| table(views, &map))?;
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
            let (name, method) = (policy.parse()?, method.parse()?);
            let policy = Policy { name, method, chunk_blocks, small }.checked()?;
            let cluster = client.cluster();
            match class.map(|it| (it != "none").then(|| it.parse()).transpose()).transpose()? {
                Some(class) => {
                    cluster.set_policy_class(policy.clone(), class.as_ref(), default).await?
                }
                None => cluster.set_policy(policy.clone(), default).await?,
            }
            let map = cluster.map().await?;
            let (default, class) =
                (map.default_policy == policy.name, map.classes.get(&policy.name));
            output.show(&View { policy: &policy, default, class }, |_| {
                let which = if default { "the default policy" } else { "policy" };
                let on =
                    class.map(|class| format!(" on volumes of class {class}")).unwrap_or_default();
                format!("{which} {} is {}{on} from now on", policy.name, policy.method)
            })?;
        }
    }
    Ok(())
}

fn table(views: &[View<'_>], map: &ClusterMap) -> String {
    let mut table = Table::new(&["POLICY", "METHOD", ">CHUNK", "SMALL OBJECTS", "NOTE"]);
    for View { policy, default, class } in views {
        let exist = map.pool(*class).iter().filter(|v| v.exists()).count();
        let chunk = u64::from(policy.chunk_blocks) * model::BLOCK_BYTES;
        let small = policy.small.as_ref();
        let small = small.map(|s| format!("up to {}: {}", size::human(s.bytes), s.policy));
        let mut notes = Vec::new();
        if *default {
            notes.push("default".to_owned());
        }
        notes.extend(class.map(|class| format!("class {class}")));
        let width = policy.method.width();
        if width > exist {
            notes.push(format!("needs {width} volumes, {exist} exist"));
        }
        table.row([
            policy.name.to_string(),
            policy.method.to_string(),
            size::human(chunk),
            small.unwrap_or_default(),
            notes.join("; "),
        ]);
    }
    table.render()
}
