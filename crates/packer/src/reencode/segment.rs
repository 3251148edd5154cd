//! Chooses the bytes that one step rewrites. No I/O.

use meta::packs::{MAX_EXTENTS, MAX_METACHUNKS, METACHUNKS_PER_PAGE};
use model::{BLOCK_BYTES, Error, ErrorKind, MAX_CHUNK_BLOCKS, Policy, Subject};
use std::ops::Range;

/// The last metachunks of an extent.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Segment {
    /// The number of metachunks before the segment.
    pub(super) keep: u32,
    /// Its bytes in the extent.
    pub(super) range: Range<u64>,
    /// The size of its new chunks: the policy's, unless that gives too many metachunks.
    pub(super) chunk_blocks: u32,
}

impl Segment {
    /// The last segment of an extent whose metachunks have these `lengths`. `others` counts the version's other
    /// extents and their metachunks.
    ///
    /// The cut does not depend on the policy, so that all attempts and conversions cut alike. A recovery needs that.
    pub(super) fn last(
        lengths: &[u64],
        max_bytes: u64,
        others: (u64, u64),
        policy: &Policy,
    ) -> Result<Self, Error> {
        let (total, mut bytes, mut keep) = (lengths.iter().sum::<u64>(), 0, lengths.len());
        while keep > 0 && (bytes == 0 || bytes + lengths[keep - 1] <= max_bytes) {
            keep -= 1;
            bytes += lengths[keep];
        }
        let stripe_bytes = policy.method.data() as u64 * BLOCK_BYTES;
        let blocks = |bytes: u64, metachunks: u64| bytes.div_ceil(stripe_bytes * metachunks.max(1));
        let needed = blocks(bytes, METACHUNKS_PER_PAGE as u64)
            .max(blocks(total, u64::from(MAX_METACHUNKS).saturating_sub(others.1)));
        let extents = others.0 + total.div_ceil(max_bytes.max(bytes));
        if needed > u64::from(MAX_CHUNK_BLOCKS) || extents > MAX_EXTENTS as u64 {
            let why = format!(
                "the object is too large to be re-encoded to policy {}: upload it again, in parts of at most 5 GiB",
                policy.name
            );
            return Err(Error::new(ErrorKind::Exhausted, Subject::Object, why));
        }
        // Leave room for the short metachunks that a stalled source causes.
        let chunk_blocks =
            ((needed + needed / 8) as u32).clamp(policy.chunk_blocks, MAX_CHUNK_BLOCKS);
        Ok(Self { keep: keep as u32, range: total - bytes..total, chunk_blocks })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Method;

    const GIB: u64 = 1 << 30;

    fn last(lengths: &[u64], max_bytes: u64, others: (u64, u64)) -> Option<Segment> {
        Segment::last(
            lengths,
            max_bytes,
            others,
            &Policy::new("P", Method::Copies { copies: 3 }).unwrap(),
        )
        .ok()
    }

    #[test]
    fn a_segment_is_the_longest_tail_that_fits_and_never_empty() {
        for (max_bytes, keep, start) in [(1, 2, 20), (22, 1, 10), (23, 0, 0), (u64::MAX, 0, 0)] {
            assert_eq!(
                last(&[10, 10, 3], max_bytes, (0, 0)),
                Some(Segment { keep, range: start..23, chunk_blocks: 512 })
            );
        }
    }

    #[test]
    fn a_version_of_terabytes_is_converted_within_all_limits() {
        let (mut lengths, mut others) = (vec![GIB / 8; 8 * 3500], (0, 0));
        while !lengths.is_empty() {
            let Segment { keep, range, chunk_blocks } = last(&lengths, 8 * GIB, others).unwrap();
            let metachunks =
                (range.end - range.start).div_ceil(u64::from(chunk_blocks) * BLOCK_BYTES);
            lengths.truncate(keep as usize);
            others = (others.0 + 1, others.1 + metachunks);
            assert!(metachunks <= 256 && others.1 + u64::from(keep) <= u64::from(MAX_METACHUNKS));
        }
    }

    #[test]
    fn a_result_beyond_a_limit_is_rejected_before_the_first_step() {
        assert!(last(&[GIB; 15], u64::MAX, (0, 0)).is_some());
        assert_eq!(last(&[GIB; 16], u64::MAX, (0, 0)), None);
        assert_eq!(last(&[GIB; 5000], 8 * GIB, (0, 0)), None);
        assert!(last(&[GIB; 8], 8 * GIB, (1023, 1023)).is_some());
        assert_eq!(last(&[GIB; 9], 8 * GIB, (1023, 1023)), None);
    }
}
