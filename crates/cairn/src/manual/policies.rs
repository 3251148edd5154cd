//! The table of built-in policies in `policies.md`.

use super::{check_page, table_header, table_row};
use model::Policy;

#[test]
fn the_page_of_policies_is_current() {
    let mut table = table_header(&[
        "Policy",
        "Method",
        "Chunks",
        "Overhead",
        "Losses survived",
        "Write quorum",
    ]);
    for Policy { name, method, .. } in Policy::built_in() {
        table += &table_row(&[
            &format!("`{name}`"),
            &format!("`{method}`"),
            &method.width().to_string(),
            &format!("{}%", 100 * method.parity() / method.data()),
            &method.parity().to_string(),
            &method.quorum().to_string(),
        ]);
    }
    check_page("policies.md", &table);
}
