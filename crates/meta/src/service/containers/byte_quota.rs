//! A bucket's quota of bytes may be stored twice: in its record, and in the property that Swift's header sets. A change
//! of one changes the other too, if the bucket has it.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::objects::archive::Writer,
};
use model::Quota;
use state::{UpdateContainer, read};

const PROPERTY: &str = Quota::CONTAINER_PROPERTIES[0];

/// Extends a change of the quota to both places. A request that names both is left as it is.
pub(super) async fn change_both(
    partition: &Partition,
    update: &mut UpdateContainer,
    writer: Writer,
) -> Result<(), RequestError> {
    let changes = &mut update.properties;
    let new_property = changes.set.get(PROPERTY).and_then(|value| value.parse::<u64>().ok());
    let names_property = new_property.is_some() || changes.remove.iter().any(|key| key == PROPERTY);
    // A gateway's caller may be an owner by an ACL, who may change only the property. For an admin, it names both.
    if names_property == update.quota.is_some() || (names_property && writer == Writer::Gateway) {
        return Ok(());
    }
    let (view, id) = (partition.linearizable_view().await?, &update.container);
    // If the container is missing, the command reports that.
    let Ok(container) = read::show_container(&*view, id) else { return Ok(()) };
    // The properties of a mirror's replica are its source's, and its record has the quota of this site.
    if read::container_role(&*view, id)?.replica && read::is_in_account_mirror(&*view, id)? {
        return Ok(());
    }
    match update.quota {
        None => update.quota = container.quota.map(|_| new_property),
        Some(_) if !container.properties.contains_key(PROPERTY) => {}
        Some(Some(bytes)) => drop(changes.set.insert(PROPERTY.to_owned(), bytes.to_string())),
        Some(None) => changes.remove.push(PROPERTY.to_owned()),
    }
    Ok(())
}
