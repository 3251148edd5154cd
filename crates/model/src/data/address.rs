//! The address of a byte of object data, which stays the same when the data is re-encoded.

use crate::BlobId;

impl BlobId {
    /// The address of the byte at `offset` in this blob. Bytes 2 to 9 of the id are the address of the first byte.
    /// Addresses wrap around, and mean nothing in a pack.
    pub fn address(&self, offset: u64) -> u64 {
        u64::from_be_bytes(std::array::from_fn(|index| self.0[2 + index])).wrapping_add(offset)
    }

    /// The offset that the byte with this address has in this blob, if the blob is long enough.
    pub fn offset_of(&self, address: u64) -> u64 {
        address.wrapping_sub(self.address(0))
    }

    /// The id of a blob that holds this blob's bytes from `offset` on, under the same addresses.
    pub fn reencoded(mut self, offset: u64, random: [u8; 6]) -> Self {
        let address = self.address(offset);
        self.0[2..10].copy_from_slice(&address.to_be_bytes());
        self.0[10..].copy_from_slice(&random);
        if self.is_pack() {
            self.0[10] = 0;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_keeps_its_address_and_slot_also_where_addresses_wrap() {
        let first = BlobId([0xff; 16]);
        let tail = first.reencoded(1000, [1; 6]).reencoded(0, [2; 6]);
        assert_eq!((tail.slot(), tail.address(7)), (first.slot(), first.address(1007)));
        assert_eq!(first.offset_of(tail.address(0)), 1000);
    }

    #[test]
    fn a_reencoded_blob_is_never_a_pack() {
        assert!(!BlobId::NONE.reencoded(0, *b"\xffpack\x00").is_pack());
    }
}
