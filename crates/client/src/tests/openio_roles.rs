//! Checks the table of roles in `OPENIO.md` against the servers' access rules.

use model::Role;

const OPENIO_MD: &str = include_str!("../../OPENIO.md");

#[test]
fn each_call_is_listed_under_its_minimum_role() {
    let mut checked = 0;
    for role in Role::ALL {
        let row = OPENIO_MD.lines().find(|line| line.starts_with(&format!("| `{role}` |")));
        for call in row.unwrap_or_default().split('`').skip(3).step_by(2) {
            let method: String = call.split('_').map(capitalized).collect();
            // Some library calls are composed of RPCs with other names.
            let path = format!("/cairn.v1.Metadata/{method}");
            if let Some(right) = proto::Rpc::of(&path).map(|rpc| rpc.right) {
                assert_eq!(role.reach(), right, "{call}");
                checked += 1;
            }
        }
    }
    assert!(checked > 20, "too few calls were found in the table: {checked}");
}

fn capitalized(word: &str) -> String {
    let (first, rest) = word.split_at(1);
    first.to_uppercase() + rest
}
