//! The queues at a server's disks, as its responses to probes report them.
//!
//! A client sets its timeouts by the queue at a volume, and other clients may have filled that queue.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::VolumeId;

/// Has `VOLUME:LENGTH:STORED` for each volume with a queue, separated by spaces.
const QUEUES: HeaderName = HeaderName::from_static("x-cairn-queues");

/// Keeps the header below 4 KiB.
const MAX_VOLUMES: usize = 120;

/// The work of all clients at one volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VolumeQueue {
    /// The volume.
    pub volume: VolumeId,
    /// The jobs that wait for the disk or run on it.
    pub length: u32,
    /// Counts the chunks that the disk has stored, and the partial syncs of rebuilds. It wraps around, and restarts with the server.
    pub stored_chunks: u32,
}

impl VolumeQueue {
    /// Reports the queues that are not empty in the headers of a response.
    pub fn write_all(queues: &[Self], headers: &mut HeaderMap) {
        let busy = queues.iter().filter(|queue| queue.length > 0).take(MAX_VOLUMES);
        let texts = busy.map(|it| format!("{}:{}:{}", it.volume.0, it.length, it.stored_chunks));
        if let Ok(value) = HeaderValue::try_from(Vec::from_iter(texts).join(" ")) {
            headers.insert(QUEUES, value);
        }
    }

    pub(crate) fn read_all(headers: &HeaderMap) -> Vec<Self> {
        let text = headers.get(QUEUES).and_then(|value| value.to_str().ok()).unwrap_or_default();
        text.split(' ').take(MAX_VOLUMES).filter_map(Self::parse).collect()
    }

    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split(':').map(|number| number.parse().ok());
        Some(Self {
            volume: VolumeId(numbers.next()??),
            length: numbers.next()??,
            stored_chunks: numbers.next()??,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_has_the_volumes_with_a_queue() {
        let queue = |id, length| VolumeQueue { volume: VolumeId(id), length, stored_chunks: 9 };
        let mut headers = HeaderMap::new();
        assert_eq!(VolumeQueue::read_all(&headers), []);
        VolumeQueue::write_all(&[queue(1, 200), queue(2, 0), queue(3, 1)], &mut headers);
        assert_eq!(headers[QUEUES], "1:200:9 3:1:9");
        assert_eq!(VolumeQueue::read_all(&headers), [queue(1, 200), queue(3, 1)]);
    }
}
