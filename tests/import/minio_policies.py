"""Policies for MinIO, and calls that show what they allow."""

import json
import urllib.error
import urllib.request

from botocore.exceptions import ClientError


def rule(effect, actions, resources, condition=None, **more):
    return {"Effect": effect, "Action": actions.split(), "Resource": [f"arn:aws:s3:::{it}" for it in resources.split()],
            **({"Condition": condition} if condition else {}), **more}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def works(call, **arguments):
    try:
        return not call(**arguments).get("Errors")
    except ClientError:
        return False


def anonymous(server, path):
    try:
        return urllib.request.urlopen(f"{server.url}/{path}", timeout=30).status
    except urllib.error.HTTPError as error:
        return error.code


ALL = rule("Allow", "s3:*", "*")
POLICIES = {
    "app": [rule("Allow", "s3:GetObject s3:PutObject s3:DeleteObject", "docs/*"),
            rule("Allow", "s3:ListBucket", "docs")],
    "owner": [rule("Allow", "s3:*", "do*/*")],
    "getter": [rule("Allow", "s3:Get* s3:List*", "docs docs/*")],
    "putter": [rule("Allow", "s3:Put*", "docs/*")],
    "versions": [rule("Allow", "s3:DeleteObjectVersion s3:GetObjectVersionTagging s3:PutObjectVersionTagging",
                      "docs/*")],
    "home": [rule("Allow", "s3:GetObject s3:PutObject", "docs/${aws:userid}/*")],
    "not-home": [ALL, rule("Deny", "s3:GetObject s3:DeleteObject", "docs/${aws:userid}/*")],
    "not-docs": [ALL, rule("Deny", "s3:*", "docs docs/*")],
    "not-users": [ALL, rule("Deny", "s3:*", "docs/*", {"StringEquals": {"aws:principaltype": "User"}})],
    "no-list": [ALL, rule("Deny", "s3:ListBucket", "docs")],
    "no-policy": [ALL, rule("Deny", "s3:GetBucketPolicy s3:PutBucketPolicy", "*")],
    "no-secret": [ALL, rule("Deny", "s3:GetObject", "docs/*",
                            {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})],
    "no-tags": [ALL, rule("Deny", "s3:PutObjectTagging", "*")],
    "absent-id": [rule("Allow", "s3:GetObject s3:DeleteObject", "docs/*", {"Null": {"s3:versionid": "true"}})],
    "empty-id": [rule("Allow", "s3:DeleteObject", "docs/*", {"StringEquals": {"s3:versionid": ""}})],
    "top-level": [rule("Allow", "s3:ListBucket", "docs", {"StringEquals": {"s3:prefix": ""}})],
    "by-group": [rule("Allow", "s3:GetObject", "docs/*", {"ForAnyValue:StringEquals": {"aws:groups": "team"}})],
    "by-new-name": [rule("Allow", "s3:GetObject", "fil*")],
}
BUCKET_POLICIES = {
    "assets": [rule("Allow", "s3:GetObject", "assets/*", Principal="*"),
               rule("Deny", "s3:PutObject s3:DeleteObject", "assets/*", Principal="*")],
    "named": [rule("Allow", "s3:GetObject", "named/*", Principal={"AWS": "arn:aws:iam::main:user/home"})],
}
