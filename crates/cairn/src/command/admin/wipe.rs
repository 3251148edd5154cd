//! `cairn volume wipe`.

use crate::output::Output;
use chunk::OfflineVolume;
use model::{Administrative, Error, ErrorKind, Subject};
use operator::Cluster;
use serde_json::json;
use std::path::Path;

pub async fn run(cluster: &Cluster, path: &Path, output: Output) -> anyhow::Result<()> {
    let location = path.display();
    let rejection = |reason: String| {
        Error::new(
            ErrorKind::Conflict,
            Subject::Volume,
            format!("cannot wipe {location}: {reason}"),
        )
    };
    let volume = match OfflineVolume::lock(path) {
        Ok(Some(volume)) => volume,
        Ok(None) => {
            return Err(Error::not_found(
                Subject::Volume,
                format!("there is no volume at {location}"),
            )
            .into());
        }
        Err(chunk::VolumeOpenError::Locked { .. }) => {
            let reason = "a chunk server has it open; remove it from that server's settings, and \
                 reload the server";
            return Err(rejection(reason.to_owned()).into());
        }
        Err(error) => return Err(error.into()),
    };
    let survey = cluster.count_to_the_end().await?;
    let map_entry =
        survey.map.volumes.iter().find(|map_entry| map_entry.identity == volume.identity.identity);
    let Some(map_entry) = map_entry else {
        let reason = "it is not a volume of this cluster; wipe it with the credentials of its own \
         cluster, or create a new file system if that cluster no longer exists";
        return Err(rejection(reason.to_owned()).into());
    };
    let id = map_entry.id;
    let is_needed = map_entry.administrative != Administrative::Out || survey.load(id).chunks > 0;
    if !is_needed && !survey.can_spare(id) {
        let reason = "it may hold the last chunks of lost objects; keep it in service, or delete the \
         objects that `cairn cluster health --lost` lists";
        return Err(rejection(reason.to_owned()).into());
    }
    if is_needed {
        let reason = format!(
            "the cluster still needs volume {id}; run `cairn volume drain {id}` or \
             `cairn volume rebuild {id}`, then `cairn volume remove {id}`"
        );
        return Err(rejection(reason).into());
    }
    output.note(&format!("erasing volume {id} at {location} ..."));
    tokio::task::spawn_blocking(move || volume.wipe()).await??;
    let message =
        format!("{location} becomes a new volume when its chunk server is reloaded or started");
    Ok(output.show(&json!({ "volume": id, "path": location.to_string() }), |_| message)?)
}
