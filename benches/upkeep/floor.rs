//! The floor (lower bound) for the cost of rebuilding an EC63 chunk: six chunks are read, sent and checked, and one is
//! decoded, hashed, written and synced.

use anyhow::ensure;
use erasure::Codec;
use std::{
    fs::File,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    path::{Path, PathBuf},
};

const BLOCK: usize = 64 * 1024;

/// Rebuilds one chunk in `directory` from each set of six files of equal length.
pub fn rebuild(sources: &[Vec<PathBuf>], directory: &Path) -> anyhow::Result<()> {
    let (listener, codec) = (TcpListener::bind("127.0.0.1:0")?, Codec::new(6, 3)?);
    std::thread::scope(|scope| {
        let mut links = Vec::new();
        for position in 0..6 {
            links.push(TcpStream::connect(listener.local_addr()?)?);
            let (mut link, _) = listener.accept()?;
            scope.spawn(move || {
                link.set_nodelay(true)?;
                for files in sources {
                    link.read_exact(&mut [0])?;
                    link.write_all(&std::fs::read(&files[position])?)?;
                }
                std::io::Result::Ok(())
            });
        }
        let (mut blocks, mut rebuilt) = (vec![vec![0; BLOCK]; 6], vec![0; BLOCK]);
        for (number, files) in sources.iter().enumerate() {
            links.iter_mut().try_for_each(|link| link.write_all(&[0]))?;
            let (mut left, temporary) =
                (files[0].metadata()?.len() as usize, directory.join("new"));
            let (mut file, mut hash) = (File::create(&temporary)?, blake3::Hasher::new());
            while left > 0 {
                let length = left.min(BLOCK);
                for (link, block) in links.iter_mut().zip(&mut blocks) {
                    link.read_exact(&mut block[..length])?;
                    std::hint::black_box(crc32fast::hash(&block[..length]));
                }
                let present = blocks.iter().map(|block| Some(&block[..length]));
                let present: Vec<_> = [None].into_iter().chain(present).chain([None; 2]).collect();
                codec.reconstruct(&present, &mut [(0, &mut rebuilt[..length])])?;
                std::hint::black_box(crc32fast::hash(&rebuilt[..length]));
                hash.update(&rebuilt[..length]);
                file.write_all(&rebuilt[..length])?;
                left -= length;
            }
            ensure!(hash.finalize() != blake3::hash(&[]), "a chunk is empty");
            file.sync_data()?;
            std::fs::rename(temporary, directory.join(number.to_string()))?;
            File::open(directory)?.sync_all()?;
        }
        Ok(())
    })
}
