"""Keeps clients on this machine: no instance metadata, no proxies, no settings of the user, no other hosts.

This is a plug-in of pytest.
"""

import ipaddress
import os
import socket
from typing import Any

# The environment of every SDK and program.
SETTINGS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "BOTO_CONFIG": os.devnull, "no_proxy": "*"}


def network_settings() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name.upper().endswith(("_PROXY", "_CA_BUNDLE"))}


CALLERS_NETWORK_SETTINGS = network_settings()


def build_environment() -> dict[str, str]:
    """The environment with the caller's proxies and certificates, for a build that fetches its dependencies."""
    current = network_settings()
    return {name: value for name, value in os.environ.items() if name not in current} | CALLERS_NETWORK_SETTINGS


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.IPv4Address(host).is_loopback
    except ValueError:
        return False


def hide_other_hosts() -> None:
    """In this process, names below `.test` stand for 127.0.0.1, and hosts outside 127.0.0.0/8 do not exist."""
    resolve = socket.getaddrinfo

    def on_this_machine(host: Any, *arguments: Any, **more: Any) -> Any:
        name = host.decode() if isinstance(host, bytes) else str(host)
        if name == "localhost" or name.endswith(".test"):
            name = "127.0.0.1"
        if not is_loopback(name):
            raise socket.gaierror(socket.EAI_NONAME, f"the tests reach only this machine, not {name}")
        return resolve(name, *arguments, **more)

    socket.getaddrinfo = on_this_machine


def pytest_configure() -> None:
    for name in {*network_settings(), *(name for name in os.environ if name.startswith("AWS_"))}:
        del os.environ[name]
    os.environ.update(SETTINGS)
    if authority := os.environ.get("CAIRN_TEST_AUTHORITY"):
        os.environ["REQUESTS_CA_BUNDLE"] = authority
    # Such a suite gives addresses to its own hosts and containers.
    if not os.environ.get("CAIRN_TEST_OWN_NETWORK"):
        hide_other_hosts()
