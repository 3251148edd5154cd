//! The cluster page: metadata nodes, backups, policies, feature level and secret fingerprints. Only policies can be
//! changed here: the rest needs a terminal on the machines.

use crate::{
    failure::{AtField, ConsoleError, Result},
    format::{format_bytes, format_count, timestamp},
    links::Folder,
    markup::{Markup, name, prose},
    navigation::Section,
    pages::{components::show_change, confirm},
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{
    Error, ListedName, PolicyName,
    admin::{ClusterMap, MemberReport, Policy, SYSTEM_ACCOUNT},
    types::Method,
};
use model::{BACKUPS_CONTAINER, Goals, Right};
use operate::{tasks::policies, view::Facts};

/// The maximum number of backups listed.
const MAX_BACKUPS: u32 = 10;

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    nodes: Vec<NodeRow>,
    backups: Vec<(String, String)>,
    policies: Markup,
    policy_names: Vec<PolicyName>,
    facts: Markup,
}

struct NodeRow {
    address: Markup,
    role: String,
    error: Option<Markup>,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let (snapshot, cluster) = (request.cluster_snapshot().await?, request.cluster());
    let map = &snapshot.survey.map;
    let (_, goals) = request.gateway_client().map_and_goals().await?;
    let (members, levels, sets) = tokio::join!(
        Box::pin(cluster.members()),
        Box::pin(cluster.levels(&[])),
        Box::pin(cluster.sets_if_several())
    );
    let sets = sets?;
    let data_partitions = map.partitions.len();
    let partitions =
        format!("{}: {data_partitions} for buckets, and the directory", data_partitions + 1);
    let mut facts = Facts::default();
    facts.add_name("ID", &map.cluster.to_string()).add_text("partitions", &partitions);
    facts.add_text(
        "feature level",
        &match levels {
            Ok(levels) if levels.current < levels.known => {
                format!(
                    "{}; `cairn cluster upgrade` upgrades it to {}",
                    levels.current, levels.known
                )
            }
            Ok(levels) => levels.current.to_string(),
            Err(error) => format!("unknown: {error}"),
        },
    );
    facts.add_name(
        "secret fingerprint",
        &request.settings.keys.secret.fingerprints().join(", also accepted: "),
    );
    for set in &sets.sets {
        let partitions = format_count(set.partitions.len() as u64, "partition");
        let draining = if set.draining { ", draining" } else { "" };
        let text = format!("{}: {partitions}, {}{draining}", set.set, format_bytes(set.bytes));
        facts.add_text("replica set", &text);
    }
    if !sets.moves.is_empty() {
        let text = format!("{} left; see `cairn member list`", sets.moves.len());
        facts.add_text("partition moves", &text);
    }
    let node = |report: MemberReport| {
        let role = match (report.leaving, report.votes) {
            (true, _) => "leaving",
            (_, true) => "voter",
            _ => "not a voter yet",
        };
        let is_this_node = |node: &MemberReport| node.id == report.id;
        let set = sets.sets.iter().find(|set| set.nodes.iter().any(is_this_node));
        let set = set.map(|set| format!("set {}, ", set.set)).unwrap_or_default();
        let role = format!("{set}{role}, leads {}", format_count(report.leads.into(), "partition"));
        NodeRow {
            address: name(&report.address),
            role,
            error: report.trouble.as_deref().map(prose),
        }
    };
    let page = ClusterPage {
        nodes: members?.nodes.into_iter().map(node).collect(),
        backups: Box::pin(backups(request)).await?,
        policies: policies::table(map, &goals).markup(),
        policy_names: map.policies.iter().map(|policy| policy.name.clone()).collect(),
        facts: facts.markup(),
    };
    reply::page(Section::Cluster, "Cluster", &page)
}

/// The label and URL of each backup, newest first.
async fn backups(request: &UserRequest) -> Result<Vec<(String, String)>> {
    if !request.may(Right::Cluster) {
        return Ok(Vec::new());
    }
    let folder = Folder {
        account: SYSTEM_ACCOUNT.parse()?,
        container: BACKUPS_CONTAINER.parse()?,
        prefix: String::new(),
    };
    let list = request.client().list_objects(&folder.account, &folder.container).reverse(true);
    let items = match list.limit(MAX_BACKUPS).await {
        Err(Error::NoSuchAccount(_) | Error::NoSuchContainer(_)) => Vec::new(),
        page => page?.items,
    };
    let entries = items.into_iter().filter_map(ListedName::entry);
    let link = |name: &str| folder.link("download", &[("name", name)]);
    Ok(entries
        .map(|entry| {
            (
                format!("{}, {}", timestamp(entry.modified), format_bytes(entry.size)),
                link(entry.name.as_str()),
            )
        })
        .collect())
}

fn check_usable(map: &ClusterMap, goals: &Goals, policy: &Policy, is_new: bool) -> Result<()> {
    let why = if is_new {
        if !goals.allows_encoding(map, map.encoding_for(policy)) {
            return Err(ConsoleError::invalid(format!(
                "the cluster's minimum parity is {}: add more parity chunks",
                goals.min_parity
            ))
            .at("parity"));
        }
        diagnosis::unwritable_reason(policy, &map.pool(None))
    } else {
        diagnosis::unwritable_policy(map, goals, &policy.name)
    };
    why.map_or(Ok(()), |why| Err(ConsoleError::stops_uploads(&why)))
}

/// Adds a policy, or makes one the default.
pub async fn set_policy(request: &UserRequest) -> HandlerResult {
    let (cluster, name) = (request.cluster(), request.required::<PolicyName>("name")?);
    let is_new = request.text("do") == "add";
    let (map, goals) = request.client().map_and_goals().await?;
    let policy = match (map.policy(&name), is_new) {
        (Ok(_), true) => {
            return Err(ConsoleError::invalid(
                "a policy with this name already exists: use `cairn storage-policy set POLICY METHOD` to change \
                 it",
            ).at("name"));
        }
        (Err(_), true) => {
            match (request.required::<u8>("data")?, request.required::<u8>("parity")?) {
                (1, extra_copies) => Policy::new(
                    name.as_str(),
                    Method::Copies { copies: extra_copies.saturating_add(1) },
                )
                .at("parity")?,
                (data, parity) => {
                    Policy::new(name.as_str(), Method::Erasure { data, parity }).at("data")?
                }
            }
        }
        (policy, false) => policy?.clone(),
    };
    // The metadata nodes reject a user who is no operator, and write the audit line.
    if request.may(Right::Cluster) {
        check_usable(&map, &goals, &policy, is_new).at(if is_new { "data" } else { "name" })?;
        if !confirm::is_confirmed(request)
            && let Some(question) = confirm::for_storage_policy(&map, &policy)
        {
            return confirm::ask_for_cluster(request, "policy", question);
        }
    }
    cluster.set_policy(policy, !is_new).await?;
    show_change(request, "cluster").await
}
