"""Servers, users and buckets for the tests of S3.

Users, `s3` and `bucket` belong to `store`, which is the shared server without TLS. A test chooses others with
`@pytest.mark.parametrize("store", ["http", "https"], indirect=True)`, or short: `@over_tls`, `@over_both`.
"""

import contextlib

import pytest
from support.store import Store
from support.loopback import pytest_configure  # noqa: F401

from support.daemon import log_errors

over_tls = pytest.mark.parametrize("store", ["https"], indirect=True)
over_both = pytest.mark.parametrize("store", ["http", "https"], indirect=True)


@contextlib.contextmanager
def serving(*options, **more):
    with Store(*options, **more) as store:
        try:
            yield store
        except AssertionError as failure:
            failure.add_note(log_errors(store.log()))
            raise
    assert not store.faults()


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


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed and (store := getattr(item, "funcargs", {}).get("store")):
        report.sections.append(("the server's warnings", log_errors(store.log()[-20_000:].partition("\n")[2])))
    return report
