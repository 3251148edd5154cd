//! The setting `peers`: the addresses of the metadata nodes, with a `/` between replica sets.

use crate::failure::usage;
use model::{MAX_SETS, MAX_VOTERS, SetId};

/// The configured peers, by replica set.
#[derive(Debug, Clone)]
pub struct Peers {
    /// Set 0, which creates the cluster.
    first: Vec<String>,
    /// The sets from 1 on. An empty one keeps the place of a removed set.
    further: Vec<Vec<String>>,
}

impl Peers {
    /// Takes a list that was split at its commas. A `/` is an entry of its own, or a part of one.
    pub(super) fn parse(entries: &[String]) -> Self {
        let mut peers = Self { first: Vec::new(), further: Vec::new() };
        for entry in entries {
            // A URL stays whole, so that the error about it quotes what the operator wrote.
            let is_url = entry.contains("://");
            for (index, address) in entry.split(|c| c == '/' && !is_url).map(str::trim).enumerate()
            {
                if index > 0 {
                    peers.further.push(Vec::new());
                }
                if !address.is_empty() {
                    peers.further.last_mut().unwrap_or(&mut peers.first).push(address.to_owned());
                }
            }
        }
        peers
    }

    /// Checks the addresses, and the size of each set.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let all = self.all();
        let has_valid_size = |set: &[String]| (3..=MAX_VOTERS).contains(&set.len());
        let is_invalid = |set: &Vec<String>| !set.is_empty() && !has_valid_size(set);
        let fault = if let Some(peer) = all.iter().find(|peer| !is_address(peer)) {
            format!("has {peer:?}: write each address as HOST:PORT, such as node1:7800")
        } else if let Some(n) = (1..all.len()).find(|n| all[..*n].contains(&all[*n])) {
            format!("has {} twice", all[n])
        } else if !has_valid_size(&self.first) && !self.has_sets() {
            format!(
                "needs three to five addresses, not {}. Further servers get the same list, and a \
                 single server gets none",
                all.len()
            )
        } else if !has_valid_size(&self.first) || self.further.iter().any(is_invalid) {
            "needs three to five addresses in each replica set, with a / between the sets"
                .to_owned()
        } else if self.further.iter().filter(|set| !set.is_empty()).count() >= MAX_SETS {
            format!("has more than {MAX_SETS} replica sets")
        } else {
            return Ok(());
        };
        Err(usage!("--peers (CAIRN_PEERS) {fault}"))
    }

    pub fn is_empty(&self) -> bool {
        self.first.is_empty() && !self.has_sets()
    }

    /// Whether the list has a `/`.
    pub fn has_sets(&self) -> bool {
        !self.further.is_empty()
    }

    pub fn first_set(&self) -> &[String] {
        &self.first
    }

    /// The addresses outside set 0.
    pub fn further_sets(&self) -> Vec<String> {
        self.further.concat()
    }

    pub fn all(&self) -> Vec<String> {
        [self.first.clone(), self.further_sets()].concat()
    }

    /// The addresses at which the node at `address` joins. The directory's leader is always in set 0.
    pub fn join_addresses(&self, address: &str) -> Vec<String> {
        self.first.iter().filter(|peer| *peer != address).cloned().collect()
    }

    /// The set that lists `address`.
    pub fn set_of(&self, address: &str) -> Option<SetId> {
        let mut sets = std::iter::once(&self.first).chain(&self.further);
        let index = sets.position(|set| set.iter().any(|peer| peer == address))?;
        Some(SetId(index as u32))
    }
}

fn is_address(peer: &str) -> bool {
    let (host, port) = peer.rsplit_once(':').unwrap_or_default();
    !host.is_empty() && !host.contains(['/', ' ', '{']) && port.parse::<u16>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(list: &str) -> Peers {
        Peers::parse(&list.split(',').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn each_slash_begins_the_next_set() {
        for (separator, set) in [("/", 1), (",/,", 1), (" / ", 1), ("//", 2)] {
            let peers = parse(&format!("a:1,b:1,c:1{separator}d:1,e:1,f:1"));
            peers.check().unwrap();
            let sets = ["c:1", "d:1", "g:1"].map(|address| peers.set_of(address));
            assert_eq!(sets, [Some(SetId::FIRST), Some(SetId(set)), None]);
            assert_eq!(peers.join_addresses("b:1"), ["a:1", "c:1"]);
        }
    }

    #[test]
    fn every_set_is_checked() {
        let too_many: Vec<_> = (0..=MAX_SETS).map(|n| format!("a:{n},b:{n},c:{n}")).collect();
        let too_many = too_many.join("/");
        for (list, cause) in [
            ("a:1,b:1,c:1/d:1,e:1", "in each replica set"),
            ("/a:1,b:1,c:1", "in each replica set"),
            ("a:1,b:1,c:1/d:1,e:1,a:1", "a:1 twice"),
            ("a:1,b:1,http://c:1", "\"http://c:1\""),
            (too_many.as_str(), "more than 32"),
        ] {
            let message = parse(list).check().unwrap_err().to_string();
            assert!(message.contains(cause), "{list}: {message}");
        }
    }
}
