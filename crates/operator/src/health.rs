//! Collects the [`Facts`] from which [`diagnosis::Report`] judges a cluster. Every front end gets them here, so that
//! all agree: the command line, the console, the metrics and the alerts.

mod records;
mod watcher;

pub use watcher::{Local, Watcher};

use crate::cluster::{Cluster, NodeReport, add_statuses};
use boxed::boxed;
use client::{Client, Error};
use diagnosis::{Facts, Records, Survey};
use records::Scope;
use std::time::Duration;

/// Which census (redundancy scan) the facts rest on.
#[derive(Debug, Clone, Copy)]
pub enum Census {
    /// None, which needs no permission `cairn:GetUpkeep`. Such facts serve only [`Facts::problems`].
    Skip,
    /// The last one.
    Last,
    /// In a small cluster, a new one that gets this much time. It probes the volumes, and wakes no disk.
    NewIfCheap(Duration),
}

/// The result of [`collect`].
#[derive(Debug)]
pub struct Collected {
    /// The facts.
    pub facts: Facts,
    /// The response of each metadata node. Empty unless the census was skipped.
    pub nodes: Vec<NodeReport>,
    /// Whether a new census was requested.
    pub has_new_census: bool,
}

/// Collects the facts about a cluster. Records that cannot be read are named in [`Records::unread`].
///
/// # Errors
/// Fails if the directory has no leader, or if the caller lacks permission.
#[boxed]
pub async fn collect(client: &Client, census: Census) -> Result<Collected, Error> {
    let cluster = Cluster::of(client);
    if matches!(census, Census::Skip) {
        return collect_problems(client).await;
    }
    let mut survey = cluster.survey().await?;
    let mut has_new_census = false;
    if let Census::NewIfCheap(max_wait) = census
        && survey.is_cheap()
    {
        survey = cluster.count_without_waking(max_wait).await?;
        has_new_census = true;
    }
    Ok(Collected { facts: complete(client, survey).await, nodes: Vec::new(), has_new_census })
}

/// Adds the other facts to a survey, for a caller that has a rule of its own for starting a census.
#[boxed]
pub async fn complete(client: &Client, mut survey: Survey) -> Facts {
    Cluster::of(client).confirm_links(&mut survey).await;
    let mut records = Records::default();
    records::update(client, &survey, Scope::All, &mut records).await;
    Facts { survey, records, lacks_majority: false }
}

async fn collect_problems(client: &Client) -> Result<Collected, Error> {
    let cluster = Cluster::of(client);
    let mut survey = Survey::new(cluster.map().await?, Vec::new());
    let nodes = cluster.status_of(&survey.map).await?;
    add_statuses(&mut survey, &nodes);
    let nodes = cluster.confirm_links(&mut survey).await.unwrap_or(nodes);
    let mut records = Records::default();
    records::update(client, &survey, Scope::Problems, &mut records).await;
    let facts = Facts { survey, records, lacks_majority: false };
    Ok(Collected { facts, nodes, has_new_census: false })
}
