//! Setting a redundancy goal, and the census's proof that it is met.

use super::{
    harness::{data_partition, within},
    small::fixture::{InlineFixture, request_id},
};
use crate::service::objects::archive::Writer;
use crate::worker::{PartitionLeader, census::CensusWorker};
use model::{
    Error, ErrorKind, Extent, Failures, Goal, GoalCount, Metachunk, Method, Policy, VolumeId,
    WriteId,
};
use proto::v1;
use work::{BackgroundTask, WorkMeter};

const CODE: Method = Method::Erasure { data: 3, parity: 2 };
const SIZE: u64 = 1200;

/// One node with six volumes, whose census runs only when the test asks.
struct GoalFixture {
    inner: InlineFixture,
    leader: PartitionLeader,
    census: CensusWorker,
}

impl GoalFixture {
    async fn start() -> Self {
        let inner = InlineFixture::start().await;
        let node = inner.services.node.clone();
        let leader = PartitionLeader { partition: data_partition(&node), node };
        Self { inner, census: CensusWorker::new(leader.clone()), leader }
    }

    fn epoch(&self) -> u64 {
        self.leader.node.registry.map().unwrap().epoch
    }

    fn goal(&self, hosts: u8, disks: u8) -> Goal {
        Goal {
            policy: "STANDARD".parse().unwrap(),
            failures: Failures { hosts, disks },
            replaces: ["EC42".parse().unwrap()].into(),
            epoch: self.epoch(),
        }
    }

    async fn set(&self, goal: Goal, method: Method) -> Result<(), Error> {
        let request = v1::SetGoalRequest {
            request_id: request_id(),
            goal: Some(goal.into()),
            policy: Some(Policy::new("STANDARD", method).unwrap().into()),
            class: None,
            make_default: true,
        };
        Ok(crate::upkeep::handlers::set_goal(&self.inner.services, request).await.map(drop)?)
    }

    /// Prepares an upload, and returns its commit. No chunks are written.
    async fn prepare(&self) -> v1::StoreObjectRequest {
        let request =
            v1::PrepareRequest { account: "a".into(), container: "c".into(), ..Default::default() };
        let prepared = self.inner.services.prepare(request, None).await.unwrap();
        let Policy { name, method, chunk_blocks, .. } =
            prepared.policy.unwrap().try_into().unwrap();
        let metachunks = vec![Metachunk {
            length: SIZE,
            write: WriteId(prepared.write),
            volumes: prepared.placements[0].volumes.iter().map(|id| Some(VolumeId(*id))).collect(),
            rewritten: Vec::new(),
            compression: None,
        }];
        let blob = prepared.blob[..].try_into().unwrap();
        let extent =
            Extent { blob, origin: blob, policy: name.clone(), method, chunk_blocks, metachunks };
        v1::StoreObjectRequest {
            object: blob.to_string(),
            incarnation: prepared.incarnation,
            blob: prepared.blob,
            extents: vec![v1::NewExtent { extent: Some(extent.into()), staged_rows: None }],
            policy: name.to_string(),
            ..self.inner.request(SIZE as usize)
        }
    }

    async fn commit(&self, request: v1::StoreObjectRequest) {
        let request =
            v1::StoreObjectRequest { first_sent: self.inner.request(0).first_sent, ..request };
        self.inner.services.store_object(request, None, Writer::Native).await.unwrap();
    }

    fn is_proven(&self) -> bool {
        self.leader.report().unwrap().proves_goals(self.epoch())
    }

    /// Runs the census worker, without requesting a census, until its result is valid.
    async fn count(&mut self) -> GoalCount {
        let counting = async {
            while !self.is_proven() {
                self.census.step(&WorkMeter::default()).await.unwrap();
            }
        };
        within("the census is valid", counting).await;
        let report = self.leader.report().unwrap();
        let message = v1::upkeep_report::Partition::from(report.clone());
        assert_eq!(message.try_into(), Ok(report.clone()));
        GoalCount::of(&report.census.unwrap().stored, &self.goal(0, 2), CODE, None, |_| false)
    }

    async fn stop(self) {
        drop((self.census, self.leader));
        self.inner.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn impossible_and_outdated_goals_are_rejected() {
    let fixture = GoalFixture::start().await;
    let copies = |copies| Method::Copies { copies };
    for (hosts, disks, method, expected) in [
        (0, 3, CODE, "cannot survive the loss of 3 disks"),
        (0, 2, copies(7), "on the 6 volumes in service"),
        (1, 1, CODE, "1 host and 1 more disk needs 3 voting metadata nodes"),
        (3, 0, copies(4), "2 hosts at most"),
    ] {
        let error = fixture.set(fixture.goal(hosts, disks), method).await.unwrap_err();
        assert!(error.message.contains(expected), "{error}");
    }
    let goal = fixture.goal(0, 2);
    fixture.set(goal.clone(), CODE).await.unwrap();
    assert_eq!(fixture.set(goal, CODE).await.unwrap_err().kind, ErrorKind::Conflict);
    assert_eq!(fixture.leader.node.registry.goals().unwrap().goals, [fixture.goal(0, 2)]);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_with_a_replaced_policy_uses_that_of_the_goal() {
    let fixture = GoalFixture::start().await;
    let container = v1::CreateContainerRequest {
        request_id: request_id(),
        account: "a".into(),
        container: "old".into(),
        policy: Some("EC42".into()),
        ..Default::default()
    };
    fixture.inner.services.create_container(container, None).await.unwrap();
    let goal = fixture.goal(0, 2);
    fixture.set(goal.clone(), CODE).await.unwrap();
    assert_eq!(fixture.leader.node.status().unwrap().replicas[1].policies, [goal.policy]);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_writes_that_miss_the_goal_invalidate_the_census() {
    let mut fixture = GoalFixture::start().await;
    let late = fixture.prepare().await;
    fixture.count().await;
    fixture.set(fixture.goal(0, 2), CODE).await.unwrap();
    assert!(!fixture.is_proven());
    assert_eq!(fixture.count().await, GoalCount::default());

    fixture.commit(fixture.prepare().await).await;
    assert_eq!(fixture.inner.offer(3).await.0, "stored");
    assert!(fixture.is_proven());

    fixture.commit(late).await;
    assert!(!fixture.is_proven());
    let count = fixture.count().await;
    assert_eq!((count.objects, count.inline_bytes, count.rewrite_bytes), (3, 3, SIZE));
    assert_eq!((count.stored_bytes, count.stored_bytes_after, count.below_bytes), (3800, 4005, 0));
    let result = fixture.leader.node.workers.census.last(fixture.leader.partition.id()).unwrap();
    assert_eq!(result.outdated, [(2, SIZE)].into());

    let mut degraded = fixture.prepare().await;
    degraded.extents[0].extent.as_mut().unwrap().metachunks[0].volumes[4] = 0;
    fixture.commit(degraded).await;
    assert!(fixture.leader.report().unwrap().weakened);
    let count = fixture.count().await;
    assert_eq!((count.margin, count.below_bytes, count.move_bytes), (Some(1), SIZE, SIZE));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_count_from_the_completion_of_their_upload() {
    let mut fixture = GoalFixture::start().await;
    let create = v1::CreateUploadRequest {
        request_id: request_id(),
        account: "a".into(),
        container: "c".into(),
        object: "o".into(),
        description: fixture.inner.request(0).description,
        ..Default::default()
    };
    let id = fixture.inner.services.create_upload(create.clone(), false).await.unwrap().upload;
    let v1::CreateUploadRequest { account, container, object, .. } = create;
    let (upload, mut parts) = (Some(v1::UploadRef { account, container, object, id }), Vec::new());
    for number in 1..=2 {
        let v1::StoreObjectRequest { request_id, blob, mut extents, .. } = fixture.prepare().await;
        parts.push(v1::PartRef { number, blob: blob.clone() });
        let (hash, md5) = (vec![0; 32], vec![0; 16]);
        let part = Some(v1::Part { number, blob, size: SIZE, hash, md5, ..Default::default() });
        let request = v1::StorePartRequest {
            request_id,
            upload: upload.clone(),
            part,
            extent: extents.pop(),
            job: None,
        };
        fixture.inner.services.store_part(request, None, false).await.unwrap();
    }
    fixture.set(fixture.goal(0, 2), CODE).await.unwrap();
    assert_eq!(fixture.count().await, GoalCount { upload_bytes: 2 * SIZE, ..Default::default() });

    let complete = v1::CompleteUploadRequest {
        request_id: request_id(),
        upload,
        parts: parts.split_off(1),
        etag: format!("{:032}-1", 0),
        ..Default::default()
    };
    fixture.inner.services.complete_upload(complete, None, Writer::Native).await.unwrap();
    assert!(!fixture.is_proven());
    let count = fixture.count().await;
    assert_eq!((count.objects, count.rewrite_bytes), (1, SIZE));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_census_in_ranges_counts_the_same_as_one_without() {
    let mut fixture = GoalFixture::start().await;
    for _ in 0..10 {
        fixture.commit(fixture.prepare().await).await;
    }
    let PartitionLeader { node, partition } = fixture.leader.clone();
    let mut results = Vec::new();
    for ranges in [1, 3] {
        assert_eq!(fixture.census.cuts.len() + 1, ranges);
        node.workers.census.request(partition.id(), *partition.watch_applied().borrow());
        while fixture.census.step(&WorkMeter::default()).await.unwrap() == work::NextStep::More {}
        results.push(fixture.leader.report().unwrap().census.unwrap());
    }
    assert_eq!(results[0].policies[0].metachunks, 10);
    assert_ne!(results[0].began, results[1].began);
    let [whole, merged] = [0, 1].map(|n| model::Census { began: 0, took: 0, ..results[n].clone() });
    assert_eq!(whole, merged);
    drop((node, partition));
    fixture.stop().await;
}
