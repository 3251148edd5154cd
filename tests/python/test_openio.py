"""OpenIO's own tests. They delete every account, so they get a store of their own."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support.temporary import TemporaryServer

HERE = Path(__file__).parent
TESTS = 66


@pytest.mark.timeout(1200)
def test_all_pass_but_the_known_ones(server_binary):
    with TemporaryServer(server_binary) as daemon:
        daemon.cairn("policy", "set", "TESTS", "ec/algo=rs_vand,k=4,m=2", "--chunk-blocks", 4, "--default")
        environment = os.environ | {"CAIRN_CREDENTIALS": daemon.ready["credentials"], "PYTHON": sys.executable}
        output = subprocess.run([HERE / "openio_tests.sh", os.environ["CAIRN_TEST_OPENIO"]], env=environment,
                                stdout=subprocess.PIPE, text=True).stdout
    print(output)
    known = set(re.findall(r"^test_\w+", (HERE / "openio-known.txt").read_text(), re.MULTILINE))
    assert set(re.findall(r"^(?:failed|skipped) \S+\.(\w+)", output, re.MULTILINE)) == known
    assert output.splitlines()[-1].startswith(f"{TESTS - len(known)} passed")
    assert not daemon.faults()
