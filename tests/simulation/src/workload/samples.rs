//! Samples: versions of each shape that re-encoding must handle. No client changes their data, so they need no
//! history: every read must return the same bytes.

use super::{WorkloadClient, operator::retry_until_ok, parse, with_timeout, writes::METACHUNK};
use crate::{
    invariant::{Invariant, read_integrity, uninterrupted_reads},
    versions::LOCKED,
};
use bytes::Bytes;
use client::{ContainerLock, Error, PolicyName, Version};
use model::Lock;

/// How a sample is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// One metachunk.
    Plain,
    /// Three parts, of which a slow reader fetches the last one late.
    Multipart,
    /// Two extents.
    Appended,
    /// Cut within a metachunk.
    Truncated,
    /// A link to another version, whose chunk files it shares.
    Linked,
    /// Under a legal hold.
    Locked,
    /// Inline at first, and soon in a pack.
    Small,
    /// Several segments.
    Segmented,
    /// Longer than the two batches that a slow reader fetches ahead.
    Long,
}

impl Shape {
    /// The shapes that cost little time.
    pub const SHORT: [Self; 8] = {
        use Shape::*;
        [Plain, Multipart, Appended, Truncated, Linked, Locked, Small, Segmented]
    };
}

/// A stored sample.
#[derive(Clone)]
pub struct Sample {
    /// How the sample was stored.
    pub shape: Shape,
    /// The object, `container/name`.
    pub object: String,
    /// The version.
    pub version: Version,
    /// The policy that was last requested, unless the outcome of a request is unknown.
    pub policy: Option<PolicyName>,
    pub(super) bytes: Bytes,
}

impl WorkloadClient {
    /// Stores a sample. No faults may be active.
    pub async fn store_sample(&self, shape: Shape) -> Result<Sample, Error> {
        let (client, account) = (&self.client, &self.account);
        let object =
            format!("{}/{shape:?}", if shape == Shape::Locked { LOCKED } else { "copied" });
        let (container, name) = &parse(&object);
        let policy: PolicyName = ["EC22", "COPIES3"][self.below(2) as usize].parse()?;
        let mut bytes = self.data_of_size(match shape {
            Shape::Small => 50 + self.below(900),
            Shape::Segmented => METACHUNK * (1 + self.below(2)) + 1 + self.below(9000),
            Shape::Long => 4 * METACHUNK + 1 + self.below(9000),
            _ => 3000 + self.below(6000),
        });
        let half = bytes.len() / 2;
        let put = |name, bytes: Bytes| {
            client.put_object(account, container, name, bytes).policy(policy.clone())
        };
        let source = "source".parse()?;
        let version = match shape {
            Shape::Multipart => self.upload_parts(&object, &bytes, 3, policy.clone()).await?,
            Shape::Appended => {
                put(name, bytes.slice(..half)).await?;
                self.history.begin_resize(&object);
                let append = client.append_object(account, container, name, bytes.slice(half..));
                let version = append.await?.version;
                self.history.end_resize(&object);
                version
            }
            Shape::Truncated => {
                let version = put(name, bytes.clone()).await?.version;
                self.history.begin_resize(&object);
                client.truncate_object(account, container, name, half as u64).await?;
                self.history.end_resize(&object);
                bytes.truncate(half);
                version
            }
            Shape::Linked => {
                put(&source, bytes.clone()).await?;
                let link = client.link_object(account, container, &source);
                link.to(account, container, name).await?.version
            }
            Shape::Locked => {
                client.lock_container(account, container, ContainerLock { default: None }).await?;
                put(name, bytes.clone()).lock(Lock { hold: true, retention: None }).await?.version
            }
            _ => put(name, bytes.clone()).await?.version,
        };
        Ok(Sample { shape, object, version, policy: Some(policy), bytes })
    }

    /// Links a sample to a new name, and returns the link if that succeeds.
    pub async fn link_sample(&self, sample: &Sample) -> Option<Sample> {
        let object = format!("coded/link-to-{:?}", sample.shape);
        let ((from, from_name), (to, to_name)) = (parse(&sample.object), parse(&object));
        let link = self.client.link_object(&self.account, &from, &from_name);
        let linked =
            with_timeout(link.to(&self.account, &to, &to_name).into_future()).await.ok()?;
        self.history.observer().count("links during conversions");
        Some(Sample { object, version: linked.version, policy: None, ..sample.clone() })
    }

    /// Reads a sample, and awaits `pause` between locating it and taking its first bytes.
    pub async fn read_sample(&self, sample: &Sample, has_faults: bool, pause: impl Future) {
        let result = self.download(sample, pause).await;
        let reader = format!("the read of {} by {}", sample.object, self.name);
        let fault = uninterrupted_reads::check(&reader, &result, has_faults);
        self.history.observer().report(Invariant::UninterruptedReads, fault);
    }

    /// Reads a sample after faults have stopped, and checks that it has the requested policy.
    pub async fn verify_sample(&self, sample: &Sample) {
        let (observer, object) = (self.history.observer(), &sample.object);
        let (_, goals) = retry_until_ok(|| self.client.map_and_goals()).await;
        // A goal or a lost volume can make an accepted request too weak for a locked version.
        let may_be_dropped = sample.shape == Shape::Locked
            && !(goals.goals.is_empty() && observer.lost_volumes().is_empty());
        let wanted = if may_be_dropped { None } else { sample.policy.as_ref() };
        match (self.download(sample, async {}).await, wanted) {
            (Err(error), _) => observer
                .report_violation(Invariant::Readable, format!("{object} is unreadable: {error}")),
            (Ok(policy), Some(wanted)) if goals.resolve(&policy) != goals.resolve(wanted) => {
                let message = format!("{object} has policy {policy}, but {wanted} was requested");
                observer.report_violation(Invariant::Convergence, message);
            }
            _ => {}
        }
    }

    /// Checks a sample's bytes, and returns its policy.
    async fn download(&self, sample: &Sample, pause: impl Future) -> Result<PolicyName, Error> {
        let Sample { object, version, bytes, .. } = sample;
        let (container, name) = parse(object);
        let get = self.client.get_object(&self.account, &container, &name).version(*version);
        let download = with_timeout(get.into_future()).await?;
        let policy = download.object().entry.policy.clone();
        pause.await;
        let received = with_timeout(download.bytes()).await?;
        let fault = read_integrity::check(object, Some(bytes), &(0..bytes.len() as u64), &received);
        self.history.observer().report(Invariant::ReadIntegrity, fault);
        Ok(policy)
    }
}
