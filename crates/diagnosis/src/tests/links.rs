//! Reports of faulty links.

use super::{map, nodes};
use crate::{FaultyLink, Finding, LinkFault, Survey, link_warnings};
use model::{ClusterMap, NodeId, VolumeId};
use std::sync::Arc;

fn address(host: u32) -> String {
    format!("10.0.1.{host}:6000")
}

/// Three servers, each with a metadata node and two volumes.
pub(super) fn servers() -> ClusterMap {
    let mut map = map();
    for volume in &mut map.volumes {
        let host = volume.id.0.div_ceil(2);
        volume.address = address(host);
        volume.location = format!("node{host}.disk{}", volume.id).parse().unwrap();
    }
    map
}

fn warnings(links: &[(u32, u32)], fault: LinkFault) -> Vec<Finding> {
    let links =
        links.iter().map(|(from, to)| FaultyLink { from: address(*from), to: address(*to), fault });
    link_warnings(&servers(), &[1, 2, 3].map(NodeId), &Vec::from_iter(links))
}

fn texts(warnings: &[Finding]) -> Vec<String> {
    warnings.iter().map(|warning| warning.note().text).collect()
}

#[test]
fn each_fault_is_named_once() {
    let around_node3 = [(1, 3), (2, 3), (3, 1), (3, 2)];
    assert_eq!(
        texts(&warnings(&[(3, 2), (2, 3)], LinkFault::Broken)),
        ["node2 cannot reach node3"]
    );
    assert_eq!(
        texts(&warnings(&around_node3, LinkFault::Broken)),
        ["node3 cannot reach node1 or node2"]
    );
    assert_eq!(
        texts(&warnings(&around_node3, LinkFault::LosesLargePackets)),
        ["node3 cannot reach node1 or node2 with large packets"]
    );
    let slow = Finding::HostSlow { host: "node3".to_owned(), millis: 50 };
    assert_eq!(warnings(&around_node3[..2], LinkFault::Slow(50)), [slow]);
    assert_eq!(
        warnings(&around_node3[..1], LinkFault::Slow(50)),
        [],
        "one host's view is not enough"
    );
}

#[test]
fn links_to_a_dead_host_are_not_reported() {
    let mut map = servers();
    map.volumes[4..].iter_mut().for_each(|volume| volume.liveness = model::Liveness::Down);
    let links = [1, 2].map(|from| FaultyLink {
        from: address(from),
        to: address(3),
        fault: LinkFault::Broken,
    });
    assert_eq!(link_warnings(&map, &[1, 2].map(NodeId), &links), []);
}

#[test]
fn only_an_end_of_a_broken_link_may_stop() {
    let mut survey = Survey::new(Arc::new(servers()), Vec::new());
    survey.nodes = nodes();
    let reported = warnings(&[(2, 3), (3, 2)], LinkFault::Broken);
    let assert_only_ends_may_stop = |survey: &Survey, warnings: &[Finding]| {
        for host in ["node1", "10.0.1.1", "10.0.1.1:6000"] {
            assert_eq!(
                texts(&survey.broken_links_without(host, warnings)),
                ["node2 cannot reach node3"]
            );
        }
        for host in ["node2", "node3", "10.0.1.2", "10.0.1.3:6000"] {
            assert_eq!(survey.broken_links_without(host, warnings), [], "{host}");
        }
    };
    assert_only_ends_may_stop(&survey, &reported);
    survey.nodes[1].unheard = vec![VolumeId(5), VolumeId(6)];
    assert_only_ends_may_stop(&survey, &[]);
}

#[test]
fn only_a_very_slow_host_itself_may_stop() {
    let mut survey = Survey::new(Arc::new(servers()), Vec::new());
    survey.nodes = nodes();
    let slow = |millis| warnings(&[(1, 3), (2, 3)], LinkFault::Slow(millis));
    assert_eq!(survey.broken_links_without("node1", &slow(50)), []);
    // Some probes to such a host time out, which looks like one broken link.
    let reported = [warnings(&[(2, 3)], LinkFault::Broken), slow(1050)].concat();
    assert_eq!(survey.broken_links_without("node2", &reported), slow(1050));
    assert_eq!(survey.broken_links_without("node3", &reported), []);
}
