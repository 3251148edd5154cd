//! The balance of leaders.

use super::steps::{Leaders, check_objects, keep_one_copy, leaders, put, wait_for};
use simulation::script::Setup;

#[test]
fn three_new_nodes_share_the_leadership_of_the_partitions() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        config.partitions = 5;
    }
    Setup { metas: 3, volumes: &[1], configure }.play(|cluster| async move {
        let mut written = 0;
        let write_and_look = async || {
            put(&cluster.client, written..written + 1).await;
            written += 1;
            leaders(&cluster).await
        };
        let is_balanced = |leaders: &Leaders| {
            let led_by = |node: &String| leaders.values().filter(|other| *other == node).count();
            leaders.len() == 6 && leaders.values().all(|node| led_by(node) <= 3)
        };
        wait_for("at most 3 of 6 groups on each node", write_and_look, is_balanced).await;
        put(&cluster.client, written..written + 1).await;
        check_objects(&cluster.client, 0..written + 1).await;
    });
}
