//! 40. A list of jobs and a backup cover all partitions, or fail.
//!
//! The list of due jobs is the exception: it leaves out a silent set, so that the other sets' jobs continue. A restore
//! has the acknowledged writes of each partition.

use model::{ContainerName, Job};

/// Checks that a list has a job of each container.
pub fn check_jobs(list: &str, jobs: &[Job], containers: &[ContainerName]) -> Option<String> {
    containers.iter().find_map(|container| {
        let count = jobs.iter().filter(|job| job.container == *container).count();
        (count != 1).then(|| format!("the list of {list} has the job of {container} {count} times"))
    })
}
