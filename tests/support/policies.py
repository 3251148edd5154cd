"""Policies, their statements, and the public access block."""

import json
from typing import Any

Statement = dict[str, Any]

BLOCK = dict.fromkeys(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"], True)


def statement(effect: str, action: str | list[str], resource: str | list[str] = "*", **more: Any) -> Statement:
    return {"Effect": effect, "Action": action, "Resource": resource, **more}


def s3_statement(action: str, resource: str, effect: str = "Deny", **more: Any) -> Statement:
    """Adds S3's prefixes to the action and the resource."""
    return statement(effect, f"s3:{action}", f"arn:aws:s3:::{resource}", **more)


def document(*statements: Statement) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def allowing(*statements: Statement) -> str:
    """A policy whose statements allow, unless they name another effect."""
    return document(*({"Effect": "Allow"} | one for one in statements))


READ = allowing({"Action": "s3:GetObject", "Resource": "*"})
