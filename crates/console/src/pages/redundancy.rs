//! The redundancy goals, and the plan for a new goal of the default policy.

use crate::{
    failure::{ConsoleError, Result},
    format::sentence,
    markup::{Markup, prose},
    navigation::Section,
    pages::components::show_change,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{ErrorKind, admin::Failures};
use diagnosis::{GoalRefusal, GoalRemedy};
use operate::view::Facts;
use operator::{Advice, GoalPlan, GoalRequest};
use std::time::Duration;

/// How long setting a goal waits for a new census.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Template)]
#[template(path = "redundancy.html")]
struct RedundancyPage {
    /// Each goal, with its progress in thousandths.
    goals: Vec<(GoalText, Option<u32>)>,
    /// The values of the form.
    failures: Failures,
    force: bool,
    shares_disks: bool,
    is_recommended: bool,
    /// The plan for these values, with its epoch.
    plan: Option<(GoalText, u64)>,
    /// Why there is no recommended plan.
    refusal: Option<Markup>,
}

struct GoalText {
    verdict: Markup,
    facts: Markup,
}

impl From<Advice> for GoalText {
    fn from(Advice { verdict, notes }: Advice) -> Self {
        let mut facts = Facts::default();
        for note in notes {
            let step = note.step.map(|step| format!(". {}", sentence(&step)));
            facts.add_text(note.label, &(note.text + &step.unwrap_or_default()));
        }
        Self { verdict: prose(&verdict), facts: facts.markup() }
    }
}

/// Words the refusal of a goal for the form, and assigns it to the field that would make the goal possible.
fn at_field(GoalRefusal { mut error, remedy }: GoalRefusal, goal: &GoalRequest) -> ConsoleError {
    let (field, advice) = match remedy {
        Some(GoalRemedy::Nearest { failures: Failures { hosts, disks }, force, .. }) => {
            let has_fewer_hosts = goal.failures.is_some_and(|asked| hosts < asked.hosts);
            let force = if force { r#", with "Count volumes as disks""# } else { "" };
            (
                if has_fewer_hosts { "hosts" } else { "disks" },
                format!(
                    r#". Possible now: "Lost hosts" {hosts} and "Further lost disks" {disks}{force}"#
                ),
            )
        }
        Some(GoalRemedy::Force) => ("force", r#", or tick "Count volumes as disks""#.into()),
        Some(GoalRemedy::MoreDiskFailures) => {
            ("disks", r#", or raise "Further lost disks""#.into())
        }
        None => ("disks", String::new()),
    };
    error.message += &advice;
    ConsoleError::from(error).at(field)
}

fn requested_goal(request: &UserRequest) -> Result<GoalRequest> {
    let mut goal = GoalRequest::default();
    if let Some(hosts) = request.optional("hosts")? {
        goal.failures = Some(Failures { hosts, disks: request.required("disks")? });
    }
    goal.force = request.query.has("force");
    Ok(goal)
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let (snapshot, goal) = (request.cluster_snapshot().await?, requested_goal(request)?);
    let (statuses, plan) = (snapshot.survey.goal_statuses(), snapshot.survey.goal_plan(&goal));
    let planned = plan.as_ref().ok().map(|plan| plan.failures);
    let present = statuses.first().map(|status| status.failures);
    // Once there is a goal, the page shows a plan only on request.
    let plan = (goal.failures.is_some() || statuses.is_empty()).then_some(plan);
    let render = |plan: GoalPlan| (plan.advice().into(), plan.epoch);
    let mut refusal = plan.clone().and_then(|plan| plan.err()).map(|it| at_field(it, &goal));
    let page = RedundancyPage {
        goals: statuses.iter().map(|status| (status.advice().into(), status.permille())).collect(),
        failures: goal.failures.or(planned).or(present).unwrap_or(Failures { hosts: 0, disks: 2 }),
        force: goal.force,
        shares_disks: snapshot.safety.shared_disk().is_some(),
        is_recommended: goal.failures.is_none(),
        refusal: refusal
            .take_if(|_| goal.failures.is_none())
            .map(|refusal| prose(&sentence(&refusal.text))),
        plan: plan.and_then(|plan| plan.ok()).map(render),
    };
    let reply = reply::page(Section::Redundancy, "Redundancy", &page)?;
    Ok(match refusal {
        Some(refusal) => reply.with_refusal(refusal),
        None => reply,
    })
}

/// Sets the goal, unless the cluster has changed since the operator saw the plan.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let cluster = request.cluster();
    let (goal, survey) = (requested_goal(request)?, cluster.count(CENSUS_TIMEOUT).await?);
    let plan = survey.goal_plan(&goal).map_err(|refusal| at_field(refusal, &goal))?;
    if plan.epoch != request.required::<u64>("epoch")? {
        request.state.health_cache.invalidate().await;
        let message = "the cluster has changed since this plan was made: show the plan again";
        return Err(ConsoleError::new(ErrorKind::Conflict, message));
    }
    cluster.set_goal(&plan).await?;
    show_change(request, "redundancy").await
}
