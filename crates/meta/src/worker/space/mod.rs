//! Where the space went: the sizes of buckets (`usage`, `gauges`), the sum that leads from those to the disks
//! (`measure`, `files`), and the samples for the forecast (`history`). Nothing here proposes a command.

mod files;
pub(super) mod gauges;
pub(super) mod history;
pub(super) mod measure;
mod reads;
mod usage;
