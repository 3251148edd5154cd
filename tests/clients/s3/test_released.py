"""A store that the previous release filled through S3."""

import pathlib
import subprocess
import sys

from daemon import binary

RELEASED = pathlib.Path(__file__).parents[2] / "released"


def test_a_store_of_release_0_2_responds_as_before():
    command = [sys.executable, "-B", RELEASED / "s3_store.py", "check", binary(), RELEASED / "ba7f173-s3.tar.xz"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
