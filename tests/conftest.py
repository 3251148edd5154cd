"""What all suites share: the mark `needs`, the guard of `support.loopback`, and servers, users and buckets for S3.

Users, `s3` and `bucket` belong to `store`, which is the shared server without TLS. A test chooses others with
`over_tls` or `over_both` of `support.store`. A server starts only when a test asks for it.
"""

import contextlib
import os
import subprocess

import pytest

from support.daemon import log_errors
from support.temporary import TemporaryServer

pytest_plugins = ["support.loopback"]

# With these variables, pytest computes the whole difference of two objects' bytes, which takes minutes. That happens
# also in an attempt that `eventually` would repeat.
for variable in "CI", "BUILD_NUMBER":
    os.environ.pop(variable, None)

# A failed assertion in these helpers then shows its values.
pytest.register_assert_rewrite("support.console", "support.people", "support.sites", "support.webhooks")


def pytest_collection_modifyitems(items):
    """Skips the tests that need a tool which the runner has found missing."""
    lines = os.environ.get("CAIRN_TEST_MISSING", "").splitlines()
    reasons = {line.partition(":")[0]: line for line in lines}
    for item in items:
        missing = [name for mark in item.iter_markers("needs") for name in mark.args if name in reasons]
        if missing:
            item.add_marker(pytest.mark.skip(reason=reasons[missing[0]]))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Adds the logs of a failed test's servers to its report."""
    report = yield
    if report.failed:
        fixtures = (getattr(item, "funcargs", None) or {}).values()
        values = [value for fixture in fixtures for value in (fixture if type(fixture) is tuple else [fixture])]
        for server in dict.fromkeys(value for value in values if isinstance(value, TemporaryServer)):
            log = server.log() if server.log_file.exists() else getattr(server, "final_log", "")
            report.sections.append(("a server's warnings and errors", log_errors(log)))
    return report


def serving(*options, **more):
    # Many suites need no boto3, whose import is slow.
    from support import store

    return store.serving(*options, **more)


@pytest.fixture(scope="session")
def http_store():
    with serving() as store:
        yield store


@pytest.fixture(scope="session")
def https_store():
    with serving(tls=True) as store:
        yield store


@pytest.fixture(scope="module")
def start():
    """Starts a `Store` with other options or settings, which serves until the module's last test has run."""
    with contextlib.ExitStack() as stack:
        yield lambda *options, **more: stack.enter_context(serving(*options, **more))


@pytest.fixture
def store(request):
    return request.getfixturevalue(getattr(request, "param", "http") + "_store")


@pytest.fixture
def main(store):
    """The admin of the account `main`."""
    return store.user("main:admin")


@pytest.fixture
def writer(store):
    return store.user("main:writer", "writer")


@pytest.fixture
def reader(store):
    return store.user("main:reader", "reader")


@pytest.fixture
def other(store):
    """The admin of the account `other`."""
    return store.user("other:admin")


@pytest.fixture
def anonymous(store):
    return store.anonymous


@pytest.fixture
def s3(main):
    return main.s3


@pytest.fixture
def bucket(main):
    """The name of a new bucket of `main`. It is deleted with the server's data."""
    return main.bucket()


@pytest.fixture
def exfat(tmp_path):
    """A file system that ignores case. The test must declare that it needs `mounts` and `exfat`."""
    image, top = tmp_path / "image", tmp_path / "exfat"
    top.mkdir()
    image.write_bytes(bytes(8 << 20))
    subprocess.run(["mkfs.exfat", image], check=True)
    subprocess.run(["mount", "-t", "exfat-fuse", "-o", "loop", image, top], check=True)
    yield top
    subprocess.run(["umount", "--lazy", top], check=True)
