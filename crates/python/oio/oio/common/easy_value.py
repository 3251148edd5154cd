"""Values of configurations and descriptions, which are text."""

from typing import Any, TypeVar

T = TypeVar("T")


def true_value(value: object) -> bool:
    """Whether a value is True, or a word for it."""
    return value.lower() in {"1", "on", "t", "true", "y", "yes"} if isinstance(value, str) else value is True


def int_value(value: Any, default: T) -> int | T:
    """The number, or the default for None and for "None"."""
    return default if str(value) == "None" else int(value)


def float_value(value: Any, default: T) -> float | T:
    """The number, or the default for None and for "None"."""
    return default if str(value) == "None" else float(value)
