//! The fallback kernel, which uses the `md-5` crate.

use super::{Md5Block, Md5State};

pub(super) fn compress(state: &mut Md5State, blocks: &[Md5Block]) {
    md5::block_api::compress(state, blocks);
}
