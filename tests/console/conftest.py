"""The fixtures that the tests of the console's forms share."""

import pytest

from support.console import ConsoleSession


@pytest.fixture
def browser(store, main, bucket):
    """The admin's session in a bucket with three objects."""
    for key in ("logs/a", "logs/b", "keep"):
        main.s3.put_object(Bucket=bucket, Key=key, Body=b"data")
    session = ConsoleSession(store, main.name, bucket, main.password)
    session.params["account"] = main.account
    return session
