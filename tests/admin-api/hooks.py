"""What schemathesis loads: it signs the requests, stays on this machine, and records each response's status."""

import os
import random

import schemathesis

from support import loopback
from support.signer import Request

USER, ACCESS_KEY, SECRET_KEY, STATUSES = (
    os.environ[f"CAIRN_TEST_{name}"] for name in ("USER", "ACCESS_KEY", "SECRET_KEY", "STATUSES"))

# test_openapi.py creates these.
EXISTING = {"account": "team", "user": "team:ann", "bucket": "plans", "buckets": ["plans"], "access_key": "anns-key"}

loopback.hide_other_hosts()


def sign(request):
    signed = Request(request.url, None, request.method, request.path_url, request.body or b"")
    request.headers.update(signed.sign(ACCESS_KEY, SECRET_KEY).headers)
    return request


schemathesis.auth.set_from_requests(sign)


@schemathesis.hook
def map_case(context, case):
    """Half of the requests get subjects that exist, and fewer fields, because many exclude each other."""
    draw = random.Random(repr(case.body))
    if isinstance(case.body, dict) and "Delete" not in case.operation.path and draw.random() < 0.5:
        kept = [name for name in case.body if draw.random() < (0.8 if name in EXISTING else 0.4)]
        case.body = {name: EXISTING.get(name, case.body[name]) for name in kept}
    return case


@schemathesis.hook
def filter_case(context, case):
    """schemathesis reuses the names in responses. It must neither lock itself out nor delete its subjects."""
    subjects = ("team:ann", "plans", "anns-key") if "Delete" in case.operation.path else ()
    return not any(name in str(case.body) for name in (USER, ACCESS_KEY, *subjects))


@schemathesis.hook
def after_call(context, case, response):
    with open(STATUSES, "a") as file:
        print(case.operation.path, response.status_code, file=file)
