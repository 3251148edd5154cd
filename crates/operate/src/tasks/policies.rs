//! The storage policies, and the redundancy of their objects.

use crate::view::{Table, Value};
use diagnosis::{
    PolicyRow,
    words::{format_bytes, format_method, former_code},
};
use model::{BLOCK_BYTES, ClusterMap, Goals, Policy};

pub fn table(map: &ClusterMap, goals: &Goals) -> Table {
    let mut table =
        Table::new(&["Policy", "Method|", "|Encoding", ">Chunk|", "Small objects", "Note"]);
    for policy in &map.policies {
        let name = Value::name(&policy.name);
        let is_default = policy.name == map.default_policy;
        let mut notes = Vec::from_iter(is_default.then(|| "default".to_owned()));
        let successor = goals.resolve(&policy.name);
        if *successor != policy.name {
            notes.push(format!("replaced by {successor}"));
            table.named_row(name, ["", "", "", "", &notes.join("; ")]);
            continue;
        }
        notes.extend(placement_notes(map, goals, policy));
        let small = policy.small.as_ref();
        let small = small.map(|it| format!("up to {}: {}", format_bytes(it.bytes), it.policy));
        let cells = [
            policy.method.to_string(),
            format_method(policy.method) + &former_code(&policy.name, policy.method),
            format_bytes(u64::from(policy.chunk_blocks) * BLOCK_BYTES),
            small.unwrap_or_default(),
            notes.join("; "),
        ];
        table.named_row(name, cells);
    }
    table
}

fn placement_notes(map: &ClusterMap, goals: &Goals, policy: &Policy) -> Vec<String> {
    let class = map.classes.get(&policy.name);
    let mut notes = Vec::from_iter(class.map(|class| format!("class {class}")));
    notes.extend(goals.covering(&policy.name).map(|goal| format!("goal: {}", goal.failures)));
    let width = policy.method.width();
    let volume_count = map.pool(class).iter().filter(|volume| volume.exists()).count();
    if width > volume_count {
        notes.push(format!("needs {width} volumes, has {volume_count}"));
    }
    notes
}

/// The failures that the objects of each policy survive.
pub fn redundancy_table(rows: Vec<PolicyRow>) -> Table {
    let mut table =
        Table::new(&["Policy", "Encoding", "Redundancy", "Volume failures", "Host failures"]);
    for row in rows {
        table.row([
            Value::name(row.policy),
            row.encoding.into(),
            Value::from(row.redundancy).alert_if(row.is_degraded),
            row.volume_failures.into(),
            row.host_failures.into(),
        ]);
    }
    table
}
