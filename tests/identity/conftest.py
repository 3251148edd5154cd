"""Keeps the clients of these tests on this machine."""

from support.loopback import pytest_configure  # noqa: F401
