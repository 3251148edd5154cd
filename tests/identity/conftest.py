"""Keeps the clients of these tests on this machine."""

from loopback import pytest_configure  # noqa: F401
