//! 10. An object has at most one null revision, and a request for `null` finds it.
//!
//! Checked after every log entry that changes a container.

use crate::heads::Heads;
use model::{Lookup, VersionId, Which};
use state::read;
use store::Read;

/// The fault in a container's heads, if there is one.
pub fn check(view: &dyn Read, heads: &Heads) -> Option<String> {
    heads.objects().find_map(|revisions| {
        let name = &revisions[0].name;
        let nulls = revisions.iter().filter(|it| !matches!(it.id, Some(VersionId::Number(_))));
        let nulls: Vec<_> = nulls.map(|revision| revision.version).collect();
        let lookup = Lookup { which: Which::Null, ..Lookup::default() };
        let found = read::show_object(view, &heads.container.id, name, lookup);
        let found = found.ok().map(|object| object.entry.version);
        (nulls != found.as_slice())
            .then(|| format!("{name} has the null revisions {nulls:?}, and `null` finds {found:?}"))
    })
}
