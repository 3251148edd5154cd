//! What a site knows against taking over: its lost objects, and the report of `cairn cluster health`.

use client::{AccountName, Client, ContainerName, Error, ObjectName};
use diagnosis::{Report, Verdict, words::format_count};
use model::sites::AccountMirror;
use operator::{
    ClientExt,
    health::{Census, collect},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::timeout;

/// A failover must not wait long for a site that is in trouble.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The state of a site, for one account.
#[derive(Default)]
pub struct SiteHealth {
    /// The name of each unreadable version, by bucket.
    lost: BTreeMap<ContainerName, Vec<ObjectName>>,
    /// Everything else that needs attention.
    notes: Vec<String>,
}

impl SiteHealth {
    /// Asks the cluster. A failure becomes a note.
    pub async fn read(client: &Client, account: &AccountName) -> Self {
        let mut health = Self::default();
        let why = match timeout(TIMEOUT, Box::pin(health.fill(client, account))).await {
            Ok(Ok(())) => return health,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the check takes too long".to_owned(),
        };
        let note = format!("more objects may be lost ({why}): run `cairn cluster health`");
        health.notes.insert(0, note);
        health
    }

    async fn fill(&mut self, client: &Client, account: &AccountName) -> Result<(), Error> {
        let cluster = client.cluster();
        let mut lost = BTreeSet::from_iter(cluster.lost_objects().await?);
        lost.extend(cluster.unreadable_objects().await?);
        lost.extend(cluster.objects_without_key().await?);
        for version in lost.into_iter().filter(|version| version.account == *account) {
            self.lost.entry(version.container).or_default().push(version.object);
        }
        for key in client.iam().kms_keys(Some(account)).await? {
            if !key.enabled {
                let name = key.name;
                self.notes
                    .push(format!("KMS key {name} is disabled, so its objects cannot be read"));
            }
        }
        let report = Report::new(&collect(client, Census::Last).await?.facts, "");
        if matches!(report.health.verdict, Verdict::Reduced { .. } | Verdict::Lost { .. }) {
            self.notes.insert(0, report.advice.verdict.clone());
        }
        self.notes.extend(report.tasks().map(|task| task.text.clone()));
        Ok(())
    }

    /// A sentence on the unreadable versions of a bucket, if it has any.
    pub fn loss_of(&self, bucket: &ContainerName) -> Option<String> {
        let names = self.lost.get(bucket)?;
        Some(format!(
            "bucket {bucket} has lost {} at this site, such as {}: `cairn cluster lost` lists them, and \
             only the source can bring them back",
            format_count(names.len() as u64, "version"),
            names.first()?
        ))
    }

    /// A sentence on each other thing that needs attention.
    pub fn notes(&self) -> Vec<String> {
        AccountMirror::bounded(
            self.notes.iter().map(|note| format!("at this site: {note}")).collect(),
        )
    }
}
