//! `cairn cluster health` and `cairn cluster lost`, and the verdict that `cairn cluster status` begins with.

use crate::{
    arguments::{ConnectionArgs, HealthArgs},
    command::common::{session, waiting},
    failure::Exit,
    output::{Advised, Output, Render, Table},
};
use client::{Client, Error};
use diagnosis::{Finding, Kind, Note, Objection, Report, State, Step, daemon_findings, domain};
use operate::{tasks::policies, view::View};
use operator::{
    ClientExt, Cluster, Health, LostObject, StopVerdict, Survey, Topic, Verdict,
    health::{Census, collect, complete},
};
use serde::Serialize;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// How long a verdict waits for a leader: it must work in an unhealthy cluster.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(4);

/// How long `cairn cluster status` waits for a new census before it uses the last one.
const VERDICT_CENSUS_WAIT: Duration = Duration::from_secs(2);

/// How long `--may-stop` without a host waits for a cluster that does not respond.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Follows a verdict that was computed without a new census.
const FROM_LAST_CENSUS: &str = "Objects written since the last redundancy scan are not included; `cairn cluster health` starts a new scan.";

/// Explains an empty list of lost objects below a verdict that counts lost data.
const LOST_WITHOUT_OBJECT: &str = "note: the unreadable data may belong to incomplete multipart uploads, which \
    `cairn bucket show BUCKET` counts. If no disk can return, abort them with an S3 client, and upload again";

/// The JSON output of `cairn cluster health`. [`Advised`] adds the advice to it.
#[derive(Serialize)]
struct HealthOutput<'a> {
    #[serde(flatten)]
    health: &'a Health,
    warnings: &'a [Finding],
    state: State,
    /// Every finding, with its next step.
    steps: Vec<Step>,
}

pub async fn run(
    access: &ConnectionArgs,
    args: &HealthArgs,
    output: Output,
) -> anyhow::Result<Exit> {
    let client = match args.wait {
        Some(_) => {
            session::wait_for_credentials(access).await;
            session::open_without_waiting(access)?
        }
        None => session::open(access, output).await?,
    };
    let cluster = client.cluster();
    let passed = match &args.may_stop {
        Some(Some(host)) => may_stop(&cluster, host, args, output).await?,
        Some(None) => {
            let host = crate::config::host_location();
            tokio::select! {
                passed = may_stop(&cluster, &host, args, output) => passed?,
                failure = fail_during_outage(access) => failure?,
            }
        }
        None => check_tolerance(&client, args, output).await?,
    };
    Ok(if passed { Exit::Ok } else { Exit::Failure })
}

/// Fails once the cluster has been unreachable for a while, so that a stop hook does not hold up the shutdown of a whole
/// cluster. Each check connects anew, because an orchestrator may remove the servers' names before it stops them.
async fn fail_during_outage<T>(access: &ConnectionArgs) -> anyhow::Result<T> {
    let mut reached_at = Instant::now();
    loop {
        tokio::time::sleep(OUTAGE_TIMEOUT / 6).await;
        match session::open_without_waiting(access)?.cluster().members().await {
            Ok(_) => reached_at = Instant::now(),
            Err(error) if reached_at.elapsed() >= OUTAGE_TIMEOUT => return Err(error.into()),
            Err(_) => {}
        }
    }
}

async fn check_tolerance(
    client: &Client,
    args: &HealthArgs,
    output: Output,
) -> anyhow::Result<bool> {
    let cluster = &client.cluster();
    let without = match &args.without {
        Some(name) => Some(domain(&*cluster.map().await?, name)?),
        None => None,
    };
    let losses = args.require_tolerance.unwrap_or(0);
    let health_of = |survey: &Survey| match &without {
        Some(domain) => survey.health_for_reads_without(domain),
        None => survey.health(),
    };
    let passes = |health: &Health| match &without {
        Some(domain) => health.tolerates_without(domain, losses),
        None if args.require_full_redundancy && !health.has_full_redundancy() => false,
        None if args.require_tolerance.is_some() => health.tolerates(losses),
        None => health.is_readable(),
    };
    let shortfall = |health: &Health| health.shortfall(without.as_deref(), losses);
    let mut has_started_census = false;
    let is_proof = without.is_some()
        || args.require_tolerance.is_some()
        || args.require_full_redundancy
        || args.lost;
    let request = async || {
        let survey = if is_proof {
            waiting::next_survey(cluster, &mut has_started_census).await?
        } else if has_started_census {
            cluster.survey().await?
        } else {
            cluster.count_without_waking(waiting::CENSUS_TIMEOUT).await?
        };
        has_started_census = true;
        let obstacles = match &without {
            Some(domain) => obstacles_to_reads(cluster, &survey, domain).await?,
            None => Vec::new(),
        };
        Ok((survey, obstacles))
    };
    let pending_reason = |(survey, obstacles): &(Survey, Vec<Note>)| {
        let report = Report::with_findings(survey, daemon_findings(&survey.map, &survey.nodes));
        if report.has_stall() || (report.has_lost_keys() && !args.lost) {
            return Some(report.advice.verdict);
        }
        let health = health_of(survey);
        match health.exact && (args.lost || passes(&health)) {
            true => obstacles.first().map(|note| note.text.clone()),
            false => shortfall(&health).or(Some(report.advice.verdict)),
        }
    };
    let timeout = args.wait.map(|span| span.0).unwrap_or_default();
    let (survey, obstacles) = waiting::poll(timeout, output, request, pending_reason).await?;
    let facts = complete(client, survey).await;
    let report = Report::new(&facts, "");
    let mut health =
        Health { findings: report.health.findings.clone(), ..health_of(&facts.survey) };
    if report.has_lost_keys() {
        health.verdict = report.health.verdict;
    }
    let value = HealthOutput {
        health: &health,
        warnings: &report.warnings,
        state: report.state,
        steps: report.steps(),
    };
    match &without {
        _ if args.lost => drop(print_lost(cluster, &report.advice.verdict, true, output).await?),
        Some(domain) => {
            let mut advised = Advised::new(value, Topic::Without(&health, domain));
            if passes(&report.health) && !obstacles.is_empty() {
                advised.advice.verdict =
                    format!("Without {domain}, the other hosts could not reach all objects.");
                advised.advice.notes.extend(obstacles.iter().cloned());
            }
            output.show(&advised, Advised::text)?
        }
        None => {
            let advised = Advised { advice: report.advice.clone(), value };
            let mut view = View::of(report.advice.verdict.as_str());
            let table = policies::redundancy_table(report.rows());
            view.section("").add_all((!table.rows.is_empty()).then_some(table));
            view.section("").add(report.advice.notes.clone());
            output.show(&advised, |_| view.render())?
        }
    }
    let has_unchecked_disks = !report.health.counted
        && report.warnings.iter().any(|warning| warning.kind() == Kind::DisksAsleep);
    if is_proof && has_unchecked_disks {
        output.note("disks that slept are still being checked: --wait waits for them");
        return Ok(false);
    }
    if report.has_stall() {
        output.note(
            "a part of the store is stalled: see `cairn cluster status`; --wait waits for it",
        );
        return Ok(false);
    }
    if let Some(reason) = shortfall(&health) {
        output.note(&format!("the check fails: {reason}"));
    }
    Ok(passes(&health) && obstacles.is_empty())
}

/// Whether a host may stop, and the warnings about links that the verdict rests on.
async fn stop_verdict(
    cluster: &Cluster,
    survey: &Survey,
    host: &str,
) -> Result<(StopVerdict, Vec<Finding>), Error> {
    let responding = Vec::from_iter(survey.nodes.iter().map(|status| status.id));
    let links = cluster.probe_links(&survey.map, &responding).await?;
    let sets = match cluster.sets_if_several().await {
        // Without the sets, the verdict only objects more often.
        Err(Error::Denied(_)) => model::SetsReport::default(),
        sets => sets?,
    };
    Ok((survey.may_stop_with_sets(host, &links, &sets), links))
}

/// Why reads could fail without a domain. They need the metadata and the network too, but no write quorum.
async fn obstacles_to_reads(
    cluster: &Cluster,
    survey: &Survey,
    domain: &str,
) -> Result<Vec<Note>, Error> {
    let (mut verdict, links) = stop_verdict(cluster, survey, domain).await?;
    verdict.objections.retain(|objection| !matches!(objection, Objection::Quorum { .. }));
    Ok(survey.stop_advice_with(&verdict, &links).notes)
}

async fn may_stop(
    cluster: &Cluster,
    host: &str,
    args: &HealthArgs,
    output: Output,
) -> anyhow::Result<bool> {
    let mut has_started_census = false;
    let request = async || {
        let survey = waiting::next_survey(cluster, &mut has_started_census).await?;
        let host = Cluster::host_named(&survey, host)?;
        let (verdict, links) = stop_verdict(cluster, &survey, &host).await?;
        Ok(Advised { advice: survey.stop_advice_with(&verdict, &links), value: verdict })
    };
    let pending_reason =
        |advised: &Advised<StopVerdict>| advised.advice.notes.first().map(|note| note.text.clone());
    let timeout = args.wait.map(|span| span.0).unwrap_or_default();
    let advised = waiting::poll(timeout, output, request, pending_reason).await?;
    output.show(&advised, Advised::text)?;
    Ok(advised.value.objections.is_empty())
}

/// `cairn cluster lost`: the output of `cairn cluster health --lost`, with an exit code that ignores the verdict.
pub async fn lost(client: &Client, output: Output) -> anyhow::Result<()> {
    let cluster = &client.cluster();
    // Without a survey, the cluster still lists the objects that its repairs found unreadable.
    let survey = waiting::poll_survey(cluster, None, output, |_| None).await;
    // The list of an outdated census can contain objects whose volumes have returned.
    let with_census =
        survey.as_ref().is_ok_and(|survey| matches!(survey.health().verdict, Verdict::Lost { .. }));
    let verdict = match survey {
        Ok(survey) => Report::new(&complete(client, survey).await, "").advice.verdict,
        Err(error) => unknown_verdict(&error),
    };
    let objects = print_lost(cluster, &verdict, with_census, output).await?;
    if !objects.is_empty() {
        note_mirrors(client, &objects, output).await;
    } else if with_census {
        output.note(LOST_WITHOUT_OBJECT);
    }
    Ok(())
}

/// Names the buckets whose lost objects another site may have.
async fn note_mirrors(client: &Client, objects: &[LostObject], output: Output) {
    let Ok(all) = client.list_replications(None).await else { return };
    let mirrors = all.sources.iter().filter(|it| it.mode == Some(model::ReplicationMode::Mirror));
    let sources = mirrors.map(|it| {
        (&it.account, &it.container, "its mirror, if that has their last change and can read them")
    });
    let replicas = all
        .replicas
        .iter()
        .map(|it| (&it.account, &it.container, "its source, if that can read them"));
    for (account, bucket, site) in sources.chain(replicas) {
        let mut count = 0;
        for lost in objects.iter().filter(|it| it.account == *account && it.container == *bucket) {
            let is_replica =
                all.replicas.iter().any(|it| it.account == *account && it.container == *bucket);
            if can_be_healed(client, lost, is_replica).await {
                count += 1;
                continue;
            }
            let remedy = match is_replica {
                true => format!(
                    "`cairn replication verify {bucket} -a {account} --read-data` at its source \
                     sends it again, unless it has a compliance lock"
                ),
                false => {
                    "its lock admits no unchecked bytes, so download it from its mirror".to_owned()
                }
            };
            output.note(&crate::output::printable(&format!(
                "note: version {} of {account}/{bucket}/{} is not healed, because it was appended to \
                 or truncated, and the mirror has recorded no hash of it: {remedy}",
                lost.version, lost.object
            )));
        }
        if count > 0 {
            let versions = crate::output::words::format_count(count, "version");
            output.note(&crate::output::printable(&format!(
                "note: {versions} of {account}/{bucket} can come back from {site}; do not delete them. \
                 A running mirror heals them within five minutes, and an import at its next run"
            )));
        }
    }
}

/// Whether a version takes another site's bytes. Without a hash to check them, only an unlocked one at the source does.
async fn can_be_healed(client: &Client, lost: &LostObject, is_replica: bool) -> bool {
    let show = client.show_object(&lost.account, &lost.container, &lost.object);
    let Ok(object) = show.version(lost.version).await else { return true };
    let entry = object.entry;
    let now = crate::identity::now_micros(client) / 1_000_000;
    let is_locked = entry.lock.hold || entry.lock.retention.is_some_and(|it| it.until > now);
    if entry.hash.is_some() || entry.parts.is_some() || !(is_replica || is_locked) {
        return true;
    }
    let at = model::VersionPosition { name: entry.name, version: entry.version };
    client.replication(&lost.account, &lost.container).has_mirror_hash(&at).await.unwrap_or(true)
}

/// Lists the objects that the census or a repair found unreadable. The census finds them as soon as volumes are down;
/// a repair also finds chunks whose loss the metadata does not record. Also lists the objects whose key is lost,
/// but returns only those that lack chunks.
async fn print_lost(
    cluster: &Cluster,
    verdict: &str,
    with_census: bool,
    output: Output,
) -> anyhow::Result<Vec<LostObject>> {
    let mut objects = BTreeSet::from_iter(cluster.lost_objects().await?);
    if with_census {
        objects.extend(cluster.unreadable_objects().await?);
    }
    let lacking_chunks = Vec::from_iter(objects.iter().cloned());
    objects.extend(cluster.objects_without_key().await?);
    let mut remedy = String::new();
    if !objects.is_empty() && !output.json {
        remedy = lost_remedy(cluster).await;
    }
    let text = |objects: &[LostObject]| {
        if objects.is_empty() {
            return format!("{verdict}\n\nNo object is known to be unreadable.\n");
        }
        let mut table = Table::new(&["ACCOUNT", "BUCKET", "OBJECT", "VERSION"]);
        for LostObject { account, container, object, version } in objects {
            let names = [account.to_string(), container.to_string(), object.to_string()];
            table.row(names.into_iter().chain([version.to_string()]));
        }
        format!("{verdict}\n\n{}\n{remedy}\n", table.render())
    };
    output.list(&Vec::from_iter(objects), text)?;
    Ok(lacking_chunks)
}

/// How to get rid of the listed versions. Without its number, a deletion would hit the current version.
async fn lost_remedy(cluster: &Cluster) -> String {
    let recovery = tokio::time::timeout(VERDICT_TIMEOUT, cluster.recovery()).await;
    if matches!(recovery, Ok(Ok(Some(report))) if report.finished.is_none()) {
        return "Once every disk is searched, `cairn recovery drop-lost` drops the versions whose data is \
                gone. Delete none by hand: without --version, that would hit the current version."
            .to_owned();
    }
    "If no volume, no key and no other site can bring a version back, `cairn object delete BUCKET OBJECT \
     --account ACCOUNT --version VERSION` removes it."
        .to_owned()
}

/// The verdict and the state for `cairn cluster status`. It starts a new census only in a small cluster, where that is
/// cheap.
pub async fn quick_verdict(client: &Client, options: &str) -> (String, Option<State>) {
    let collected = async {
        client.until(Instant::now() + VERDICT_TIMEOUT).cluster().map().await?;
        collect(client, Census::NewIfCheap(VERDICT_CENSUS_WAIT)).await
    };
    let collected = match collected.await {
        Ok(collected) => collected,
        Err(error) => return (unknown_verdict(&error), None),
    };
    let report = Report::new(&collected.facts, options);
    let is_current = collected.has_new_census && report.health.counted;
    // No scan can finish during an outage.
    let has_outage = report.problems.iter().any(|it| it.kind() == Kind::SetWithoutMajority);
    if is_current || has_outage {
        return (report.advice.verdict, Some(report.state));
    }
    (format!("{} {FROM_LAST_CENSUS}", report.advice.verdict), Some(report.state))
}

fn unknown_verdict(error: &Error) -> String {
    format!("It is not known whether all objects are readable: {error}")
}
