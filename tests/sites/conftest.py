"""The fixture that most tests of two sites share."""

import pytest

from support.sites import two_sites


@pytest.fixture
def sites():
    with two_sites() as both:
        yield both
