//! The commands of feature level 12 for quotas and access keys.

use crate::{Command, PutAccessKey, WithinQuota, tests::level};
use model::{Quota, Rules, Sealed, Usage};

pub(super) fn commands() -> Vec<Command> {
    let command = super::partition_at(level::QUOTAS).build_store(Rules::S3, 5).into();
    let (quota, elsewhere) =
        (Quota(Usage { bytes: 1000, objects: 10 }), Usage { bytes: 7, objects: 2 });
    let (id, user) = ("KEY".parse().unwrap(), "a:u".parse().unwrap());
    let own = PutAccessKey::Own { id, user, secret: Sealed(vec![1, 2]), policy: Some("{}".into()) };
    vec![
        Command::WithinQuota(Box::new(WithinQuota { quota, elsewhere, command })),
        Command::PutAccessKey(own),
        Command::PutAccessKey(PutAccessKey::Secret {
            id: "KEY".parse().unwrap(),
            user: "a:u".parse().unwrap(),
            secret: Sealed(vec![3, 4]),
        }),
    ]
}
