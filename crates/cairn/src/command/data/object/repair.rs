//! `cairn object repair`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::ObjectArgs,
    output::{printable, words},
};
use anyhow::Context;
use client::admin::{ChunkCheck, Repaired};
use model::Version;
use serde::Serialize;
use std::time::Duration;

#[derive(Serialize)]
struct RepairView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    #[serde(flatten)]
    repaired: Repaired,
    /// Whether the object is intact: every chunk is on its disk and verified, and any objects that hold this object's
    /// data exist.
    whole: bool,
}

pub async fn run(context: &ObjectContext, args: &ObjectArgs, wait: Duration) -> anyhow::Result<()> {
    let (container, object) = parse_names(args)?;
    let mut repair = context.client.repair_object(&context.account, &container, &object).wait(wait);
    if let Some(version) = args.version {
        repair = repair.version(Version(version));
    }
    let repaired = repair.await?;
    let probe_result = context.probe(args).await?;
    let is_readable = probe_result.as_ref().is_none_or(|(_, probe_result)| probe_result.is_ok());
    let view = RepairView {
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        whole: repaired.is_whole() && is_readable,
        repaired,
    };
    context.output.show(&view, |view| text(&view.repaired))?;
    if let Some((kind, probe_result)) = probe_result {
        let object = printable(object.as_str());
        probe_result.with_context(|| format!("{object} is a {kind} that cannot be read"))?;
        context.output.note(&format!(
            "note: {object} is a {kind}: the objects that hold its data were not verified. \
             Repair those too"
        ));
    }
    // Without a wait, queued repairs are a success, unless they cannot run or some chunks were not checked.
    let is_queued = wait.is_zero() && repaired.stuck == 0 && repaired.before.unknown == 0;
    if !view.whole && !is_queued {
        anyhow::ensure!(
            repaired.stuck == 0,
            "{} of {object} cannot be repaired: either too few chunks remain, and `cairn \
             cluster lost` lists the object; or no volume can accept another chunk, and you \
             need to add one",
            words::format_count(repaired.stuck, "metachunk")
        );
        anyhow::bail!(
            "some chunks of {object} are still missing, damaged or unreachable; see `cairn cluster status`"
        );
    }
    Ok(())
}

fn text(repaired: &Repaired) -> String {
    let counts = |check: &ChunkCheck| {
        let ChunkCheck { whole, lost, unknown } = check;
        let mut text = format!("{whole} intact, {lost} missing or damaged");
        if *unknown > 0 {
            text.push_str(&format!(", {unknown} could not be checked"));
        }
        text
    };
    let mut text = format!("chunks  {}\n", counts(&repaired.before));
    if let Some(after) = &repaired.after {
        text.push_str(&format!("now     {}\n", counts(after)));
    }
    if repaired.waiting > 0 {
        let waiting = words::format_count(repaired.waiting, "metachunk");
        text.push_str(&format!("{waiting} queued for repair\n"));
    }
    text
}
