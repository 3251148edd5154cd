//! Counts the fields of a protobuf message without decoding it. An empty field takes two bytes on the wire, and can take
//! a hundred in memory.

/// No message of the API is nested more deeply.
const MAX_DEPTH: u8 = 10;

/// The number of strings and nested messages, at any depth. Without the schema, a string that looks like a message counts
/// as one, so the result can be too high.
pub(super) fn count_fields(message: &[u8]) -> usize {
    let mut count = 0;
    visit(message, MAX_DEPTH, &mut count);
    count
}

/// Returns `None` at the first field that is malformed.
fn visit(mut message: &[u8], depth: u8, count: &mut usize) -> Option<()> {
    while !message.is_empty() {
        let wire_type = varint(&mut message)? & 7;
        let length = match wire_type {
            0 => varint(&mut message).map(|_| 0)?,
            1 => 8,
            2 => usize::try_from(varint(&mut message)?).ok()?,
            // The start and the end of a group.
            3 | 4 => 0,
            5 => 4,
            _ => return None,
        };
        let value = message.split_off(..length)?;
        if wire_type == 2 && depth > 0 {
            *count += 1;
            visit(value, depth - 1, count);
        }
    }
    Some(())
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn nested_fields_count_and_numbers_do_not() {
        assert_eq!(
            count_fields(&[0x08, 0x80, 1, 0x22, 4, 0x0a, 0, 0x0a, 0, 0x22, 2, b'x', b'x']),
            4
        );
        assert_eq!(count_fields(&[0x22, 0, 0x22, 9]), 1);
    }

    proptest! {
        #[test]
        fn any_bytes_have_at_most_a_field_for_every_two(bytes: Vec<u8>) {
            prop_assert!(count_fields(&bytes) <= bytes.len() / 2);
        }
    }
}
