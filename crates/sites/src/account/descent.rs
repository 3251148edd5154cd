//! The check before a site follows a new source: does that source have everything that this site has shared?
//!
//! A mirror removes and overwrites whatever its source lacks. What this site has never sent is saved, and so is not lost.
//! What it has sent or received is in danger if the other site was rebuilt or restored since.

use super::job::{AccountJob, Problem, Result};
use crate::replica::roles::{bucket_names, for_buckets};
use client::{AccountName, Client, ContainerName, Error, admin::Peer, types::Hash};
use diagnosis::words::format_count;
use model::sites::{AccountMirror, SharedMark, SharedState, account_remote, is_site_user};
use operator::ClientExt;
use replication::{
    ErrorKind, Notice,
    account::{Holdings, SiteState},
};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::timeout;

/// The result of the check.
#[derive(Default)]
pub struct Descent {
    /// What would be lost.
    losses: Vec<String>,
    /// The items that were marked for a transfer which has never arrived. They are this site's own.
    pub never_sent: Vec<SharedState>,
}

impl Descent {
    /// Why the site needs an order to follow its remote, if it does. `advice` says how to keep the site's state.
    pub fn refusal(&self, mirror: &AccountMirror, advice: &str) -> Option<String> {
        let AccountMirror { account, remote, .. } = mirror;
        (!self.losses.is_empty()).then(|| {
            format!(
                "{advice}, or give it up with `cairn replication accept --all -a {account} --from {remote} \
                 --discard`. {}",
                Notice::WouldLose.about(AccountMirror::bounded(self.losses.clone()).join("; "))
            )
        })
    }
}

/// What a site tells the other one for this check.
pub async fn holdings(
    client: &Client,
    account: &AccountName,
) -> std::result::Result<Holdings, Error> {
    let mut items = client.sites().shared(account).await?;
    items.retain(|state| state.mark.is_some());
    let identity = |name: ContainerName| async move {
        let container = client.show_container(account, &name).await?;
        Ok(Peer::container_hash(&container.id, container.incarnation, container.created))
    };
    let buckets = for_buckets(bucket_names(client, account).await?, identity).await?;
    Ok(Holdings { items, buckets })
}

/// Compares this site with the `other` one. Without a state, the other site has no mirror of the account.
pub async fn check(job: &mut AccountJob, other: Option<SiteState>) -> Result<Descent> {
    let AccountMirror { account, term, checkpoint, .. } = job.mirror.clone();
    let own = job.client.sites().shared(&account).await?;
    // A site counts checkpoints only while the other one follows it, and goes on counting after a promotion.
    let successor = other.filter(|other| other.term > term && other.checkpoint > 0);
    // A site whose mirror was stopped has forgotten its checkpoint, so only the items can show what is newer.
    let is_newer = checkpoint > 0 && successor.is_some_and(|other| other.checkpoint >= checkpoint);
    let is_uncertain =
        |state: &SharedState| state.mark.is_some_and(|mark| mark.source == SharedMark::UNKNOWN);
    if is_newer && !own.iter().any(is_uncertain) {
        return Ok(Descent::default());
    }
    // A successor may have deleted any bucket. If it was restored, each bucket's own checkpoints show that.
    let buckets = if successor.is_some() { Vec::new() } else { shared_buckets(job).await? };
    if buckets.is_empty() && own.iter().all(|state| state.mark.is_none()) {
        return Ok(Descent::default());
    }
    let theirs = match other {
        Some(_) => ask_for_holdings(job).await?,
        None => Holdings::default(),
    };
    let mut descent = compare_items(own, theirs.items);
    if is_newer {
        descent.losses.clear();
    }
    let identities = BTreeSet::from_iter(theirs.buckets);
    let missing = buckets.into_iter().filter(|(identity, _)| !identities.contains(identity));
    descent.losses.splice(..0, missing.map(|(_, text)| text));
    Ok(descent)
}

async fn ask_for_holdings(job: &mut AccountJob) -> Result<Holdings> {
    let peer = job.peer().await?;
    let why = match timeout(job.gateway.config.s3.replication.lease / 2, peer.holdings()).await {
        Ok(Ok(holdings)) => return Ok(holdings),
        Ok(Err(error)) if error.kind == ErrorKind::Denied => "it rejects the key".to_owned(),
        Ok(Err(error)) => Problem::from(error).0,
        Err(_) => "it does not answer".to_owned(),
    };
    Err(Problem(format!(
        "cannot ask remote {} whether it has the users and buckets that it would overwrite: {why}",
        job.mirror.remote
    )))
}

/// The buckets that the other site has had, each with its identity there, and a description.
async fn shared_buckets(job: &AccountJob) -> Result<Vec<(Hash, String)>> {
    let account = &job.mirror.account;
    let read = |name: ContainerName| async move {
        let (container, role) = job.client.show_container_with_role(account, &name).await?;
        let replication = job.client.replication(account, &name);
        let identity = if role.replica {
            // A fenced replica has lost its source already.
            let replica =
                replication.replica().await?.filter(|it| is_site_user(&it.user) && !role.fenced);
            replica.and_then(|replica| Some(replica.source?.container))
        } else {
            let rule =
                replication.status().await?.filter(|it| account_remote(&it.rule.remote).is_some());
            let site = replication.site().await?;
            let former_source = match site.promotion {
                Some(promotion) if site.order > 0 => promotion.source,
                _ => None,
            };
            rule.and_then(|status| Some(status.peer?.container)).or(former_source)
        };
        let locks = if container.lock.is_some() { " with their locks," } else { "," };
        let text = format!(
            "bucket {name}, its {}{locks} and its settings",
            format_count(container.objects, "version")
        );
        Ok::<_, Error>(identity.map(|identity| (identity, text)))
    };
    let names = bucket_names(&job.client, account).await?;
    Ok(for_buckets(names, read).await?.into_iter().flatten().collect())
}

fn compare_items(own: Vec<SharedState>, theirs: Vec<SharedState>) -> Descent {
    let known_source = |state: &SharedState| {
        state.mark.map(|mark| mark.source).filter(|it| *it != SharedMark::UNKNOWN)
    };
    let mut theirs =
        BTreeMap::from_iter(theirs.into_iter().map(|state| (state.name.clone(), state)));
    let mut descent = Descent::default();
    for state in own.into_iter().filter(|state| state.mark.is_some()) {
        let name = &state.name;
        match (known_source(&state), theirs.remove(name)) {
            (None, None) => descent.never_sent.push(state),
            (Some(_), None) if state.digest.is_some() => descent.losses.push(name.to_string()),
            (Some(shared), Some(other)) if state.digest.is_some() => {
                // Either site may have stopped between a transfer and its mark.
                let at_other = [other.mark.map(|mark| mark.source), other.digest];
                let is_same = [Some(shared), state.digest].iter().any(|it| at_other.contains(it));
                let is_held = known_source(&other).is_none();
                if !is_same && !is_held {
                    descent.losses.push(format!("the last change of {name}"));
                }
            }
            _ => {}
        }
    }
    let returning = theirs
        .into_values()
        .filter(|other| other.digest.is_some() && known_source(other).is_some());
    descent.losses.extend(returning.map(|other| format!("the deletion of {}", other.name)));
    descent
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{IdentityKind, sites::SharedName};

    /// A user with its present digest and the source's digest in its mark. The digest 0 is unknown.
    fn user(digest: Option<u8>, source: Option<u8>) -> Vec<SharedState> {
        let hash = |byte| Hash([byte; Hash::LEN]);
        vec![SharedState {
            name: SharedName::Identity(IdentityKind::User, "app".to_owned()),
            digest: digest.map(hash),
            mark: source.map(|source| SharedMark { source: hash(source), local: hash(99) }),
        }]
    }

    #[test]
    fn only_what_was_shared_and_is_missing_counts_as_lost() {
        for (case, own, theirs, lost) in [
            ("the same", user(Some(1), Some(1)), user(Some(7), Some(1)), ""),
            ("changed here, and not sent", user(Some(2), Some(1)), user(Some(7), Some(1)), ""),
            ("sent, and not marked", user(Some(2), Some(1)), user(Some(7), Some(2)), ""),
            ("deleted there since", user(Some(1), Some(1)), user(None, Some(1)), ""),
            ("deleted here, and not sent", user(None, Some(1)), user(Some(7), Some(1)), ""),
            ("deleted there, and not unmarked here", user(None, Some(1)), Vec::new(), ""),
            ("this site's own", user(Some(1), None), Vec::new(), ""),
            ("new there", Vec::new(), user(Some(7), Some(0)), ""),
            ("rebuilt", user(Some(1), Some(1)), Vec::new(), "user app"),
            (
                "restored",
                user(Some(2), Some(2)),
                user(Some(7), Some(1)),
                "the last change of user app",
            ),
            ("revived", Vec::new(), user(Some(7), Some(1)), "the deletion of user app"),
        ] {
            assert_eq!(compare_items(own, theirs).losses.concat(), lost, "{case}");
        }
        let descent = compare_items(user(Some(1), Some(0)), Vec::new());
        assert_eq!((descent.losses.len(), descent.never_sent.len()), (0, 1));
    }
}
