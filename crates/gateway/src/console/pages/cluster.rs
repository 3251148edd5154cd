//! Metadata nodes, backups, policies, level and secrets. Only policies are changed here: the rest needs a
//! terminal on the machines.

use crate::console::{
    call::Call,
    failure::{Failure, Result},
    links::Folder,
    names::{Markup, name, prose},
    pages::pieces::Facts,
    reply::{self, Outcome, Section},
    words::{count, human, moment},
};
use askama::Template;
use client::{
    ClusterMap, Error, ListedName, MemberReport, Method, Policy, PolicyName, SYSTEM_ACCOUNT,
};
use model::BACKUPS_CONTAINER;

/// Backups that are listed.
const MOST_BACKUPS: u32 = 10;

#[derive(Template)]
#[template(path = "cluster.html")]
struct Shown {
    nodes: Vec<Node>,
    backups: Vec<(String, String)>,
    policies: Vec<(PolicyName, String, String)>,
    facts: Markup,
}

struct Node {
    address: Markup,
    part: String,
    trouble: Option<Markup>,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let (look, cluster) = (call.look().await?, call.cluster());
    let map = &look.survey.map;
    let (members, levels) =
        tokio::join!(Box::pin(cluster.members()), Box::pin(cluster.levels(&[])));
    let mut facts = Facts::default();
    facts.name("id", &map.cluster.to_string()).say("partitions", &map.partitions.len().to_string());
    facts.say(
        "level",
        &match levels {
            Ok(it) if it.current < it.known => {
                format!("{}; `cairn cluster upgrade` raises it to {}", it.current, it.known)
            }
            Ok(it) => it.current.to_string(),
            Err(error) => format!("not known: {error}"),
        },
    );
    facts.name("secret here", &call.settings.keys.secret.fingerprints().join(", also accepted: "));
    let node = |it: MemberReport| {
        let part = match (it.member.leaving, it.votes) {
            (true, _) => "leaves",
            (_, true) => "votes",
            _ => "does not vote yet",
        };
        let part = format!("{part}, leads {}", count(it.leads.into(), "partition"));
        Node { address: name(&it.member.address), part, trouble: it.trouble.as_deref().map(prose) }
    };
    let shown = Shown {
        nodes: members?.nodes.into_iter().map(node).collect(),
        backups: Box::pin(backups(call)).await?,
        policies: map.policies.iter().map(|policy| row(map, policy)).collect(),
        facts: facts.markup(),
    };
    reply::page(Section::Cluster, "Cluster", &shown)
}

/// The words and the link of each, the newest first.
async fn backups(call: &Call) -> Result<Vec<(String, String)>> {
    let folder = Folder {
        account: SYSTEM_ACCOUNT.parse()?,
        container: BACKUPS_CONTAINER.parse()?,
        prefix: String::new(),
    };
    let list = call.client().list_objects(&folder.account, &folder.container).reverse(true);
    let items = match list.limit(MOST_BACKUPS).await {
        Err(Error::NoSuchAccount(_) | Error::NoSuchContainer(_)) => Vec::new(),
        page => page?.items,
    };
    let entries = items.into_iter().filter_map(ListedName::entry);
    let link = |name: &str| folder.link("download", &[("name", name)]);
    Ok(entries
        .map(|it| (format!("{}, {}", moment(it.modified), human(it.size)), link(it.name.as_str())))
        .collect())
}

fn row(map: &ClusterMap, policy: &Policy) -> (PolicyName, String, String) {
    let method = match policy.method {
        Method::Copies { copies } => format!("{copies} × the whole"),
        Method::Erasure { data, parity } => format!("{data} data, {parity} parity"),
    };
    let (class, width) = (map.classes.get(&policy.name), policy.method.width());
    let exist = map.pool(class).iter().filter(|volume| volume.exists()).count();
    let notes = [
        (policy.name == map.default_policy).then(|| "default".to_owned()),
        class.map(|class| format!("class {class}")),
        (width > exist).then(|| format!("needs {width} volumes, {exist} exist")),
    ];
    (policy.name.clone(), method, notes.into_iter().flatten().collect::<Vec<_>>().join("; "))
}

/// Adds a policy, or makes one the default.
pub async fn set_policy(call: &Call) -> Outcome {
    let (cluster, name) = (call.cluster(), call.parsed::<PolicyName>("name")?);
    let (map, is_new) = (cluster.map().await?, call.text("do") == "add");
    let policy = match (map.policy(&name), is_new) {
        (Ok(_), true) => {
            return Err(Failure::invalid(
                "there is a policy of this name: `cairn policy set` changes it",
            ));
        }
        (Err(_), true) => match (call.parsed::<u8>("data")?, call.parsed::<u8>("parity")?) {
            (1, more) => {
                Policy::new(name.as_str(), Method::Copies { copies: more.saturating_add(1) })?
            }
            (data, parity) => Policy::new(name.as_str(), Method::Erasure { data, parity })?,
        },
        (policy, false) => policy?.clone(),
    };
    let exist = map.pool_of(&name).iter().filter(|volume| volume.exists()).count();
    if !is_new && policy.method.width() > exist {
        return Err(Failure::invalid(format!(
            "{name} needs {} volumes, and there are {exist}",
            policy.method.width()
        )));
    }
    cluster.set_policy(policy, !is_new).await?;
    call.memory.watch.forget().await;
    reply::see("cluster")
}
