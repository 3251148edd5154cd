"""System properties (`sys.…`) as the settings of a container."""

from collections.abc import Mapping
from datetime import timedelta
from typing import Any

import cairn

from ..common import exceptions as exc
from ..common.easy_value import true_value
from ._calls import number

POLICY, QUOTA, STATUS = "sys.m2.policy.storage", "sys.m2.quota", "sys.status"
VERSIONS, EXCEEDING = "sys.m2.policy.version", "sys.m2.policy.version.delete_exceeding"
# Cairn has no such setting, so it is stored as a property with this name, and applied by purges.
DELAY = "sys.m2.keep_deleted_delay"
WRITABLE = (POLICY, QUOTA, STATUS, VERSIONS, EXCEEDING, DELAY)

ENABLED, FROZEN = 0, 2**32 - 1
NUMBERS = {"disabled": 0, "off": 1, "unlimited": -1, "paused": -1}


def all_properties(info: cairn.ContainerInfo, namespace: str) -> dict[str, dict[str, str]]:
    """The result of `container_get_properties`."""
    properties = dict(info.properties)
    system = {
        "sys.ns": namespace, "sys.account": info.account, "sys.user.name": info.name,
        "sys.name": f"{info.id.upper()}.1", "sys.m2.ctime": round(info.created.timestamp() * 1e6),
        "sys.m2.objects": info.objects, "sys.m2.usage": info.size,
        POLICY: info.policy, QUOTA: info.quota, STATUS: FROZEN if info.frozen else ENABLED,
        VERSIONS: _number_of(info.versioning), EXCEEDING: 1 if isinstance(info.versioning, cairn.Newest) else None,
        DELAY: properties.pop(DELAY, None),
    }
    return {"properties": properties, "system": {key: str(value) for key, value in system.items() if value is not None}}


def settings(system: Mapping[str, Any], versioning: cairn.Versioning | None) -> dict[str, Any]:
    """Returns the keywords for `Container.create` and `configure`, given the container's current `versioning`."""
    if unknown := system.keys() - WRITABLE:
        raise exc.ClientException(message=f"{min(unknown)} is not writable; writable keys: {', '.join(WRITABLE)}")
    keywords: dict[str, Any] = {}
    if POLICY in system:
        keywords["policy"] = system[POLICY] or None
    if QUOTA in system:
        quota = number(QUOTA, system[QUOTA] or 0)
        keywords["quota"] = quota if quota > 0 else None
    if VERSIONS in system or EXCEEDING in system:
        count = number(VERSIONS, system[VERSIONS]) if VERSIONS in system else _number_of(versioning or "off")
        exceeding = true_value(str(system.get(EXCEEDING, count >= 2 and isinstance(versioning, cairn.Newest))))
        if exceeding and count < 2:
            raise exc.ClientException(message=f"{EXCEEDING} needs a {VERSIONS} of 2 or more: set both")
        if count >= 2:
            keywords["versioning"] = cairn.Newest(count) if exceeding else count
        elif VERSIONS in system:
            keywords["versioning"] = {0: "disabled", 1: "off"}.get(count, "unlimited")
    return keywords


def kept_as_properties(system: Mapping[str, Any]) -> dict[str, str]:
    if DELAY not in system:
        return {}
    return {DELAY: "" if system[DELAY] in (None, "") else str(number(DELAY, system[DELAY]))}


def frozen(system: Mapping[str, Any]) -> bool | None:
    """Returns whether to freeze the container, or None for no change."""
    if STATUS not in system:
        return None
    status = number(STATUS, system[STATUS]) % 2**32
    if status not in (ENABLED, FROZEN):
        raise exc.ClientException(message=f"{STATUS} must be {ENABLED} or {FROZEN} (frozen), not {system[STATUS]}")
    return status == FROZEN


def deleted_delay(info: cairn.ContainerInfo) -> timedelta | None:
    seconds = number(DELAY, info.properties.get(DELAY, -1))
    return timedelta(seconds=seconds) if seconds >= 0 else None


def _number_of(versioning: cairn.Versioning) -> int:
    if isinstance(versioning, cairn.Newest):
        return versioning.count
    return versioning if isinstance(versioning, int) else NUMBERS[versioning]
