"""A user at all four APIs."""

import base64
import functools
import hashlib
import json
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import requests

from support.data import unique
from support.store import Store

APIS = ["s3", "swift", "console", "native"]


class Person:
    """A user at all four APIs, who works in `account`. Each method returns the response's text."""

    def __init__(self, store: Store, name: str, role: str, account: str) -> None:
        self.store, self.name, self.role, self.account = store, name, role, account
        self.user = store.user(name, role)

    def s3(self, method: str, target: str, body: str = "", headers: dict[str, str] | None = None) -> str:
        digest = base64.b64encode(hashlib.md5(body.encode()).digest()).decode()
        return self.user.send(method, target, body, {"content-md5": digest} | (headers or {})).body.decode()

    @functools.cached_property
    def swift_session(self) -> requests.Session:
        session, login = requests.Session(), {"X-Auth-User": self.name, "X-Auth-Key": self.user.password or ""}
        response = session.get(self.store.ready["swift"] + "/auth/v1.0", headers=login)
        session.headers["X-Auth-Token"] = response.headers["X-Auth-Token"]
        return session

    def swift(self, method: str, path: str, headers: dict[str, str] | None = None,
              body: bytes | str | None = None) -> str:
        url = f"{self.store.ready['swift']}/v1/AUTH_{self.account}/{path}"
        response = self.swift_session.request(method, url, headers=headers, data=body, timeout=120)
        return f"{response.status_code} {dict(response.headers.lower_items())} {response.text}"

    @functools.cached_property
    def console_session(self) -> requests.Session:
        session = requests.Session()
        session.headers["Sec-Fetch-Site"] = "same-origin"
        login = {"user": self.name, "key": self.user.password}
        session.post(self.store.ready["console"] + "/login", login, allow_redirects=False)
        assert session.cookies
        return session

    def console(self, method: str, page: str, container: str | None = None, body: str | None = None,
                **fields: Any) -> str:
        return self.console_session.request(
            method, f"{self.store.ready['console']}/{page}", data=body, allow_redirects=False, timeout=120,
            params={"account": self.account, "container": container} | fields).text

    @functools.cached_property
    def credentials(self) -> Path:
        fields = tomllib.loads(Path(self.store.ready["credentials"]).read_text())
        path = Path(self.store.directory, unique("credentials"))
        path.touch(0o600)
        fields |= {"user": self.name, "key": self.user.password}
        path.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in fields.items()))
        return path

    def native(self, line: str, body: str = "") -> str:
        words = line.split()
        words += ["--account", self.account] if words[0] in ("container", "object") else []
        done = subprocess.run([self.store.binary, *words, "--credentials", self.credentials], input=body, text=True,
                              capture_output=True, env=self.store.environment, timeout=120)
        return done.stdout + done.stderr
