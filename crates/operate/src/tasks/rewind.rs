//! The report of a rewind. `operator` has the procedure.

use crate::view::{Facts, Table, Value, View};
use diagnosis::words::{format_bytes, format_count};
use model::{ObjectName, VersionId};
use operator::RewindReport;
use std::ops::Range;

/// The end of the gap in a bucket's history for which a rewind to `to` was refused. Any later gap hinders the rewind of
/// one key's changes.
pub fn gap_end(lost_history: &[Range<u64>], to: u64, is_for_key: bool) -> Option<u64> {
    let gap = if is_for_key {
        lost_history.last()
    } else {
        lost_history.iter().find(|period| period.contains(&to))
    };
    gap.map(|period| period.end)
}

/// The counts that are not zero.
pub fn counts(report: &RewindReport) -> Facts {
    let bytes = format!(", {}", format_bytes(report.restored_bytes));
    let mut facts = Facts::default();
    for (label, count, detail) in [
        ("earlier version", report.restored, bytes.as_str()),
        ("delete marker", report.marked, ""),
        ("unchanged", report.unchanged, ""),
        ("skipped", report.skipped, ", written after the rewind began"),
        ("kept", report.kept, ", written by somebody else after the key"),
        ("cannot be rewound", report.failed, ""),
        ("changed in place", report.edited, ": some of the key's changes to old versions stay"),
        ("writer unknown", report.unattributed, ""),
        ("changed meanwhile", report.concurrent, ""),
    ] {
        facts.add(label, (count > 0).then(|| format_count(count, "object") + detail));
    }
    facts
}

/// The irreversible changes, and up to `limit` objects for each count that the report has names for.
pub fn lists(report: &RewindReport, limit: usize) -> View {
    let mut view = View::default();
    if !report.irreversible.is_empty() {
        let mut table = Table::new(&["Irreversible|Change", "Until", "Last object"]);
        for change in &report.irreversible {
            let object = change.last_object.as_ref().map(Value::name);
            table.named_row(
                problem(&change.reason),
                [change.last_date.map(Value::exact_time), object],
            );
        }
        view.section("Irreversible changes").add(table);
    }
    let mut list = |title,
                    headings: [&'static str; 2],
                    total: u64,
                    rows: Vec<(&ObjectName, Value)>| {
        let mut table = Table::new(&headings);
        for (object, remark) in rows.into_iter().take(limit) {
            table.row([Value::name(object), remark]);
        }
        let listed = table.rows.len() as u64;
        view.section(title).add_all((listed > 0).then_some(table));
        if total > listed {
            let all = format_count(total, "object");
            view.add(format!("These are {listed} of {all}. `cairn bucket rewind BUCKET --to TIME` lists up to 1,000."));
        }
    };
    let rows = report.concurrent_objects.iter().map(|it| (&it.object, problem(&it.reason)));
    let headings = ["Changed meanwhile|Object", "Reason"];
    list("Changed during the rewind", headings, report.concurrent, rows.collect());

    let rows = report.failures.iter().map(|it| (&it.object, problem(&it.reason)));
    let headings = ["Cannot be rewound|Object", "Reason"];
    list("Cannot be rewound", headings, report.failed, rows.collect());

    let rows = report.edited_objects.iter().map(|it| {
        let id = s3::version::text(VersionId::Number(it.version));
        (&it.object, problem(&format!("{} (ID {id})", it.version)))
    });
    let headings = ["Changed in place|Object", "Version"];
    list("The key's changes to these old versions stay", headings, report.edited, rows.collect());

    let rows = report.kept_objects.iter().map(|it| (&it.object, Value::name(&it.writer)));
    let headings = ["Kept|Object", "Last writer"];
    list("Kept, because somebody else wrote later", headings, report.kept, rows.collect());
    view
}

/// Reasons may quote names.
fn problem(reason: &str) -> Value {
    Value::name(reason).alert_if(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rewind_of_a_key_names_the_last_gap() {
        let lost = [10..20, 30..40];
        assert_eq!(gap_end(&lost, 15, false), Some(20));
        assert_eq!(gap_end(&lost, 25, false), None);
        assert_eq!(gap_end(&lost, 15, true), Some(40));
    }
}
