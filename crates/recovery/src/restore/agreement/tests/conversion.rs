//! The restore of a backup from below the lowest feature level that serves.

use super::{
    history::{DIRECTORY, PARTITIONS, Stores, partition_of},
    restored_node,
};
use crate::restore::agreement::StateEditor;
use meta::conversion::UNRECORDED_DECLARATION_MARKS;
use model::{AccountName, PartitionId, Properties, SYSTEM_ACCOUNT, level};
use state::{Command, read};

const YEAR: u64 = 365 * 86_400_000_000;

/// The last level at which a deleted account left no record, and a start none of its declarations.
const OLD_LEVEL: u32 = 12;

#[test]
fn an_old_backup_is_converted_at_the_present_time() {
    let mut old = Stores::at_level(OLD_LEVEL);
    let account: AccountName = "grantor".parse().unwrap();
    let acl = ("swift:x-account-access-control".to_owned(), r#"{"admin":["gone:a"]}"#.to_owned());
    let home = partition_of(account.slot());
    old.run(home, Command::CreateAccount { account, properties: Properties::from([acl]) }).unwrap();

    let times = old.stores.keys().map(|id| (*id, old.now)).collect();
    let now = old.now + YEAR;
    let mut editor = StateEditor::new(old.stores.clone(), now).unwrap();
    editor.begin_generation(&restored_node(), &times).unwrap();

    assert!(read::are_grants_suspended(&*old.view(DIRECTORY), &"gone".parse().unwrap()).unwrap());
    let system: AccountName = SYSTEM_ACCOUNT.parse().unwrap();
    let record = read::show_account(&*old.view(partition_of(system.slot())), &system).unwrap();
    for (key, value) in UNRECORDED_DECLARATION_MARKS {
        assert_eq!(record.properties[key], value);
    }
    for id in (0..=PARTITIONS).map(PartitionId) {
        let status = read::status(&*old.view(id)).unwrap();
        assert_eq!(status.feature_level, level::HIGHEST);
        assert_eq!(status.log_time.as_micros(), now, "partition {id}");
        let recovery = read::recovery(&*old.view(id)).unwrap().unwrap();
        assert_eq!(recovery.backup, old.now, "partition {id}");
    }
}
