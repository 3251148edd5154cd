//! Ranges of IP addresses.

use std::net::IpAddr;

/// A CIDR range.
#[derive(Debug, Clone, Copy)]
pub struct CidrRange {
    address: IpAddr,
    bits: u32,
}

impl CidrRange {
    /// Parses `192.0.2.0/24`, or a single address.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, bits) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let address: IpAddr = address.parse().ok()?;
        let max_bits = if address.is_ipv4() { 32 } else { 128 };
        let bits = bits.map_or(Some(max_bits), |bits| bits.parse().ok())?;
        (bits <= max_bits).then_some(Self { address, bits })
    }

    /// Whether the range includes an address of the same family.
    pub fn contains(self, address: IpAddr) -> bool {
        let common_bits = match (self.address, address) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            _ => return false,
        };
        common_bits >= self.bits
    }

    /// Whether the range is small enough not to count as public, by AWS's rule.
    pub fn is_narrow(self) -> bool {
        self.bits >= if self.address.is_ipv4() { 8 } else { 32 }
    }
}
