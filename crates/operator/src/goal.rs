//! Plans and sets redundancy goals.

use crate::{cluster::Cluster, survey::CENSUS_TIMEOUT};
use boxed::boxed;
use client::Error;
use diagnosis::{GoalPlan, GoalRequest};
use model::{Goal, Policy};
use proto::v1;

/// How often a plan is made again because the cluster map has changed.
const MAX_RENEWALS: usize = 5;

impl Cluster {
    /// Runs a census (redundancy scan), chooses the code for a redundancy goal, and predicts the effect of setting the
    /// goal. Changes nothing.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the goal is impossible. The message names what is missing, and the nearest possible goal.
    #[boxed]
    pub async fn plan_goal(&self, request: &GoalRequest) -> Result<GoalPlan, Error> {
        Ok(self.count(CENSUS_TIMEOUT).await?.goal_plan(request).map_err(model::Error::from)?)
    }

    /// Sets a goal as planned. New objects follow it at once, and stored objects are re-encoded in the background.
    /// [`Survey::goal_statuses`](crate::Survey::goal_statuses) shows the progress.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the cluster has changed so much that a new plan would differ.
    #[boxed]
    pub async fn set_goal(&self, plan: &GoalPlan) -> Result<(), Error> {
        let mut plan = plan.clone();
        for _ in 0..MAX_RENEWALS {
            let conflict = match self.propose_goal(&plan).await {
                Err(conflict @ Error::Conflict(_)) => conflict,
                outcome => return outcome,
            };
            // Every change of a volume outdates a plan, and an operator takes a while to answer.
            let renewed = plan.renewed(&self.count(CENSUS_TIMEOUT).await?);
            plan = renewed.filter(|new| new.epoch != plan.epoch).ok_or(conflict)?;
        }
        self.propose_goal(&plan).await
    }

    async fn propose_goal(&self, plan: &GoalPlan) -> Result<(), Error> {
        let GoalPlan { policy, failures, replaces, epoch, method, chunk_blocks, .. } = plan.clone();
        let request = v1::SetGoalRequest {
            request_id: self.metadata.request_id(),
            policy: Some(Policy { name: policy.clone(), method, chunk_blocks, small: None }.into()),
            goal: Some(Goal { policy, failures, replaces, epoch }.into()),
            class: plan.class.as_ref().map(ToString::to_string),
            make_default: plan.make_default,
        };
        self.metadata.set_goal(request).await
    }

    /// Sets the least parity that new data may have; 0 allows every policy. Stored objects keep their code.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the default policy has less parity.
    #[boxed]
    pub async fn set_min_parity(&self, parity: u8) -> Result<(), Error> {
        let request_id = self.metadata.request_id();
        let request = v1::SetMinParityRequest { request_id, parity: parity.into() };
        self.metadata.set_min_parity(request).await
    }

    /// Turns the compression of new data on or off. Stored data stays as it is.
    #[boxed]
    pub async fn set_compression(&self, on: bool) -> Result<(), Error> {
        let request_id = self.metadata.request_id();
        self.metadata.set_compression(v1::SetCompressionRequest { request_id, on }).await
    }
}
