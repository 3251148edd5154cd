"""Clients and users for the IAM API."""

import json
from collections.abc import Callable
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]

from support.store import Store, User, raises_s3_error


def policy(action: str, resource: str = "*", effect: str = "Allow") -> str:
    statement = {"Effect": effect, "Action": action, "Resource": resource}
    return json.dumps({"Version": "2012-10-17", "Statement": statement})


def client(user: User, service: str = "iam", token: str | None = None) -> Any:
    return boto3.client(service, "us-east-1", endpoint_url=user.store.url, aws_access_key_id=user.access_key,
                        aws_secret_access_key=user.secret_key, aws_session_token=token,
                        config=Config(retries={"total_max_attempts": 1}))


def manager(store: Store, name: str, role: str = "admin") -> User:
    user = store.user(name, role)
    store.cairn("iam", "user", "set", name, "--attach", "IAMFullAccess")
    return user


def new_user(store: Store, iam: Any, name: str, **more: Any) -> User:
    iam.create_user(UserName=name, **more)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return User(store, name, None, key["AccessKeyId"], key["SecretAccessKey"])


def denied(call: Callable[..., object], **parameters: Any) -> str:
    """Expects AccessDenied, and returns its message."""
    with raises_s3_error(403, "AccessDenied") as response:
        call(**parameters)
    return str(response["Error"]["Message"])
