"""Keeps clients on this machine: no instance metadata, no proxies, no settings of the user, no other hosts."""

import os
import socket

# The environment of every SDK and program.
SETTINGS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "BOTO_CONFIG": os.devnull, "no_proxy": "*"}


def pytest_configure():
    """In this process, names below `.test` stand for 127.0.0.1, and other hosts do not exist."""
    for name in list(os.environ):
        if name.startswith("AWS_") or name.upper().endswith(("_PROXY", "_CA_BUNDLE")):
            del os.environ[name]
    os.environ.update(SETTINGS)
    if authority := os.environ.get("CAIRN_TEST_AUTHORITY"):
        os.environ["REQUESTS_CA_BUNDLE"] = authority
    resolve = socket.getaddrinfo

    def on_this_machine(host, *arguments, **more):
        if host not in ("127.0.0.1", "localhost") and not str(host).endswith(".test"):
            raise socket.gaierror(socket.EAI_NONAME, f"the tests reach only this machine, not {host}")
        return resolve("127.0.0.1", *arguments, **more)

    socket.getaddrinfo = on_this_machine
