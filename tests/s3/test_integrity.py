"""A GET never completes with data that fails a check."""

import pathlib
import struct
import zlib

import pytest
from botocore.exceptions import BotoCoreError

from support.data import content
from support.store import MIB

# A block is a fragment, its checksum, and the checksum of its stripe.
FRAGMENT = 64 * 1024
BLOCK = FRAGMENT + 8

DATA = content("integrity", 4 * MIB)


def store_and_damage(store, damage):
    """Stores a store's only object, changes its first chunk, and returns a function that reads the object."""
    user = store.user()
    bucket = user.bucket()
    user.s3.put_object(Bucket=bucket, Key="k", Body=DATA)
    [path] = [path for volume in store.ready["volumes"] for path in pathlib.Path(volume).glob("chunks/*/*.0.0.*")]
    chunk = bytearray(path.read_bytes())
    damage(chunk, bytes.fromhex(path.name[:32]))
    path.write_bytes(chunk)
    # Otherwise boto3 would notice wrong data by itself.
    s3 = user.client(response_checksum_validation="when_required")
    return lambda: s3.get_object(Bucket=bucket, Key="k")["Body"].read()


def flip_a_bit(chunk, _blob):
    chunk[5] ^= 1


def truncate(chunk, _blob):
    del chunk[5 * BLOCK + 9:]


def misplace_a_block(chunk, _blob):
    chunk[9 * BLOCK:10 * BLOCK] = chunk[:BLOCK]


def flip_a_bit_under_a_valid_checksum(chunk, blob):
    flip_a_bit(chunk, blob)
    struct.pack_into("<I", chunk, FRAGMENT, zlib.crc32(blob + bytes(9) + chunk[:FRAGMENT]))


@pytest.mark.parametrize("damage", [flip_a_bit, truncate, misplace_a_block])
def test_block_checksums_alone_catch_damage(start, damage):
    assert store_and_damage(start(), damage)() == DATA


def test_hash_downloads_breaks_off_a_response_with_wrong_data(start):
    read = store_and_damage(start("--hash-downloads=true"), flip_a_bit_under_a_valid_checksum)
    with pytest.raises(BotoCoreError):
        read()
