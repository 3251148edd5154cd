//! `cairn volume wipe`.

use crate::output::Output;
use chunk::Unserved;
use client::Cluster;
use model::{Administrative, Error, ErrorKind, Subject};
use serde_json::json;
use std::path::Path;

pub async fn run(cluster: &Cluster, path: &Path, output: Output) -> anyhow::Result<()> {
    let place = path.display();
    let refused = |why: String| {
        Error::new(ErrorKind::Conflict, Subject::Volume, format!("{place} is not wiped: {why}"))
    };
    let volume = match Unserved::lock(path) {
        Ok(Some(volume)) => volume,
        Ok(None) => {
            return Err(Error::not_found(
                Subject::Volume,
                format!("there is no volume at {place}"),
            )
            .into());
        }
        Err(chunk::OpenError::Locked { .. }) => {
            let why =
                "a chunk server has it open; take it out of that server's settings, and reload it";
            return Err(refused(why.to_owned()).into());
        }
        Err(error) => return Err(error.into()),
    };
    let survey = cluster.count_to_the_end().await?;
    let known = survey.map.volumes.iter().find(|it| it.identity == volume.identity.identity);
    let Some(known) = known else {
        let why = "it is no volume of this cluster; wipe it with the credentials of its own, or make a \
                   new file system if that cluster is gone";
        return Err(refused(why.to_owned()).into());
    };
    let id = known.id;
    let is_needed = known.administrative != Administrative::Out || survey.load(id).chunks > 0;
    if !is_needed && !survey.can_spare(id) {
        let why = "it may have the last chunks of lost objects; let it serve, or delete those that \
`cairn cluster health --lost` lists";
        return Err(refused(why.to_owned()).into());
    }
    if is_needed {
        let why = format!(
            "the cluster still needs volume {id}; run `cairn volume drain {id}` or \
             `cairn volume rebuild {id}`, then `cairn volume remove {id}`"
        );
        return Err(refused(why).into());
    }
    output.note(&format!("erasing volume {id} at {place} ..."));
    tokio::task::spawn_blocking(move || volume.wipe()).await??;
    let done = format!("{place} becomes a new volume when its chunk server is reloaded or started");
    Ok(output.show(&json!({ "volume": id, "path": place.to_string() }), |_| done)?)
}
