use super::*;
use proptest::prelude::*;

fn pax_record(key: &str, value: &str) -> String {
    let rest = key.len() + value.len() + 3;
    let length = (1..6).map(|digits| rest + digits).find(|l| l.to_string().len() + rest == *l);
    format!("{} {key}={value}\n", length.unwrap())
}

#[test]
fn extended_headers_are_parsed() {
    let mut bytes = pax_record("path", "a/b=c");
    bytes += &pax_record("SCHILY.xattr.user.mime_type", "text/x");
    bytes += &pax_record("LIBARCHIVE.xattr.user.meta.Lunch", "burger\nfries");
    bytes += &pax_record("mtime", "1.5");
    bytes += &pax_record("size", "9000000000");
    let expected = PaxHeader {
        path: Some("a/b=c".into()),
        size: Some(9_000_000_000),
        attributes: vec![
            ("mime_type".into(), "text/x".into()),
            ("meta.Lunch".into(), "burger\nfries".into()),
        ],
        sparse: None,
    };
    assert_eq!(PaxHeader::parse(bytes.as_bytes()).unwrap(), expected);
    for bad in ["x", "5 ab", "99 a=b\n", "0 a=b\n", "2 a=b\n", "4 ab\n", "9 size=x\n"] {
        assert!(PaxHeader::parse(bad.as_bytes()).is_err(), "{bad:?}");
    }
}

/// A header followed by its padded data.
fn entry(mut header: Header, data: &[u8]) -> Vec<u8> {
    header.set_size(data.len() as u64);
    header.set_cksum();
    let mut bytes = [header.as_bytes(), data].concat();
    bytes.resize(bytes.len().next_multiple_of(BLOCK_BYTES as usize), 0);
    bytes
}

fn header(kind: EntryType, name: &str) -> Header {
    let mut header =
        if kind == EntryType::GNUSparse { Header::new_gnu() } else { Header::new_ustar() };
    header.set_path(name).unwrap();
    header.set_entry_type(kind);
    header
}

/// One archive for each sparse format: a sparse file with data blocks at `offsets`, then a regular file.
fn sparse_archives(offsets: &[u64], size: u64) -> Vec<Vec<u8>> {
    let map: Vec<u64> = offsets.iter().flat_map(|offset| [*offset, BLOCK_BYTES]).collect();
    let data: Vec<u8> = (1..=offsets.len()).flat_map(|n| [n as u8; BLOCK_BYTES as usize]).collect();
    let next_file = entry(header(EntryType::Regular, "c/behind"), b"behind");

    let mut old = header(EntryType::GNUSparse, "c/o");
    let number = |number: u64| format!("{number:011o}\0").into_bytes().try_into().unwrap();
    let region =
        |offset: &u64| GnuSparseHeader { offset: number(*offset), numbytes: number(BLOCK_BYTES) };
    let gnu = old.as_gnu_mut().unwrap();
    gnu.realsize = number(size);
    for (slot, offset) in gnu.sparse.iter_mut().zip(offsets) {
        *slot = region(offset);
    }
    // The header holds 4 regions, and each extension block 21.
    let extra_offsets: Vec<_> = offsets.iter().skip(4).collect();
    gnu.isextended = [u8::from(!extra_offsets.is_empty())];
    let mut bytes = entry(old, &data);
    let mut at = BLOCK_BYTES as usize;
    for (n, offsets) in extra_offsets.chunks(21).enumerate() {
        let mut extension_block = GnuExtSparseHeader::new();
        for (slot, offset) in extension_block.sparse.iter_mut().zip(offsets) {
            *slot = region(offset);
        }
        extension_block.isextended = [u8::from((n + 1) * 21 < extra_offsets.len())];
        bytes.splice(at..at, extension_block.as_bytes().iter().copied());
        at += BLOCK_BYTES as usize;
    }
    let mut archives = vec![bytes];

    let size_text = size.to_string();
    let posix = |records: String, stored_data: &[u8]| {
        let extended = entry(header(EntryType::XHeader, "x"), records.as_bytes());
        [extended, entry(header(EntryType::Regular, "GNUSparseFile.1/o"), stored_data)].concat()
    };
    let text: Vec<_> = map.iter().map(u64::to_string).collect();
    let names = pax_record("GNU.sparse.name", "c/o") + &pax_record("GNU.sparse.size", &size_text);
    let fields = map.iter().zip(["offset", "numbytes"].iter().cycle());
    let fields = fields.map(|(n, key)| pax_record(&format!("GNU.sparse.{key}"), &n.to_string()));
    archives.push(posix(names.clone() + &fields.collect::<String>(), &data));
    archives.push(posix(names + &pax_record("GNU.sparse.map", &text.join(",")), &data));
    let records =
        [("major", "1"), ("minor", "0"), ("name", "c/o"), ("realsize", size_text.as_str())];
    let records = records.map(|(key, value)| pax_record(&format!("GNU.sparse.{key}"), value));
    let mut stored_data = format!("{}\n", offsets.len()).into_bytes();
    text.iter().for_each(|line| stored_data.extend(format!("{line}\n").bytes()));
    stored_data.resize(stored_data.len().next_multiple_of(BLOCK_BYTES as usize), 0);
    archives.push(posix(records.concat(), &[stored_data, data].concat()));
    archives.into_iter().map(|archive| [archive, next_file.clone()].concat()).collect()
}

#[test]
fn sparse_files_are_filled_with_zeros() {
    let many: Vec<u64> = (0..60).map(|n| n * 1536).collect();
    let inputs: [(&[u64], u64); 4] =
        [(&[], 5000), (&[0, 2048], 2560), (&[512, 1024], 9999), (&many, 100_000)];
    for (offsets, size) in inputs {
        let mut file_data = vec![0; size as usize];
        for (n, offset) in offsets.iter().enumerate() {
            file_data[*offset as usize..][..BLOCK_BYTES as usize].fill(n as u8 + 1);
        }
        for (format, archive) in sparse_archives(offsets, size).into_iter().enumerate() {
            let (extracted, end) = extract_files(archive);
            assert!(end.is_ok(), "format {format}: {end:?}");
            let expected = [("c/o", &file_data[..]), ("c/behind", &b"behind"[..])];
            let expected = expected.map(|(name, data)| (name.as_bytes().to_vec(), data.to_vec()));
            assert!(extracted == expected, "format {format} of {size} bytes");
        }
    }
}

#[test]
fn invalid_sparse_map_is_reported_and_the_next_file_is_read() {
    // A region beyond the end, and regions that overlap.
    let inputs: [(&[u64], u64); 2] = [(&[0, 4096], 4096), (&[1024, 512], 4096)];
    for (offsets, size) in inputs {
        for (format, archive) in sparse_archives(offsets, size).into_iter().enumerate() {
            let (extracted, end) = extract_files(archive);
            let expected = [("c/o", &b"-"[..]), ("c/behind", &b"behind"[..])];
            let expected = expected.map(|(name, data)| (name.as_bytes().to_vec(), data.to_vec()));
            assert!(end.is_ok() && extracted == expected, "format {format}: {extracted:?} {end:?}");
        }
    }
}

type NamedBytes = (Vec<u8>, Vec<u8>);

/// The names and data of an archive's files, with a dash for unreadable data; and whether the archive was valid.
fn extract_files(bytes: Vec<u8>) -> (Vec<NamedBytes>, io::Result<()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let mut extracted = Vec::new();
    let result = runtime.block_on(async {
        let mut files = TarReader::new(Box::pin(io::Cursor::new(bytes)));
        while let Some(file) = files.next().await? {
            let mut data = Vec::new();
            match file.data {
                // Bounded, since a damaged header can declare any size.
                Ok(reader) => reader.take(1 << 20).read_to_end(&mut data).await.map(drop)?,
                Err(_) => data.push(b'-'),
            }
            extracted.push((file.name, data));
        }
        Ok(())
    });
    (extracted, result)
}

/// An archive with these files, each preceded by a directory. Names may be long.
fn archive(files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(async {
        let mut archive = tokio_tar::Builder::new(Vec::new());
        for (name, data) in files {
            let mut header = tokio_tar::Header::new_gnu();
            header.set_entry_type(EntryType::Directory);
            header.set_size(0);
            archive.append_data(&mut header, "directory", tokio::io::empty()).await.unwrap();
            header.set_entry_type(EntryType::Regular);
            header.set_size(data.len() as u64);
            archive.append_data(&mut header, name, &data[..]).await.unwrap();
        }
        archive.into_inner().await.unwrap()
    })
}

proptest! {
    #[test]
    fn archive_round_trips(
        inputs in prop::collection::vec(
            ("[a-z]{1,9}(/[a-zäß ]{1,60}){1,4}", prop::collection::vec(any::<u8>(), 0..2000)),
            0..5,
        ),
    ) {
        let (extracted, result) = extract_files(archive(&inputs));
        let expected: Vec<_> =
            inputs.into_iter().map(|(name, data)| (name.into_bytes(), data)).collect();
        prop_assert_eq!((extracted, result.is_ok()), (expected, true));
    }

    #[test]
    fn damaged_archives_do_not_panic(
        data in prop::collection::vec(any::<u8>(), 0..1500),
        damages in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in prop::option::of(any::<prop::sample::Index>()),
    ) {
        let long = "l".repeat(150);
        let mut bytes = archive(&[("c/o".into(), data.clone()), (long, data)]);
        let result = extract_files(bytes.clone());
        prop_assert_eq!((result.0.len(), result.1.is_ok()), (2, true));
        for (at, byte) in damages {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        let (extracted, read) = extract_files(bytes);
        prop_assert!(extracted.len() <= 2);
        let _ = read;
    }

    #[test]
    fn damaged_sparse_files_do_not_panic(
        offsets in prop::collection::btree_set(0_u64..30, 0..30),
        damages in prop::collection::vec((0_usize..4096, any::<u8>()), 0..6),
    ) {
        let offsets: Vec<u64> = offsets.into_iter().map(|n| n * BLOCK_BYTES).collect();
        for mut archive in sparse_archives(&offsets, 30 * BLOCK_BYTES) {
            for &(at, byte) in &damages {
                let at = at % archive.len();
                archive[at] = byte;
            }
            let _ = extract_files(archive);
        }
    }

    #[test]
    fn arbitrary_headers_do_not_panic(
        header in prop::collection::vec(any::<u8>(), 0..512),
        size in "[0-7]{11}|\\PC{1,3}",
    ) {
        let mut bytes = header;
        bytes.resize(512, 0);
        // The size field is the 12 bytes at offset 124, and the checksum the 8 bytes at offset 148.
        bytes[124..124 + size.len().min(12)].copy_from_slice(&size.as_bytes()[..size.len().min(12)]);
        // With a correct checksum, the other fields are parsed.
        bytes[148..156].copy_from_slice(b"        ");
        let sum: u32 = bytes.iter().map(|&byte| u32::from(byte)).sum();
        bytes[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
        bytes.resize(4096, b'x');
        let _ = extract_files(bytes);
    }
}

proptest! {
    #[test]
    fn arbitrary_extended_headers_do_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..80), text in "[0-9]{1,3} [a=\n]{0,9}") {
        let _ = (PaxHeader::parse(&bytes), PaxHeader::parse(text.as_bytes()));
    }
}
