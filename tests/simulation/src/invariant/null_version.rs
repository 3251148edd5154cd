//! 10. An object has at most one null revision (version or delete marker), and a request for the version id `null`
//!     finds it.
//!
//! Checked after every log entry that changes a container.

use crate::version_records::ContainerRecords;
use kvstore::Read;
use model::{Lookup, VersionId, Which};
use state::read;

/// Checks a container's version records.
pub fn check(view: &dyn Read, records: &ContainerRecords) -> Option<String> {
    records.objects().find_map(|revisions| {
        let name = &revisions[0].name;
        let nulls =
            revisions.iter().filter(|revision| !matches!(revision.id, Some(VersionId::Number(_))));
        let nulls: Vec<_> = nulls.map(|revision| revision.version).collect();
        let lookup = Lookup { which: Which::Null, ..Lookup::default() };
        let resolved = read::show_object(view, &records.container.id, name, lookup);
        let resolved = resolved.ok().map(|object| object.entry.version);
        (nulls != resolved.as_slice()).then(|| {
            format!("{name} has the null revisions {nulls:?}, and `null` finds {resolved:?}")
        })
    })
}
