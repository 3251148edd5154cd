"""Parses the string values of configurations and metadata."""

from typing import Any, TypeVar

T = TypeVar("T")


def true_value(value: object) -> bool:
    """Returns whether a value is True, or a string such as "yes"."""
    return value.lower() in {"1", "on", "t", "true", "y", "yes"} if isinstance(value, str) else value is True


def int_value(value: Any, default: T) -> int | T:
    """The number, or the default for None and for "None"."""
    return default if str(value) == "None" else int(value)


def float_value(value: Any, default: T) -> float | T:
    """The number, or the default for None and for "None"."""
    return default if str(value) == "None" else float(value)
