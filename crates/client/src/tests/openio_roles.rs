//! The page for users of OpenIO says what the servers do.

use model::Role;

const PAGE: &str = include_str!("../../OPENIO.md");

#[test]
fn each_call_stands_with_the_least_role_that_may_make_it() {
    let mut checked = 0;
    for role in Role::ALL {
        let row = PAGE.lines().find(|line| line.starts_with(&format!("| `{role}` |")));
        for call in row.unwrap_or_default().split('`').skip(3).step_by(2) {
            let method: String = call.split('_').map(capitalized).collect();
            // Some calls are made of others, whose names differ.
            let path = format!("/cairn.v1.Metadata/{method}");
            if let Some(right) = proto::right_of(&path) {
                assert_eq!(role.reach(), right, "{call}");
                checked += 1;
            }
        }
    }
    assert!(checked > 20, "the table is found: {checked}");
}

fn capitalized(word: &str) -> String {
    let (first, rest) = word.split_at(1);
    first.to_uppercase() + rest
}
