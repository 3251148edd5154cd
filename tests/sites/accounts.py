"""The mirror of a whole account."""

import json

from botocore.exceptions import ClientError

from support.store import User
from support.waiting import eventually

ACCOUNT = "acme"


def replication(site, *arguments, code=0):
    output = site.cairn("replication", *arguments, "-a", ACCOUNT, "--json", code=code)
    return json.loads(output)["error"]["message"] if code else json.loads(output)


def add_remote(site, other, key_file, *options):
    site.cairn("remote", "add", "other", other.url, "--key-file", key_file, "--new-key", "-a", ACCOUNT, *options)


def set_up(a, b, key_file):
    add_remote(b, a, key_file)
    replication(b, "accept", "--all", "--from", "other")
    add_remote(a, b, key_file)
    replication(a, "start", "--all", "--to", "other")


def catch_up(site):
    return replication(site, "status", "--all", "--wait", "90s")


def at(site, user):
    """The same credentials at another site."""
    return User(site, user.name, user.password, user.access_key, user.secret_key)


def soon(check, seconds=30):
    """Retries a call of boto3 until it succeeds."""
    def attempt():
        try:
            return check()
        except ClientError as error:
            raise AssertionError(error) from error

    return eventually(attempt, seconds)


def is_rejected(user, bucket="data"):
    assert user.send("GET", f"/{bucket}").status == 403


def put_policy(site, directory, name, *statements):
    file = directory / "policy.json"
    statements = [{"Effect": effect, "Action": action, "Resource": "*"} for effect, action in statements]
    file.write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
    site.cairn("iam", "policy", "put", f"{ACCOUNT}:{name}", file)
