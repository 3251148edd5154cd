"""Users with a policy of their own."""

import pathlib
import subprocess

from support.console import ConsoleSession
from support.data import unique
from support.policies import document

# The command line's exit code.
DENIED = 4


class Person:
    """A new user with a policy of these statements, at every API."""

    def __init__(self, store, role, *statements, account="a"):
        self.store, name = store, unique("user")
        self.user = store.user(name if role in ("reseller", "operator") else f"{account}:{name}", role)
        self.name = self.user.name
        if statements:
            store.cairn("iam", "policy", "put", self.name, "-", input=document(*statements).encode())
            store.cairn("iam", "user", "set", self.name, "--attach", name)
        self.credentials = pathlib.Path(store.directory, f"{name}.toml")
        self.credentials.touch(0o600)
        self.credentials.write_text(
            f'address = "{store.ready["address"]}"\nuser = "{self.name}"\nkey = "{self.user.password}"\n')
        self.token = None

    def run(self, line):
        return subprocess.run([self.store.binary, *line.split(), "--credentials", self.credentials], input="data",
                              text=True, capture_output=True, env=self.store.environment, timeout=120)

    def codes(self, lines):
        return {line: self.run(line).returncode for line in lines}

    def swift(self, method, path="", headers=None):
        if not self.token:
            name = self.name if ":" in self.name else f"a:{self.name}"
            login = {"x-auth-user": name, "x-auth-key": self.user.password}
            response = self.store.fetch("GET", self.store.ready["swift"] + "/auth/v1.0", headers=login)
            self.token = response.headers["x-auth-token"]
        url = f"{self.store.ready['swift']}/v1/AUTH_a/{path}"
        return self.store.fetch(method, url, b"", {"x-auth-token": self.token} | (headers or {})).status

    def console(self, bucket=""):
        return ConsoleSession(self.store, self.name, bucket, self.user.password)
